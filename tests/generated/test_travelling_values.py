"""A value is treated alike in a notebook, by the referee, in a trace's file and on a real disk."""

import sys
import types
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any

import msgspec
import pytest
from hypothesis import HealthCheck, Phase, assume, example, given, settings
from hypothesis import strategies as st

from labkit import Cluster, Trace
from labkit.engine.data.sending import by_value
from labkit.engine.data.values import copy, plain
from labkit.explore.scenarios.requests import request
from labkit.grade.judging.remote_cluster import builder
from labkit.grade.sandboxing.processes import Child
from labkit.grade.sandboxing.sandbox import Sandbox
from labkit.transport import storage_codec
from tests.generated.values import PRELUDE, data, values
from tests.harness.audit import in_audit

# Starting a sandbox costs more than trying a value, so each program tries many.
VALUES_PER_PROGRAM = 20

# n1 takes each of `VALUES` to every place, and both nodes keep what they observe in `seen`.
COURIER = """
import contextlib
from labkit import LabkitError, Node, Signed, on

def common_type(items):
    types = {exact_type(item) for item in items}
    return types.pop() if len(types) == 1 else typing.Any

def exact_type(value):
    kind = type(value)
    if kind in (list, set, frozenset):
        return kind[common_type(value)]
    if kind is tuple:
        return tuple[tuple(map(exact_type, value))]
    if isinstance(value, dict):
        return dict[common_type(value), common_type(value.values())]
    if kind in (Box, Frozen, Entry):
        return kind[exact_type(value.item)]
    return kind

class Untyped(Signed):
    item: typing.Any

TYPED = [
    msgspec.defstruct(f"Typed{index}", [("item", exact_type(value))], bases=(Signed,))
    for index, value in enumerate(VALUES)
]

class Courier(Node):
    async def start(self):
        self.seen = [describe(item) for item in self.disk.items()]
        if self.id != "n1" or self.disk:
            return
        for index, value in enumerate(VALUES):
            self.value = value
            with self.noting_refusal():
                self.disk[f"value {index}"] = value
                self.disk[f"message {index}"] = TYPED[index](value)
            with self.noting_refusal():
                self.disk[value] = "first"
                self.disk[value] = "second"
            for kind in (TYPED[index], Untyped):
                with self.noting_refusal():
                    reply = await self.call("n2", self.sign(kind(value)), timeout=1.0)
                    assert self.verify(reply)
                    self.seen.append(describe(reply))

    @on(Untyped, *TYPED)
    def echo(self, msg, sender):
        assert self.verify(msg)
        self.seen.append(describe(msg))
        return msg

    @contextlib.contextmanager
    def noting_refusal(self):
        try:
            yield
        except LabkitError as error:
            self.seen.append(type(error).__name__)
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


def assert_same_trace(first: Trace, second: Trace) -> None:
    for first_event, second_event in zip(first, second, strict=True):
        assert plain(first_event) == plain(second_event)
    assert first.digest() == second.digest()


@pytest.mark.parametrize("programs", [20, in_audit(300)])
def test_a_value_is_treated_alike_everywhere(programs: int, sandbox: Sandbox, tmp_path: Path):
    # Shrinking would take minutes, and the first event that differs shows the value anyway.
    @settings(
        max_examples=programs,
        derandomize=True,
        phases=[Phase.explicit, Phase.generate],
        suppress_health_check=list(HealthCheck),
    )
    @given(st.lists(values, min_size=VALUES_PER_PROGRAM, max_size=VALUES_PER_PROGRAM, unique=True))
    @example(["Used.YES", "Mode.IDLE", "{Phase.PREPARE: 1}", "{7, 15, 23}", "[1, 2]"])
    @example(["Level.LOW", "1", "Job(1, [2])", "Job(1, [3])", "Level.LOW"])  # equal keys
    @example(["[Access(bits) for bits in range(1024)]", "Role.LEADER", "Lock.Role.LEADER"])
    @example(["{Entry((1, 2))}", "{Frozen(1): 1, 2: 3}", "{Waiter(1), Waiter(1)}"])
    @example(["collections.defaultdict(Box)", "Mode.BOTTOM", "collections.Counter('aab')"])
    def compare(expressions: list[str]) -> None:
        source = f"{PRELUDE}\nVALUES = [{', '.join(expressions)}]\n{COURIER}"
        with notebook(source) as names:
            in_notebook = run_couriers(partial(Cluster, names["Courier"]))
            untraced = run_couriers(partial(Cluster, names["Courier"]), trace=False)
        assert not list(in_notebook.trace.select("error"))
        for id in ("n1", "n2"):
            assert untraced.nodes[id].seen == in_notebook.nodes[id].seen

        with Child([("cell", source)], ["Courier"], sandbox) as child:
            assert_same_trace(run_couriers(builder(child)).trace, in_notebook.trace)

        in_notebook.trace.save(tmp_path / "trace.jsonl")
        assert_same_trace(Trace.open(tmp_path / "trace.jsonl"), in_notebook.trace)

    compare()


@pytest.mark.usefixtures("slow")
@settings(derandomize=True)
@given(data)
def test_simulated_and_real_disks_return_the_data_that_was_stored(expression: str):
    # A real disk finds a class by its name.
    with notebook(f"{PRELUDE}\nglobals()['a stage'] = Stage") as names:
        value = eval(expression, names)
        stored = copy(value)
        encoded = msgspec.msgpack.encode(storage_codec.pack(stored))
        from_file = copy(storage_codec.unpack(msgspec.msgpack.decode(encoded)))
    assert plain(stored) == plain(value)
    assert stored == value or "Waiter" in expression  # A waiter equals only itself.
    assert names["describe"](from_file) == names["describe"](stored)


@pytest.mark.usefixtures("slow")
@settings(derandomize=True)
@given(data)
def test_an_untyped_field_delivers_what_a_disk_would_return(expression: str):
    # A message has no larger integers, and a set of waiters does not equal its copy.
    assume(not any(part in expression for part in (str(2**64), str(2**100), "Waiter")))
    with notebook(PRELUDE) as names:
        message = eval(f"Entry({expression})", names)
        assert names["describe"](by_value(message)) == names["describe"](copy(message))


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
