"""Inside the sandbox: trusted fork servers, which let a submission's processes start in about a
millisecond.

The first one imports labkit once per batch and never sees a submission's code. For each submission
it forks a zygote, which compiles the cells without running them and forks a process on request.
That process confines itself further before it runs the student's code, and its memory holds nothing
about other submissions, runs or nodes. It holds a socket to the referee, and exits when that
closes. Its only other connection is to the file broker, if there is one.
"""

import contextlib
import gc
import os
import signal
import socket
import threading
import time
from collections.abc import Callable
from typing import NoReturn

from labkit.grade import broker, confine, wire
from labkit.grade.program import Code, compiled

SOCKET = 3  # where a process finds its socket

Serve = Callable[[socket.socket, wire.Program, Code | None], None]


def main(control: int, serve: Serve) -> None:
    """Fork a zygote for every socket that arrives on the socket `control`.

    Its processes call `serve`.
    """
    link = socket.socket(fileno=control)
    filtering = confine.seccomp_works()
    gc.collect()
    gc.freeze()  # so that collections in the forks touch, and copy, less
    link.sendall(b"ready\n")
    while True:
        data, fds, _, _ = socket.recv_fds(link, 1, 1)
        if not data:
            with contextlib.suppress(ChildProcessError):
                while True:
                    os.wait()  # so that the processor time of all is counted
            os._exit(0)
        if os.fork() == 0:
            link.close()
            _submission(fds[0], serve, filtering)
        os.close(fds[0])
        with contextlib.suppress(ChildProcessError):
            while os.waitpid(-1, os.WNOHANG)[0]:
                pass


def _submission(control: int, serve: Serve, filtering: bool) -> NoReturn:
    """In a fork: the zygote of one submission. Never returns."""
    try:
        confine.die_with_parent()
        if broker.client is not None:
            broker.client.connect()
        link = socket.socket(fileno=control)
        with link.makefile("rb") as reader:
            program = wire.decode_program(reader.readline())
        link.sendall(b"ready\n")
        # from here on, this is a process of a node
        fd, memory, code = _Zygote(link, program).until_forked()
        link.close()
        link = confined(fd, program.cpu, memory, filtering)
        try:
            serve(link, program, code)
        except MemoryError:
            os._exit(wire.MEMORY_EXIT)
        os._exit(0)
    finally:
        os._exit(1)


class _Zygote:
    """Starts and ends the processes of one submission, and keeps count of what they use."""

    def __init__(self, link: socket.socket, program: wire.Program):
        self._link = link
        self._program = program
        self._code: Code | None = None
        self._running: dict[int, int] = {}  # number -> pid
        self._ended: dict[int, wire.ExitStatus] = {}
        self._spent = 0.0  # processor time of those that ended

    def until_forked(self) -> tuple[int, int, Code | None]:
        """Serve the referee.

        Returns in each forked process, with its socket, its limit of memory and the code.
        """
        while True:
            data, fds, _, _ = socket.recv_fds(self._link, 4096, 1)
            if not data:
                self._end()
            command = wire.decode_command(data)
            if command.do == "compile":
                self._code = compiled(self._program)
            elif command.do == "start":
                pid = os.fork()
                if pid == 0:
                    return fds[0], command.memory, self._code
                os.close(fds[0])
                self._running[command.number] = pid
            self._reap()
            if command.do == "kill" and command.number in self._running:
                os.kill(self._running[command.number], signal.SIGKILL)
                self._wait(command.number)
            self._link.sendall(wire.encode(self._exit_status(command)) + b"\n")

    def _end(self) -> NoReturn:
        for pid in self._running.values():
            os.kill(pid, signal.SIGKILL)
        for number in list(self._running):
            self._wait(number)
        os._exit(0)

    def _exit_status(self, command: wire.Command) -> wire.ExitStatus:
        number = command.number
        if number in self._ended:
            ended = self._ended.pop(number) if command.do == "kill" else self._ended[number]
        else:
            cpu = _time_of(self._running[number]) if number in self._running else 0.0
            ended = wire.ExitStatus(number=number, status=None, cpu=cpu)
        ended.spent = self._used()
        return ended

    def _used(self) -> float:
        return self._spent + sum(map(_time_of, self._running.values()))

    def _reap(self) -> None:
        for number in list(self._running):
            self._wait(number, os.WNOHANG)

    def _wait(self, number: int, options: int = 0) -> None:
        pid, status, usage = os.wait4(self._running[number], options)
        if pid:
            del self._running[number]
            cpu = usage.ru_utime + usage.ru_stime
            peak = usage.ru_maxrss * 1024
            self._spent += cpu
            self._ended[number] = wire.ExitStatus(number=number, status=status, cpu=cpu, peak=peak)
            if len(self._ended) > 1000:
                del self._ended[next(iter(self._ended))]


def _time_of(pid: int) -> float:
    """Seconds of processor time that a process has used, by the clock that the kernel keeps for it."""
    try:
        return time.clock_gettime((~pid << 3) | 2)
    except OSError:
        return 0.0


def confined(fd: int, cpu: int, memory: int, filtering: bool) -> socket.socket:
    """Turn this process into that of a node, and return its socket `fd`.

    cpu, memory: its limits, in seconds and bytes. filtering: whether to install the seccomp filter.
    """
    kept = [] if broker.client is None else [broker.client.connect()]
    os.dup2(fd, SOCKET) if fd != SOCKET else None
    confine.close_all_except(SOCKET, *kept)
    # processes that share an open file share its flags, and could leave messages there
    for standard in range(SOCKET):
        os.close(standard)
        os.open("/dev/null", os.O_RDONLY)
    link = socket.socket(fileno=SOCKET)
    confine.die_with_parent()
    confine.set_limits(memory, cpu, processes=False)
    if filtering:
        confine.seccomp()
    # where Python keeps the process's number, which counts up
    vars(threading.main_thread())["_native_id"] = 0
    return link
