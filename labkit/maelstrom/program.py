"""A node's program: a child process and its pipes.

A program reads messages from stdin, writes messages to stdout and logs to stderr, one per line. It
runs in a process group of its own, so that everything it starts can be killed with it.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import shutil
import signal
from collections import deque
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import IO

from labkit.errors import LabkitError

MAX_LINE_BYTES = 16 << 20  # Bounds the memory that a program without newlines can make us use.
STDERR_TAIL_LINES = 20
KILL_TIMEOUT = 5.0  # Seconds to wait for a killed program's pipes to close.
# Seconds to wait for the last output of a program that has exited. Its pipes may never close,
# because a child of the program may hold them open.
LAST_OUTPUT_TIMEOUT = 0.5


class CannotStart(LabkitError):
    """The node programs could not be started, or did not come up."""


def find_executable(program: str) -> str:
    """Return the path of a program, which is given as a file or as a command on the PATH.

    Raises:
        CannotStart: There is no such program, or it is not executable.
    """
    path = Path(program).expanduser()
    if path.is_file():
        if not os.access(path, os.X_OK):
            raise CannotStart(
                f"{program} is not executable: run `chmod +x {program}` (a script also needs a "
                "first line such as `#!/usr/bin/env python3`), or give its interpreter: --bin "
                f"python3 -- {program}"
            )
        return str(path.absolute())

    command_path = shutil.which(program) if os.sep not in program else None
    if command_path is None:
        raise CannotStart(
            f"there is no program {program}: --bin takes the path of a file that can be run"
        )
    return command_path


class RunningProgram:
    """The running program of one node.

    Args:
        id: The id of the node.
        log: The file in which the program's stderr is saved.
        on_line: Is called with each line of the program's stdout.
        on_exit: Is called when the program exits without having been stopped.
        on_problem: Is called with a description when the program's output cannot be read.
        echo: Is called with each line of the program's stderr, prefixed with the id.

    Attributes:
        stderr_tail: The last lines of the program's stderr.
        status: The program's exit status, once it has exited.
    """

    def __init__(
        self,
        id: str,
        log: Path,
        *,
        on_line: Callable[[bytes], None],
        on_exit: Callable[[RunningProgram], None],
        on_problem: Callable[[str], None],
        echo: Callable[[str], None] | None = None,
    ):
        self.id = id
        self.log = log
        self.stderr_tail: deque[str] = deque(maxlen=STDERR_TAIL_LINES)
        self.status = 0
        self._on_line = on_line
        self._on_exit = on_exit
        self._on_problem = on_problem
        self._echo = echo
        self._process: asyncio.subprocess.Process | None = None
        self._readers: list[asyncio.Task[None]] = []
        self._tasks: list[asyncio.Task[None]] = []
        self._stopping = False

    async def start(self, command: list[str]) -> None:
        """Start the program, or raise `CannotStart` if the operating system refuses."""
        if not hasattr(os, "killpg"):
            raise CannotStart("running node programs needs Linux or macOS; on Windows, use WSL")
        self.log.parent.mkdir(parents=True, exist_ok=True)
        try:
            self._process = await asyncio.create_subprocess_exec(
                *command,
                stdin=asyncio.subprocess.PIPE,
                stdout=asyncio.subprocess.PIPE,
                stderr=asyncio.subprocess.PIPE,
                start_new_session=True,
                limit=MAX_LINE_BYTES,
            )
        except OSError as error:
            advice = ""
            if "format" in str(error).lower():
                advice = "; a script needs a first line such as `#!/usr/bin/env python3`"
            elif isinstance(error, FileNotFoundError):
                advice = "; is the interpreter of its first line there?"
            raise CannotStart(f"{command[0]} cannot be run: {error.strerror}{advice}") from None

        self._readers = [
            asyncio.create_task(self._read_stdout()),
            asyncio.create_task(self._read_stderr()),
        ]
        self._tasks = [*self._readers, asyncio.create_task(self._wait_for_exit())]

    def write(self, line: bytes) -> None:
        """Write a line to the program's stdin, unless that is closed."""
        stdin = self._process.stdin if self._process is not None else None
        if stdin is not None and not stdin.is_closing():
            stdin.write(line)

    async def _read_stdout(self) -> None:
        assert self._process is not None and self._process.stdout is not None
        await self._read_lines(self._process.stdout, self._on_line, "stdout")

    async def _read_stderr(self) -> None:
        assert self._process is not None and self._process.stderr is not None
        with self.log.open("wb") as log:
            await self._read_lines(self._process.stderr, partial(self._log_line, log), "stderr")

    def _log_line(self, log: IO[bytes], line: bytes) -> None:
        log.write(line + b"\n")
        log.flush()
        text = line.decode("utf-8", "replace")
        self.stderr_tail.append(text)
        if self._echo is not None:
            self._echo(f"{self.id}: {text}")

    async def _read_lines(
        self, stream: asyncio.StreamReader, on_line: Callable[[bytes], None], name: str
    ) -> None:
        """Call `on_line` with each line of a stream that is not blank."""
        while True:
            try:
                line = await stream.readline()
            except ValueError:
                megabytes = MAX_LINE_BYTES >> 20
                self._on_problem(f"it wrote a line of more than {megabytes} MB to {name}")
                continue
            if not line:
                return
            if line.strip():
                on_line(line.rstrip(b"\n"))

    async def _wait_for_exit(self) -> None:
        assert self._process is not None
        self.status = await self._process.wait()
        if self._stopping:
            return
        await asyncio.wait(self._readers, timeout=LAST_OUTPUT_TIMEOUT)
        if not self._stopping:
            self._on_exit(self)

    async def stop(self) -> None:
        """Kill the program and every process of its group, and wait until it has exited."""
        self._stopping = True
        if self._process is None:
            return
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.killpg(self._process.pid, signal.SIGKILL)
        await asyncio.wait(self._tasks, timeout=KILL_TIMEOUT)
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

        # A process that has left the group may still hold the pipes open.
        transport = getattr(self._process, "_transport", None)
        if transport is not None:
            transport.close()


def describe_exit(status: int) -> str:
    """Describe an exit status. A negative status is the number of a signal."""
    if status >= 0:
        return f"ended with exit status {status}"
    signal_number = -status
    if signal_number in signal.valid_signals():
        return f"was killed by {signal.Signals(signal_number).name}"
    return f"was killed by signal {signal_number}"
