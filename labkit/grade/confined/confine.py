"""Confines a process before it runs untrusted code: resource limits, user, Landlock and seccomp.

Trusted code calls this inside the sandbox, so that the limits hold in every kind of sandbox. Each
step only removes rights, and cannot be undone: hard resource limits, a changed uid,
`PR_SET_NO_NEW_PRIVS`, a Landlock ruleset and a seccomp filter all last until the process ends.

The module can be imported anywhere, but works only on Linux. It uses ctypes, because the C library
has no wrappers for Landlock and seccomp; the kernel's headers (linux/landlock.h, linux/seccomp.h,
linux/filter.h) define the interface.
"""

import contextlib
import ctypes
import errno
import functools
import os
import platform
import struct
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

NOBODY = 65534  # the user that owns nothing

PR_SET_PDEATHSIG = 1
PR_SET_DUMPABLE = 4
PR_SET_KEEPCAPS = 8
PR_SET_NO_NEW_PRIVS = 38
PR_SET_SECCOMP = 22
PR_SET_THP_DISABLE = 41
SECCOMP_MODE_FILTER = 2
CAP_DAC_OVERRIDE = 1
CAP_DAC_READ_SEARCH = 2
LINUX_CAPABILITY_VERSION_3 = 0x20080522
SIGKILL = 9  # The module `signal` lacks this name on Windows.
_FD_UPPER_BOUND = 1 << 16  # All open file descriptors are assumed to be below this number.
_CLOSE_RANGE = 436  # the number of this system call, on x86-64 and on ARM64


@functools.cache
def libc() -> ctypes.CDLL:
    """The C library."""
    return ctypes.CDLL(None, use_errno=True)


def _check_result(result: int, operation: str) -> int:
    """Return the result of a C function, or raise its `OSError` if the result is negative."""
    if result < 0:
        error_number = ctypes.get_errno()
        raise OSError(error_number, f"{operation}: {os.strerror(error_number)}")
    return result


def _prctl(option: int, value: int, pointer: object = None) -> None:
    _check_result(
        libc().prctl(option, ctypes.c_ulong(value), pointer, None, None), f"prctl {option}"
    )


# -- limits


def set_limits(memory: int, cpu: int, *, processes: bool) -> None:
    """Limit this process's resources, and forbid it to write files or dump core.

    Args:
        memory: The limit of address space, in bytes.
        cpu: The limit of processor time, in seconds.
        processes: Whether it may start processes and threads. False stops a fork bomb with
            `RLIMIT_NPROC`, which the kernel ignores for root.
    """
    import resource

    for name, value in (
        (resource.RLIMIT_AS, memory),
        (resource.RLIMIT_CPU, cpu),
        (resource.RLIMIT_FSIZE, 0),
        (resource.RLIMIT_CORE, 0),
        (resource.RLIMIT_NOFILE, 256),
        (resource.RLIMIT_MEMLOCK, 0),
        (resource.RLIMIT_MSGQUEUE, 0),
    ):
        _, hard_limit = resource.getrlimit(name)
        if hard_limit != resource.RLIM_INFINITY:
            value = min(value, hard_limit)
        resource.setrlimit(name, (value, value))
    if not processes:
        resource.setrlimit(resource.RLIMIT_NPROC, (0, 0))
    # A transparent huge page stays in memory while any part of it is mapped, but the limit counts
    # only that part. A kernel that refuses this setting has no such pages.
    with contextlib.suppress(OSError):
        _prctl(PR_SET_THP_DISABLE, 1)


def close_all_except(*kept_fds: int) -> None:
    """Close every file descriptor other than the standard streams and `kept_fds`."""
    first_fd = 3
    for fd in (*sorted(kept_fds), _FD_UPPER_BOUND):
        if first_fd < fd:
            _close_range(first_fd, fd)
        first_fd = fd + 1


def _close_range(first_fd: int, end_fd: int) -> None:
    """Close the file descriptors from `first_fd` up to, but not including, `end_fd`.

    If Python was built for an old C library, as conda's is, `os.closerange` makes a system call for
    every number. That takes several times as long as all else in starting a node.
    """
    no_flags = 0
    if libc().syscall(_CLOSE_RANGE, first_fd, end_fd - 1, no_flags) != 0:
        os.closerange(first_fd, end_fd)  # Linux is older than 5.9, or a container refuses the call.


def die_with_parent() -> None:
    """Have the kernel kill this process when the one that started it ends."""
    _prctl(PR_SET_PDEATHSIG, SIGKILL)


def hide_memory() -> None:
    """Keep other processes of the same user from reading or changing this one's memory."""
    _prctl(PR_SET_DUMPABLE, 0)


# -- the user


def drop_root(*, keep_reading: bool = False) -> None:
    """Switch to the user `nobody` and drop the capabilities, if this process is root.

    Some containers forbid the switch; the capabilities are dropped anyway.

    Args:
        keep_reading: Whether to retain root's access to files, because Python may be installed in
            a private folder. The file broker keeps it; the processes that it serves must not.
    """
    if os.getuid() != 0:
        return

    # The data are as in `_set_capabilities`.
    capabilities = (ctypes.c_uint32 * 6)()
    _check_result(libc().capget(_capability_header(), capabilities), "capget")
    effective_capabilities = capabilities[0]

    kept_capability = 0
    if keep_reading:  # Prefer the capability that allows only reading.
        kept_capability = effective_capabilities & (
            1 << CAP_DAC_READ_SEARCH
        ) or effective_capabilities & (1 << CAP_DAC_OVERRIDE)

    _prctl(PR_SET_KEEPCAPS, 1)
    # Without either capability, the process can keep reading root's files only by staying root.
    if kept_capability or not keep_reading:
        with contextlib.suppress(OSError):
            os.setgroups([])
            os.setresgid(NOBODY, NOBODY, NOBODY)
            os.setresuid(NOBODY, NOBODY, NOBODY)
    _set_capabilities(kept_capability)


def drop_capabilities() -> None:
    """Give up all capabilities. A container may grant some even to an ordinary user."""
    _set_capabilities(0)


def _set_capabilities(mask: int) -> None:
    # The effective, permitted and inheritable sets of capabilities 0 to 31, followed by those of 32
    # to 63. Emptying the inheritable set also empties the ambient one.
    capabilities = struct.pack("=6I", *(mask, mask, 0), *(0, 0, 0))
    _check_result(libc().capset(_capability_header(), capabilities), "capset")


def _capability_header() -> ctypes.Array[ctypes.c_char]:
    this_process = 0
    return ctypes.create_string_buffer(struct.pack("=Ii", LINUX_CAPABILITY_VERSION_3, this_process))


def no_new_privileges() -> None:
    """Set `PR_SET_NO_NEW_PRIVS`, which Landlock and seccomp require."""
    _prctl(PR_SET_NO_NEW_PRIVS, 1)


# -- Landlock: which files this process can open

# The numbers of Landlock's system calls, which are the same on every architecture.
_CREATE_RULESET = 444
_ADD_RULE = 445
_RESTRICT_SELF = 446

_CREATE_RULESET_VERSION = 1  # This flag asks for the ABI version instead of a new ruleset.
_RULE_PATH_BENEATH = 1

# Access rights, named as in linux/landlock.h.
_READ_FILE = 1 << 2
_READ_DIR = 1 << 3
_REFER = 1 << 13
_TRUNCATE = 1 << 14
_IOCTL_DEV = 1 << 15
_FILE_RIGHTS_OF_ABI_1 = (1 << 13) - 1
_BIND_AND_CONNECT_TCP = 0b11
_SCOPE_ABSTRACT_SOCKETS_AND_SIGNALS = 0b11


def landlock_version() -> int:
    """Return the version of the kernel's Landlock ABI, or 0 if the kernel lacks Landlock."""
    flags = ctypes.c_uint(_CREATE_RULESET_VERSION)
    return max(0, libc().syscall(_CREATE_RULESET, None, ctypes.c_size_t(0), flags))


def landlock(readable: Iterable[str], hidden: Sequence[str], listable: Iterable[str]) -> None:
    """Restrict this process to reading the given files.

    It can write, create, remove and execute nothing. From ABI 4 on it can open no TCP connection,
    and from ABI 6 on it can reach no outside process by a signal or an abstract socket.

    Args:
        readable: Files, and folders with everything below them.
        hidden: Exceptions within those folders.
        listable: Folders that may be listed, with those below them, so that imports work.
    """
    attributes = _ruleset_attributes(landlock_version())
    size = ctypes.c_size_t(len(attributes))
    no_flags = ctypes.c_uint(0)
    ruleset = _check_result(libc().syscall(_CREATE_RULESET, attributes, size, no_flags), "landlock")

    rules = [rule for path in readable for rule in _read_rules(os.path.realpath(path), hidden)]
    rules += [(path, _READ_DIR) for path in listable]
    for path, rights in rules:
        handle = os.open(path, os.O_PATH | os.O_CLOEXEC)
        rule = struct.pack("=Qi", rights, handle)
        result = libc().syscall(_ADD_RULE, ruleset, _RULE_PATH_BENEATH, rule, no_flags)
        _check_result(result, f"landlock {path}")
        os.close(handle)

    _check_result(libc().syscall(_RESTRICT_SELF, ruleset, no_flags), "landlock")
    os.close(ruleset)


def _ruleset_attributes(version: int) -> bytes:
    """Return a `struct landlock_ruleset_attr` that denies every right of this ABI by default."""
    file_rights = _FILE_RIGHTS_OF_ABI_1
    if version >= 2:
        file_rights |= _REFER
    if version >= 3:
        file_rights |= _TRUNCATE
    if version >= 5:
        file_rights |= _IOCTL_DEV

    attributes = struct.pack("=Q", file_rights)
    if version >= 4:
        attributes += struct.pack("=Q", _BIND_AND_CONNECT_TCP)
    if version >= 6:
        attributes += struct.pack("=Q", _SCOPE_ABSTRACT_SOCKETS_AND_SIGNALS)
    return attributes


def _read_rules(path: str, hidden: Sequence[str]) -> Iterator[tuple[str, int]]:
    """Yield the rules, as (path, rights), that make `path` readable except for `hidden`.

    A Landlock rule cannot have exceptions, so a folder that contains a hidden one gets a rule for
    each of its other entries.
    """
    if any(folder.startswith(path + "/") for folder in hidden):
        yield path, _READ_DIR
        for entry in os.scandir(path):
            if entry.path not in hidden and not entry.is_symlink():
                yield from _read_rules(entry.path, hidden)
    elif os.path.isdir(path):
        yield path, _READ_FILE | _READ_DIR
    else:
        yield path, _READ_FILE


# -- seccomp: which system calls this process can make

_AUDIT_ARCHITECTURES = {"x86_64": 0xC000003E, "aarch64": 0xC00000B7}
# The tables below give two numbers for each system call. This says which of them applies.
_COLUMN_BY_ARCHITECTURE = {"x86_64": 0, "aarch64": 1}

# The verdicts of a filter (SECCOMP_RET_*).
_ALLOW = 0x7FFF0000
_KILL = 0x80000000
_TRAP = 0x00030000
_ERRNO = 0x00050000
_REFUSE = _ERRNO | errno.EPERM
_REFUSE_ENOSYS = _ERRNO | errno.ENOSYS
_REFUSE_ENOENT = _ERRNO | errno.ENOENT
_RETURN_ZERO = _ERRNO  # With the error number 0, the call does nothing and returns 0.

# The operation codes of classic BPF, the language of filters.
_LOAD = 0x20  # BPF_LD | BPF_W | BPF_ABS
_AND = 0x54  # BPF_ALU | BPF_AND | BPF_K
_JUMP_IF_EQUAL = 0x15  # BPF_JMP | BPF_JEQ | BPF_K
_JUMP_IF_AT_LEAST = 0x35  # BPF_JMP | BPF_JGE | BPF_K
_RETURN = 0x06  # BPF_RET | BPF_K
_INSTRUCTION_FORMAT = "=HBBI"

# Offsets in `struct seccomp_data`, which is a filter's input.
_CALL_NUMBER_OFFSET = 0
_ARCHITECTURE_OFFSET = 4
_ARGUMENTS_OFFSET = 16

# The operation, how many instructions to skip if true and if false, and the operand.
Instruction = tuple[int, int, int, int]
# A verdict, or the name of a call in `_RESTRICTED_CALLS`, whose verdict depends on an argument.
Action = int | str

# The calls that Python needs to compute, read permitted files and use a socket that it already
# holds. Each has its number on x86_64 and on aarch64, or "-" where it does not exist.
#
# All others are refused: starting a process or a program, signalling or tracing another, opening a
# socket, mounting, changing the user, shared memory, message queues, io_uring, bpf, keys and so on.
# So are calls that describe other processes (their groups, sessions, priorities and number, or the
# free memory). With those, a node could tell whether another has crashed, or signal to it.
# Pipes and epoll are refused because they hold memory in the kernel, which no limit counts.
_ALLOWED_TABLE = """
read 0 63,write 1 64,recvfrom 45 207,sendto 44 206,recvmsg 47 212,close 3 57,close_range 436 436
fstat 5 80,newfstatat 262 79,stat 4 -,lstat 6 -,statx 332 291,fstatfs 138 44,statfs 137 43
openat 257 56,open 2 -
lseek 8 62,pread64 17 67,readv 19 65,writev 20 66
access 21 -,faccessat 269 48,faccessat2 439 439,readlink 89 -
readlinkat 267 78,getcwd 79 17,chdir 80 49,getdents64 217 61
dup 32 23,dup2 33 -,dup3 292 24
poll 7 -,ppoll 271 73,select 23 -,pselect6 270 72
eventfd2 290 19,shutdown 48 210
munmap 11 215,mprotect 10 226,mremap 25 216,madvise 28 233,brk 12 214,membarrier 324 283
rt_sigaction 13 134,rt_sigprocmask 14 135,rt_sigreturn 15 139,sigaltstack 131 132
setitimer 38 103,getitimer 36 102
alarm 37 -,pause 34 -,getuid 102 174,geteuid 107 175,getgid 104 176
getegid 108 177,getgroups 115 158
uname 63 160,times 100 153,getrusage 98 165,getrlimit 97 163,setrlimit 160 164,umask 95 166
nanosleep 35 101,gettimeofday 96 169,time 201 -
set_robust_list 273 99,rseq 334 293,set_tid_address 218 96,sched_yield 24 124
getrandom 318 278,arch_prctl 158 -,restart_syscall 219 128
exit 60 93,exit_group 231 94
"""
_ALLOWED_ENTRIES = _ALLOWED_TABLE.strip().replace("\n", ",").split(",")
_ALLOWED_CALLS = {name: numbers for name, *numbers in map(str.split, _ALLOWED_ENTRIES)}

# The allowed calls that take a path or describe a file. With a file broker, those in `BROKERED` are
# emulated and those in `_NOT_BROKERED` fail.
BROKERED = ("open", "openat", "stat", "lstat", "fstat", "newfstatat")
_NOT_BROKERED = (
    "statx",
    "statfs",
    "fstatfs",
    "access",
    "faccessat",
    "faccessat2",
    "readlink",
    "readlinkat",
    "chdir",
)


class _Restriction(NamedTuple):
    """Allows a system call only if the argument with the index `argument` is one of `values`.

    Only the bits in `mask` are compared.
    """

    numbers: tuple[int, int]
    argument: int
    values: tuple[int, ...]
    mask: int = 0xFFFFFFFF


# The ids of the machine's clocks and of the caller's own. Other ids name the processor-time clocks
# of other processes, which would reveal their activity.
_OWN_CLOCKS = tuple(range(12))

# Flags of `mmap`, named as in linux/mman.h.
_MAP_PRIVATE = 0x2
_MAP_TYPE = 0xF
_MAP_HUGETLB = 0x40000

_RESTRICTED_CALLS = {
    # Only private mappings of ordinary pages. A shared mapping keeps all its pages while one of
    # them is mapped, but the memory limit counts only that one.
    "mmap": _Restriction(
        (9, 222), argument=3, values=(_MAP_PRIVATE,), mask=_MAP_TYPE | _MAP_HUGETLB
    ),
    # F_DUPFD, F_GETFD, F_SETFD, F_GETFL, F_SETFL and F_DUPFD_CLOEXEC. File locks are refused,
    # because other processes can see them, and nodes could communicate through them.
    "fcntl": _Restriction((72, 25), argument=1, values=(0, 1, 2, 3, 4, 1030)),
    # TCGETS, TIOCGWINSZ, FIONREAD, FIONBIO, FIONCLEX and FIOCLEX, which only describe a descriptor
    # or set its flags.
    "ioctl": _Restriction(
        (16, 29), argument=1, values=(0x5401, 0x5413, 0x541B, 0x5421, 0x5450, 0x5451)
    ),
    # Waiting on and waking private futexes. Nodes could share the other kind through a mapped file.
    "futex": _Restriction((202, 98), argument=1, values=(128, 129, 137, 393)),
    # These two take a pid, where 0 means the calling process.
    "prlimit": _Restriction((302, 261), argument=0, values=(0,)),
    "sched_getaffinity": _Restriction((204, 123), argument=0, values=(0,)),
    "clock_gettime": _Restriction((228, 113), argument=0, values=_OWN_CLOCKS),
    "clock_getres": _Restriction((229, 114), argument=0, values=_OWN_CLOCKS),
    "clock_nanosleep": _Restriction((230, 115), argument=0, values=_OWN_CLOCKS),
}

# Process ids count up, so they would reveal how many processes were started before. The filter
# makes these calls return 0.
_PID_CALLS = {"getpid": (39, 172), "getppid": (110, 173), "gettid": (186, 178)}
_CLONE3 = (435, 435)


def seccomp_works() -> bool:
    """Whether there is a filter for this architecture and the kernel supports seccomp filters."""
    if platform.machine() not in _AUDIT_ARCHITECTURES:
        return False
    _node_filter()  # Fill the cache now, so that no fork has to build the filter.
    # A kernel that supports filters refuses a null pointer with EFAULT; any other, with EINVAL.
    libc().prctl(PR_SET_SECCOMP, ctypes.c_ulong(SECCOMP_MODE_FILTER), None, None, None)
    return ctypes.get_errno() == errno.EFAULT


def call_number(name: str) -> int | None:
    """The number of an allowed system call, or None if this architecture lacks it."""
    number = _ALLOWED_CALLS[name][_COLUMN_BY_ARCHITECTURE[platform.machine()]]
    return None if number == "-" else int(number)


def _actions_by_number() -> dict[int, Action]:
    """Return the action for each system call that is not simply refused with EPERM."""
    column = _COLUMN_BY_ARCHITECTURE[platform.machine()]
    # ENOSYS makes the C library fall back to `clone`, which is then refused.
    actions: dict[int, Action] = {_CLONE3[column]: _REFUSE_ENOSYS}
    for name in _ALLOWED_CALLS:
        number = call_number(name)
        if number is not None:
            actions[number] = _ALLOW
    for name, restriction in _RESTRICTED_CALLS.items():
        actions[restriction.numbers[column]] = name
    for numbers in _PID_CALLS.values():
        actions[numbers[column]] = _RETURN_ZERO
    return actions


def _action_ranges(actions: dict[int, Action]) -> list[tuple[int, Action]]:
    """Divide all system call numbers into ranges with the same action. Unlisted calls are refused.

    Returns a sorted list of (first number, action). Each range ends where the next one begins.
    """
    ranges: list[tuple[int, Action]] = [(0, _REFUSE)]
    for number in sorted(actions):
        for start, action in ((number, actions[number]), (number + 1, _REFUSE)):
            if ranges[-1][0] == start:  # The previous range would be empty.
                ranges.pop()
            if not ranges or ranges[-1][1] != action:
                ranges.append((start, action))
    return ranges


@functools.cache
def _node_filter() -> bytes:
    """Return the filter for a node's process.

    It is a binary search, because the kernel runs a new filter once for every system call number,
    and each process installs one.
    """
    return _assemble_filter(_binary_search(_action_ranges(_actions_by_number())))


def _binary_search(ranges: list[tuple[int, Action]]) -> list[Instruction]:
    """Return code that finds the range of the loaded call number and performs its action."""
    if len(ranges) == 1:
        _, action = ranges[0]
        if isinstance(action, str):
            return _check_argument(_RESTRICTED_CALLS[action])
        return [(_RETURN, 0, 0, action)]

    middle = len(ranges) // 2
    pivot, _ = ranges[middle]
    lower_half_code = _binary_search(ranges[:middle])
    upper_half_code = _binary_search(ranges[middle:])
    return [(_JUMP_IF_AT_LEAST, len(lower_half_code), 0, pivot), *lower_half_code, *upper_half_code]


def _check_argument(restriction: _Restriction) -> list[Instruction]:
    """Return code that allows the call if it meets the restriction, and otherwise refuses it."""
    # An argument has 8 bytes. On a little-endian machine, this loads the low 4.
    code = [(_LOAD, 0, 0, _ARGUMENTS_OFFSET + 8 * restriction.argument)]
    code.append((_AND, 0, 0, restriction.mask))
    for value in restriction.values:
        code += [(_JUMP_IF_EQUAL, 0, 1, value), (_RETURN, 0, 0, _ALLOW)]
    return [*code, (_RETURN, 0, 0, _REFUSE)]


def _assemble_filter(body: list[Instruction]) -> bytes:
    """Return a filter, in the kernel's format, that loads the call's number and runs `body`.

    It first kills a process that uses another architecture's calling convention, such as that of
    32-bit x86, in which the same numbers mean different calls.
    """
    program = [
        (_LOAD, 0, 0, _ARCHITECTURE_OFFSET),
        (_JUMP_IF_EQUAL, 1, 0, _AUDIT_ARCHITECTURES[platform.machine()]),
        (_RETURN, 0, 0, _KILL),
        (_LOAD, 0, 0, _CALL_NUMBER_OFFSET),
        *body,
    ]
    return b"".join(struct.pack(_INSTRUCTION_FORMAT, *instruction) for instruction in program)


def _install_filter(code: bytes) -> None:
    buffer = ctypes.create_string_buffer(code)
    length = len(code) // struct.calcsize(_INSTRUCTION_FORMAT)
    sock_fprog = struct.pack("@HP", length, ctypes.addressof(buffer))
    _prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, sock_fprog)


def seccomp() -> None:
    """Install the filter for a node's process. Calls that are not listed above fail with EPERM."""
    _install_filter(_node_filter())


def trap_file_access() -> None:
    """Install the filter for `labkit.grade.confined.broker`.

    With this filter and that of `seccomp`, the kernel executes no system call that takes a path.
    """
    body: list[Instruction] = []
    for name in (*BROKERED, *_NOT_BROKERED):
        number = call_number(name)
        if number is None:
            continue
        if name in BROKERED:
            verdict = _TRAP
        elif name == "statx":
            verdict = _REFUSE_ENOSYS  # The C library then falls back to a call that is brokered.
        else:
            verdict = _REFUSE_ENOENT
        body += [(_JUMP_IF_EQUAL, 0, 1, number), (_RETURN, 0, 0, verdict)]
    _install_filter(_assemble_filter([*body, (_RETURN, 0, 0, _ALLOW)]))
