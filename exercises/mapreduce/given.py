"""The given cells of mapreduce.ipynb. `labkit release` generates this file."""

# Run this cell: it defines the messages and the workers. Click here to read them.
import asyncio
import zlib
from collections import Counter

from labkit import Cluster, Message, Node, on


class Run(Message):  # from the client to the coordinator: the names of the job's tasks
    maps: list[str]
    reduces: list[str]


class Result(Message):  # the reply to Run: how often each word occurs in the input
    counts: dict[str, int]


class Map(Message):  # from the coordinator to a worker
    task: str


class Mapped(Message):  # the reply to Map: the output is in this worker's memory
    task: str


class Reduce(Message):  # from the coordinator to a worker
    task: str
    sources: dict[str, str]  # for each map task, the worker that has its output


class Reduced(Message):  # the reply to Reduce: the counts of this task's share of the words
    task: str
    counts: dict[str, int]


class Missing(Message):  # the reply to Reduce if the output of these map tasks was not available
    task: str
    maps: list[str]


# The coordinator has no use for the remaining messages, and a worker ignores them if it sends them.


class Fetch(Message):  # from a worker that runs this reduce task to another worker
    task: str


class Share(Message):  # the reply to Fetch: from each map task, the words for that reduce task
    words: dict[str, list[str]]


class Load(Message):  # from an administrator to a worker: the input of each map task
    chunks: dict[str, str]
    reduces: list[str]


class Slow(Message):  # from an administrator to a worker: take this many times as long
    times: float


class Ok(Message):  # the reply to Load and Slow
    pass


class Worker(Node):
    """Runs one task at a time, and abandons it if it gets another."""

    drawn = {"watch": "task", "show": ["output"]}

    def start(self):
        self.task = None
        self.output = []  # the map tasks whose output is here
        self._words = {}  # that output
        self._executions = 0
        self._slowdown = 1.0

    @on(Map)
    async def map(self, msg, sender):
        execution = self.begin(msg.task, self.disk["chunks"])
        words = self.disk["chunks"][msg.task].split()
        if not await self.compute(execution, seconds=0.1 * len(words)):
            return None
        self._words[msg.task] = words
        self.output = list(self._words)
        return Mapped(msg.task)

    @on(Reduce)
    async def reduce(self, msg, sender):
        execution = self.begin(msg.task, self.disk["reduces"])
        workers = sorted(set(msg.sources.values()))
        fetched = await asyncio.gather(*(self.fetch(worker, msg.task) for worker in workers))
        shares = dict(zip(workers, fetched, strict=True))
        if not await self.compute(execution, seconds=0.5):
            return None

        missing = [task for task, worker in msg.sources.items() if task not in shares[worker]]
        if missing:
            return Missing(msg.task, missing)
        counts = Counter()
        for task, worker in msg.sources.items():
            counts.update(shares[worker][task])
        return Reduced(msg.task, dict(counts))

    def begin(self, task, known_tasks):
        """Abandon the current task, and return the number of the new execution."""
        if task not in known_tasks:
            raise ValueError(
                f"{self.id} was asked for {task!r}, but expects one of {[*known_tasks]}"
            )
        self.task = task
        self._executions += 1
        return self._executions

    async def compute(self, execution, seconds):
        """Let the time for a task pass, and return False if it has been abandoned meanwhile."""
        await self.sleep(seconds * self._slowdown)
        if execution != self._executions:
            return False
        self.task = None
        return True

    async def fetch(self, worker, reduce_task):
        if worker == self.id:
            return self.share(reduce_task)
        try:
            reply = await self.call(worker, Fetch(reduce_task), timeout=0.1)
        except TimeoutError:
            return {}
        return reply.words

    def share(self, reduce_task):
        """Return the words of each map task that belong to a reduce task, by their hash."""
        reduces = self.disk["reduces"]
        number = reduces.index(reduce_task)
        return {
            task: [word for word in words if zlib.crc32(word.encode()) % len(reduces) == number]
            for task, words in self._words.items()
        }

    @on(Fetch)
    def serve(self, msg, sender):
        return None if sender == "coord" else Share(self.share(msg.task))

    @on(Load)
    def load(self, msg, sender):
        if sender in self.peers:
            return None
        self.disk["chunks"] = msg.chunks
        self.disk["reduces"] = msg.reduces
        return Ok()

    @on(Slow)
    def slow(self, msg, sender):
        if sender in self.peers:
            return None
        self._slowdown = msg.times
        return Ok()
