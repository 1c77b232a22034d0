"""The processes of each node: starts, pauses and kills them, and reports why one has ended."""

from __future__ import annotations

import asyncio
import ctypes
import signal
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import IO

import psutil

from labkit.testbed.engines.base import EngineError, install_command
from labkit.testbed.machine import START_LIMIT

# How much of a server's log an error message shows.
LOG_LINES = 12
LOG_LINE_LENGTH = 300
REAP_TIMEOUT = 5  # seconds to wait for killed processes to disappear
# Options of Linux's prctl(2).
PR_SET_PDEATHSIG = 1
PR_SET_CHILD_SUBREAPER = 36


class SupervisedProcesses:
    """Runs `programs` in `folder`.

    `running` holds the processes that were started for each node, but not their descendants.
    """

    def __init__(self, folder: Path, programs: list[Path]):
        self._folder = folder
        self._programs = {path.name: path for path in programs}
        self._commands: dict[str, list[list[str]]] = defaultdict(list)
        self._logs: dict[str, IO[bytes]] = defaultdict(self._new_log)
        self.running: dict[str, list[subprocess.Popen[bytes]]] = defaultdict(list)
        _prctl(PR_SET_CHILD_SUBREAPER, 1)  # the orphans of a killed server become our children

    def _new_log(self) -> IO[bytes]:
        return tempfile.TemporaryFile("a+b", dir=self._folder)

    def write(self, name: str, text: str) -> None:
        (self._folder / name).parent.mkdir(parents=True, exist_ok=True)
        (self._folder / name).write_text(text, encoding="utf-8")

    async def run(self, id: str, command: list[str]) -> None:
        process = self._spawn(id, command)
        deadline = time.monotonic() + START_LIMIT
        while process.poll() is None and time.monotonic() < deadline:
            await asyncio.sleep(0.02)
        if process.returncode != 0:
            raise self._failure_error(id, process)
        self.running[id].remove(process)

    def start(self, id: str, command: list[str]) -> None:
        self._spawn(id, command)
        self._commands[id].append(command)

    def _spawn(self, id: str, command: list[str]) -> subprocess.Popen[bytes]:
        if command[0] not in self._programs:
            raise EngineError(
                f"{id} cannot run {command[0]}: add it to the `programs` of the adapter."
            )
        try:
            process = subprocess.Popen(
                [self._programs[command[0]], *command[1:]],
                cwd=self._folder,
                # Nothing is inherited, because variables such as ETCD_* and PG* change settings.
                env={"HOME": str(self._folder), "PATH": "/usr/bin:/bin", "LC_ALL": "C"},
                stdin=subprocess.DEVNULL,
                stdout=self._logs[id],
                stderr=subprocess.STDOUT,
                # On Linux, the server is killed if the supervisor dies.
                preexec_fn=lambda: _prctl(PR_SET_PDEATHSIG, signal.SIGKILL),
            )
        except OSError as error:
            raise EngineError(
                f"{command[0]} cannot be run: {error.strerror}. Reinstall it: "
                f"`{install_command()}`."
            ) from None
        self.running[id].append(process)
        return process

    def check(self) -> None:
        """Raise EngineError if a server has ended by itself. Its node then counts as crashed."""
        for id, processes in self.running.items():
            for process in processes:
                if process.poll() is not None:
                    self.crash(id)
                    raise self._failure_error(id, process)

    def _failure_error(self, id: str, process: subprocess.Popen[bytes]) -> EngineError:
        assert isinstance(process.args, list)
        log = self.log(id)
        status = process.returncode
        outcome = "did not finish in time" if status is None else f"ended with status {status}"
        if "already in use" in log.lower():
            fix = (
                "Another program has taken its port. Create the cluster again, and it gets other "
                "ports."
            )
        else:
            fix = (
                "If the log does not explain it, try the engines from conda-forge: "
                f"`{install_command()}`."
            )
        return EngineError(f"{Path(process.args[0]).name} on {id} {outcome}. {fix} {log}")

    def log(self, id: str) -> str:
        """Return the end of a node's output, for an error message."""
        self._logs[id].seek(0)
        lines = self._logs[id].read().decode(errors="replace").splitlines()[-LOG_LINES:]
        if not lines:
            return "Its log is empty."
        return "\n  ".join(["The end of its log:", *(line[:LOG_LINE_LENGTH] for line in lines)])

    def family(self, id: str) -> list[psutil.Process]:
        """Return a node's processes and their descendants, such as PostgreSQL's backends."""
        family = []
        for process in self.running[id]:
            with suppress(psutil.Error):
                parent = psutil.Process(process.pid)
                family += [parent, *parent.children(recursive=True)]
        return family

    def pause(self, id: str) -> None:
        for _ in range(2):  # the second pass gets the children that were forked during the first
            _send_signal(self.family(id), signal.SIGSTOP)

    def resume(self, id: str) -> None:
        _send_signal(self.family(id), signal.SIGCONT)

    def crash(self, id: str) -> None:
        self.pause(id)  # so that no process forks while the others are killed
        family = self.family(id)
        _send_signal(family, signal.SIGKILL)
        pids = {process.pid for process in (*family, *self.running[id])}
        while self.running[id]:
            self.running[id].pop().wait()
        psutil.wait_procs(family, timeout=REAP_TIMEOUT)
        _remove_shared_memory(pids)

    def restart(self, id: str) -> None:
        self.crash(id)
        for command in self._commands[id]:
            self._spawn(id, command)

    def close(self) -> None:
        for id in self.running:
            self.crash(id)
        orphans = psutil.Process().children(recursive=True)
        _send_signal(orphans, signal.SIGKILL)
        psutil.wait_procs(orphans, timeout=REAP_TIMEOUT)


def _send_signal(processes: Iterable[psutil.Process], signal_number: int) -> None:
    for process in processes:
        with suppress(psutil.Error):
            process.send_signal(signal_number)


def _prctl(option: int, value: int) -> None:
    if sys.platform == "linux":
        ctypes.CDLL(None).prctl(option, value, 0, 0, 0)


def _remove_shared_memory(creator_pids: set[int]) -> None:
    """Remove the System V segments of these dead processes.

    PostgreSQL has one, which outlives a `kill -9`.
    """
    with suppress(OSError):
        listing = subprocess.run(["ipcs", "-m", "-p"], capture_output=True, text=True, check=False)
        for row in map(str.split, listing.stdout.splitlines()):
            # The columns differ between systems, but the creator's id is always next to last.
            if len(row) > 2 and row[-2].isdigit() and int(row[-2]) in creator_pids:
                segment = next(field for field in row if field.isdigit())
                subprocess.run(["ipcrm", "-m", segment], capture_output=True, check=False)
