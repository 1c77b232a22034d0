"""An ordinary process with a time limit, in which `--unsafe` runs a submission on any system.

It protects against accidents, such as an endless loop, but not against an attack.
"""

import os
import queue
import signal
import subprocess
import sys
import threading
from contextlib import suppress
from pathlib import Path

from labkit.catalog import current_course
from labkit.catalog.importer import VARIABLE
from labkit.explore.runs.repeatability import HASH_SEED
from labkit.grade.grades import INFRASTRUCTURE, OVER_LIMIT
from labkit.grade.sandboxing import keeper
from labkit.grade.sandboxing.processes import EXTERNAL_SIGNALS, SubmissionError
from labkit.grade.sandboxing.sandbox import LABKIT, SandboxError

READY = b"ready\n"  # the first line of a process, after its imports
START_SECONDS = 120.0  # The first start on a slow machine has to compile many modules.
# Time is counted in waits of this many seconds, so that a laptop's sleep does not count. Windows
# also notices Ctrl-C only between two waits.
WAIT_SECONDS = 0.1
EXIT_SECONDS = 10.0  # how long the keeper may take to exit after its output has ended
MAX_REPLY_BYTES = 64 << 20


def python_environment(course: Path) -> dict[str, str]:
    """Return the environment variables for a Python that uses this labkit and a course."""
    environment = os.environ | {VARIABLE: str(course), "OPENBLAS_NUM_THREADS": "1"}
    import_root = LABKIT.parent
    if not import_root.name.endswith("-packages"):  # labkit runs from a source tree.
        paths = [os.environ.get("PYTHONPATH"), str(import_root)]
        environment["PYTHONPATH"] = os.pathsep.join(path for path in paths if path)
    return environment


class OrdinaryProcess:
    """Runs a module as a program, which answers each line of its input with one line.

    The process and its children end with `close`, or when the calling process ends.

    Args:
        module: The module's name. Its first line must be `READY`.

    Attributes:
        seconds: The real time for which it has been waited for since it was ready.

    Raises:
        SandboxError: The process does not start.
    """

    def __init__(self, module: str):
        self.seconds = 0.0
        self._replies: queue.SimpleQueue[bytes] = queue.SimpleQueue()
        # As in a sandbox, the order of a set of strings is the same for every submission.
        settings = {"PYTHONHASHSEED": HASH_SEED, "PYTHONUTF8": "1"}
        # Ctrl-C must not reach the process, where it would look like a crash of the submission.
        self._keeper = subprocess.Popen(
            [sys.executable, "-P", keeper.__file__, sys.executable, "-P", "-m", module],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            env=python_environment(current_course().root) | settings,
            start_new_session=True,
            creationflags=getattr(subprocess, "CREATE_NEW_PROCESS_GROUP", 0),
        )
        threading.Thread(target=self._read_replies, daemon=True).start()
        try:
            while self._next_reply(START_SECONDS) != READY:
                pass  # An installed package may print something when Python starts.
        except (SubmissionError, TimeoutError):
            self.close()
            raise SandboxError("the process for a submission did not start") from None
        self.seconds = 0.0

    def exchange(self, line: bytes, limit: float) -> bytes:
        """Send one line, and return the reply.

        Raises:
            TimeoutError: `seconds` has reached the `limit`.
            SubmissionError: The process has ended, or its reply is too long.
        """
        assert self._keeper.stdin is not None
        with suppress(OSError):  # If the process has ended, its missing reply will show that.
            self._keeper.stdin.write(line)
            self._keeper.stdin.flush()
        return self._next_reply(limit)

    def close(self) -> None:
        """End the process and its children."""
        assert self._keeper.stdin is not None
        with suppress(OSError):
            self._keeper.stdin.close()
        self._keeper.wait()

    def _read_replies(self) -> None:
        assert self._keeper.stdout is not None
        with self._keeper.stdout as output:
            while (line := output.readline(MAX_REPLY_BYTES)).endswith(b"\n"):
                self._replies.put(line)
        self._replies.put(line)  # It is incomplete, or too long.

    def _next_reply(self, limit: float) -> bytes:
        while self.seconds < limit:
            try:
                reply = self._replies.get(timeout=WAIT_SECONDS)
            except queue.Empty:
                self.seconds += WAIT_SECONDS
                continue
            if reply.endswith(b"\n"):
                return reply
            if len(reply) == MAX_REPLY_BYTES:
                detail = f"the program exceeded the limit of {MAX_REPLY_BYTES >> 20} MB in a result"
                raise SubmissionError(OVER_LIMIT, detail)
            raise self._diagnose_end()
        raise TimeoutError

    def _diagnose_end(self) -> SubmissionError:
        """Find out why the output has ended."""
        try:
            status = self._keeper.wait(timeout=EXIT_SECONDS)
        except subprocess.TimeoutExpired:
            return SubmissionError("crashed", "the program closed its connection to the grader")
        signal_names = {keeper.SIGNAL_STATUS + number: number.name for number in signal.Signals}
        if status < 0 or signal_names.get(status) in EXTERNAL_SIGNALS:
            return SubmissionError(INFRASTRUCTURE, "the program's process was ended from outside")
        return SubmissionError(
            "crashed", f"the program ended its own process (exit status {status})"
        )
