"""What a process does to itself before it runs a stranger's code: limits, an unprivileged user,
Landlock, seccomp.

This runs inside the sandboxed child, in trusted code, so that the limits hold whatever stands
around the child. Every step only ever takes something away, and none of it can be undone
afterwards: hard resource limits, a changed uid, `PR_SET_NO_NEW_PRIVS`, a Landlock ruleset and a
seccomp filter are all kept until the process ends.

The module can be imported anywhere, but works only on Linux. It uses ctypes, because the C library
has no wrappers for Landlock and seccomp; the kernel's headers (linux/landlock.h, linux/seccomp.h,
linux/filter.h) define the interface.
"""

import contextlib
import ctypes
import functools
import os
import platform
import struct
from collections.abc import Iterable, Iterator, Sequence

NOBODY = 65534  # the user that owns nothing

PR_SET_PDEATHSIG = 1
PR_SET_DUMPABLE = 4
PR_SET_KEEPCAPS = 8
PR_SET_NO_NEW_PRIVS = 38
PR_SET_SECCOMP = 22
SECCOMP_MODE_FILTER = 2
CAP_DAC_OVERRIDE = 1
CAP_DAC_READ_SEARCH = 2


@functools.cache
def libc() -> ctypes.CDLL:
    """The C library."""
    return ctypes.CDLL(None, use_errno=True)


def _check(result: int, what: str) -> int:
    if result < 0:
        number = ctypes.get_errno()
        raise OSError(number, f"{what}: {os.strerror(number)}")
    return result


def _prctl(option: int, value: int, pointer: object = None) -> None:
    _check(libc().prctl(option, ctypes.c_ulong(value), pointer, None, None), f"prctl {option}")


# -- limits


def set_limits(memory: int, cpu: int, *, processes: bool) -> None:
    """Hold this process to `memory` bytes of address space and `cpu` seconds; it writes no file and
    dumps no core.

    Without `processes` it can start neither a process nor a thread (`RLIMIT_NPROC`, which the
    kernel ignores for root).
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
        hard = resource.getrlimit(name)[1]
        value = value if hard == resource.RLIM_INFINITY else min(value, hard)
        resource.setrlimit(name, (value, value))
    if not processes:
        resource.setrlimit(resource.RLIMIT_NPROC, (0, 0))


def close_all_except(*kept: int) -> None:
    """Close every file descriptor other than the standard streams and `kept`."""
    first = 3
    for fd in (*sorted(kept), 1 << 16):
        if first < fd:
            os.closerange(first, fd)
        first = fd + 1


def die_with_parent() -> None:
    """Have the kernel kill this process when the one that started it ends."""
    _prctl(PR_SET_PDEATHSIG, 9)


def hide_memory() -> None:
    """Keep other processes of the same user from reading or changing this one's memory."""
    _prctl(PR_SET_DUMPABLE, 0)


# -- the user


def drop_root(*, keep_reading: bool = False) -> None:
    """Switch to the user `nobody` if this process is root and may do so, which some containers
    forbid.

    `keep_reading` retains root's access to files, because Python may be installed in a private
    folder. Files are then protected only by the file broker.
    """
    if os.getuid() != 0:
        return
    # version 3, this process
    header = ctypes.create_string_buffer(struct.pack("=Ii", 0x20080522, 0))
    held = (ctypes.c_uint32 * 6)()
    _check(libc().capget(header, held), "capget")
    kept = (
        (held[0] & 1 << CAP_DAC_READ_SEARCH or held[0] & 1 << CAP_DAC_OVERRIDE)
        if keep_reading
        else 0
    )
    _prctl(PR_SET_KEEPCAPS, 1)
    if kept or not keep_reading:
        with contextlib.suppress(OSError):
            os.setgroups([])
            os.setresgid(NOBODY, NOBODY, NOBODY)
            os.setresuid(NOBODY, NOBODY, NOBODY)
    _check(libc().capset(header, struct.pack("=6I", kept, kept, 0, 0, 0, 0)), "capset")


def no_new_privileges() -> None:
    """Set `PR_SET_NO_NEW_PRIVS`, which Landlock and seccomp require."""
    _prctl(PR_SET_NO_NEW_PRIVS, 1)


# -- Landlock: which files exist for this process

# the same on every architecture
_CREATE_RULESET = 444
_ADD_RULE = 445
_RESTRICT_SELF = 446
_READ_FILE = 1 << 2
_READ_DIR = 1 << 3


def landlock_version() -> int:
    """The kernel's Landlock ABI, or 0 where there is none."""
    return max(0, libc().syscall(_CREATE_RULESET, None, ctypes.c_size_t(0), ctypes.c_uint(1)))


def landlock(readable: Iterable[str], hidden: Sequence[str], listable: Iterable[str]) -> None:
    """From now on this process reads only `readable`: files, and folders with all below them except
    `hidden`.

    It also sees which names stand in and below the folders of `listable`, so that imports find
    their way.

    It writes, creates, removes and executes nothing; from ABI 4 on it opens no TCP connection, and
    from 6 on it reaches no process outside by signal or abstract socket.
    """
    version = landlock_version()
    files = (1 << 13) - 1  # the thirteen rights of the first ABI
    for since, right in ((2, 13), (3, 14), (5, 15)):  # refer, truncate, ioctl on devices
        files |= (version >= since) << right
    attributes = struct.pack(
        "=QQQ", files, 0b11 if version >= 4 else 0, 0b11 if version >= 6 else 0
    )
    size = 24 if version >= 6 else 16 if version >= 4 else 8
    ruleset = _check(
        libc().syscall(_CREATE_RULESET, attributes, ctypes.c_size_t(size), ctypes.c_uint(0)),
        "landlock",
    )
    rules = [rule for path in readable for rule in _rules(os.path.realpath(path), hidden)]
    for path, rights in [*rules, *((path, _READ_DIR) for path in listable)]:
        handle = os.open(path, os.O_PATH | os.O_CLOEXEC)
        rule = struct.pack("=Qi", rights, handle)
        _check(libc().syscall(_ADD_RULE, ruleset, 1, rule, ctypes.c_uint(0)), f"landlock {path}")
        os.close(handle)
    _check(libc().syscall(_RESTRICT_SELF, ruleset, ctypes.c_uint(0)), "landlock")
    os.close(ruleset)


def _rules(path: str, hidden: Sequence[str]) -> Iterator[tuple[str, int]]:
    """The rules that make a path readable.

    A rule has no exceptions, so a folder with some gets one for each entry.
    """
    if any(folder.startswith(path + "/") for folder in hidden):
        yield path, _READ_DIR
        for entry in os.scandir(path):
            if entry.path not in hidden and not entry.is_symlink():
                yield from _rules(entry.path, hidden)
    else:
        yield path, _READ_FILE | _READ_DIR if os.path.isdir(path) else _READ_FILE


# -- seccomp: which system calls exist for this process

# AUDIT_ARCH_*, column below
_ARCHITECTURES = {"x86_64": (0xC000003E, 0), "aarch64": (0xC00000B7, 1)}
# SECCOMP_RET_ALLOW, _ERRNO | EPERM, _KILL_PROCESS
_ALLOW = 0x7FFF0000
_REFUSE = 0x00050001
_KILL = 0x80000000
_REFUSE_ENOSYS = 0x00050000 | 38
_REFUSE_ENOENT = 0x00050000 | 2
_TRAP = 0x00030000
# BPF_LD|W|ABS, BPF_JMP|JEQ|K, BPF_JMP|JGE|K, BPF_RET|K
_LOAD = 0x20
_EQUAL = 0x15
_ABOVE = 0x35
_RETURN = 0x06

Step = tuple[int, int, int, int]  # an instruction: code, jump if true, jump if false, operand

# What a Python process needs that computes, reads files it is shown and talks over a socket it
# already holds, with the numbers on x86_64 and aarch64. Not here, and so refused: to start a
# process or a program, to signal or trace another, to open a socket, to mount, to change a user,
# shared memory, message queues, io_uring, bpf, keys, ... So is whatever tells of other processes
# (their groups, sessions and priorities, how many there are, how much memory is free): a node that
# is down has none, and what one node does another could see there.
_SYSCALLS = """
read 0 63,write 1 64,recvfrom 45 207,sendto 44 206,recvmsg 47 212,close 3 57,close_range 436 436
fstat 5 80,newfstatat 262 79,stat 4 -,lstat 6 -,statx 332 291,fstatfs 138 44,statfs 137 43,openat 257 56,open 2 -
lseek 8 62,pread64 17 67,readv 19 65,writev 20 66,access 21 -,faccessat 269 48,faccessat2 439 439,readlink 89 -
readlinkat 267 78,getcwd 79 17,chdir 80 49,getdents64 217 61,dup 32 23,dup2 33 -,dup3 292 24,pipe2 293 59
poll 7 -,ppoll 271 73,select 23 -,pselect6 270 72,epoll_create1 291 20,epoll_ctl 233 21,epoll_wait 232 -
epoll_pwait 281 22,eventfd2 290 19,shutdown 48 210
mmap 9 222,munmap 11 215,mprotect 10 226,mremap 25 216,madvise 28 233,brk 12 214,membarrier 324 283
rt_sigaction 13 134,rt_sigprocmask 14 135,rt_sigreturn 15 139,sigaltstack 131 132,setitimer 38 103,getitimer 36 102
alarm 37 -,pause 34 -,getuid 102 174,geteuid 107 175,getgid 104 176
getegid 108 177,getgroups 115 158
uname 63 160,times 100 153,getrusage 98 165,getrlimit 97 163,setrlimit 160 164,umask 95 166
nanosleep 35 101,gettimeofday 96 169,time 201 -
set_robust_list 273 99,rseq 334 293,set_tid_address 218 96,sched_yield 24 124
getrandom 318 278,arch_prctl 158 -,restart_syscall 219 128
exit 60 93,exit_group 231 94
"""
_NUMBERS_BY_NAME = {
    name: row for name, *row in map(str.split, _SYSCALLS.strip().replace("\n", ",").split(","))
}
# Those of them that take a path or describe a file. With a file broker, the first group is emulated
# and the rest fail.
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
# Allowed with some arguments only, each by its place among them and the values that are fine.
_ONLY: dict[str, tuple[tuple[int, int], int, tuple[int, ...]]] = {
    # copies and flags; locks are a memory that processes share
    "fcntl": ((72, 25), 1, (0, 1, 2, 3, 4, 1030)),
    # what a file is, and its flags
    "ioctl": ((16, 29), 1, (0x5401, 0x5413, 0x541B, 0x5421, 0x5450, 0x5451)),
    # private ones; through a mapped file, others would be shared
    "futex": ((202, 98), 1, (128, 129, 137, 393)),
    "prlimit": ((302, 261), 0, (0,)),  # this process's own limits,
    "sched_getaffinity": ((204, 123), 0, (0,)),  # and its own processors
    **{  # the machine's clocks and its own; by its number, any process has one
        name: (numbers, 0, tuple(range(12)))
        for name, numbers in (
            ("clock_gettime", (228, 113)),
            ("clock_getres", (229, 114)),
            ("clock_nanosleep", (230, 115)),
        )
    },
}
# Process numbers count up, so they would tell how much has happened before. Here each of them is 0.
_NUMBERS = {"getpid": (39, 172), "getppid": (110, 173), "gettid": (186, 178)}
_CLONE3 = (435, 435)
_ZERO = 0x00050000  # SECCOMP_RET_ERRNO without an error: the call does nothing and returns 0


def seccomp_works() -> bool:
    """Whether there is a filter for this architecture and the kernel supports seccomp filters."""
    if platform.machine() not in _ARCHITECTURES:
        return False
    _filter()  # made now, so that no fork has to
    # A null filter is refused with EFAULT where filters are known, with EINVAL where they are not.
    libc().prctl(PR_SET_SECCOMP, ctypes.c_ulong(SECCOMP_MODE_FILTER), None, None, None)
    return ctypes.get_errno() == 14


def call_number(name: str) -> int | None:
    """The number of an allowed system call, or None if this architecture lacks it."""
    number = _NUMBERS_BY_NAME[name][_ARCHITECTURES[platform.machine()][1]]
    return None if number == "-" else int(number)


def _verdicts(column: int) -> list[tuple[int, int | str]]:
    """Every system call number falls to the last of these (first number, verdict) that is not above
    it.
    """
    # libc then tries clone, which is refused
    verdict: dict[int, int | str] = {_CLONE3[column]: _REFUSE_ENOSYS}
    verdict |= {
        number: _ALLOW for number in map(call_number, _NUMBERS_BY_NAME) if number is not None
    }
    verdict |= {numbers[column]: name for name, (numbers, _, _) in _ONLY.items()}
    verdict |= {numbers[column]: _ZERO for numbers in _NUMBERS.values()}
    steps: list[tuple[int, int | str]] = [(0, _REFUSE)]
    for known in sorted(verdict):
        for at, what in ((known, verdict[known]), (known + 1, _REFUSE)):
            if steps[-1][0] == at:
                steps.pop()
            if not steps or steps[-1][1] != what:
                steps.append((at, what))
    return steps


@functools.cache
def _filter() -> bytes:
    """The filter for a node's process.

    It is a binary search, because the kernel tries every number when a filter is set, and one is
    set for each process.
    """

    def only(argument: int, values: Sequence[int]) -> list[Step]:
        made = [(_LOAD, 0, 0, 16 + 8 * argument)]  # the low half, on a little-endian machine
        for value in values:
            made += [(_EQUAL, 0, 1, value), (_RETURN, 0, 0, _ALLOW)]
        return [*made, (_RETURN, 0, 0, _REFUSE)]

    special = {name: only(argument, values) for name, (_, argument, values) in _ONLY.items()}

    def search(steps: list[tuple[int, int | str]]) -> list[Step]:
        if len(steps) == 1:
            verdict = steps[0][1]
            return special[verdict] if isinstance(verdict, str) else [(_RETURN, 0, 0, verdict)]
        middle = len(steps) // 2
        low = search(steps[:middle])
        high = search(steps[middle:])
        return [(_ABOVE, len(low), 0, steps[middle][0]), *low, *high]

    return _assemble(search(_verdicts(_ARCHITECTURES[platform.machine()][1])))


def _assemble(steps: list[Step]) -> bytes:
    """A filter in the kernel's format that checks the architecture, loads the call's number and
    runs `steps`.
    """
    audit = _ARCHITECTURES[platform.machine()][0]
    program = [
        (_LOAD, 0, 0, 4),
        (_EQUAL, 1, 0, audit),
        (_RETURN, 0, 0, _KILL),
        (_LOAD, 0, 0, 0),
        *steps,
    ]
    return b"".join(struct.pack("=HBBI", *step) for step in program)


def _install(code: bytes) -> None:
    program = ctypes.create_string_buffer(code)
    _prctl(
        PR_SET_SECCOMP,
        SECCOMP_MODE_FILTER,
        struct.pack("@HP", len(code) // 8, ctypes.addressof(program)),
    )


def seccomp() -> None:
    """Install the filter for a node's process: system calls that are not listed above fail with
    EPERM.
    """
    _install(_filter())


def trap_file_access() -> None:
    """Install the filter for `labkit.grade.broker`.

    Together with `seccomp`, it leaves no call that takes a path.
    """
    steps: list[Step] = []
    for name in (*BROKERED, *_NOT_BROKERED):
        if (number := call_number(name)) is not None:
            verdict = (
                _TRAP if name in BROKERED else _REFUSE_ENOSYS if name == "statx" else _REFUSE_ENOENT
            )
            steps += [(_EQUAL, 0, 1, number), (_RETURN, 0, 0, verdict)]
    _install(_assemble([*steps, (_RETURN, 0, 0, _ALLOW)]))
