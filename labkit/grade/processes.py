"""The referee's handles on a submission's sandboxed processes: starts them, queries them and
reports their exits.
"""

import contextlib
import functools
import itertools
import linecache
import os
import re
import signal
import socket
import struct
import subprocess
import time
from collections.abc import Sequence

import msgspec

from labkit.catalog import Course, current_course
from labkit.course.definitions import Cell
from labkit.course.given import given_messages
from labkit.errors import LabkitError
from labkit.grade import sandbox, wire
from labkit.grade.budget import Budget, SubmissionLimits
from labkit.grade.grades import INFRASTRUCTURE
from labkit.grade.program import EARLIER

# seconds between two looks at a silent process; an alarm of the budget's restarts the wait
LOOK_EVERY = 0.1
# bytes of address space for a process: the interpreter that all share takes about half
LEAST_MEMORY = 64 << 20
ASK_EVERY = 2_000  # exchanges between two questions about the processor time used


class SubmissionError(LabkitError):
    """A submission's process crashed, exceeded a limit or broke the protocol.

    status: the grade's status.
    """

    def __init__(self, status: str, detail: str):
        super().__init__(detail)
        self.status = status
        self.detail = detail


class LoadError(LabkitError):
    """The cells of the submission do not run, or do not define the class that was asked for."""

    def __init__(self, reason: str, traceback: str):
        super().__init__(reason)
        self.traceback = traceback


# -- what is shared by all submissions


class ForkServer:
    """A confined interpreter that has done its imports and forks a zygote for each submission.

    With a course, its processes judge whole clusters; without one, each runs a single node.
    """

    def __init__(self, where: sandbox.Sandbox, course: Course | None):
        self.link, inner = socket.socketpair()
        kind = "child" if course is None else "search"
        start = (
            f"from labkit.grade import {kind}, "
            f"zygote\n{kind}.prepare()\nzygote.main({inner.fileno()}, {kind}.serve)"
        )
        self._process: subprocess.Popen[bytes] = sandbox.launch(
            where, start, fds=(inner.fileno(),), course=course
        )
        inner.close()
        self.link.settimeout(60.0)
        if _answer(self.link) != b"ready\n":
            self.end()
            assert self._process.stderr is not None
            said = self._process.stderr.read(10_000).decode(errors="replace").strip().splitlines()
            raise sandbox.SandboxError(
                f"the sandbox did not start: {said[-1] if said else 'no answer'}"
            )

    def end(self) -> None:
        """End it, and all that it forked."""
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self._process.pid, signal.SIGKILL)
        self._process.wait()
        self.link.close()


@functools.cache
def _fork_servers() -> dict[tuple[sandbox.Sandbox, Course | None], ForkServer]:
    """Those of this process. They end when it ends."""
    return {}


def _zygote(where: sandbox.Sandbox, course: Course | None, program: bytes) -> socket.socket:
    """The line to a new zygote that holds the program."""
    servers = _fork_servers()
    for _ in range(2):
        server = servers.get((where, course)) or servers.setdefault(
            (where, course), ForkServer(where, course)
        )
        link, inner = socket.socketpair()
        link.settimeout(30.0)
        with contextlib.suppress(OSError), inner:
            socket.send_fds(server.link, [b"."], [inner.fileno()])
            link.sendall(program)
        if _answer(link) == b"ready\n":
            return link
        link.close()
        servers.pop((where, course)).end()  # the system ended it for want of memory, perhaps
    raise sandbox.SandboxError("the sandbox ended twice when a submission was to start in it")


def _answer(link: socket.socket) -> bytes:
    try:
        return link.recv(16)
    except OSError:
        return b""


# -- the processes of one submission


class Child:
    """The sandboxed processes of one submission.

    Use it as a context manager: leaving it ends them all.

    `cells` are names and sources, `nodes` the classes that they are to define, and `given` the
    names of the cells that are the exercise's own: a node of any other class runs these alone. With
    `whole`, a process holds a whole cluster and the judge (`labkit.grade.search`); without, a
    single node.
    """

    def __init__(
        self,
        cells: Sequence[tuple[str, str]],
        nodes: Sequence[str],
        where: sandbox.Sandbox,
        budget: Budget | None = None,
        given: Sequence[str] = (),
        whole: bool = False,
    ):
        self.nodes = tuple(nodes)
        self.given = [(name, source) for name, source in cells if name in given]
        self.budget = budget or Budget(SubmissionLimits())
        self.limits = self.budget.limits
        self.error: SubmissionError | None = None  # the first: whatever comes later is judged by it
        self.printed: list[str] = []
        self.events = 0
        self.messages: dict[str, wire.Declaration] = {}  # the program's classes, once it is loaded
        self.looped = False  # whether a node was caught in an endless loop
        self._cells = [name for name, _ in cells]
        for name, source in cells:  # so that a verdict can quote the line of an endless loop
            linecache.cache[name] = (len(source), None, source.splitlines(keepends=True), name)
        self._bytes = 0
        self._spent = 0.0  # processor time, as last heard
        self._numbers = itertools.count(1)
        program = wire.Program(list(cells), list(given), list(nodes), int(self.limits.cpu) + 1)
        self._link = _zygote(
            where, current_course() if whole else None, wire.encode(program) + b"\n"
        )

    def load(self) -> None:
        """Test that the cells run.

        Raises `LoadError` if they raise or change a given message in a way that `check` refuses,
        and `SubmissionError` if their process fails.
        """
        channel = self.start()
        boot = wire.Boot("", "", [], [], None, "", None, False)
        try:
            loaded = wire.decode_loaded(channel.exchange(wire.encode(boot) + b"\n"))
        except (msgspec.MsgspecError, RecursionError) as error:
            raise self.fail(
                "tampered", f"its cells wrote to the referee while they were loaded ({error})"
            ) from None
        channel.kill()
        if not loaded.ok:
            raise LoadError(loaded.reason, loaded.traceback)
        self.messages = loaded.messages
        cells = (
            Cell.parse(name, text) for name, text in self.given if not name.startswith(EARLIER)
        )
        for name, given in given_messages(one for cell in cells for one in cell.statements).items():
            if objection := given.objection(
                self.messages[name].fields if name in self.messages else ()
            ):
                raise LoadError(objection, objection)
        self.command(wire.Command("compile"))

    def __enter__(self) -> "Child":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """End every process of this submission."""
        self._link.close()

    def start(self, share: int = 1) -> "Channel":
        """Fork a process that may use 1/`share` of the memory limit, and return the channel to it."""
        if self.error:
            raise self.error
        number = next(self._numbers)
        memory = max(self.limits.memory // share, LEAST_MEMORY)
        mine, its = socket.socketpair()
        with its:
            self.command(wire.Command("start", number, memory), its.fileno())
        return Channel(self, number, mine, memory)

    def command(self, command: wire.Command, fd: int | None = None) -> wire.ExitStatus:
        """Send a command to the zygote, optionally with a file descriptor, and return its reply."""
        try:
            socket.send_fds(self._link, [wire.encode(command)], [] if fd is None else [fd])
            ended = wire.decode_exit_status(self._link.recv(4096))
        except (OSError, msgspec.MsgspecError):
            raise self.fail(INFRASTRUCTURE, "its sandbox ended unexpectedly") from None
        self.budget.spent += ended.spent - self._spent
        self._spent = ended.spent
        return ended

    def fail(self, status: str, detail: str) -> SubmissionError:
        """Record an error unless there already is one.

        Returns the first error, for the caller to raise.
        """
        if self.error is None:
            self.error = SubmissionError(status, detail)
        return self.error

    def new_run(self) -> None:
        """Reset the count of bytes received, which is limited per run."""
        self._bytes = 0

    def count(self, size: int) -> None:
        """Count a reply of `size` bytes. Raises `SubmissionError` if the run exceeds its limit."""
        self.events += 1
        self._bytes += size
        if self._bytes > self.limits.run_bytes:
            raise self.fail(
                "out of memory",
                f"its nodes sent more than {self.limits.run_bytes >> 20} MB in one run",
            )
        if self.events % ASK_EVERY == 0:
            self.command(wire.Command("ask"))

    def confine_traceback(self, text: str) -> str:
        """A node's traceback in which only the cells remain file names, because the referee quotes
        from those files.
        """
        cells = "|".join(map(re.escape, self._cells))
        return re.sub(rf'(?m)File "(?!(?:{cells})", line \d+, in \w+$)', "File '", text)

    def keep_printed(self, text: str) -> None:
        """Keep what a node printed, up to a limit."""
        if sum(map(len, self.printed)) < 10_000:
            self.printed.append(text[: wire.PRINT_LIMIT])


class Channel:
    """A request-reply connection to one process.

    A reply may take `cpu` seconds of CPU time, `wall` seconds of idle time and `size` bytes.
    """

    def __init__(self, child: Child, number: int, link: socket.socket, memory: int):
        self._child = child
        self._number = number
        self._link = link
        self._memory = memory
        self.cpu = child.limits.event_cpu
        self.wall = child.limits.event_wall
        self.size = wire.LINE_LIMIT
        link.setsockopt(
            socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("@ll", 0, int(LOOK_EVERY * 1e6))
        )
        link.setsockopt(socket.SOL_SOCKET, socket.SO_SNDTIMEO, struct.pack("@ll", 5, 0))

    def exchange(self, line: bytes, name: str = "it") -> bytes:
        """Send one line and return the reply.

        Raises `SubmissionError`, in which the process is called `name`.
        """
        child = self._child
        link = self._link
        if child.error:
            raise child.error
        if link.fileno() < 0:
            raise LabkitError(f"{name} is of a run that is over: a newer cluster was built since")
        try:
            link.sendall(line)
        except BlockingIOError:
            raise child.fail("timeout", f"{name} did not read its input") from None
        except OSError:
            raise self._ended(name) from None
        answer = self._answer(name)
        child.count(len(answer))
        if answer.find(b"\n") != len(answer) - 1:
            raise child.fail("tampered", f"{name} sent data that the referee had not asked for")
        return answer

    def _answer(self, name: str) -> bytes:
        parts = [b""]
        size = 0
        link = self._link
        since: tuple[float, float, float] | None = None
        while parts[-1][-1:] != b"\n":
            if size > self.size:
                detail = f"{name} made more than {self.size >> 20} MB in one step"
                raise self._child.fail("out of memory", detail)
            try:
                more = link.recv(1 << 16)
            except BlockingIOError:
                since = self._look(since, name)
                continue
            except OSError:
                raise self._ended(name) from None
            if not more:
                raise self._ended(name)
            size += len(more)
            parts.append(more)
        return parts[1] if len(parts) == 2 else b"".join(parts)

    def _look(
        self, since: tuple[float, float, float] | None, name: str
    ) -> tuple[float, float, float]:
        """It is silent: how much has it computed since the first look, and for how long nothing?"""
        now = time.monotonic()
        cpu = self._child.command(wire.Command("ask", self._number)).cpu
        first, last, awake = since or (cpu, cpu, now)
        if cpu - first > self.cpu:
            raise self._child.fail(
                "timeout", f"{name} computed for more than {self.cpu:g} s in one step"
            )
        if cpu - last > 0.01:
            return first, cpu, now
        if now - awake > self.wall:
            raise self._child.fail(
                "timeout", f"{name} did nothing for {self.wall:g} s, and did not answer"
            )
        return first, last, awake

    def _ended(self, name: str) -> SubmissionError:
        """It hung up. Find out why."""
        child = self._child
        for _ in range(20):
            ended = child.command(wire.Command("ask", self._number))
            if ended.status is not None:
                break
            time.sleep(0.02)
        else:
            return child.fail("crashed", f"{name} closed its connection to the referee")
        if os.WIFEXITED(ended.status):
            code = os.WEXITSTATUS(ended.status)
            if code == wire.MEMORY_EXIT:
                return child.fail(
                    "out of memory", f"{name} needed more than {self._memory >> 20} MB"
                )
            return child.fail("crashed", f"{name} ended its own process (exit status {code})")
        number = os.WTERMSIG(ended.status)
        if number == signal.SIGXCPU or ended.cpu >= child.limits.cpu - 0.5:
            return child.fail(
                "timeout", f"{name} computed for more than {child.limits.cpu:g} s in one run"
            )
        if ended.peak > self._memory / 2:  # an allocation that failed in C code
            return child.fail("out of memory", f"{name} ran out of memory")
        if number in (signal.SIGKILL, signal.SIGTERM, signal.SIGHUP, signal.SIGINT, signal.SIGQUIT):
            return child.fail(
                INFRASTRUCTURE, f"{name} was ended from outside, by {signal.Signals(number).name}"
            )
        word = (
            "possibly an infinite recursion"
            if number == signal.SIGSEGV
            else signal.strsignal(number)
        )
        return child.fail("crashed", f"{name} was ended by {signal.Signals(number).name}: {word}")

    def close(self) -> None:
        """Close the connection, upon which the process exits."""
        self._link.close()

    def kill(self) -> None:
        """Kill the process immediately."""
        self._link.close()
        if not self._child.error:
            self._child.command(wire.Command("kill", self._number))
