"""`Machine`: what an adapter starts its servers on.

Each method is a request to the supervisor process.
"""

from __future__ import annotations

import json
import secrets
import shutil
import subprocess
import sys
import threading
import time
import weakref
from collections.abc import Callable
from contextlib import suppress
from itertools import count
from pathlib import Path
from typing import Any

from labkit.testbed.engines.base import EngineError

START_LIMIT = 60.0  # seconds for each step of an engine's start; an idle computer needs about one


class Machine:
    """A private folder, loopback ports and processes, all owned by a supervisor process.

    The supervisor removes them on `close`, and also if this process dies. `folder` is the working
    directory of all programs, and `password` is random. programs: the paths of the programs that
    may be started.
    """

    def __init__(self, programs: list[Path]):
        self.password = secrets.token_hex(16)
        self._numbers = count()
        self._lock = threading.Lock()
        self._process = subprocess.Popen(
            [sys.executable, "-m", "labkit.testbed.supervisor", *programs],
            cwd=Path(__file__).parents[2],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            encoding="utf-8",
            # interrupting or killing a kernel's process group must not reach it
            start_new_session=True,
        )
        try:
            self.folder = Path(self.request("folder"))
        except BaseException:  # an interrupt, usually
            self._process.terminate()
            raise
        self._finalizer = weakref.finalize(self, _stop, self._process, self.folder)

    def close(self) -> None:
        """Kill all processes and delete the folder."""
        self._finalizer()

    def port(self) -> int:
        """A free port on the loopback interface."""
        return int(self.request("port"))

    def proxy(self, id: str, port: int) -> int:
        """Put a proxy in front of a port of the node `id`, and return the proxy's port.

        A partition takes effect in the proxies. So other nodes must use the proxy's port, and
        clients the real one.
        """
        return int(self.request("proxy", id, port))

    def write(self, name: str, text: str) -> None:
        """Write `text` to the file `name`.

        Put passwords in files, because every user can read a command line.
        """
        self.request("write", name, text)

    def run(self, id: str, program: str, *arguments: object) -> None:
        """Run `program` with `arguments` on the node `id` to its end.

        Raises EngineError, with its output, on failure.
        """
        self.request("run", id, [program, *map(str, arguments)])

    def start(self, id: str, program: str, *arguments: object) -> None:
        """Start `program` with `arguments` as a foreground server of the node `id`.

        A restart runs it again.
        """
        self.request("start", id, [program, *map(str, arguments)])

    def wait(self, id: str, what: str, condition: Callable[..., Any], *arguments: Any) -> Any:
        """Call `condition(*arguments)` until it returns something true without raising, and return
        that.

        what: completes "n1 did not …". Raises EngineError, with the log of the node `id`, after a
        minute.
        """
        deadline = time.monotonic() + START_LIMIT
        last = ""
        while time.monotonic() < deadline:
            self.request("check")
            try:
                if found := condition(*arguments):
                    return found
            except Exception as error:
                last = f" (last error: {error!r})"
            time.sleep(0.05)
        raise EngineError(
            f"{id} did not {what} within {START_LIMIT:g} s{last}. If this computer is busy, try "
            f"again when it is idle. {self.request('log', id)}"
        )

    def request(self, method: str, *arguments: Any) -> Any:
        """Call the supervisor's `method` with `arguments`, and return its result.

        Raises EngineError if it fails.
        """
        assert self._process.stdin is not None and self._process.stdout is not None
        number = next(self._numbers)
        with self._lock, suppress(OSError, ValueError):  # the pipes are broken or closed
            print(json.dumps([number, method, arguments]), file=self._process.stdin, flush=True)
            for line in self._process.stdout:
                answered, error, result = json.loads(line)
                # any other reply belongs to a request that was interrupted
                if answered == number and error:
                    raise EngineError(error)
                if answered == number:
                    return result
        raise EngineError(
            "This cluster's servers and their supervisor have stopped. Create a new RealCluster."
        )


def _stop(process: subprocess.Popen[str], folder: Path) -> None:
    process.terminate()
    process.communicate()
    shutil.rmtree(folder, ignore_errors=True)  # in case somebody has killed the supervisor
