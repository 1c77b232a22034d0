"""Executes the runs of a search in this process, in a process pool, or on a Dask cluster.

On Linux the workers are forked, so they inherit a notebook's classes. Elsewhere, and on Dask, the
job is serialized (`labkit.explore.pickling`).
"""

from __future__ import annotations

import gc
import os
import signal
import sys
import threading
import warnings
from collections.abc import Callable, Iterator
from concurrent.futures import Executor, Future
from contextlib import contextmanager
from functools import partial
from typing import Any

from labkit.errors import LabkitError
from labkit.explore.job import Chunk, Job

# `submit(start, stop, seconds)` has a worker call `Job.work` with these arguments.
Submit = Callable[[int, int, float], "Future[Chunk]"]

DASK_CONNECT_TIMEOUT = 10  # seconds


def cores() -> int:
    """Return the number of processors that this process may use."""
    if sys.platform == "emscripten":
        return 1
    if hasattr(os, "sched_getaffinity"):
        return len(os.sched_getaffinity(0))
    return os.cpu_count() or 1


@contextmanager
def workers(job: Job, count: int, scheduler: str | None) -> Iterator[tuple[int, Submit]]:
    """Start workers for a job, and stop them on exit.

    Args:
        job: What they work on.
        count: The number of local processes. With 1, this process does the work.
        scheduler: The address of a Dask scheduler, whose workers are then used instead.

    Yields:
        The number of workers, and a function that submits a range of runs to them.
    """
    if scheduler is not None:
        with _dask_workers(job, scheduler) as (dask_count, submit):
            yield dask_count, submit
    elif count == 1:
        yield 1, partial(_work_in_this_process, job)
    else:
        pool = _start_pool(job, count)

        def submit_to_pool(start: int, stop: int, seconds: float) -> Future[Chunk]:
            return pool.submit(_work_in_pool, start, stop, seconds)

        try:
            yield count, submit_to_pool
        except BaseException:
            # After an interrupt or an endless run, do not wait for the workers.
            _kill_workers(pool)
            raise
        finally:
            pool.shutdown(wait=True, cancel_futures=True)


def _work_in_this_process(job: Job, start: int, stop: int, seconds: float) -> Future[Chunk]:
    future: Future[Chunk] = Future()
    future.set_result(job.work(start, stop, seconds))
    return future


# --- a pool of local processes

_pool_job: Job | None = None  # set in each worker of the pool


def _start_pool(job: Job, worker_count: int) -> Executor:
    import multiprocessing
    from concurrent.futures import ProcessPoolExecutor

    job_or_bytes: Job | bytes
    if sys.platform == "linux":
        start_method = "fork"
        job_or_bytes = job
    else:
        from labkit.explore.pickling import pack

        start_method = "spawn"
        job_or_bytes = pack(job)

    with warnings.catch_warnings():
        # Python warns about forking a process that has threads, as a Jupyter kernel does. The
        # workers use none of those threads.
        warnings.simplefilter("ignore", DeprecationWarning)
        pool = ProcessPoolExecutor(
            worker_count,
            mp_context=multiprocessing.get_context(start_method),
            initializer=_initialize_pool_worker,
            initargs=(job_or_bytes,),
        )
        pool.submit(int).result()  # A trivial task makes the pool start its processes now.
    return pool


def _kill_workers(pool: Any) -> None:
    for process in list((pool._processes or {}).values()):
        process.kill()


def _initialize_pool_worker(job: Job | bytes) -> None:
    global _pool_job
    if isinstance(job, bytes):
        from labkit.explore.pickling import unpack

        _pool_job = unpack(job)
    else:
        _pool_job = job

    # Ctrl-C reaches the whole process group, but only the parent should handle it.
    if hasattr(signal, "pthread_sigmask"):
        signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})
    gc.freeze()  # Garbage collections need not scan the objects that were inherited or imported.


def _work_in_pool(start: int, stop: int, seconds: float) -> Chunk:
    assert _pool_job is not None
    return _pool_job.work(start, stop, seconds)


# --- Dask

# A Dask worker may have several threads, but a run redirects the output of the whole process.
_dask_lock = threading.Lock()
_dask_job_cache: dict[bytes, Job] = {}  # holds a worker's latest job, so that it is unpacked once


@contextmanager
def _dask_workers(job: Job, scheduler: str) -> Iterator[tuple[int, Submit]]:
    from labkit.explore.pickling import pack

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
        yield thread_count, partial(executor.submit, _work_on_dask, pack(job))
    finally:
        client.close()


def _work_on_dask(packed_job: bytes, start: int, stop: int, seconds: float) -> Chunk:
    from labkit.explore.pickling import unpack

    with _dask_lock:
        if packed_job not in _dask_job_cache:
            _dask_job_cache.clear()
            _dask_job_cache[packed_job] = unpack(packed_job)
        return _dask_job_cache[packed_job].work(start, stop, seconds)
