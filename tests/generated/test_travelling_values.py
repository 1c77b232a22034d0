"""A value is treated alike in a `Cluster`, under the referee, and over TCP with a real disk."""

import sys
import tempfile
import types
import typing
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from functools import partial
from itertools import batched
from pathlib import Path
from typing import Any

import msgspec
import pytest
from hypothesis import HealthCheck, Phase, given, settings
from hypothesis import strategies as st

from labkit import Cluster, LabkitError, Message, Trace
from labkit.engine.data import definition, records
from labkit.engine.data.sending import by_value
from labkit.engine.data.values import copy, plain
from labkit.explore.scenarios.requests import request
from labkit.grade.judging.remote_cluster import builder
from labkit.grade.sandboxing.processes import Child
from labkit.grade.sandboxing.sandbox import Sandbox
from labkit.transport import TcpCluster
from labkit.transport.files import FileStore
from tests.generated import values
from tests.generated.values import PRELUDE, Case
from tests.harness.audit import in_audit

# Starting a sandbox costs more than trying a value, so each program tries many.
CASES_PER_PROGRAM = 25

# Every entry of the generator's tables, so that none depends on being drawn.
EACH_KIND_OF_DATA = [
    *values.KEYS,
    *values.OTHER_DATA,
    *(
        holder.holding(inner)
        for holder in values.HOLDERS + values.HOLDERS_OF_KEYS
        for inner in (Case("int", "1"), Case("Any", "(Level.LOW, frozendict(a=1))"))
    ),
]
EACH_KIND = [*EACH_KIND_OF_DATA, *values.NON_DATA, *values.BORDERLINE]

# n1 takes each of `CASES` to every place. Both nodes note what they observe.
COURIER = """
import contextlib
from labkit import LabkitError, Node, Signed, on

class Untyped(Signed):
    item: Any

TYPED = [
    msgspec.defstruct(f"Typed{index}", [("item", hint)], bases=(Signed,))
    for index, (hint, _) in enumerate(CASES)
]

class Courier(Node):
    async def start(self):
        self._seen = []
        self._is_done = False
        for item in self.disk.items():
            self.observe(describe(item))
        if self.id == "n1" and not self.disk:
            for index, (_, value) in enumerate(CASES):
                await self.carry(index, value)
        self._is_done = True

    async def carry(self, index, value):
        self.value = value
        await self.sleep(0)
        with self.noting_refusal():
            self.disk[f"value {index}"] = value
            assert contents(self.disk[f"value {index}"]) == contents(value), index
            self.disk[f"message {index}"] = TYPED[index](value)
        with self.noting_refusal():
            self.disk[value] = "first"
            self.disk[value] = "second"
        for kind in (TYPED[index], Untyped):
            with self.noting_refusal():
                reply = await self.call("n2", self.sign(kind(value)), timeout=30.0)
                assert self.verify(reply)
                assert contents(reply.item) == contents(value), index
                self.observe(describe(reply))

    @on(Untyped, *TYPED)
    def echo(self, msg, sender):
        assert self.verify(msg)
        self.observe(describe(msg))
        return msg

    def observe(self, text):
        self._seen.append(text)
        self.note(text)

    @contextlib.contextmanager
    def noting_refusal(self):
        try:
            yield
        except LabkitError as error:
            self.observe(type(error).__name__)
"""


@contextmanager
def notebook(source: str) -> Iterator[dict[str, Any]]:
    """Run the source as a notebook's cell, and provide its namespace."""
    module = types.ModuleType("__main__")
    with pytest.MonkeyPatch.context() as patch:
        patch.setitem(sys.modules, "__main__", module)
        exec(source, vars(module))
        yield vars(module)


def run_couriers(build: Callable[..., Cluster], **options: Any) -> Cluster:
    cluster = build(size=2, seed=1, **options)
    cluster.link(bandwidth=1e6)  # The times in the trace then depend on the sizes of messages.
    cluster.run(10.0)
    cluster.restart("n1")
    return cluster


def run_couriers_over_tcp(courier: Any, folder: Path) -> Trace:
    with TcpCluster(courier, size=2, seed=1) as cluster:
        machine = cluster.network.machines["n1"]
        with closing(FileStore(folder, "n1")) as machine.store:
            assert cluster.run(until=lambda _: getattr(cluster.nodes["n1"], "_is_done", False))
            cluster.crash("n1")
        with closing(FileStore(folder, "n1")) as machine.store:
            cluster.restart("n1")
            assert cluster.run(until=lambda _: getattr(cluster.nodes["n1"], "_is_done", False))
    return cluster.trace


def assert_same_trace(first: Trace, second: Trace) -> None:
    for first_event, second_event in zip(first, second, strict=True):
        assert plain(first_event) == plain(second_event)
    assert first.digest() == second.digest()


def assert_same_values(first: Trace, second: Trace) -> None:
    kinds = ("send", "state", "disk", "note", "drop")
    for event, other in zip(first.select(*kinds), second.select(*kinds), strict=True):
        assert (event.kind, event.node, plain(event.data)) == (
            other.kind,
            other.node,
            plain(other.data),
        )


def assert_treated_alike(cases: list[Case], sandbox: Sandbox, tmp_path: Path) -> None:
    folder = Path(tempfile.mkdtemp(dir=tmp_path))
    pairs = ", ".join(f"({case.hint}, {case.value})" for case in cases)
    source = f"{PRELUDE}\nCASES = [{pairs}]\n{COURIER}"
    with notebook(source) as names:
        simulated = run_couriers(partial(Cluster, names["Courier"]))
        untraced = run_couriers(partial(Cluster, names["Courier"]), trace=False)
        over_tcp = run_couriers_over_tcp(names["Courier"], folder / "disk")
    with Child([("cell", source)], ["Courier"], sandbox) as child:
        refereed = run_couriers(builder(child)).trace

    assert not list(simulated.trace.select("error"))
    for id in ("n1", "n2"):
        assert untraced.nodes[id]._seen == simulated.nodes[id]._seen
    assert_same_trace(refereed, simulated.trace)
    assert_same_values(over_tcp, simulated.trace)
    for trace in (simulated.trace, refereed, over_tcp):
        trace.save(folder / "trace.jsonl")
        assert_same_trace(Trace.open(folder / "trace.jsonl"), trace)


@pytest.mark.parametrize("programs", [6, in_audit(300)])
def test_generated_values_are_treated_alike(programs: int, sandbox: Sandbox, tmp_path: Path):
    # Shrinking would take minutes, and the first event that differs shows the value anyway.
    @settings(
        max_examples=programs,
        derandomize=True,
        phases=[Phase.generate],
        suppress_health_check=list(HealthCheck),
    )
    @given(
        st.lists(
            values.cases(), min_size=CASES_PER_PROGRAM, max_size=CASES_PER_PROGRAM, unique=True
        )
    )
    def compare(cases: list[Case]) -> None:
        assert_treated_alike(cases, sandbox, tmp_path)

    compare()


def test_each_kind_of_value_is_treated_alike(sandbox: Sandbox, tmp_path: Path):
    # The referee allows a program only so many classes.
    for cases in batched(EACH_KIND, 100, strict=False):
        assert_treated_alike(list(cases), sandbox, tmp_path)


def test_equal_keys_and_many_flags_are_treated_alike(sandbox: Sandbox, tmp_path: Path):
    expressions = ["Level.LOW", "1", "Job(1, [2])", "Job(1, [3])", "Level.LOW"]
    expressions.append("[Access(bits) for bits in range(1024)]")
    assert_treated_alike([Case("Any", value) for value in expressions], sandbox, tmp_path)


def descendants(kind: type) -> set[type]:
    children = set(kind.__subclasses__())
    return children.union(*map(descendants, children))


def test_the_generator_has_every_type_that_a_message_accepts():
    with notebook(PRELUDE) as names:
        classes = {type(eval(case.value, names)) for case in EACH_KIND_OF_DATA}
        declared = set()
        for case in EACH_KIND:
            with suppress(TypeError):  # msgspec does not know every type that labkit does.
                declared.add(type(msgspec.inspect.type_info(eval(case.hint, names))))

    assert classes >= {*definition.SCALARS, *definition.COLLECTIONS, *records.TEXT_TYPES}
    assert set(map(definition.shape_of, classes)) == set(typing.get_args(definition.Shape))
    known_to_msgspec = {
        kind for kind in descendants(msgspec.inspect.Type) if not kind.__subclasses__()
    }
    # `Metadata` only wraps a type that has a description for a JSON schema.
    assert known_to_msgspec - declared <= {msgspec.inspect.Metadata}


def message_of(hint: str, value: Any, names: dict[str, Any]) -> Any:
    return msgspec.defstruct("Carrier", [("item", eval(hint, names))], bases=(Message,))(value)


def assert_accepted(case: Case, names: dict[str, Any]) -> None:
    value = eval(case.value, names)
    stored = copy(value)
    typed = by_value(message_of(case.hint, value, names)).item
    untyped = by_value(message_of("Any", value, names)).item
    contents = names["contents"]
    assert contents(stored) == contents(typed) == contents(value)
    assert plain(stored) == plain(value)
    assert names["describe"](untyped) == names["describe"](stored)


def assert_refused(case: Case, names: dict[str, Any]) -> None:
    value = eval(case.value, names)
    with pytest.raises(LabkitError):
        copy(value)
        pytest.fail(f"a disk has accepted {case.value}")
    for hint in (case.hint, "Any"):
        with pytest.raises(LabkitError):
            by_value(message_of(hint, value, names))
            pytest.fail(f"a field of type {hint} has accepted {case.value}")


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("examples", [150, in_audit(5_000)])
@pytest.mark.parametrize(
    ("check", "listed", "generated"),
    [
        pytest.param(assert_accepted, EACH_KIND_OF_DATA, values.data, id="data"),
        pytest.param(assert_refused, values.NON_DATA, values.non_data, id="non-data"),
    ],
)
def test_exactly_data_is_accepted(check, listed, generated, examples):
    with notebook(PRELUDE) as names:
        for case in listed:
            check(case, names)

        @settings(max_examples=examples, derandomize=True)
        @given(generated)
        def check_generated(case: Case) -> None:
            check(case, names)

        check_generated()


def test_a_lone_surrogate_reaches_the_referee_as_a_question_mark(sandbox: Sandbox):
    source = "import labkit\nclass Odd(labkit.Node):\n def start(self): self.text = chr(0xD800)"
    with Child([("cell", source)], ["Odd"], sandbox) as child:
        cluster = builder(child)(size=1)
        cluster.run(1.0)
    assert cluster.trace.at(1.0).state["n1"] == {"text": "?"}


SERVER = """
from labkit import Node, on

class Ask(Message):
    raw: bytes
    pair: tuple[int, str]
    deadline: float = math.inf
    role: Role = Role.LEADER
    ballots: dict[Ballot, int] = msgspec.field(default_factory=lambda: {Ballot(1, "n1"): 2})
    voters: frozenset[int] = frozenset({7, 15, 23})

class Server(Node):
    @on(Ask)
    def ask(self, msg, sender):
        self.seen = describe(msg)
        return msg
"""


def test_a_clients_request_and_its_defaults_arrive_alike_everywhere(sandbox: Sandbox):
    def ask(cluster: Cluster) -> Trace:
        cluster.client("c1").call("n1", request(cluster, "Ask", raw=b"x", pair=(1, "a")))
        return cluster.trace

    source = PRELUDE + SERVER
    with Child([("cell", source)], ["Server"], sandbox) as child, notebook(source) as names:
        child.load()
        assert_same_trace(ask(builder(child)(size=1)), ask(Cluster(names["Server"], size=1)))
