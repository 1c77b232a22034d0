"""A run of sandboxed nodes has the same trace and verdict as that run in a notebook."""

import json
import linecache
import re
import sys
import types
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from labkit import Cluster, Fault, Faults, LabkitError
from labkit.authoring import Exercise, Part, Past, Rule, Step
from labkit.authoring.result import ExerciseResult, PartResult
from labkit.course.program.assembly import Program
from labkit.grade.judging.remote_cluster import builder
from labkit.grade.sandboxing.processes import Child
from labkit.grade.sandboxing.sandbox import probe
from tests.harness.audit import sampled
from tests.harness.suites import LABS, lab_suite

pytestmark = pytest.mark.usefixtures("sandbox")

Cells = list[tuple[str, str]]
Build = Callable[..., Cluster]

# Uses everything that a node can do: disks, timers, coroutines, calls, every kind of value, errors,
# notes, prints.
EVERYTHING: Cells = [
    (
        "cell 1",
        """
import enum
from labkit import Message, Node, on

class Colour(enum.Enum):
    RED = 1
    BLUE = 2

class Entry(Message):
    term: int
    command: str

class Ping(Message):
    n: int

class Pong(Message):
    n: int
    log: list[Entry] = []
    pair: tuple[int, ...] = (1, 2)
    raw: bytes = b"\\x00\\xff"
    colour: Colour = Colour.BLUE
    limit: float = float("inf")
    seen: frozenset[int] = frozenset({3, 1})
    table: dict[str, list[int]] = {}
    first: Entry | None = None
""",
    ),
    (
        "cell 2",
        """
import asyncio

class Player(Node):
    def start(self):
        self.rallies = 0
        self.boots = self.disk.get("boots", 0) + 1
        self.disk["boots"] = self.boots
        if self.boots > 1:
            self.kept = self.disk["x"]
        self.disk.autosync = False
        self.disk["x"] = (
            Entry(1, "a"), {"s": {1, 2}}, Colour.RED, 1.5, None, b"raw", [float("-inf")]
        )
        self.disk[(1, 2)] = self.id
        if self.random.random() < 0.5:
            self.disk.sync()
        self.clock = self.after(0.3 + self.random.random(), self.tick)
        self.beat = self.every(0.2, self.pulse)
        if self.id == "n1":
            self.send("n2", Ping(n=0))
        print("hello from", self.id)

    def tick(self):
        self.note(f"{self.id} ticks at {self.now:.4f}")
        self.clock.reset(0.25)

    def pulse(self):
        self.pulses = getattr(self, "pulses", 0) + 1
        # The log sometimes grows and sometimes shrinks.
        self.disk["log"] = [*self.disk.get("log", [])[: self.pulses % 4], Entry(self.pulses, "p")]
        if self.pulses > 2:
            self.disk.sync()
        if self.pulses == 5:
            self.clock.cancel()
            self.after(0, self.tick)

    @on(Ping)
    def ping(self, msg, sender):
        self.clock.reset()
        return Pong(n=msg.n, log=[Entry(1, "a")], table={"x": [1]}, first=Entry(2, "b"))

    @on(Pong)
    async def pong(self, msg, sender):
        self.last = msg
        self.rallies += 1
        await self.sleep(0.01)
        try:
            answer = await self.call(sender, Ping(n=msg.n + 1), timeout=0.02)
            self.heard = [answer.colour, answer.pair, answer.seen]
        except TimeoutError as error:
            self.note(str(error))
        async with asyncio.timeout(0.5):
            await asyncio.gather(self.sleep(0.01), asyncio.sleep(0.02))
        if sender in self.peers:
            self.send(sender, Ping(n=msg.n + 1))
        if self.rallies == 30 and self.id == "n1":
            1 / 0
        if self.rallies == 12 and self.id == "n3":
            self.send("n9", Ping(n=1))
""",
    ),
]
FAULTS = [
    Fault(0.5, "crash", "n3"),
    Fault(1.0, "restart", "n3"),
    Fault(1.2, "clock", "n2", offset=0.5, rate=1.5),
    Fault(1.4, "partition", ["n1"], ["n2", "n3"]),
    Fault(1.6, "heal"),
    Fault(1.7, "link", None, None, loss=0.1, duplicate=0.2, reorder=0.2),
]


@pytest.fixture
def home() -> Iterator[Callable[[Cells, str], Build]]:
    """Build clusters of the class that the cells define in this process, as a notebook does."""
    main = sys.modules["__main__"]

    def at_home(cells: Cells, node: str) -> Build:
        module = types.ModuleType("__main__")
        sys.modules["__main__"] = module
        for name, source in cells:
            linecache.cache[name] = (len(source), None, source.splitlines(keepends=True), name)
            exec(compile(source, name, "exec"), vars(module))
        return lambda **options: Cluster(vars(module)[node], **options)

    yield at_home
    sys.modules["__main__"] = main


def scenario(build: Build, seed: int) -> Cluster:
    """A run with faults, a client and pauses."""
    cluster = build(size=3, seed=seed, faults=Faults(FAULTS), raise_errors=False)
    cluster.run(0.8)
    ping = next(
        event.data for event in cluster.trace.select("send") if type(event.data).__name__ == "Ping"
    )
    client = cluster.client("c1")
    for node in ("n1", "n2", "n1"):
        client.invoke(node, type(ping)(n=5))
        cluster.run(0.3)
        cluster.run(until=lambda _: client.operations[-1].outcome != "pending", limit=3)
    cluster.restart("n1")
    cluster.run(2.0)
    return cluster


def test_a_run_has_the_same_trace_in_sandbox_and_notebook(sandbox_name: str, home: Any) -> None:
    kinds: set[str] = set()
    with Child(EVERYTHING, ["Player"], probe(sandbox_name)) as child:
        for seed in (1, 2):
            far = scenario(builder(child), seed)
            near = scenario(home(EVERYTHING, "Player"), seed)
            kinds |= {event.kind for event in near.trace}
            assert far.trace.document() == near.trace.document()
            assert far.trace.digest() == near.trace.digest()
            assert [op.outcome for op in far.history] == [op.outcome for op in near.history]
    assert kinds >= {
        "send",
        "deliver",
        "drop",
        "set",
        "cancel",
        "timer",
        "state",
        "disk",
        "note",
        "error",
        "ok",
    }
    assert "hello from n1" in "".join(child.printed)


HOLDER: Cells = [
    (
        "cell 1",
        """
import dataclasses, enum
from labkit import Node

class Role(enum.Enum):
    LEADER = 1

@dataclasses.dataclass(frozen=True)
class Ballot:
    number: int

class Store:
    def __init__(self):
        self.data = {3: [(1, "x")]}

class Holder(Node):
    async def start(self):
        self.store = None
        self.votes = [(Ballot(1), {"n1"})]
        self.role = Role.LEADER
        await self.sleep(1.0)
        self.store = Store()
        await self.sleep(1.0)
        self.store.data[3].append(b"y")
""",
    )
]


@pytest.mark.parametrize("place", ["sandbox", "notebook"])
def test_a_labs_rules_get_plain_data(place: str, home: Any) -> None:
    seen = []
    rule = Rule("Reads", "It reads the state.")

    @rule.on_change("store", "store.data")
    def read_state(past: Past, step: Step) -> None:
        assert step.after["role"] == "LEADER"
        assert step.after["votes"] == [[{"$": "Ballot", "number": 1}, ["n1"]]]
        seen.append(step.after["store.data"])

    part = Part("reads", "Reads", 1, lambda s: s.wait(3.0), (rule,), size=1)
    lab = Exercise("Holder", ("Holder",), (part,))
    with Child(HOLDER, ["Holder"], probe()) as child:
        build = builder(child) if place == "sandbox" else home(HOLDER, "Holder")
        run = lab.part("reads").run(build, seed=0)
    assert run.violation is None
    assert seen == [None, {"3": [[1, "x"]]}, {"3": [[1, "x"], "b'y'"]}]


def told(result: ExerciseResult) -> dict[str, Any]:
    """All that a learner is told, except how the exported test imports and spells the clients'
    messages: the referee has only stand-ins for the student's message classes.
    """
    parts = [
        {name: getattr(part, name) for name in ("name", "points", "message", "runs", "status")}
        | {"counterexample": part.counterexample and part.counterexample.document()}
        for part in result.parts
    ]
    # An exception names its cell, which the test suite labels with a hash.
    text = re.sub(r"<cell \w+>", "solution", json.dumps({"score": result.score, "parts": parts}))
    said: dict[str, Any] = json.loads(text)
    for part in said["parts"]:
        if part["counterexample"]:
            body = part["counterexample"]["test"].partition("\n\n\n")[2]
            part["counterexample"]["test"] = re.sub(
                r"(?m)^( +\([\d.e-]+, '\w+', '\w+', \w+)\(.*\),( [\w.]+\),)$", r"\1\2", body
            )
    return said


def failing_digest(part: PartResult) -> str | None:
    return None if part.counterexample is None else part.counterexample.trace.digest()


# `test_faults_identity.py` takes the adversary of every lab through the sandbox.
LABS_OF_EACH_KIND = (
    "rpc",  # several classes, and clients
    "raft-log",  # builds on another lab, and has invariants on the nodes' state
    "byzantine",  # signatures, and given nodes
    "mutual-exclusion",  # model checking
    "history-golf",  # the answers are histories
    "choose",  # the answers are designs
)


@pytest.mark.parametrize("name", sampled(LABS, always=LABS_OF_EACH_KIND))
def test_the_referee_gives_the_verdict_of_the_notebook(name: str) -> None:
    """In every exercise, a right and a wrong answer get the same points and failing runs."""
    suite = lab_suite(name)
    mistake = list(suite.mutants.values())[-1]
    part = [next(iter(mistake.loses))]
    seed = suite.known_seed(mistake, part[0])
    for source in (list(suite.correct.values())[-1], suite.wrong(mistake.name)):
        program = Program([("given", suite.given), ("solution", str(source))], ["given"])
        with Child(program.cells, suite.exercise.nodes, probe(), given=program.given) as child:
            child.load()
            far = suite.only(part).evaluate(builder(child), [seed], shrinking=4_000)
        near = suite.only(part).evaluate(suite.build(source), [seed], shrinking=4_000)
        assert told(far) == told(near)
        for mine, theirs in zip(near.parts, far.parts, strict=True):
            assert failing_digest(mine) == failing_digest(theirs)
    assert far.score < far.max


def test_a_replay_of_the_faults_in_the_sandbox_is_exact() -> None:
    with Child(EVERYTHING, ["Player"], probe()) as child:
        build = builder(child)
        first = build(size=3, seed=3)
        first.run(0.5)
        first.crash("n2")
        first.run(0.5)
        first.restart("n2")
        first.run(1.0)
        again = build(size=3, seed=3, faults=first.faults)
        again.run(2.0)
        assert again.trace.digest() == first.trace.digest()


def test_the_processes_of_old_runs_are_ended() -> None:
    with Child(EVERYTHING, ["Player"], probe()) as child:
        build = builder(child)
        old = build(size=3, seed=1)
        old.run(0.1)
        build(size=3, seed=2).run(0.1)
        with pytest.raises(LabkitError, match="of a run that is over"):
            old.run(0.1)
        assert child.error is None


def test_streams_and_bypassing_the_event_loop_are_refused_in_the_sandbox() -> None:
    cells: Cells = [
        (
            "cell 1",
            """
import asyncio
import time
from labkit import Node

class Wanting(Node):
    def start(self):
        self.after(1.0, self.nap)
        if self.id == "n2":
            return asyncio.start_server(print, port=8000)

    def nap(self):
        time.sleep(5.0)
""",
        )
    ]
    with Child(cells, ["Wanting"], probe()) as child:
        cluster = builder(child)(size=2, seed=1, raise_errors=False)
        cluster.run(2.0)
        errors = {event.node: event.data["error"] for event in cluster.trace.select("error")}
    assert "create_server is not possible" in errors["n2"] and "self.send" in errors["n2"]
    assert "time.sleep is not possible in a simulated node" in errors["n1"]


STANDARD_LIBRARY = """
import asyncio, contextvars, random, secrets, time, uuid
from datetime import datetime
from time import monotonic
from labkit import Message, Node, on

owner = contextvars.ContextVar("owner", default=None)

class Stamp(Message):
    id: uuid.UUID
    moment: datetime

class Reader(Node):
    def start(self):
        self.inherited = owner.get()
        owner.set(self.id)
        self.every(0.4, self.read)

    async def read(self, now=datetime.now):
        self.clocks = [time.time(), monotonic(), now()]
        self.draws = [random.random(), random.Random().random(), secrets.token_hex(), uuid.uuid1()]
        tasks = {asyncio.create_task(self.sleep(0.1), name=str(n)) for n in range(5)}
        self.tasks = [task.get_name() for task in asyncio.all_tasks()]
        self.broadcast(Stamp(uuid.uuid4(), now()))

    @on(Stamp)
    def stamp(self, msg, sender):
        self.age = datetime.now() - msg.moment
"""


def test_the_standard_library_gives_the_same_trace_in_the_sandbox(home: Any) -> None:
    def run(build: Build) -> Cluster:
        cluster = build(size=3, seed=1, faults=Faults(FAULTS))
        cluster.run(2.0)
        return cluster

    cells = [("cell 1", STANDARD_LIBRARY)]
    with Child(cells, ["Reader"], probe()) as child:
        in_sandbox = run(builder(child))
    in_notebook = run(home(cells, "Reader"))
    assert not list(in_notebook.trace.select("error"))
    assert in_sandbox.trace.document() == in_notebook.trace.document()
    assert in_sandbox.trace.digest() == in_notebook.trace.digest()
