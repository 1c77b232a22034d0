"""Runs nodes as operating-system processes on this computer, with real sockets and disks."""

from __future__ import annotations

import json
import os
import re
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Collection, Mapping
from pathlib import Path

from labkit.errors import LabkitError
from labkit.transport.client import Remote, connect
from labkit.transport.tcp import Address

STARTING = 120.0  # seconds that a process may take until it listens


class NodeProcesses:
    """Runs nodes as processes, and kills them::

        with NodeProcesses({"n1": "store.py:Server", "n2": "store.py:Server"}) as computers:
            computers.kill("n1")                                # kill -9
            computers.start("n1")                               # it finds its disk

    programs: what each node runs, as `labkit node` takes it. files: Python text for some of them,
    by the file's name. clients: nodes that the others don't know as peers. watch: an attribute of
    the nodes, for `watched`. fsync: False spares the waiting for disks, which `kill -9` doesn't
    need.

    They end with the block, and also if this process is killed. Raises LabkitError if one of them
    doesn't start.
    """

    def __init__(
        self,
        programs: Mapping[str, str],
        *,
        files: Mapping[str, str] | None = None,
        clients: Collection[str] = (),
        watch: str = "",
        fsync: bool = True,
    ):
        if not hasattr(os, "fork"):
            raise LabkitError(
                "Running nodes as real processes needs Linux or macOS. On Windows, use WSL."
            )
        self._folder = tempfile.TemporaryDirectory(prefix="labkit-")
        self.folder = Path(self._folder.name)  # their disks, and what they print
        for name, text in (files or {}).items():
            (self.folder / name).write_text(text, "utf-8")
        self._programs = {
            id: str(self.folder / program)
            if program.partition(":")[0] in (files or {})
            else program
            for id, program in programs.items()
        }
        self._clients = frozenset(clients)
        self._watch = watch
        self._fsync = fsync
        self._places = dict(zip(programs, _free_places(len(programs)), strict=True))
        self._pids: dict[str, int] = {}
        modules = {program.partition(":")[0] for program in self._programs.values()}
        self._server = subprocess.Popen(
            [
                sys.executable,
                "-m",
                "labkit.transport.forkserver",
                "labkit.course",
                *sorted(module for module in modules if not module.endswith(".py")),
            ],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            start_new_session=True,
            # else macOS may refuse to fork
            env=os.environ | {"OBJC_DISABLE_INITIALIZE_FORK_SAFETY": "YES"},
        )

    def start(self, id: str) -> None:
        """Start or restart the node `id`, which keeps its disk.

        Raises LabkitError if it is running or cannot start.
        """
        if self.runs(id):
            raise LabkitError(f"{id} is already running")
        peers = {
            other: place
            for other, place in self._places.items()
            if other != id and other not in self._clients
        }
        arguments = {
            "program": self._programs[id],
            "id": id,
            "address": self._places[id],
            "others": peers,
            "data": str(self.folder / id),
            "watch": "" if id in self._clients else self._watch,
            "fsync": self._fsync,
        }
        self._log(id).write_text("")
        assert self._server.stdin is not None and self._server.stdout is not None
        try:
            print(json.dumps([arguments, str(self._log(id))]), file=self._server.stdin, flush=True)
            self._pids[id] = int(self._server.stdout.readline())
        except (OSError, ValueError):
            raise LabkitError(
                f"{id} cannot be started: the process that starts nodes has exited"
            ) from None

    def kill(self, id: str) -> None:
        """Kill the process of the node `id` with SIGKILL (`kill -9`).

        Raises LabkitError if it is not running.
        """
        if not self.runs(id):
            raise LabkitError(f"{id} isn't running")
        os.kill(self._pids[id], signal.SIGKILL)
        while self.runs(id):
            time.sleep(0.001)

    def runs(self, id: str) -> bool:
        """Whether the process of the node `id` exists. It may have been killed from outside."""
        try:
            os.kill(self._pids[id], 0)
        except (KeyError, ProcessLookupError):
            return False
        return True

    def pid(self, id: str) -> int:
        """The operating system's process id of the node `id`.

        Raises KeyError if it was never started.
        """
        return self._pids[id]

    def listens(self, id: str) -> bool:
        """Whether the node `id` has started and accepts connections."""
        return self.runs(id) and f"{id} listens at" in self.said(id)

    def said(self, id: str) -> str:
        """The output of the node `id` since it was last started."""
        return self._log(id).read_text("utf-8", "replace")

    def watched(self, id: str) -> str:
        """The latest value of the watched attribute of the node `id`, as text; "" if it is not
        running.
        """
        line = rf"^\S+ s  {re.escape(id)}: {re.escape(self._watch)} = (.*)$"
        found = (
            re.findall(line, self.said(id), re.MULTILINE) if self._watch and self.runs(id) else []
        )
        return str(found[-1]) if found else ""

    def connect(self, id: str) -> Remote:
        """Wait for the node `id` to start, and return a connection to it.

        Raises LabkitError if it does not.
        """
        end = time.monotonic() + STARTING
        while self.runs(id) and time.monotonic() < end:
            if self.listens(id):
                return connect(self._places[id])
            time.sleep(0.02)
        if self.runs(id):
            raise LabkitError(f"{id} has not started after {STARTING:g} s")
        said = self.said(id) if id in self._pids else ""
        raise LabkitError(f"{id} isn't running" + (f". Its last output:\n{said}" if said else ""))

    def close(self) -> None:
        """Kill all processes, and delete their disks."""
        for id in self._pids:
            if self.runs(id):
                self.kill(id)
        self._server.kill()
        self._server.communicate()
        self._folder.cleanup()

    def __enter__(self) -> NodeProcesses:
        try:
            for id in self._places:
                self.start(id)
            for id in self._places:
                self.connect(id).close()
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def _log(self, id: str) -> Path:
        return self.folder / f"{id}.log"


def _free_places(number: int) -> list[Address]:
    """So many addresses on this computer where nobody listens."""
    sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(number)]
    places = [("127.0.0.1", each.getsockname()[1]) for each in sockets]
    for each in sockets:
        each.close()
    return places
