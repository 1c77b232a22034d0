"""Outside a lab, rules see what a node holds. A trace in a file has plain data."""

import collections
import dataclasses
import enum
import threading
from collections import Counter, OrderedDict, defaultdict, deque
from typing import Any, NamedTuple

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from labkit import Cluster, LabkitError, Message, Node, Trace, on
from labkit.checkers import Past
from labkit.engine.data import changes
from labkit.engine.data.watcher import Watcher
from labkit.engine.trace import trace as trace_module
from labkit.errors import Unreadable
from labkit.explore import SystemModel, explore, invariant


class Role(enum.Enum):
    FOLLOWER = 1
    LEADER = 2


class Level(enum.IntEnum):
    LOW = 0
    HIGH = 1


@dataclasses.dataclass(frozen=True, order=True)
class Ballot:
    number: Any


@dataclasses.dataclass
class Proposal:
    value: Any


@dataclasses.dataclass(slots=True)
class Slotted:
    value: Any


class Position(NamedTuple):
    index: Any


class Entry(Message):
    value: Any


class Store:
    def __init__(self, value):
        self.value = value


HOLDERS = (Proposal, Slotted, Store)
# Many of these are equal to one another, which must not hide a change from one to another.
SCALARS = st.sampled_from(
    [None, 0, False, 0.0, -0.0, 1, True, 1.0, "1", b"1", 2**70, float("inf"), *Role, *Level]
) | st.one_of(st.dates(), st.timedeltas(), st.integers(), st.floats(allow_nan=False))
KEYS = st.recursive(
    SCALARS,
    lambda keys: st.one_of(
        st.tuples(keys, keys), st.frozensets(keys), *map(keys.map, (Ballot, Position, Entry))
    ),
    max_leaves=3,
)


def containers(values):
    items = st.lists(values, max_size=3)
    mappings = st.dictionaries(KEYS, values, max_size=3)
    return st.one_of(
        items,
        items.map(tuple),
        items.map(deque),
        st.sets(KEYS, max_size=3),
        mappings,
        mappings.map(OrderedDict),
        mappings.map(lambda mapping: defaultdict(list, mapping)),
        st.lists(KEYS, max_size=3).map(Counter),
        *(values.map(kind) for kind in (*HOLDERS, Entry, Ballot, Position)),
    )


VALUES = st.recursive(KEYS | st.just(float("nan")), containers, max_leaves=6)


def parts_of(value):
    """Yield a value and everything in it."""
    yield value
    if isinstance(value, dict):
        inner = value.values()
    elif isinstance(value, list | tuple | deque):
        inner = value
    elif isinstance(value, (*HOLDERS, Entry)):
        inner = [value.value]
    else:
        inner = [value.number] if isinstance(value, Ballot) else []
    for item in inner:
        yield from parts_of(item)


def described(value):
    """Return a value's types and contents as text."""
    name = type(value).__name__
    if isinstance(value, enum.Enum):
        return value.name
    if isinstance(value, Position):
        return f"Position({described(value.index)})"
    if isinstance(value, dict):
        name = "defaultdict" if isinstance(value, defaultdict) else name
        return f"{name}{[(described(key), described(item)) for key, item in value.items()]}"
    if isinstance(value, set | frozenset):
        return f"{name}{sorted(map(described, value))}"
    if isinstance(value, list | tuple | deque):
        return f"{name}{[described(item) for item in value]}"
    if isinstance(value, (*HOLDERS, Entry, Ballot)):
        return f"{name}({described(value.number if name == 'Ballot' else value.value)})"
    return repr(value)


def change_something(attributes, data):
    """Assign, alias or delete an attribute, or change an object at any depth in place."""
    name = data.draw(st.sampled_from("ab"))
    parts = [part for value in attributes.values() for part in parts_of(value)]
    mutable_parts = [part for part in parts if isinstance(part, (list, deque, set, dict, *HOLDERS))]
    action = data.draw(st.sampled_from(["assign", "alias", "delete", "add", "add", "remove"]))
    if action == "delete":
        attributes.pop(name, None)
    elif action == "alias" and parts:
        attributes[name] = parts[data.draw(st.integers(0, len(parts) - 1))]
    elif action == "assign" or not mutable_parts:
        attributes[name] = data.draw(VALUES)
    else:
        part = mutable_parts[data.draw(st.integers(0, len(mutable_parts) - 1))]
        if isinstance(part, HOLDERS):
            part.value = data.draw(VALUES)
        elif action == "remove":
            part.clear()
        elif isinstance(part, dict):
            part[data.draw(st.sampled_from([*part, 1, "1"]))] = data.draw(VALUES)
        elif isinstance(part, set):
            part.add(data.draw(KEYS))
        else:
            part.append(data.draw(VALUES))


@settings(max_examples=150, deadline=None)
@given(st.data())
def test_every_state_is_what_the_node_held_at_that_step(data):
    node = Store(None)
    watcher = Watcher(node)
    own_state = {}
    history = []
    for _ in range(data.draw(st.integers(1, 8))):
        change_something(vars(node), data)
        if (event := watcher.changes()) is not None:
            own_state = changes.updated(dict, own_state, event, "own")
        assert watcher.changes() is None
        expected = {name: described(value) for name, value in vars(node).items()}
        history.append((dict(own_state), expected))

        for name, value in vars(node).items():
            has_value_equality = not any(isinstance(part, Store) for part in parts_of(value))
            if has_value_equality and "nan" not in expected[name]:
                assert own_state[name] == value

    for state, expected in history:
        assert {name: described(value) for name, value in state.items()} == expected


@pytest.mark.parametrize("is_replaced", [False, True])
def test_a_list_that_grows_keeps_its_old_items_under_watch(is_replaced):
    node = Store([{"term": 1}])
    watcher = Watcher(node)
    watcher.changes()

    def grow():
        if is_replaced:
            node.value = node.value.copy()
        node.value.append({"term": 2})

    grow()
    grown = changes.read(watcher.changes(), "own")["value"]
    node.value[0]["term"] = 3
    grow()
    assert changes.read(watcher.changes(), "own")["value"][0] == {"term": 3}
    grow()
    watcher.changes()
    node.value[1]["term"] = 4
    assert changes.read(watcher.changes(), "own")["value"][1] == {"term": 4}
    assert grown == [{"term": 1}, {"term": 2}]


@pytest.mark.parametrize(
    ("first", "equal"), [([1], [True]), ({1}, {1.0}), ({"a": 0}, {"a": False}), ([], ())]
)
def test_a_collection_that_replaces_its_copy_is_watched_in_its_place(first, equal):
    node = Store(first)
    watcher = Watcher(node)
    watcher.changes()
    node.value = first.copy()
    assert watcher.changes() is None
    node.value = equal
    assert described(changes.read(watcher.changes(), "own")["value"]) == described(equal)

    node.value = []
    watcher.changes()
    node.value = []
    assert watcher.changes() is None
    node.value.append(1)
    assert watcher.changes() == {"value": [1]}


def test_a_list_that_contains_itself_still_does_when_it_has_grown():
    node = Store([])
    node.value.append(node.value)
    watcher = Watcher(node)
    watcher.changes()
    node.value.append({})
    grown = changes.read(watcher.changes(), "own")["value"]
    assert grown[0] is grown and len(grown) == 2


def holding(**attributes):
    """Return the trace of a node that boots with these attributes."""

    class Holder(Node):
        def start(self):
            vars(self).update(attributes)

    cluster = Cluster(Holder, size=1)
    cluster.run(0)
    return cluster.trace


def state_of(trace):
    return Past.of(trace).state["n1"]


class Clock:
    def __init__(self):
        self._ticks = 3

    @property
    def ticks(self):
        return self._ticks

    def __eq__(self, other):
        return self.ticks == other.ticks


@pytest.mark.usefixtures("slow")
def test_own_values_keep_their_classes_and_their_identities():
    job = Store("job")
    ring = collections.UserList([1])
    ring.append(ring)
    state = state_of(holding(role=Role.LEADER, clock=Clock(), jobs=[job], current=job, ring=ring))
    assert state["role"] is Role.LEADER
    assert state["clock"] == Clock()
    assert state["current"] is state["jobs"][0] is not job
    assert state["ring"][1] is state["ring"] is not ring


@pytest.mark.parametrize(
    ("name", "read"),
    [
        ("lock", lambda state: state["lock"]),
        ("lock", lambda state: state.get("lock")),
        ("locks", lambda state: state["locks"] == [None]),
        ("locks", lambda state: not state["locks"][0]),
        ("_secret", lambda state: state.get("_secret")),
        ("store.value", lambda state: state["store.value"]),
    ],
)
def test_what_was_not_recorded_raises_only_when_it_is_read(name, read):
    lock = threading.Lock()
    state = state_of(holding(lock=lock, locks=[lock], _secret=1, store=Store(2)))
    assert len(state["locks"]) == 1
    with pytest.raises(Unreadable, match=f"`{name}`"):
        read(state)


def test_a_missing_name_inside_plain_data_is_not_refused():
    trace = holding(store=None)
    trace.form = "plain"
    assert trace.at(0).state["n1"].get("store.value") is None


def test_reading_a_default_does_not_alter_the_trace():
    state = state_of(holding(votes=defaultdict(set), counts=Counter("aa")))
    assert (state["votes"][3], state["counts"]["b"]) == (set(), 0)
    assert state["votes"] == {}


def test_defaults_and_slots_of_a_node_are_read_and_its_properties_are_refused():
    class Tidy(Node):
        __slots__ = ("term",)
        role = "follower"

        @property
        def is_leader(self):
            return False

        def start(self):
            self.term = 1
            self.after(1.0, setattr, self, "role", "leader")

    cluster = Cluster(Tidy, size=1)
    cluster.run(2.0)
    early_state = cluster.trace.at(0.5).state["n1"]
    assert (early_state["role"], early_state["term"]) == ("follower", 1)
    assert cluster.trace.at(1.5).state["n1"]["role"] == "leader"
    with pytest.raises(Unreadable, match="`is_leader`"):
        early_state.get("is_leader")


class Prepare(Message):
    ballot: tuple[int, str]


class Acceptor(Node):
    def start(self):
        self.send(self.id, Prepare((1, self.id)))

    @on(Prepare)
    def prepare(self, msg, sender):
        self.promised = {7: msg.ballot}
        self.disk[7] = msg.ballot
        self.after(0.5, delattr, self, "promised")
        self.every(0.1, self.note, "a trace is archived only if it is long")


@pytest.mark.parametrize("way", ["in memory", "from the archive"])
def test_a_message_an_attribute_and_the_disk_agree(way, monkeypatch):
    if way == "from the archive":
        monkeypatch.setattr(trace_module, "CHUNK_EVENTS", 10)
        monkeypatch.setattr(trace_module, "_CHUNK_VALUES", 10 * trace_module.WIDTH)
        monkeypatch.setattr(trace_module, "TAIL_CHUNKS", 1)
    cluster = Cluster(Acceptor, size=1)
    cluster.run(2.0)
    trace = cluster.trace
    trace_module.compact(trace)

    past = Past.of(trace)
    step = past.steps()[1]
    assert step.message["ballot"] == step.message.fields["ballot"] == (1, "n1")
    assert step.after["promised"] == step.written == past.disk["n1"] == {7: (1, "n1")}
    assert trace.at(0.4).state["n1"] == {"promised": {7: (1, "n1")}}
    assert "promised" not in past.state["n1"]


def test_a_trace_from_a_file_has_plain_data(tmp_path):
    cluster = Cluster(Acceptor, size=1)
    cluster.run(0.4)
    cluster.trace.save(tmp_path / "run.jsonl")
    trace = Trace.open(tmp_path / "run.jsonl")
    assert trace.digest() == cluster.trace.digest()

    step = Past.of(trace).steps()[1]
    assert step.message["ballot"] == step.message.fields["ballot"] == [1, "n1"]
    assert step.after["promised"] == step.written == {"7": [1, "n1"]}


def search(program, rule, model, **options):
    return explore(program, None, [rule], model, workers=1, progress=False, **options)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("strategy", ["nemeses", "exhaustive"])
def test_none_that_becomes_a_dataclass_is_seen(strategy):
    class Decider(Node):
        def start(self):
            self.decided = None
            self.after(0.1, setattr, self, "decided", Proposal(self.id))

    @invariant
    def agreement(moment):
        decided = [state["decided"] for state in moment.state.values() if state["decided"]]
        return all(value == decided[0] for value in decided)

    report = search(Decider, agreement, SystemModel(asynchronous=True), runs=5, strategy=strategy)
    assert report.outcome == "violated"


@pytest.mark.usefixtures("slow")
def test_a_dataclass_that_becomes_none_is_gone():
    class Turns(Node):
        async def start(self):
            self.token = None
            await self.sleep(0.2 * int(self.id[1]) - 0.1)
            self.token = Proposal(self.id)
            await self.sleep(0.1)
            self.token = None

    holders = set()

    @invariant
    def one_holder(moment):
        now = [state["token"].value for state in moment.state.values() if state.get("token")]
        holders.update(now)
        return len(now) <= 1

    assert search(Turns, one_holder, SystemModel(clusters=2), runs=5).outcome == "holds"
    assert holders == {"n1", "n2"}


def test_a_search_names_the_attribute_that_an_invariant_cannot_read():
    class Timed(Node):
        def start(self):
            self.timer = self.after(1.0, self.note, "due")

    with pytest.raises(LabkitError, match=r"is_set failed: `timer` holds .* \(Timer\)"):
        search(Timed, invariant(is_set), SystemModel(), runs=5)


def is_set(moment):
    return all(state["timer"] for state in moment.state.values())
