"""Makes the runs of a search in this process, in a process pool, or on a Dask cluster.

On Linux the workers are forked, so they inherit a notebook's classes. Elsewhere, and on Dask, the
experiment is serialized (`labkit.explore.searches.pickling`).
"""

from __future__ import annotations

import gc
import os
import signal
import sys
import threading
import time
import warnings
from collections import deque
from collections.abc import Callable, Generator, Iterator
from concurrent.futures import BrokenExecutor, Executor, Future, wait
from contextlib import AbstractContextManager, closing, contextmanager
from functools import partial
from itertools import count
from typing import Any, NamedTuple

from labkit.engine.stdlib.quiet import Muted, notice, noticing
from labkit.errors import LabkitError
from labkit.explore.runs.experiment import Experiment, Run
from labkit.explore.searches.coverage import Coverage
from labkit.explore.searches.search import RunSummary, make_runs

# The following are in real seconds. None of them affects which runs are made.
DASK_CONNECT_TIMEOUT = 10
# A batch of runs takes about this long: enough to hide the cost of sending it to a worker.
BATCH_SECONDS = 0.25
# Runs are made in this process for this long, so that a short search starts no workers.
SECONDS_BEFORE_POOL = 0.25
# A run that has not finished this long after the search's time limit is taken to be endless.
GRACE_SECONDS = 15.0
# The clock is checked this often while waiting. On Windows, a wait also delays Ctrl-C.
POLL_SECONDS = 0.5

# Each worker has one batch in progress and one waiting, so that it is never idle.
BATCHES_PER_WORKER = 2


class WorkerReport(NamedTuple):
    """What a worker reports of one run. `run` is None if it was made in another process."""

    summary: RunSummary
    coverage: Coverage
    run: Run | None = None
    muted: Muted | None = None  # what the other process has muted


# The results of some runs in order. It ends at the first violation, or with the first error.
Batch = list[WorkerReport | LabkitError]
Submit = Callable[[range], "Future[Batch]"]
# The number of workers, and a function that gives one of them a range of seeds.
Workers = tuple[int, Submit]


def cores() -> int:
    """Return the number of processors that this process may use."""
    if sys.platform == "emscripten":
        return 1
    if hasattr(os, "sched_getaffinity"):
        return len(os.sched_getaffinity(0))
    return os.cpu_count() or 1


def results_in_order(
    experiment: Experiment, first_seed: int, workers: int, scheduler: str | None, deadline: float
) -> Generator[WorkerReport]:
    """Yield the result of every seed from `first_seed` on. Close the generator to stop the workers.

    Args:
        experiment: What to run.
        first_seed: The seed of the first run.
        workers: The number of local processes. With 1, this process does the work.
        scheduler: The address of a Dask scheduler, whose workers are then used instead.
        deadline: The search's time limit, as a value of `time.monotonic`.

    Raises:
        LabkitError: A run raised this error, a worker died, or a run hangs beyond the deadline.
    """
    # The first runs are made here. That reports plain mistakes at once, and measures the speed.
    start_time = time.monotonic()
    with closing(make_runs(experiment, count(first_seed))) as runs:
        for run in runs:
            yield WorkerReport(RunSummary.of(run), Coverage.of(run), run)
            seconds = time.monotonic() - start_time
            if scheduler is not None or (workers > 1 and seconds >= SECONDS_BEFORE_POOL):
                break
    next_seed = run.plan.seed + 1
    runs_per_second = (next_seed - first_seed) / max(
        seconds, time.get_clock_info("monotonic").resolution
    )
    batch_size = max(1, int(runs_per_second * BATCH_SECONDS))

    started_workers: AbstractContextManager[Workers]
    if scheduler is None:
        started_workers = _pool_workers(experiment, workers)
    else:
        started_workers = _dask_workers(experiment, scheduler)
    try:
        with started_workers as (worker_count, submit):
            batches = (range(seed, seed + batch_size) for seed in count(next_seed, batch_size))
            yield from _distribute(batches, worker_count, submit, deadline)
    except BrokenExecutor as error:
        raise LabkitError(
            f"a worker process died ({error}): use explore(..., workers=1) to see where"
        ) from error


def _distribute(
    batches: Iterator[range], worker_count: int, submit: Submit, deadline: float
) -> Iterator[WorkerReport]:
    pending: deque[tuple[range, Future[Batch]]] = deque()
    for seeds in batches:
        pending.append((seeds, submit(seeds)))
        if len(pending) < BATCHES_PER_WORKER * worker_count:
            continue
        for result in _wait_for_batch(*pending.popleft(), deadline):
            if isinstance(result, LabkitError):
                raise result
            if result.muted:
                notice(result.muted)
            yield result


def _wait_for_batch(seeds: range, future: Future[Batch], deadline: float) -> Batch:
    while not wait([future], POLL_SECONDS).done:
        if time.monotonic() > deadline + GRACE_SECONDS:
            raise LabkitError(
                "a run has not finished long after the search's time limit: does the workload, or "
                f"a rule, loop forever with seed {seeds.start} or one soon after? To see where, "
                f"interrupt explore(..., seed={seeds.start}, workers=1)"
            )
    return future.result()


def _run_batch(experiment: Experiment, seeds: range) -> Batch:
    batch: Batch = []
    try:
        with noticing() as muted, closing(make_runs(experiment, seeds)) as runs:
            for run in runs:
                batch.append(WorkerReport(RunSummary.of(run), Coverage.of(run), muted=muted))
                if run.violation is not None:
                    break
    except LabkitError as error:
        batch.append(LabkitError(str(error)))  # A subclass may not survive pickling.
    return batch


# --- a pool of local processes

_pool_experiment: Experiment | None = None  # set in each worker of the pool


@contextmanager
def _pool_workers(experiment: Experiment, worker_count: int) -> Iterator[Workers]:
    pool = _start_pool(experiment, worker_count)
    try:
        yield worker_count, lambda seeds: pool.submit(_work_in_pool, seeds)
    except (Exception, KeyboardInterrupt):
        _kill_workers(pool)  # One of them may be in an endless run.
        raise
    finally:
        pool.shutdown(wait=True, cancel_futures=True)


def _start_pool(experiment: Experiment, worker_count: int) -> Executor:
    import multiprocessing
    from concurrent.futures import ProcessPoolExecutor

    experiment_or_bytes: Experiment | bytes
    if sys.platform == "linux":
        start_method = "fork"
        experiment_or_bytes = experiment
    else:
        from labkit.explore.searches.pickling import pack

        start_method = "spawn"
        experiment_or_bytes = pack(experiment)

    with warnings.catch_warnings():
        # Python warns about forking a process that has threads, as a Jupyter kernel does. The
        # workers use none of those threads.
        warnings.simplefilter("ignore", DeprecationWarning)
        pool = ProcessPoolExecutor(
            worker_count,
            mp_context=multiprocessing.get_context(start_method),
            initializer=_initialize_pool_worker,
            initargs=(experiment_or_bytes,),
        )
        pool.submit(int).result()  # A trivial task makes the pool start its processes now.
    return pool


def _kill_workers(pool: Any) -> None:
    for process in list((pool._processes or {}).values()):
        process.kill()


def _initialize_pool_worker(experiment: Experiment | bytes) -> None:
    global _pool_experiment
    if isinstance(experiment, bytes):
        from labkit.explore.searches.pickling import unpack

        _pool_experiment = unpack(experiment)
    else:
        _pool_experiment = experiment

    # Ctrl-C reaches the whole process group, but only the parent should handle it.
    if hasattr(signal, "pthread_sigmask"):
        signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})
    gc.freeze()  # Garbage collections need not scan the objects that were inherited or imported.


def _work_in_pool(seeds: range) -> Batch:
    assert _pool_experiment is not None
    return _run_batch(_pool_experiment, seeds)


# --- Dask

# A Dask worker may have several threads, but a run redirects the output of the whole process.
_dask_lock = threading.Lock()
# Holds a worker's latest experiment, so that it is unpacked only once.
_dask_cache: dict[bytes, Experiment] = {}


@contextmanager
def _dask_workers(experiment: Experiment, scheduler: str) -> Iterator[Workers]:
    from labkit.explore.searches.pickling import pack

    try:
        from distributed import Client
    except ImportError:
        raise LabkitError("a Dask cluster needs Dask: pip install distributed") from None
    try:
        client = Client(scheduler, timeout=DASK_CONNECT_TIMEOUT, set_as_default=False)
    except (OSError, ValueError, TimeoutError) as error:
        raise LabkitError(f"there is no Dask scheduler at {scheduler}: {error}") from error

    try:
        thread_count = sum(client.nthreads().values())
        if not thread_count:
            raise LabkitError(
                f"the Dask scheduler at {scheduler} has no workers: start some with `dask worker`"
            )
        executor = client.get_executor(pure=False)
        yield thread_count, partial(executor.submit, _work_on_dask, pack(experiment))
    finally:
        client.close()


def _work_on_dask(packed_experiment: bytes, seeds: range) -> Batch:
    from labkit.explore.searches.pickling import unpack

    with _dask_lock:
        if packed_experiment not in _dask_cache:
            _dask_cache.clear()
            _dask_cache[packed_experiment] = unpack(packed_experiment)
        return _run_batch(_dask_cache[packed_experiment], seeds)
