"""`Machine`, the environment in which an adapter starts its servers.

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
RETRY_INTERVAL = 0.05  # seconds between two attempts of `Machine.wait`


class Machine:
    """A private folder, loopback ports and processes, all owned by a supervisor process.

    The supervisor removes them on `close`, and also if this process dies.

    Args:
        programs: The paths of the programs that may be started.

    Attributes:
        folder: The working directory of all programs.
        password: A random password for the servers.
    """

    def __init__(self, programs: list[Path]):
        self.password = secrets.token_hex(16)
        self._request_numbers = count()
        self._lock = threading.Lock()
        self._process = subprocess.Popen(
            [sys.executable, "-m", "labkit.testbed.supervisor", *programs],
            cwd=Path(__file__).parents[2],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            encoding="utf-8",
            # Interrupting or killing a kernel's process group must not reach the supervisor.
            start_new_session=True,
        )
        try:
            self.folder = Path(self.request("folder"))
        except BaseException:  # usually a KeyboardInterrupt
            self._process.terminate()
            raise
        self._finalizer = weakref.finalize(self, _stop_supervisor, self._process, self.folder)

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
        """Run `program` with `arguments` on the node `id`, and wait until it exits.

        Raises EngineError, with its output, on failure.
        """
        self.request("run", id, [program, *map(str, arguments)])

    def start(self, id: str, program: str, *arguments: object) -> None:
        """Start `program` with `arguments` as a foreground server of the node `id`.

        A restart runs it again.
        """
        self.request("start", id, [program, *map(str, arguments)])

    def wait(self, id: str, what: str, condition: Callable[..., Any], *arguments: Any) -> Any:
        """Call a function until it returns something true without raising, and return that.

        Args:
            id: The node that is waited for.
            what: What it should do, to complete the error message "n1 did not …".
            condition: The function.
            *arguments: The function's arguments.

        Raises:
            EngineError: A minute has passed. The message has the end of the node's log.
        """
        deadline = time.monotonic() + START_LIMIT
        last_error = ""
        while time.monotonic() < deadline:
            self.request("check")
            try:
                if result := condition(*arguments):
                    return result
            except Exception as error:
                last_error = f" (last error: {error!r})"
            time.sleep(RETRY_INTERVAL)
        raise EngineError(
            f"{id} did not {what} within {START_LIMIT:g} s{last_error}. If this computer is busy, "
            f"try again when it is idle. {self.request('log', id)}"
        )

    def request(self, method: str, *arguments: Any) -> Any:
        """Call the supervisor's `method` with `arguments`, and return its result.

        Raises EngineError if it fails.
        """
        assert self._process.stdin is not None and self._process.stdout is not None
        request_number = next(self._request_numbers)
        with self._lock, suppress(OSError, ValueError):  # the pipes are broken or closed
            print(
                json.dumps([request_number, method, arguments]),
                file=self._process.stdin,
                flush=True,
            )
            for line in self._process.stdout:
                reply_number, error, result = json.loads(line)
                if reply_number != request_number:
                    continue  # the reply to an earlier request that was interrupted
                if error:
                    raise EngineError(error)
                return result
        raise EngineError(
            "This cluster's servers and their supervisor have stopped. Create a new RealCluster."
        )


def _stop_supervisor(process: subprocess.Popen[str], folder: Path) -> None:
    process.terminate()
    process.communicate()
    shutil.rmtree(folder, ignore_errors=True)  # in case somebody has killed the supervisor
