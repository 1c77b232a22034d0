"""A change made directly to a value from the disk raises an error at its line."""

import random
import subprocess
import sys
import textwrap
from functools import partial
from typing import Any

import pytest

from labkit import Cluster, LabkitError, Node, Trace
from labkit.engine.data.tracebacks import compile_cell
from labkit.explore import explore
from labkit.grade.judging.remote_cluster import builder
from labkit.grade.sandboxing.processes import Child
from labkit.grade.sandboxing.sandbox import Sandbox
from labkit.tracing import Detail, Recorder
from labkit.transport import TcpCluster

PRELUDE = """
import asyncio, bisect, collections, dataclasses, functools, heapq, random
from labkit import LabkitError, Node

@dataclasses.dataclass
class Entry:
    term: int = 1
    acks: set = dataclasses.field(default_factory=set, compare=False)

    def bump(self):
        self.term += 1
        return self.term

    def ack(self, peer):
        self.acks.add(peer)

    def merge(self, term):
        self.term = max(self.term, term)
        return self

    def save(self, disk):
        self.term += 1
        disk["e"] = self

    def itself(self):
        return [self][0]

    @property
    def voters(self):
        return ["n1", *self.acks]

    @functools.cached_property
    def square(self):
        return self.term**2

    def area(self):
        return self.square

@dataclasses.dataclass(eq=False)
class Total:
    amount: float = float("nan")

    def add(self, amount):
        return Total(amount)

    def update(self, node):
        node.total = self.amount

@dataclasses.dataclass
class Round:
    is_decided = False

    def __post_init__(self):
        self.votes = set()

    def vote(self, peer):
        self.votes.add(peer)

    def decide(self):
        self.is_decided = True

    def quorum(self):
        self._quorum = 2
        return self._quorum

class Helper:
    def __init__(self, disk):
        self.store = disk

    def __getitem__(self, key):
        return self.store[key]

def read(node, key):
    return node.disk.get(key, [])

def extended(log):
    log.append(4)
    return log

async def later(value):
    await asyncio.sleep(0.01)
    return value

async def numbers():
    yield 1

class Base(Node):
    def fill(self):
        self.disk.update(
            log=[3, 1, 2], s={"x": 1, "l": [1], "name": "a b"}, e=Entry(), entries=[Entry()],
            set={1}, name="ab", total=Total(), queue=collections.deque([1, 2]), pair=(1, [2]),
            counts=collections.Counter("a"), accounts=collections.defaultdict(Entry),
            round=Round(),
        )

    @property
    def log(self):
        return self.disk["log"]

    def table(self):
        return self.disk["s"]
"""

REFUSED = """
self.disk["s"]["x"] = 1
self.disk["s"]["x"] += 1
self.disk["s"]["l"] += [1]
self.disk["s"]["x"]: int = 2
x, self.disk["s"]["x"] = 1, 2
self.disk["log"][0], self.disk["log"][1] = 1, 2
for self.disk["s"]["x"] in [1]: pass
del self.disk["s"]["x"]
self.disk["log"][x:] = []
self.disk["log"][:] = []
self.disk["log"][1:] += [1]
self.disk["log"][x:] += [1]
del self.disk["log"][:1]
self.disk["e"].term = 2
self.disk["e"].term += 1
del self.disk["e"].term
self.disk["e"].itself().term = 2
self.disk["log"].append(x)
self.disk["log"].append(*[x])
self.disk["log"].sort(key=lambda n: -n)
self.disk["s"].update(**{"y": 1})
self.disk["set"].discard(9)
self.disk["queue"].rotate()
self.disk["counts"].update("b")
self.disk["pair"][1].append(x)
self.disk["entries"][-1].acks.add(x)
self.disk.get("log", []).append(x)
self.disk.get("new", []).append(x)
self.disk.get("new", default={})[x] = 1
self.kept = []; self.disk.get("new", self.kept).append(x)
self.disk.get("s").get("new", []).append(x)
(self.disk.get("new") or []).append(x)
(self.disk["log"] if x else []).append(x)
self.disk.setdefault("a", {}).setdefault("b", []).append(x)
x and self.disk["log"].append(x)
[self.disk["log"].append(n) for n in [1]]
(lambda: self.disk["log"].append(x))()
y = self.disk["log"].pop()
y = self.disk["s"].pop("x", None)
y = self.disk["s"].setdefault("new", [])
y = self.disk["queue"].popleft() + 1
y = self.disk["e"].bump()
self.disk["e"].merge(5)
self.disk["entries"][0].ack(await later("n2"))
self.disk["accounts"]["ann"].bump()
self.disk["round"].vote("n2")
self.disk["round"].decide()
self.disk.get("new", Entry()).bump()
heapq.heappush(self.disk["log"], x)
y = heapq.heappop(self.disk["log"])
bisect.insort(self.disk["s"]["l"], x)
setattr(self.disk["e"], "term", 2)
disk = self.disk; disk["log"].append(x)
Helper(self.disk).store["log"].append(x)
Helper(self.disk)["log"].append(x)
read(self, "log").append(x)
self.log.append(x)
table = Base.table; table(self)["l"].append(x)
self.table()["x"] = 2
part = self.part("p", Base); part.fill(); part.disk["log"].append(x)
""".strip().splitlines()

ALLOWED = """
self.disk["log"] += [x]; assert self.disk["log"] == [3, 1, 2, 1]
self.disk["set"] |= {2}; assert self.disk["set"] == {1, 2}
self.disk["set"] = self.disk["set"].union({2})
log = self.disk["log"]; log.append(x); self.disk["log"] = log
self.kept = self.disk["log"]; self.kept.append(x)
(log := self.disk["log"]).append(x); assert len(log) == 4
log, table = self.disk["log"], self.disk["s"]; table["x"] = log.pop()
for entry in self.disk["entries"]: entry.term = 2
for value in self.disk.values(): isinstance(value, list) and value.append(x)
self.disk["log"] = extended(self.disk["log"])
self.disk.pop("log").append(x)
self.disk["log"].copy().append(x)
self.disk["log"][:].append(x); self.disk["log"][::x].sort(); self.disk["log"][x:].clear()
assert self.disk["log"].copy().pop() == self.disk["log"][x:].pop() == self.disk["log"][1:].pop()
assert list(self.disk["log"]).pop() == 2
assert self.disk["s"].pop("absent", None) is None
assert self.disk["s"].setdefault("x", 5) == 1
assert self.disk["name"].replace("a", "b") == "bb"
assert self.disk["s"]["name"].split().pop() == "b"
assert self.disk["e"].voters.pop() == "n1"
assert self.disk["e"].area() == self.disk["accounts"]["ann"].area() == 1
self.disk["total"] = self.disk["total"].add(2)
self.disk["total"].update(self)
assert self.disk["round"].quorum() == 2
self.disk["e"] = self.disk["e"].merge(5); assert self.disk["e"].term == 5
assert self.disk["entries"][0].merge(5).term == 5
self.disk["e"].save(self.disk); assert self.disk["e"].term == 2
self.disk["log"].index(1)
table = {}; table["log"] = self.disk["log"]; table[self.disk["pair"][0]] = 1
table = {}; table.setdefault(self.disk["log"][0], []).append(self.disk["log"])
table = {(1,): []}; table[self.disk["pair"][:1]].append(x)
heap = []; heapq.heappush(heap, self.disk["log"]); heapq.nsmallest(1, self.disk["log"])
assert sorted(["log"], key=functools.partial(read, self)).pop() == "log"
other = Helper(None); other.disk = {"log": []}; other.disk["log"].append(x)
if not x: self.disk["log"].append(x)
self.disk["log"].append(x) if self.disk["s"].get("absent") else None
""".strip().splitlines()


def program(line: str) -> str:
    """Return the source of the class `Tried`, which executes a line in its last one."""
    header = "class Tried(Base):\n    async def start(self, x=1):\n        self.fill()\n"
    return f"{PRELUDE}\n{header}{textwrap.indent(line, ' ' * 8)}\n"


def errors_of(source: str) -> list[dict[str, str]]:
    """Run a program whose source Python cannot find again, and return its errors."""
    names: dict[str, Any] = {"__name__": __name__}
    exec(source, names)
    cluster = Cluster(names["Tried"], size=1, raise_errors=False)
    cluster.run(1.0)
    return [event.data for event in cluster.trace.select("error")]


@pytest.mark.parametrize("line", REFUSED)
def test_a_direct_change_is_refused_at_its_line(line: str) -> None:
    source = program(line)
    (error,) = errors_of(source)
    changed = "the default for" if 'disk.get("new"' in line else "a copy of"
    assert error["error"].startswith(f"LabkitError: this line changes only {changed} self.disk[")
    assert "write it back with `self.disk[" in error["error"]
    assert error["where"].startswith(f"line {len(source.splitlines())},")


@pytest.mark.parametrize("line", ALLOWED)
def test_a_correct_use_of_the_disk_is_not_refused(line: str) -> None:
    assert errors_of(program(line)) == []


def catching(lines: list[str]) -> str:
    """Return a program that executes each line, and counts in `refused` those that are refused."""
    blocks = [
        f"x = 1\nself.fill()\ntry:\n    {line}\nexcept LabkitError:\n    self.refused += 1"
        for line in lines
    ]
    return program("\n".join(["self.refused = 0", *blocks]))


# Each has the value 0, and each leaves a different trail on the interpreter's stack.
ZEROS = (
    "({} if x else {})", "({} if not x else {})", "({} or {})", "({} and {})", "(await later({}))",
    "(y := {})", "[{} for _ in [1, 2] if x][0]", "[{} async for _ in numbers()][0]",
    "int(0 < {} < {})", "max(*[{}], {}, key=abs)", 'int(f"{{ {} :d}}")', "(lambda: 0)()",
    "{{'k': {}, **{{}}}}['k']", "self.disk['log'][{}] * 0", "int(any(n for n in [{}]))",
    "len([1][:{}])", "int([{}] is None)", "len({{n: {} for n, _ in []}})",
)  # fmt: skip


def random_zero(rng: random.Random, depth: int) -> str:
    if depth == 0:
        return rng.choice(["0", "(x - 1)", "len([])"])
    template = rng.choice(ZEROS)
    return template.format(random_zero(rng, depth - 1), random_zero(rng, depth - 1))


@pytest.mark.parametrize("seed", range(10))
def test_keys_and_arguments_may_be_any_expression(seed: int) -> None:
    zero = partial(random_zero, random.Random(seed), depth=2)
    uses = ("[{}].term = {}", "[{}].term += {}", "[{}].acks.add({})", "[{}].ack({})")
    chains = [use.format(zero(), zero()) for use in uses * 3]
    # Python forbids `:=` in what a comprehension iterates over.
    chains = [chain for chain in chains if "for n in [(y" not in chain]
    direct = [f"self.disk['entries']{chain}" for chain in chains]
    named = [f"(entries := self.disk['entries']){chain}" for chain in chains]
    for lines, expected in [(direct, len(direct)), (named, 0)]:
        source = f"{catching(lines)}        assert self.refused == {expected}, self.refused"
        assert errors_of(source) == []


def test_a_line_that_python_has_optimized_is_refused_every_time() -> None:
    source = catching(['self.disk["log"][0] = 1', 'self.disk["e"].bump()', "self.log.pop(0)"])
    loop = "class Tried(Tried):\n async def start(self):\n  for _ in range(100):\n"
    assert errors_of(f"{source}{loop}   await super().start(); assert self.refused == 3") == []


def test_a_script_can_read_a_disk_but_not_lose_a_change() -> None:
    class Saver(Node):
        def start(self) -> None:
            self.disk["log"] = [1]

    cluster = Cluster(Saver, size=1)
    cluster.run(0.1)
    disk = cluster.nodes["n1"].disk
    with pytest.raises(LabkitError, match=r"`self.disk\['log'\] = variable`"):
        disk["log"].append(2)
    assert dict(disk) == {"log": [1]}


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("strategy", ["auto", "exhaustive"])
def test_a_search_reports_a_direct_change(strategy: str) -> None:
    class Popper(Node):
        def start(self) -> None:
            self.disk["jobs"] = [1]
            self.job = self.disk["jobs"].pop()

    report = explore(Popper, strategy=strategy)
    assert "changes only a copy of self.disk['jobs']" in str(report)


# --- the same everywhere

REFUSED_COUNT = len(REFUSED)
EVERYTHING = catching(REFUSED + ALLOWED) + "        self.note(self.refused)\n"


def notes(trace: Trace) -> list[str]:
    assert not list(trace.select("error"))
    return [event.data for event in trace.select("note")]


@pytest.mark.usefixtures("slow")
def test_the_same_lines_are_refused_over_tcp_and_in_the_debugger() -> None:
    names: dict[str, Any] = {"__name__": __name__}
    exec(compile_cell("a cell", EVERYTHING), names)
    cluster = Cluster(names["Tried"], size=1)
    with Recorder(Detail.VALUES).watch(cluster):
        cluster.run(1.0)
    assert notes(cluster.trace) == [str(REFUSED_COUNT)]

    with TcpCluster(names["Tried"], size=1) as real:
        real.run(until=lambda real: bool(notes(real.trace)), limit=20)
        assert notes(real.trace) == [str(REFUSED_COUNT)]


def test_the_same_lines_are_refused_under_the_referee(sandbox: Sandbox) -> None:
    with Child([("cell", EVERYTHING)], ["Tried"], sandbox) as child:
        cluster = builder(child)(size=1)
        cluster.run(1.0)
    assert notes(cluster.trace) == [str(REFUSED_COUNT)]


@pytest.mark.usefixtures("subprocesses")
def test_the_same_lines_are_refused_in_a_program_from_standard_input() -> None:
    run = "import labkit\nc = labkit.Cluster(Tried, size=1)\nc.run(1)\nprint(c.nodes['n1'].refused)"
    output = subprocess.check_output([sys.executable], input=EVERYTHING + run, text=True)
    assert int(output) == REFUSED_COUNT
