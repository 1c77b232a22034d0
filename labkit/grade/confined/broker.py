"""A file broker, which hides files from a submission where the kernel offers no mount namespace.

A seccomp filter turns every system call that opens or examines a file into the signal SIGSYS. The
signal's handler sends the path to the broker, a trusted process that opens only permitted files,
read-only, and passes the descriptor back. Chromium and Firefox confine their renderers in the same
way. Since this happens below Python, imports, extension modules and tracebacks work as in the other
sandboxes.

The handler is only a convenience: a program that removes it cannot open any file.
"""

import contextlib
import ctypes
import errno
import os
import platform
import selectors
import signal
import socket
import struct
from collections.abc import Sequence
from typing import NoReturn

from labkit.grade.confined import confine

STAT_SIZES = {"x86_64": 144, "aarch64": 128}  # the size of `struct stat`, in bytes
ACCESS_TIME = slice(72, 88)  # the bytes of `st_atim` in `struct stat`
# For each architecture: the offset of the saved registers in a `ucontext_t`, the indexes of the
# registers with a system call's first three arguments, and the index of the one for its result.
REGISTERS = {"x86_64": (40, (8, 9, 12), 13), "aarch64": (184, (0, 1, 2), 0)}
SYSCALL_NUMBER_OFFSET = 24  # the offset of `si_syscall` in a `siginfo_t`
SA_SIGINFO = 4
SA_NODEFER = 0x40000000
PATH_MAX = 4096


class Broker:
    """Opens files for the confined processes.

    Args:
        readable: Files, and folders with everything below them.
        hidden: Exceptions within those folders. The longest matching path decides.
        listable: Folders that may be listed, although their contents are not readable.
    """

    def __init__(self, readable: Sequence[str], hidden: Sequence[str], listable: Sequence[str]):
        self._is_readable = dict.fromkeys(hidden, False)
        for path in readable:
            self._is_readable[path] = True
            self._is_readable[os.path.realpath(path)] = True
        self._listable = {*listable, *map(os.path.realpath, listable)}

    def permits(self, path: str) -> bool:
        """Whether an absolute, normalized path may be opened."""
        if path in self._listable:
            return True
        while path and path not in self._is_readable:
            path = path.rpartition("/")[0]
        return self._is_readable.get(path, False)

    def serve(self, control: socket.socket) -> None:
        """Accept connections from `control` and answer their requests, until all are closed."""
        selector = selectors.DefaultSelector()
        selector.register(control, selectors.EVENT_READ, control)
        while selector.get_map():
            for key, _ in selector.select():
                link = key.data
                if link is control:
                    is_open = _accept_connection(control, selector)
                else:
                    is_open = self._answer_request(link)
                if not is_open:
                    selector.unregister(link)
                    link.close()

    def _answer_request(self, link: socket.socket) -> bool:
        """Answer one request.

        Returns False if the other side has closed the connection or does not read it.
        """
        try:
            request = link.recv(PATH_MAX)
            if not request:
                return False
            file = self._open(os.fsdecode(request))
            if file is None:
                link.send(b"-")  # A reply without a descriptor is a refusal.
                return True
            try:
                socket.send_fds(link, [_stat_without_access_time(file)], [file])
            finally:
                os.close(file)
        except OSError:
            return False
        return True

    def _open(self, name: str) -> int | None:
        """Open a file for reading. Returns None if it is forbidden or missing."""
        with contextlib.suppress(OSError, ValueError):
            # Check the path before following links: those in /proc would reveal other processes.
            path = os.path.normpath("/" + name.lstrip("/"))
            if not self.permits(path):
                return None
            # Check it again afterwards, because a link may lead out of a readable folder.
            target = os.path.realpath(path, strict=True)
            if self.permits(target):
                return os.open(target, os.O_RDONLY | os.O_NONBLOCK | os.O_NOFOLLOW)
        return None


def _accept_connection(control: socket.socket, selector: selectors.BaseSelector) -> bool:
    """Register the next connection. Returns False if `control` is closed."""
    data, fds, _, _ = socket.recv_fds(control, 1, 1)
    for fd in fds:
        link = socket.socket(fileno=fd)
        link.setblocking(False)
        # Descriptors in transit count against a limit that all of a user's processes share. The
        # smallest send buffer keeps a node that never reads its replies from exhausting it.
        link.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 0)
        selector.register(link, selectors.EVENT_READ, link)
    return bool(data)


def _stat_without_access_time(file: int) -> bytes:
    """Return the `struct stat` of an open file, with the access time set to zero.

    Otherwise one node could signal to another by reading a file.
    """
    status = ctypes.create_string_buffer(STAT_SIZES[platform.machine()])
    confine.libc().syscall(confine.call_number("fstat"), file, status)
    return status.raw[: ACCESS_TIME.start] + bytes(16) + status.raw[ACCESS_TIME.stop :]


class BrokerClient:
    """The confined side: a SIGSYS handler that emulates trapped system calls through the broker.

    Raises:
        OSError: The handler cannot be installed safely.
    """

    def __init__(self) -> None:
        self._call_names = {confine.call_number(name): name for name in confine.BROKERED}
        self._registers = REGISTERS[platform.machine()]
        self._stat_by_fd: dict[int, bytes] = {}  # the `struct stat` of each file that was opened

        handler_type = ctypes.CFUNCTYPE(None, ctypes.c_int, ctypes.c_void_p, ctypes.c_void_p)
        self._handler = handler_type(self._handle_sigsys)
        # Under SELinux, libffi before 3.4 puts callbacks into a shared writable mapping. Every fork
        # would inherit it, and nodes could communicate through it.
        with open("/proc/self/maps") as maps:
            if " rw-s " in maps.read():
                raise OSError("this Python keeps callbacks in memory that all nodes would share")

        address = ctypes.cast(self._handler, ctypes.c_void_p).value
        # A `struct sigaction`: the handler, an empty signal mask, the flags, and no restorer.
        action = struct.pack("@P128xiP", address, SA_SIGINFO | SA_NODEFER, 0)
        confine.libc().sigaction(signal.SIGSYS, action, None)

    def start(self, broker: Broker) -> None:
        """Fork into a broker and a confined process.

        The parent becomes the broker and never returns. The child opens files only through it.
        """
        self._control, broker_end = socket.socketpair(type=socket.SOCK_SEQPACKET)
        if child_pid := os.fork():
            _run_broker(broker, broker_end, child_pid)
        broker_end.close()
        confine.die_with_parent()
        self.connect()
        confine.trap_file_access()

    def connect(self) -> int:
        """Give this process its own connection to the broker. Every fork must call this.

        Returns the connection's descriptor. It is at least 10, so that it cannot collide with the
        fixed descriptor of a node's socket to the referee.
        """
        import fcntl

        own_end, broker_end = socket.socketpair(type=socket.SOCK_SEQPACKET)
        with own_end, broker_end:
            socket.send_fds(self._control, [b"."], [broker_end.fileno()])
            self._link = socket.socket(fileno=fcntl.fcntl(own_end, fcntl.F_DUPFD, 10))
        return self._link.fileno()

    def _handle_sigsys(self, _: int, info: int, context: int) -> None:
        """Handle SIGSYS: read the call from the saved registers, and write its result there."""
        offset, argument_indexes, result_index = self._registers
        registers = (ctypes.c_long * 16).from_address(context + offset)
        try:
            syscall_number = ctypes.c_int.from_address(info + SYSCALL_NUMBER_OFFSET).value
            arguments = [registers[index] for index in argument_indexes]
            registers[result_index] = self._emulate(self._call_names[syscall_number], *arguments)
        except BaseException:  # No exception can pass through the interrupted C code.
            registers[result_index] = -errno.EIO

    def _emulate(
        self, name: str, first_argument: int, second_argument: int, third_argument: int
    ) -> int:
        """Return the result of a system call with these arguments, or its negated error number.

        Relative paths start at the root.
        """
        if name == "fstat":
            return self._fstat(ctypes.c_int(first_argument).value, second_argument)

        if name in ("openat", "newfstatat"):  # Their first argument is a directory's descriptor.
            path_address = second_argument
            flags_or_buffer = third_argument
        else:
            path_address = first_argument
            flags_or_buffer = second_argument

        path = ctypes.c_char_p(path_address).value
        if not path:
            if name == "newfstatat":  # With an empty path, it describes the descriptor itself.
                return self._fstat(ctypes.c_int(first_argument).value, third_argument)
            return -errno.ENOENT

        is_opening = name in ("open", "openat")
        if is_opening and flags_or_buffer & (os.O_ACCMODE | os.O_CREAT | os.O_TRUNC):
            return -errno.EROFS

        self._link.send(path)
        status, files, _, _ = socket.recv_fds(self._link, 256, 1)
        if not files:
            return -errno.ENOENT
        if is_opening:
            self._stat_by_fd[files[0]] = status
            return files[0]
        os.close(files[0])
        ctypes.memmove(flags_or_buffer, status, len(status))
        return 0

    def _fstat(self, file: int, buffer: int) -> int:
        if file not in self._stat_by_fd:
            return -errno.EPERM
        status = self._stat_by_fd[file]
        ctypes.memmove(buffer, status, len(status))
        return 0


def _run_broker(broker: Broker, control: socket.socket, child_pid: int) -> NoReturn:
    """Serve until the confined processes have ended, and exit with the status of `child_pid`."""
    status = 1
    try:
        confine.close_all_except(control.fileno())
        broker.serve(control)
        status = os.waitstatus_to_exitcode(os.waitpid(child_pid, 0)[1])
    finally:
        os._exit(status & 0xFF)


client: BrokerClient | None = (
    None  # set by `labkit.grade.confined.boot` in a sandbox that has a broker
)
