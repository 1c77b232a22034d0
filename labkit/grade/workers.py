"""Grades jobs in worker processes, on this machine or on the workers of a Dask cluster.

A worker is `python -m labkit.grade.workers`: it reads a `Job` from each line of its input, and
writes a `Result`. The referee needs a process's main thread for its timers, and a process that dies
takes only its own job with it.
"""

import io
import json
import os
import queue
import signal
import subprocess
import sys
import tempfile
import threading
import zipfile
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import AbstractContextManager, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import msgspec

from labkit.catalog import Course
from labkit.catalog.course import public_files
from labkit.catalog.importer import VARIABLE
from labkit.errors import LabkitError
from labkit.grade import confine, sandbox
from labkit.grade.grader import grade, labkit_version
from labkit.grade.grades import INFRASTRUCTURE, Job, Result, Verdict

TRIES = 3  # for a job, if the infrastructure fails
NO_WORKERS = 120.0  # seconds for which a Dask cluster may have no worker


@dataclass(frozen=True)
class Isolation:
    """What the instructor asks of a worker's sandbox.

    only: the kind to use. unsafe: whether none will do.
    """

    only: str | None = None
    unsafe: bool = False

    def probe(self) -> sandbox.Sandbox:
        """The sandbox of this machine.

        Raises `LabkitError` if it does not protect files, unless that is accepted.
        """
        where = sandbox.probe(self.only)
        if not where.confined and not self.unsafe:
            raise sandbox.SandboxError(
                "no sandbox works on this machine, so a submission could read your files and the "
                "other submissions. Run `labkit doctor` for advice, or accept the risk with "
                "--unsafe"
            )
        return where


class Pool:
    """Grades `size` jobs at once. grade: grades one, and is called from that many threads."""

    def __init__(self, size: int, grade: Callable[[Job], Result]):
        self.size = size
        self._grade = grade
        self._threads = ThreadPoolExecutor(size)

    def submit(self, job: Job) -> Future[Result]:
        """Start grading a job. It is tried again if the infrastructure fails."""
        return self._threads.submit(self._retried, job)

    def _retried(self, job: Job) -> Result:
        results = (self._grade(job) for _ in range(TRIES - 1))
        return next(
            (one for one in results if one.verdict.status != INFRASTRUCTURE), None
        ) or self._grade(job)


def failure(reason: object) -> Result:
    """The result of a job that could not be graded."""
    return Result(Verdict(status=INFRASTRUCTURE, message=f"{reason!s:.500}"))


class Worker:
    """A handle on a worker process, which is started when it is first needed, and again after it
    has died.
    """

    def __init__(self, course: Path, isolation: Isolation, core: int | None = None):
        self._course = course
        self._isolation = isolation
        self._core = core
        self._process: subprocess.Popen[bytes] | None = None
        self._closed = False

    def grade(self, job: Job) -> Result:
        """Grade a job. If the process dies, the result is an infrastructure error."""
        process = self._process
        line = b""
        if self._closed:
            return failure("grading was interrupted")
        try:
            if process is None or process.poll() is not None:
                process = self._process = self._start()
            assert process.stdin and process.stdout
            with suppress(BrokenPipeError):
                process.stdin.write(msgspec.json.encode(job) + b"\n")
                process.stdin.flush()
                line = process.stdout.readline()
            if line.endswith(b"\n"):
                return msgspec.json.decode(line, type=Result)
        except OSError as error:
            return failure(f"the grader's worker process could not be run: {error}")
        self._end()
        return failure(
            f"the grader's worker process ended unexpectedly (exit status {process.returncode})"
        )

    def _start(self) -> subprocess.Popen[bytes]:
        settings = msgspec.json.encode((self._isolation, self._core)).decode()
        path = os.pathsep.join(
            filter(None, [os.environ.get("PYTHONPATH"), str(sandbox.LABKIT.parent)])
        )
        extra = {} if sandbox.LABKIT.parent.name.endswith("-packages") else {"PYTHONPATH": path}
        return subprocess.Popen(
            [sys.executable, "-P", "-m", __spec__.name, settings],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            env=os.environ | {VARIABLE: str(self._course), "OPENBLAS_NUM_THREADS": "1"} | extra,
        )

    def _end(self) -> None:
        if (process := self._process) is not None:
            process.kill()  # the kernel then ends its sandbox
            process.wait()

    def close(self) -> None:
        """End the process for good."""
        self._closed = True
        self._end()


@contextmanager
def local_pool(course: Course, isolation: Isolation, jobs: int | None) -> Iterator[Pool]:
    """Worker processes on this machine; by default one for each core."""
    cores = sorted(os.sched_getaffinity(0))
    size = jobs or len(cores)
    # The referee and its nodes take turns, and are fastest on one core. With cores to spare, others
    # may be in use.
    workers = [
        Worker(course.root, isolation, cores[n] if size == len(cores) else None)
        for n in range(size)
    ]
    idle = queue.SimpleQueue[Worker]()
    mine = threading.local()
    for worker in workers:
        idle.put(worker)

    def grade_here(job: Job) -> Result:
        if not hasattr(mine, "worker"):  # a worker dies with the thread that has started it
            mine.worker = idle.get()
        return mine.worker.grade(job)  # type: ignore[no-any-return]

    try:
        yield Pool(size, grade_here)
    finally:
        for worker in workers:
            worker.close()


# -- Dask


@contextmanager
def dask_pool(course: Course, isolation: Isolation, address: str) -> Iterator[Pool]:
    """The workers of a Dask cluster.

    They need the same labkit, and get the course with each job.

    Raises `LabkitError` if Dask is not installed, or the scheduler does not answer or has no
    workers.
    """
    try:
        from distributed import Client
    except ImportError:
        raise LabkitError("--scheduler needs Dask: pip install distributed") from None
    try:
        client = Client(address, timeout=10, set_as_default=False)
    except (OSError, ValueError) as error:
        raise LabkitError(f"no Dask scheduler answers at {address}: {error}") from None
    archive = _packed(course)
    version = labkit_version()

    def grade_there(job: Job) -> Result:
        try:
            future = client.submit(
                grade_on_dask, msgspec.json.encode(job), archive, isolation, version, pure=False
            )
            while True:
                with suppress(TimeoutError):
                    return msgspec.json.decode(future.result(timeout=5), type=Result)
                client.wait_for_workers(1, timeout=NO_WORKERS)
        except Exception as error:  # whatever became of the task, the worker or the scheduler
            return failure(f"Dask: {type(error).__name__}: {error}")

    with client:
        threads = sum(client.nthreads().values())
        if not threads:
            raise LabkitError(
                f"the Dask scheduler at {address} has no workers. Start some with `dask worker "
                f"{address}`"
            )
        yield Pool(threads, grade_there)


def _packed(course: Course) -> bytes:
    """A zip of what grading needs of a course: no key, no gradebook, and only the answers that
    later labs build on.
    """
    files = [
        course.file,
        *(
            file
            for owner in course.entries
            for file in public_files(owner)
            if file.name != "sealed.json"
        ),
    ]
    files += [
        lab.solved for lab in course.labs if course.is_prerequisite(lab) and lab.solved.is_file()
    ]
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w", zipfile.ZIP_DEFLATED) as archive:
        for file in files:
            archive.write(file, file.relative_to(course.root).as_posix())
    return buffer.getvalue()


def grade_on_dask(job: bytes, archive: bytes, isolation: Isolation, version: str) -> bytes:
    """On a Dask worker: unpack the course, and grade one job in a new worker process."""
    if labkit_version() != version:
        raise LabkitError(
            f"a worker has labkit {labkit_version()}, not {version}. Install the same one "
            "everywhere"
        )
    with tempfile.TemporaryDirectory(prefix="labkit-") as folder:
        zipfile.ZipFile(io.BytesIO(archive)).extractall(folder)
        worker = Worker(Path(folder), isolation)
        try:
            return msgspec.json.encode(worker.grade(msgspec.json.decode(job, type=Job)))
        finally:
            worker.close()


def open_pool(
    course: Course, isolation: Isolation, jobs: int | None, scheduler: str | None
) -> AbstractContextManager[Pool]:
    """The Dask cluster at the address `scheduler`, or else local processes."""
    return (
        dask_pool(course, isolation, scheduler)
        if scheduler
        else local_pool(course, isolation, jobs)
    )


# -- the worker process


def _serve(settings: str) -> None:
    # Ctrl-C is for the command, which then ends its workers
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    confine.die_with_parent()
    isolation, core = msgspec.json.decode(settings, type=tuple[Isolation, int | None])
    if core is not None:
        os.sched_setaffinity(0, {core})
    with open(os.dup(1), "wb") as results:
        os.dup2(2, 1)  # a lab's checks may print
        for line in sys.stdin.buffer:
            results.write(_encoded(line, isolation) + b"\n")
            results.flush()


def _encoded(line: bytes, isolation: Isolation) -> bytes:
    try:
        result: Any = msgspec.to_builtins(
            grade(msgspec.json.decode(line, type=Job), isolation.probe())
        )
        # a node's text need not be Unicode
        return json.dumps(result, ensure_ascii=False).encode(errors="replace")
    except Exception as error:
        return msgspec.json.encode(
            failure(error if isinstance(error, LabkitError) else f"{type(error).__name__}: {error}")
        )


if __name__ == "__main__":
    _serve(sys.argv[1])
