"""The ungraded end of the lab: the learner's coordinator runs a real job on real processes."""

import asyncio
import os
import pickle
import sys
import sysconfig
import tempfile
import traceback
import zlib
from collections import Counter
from pathlib import Path

from labkit import LabkitError, Message, Node, on
from labkit.authoring import count_of
from labkit.course import Processes

COORDINATOR = "coord"
CLIENT = "ann"
WORKERS = ("w1", "w2", "w3", "w4")
REDUCES = ("reduce1", "reduce2", "reduce3", "reduce4")
FILE_COUNT = 60  # The lab's system model has at most 64 map tasks.
RETRY_INTERVAL = 0.5  # seconds after which the client repeats its Run, as in the checks
FETCH_TIMEOUT = 2.0  # seconds; a worker that is computing answers only afterwards
# The seconds without progress after which a job is stopped. That is several of a coordinator's
# timeouts, and yet two jobs that are stuck end within a minute.
STALL_LIMIT = 15.0


class FetchPairs(Message):  # from a worker that runs this reduce task to another worker
    task: str


class Pairs(Message):  # the reply to FetchPairs: from each map task, the pickled values by key
    of: dict[str, bytes]


def run_job(coordinator, job, files=None):
    """Run a job on five processes, kill two of them, and compare it with a sequential run.

    This prints what happens. It raises no exception, so that a notebook runs to its end.

    Args:
        coordinator: The learner's node class.
        job: A class with the methods `map(name, text)` and `reduce(key, values)`.
        files: The paths of some text files. By default they are the largest of Python's library.

    Returns:
        The result of `reduce` for each key, or None if the job has failed.
    """
    if reason := Processes.why_unavailable():
        print(reason)
        return None
    files = [Path(file) for file in files] if files else _library_files()
    try:
        expected = _run_sequentially(job(), files)
    except Exception as error:
        print(f"{job.__name__} fails even without a cluster:\n{_own_traceback(error)}")
        return None
    if not expected or all(value is None for value in expected.values()):
        method = "reduce" if expected else "map"
        print(f"Your turn: write {job.__name__}.{method}, which returns nothing so far.")
        return None

    megabytes = sum(file.stat().st_size for file in files) / 1e6
    print(f"{job.__name__} reads {len(files)} files with {megabytes:.1f} MB, on five processes.")
    try:
        result = _run_on_processes(coordinator, job, files)
    except LabkitError as error:
        print(f"The job has failed. {error}")
        return None
    differences = [key for key in expected | result if result.get(key) != expected.get(key)]
    if differences:
        key = differences[0]
        print(
            f"The result differs from a sequential run's for {count_of(len(differences), 'key')}."
        )
        print(f"{key!r} has {result.get(key)!r:.200}, instead of {expected.get(key)!r:.200}.")
        print("Does your coordinator pass the check? Does reduce depend on the order of values?")
        return None
    print(f"All {len(result):,} keys have the same values as in a sequential run.")
    return result


def _library_files():
    files = Path(sysconfig.get_path("stdlib")).glob("[a-z]*.py")
    return sorted(sorted(files, key=os.path.getsize)[-FILE_COUNT:])


def _own_traceback(error):
    """Format an exception without the frames of this file."""
    report = traceback.TracebackException.from_exception(error)
    report.stack[:] = [frame for frame in report.stack if frame.filename != __file__]
    return "".join(report.format())


def _map_file(job, file):
    """Return the values of each key in the map output of one file."""
    values = {}
    for pair in job.map(file.name, file.read_text("utf-8", "replace")) or ():
        if not isinstance(pair, tuple | list) or len(pair) != 2:
            raise TypeError(f"map must return pairs of a key and a value, and not {pair!r:.60}")
        key, value = pair
        values.setdefault(key, []).append(value)
    return values


def _reduce_outputs(job, outputs):
    """Return the result for each key in some results of `_map_file`."""
    values = {}
    for output in outputs:
        for key, more in output.items():
            values.setdefault(key, []).extend(more)
    return {key: job.reduce(key, values[key]) for key in values}


def _run_sequentially(job, files):
    return _reduce_outputs(job, (_map_file(job, file) for file in files))


def _worker_class(lab, job, chunks, folder):
    """Return a worker that speaks the messages of the module `lab`, which may have extended them.

    It writes the output of each reduce task to a file in `folder`, and reports the number of keys.
    """
    # The class is copied to other processes, where `lab` may lack these names.
    mapped = lab.Mapped
    reduced = lab.Reduced
    missing = lab.Missing

    class Worker(Node):
        def start(self):
            self._output = {}  # for each map task, a share for each reduce task

        @on(lab.Map)
        def map(self, msg, sender):
            shares = {task: {} for task in REDUCES}
            for key, values in _map_file(job(), chunks[msg.task]).items():
                shares[REDUCES[zlib.crc32(repr(key).encode()) % len(REDUCES)]][key] = values
            self._output[msg.task] = {task: pickle.dumps(shares[task]) for task in REDUCES}
            return mapped(msg.task)

        @on(FetchPairs)
        def serve(self, msg, sender):
            return Pairs({task: shares[msg.task] for task, shares in self._output.items()})

        @on(lab.Reduce)
        async def reduce(self, msg, sender):
            workers = sorted(set(msg.sources.values()))
            fetched = await asyncio.gather(*(self.fetch(worker, msg.task) for worker in workers))
            shares = dict(zip(workers, fetched, strict=True))
            if lost := [task for task, worker in msg.sources.items() if task not in shares[worker]]:
                return missing(msg.task, lost)

            outputs = (pickle.loads(shares[worker][task]) for task, worker in msg.sources.items())
            result = _reduce_outputs(job(), outputs)
            # A rename is atomic, so neither a crash nor a backup task leaves half of a file.
            draft = folder / f"{msg.task}.{self.id}"
            draft.write_bytes(pickle.dumps(result))
            draft.replace(folder / msg.task)
            return reduced(msg.task, {msg.task: len(result)})

        async def fetch(self, worker, task):
            try:
                reply = await self.call(worker, FetchPairs(task), timeout=FETCH_TIMEOUT)
            except TimeoutError:
                return {}
            return reply.of

    return Worker


def _run_on_processes(coordinator, job, files):
    """Return the output files that the coordinator's result names, merged into one dict."""
    lab = sys.modules[coordinator.__module__]
    chunks = {f"map{number}": file for number, file in enumerate(files, start=1)}
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        worker = _worker_class(lab, job, chunks, folder)
        nodes = {COORDINATOR: coordinator} | dict.fromkeys(WORKERS, worker)
        with Processes(nodes=nodes) as cluster:
            progress = _Progress(cluster, lab.Run(list(chunks), list(REDUCES)))
            # The coordinator goes first, or its restart would rescue a job that waits for a worker.
            progress.wait_for_maps(len(chunks) / 3)
            progress.say("kill -9 the coordinator, and start it again")
            cluster.restart(COORDINATOR)

            progress.wait_for_maps(len(progress.mappers) + len(chunks) / 3)
            victim = max(WORKERS, key=progress.mappers.count)
            progress.say(f"kill -9 {victim}, which stays down")
            cluster.crash(victim)

            progress.wait_for_maps(float("inf"))
            progress.say("the job is finished")

        result = {}
        for file in folder.iterdir():
            if file.name in progress.result["counts"]:
                result |= pickle.loads(file.read_bytes())
        return result


class _Progress:
    """Repeats the client's request, and follows the job in the cluster's trace.

    Attributes:
        mappers: The worker of each execution of a map task so far.
        result: The fields of the coordinator's `Result`, or None.
    """

    def __init__(self, cluster, request):
        self.mappers = []
        self.result = None
        self._cluster = cluster
        self._request = request
        self._seen_events = 0
        self._finished = set()  # pairs of a worker and a task; repeating one is no progress
        self._progress_time = 0.0
        self._unanswered = {}  # for each worker, the coordinator's latest request
        self._replies = Counter()  # since the last progress, by their names

    def say(self, text):
        print(f"{self._cluster.now:6.1f} s, after {len(self.mappers):3} map tasks: {text}")

    def wait_for_maps(self, count):
        """Run until so many map tasks have been executed, or until the job is finished."""

        def is_reached(_):
            self._read_trace()
            return len(self.mappers) >= count or self.result is not None

        client = self._cluster.client(CLIENT)
        while not is_reached(None):
            if self._cluster.now > self._progress_time + STALL_LIMIT:
                raise LabkitError(self._describe_stall())
            if not client.operations or client.operations[-1].outcome != "pending":
                client.invoke(COORDINATOR, self._request, timeout=RETRY_INTERVAL)
            self._cluster.run(until=is_reached, limit=RETRY_INTERVAL / 10)

    def _read_trace(self):
        events = self._cluster.trace[self._seen_events :]
        self._seen_events += len(events)
        for event in events:
            if event.kind != "send":
                continue
            if event.node == COORDINATOR and event.peer == CLIENT:
                if "counts" in event.data:  # The checks ignore any other message to the client.
                    self.result = event.data
            elif event.node == COORDINATOR:
                self._unanswered[event.peer] = event.data.get("task")
            elif event.node in WORKERS and event.peer == COORDINATOR:
                self._note_reply(event)

    def _note_reply(self, event):
        kind = event.data["$"]
        self._unanswered.pop(event.node, None)
        self._replies[kind] += 1
        if kind == "Mapped":
            self.mappers.append(event.node)
        execution = (event.node, event.data.get("task"))
        if kind != "Missing" and execution not in self._finished:
            self._finished.add(execution)
            self._progress_time = event.time
            self._replies.clear()

    def _describe_stall(self):
        lines = [f"It has made no progress for {STALL_LIMIT:g} s."]
        for worker, task in self._unanswered.items():
            if not self._cluster.up(worker):
                lines.append(f"The coordinator gave {task} to {worker}, which is down.")
        if self._replies["Missing"]:
            lines.append(
                f"Reduce tasks have answered Missing {count_of(self._replies['Missing'], 'time')}."
            )
        lines.append("Does your coordinator pass all five stages?")
        return "\n".join(lines)
