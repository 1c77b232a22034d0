"""A rule can ask for all that a node holds, and gets the same in a notebook and in the grader."""

from itertools import batched

import pytest

from labkit import Trace
from labkit.authoring import Exercise, MeasuredMemory, Part, Past, Rule, Scenario
from labkit.authoring.mutation import MutationSuite
from labkit.grade.judging.remote_cluster import builder
from labkit.grade.sandboxing.processes import Child
from labkit.grade.sandboxing.sandbox import probe
from tests.generated.test_travelling_values import CASES_PER_PROGRAM, EACH_KIND
from tests.generated.values import PRELUDE, Case
from tests.harness.audit import every_nth

pytestmark = pytest.mark.usefixtures("sandbox")

SIZE = 1_000
# `hide` gets a table with a text of `SIZE` bytes, which has come from the other node.
KEEPER = f"""
import asyncio, collections, dataclasses, functools, logging, sys, types
from labkit import Message, Node, on

class Gift(Message):
    table: dict[str, str]

class Chest:
    def __init__(self, item):
        self._item = item

    def __getattr__(self, name):
        raise RuntimeError("The program's code must not run")

@dataclasses.dataclass(slots=True)
class Drawer:
    item: object = dataclasses.field(repr=False)

class Cellar(Node):
    def start(self):
        self._item = self.item
        del self.item

class Keeper(Node):
    __slots__ = ("_slot",)

    def start(self):
        if self.id == "n1":
            self.send("n2", Gift(table={{"apples": "x" * {SIZE}}}))

    @on(Gift)
    def gift(self, msg, sender):
        self.hide(msg.table)

    def ignore(self, item):
        pass

    async def wait(self, item):
        await self.sleep(60)

    async def give(self, item):
        return item

    async def delegate(self, items):
        await self.wait(items.pop())

    def hide(self, table):
        %s
"""
IN_ATTRIBUTES = {
    "self._kept = table": "_kept",
    "self._kept = [table, dict(table), Gift(table=table)]": "_kept",
    "self._kept = Chest(Drawer(table))": "_kept",
    "self.kept = Drawer(table)": "kept",
    "self._slot = table": "_slot",
    "self._kept = lambda: table": "_kept",
    "self._kept = lambda item=table: item": "_kept",
    "self._kept = functools.partial(self.ignore, table)": "_kept",
    "self._kept = table.get": "_kept",
    "self._kept = types.SimpleNamespace(item=collections.UserDict(table))": "_kept",
    "self._kept = asyncio.Queue(); self._kept.put_nowait(table)": "_kept",
    "self._kept = asyncio.create_task(self.give(table))": "_kept",
    "self._kept = (item for item in [0] if table)": "_kept",
    "self._kept = self.after(60, self.ignore, table); self._kept.cancel()": "_kept",
    "self._kept = [table]; self._kept.append(self._kept)": "_kept",
    "self._kept = functools.reduce(lambda x, _: (x, x), range(5000), table)": "_kept",
    "self.part('cellar', Cellar, item=table)": "cellar._item",
}
IN_WAIT = "a variable of the waiting coroutine `wait`"
IN_PENDING_WORK = {
    "self.after(60, self.ignore, table)": "the timer `ignore`",
    "self.every(0.3, lambda: table and None)": "the timer `<lambda>`",
    "asyncio.get_running_loop().call_later(60, self.ignore, table)": "a callback of the event loop",
    "self._task = asyncio.create_task(self.wait(table))": IN_WAIT,
    "asyncio.create_task(self.delegate([table]))": IN_WAIT,
}
PLACES = {code: f"the attribute `{name}`" for code, name in IN_ATTRIBUTES.items()} | IN_PENDING_WORK
BATCHES = list(batched(EACH_KIND, CASES_PER_PROGRAM, strict=False))


def measured_run(s: Scenario) -> None:
    s.wait(0.5)
    s.cluster.pause("n2")  # A timer that comes due now waits outside the loop's heap.
    s.wait(0.5)
    s.measure_memory(keys=["apples", "pears"])
    s.cluster.resume("n2")
    s.wait(0.5)


def lab_with(rule: Rule) -> Exercise:
    return Exercise("Keeper", ("Keeper",), (Part("keeps", "Keeps", 1, measured_run, (rule,), 2),))


def trace_in_notebook(lab: Exercise, source: str) -> Trace:
    run = MutationSuite(lab).run(source, "keeps", seed=0)
    assert run.violation is None
    return run.trace


def memory_of_n2(source: str) -> MeasuredMemory:
    """Return what a rule is told about n2, which must be the same in a sandbox."""
    told: list[MeasuredMemory] = []
    rule = Rule("Asks", "It asks for the memory.")

    @rule.on_memory
    def remember(past: Past, memory: MeasuredMemory) -> None:
        assert past.now == 1.0 and [fault.kind for fault in past.faults] == ["pause"]
        told.append(memory)

    lab = lab_with(rule)
    trace = trace_in_notebook(lab, source)
    with Child([("cell", source)], ["Keeper"], probe()) as child:
        part = lab.part("keeps")
        assert part.run(builder(child), seed=0).trace.digest() == trace.digest()
    assert [memory.node for memory in told] == ["n1", "n2", "n1", "n2"]
    assert told[:2] == told[2:]
    return told[1]


@pytest.mark.parametrize("code", PLACES)
def test_data_counts_once_wherever_a_node_holds_it(code: str) -> None:
    memory = memory_of_n2(KEEPER % code)
    largest = max(memory.holdings, key=lambda holding: holding.size)
    assert (largest.place, largest.keys) == (PLACES[code], ("apples",))
    assert largest.is_attribute == (code in IN_ATTRIBUTES)
    assert SIZE < memory.size < 1.1 * SIZE


@pytest.mark.parametrize(
    "code",
    [
        "self.after(60, self.ignore, table).cancel()",
        "asyncio.create_task(self.give(table)); asyncio.create_task(self.wait(table)).cancel()",
        "self.disk['table'] = table; self._disk = self.disk; self._send = self.send",
        "self._tools = [logging.getLogger(), sys.stdout, sys, print, Chest, self, self.random]",
        "self._tools = [asyncio.get_running_loop(), self.later(), {'apples': asyncio.Lock()}]",
    ],
)
def test_what_a_node_has_let_go_or_shares_with_its_process_does_not_count(code: str) -> None:
    memory = memory_of_n2(KEEPER % code)
    assert memory.size < 20
    assert not any(holding.keys for holding in memory.holdings)


@pytest.mark.parametrize("values", list(every_nth(4, [(cases,) for cases in BATCHES])))
def test_no_value_is_refused(values: tuple[Case, ...]) -> None:
    kept = ", ".join(case.value for case in values)
    assert memory_of_n2(PRELUDE + KEEPER % f"self._kept = [table, {kept}]").size > SIZE


def test_nothing_is_measured_unless_a_rule_asks_and_the_digest_is_the_same() -> None:
    asks = Rule("Asks", "It asks for the memory.")
    asks.on_memory(lambda past, memory: None)
    does_not_ask = Rule("Does not ask", "It reads the trace.")
    does_not_ask.on_end(lambda past: None)
    measured, unmeasured = (
        trace_in_notebook(lab_with(rule), KEEPER % "self._kept = table")
        for rule in (asks, does_not_ask)
    )
    assert measured.measured_memory and not unmeasured.measured_memory
    assert measured.digest() == unmeasured.digest()
