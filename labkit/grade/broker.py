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

from labkit.grade import confine

STAT_SIZES = {"x86_64": 144, "aarch64": 128}  # of `struct stat`, in bytes
ACCESS_TIME = slice(72, 88)  # its place in that structure
# Where the registers are in a `ucontext_t`: their offset, the indexes of a call's arguments, and
# that of its result.
REGISTERS = {"x86_64": (40, (8, 9, 12), 13), "aarch64": (184, (0, 1, 2), 0)}
SA_SIGINFO = 4
SA_NODEFER = 0x40000000


class Broker:
    """Opens files for the confined processes.

    readable: files, and folders with everything below them. hidden: exceptions within those
    folders; the longest match decides. listable: folders that may be listed, although their
    contents are not readable.
    """

    def __init__(self, readable: Sequence[str], hidden: Sequence[str], listable: Sequence[str]):
        self._rules = dict.fromkeys(hidden, False) | dict.fromkeys(
            [*readable, *map(os.path.realpath, readable)], True
        )
        self._listable = {*listable, *map(os.path.realpath, listable)}

    def permits(self, path: str) -> bool:
        """Whether an absolute, normalized path may be opened."""
        if path in self._listable:
            return True
        while path and path not in self._rules:
            path = path.rpartition("/")[0]
        return self._rules.get(path, False)

    def serve(self, control: socket.socket) -> None:
        """Answer requests on the connections that arrive on `control`, until it and all of them are
        closed.
        """
        selector = selectors.DefaultSelector()
        selector.register(control, selectors.EVENT_READ, control)
        while selector.get_map():
            for key, _ in selector.select():
                link = key.data
                if not (_accept(control, selector) if link is control else self._answer(link)):
                    selector.unregister(link)
                    link.close()

    def _answer(self, link: socket.socket) -> bool:
        """Answer one request.

        Returns False if the other side has closed the connection or does not read it.
        """
        try:
            request = link.recv(4096)
            if not request:
                return False
            if (file := self._open(os.fsdecode(request))) is None:
                link.send(b"-")
                return True
            try:
                socket.send_fds(link, [_status(file)], [file])
            finally:
                os.close(file)
        except OSError:
            return False
        return True

    def _open(self, name: str) -> int | None:
        # The name is checked before links are followed too, because those in /proc would reveal
        # other processes.
        with contextlib.suppress(OSError, ValueError):
            path = os.path.normpath("/" + name.lstrip("/"))
            if self.permits(path) and self.permits(path := os.path.realpath(path, strict=True)):
                return os.open(path, os.O_RDONLY | os.O_NONBLOCK | os.O_NOFOLLOW)
        return None


def _accept(control: socket.socket, selector: selectors.BaseSelector) -> bool:
    """Register the next connection. Returns False if `control` is closed."""
    data, fds, _, _ = socket.recv_fds(control, 1, 1)
    for fd in fds:
        link = socket.socket(fileno=fd)
        link.setblocking(False)
        # Descriptors in transit count against a limit that all of a user's processes share, so
        # allow few of them.
        link.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 0)
        selector.register(link, selectors.EVENT_READ, link)
    return bool(data)


def _status(file: int) -> bytes:
    """The `struct stat` of an open file without its access time, through which nodes could signal
    to each other.
    """
    status = ctypes.create_string_buffer(STAT_SIZES[platform.machine()])
    confine.libc().syscall(confine.call_number("fstat"), file, status)
    return status.raw[: ACCESS_TIME.start] + bytes(16) + status.raw[ACCESS_TIME.stop :]


class Client:
    """The confined side: a handler of SIGSYS that emulates the trapped system calls by asking the
    broker.

    Raises `OSError` if the handler cannot be installed safely.
    """

    def __init__(self) -> None:
        self._names = {confine.call_number(name): name for name in confine.BROKERED}
        self._registers = REGISTERS[platform.machine()]
        self._opened: dict[int, bytes] = {}  # descriptor -> its `struct stat`
        self._handler = ctypes.CFUNCTYPE(None, ctypes.c_int, ctypes.c_void_p, ctypes.c_void_p)(
            self._handle
        )
        with open("/proc/self/maps") as maps:  # libffi before 3.4 does this under SELinux
            if " rw-s " in maps.read():
                raise OSError("this Python keeps callbacks in memory that all nodes would share")
        address = ctypes.cast(self._handler, ctypes.c_void_p).value
        confine.libc().sigaction(
            signal.SIGSYS, struct.pack("@P128xiP", address, SA_SIGINFO | SA_NODEFER, 0), None
        )

    def start(self, broker: Broker) -> None:
        """Fork. The parent becomes the broker and never returns; the child opens files only through
        it.
        """
        self._control, served = socket.socketpair(type=socket.SOCK_SEQPACKET)
        if child := os.fork():
            _run(broker, served, child)
        served.close()
        confine.die_with_parent()
        self.connect()
        confine.trap_file_access()

    def connect(self) -> int:
        """Give this process a connection of its own, as every fork needs.

        Returns its descriptor, which is above 9.
        """
        import fcntl

        mine, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
        with mine, theirs:
            socket.send_fds(self._control, [b"."], [theirs.fileno()])
            self._link = socket.socket(fileno=fcntl.fcntl(mine, fcntl.F_DUPFD, 10))
        return self._link.fileno()

    def _handle(self, _: int, info: int, context: int) -> None:
        offset, arguments, result = self._registers
        registers = (ctypes.c_long * 16).from_address(context + offset)
        try:
            name = self._names[ctypes.c_int.from_address(info + 24).value]  # si_syscall
            registers[result] = self._emulate(name, *(registers[index] for index in arguments))
        except BaseException:  # no exception can pass through the interrupted C code
            registers[result] = -errno.EIO

    def _emulate(self, name: str, first: int, second: int, third: int) -> int:
        """The result of a system call, or its negated error number.

        Relative paths start at the root.
        """
        if name == "fstat":
            return self._stat(ctypes.c_int(first).value, second)
        address, argument = (second, third) if name in ("openat", "newfstatat") else (first, second)
        if not (path := ctypes.c_char_p(address).value):
            return (
                self._stat(ctypes.c_int(first).value, third)
                if name == "newfstatat"
                else -errno.ENOENT
            )
        opening = name in ("open", "openat")
        if opening and argument & (os.O_ACCMODE | os.O_CREAT | os.O_TRUNC):
            return -errno.EROFS
        self._link.send(path)
        status, files, _, _ = socket.recv_fds(self._link, 256, 1)
        if not files:
            return -errno.ENOENT
        if opening:
            self._opened[files[0]] = status
            return files[0]
        os.close(files[0])
        ctypes.memmove(argument, status, len(status))
        return 0

    def _stat(self, file: int, buffer: int) -> int:
        if file not in self._opened:
            return -errno.EPERM
        ctypes.memmove(buffer, self._opened[file], len(self._opened[file]))
        return 0


def _run(broker: Broker, control: socket.socket, child: int) -> NoReturn:
    """Serve until the confined processes have ended, and exit with the status of `child`."""
    status = 1
    try:
        confine.close_all_except(control.fileno())
        broker.serve(control)
        status = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
    finally:
        os._exit(status & 0xFF)


client: Client | None = None  # set by `labkit.grade.boot` in a sandbox that has a broker
