"""The local worker processes, which outlive a search. `worker_process` is their program.

They are plain subprocesses on pipes, on every system. `multiprocessing` would either fork a kernel
that has threads, or run the user's script again.
"""

from __future__ import annotations

import os
import pickle
import subprocess
import sys
import threading
from collections.abc import Mapping, Sequence
from concurrent.futures import Future
from contextlib import suppress
from queue import SimpleQueue
from typing import Any, NamedTuple

from labkit.explore.searches import worker_process
from labkit.explore.searches.batches import Batch, Key, Recipe, Unusable
from labkit.explore.searches.capacity import WORKERS_VARIABLE
from labkit.explore.searches.fingerprints import loaded_fingerprints
from labkit.explore.searches.pickling import pack_own_code

# A worker that is still busy this many real seconds after its search is killed, since it may be in
# an endless run. That is time enough to start, or to finish a batch.
WIND_DOWN_SECONDS = 10.0

_PROGRAM = f"""
import sys
sys.path[:] = sys.argv[1:]
from {worker_process.__name__} import main
main()
"""


class _Surroundings(NamedTuple):
    """What a process takes over when it starts. A worker is replaced if this has changed."""

    executable: str
    folder: str
    import_path: list[str]
    variables: dict[str, str]

    @classmethod
    def current(cls, *, keeps_hash_seed: bool) -> _Surroundings:
        variables = dict(os.environ)
        variables[WORKERS_VARIABLE] = "1"  # A worker has no workers.
        variables["PYTHONOPTIMIZE"] = str(sys.flags.optimize)
        if not keeps_hash_seed:
            # With other hashes than here, a run shows whether it depends on the order of a set.
            variables["PYTHONHASHSEED"] = "random"
        return cls(sys.executable or "", os.getcwd(), list(map(str, sys.path)), variables)


class _Worker:
    """A place in the pool, whose process is started when it is needed.

    Attributes:
        lock: Held by the thread that talks to the process for a search.
        team: The team of that search.
    """

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.team: LocalTeam | None = None
        self._process: subprocess.Popen[bytes] | None = None
        self._surroundings: _Surroundings | None = None

    @property
    def is_running(self) -> bool:
        return self._process is not None and self._process.returncode is None

    def load(self, job: worker_process.Job, surroundings: _Surroundings) -> None:
        """Give the process a job, or raise `Unusable` if not even a new process can take it."""
        if self.is_running and surroundings == self._surroundings:
            # The process may hold old code, or something that an earlier program has left behind.
            with suppress(Unusable):
                self.ask(job)
                return
        self.kill()
        self._start(surroundings)
        self.ask(job)

    def _start(self, surroundings: _Surroundings) -> None:
        self._surroundings = surroundings
        try:
            self._process = subprocess.Popen(
                [surroundings.executable, "-P", "-c", _PROGRAM, *surroundings.import_path],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=subprocess.DEVNULL,
                env=surroundings.variables,
                # Ctrl-C reaches a whole process group or console, but is meant for the parent.
                start_new_session=True,
                creationflags=getattr(subprocess, "CREATE_NO_WINDOW", 0),
            )
            threading.Thread(target=self._bury, args=(self._process,), daemon=True).start()
        except (OSError, RuntimeError) as error:
            raise Unusable(f"no worker process can be started ({error})") from None

    def _bury(self, process: subprocess.Popen[bytes]) -> None:
        """Wait for a process to end, and close its pipes."""
        process.wait()
        with self.lock, suppress(OSError), process:
            pass

    def ask(self, request: worker_process.Job | Sequence[Key]) -> Any:
        """Return the process's answer, or raise `Unusable`."""
        process = self._process
        assert process is not None and process.stdin is not None and process.stdout is not None
        try:
            pickle.dump(request, process.stdin)
            process.stdin.flush()
            answer = pickle.load(process.stdout)
        except Exception:  # Unpickling a broken answer can raise anything.
            self.kill()
            raise Unusable("a worker process has ended unexpectedly") from None
        if isinstance(answer, Unusable):
            self.kill()
            raise answer
        return answer

    def kill(self) -> None:
        if self._process is not None:
            self._process.kill()


_workers: list[_Worker] = []
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_workers.clear)  # They serve the parent.


def running_count() -> int:
    """Return the number of worker processes that exist now."""
    return sum(worker.is_running for worker in _workers)


class LocalTeam:
    """The workers of the pool that serve one search. A thread talks to each.

    Args:
        recipe: What the workers run.
        run_hashes: The `run_hash` of some runs in this process, by key.
        size: The number of workers.
        keeps_hash_seed: Whether the workers get this process's `PYTHONHASHSEED`, if it has one.

    Raises:
        Unusable: The recipe cannot be sent, or no thread can be started.
    """

    def __init__(
        self, recipe: Recipe, run_hashes: Mapping[Key, str], size: int, *, keeps_hash_seed: bool
    ):
        try:
            packed_recipe, copied_modules = pack_own_code(recipe)
            fingerprints = loaded_fingerprints()
        except Exception as error:  # Both call the code of the user's objects.
            raise Unusable(f"its code cannot be sent to another process ({error})") from None
        job = worker_process.Job(
            packed_recipe=packed_recipe,
            copied_modules=copied_modules,
            fingerprints=fingerprints,
            run_hashes=dict(run_hashes),
            recursion_limit=sys.getrecursionlimit(),
        )

        self.size = size
        self._is_closed = False
        self._failure: Unusable | None = None
        self._requests: SimpleQueue[tuple[Sequence[Key], Future[Batch]] | None] = SimpleQueue()
        self._loads: list[Future[None]] = [Future() for _ in range(size)]
        _workers.extend(_Worker() for _ in range(size - len(_workers)))
        try:
            surroundings = _Surroundings.current(keeps_hash_seed=keeps_hash_seed)
            for worker, load in zip(_workers, self._loads, strict=False):
                arguments = (worker, job, surroundings, load)
                threading.Thread(target=self._serve, args=arguments, daemon=True).start()
        except (OSError, RuntimeError) as error:
            self.close()
            raise Unusable(f"no worker process can be started ({error})") from None

    def is_ready(self) -> bool:
        """Return whether all workers have loaded the task. Raise `Unusable` if one has failed."""
        is_loaded = all(load.done() for load in self._loads)
        if self._failure is not None:
            raise self._failure
        return is_loaded

    def submit(self, keys: Sequence[Key]) -> Future[Batch]:
        """Give runs to the next free worker."""
        future: Future[Batch] = Future()
        self._requests.put((keys, future))
        return future

    def close(self) -> None:
        """Drop the remaining work. The workers stay for the next search."""
        if self._is_closed:
            return
        self._is_closed = True
        for _ in range(self.size):
            self._requests.put(None)
        timer = threading.Timer(WIND_DOWN_SECONDS, self._kill_busy_workers)
        timer.daemon = True
        with suppress(RuntimeError):  # Without a thread, a busy worker ends later by itself.
            timer.start()

    def _kill_busy_workers(self) -> None:
        for worker in _workers:
            if worker.team is self:
                worker.kill()

    def _serve(
        self,
        worker: _Worker,
        job: worker_process.Job,
        surroundings: _Surroundings,
        load: Future[None],
    ) -> None:
        with worker.lock:  # The previous search may not have let go yet.
            if self._is_closed:
                return
            worker.team = self
            future: Future[Any] = load
            try:
                worker.load(job, surroundings)
                load.set_result(None)
                while (request := self._requests.get()) and not self._is_closed:
                    keys, future = request
                    if future.set_running_or_notify_cancel():
                        future.set_result(worker.ask(keys))
            except Unusable as reason:
                self._failure = reason
                future.set_exception(reason)
            finally:
                worker.team = None
