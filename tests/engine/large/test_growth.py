"""A step adds what it has changed to the trace, and a run that records too much is stopped."""

import gc
import inspect
import itertools
import json
import sys
from collections import OrderedDict, deque
from dataclasses import dataclass, replace

import msgspec
import pytest

from bench import growth_loads
from labkit import BudgetExceeded, Cluster, Node, Trace, on
from labkit.checkers import Past
from labkit.engine.data.large import limit
from labkit.engine.data.large.lazy import Lazy
from labkit.engine.data.large.patch import Patch
from labkit.engine.trace.run_hash import run_hash
from labkit.errors import Unreadable
from labkit.explore import SystemModel, explore
from labkit.grade.judging.remote_cluster import builder
from labkit.grade.sandboxing.processes import Child
from labkit.protocols.sessions import Put
from tests.harness.patches import force_patches

pytestmark = pytest.mark.usefixtures("slow")


@dataclass(frozen=True)
class State:
    term: int
    log: tuple


def ticking(start, change):
    """Return a node whose attribute `data` begins as `start()`, and changes every second."""

    class Ticking(Node):
        def start(self):
            self._count = 0
            self.data = start()
            self.every(1.0, self.tick)

        def tick(self):
            self._count += 1
            change(self, self._count)

    return Ticking


def assign(make):
    return lambda node, number: setattr(node, "data", make(node.data, number))


def touch(node, number):
    node.data[number] = None
    node.data.move_to_end(number // 2 + 1)


def rewrite_records(node, number):
    log = node.disk.get("log", [])
    node.disk["log"] = [*log[number % 2 :], {"number": number, "tags": ["a"]}, {"number": -number}]


def rewrite_state(node, number):
    node._log = [*getattr(node, "_log", []), {"number": number}]
    node.disk["state"] = (number, None, node._log)


def post_to_room(node, number):
    room = f"room {number * 7 % 4}"
    node.data[room] = [*node.data.pop(room, []), {"text": f"message {number}"}]


def post_and_sort(node, number):
    node.data.setdefault(f"room {number * 7 % 4}", []).append({"number": number})
    node.data = dict(sorted(node.data.items(), key=lambda room: -room[1][-1]["number"]))


def share_table(node, number):
    node.data.add(f"k{number}", number)
    node.tables = [node.data]


PROGRAMS = {
    "latest room last": ticking(dict, post_to_room),
    "latest room first": ticking(dict, post_and_sort),
    "shared object": ticking(growth_loads.Table, share_table),
    "tuple": ticking(tuple, assign(lambda log, number: (*log, (number, "x")))),
    "frozen": ticking(
        lambda: State(0, ()),
        assign(lambda state, n: replace(state, term=n, log=(*state.log, f"line {n}"))),
    ),
    "sorted dict": ticking(
        dict, assign(lambda rows, n: dict(sorted((rows | {str(n * 7919 % 9973): n}).items())))
    ),
    "copied records": ticking(
        list, assign(lambda rows, n: [*map(dict, rows[n % 2 :]), {"n": n}, {"n": -n}])
    ),
    "set of tuples": ticking(set, assign(lambda items, number: items | {(number, "n1")})),
    "newest first": ticking(deque, lambda node, number: node.data.appendleft([number, "x"])),
    "least recently used": ticking(OrderedDict, touch),
    "text": ticking(str, assign(lambda text, number: f"{text}line {number}\n")),
    "records on the disk": ticking(list, rewrite_records),
    "tuple on the disk": ticking(list, rewrite_state),
}


def bytes_in(trace):
    sizes = {}
    pending = [values for _, values in trace.raw()]
    while pending:
        value = pending.pop()
        if id(value) not in sizes and not isinstance(value, type):
            sizes[id(value)] = sys.getsizeof(value)
            pending += gc.get_referents(value)
            if isinstance(value, Patch):  # The garbage collector does not look into one.
                pending += msgspec.structs.astuple(value)
    return sum(sizes.values())


def last_line_lengths(trace, path):
    trace.save(path)
    return [len(line) for line in path.read_bytes().splitlines()[-100:]]


@pytest.mark.parametrize("shape", growth_loads.SHAPES)
def test_a_write_to_a_large_store_adds_a_short_line_to_the_file(shape, tmp_path):
    trace = growth_loads.run(shape, 450).trace
    assert max(last_line_lengths(trace, tmp_path / "run.jsonl")) < 400


@pytest.mark.parametrize("shape", PROGRAMS)
def test_a_step_adds_little_to_the_memory_and_to_the_file(shape, tmp_path):
    cluster = Cluster(PROGRAMS[shape], size=1)
    cluster.run(350)
    before = bytes_in(cluster.trace)
    cluster.run(50)
    # A whole version takes at least 8 bytes for each of its 400 items, in each of two forms.
    assert (bytes_in(cluster.trace) - before) / 50 < 4_000
    assert max(last_line_lengths(cluster.trace, tmp_path / "run.jsonl")) < 400


def test_a_value_that_was_large_is_soon_patched_again_after_a_restart():
    cluster = Cluster(PROGRAMS["tuple"], size=1)
    cluster.run(400)
    cluster.restart("n1")
    cluster.run(70)
    *_, event = cluster.trace.select("state")
    assert isinstance(event.data, Lazy)


def test_a_rule_that_changes_an_outer_collection_spoils_no_other_version(tmp_path):
    cluster = growth_loads.run("object", 400)
    trace = cluster.trace
    events = list(trace.select("state", node="n1"))[1:]
    for count, event in enumerate(events, 1):
        for rows in (event.data["data.rows"], trace.after(event.seq).state["n1"]["data"].rows):
            assert type(rows) is dict
            assert len(rows) == count
            rows.clear()

    cluster.client("c1").call("n1", growth_loads.request("object", 400))
    assert len(trace.at(cluster.now).state["n1"]["data"].rows) == 401
    trace.save(tmp_path / "run.jsonl")
    opened = Trace.open(tmp_path / "run.jsonl")
    assert len(opened.at(cluster.now).state["n1"]["data.rows"]) == 401


@dataclass(eq=False)
class Unhashable:
    log: list
    __hash__ = None


def test_an_object_that_equals_only_itself_equals_another_reading_of_it():
    def grow(node, number):
        node.data.log.append(f"entry {number}")
        node.disk["data"] = node.data

    cluster = Cluster(ticking(lambda: Unhashable([]), grow), size=1)
    cluster.run(400)
    state = cluster.trace.at(350).state["n1"]
    copied = dict(state)
    assert all(cluster.trace.at(time).state["n1"] != copied for time in range(340, 350))
    assert isinstance(state, Lazy)
    assert state == copied


def test_a_large_value_shows_what_rules_cannot_read_as_a_whole_one_does(monkeypatch):
    class Waiting(Node):
        def start(self):
            self.waiting = {}

        @on(Put)
        def put(self, msg, sender):
            later = self.waiting[msg.key] = self.later()
            return later

    def digest():
        cluster = Cluster(Waiting, size=1)
        for number in range(30):
            cluster.client(f"c{number}").invoke("n1", Put(f"k{number}", number))
        cluster.run(1)
        return cluster.trace.digest()

    expected = digest()
    force_patches(monkeypatch)
    assert digest() == expected


def test_a_rule_can_copy_the_attributes_of_a_node_that_has_a_timer():
    state = growth_loads.run("raft", 150).trace.at(100).state["n1"]
    assert "election_timer" in state
    assert len({**state}["log"]) == 151
    with pytest.raises(Unreadable, match="election_timer"):
        state["election_timer"]


def test_a_rule_that_changes_a_written_list_does_not_change_the_later_writes():
    cluster = Cluster(ticking(list, write_all), size=1)
    for _ in range(300):
        cluster.run(1)
        if cluster.now % 64 < 3:
            Past.of(cluster.trace).disk["n1"]["log"].reverse()
    assert cluster.nodes["n1"].disk["log"] == list(range(1, 301))


@pytest.mark.parametrize("count", [1, 20, 300, 3_000])
def test_an_interrupted_reading_spoils_no_version(count):
    trace = growth_loads.run("list", 400).trace
    lines = itertools.count()

    def interrupt(frame, event, argument):
        if "large" in frame.f_code.co_filename and next(lines) == count:
            raise KeyboardInterrupt
        return interrupt

    *_, last = events = list(trace.select("state", node="n1"))
    sys.settrace(interrupt)
    try:
        with pytest.raises(KeyboardInterrupt):
            last.data["data"]
    finally:
        sys.settrace(None)
    log = [[f"k{number}", number] for number in range(400)]
    assert all(event.data["data"] == log[:length] for length, event in [*enumerate(events)][::-1])


def write_all(node, number):
    node.data.append(number)
    node.disk["log"] = node.data


@dataclass(frozen=True)
class Block:
    number: int
    parent: object


def change_a_third(counters, number):
    return [count + (index % 3 == number % 3) for index, count in enumerate(counters)]


@pytest.mark.parametrize(
    "program",
    [
        ticking(lambda: None, assign(lambda head, number: Block(number, head))),
        ticking(lambda: list(range(600)), assign(change_a_third)),
    ],
)
def test_a_value_of_which_much_changes_is_recorded_whole(program):
    cluster = Cluster(program, size=1)
    cluster.run(250)
    assert not any(isinstance(event.data, Lazy) for event in cluster.trace)
    assert run_hash(cluster.trace) != cluster.trace.digest()


def test_the_hash_of_a_run_leaves_out_the_order_of_keys_as_its_digest_does():
    def trace_of(order, value=1):
        cluster = Cluster(
            ticking(dict, assign(lambda _, n: dict.fromkeys(order(n), value))), size=1
        )
        cluster.run(50)
        return cluster.trace

    ascending = trace_of(range)
    descending = trace_of(lambda count: reversed(range(count)))
    assert ascending.digest() == descending.digest()
    assert run_hash(ascending) == run_hash(descending) != run_hash(trace_of(range, value=True))


def scramble(node, number):
    node.data = [(item * 31 + number) % 1009 for item in range(500)]


def fill_and_flush(node, number):
    node.data = list(range(number, number + 1_000)) if number % 2 else []


def scramble_disk(node, number):
    node.disk["table"] = [(item * 31 + number) % 1009 for item in range(500)]


@pytest.fixture
def low_limit(monkeypatch):
    monkeypatch.setattr(limit, "MAX_RECORDED_VALUES", 20_000)


@pytest.mark.usefixtures("low_limit")
@pytest.mark.parametrize(
    ("change", "name"),
    [
        (scramble, "the attribute `data` of n1"),
        (fill_and_flush, "the attribute `data` of n1"),
        (scramble_disk, "the key `table` on the disk of n1"),
    ],
)
def test_a_run_that_records_too_much_stops_and_names_the_largest_value(change, name):
    cluster = Cluster(ticking(list, change), size=1)
    with pytest.raises(BudgetExceeded, match=name):
        cluster.run(1_000)
    assert cluster.now < 200
    assert not list(cluster.trace.select("error", "crash"))
    assert json.dumps(cluster.trace.at(cluster.now).shown)

    with pytest.raises(BudgetExceeded, match=name):
        cluster.run(1_000)
    Cluster(ticking(list, change), size=1, trace=False).run(300)


@pytest.mark.usefixtures("low_limit")
def test_a_search_stops_with_the_same_error_and_reports_no_violation():
    with pytest.raises(BudgetExceeded, match="the attribute `data` of n1"):
        model = SystemModel(clusters=1)
        explore(ticking(list, scramble), lambda s: s.wait(300), [], model, runs=1, workers=1)


@pytest.mark.usefixtures("low_limit")
def test_the_referee_stops_with_the_same_error(sandbox):
    source = f"""
from labkit import Node
{inspect.getsource(scramble)}
class Scrambler(Node):
    def start(self):
        self.every(1.0, lambda: scramble(self, int(self.now)))
"""
    with Child([("answer", source)], ["Scrambler"], sandbox) as child:
        cluster = builder(child)(size=1)
        with pytest.raises(BudgetExceeded, match="the attribute `data` of n1"):
            cluster.run(200)


@pytest.mark.usefixtures("low_limit")
def test_events_and_small_values_do_not_count_towards_the_limit():
    cluster = Cluster(ticking(list, assign(lambda _, number: [number] * 20)), size=1)
    cluster.run(3_000)
    assert cluster.now == 3_000
