"""Without any drawing code, the cards show what the replicas hold and where they disagree."""

import enum
import re
from dataclasses import dataclass, field, replace

import pytest

from labkit import Cluster, LabkitError, Message, Node, on
from labkit.checkers import Evidence, Violation
from labkit.protocols.multi_paxos import MultiPaxos
from labkit.protocols.sessions import Put
from labkit.view import Replay
from labkit.view.director import Director, Focus, Records, story, tables, transcript
from labkit.view.director.drawing_rows import elements_after
from labkit.view.layout.cards import line_of_tables
from labkit.view.layout.inventory import demand_of
from labkit.view.pictures.panels import summary
from tests.harness.plans import plan_problems
from tests.view.protocol_runs import divergent_logs
from tests.view.runs import RaftLike


class Write(Message):
    key: str
    value: int


class Store(Node):
    def start(self):
        self.data = {}
        self.writes = 0

    @on(Write)
    def write(self, msg, sender):
        self.data[msg.key] = msg.value
        self.writes += 1
        return msg


class DiskStore(Node):
    @on(Write)
    def write(self, msg, sender):
        self.disk[msg.key] = msg.value
        return msg


class WriteThroughStore(Store):
    @on(Write)
    def write(self, msg, sender):
        self.disk[msg.key] = msg.value
        return super().write(msg, sender)


@dataclass
class Helper:
    seen: set[str] = field(default_factory=lambda: {"a"})
    count: int = 0


def booted(base=Node, **attributes) -> Cluster:
    class Holder(base):
        def start(self):
            vars(self).update(attributes)

    cluster = Cluster(Holder, size=2)
    cluster.run(0.1)
    return cluster


def diverged(program: type[Node] = Store) -> Cluster:
    cluster = Cluster(program, size=2)
    writes = [("n1", "x", 1), ("n2", "y", 2), ("n2", "x", 3), ("n1", "y", 2), ("n1", "z", 4)]
    for node, key, value in writes:
        cluster.client("ann").call(node, Write(key, value))
    return cluster


def last_elements(cluster: Cluster, node: str = "n1", **options) -> list[dict]:
    rows = story(cluster.trace.document(), Focus(**options))["drawings"]
    return elements_after(rows, len(cluster.trace)).get(node, [])


def texts(row: dict) -> dict:
    return {cell["head"]: cell.get("text") for cell in row["cells"]}


def name_of(row: dict) -> str:
    return row.get("title") or "".join(row["name"])


def words(svg: str) -> list[str]:
    return re.findall(r">([^<>]+)</text>", svg)


@pytest.mark.parametrize(
    ("attributes", "expected"),
    [
        (
            {"seen": set(), "n": 1, "acks": {"n2", "n1"}, "stamp": None},
            {
                "seen": {},
                "n": {"n": "1"},
                "acks": {"n1": "✓", "n2": "✓"},
                "stamp": {"stamp": "None"},
            },
        ),
        ({"a": ["p", "q"], "b": (1, "n1")}, {"a": {0: "p", 1: "q"}, "b": {"b": "1, n1"}}),
        ({"role": "head", "term": 2, "room": "hall"}, {"room": {"room": "hall"}}),
        ({"role": 1, "term": "fall"}, {"role": {"role": "1"}, "term": {"term": "fall"}}),
        ({"h": Helper()}, {"h.seen": {"a": "✓"}, "h.count": {"h.count": "0"}}),
        ({"a": {3: Exception(), 4: "<GONE>"}}, {"a": {"3": "✓", "4": "<GONE>"}}),
        ({"a": {"x": {"version": 2, "value": "v"}}}, {"a": {"x": "v @ 2"}}),
        ({"a": {"x": ((2, "n1"), "v")}}, {"a": {"x": "(2, n1), v"}}),
    ],
)
def test_a_card_shows_every_public_attribute_in_the_order_of_assignment(attributes, expected):
    rows = [row for row in last_elements(booted(**attributes)) if row["kind"] == "cells"]
    assert [(name_of(row), texts(row)) for row in rows] == list(expected.items())


def test_a_collection_without_items_says_so_and_none_is_not_called_empty():
    class Collector(Node):
        def start(self):
            self.data = {}
            self.acks = [] if self.id == "n1" else None

    cluster = Cluster(Collector, size=2)
    cluster.run(0.1)
    shown = words(Replay(cluster, at=0.1).first_frame().svg)
    assert [word for word in shown if word in ("empty", "None")] == [*["empty"] * 3, "None"]


def test_nodes_that_are_squeezed_into_discs_count_their_attributes():
    cluster = Cluster(Store, size=12)
    for number in range(6):
        cluster.client(f"c{number}").call(cluster.ids[number], Write("x", number))
    replay = Replay(cluster, at=cluster.now)
    assert words(replay.first_frame().svg).count("+2") == 12


@pytest.mark.parametrize(
    ("declared", "names"),
    [
        ({}, ["queue", "busy", "limit", "queue"]),
        ({"show": []}, ["queue"]),
        ({"show": ["limit"]}, ["limit"]),
    ],
)
def test_a_narrators_drawing_hides_no_attribute_unless_the_class_says_so(declared, names):
    class Order(Message):
        number: int

    class Server(Node):
        drawn = declared | {"protocol": "load_balancing"}

        def start(self):
            self.queue = 2
            self.busy = True
            self.limit = 5

        @on(Order)
        def order(self, msg, sender):
            self.queue += 1

    cluster = Cluster(Server, size=2)
    cluster.client("ann").invoke("n1", Order(1))
    cluster.run(0.1)
    assert list(map(name_of, last_elements(cluster))) == names


def test_the_disk_follows_the_attributes():
    rows = last_elements(diverged(WriteThroughStore))
    assert list(map(name_of, rows)) == ["data", "writes", "disk"]


def crowded(size: int = 3, **declared) -> Cluster:
    """Each node has more attributes than fit: five settings, and then twenty counters."""

    class Crowded(Node):
        drawn = declared

        def start(self):
            vars(self).update({f"limit{number}": 9 for number in range(5)})
            self.count(0)
            self.after(0.05, self.count, 1)

        def count(self, value):
            vars(self).update({f"count{number}": value for number in range(20)})

    cluster = Cluster(Crowded, size=size)
    cluster.run(0.1)
    return cluster


@pytest.mark.parametrize("size", [1, 3, 5, 9, 12])
def test_constants_are_left_out_first_and_then_the_last_attributes_and_a_note_counts_them(size):
    replay = Replay(crowded(size), at=0.1)
    shown = words(replay.first_frame().svg)
    names = list(dict.fromkeys(word for word in shown if word.startswith(("limit", "count"))))
    counters = [name for name in names if name.startswith("count")]
    assert counters
    assert counters == [f"count{number}" for number in range(len(counters))]
    if len(counters) < 20:  # A setting is narrower, so one may fit into the rest of a line.
        assert len(names) <= len(counters) + 1
    assert shown.count(f"+{25 - len(names)}") == (size if len(names) < 25 else 0)
    assert plan_problems(replay.run_data().story["plan"]) == []


def test_a_card_with_height_to_spare_continues_on_further_lines():
    shown = words(Replay(crowded(size=1), at=0.1).first_frame().svg)
    assert {"count0", "count19", "limit4"} <= set(shown)


@pytest.mark.parametrize("max_width", range(150, 600, 50))
def test_neither_a_collection_nor_its_empty_columns_displace_a_single_value(max_width):
    rows = last_elements(booted(a=[0] * 5, b=[0] * 5, c=[0] * 5, total=0))
    demands = {
        name_of(row): replace(demand_of(row, is_live=True), has_changed=True) for row in rows
    }
    line = line_of_tables(demands, max_width, height=28)
    assert "total" in [region["slot"] for region in line.regions]
    assert line.width <= max_width


@pytest.mark.parametrize("max_width", range(300, 600, 50))
def test_a_constant_collection_hides_no_item_of_one_that_has_changed(max_width):
    links, routes = last_elements(booted(links=[0] * 5, routes=["n2, 1"] * 5))
    demands = {
        "links": demand_of(links, is_live=False),
        "routes": replace(demand_of(routes, is_live=False), has_changed=True),
    }
    regions = line_of_tables(demands, max_width, height=28).regions
    assert [region["columns"] for region in regions if region["slot"] == "routes"] == [5]


def test_the_parts_of_an_object_are_none_on_a_node_that_has_none_yet():
    @dataclass
    class Job:
        number: int

    class Worker(Node):
        def start(self):
            self.job = None
            if self.id == "n1":
                self.after(0.01, self.begin)

        def begin(self):
            self.job = Job(7)

    cluster = Cluster(Worker, size=2)
    cluster.run(0.1)
    assert list(map(texts, last_elements(cluster, "n2"))) == [{"job.number": "None"}]


@pytest.mark.parametrize("declared", [{}, {"show": ["count0"]}])
def test_attributes_that_a_violation_cites_are_never_left_out(declared):
    cluster = crowded(**declared)
    cited = {"limit4", "count19"}
    evidence = [Evidence(text="It is wrong", seq=0, attribute=name) for name in cited]
    cluster.trace.marks.append(Violation("wrong", evidence=evidence, time=0.1).mark(0))
    replay = Replay(cluster, at=0.1)
    assert cited <= set(words(replay.first_frame().svg))
    card, _ = summary(replay.run_data(), "n1")
    assert cited <= set(words(card.shapes))


def test_a_still_marks_only_the_latest_change():
    marked_cell = r'<rect[^>]*stroke="#f2c94c"[^>]*>.*?>([^<>]+)</text>'
    cluster = diverged()
    for picture in (Replay(cluster).still(), Replay(cluster, at=cluster.now).first_frame()):
        assert re.findall(marked_cell, picture.svg) == ["4", "3"]  # z, and the count of writes


@pytest.mark.parametrize("options", [{"columns": ("ann", "n*")}, {"pictograms": {"n*": "store"}}])
def test_arranging_the_nodes_keeps_their_tables(options):
    assert last_elements(diverged(), **options) == last_elements(diverged())


@pytest.mark.parametrize("program", [Store, DiskStore])
def test_replicas_share_their_columns_and_only_disagreement_has_a_colour(program):
    cluster = diverged(program)
    first, second = (last_elements(cluster, node)[0] for node in cluster.ids)
    assert first["cells"] == [
        {"head": "x", "text": "1", "colour": "tint1"},
        {"head": "y", "text": "2"},
        {"head": "z", "text": "4"},
    ]
    assert second["cells"] == [
        {"head": "x", "text": "3", "colour": "tint2"},
        {"head": "y", "text": "2"},
        {"head": "z", "gap": True},
    ]


@pytest.mark.parametrize(
    ("program", "kept"),
    [(Store, [None] * 3), (DiskStore, ["1", "2", "4"]), (WriteThroughStore, ["1", "2", "4"])],
)
def test_a_crash_leaves_what_is_on_the_disk(program, kept):
    cluster = diverged(program)
    cluster.crash("n1")
    row, *_ = last_elements(cluster)
    assert list(texts(row).values()) == kept


def test_a_write_to_a_large_store_comes_into_view_and_formats_only_its_column(monkeypatch):
    class Large(Store):
        def start(self):
            super().start()
            self.data = {f"k{number}": 0 for number in range(300)}

    cluster = Cluster(Large, size=3)
    cluster.run(0.1)
    cluster.client("ann").call("n2", Write("k299", 1))
    director = Director(cluster.trace)
    director.since()
    formatted = []

    def cell_text(value):
        formatted.append(value)
        return str(value)

    monkeypatch.setattr(tables, "cell_text", cell_text)
    cluster.client("ann").call("n1", Write("k7", 1))
    row, *_ = elements_after(director.since()["drawings"], len(cluster.trace))["n3"]
    assert row["cells"][row["order"][0]]["head"] == "k7"
    assert row["count"] == 300
    assert formatted == ["k7", 1, 0, 1, 0]  # the column of k7, and that of `writes`


@pytest.mark.parametrize(
    ("options", "kinds"),
    [
        ({"watch": "writes"}, ["cells"]),
        ({"watch": lambda node, state: None}, []),
        ({"show": []}, []),
        ({"watch": "writes", "show": ["writes", "data"]}, ["cells", "cells"]),
        ({"show": ["data"], "draw": lambda node, state: [Records(["a"])]}, ["records"]),
    ],
)
def test_an_authors_choice_replaces_the_default(options, kinds):
    assert [element["kind"] for element in last_elements(diverged(), **options)] == kinds


@pytest.mark.parametrize("show", ["data", [3], True, ["data"] * 5])
def test_a_malformed_show_is_refused(show):
    with pytest.raises(LabkitError, match="it must be a list of up to 4 names"):
        Replay(diverged(), show=show)


def test_records_that_differ_only_in_a_hidden_field_state_their_whole_values():
    class Versioned(Node):
        def start(self):
            self.data = {"x": {"value": "a " * 20, "writer": self.id}}

    cluster = Cluster(Versioned, size=2)
    cluster.run(0.1)
    [cell] = last_elements(cluster, "n2")[0]["cells"]
    assert cell["text"].endswith("… (writer='n2')")
    assert "n2" in cell["whole"]


@pytest.mark.parametrize(("count", "is_whole"), [(1, True), (2, True), (4, False)])
def test_long_records_take_the_room_of_empty_columns_but_hide_no_other_record(count, is_whole):
    record = {"name": "Ann Smith", "city": "Amsterdam", "age": 31}
    row, *_ = last_elements(booted(users=dict.fromkeys(range(count), record)))
    demand = demand_of(row, is_live=True)
    line = line_of_tables({"cells 1": demand}, max_width=500, height=28)
    [region] = line.regions
    _, _, width, _ = region["box"]
    assert line.width <= 500
    assert region["columns"] == count
    assert (width / count > demand.item_width) == is_whole


def test_a_caption_has_room_for_the_values_of_a_record():
    class Directory(Store):
        @on(Write)
        def write(self, msg, sender):
            self.data[msg.key] = {"name": "Ann Smith", "city": "Amsterdam"}
            return msg

    assert "Amsterdam" in transcript(diverged(Directory).trace)


def test_a_still_draws_the_tables_and_describes_them():
    still = Replay(diverged()).still()
    assert still.svg.count(">data</text>") == 2
    assert "data: x: 3, y: 2" in still.alt


@pytest.mark.usefixtures("slow")
def test_raft_logs_keep_their_no_ops_and_disagree_by_term():
    document = divergent_logs()
    elements = elements_after(story(document)["drawings"], len(document["events"]["kind"]))
    sixth_cells = [log["cells"][5] for log, _ in elements.values()]
    assert {
        (cell["head"], cell["text"], cell["colour"], "tentative" in cell) for cell in sixth_cells
    } == {(6, "x=10", "tint1", True), (6, "–", "tint3", False)}
    assert not any(votes["voters"] for _, votes in elements.values())


def test_a_log_tells_discarded_applied_committed_and_stored_entries_apart():
    log = [(1, "b"), (1, "c"), (2, "d")]
    row, *_ = last_elements(booted(RaftLike, log=log, discarded=1, last_applied=2, commit_index=3))
    assert row["commit"] == 3
    assert row["cells"] == [
        {"head": 1, "discarded": True},
        {"head": 2, "text": "b", "term": 1, "colour": "tint1", "applied": True},
        {"head": 3, "text": "c", "term": 1, "colour": "tint1", "applied": False},
        {"head": 4, "text": "d", "term": 2, "colour": "tint2", "tentative": True},
    ]


def test_a_log_that_is_all_discarded_does_not_look_empty():
    row, *_ = last_elements(booted(RaftLike, log=[], discarded=2, commit_index=2))
    assert row["cells"] == [{"head": 1, "discarded": True}, {"head": 2, "discarded": True}]


@pytest.mark.parametrize(
    ("log", "commit_index", "index"), [([(1, "a")], -1, 0), ([(0, None), (1, "a")], 0, 1)]
)
def test_a_log_has_the_indices_that_its_program_uses(log, commit_index, index):
    row, *_ = last_elements(booted(RaftLike, log=log, commit_index=commit_index))
    assert [cell["head"] for cell in row["cells"] if "tentative" in cell] == [index]


@pytest.mark.parametrize(("next_index", "indices"), [(2, [0, 1]), (3, [1, 2])])
def test_a_leaders_next_index_shows_whether_its_placeholder_counts(next_index, indices):
    log = [(0, None), (1, "a")]
    cluster = booted(
        RaftLike, log=log, commit_index=0, role="leader", next_index={"n2": next_index}
    )
    row, *_ = last_elements(cluster)
    assert list(texts(row)) == indices


def test_multi_paxos_shows_an_accepted_entry_beyond_the_chosen_ones():
    cluster = Cluster(MultiPaxos, size=3, seed=1)
    cluster.run(1.0)
    [leader] = [node for node in cluster.nodes.values() if node.role == "leader"]
    cluster.client("ann").invoke(leader.id, Put("x", 7))
    cluster.run(until=lambda cluster: bool(leader.accepted))
    row, *_ = last_elements(cluster, leader.id)
    assert row["cells"] == [{"head": 1, "text": "x=7", "tentative": True}]


@pytest.mark.parametrize(
    ("options", "choice"),
    [({"show": "x"}, "a list"), ({"shows": []}, "requests, ring")],
)
def test_a_new_view_with_requests_lists_the_choices_for_a_bad_option(options, choice):
    with pytest.raises(LabkitError, match=choice):
        Cluster(Store, size=2).view(requests=[Write("x", 1)], **options)


@pytest.mark.parametrize(
    ("attributes", "cited", "heads"),
    [
        ({"a": set(range(40))}, "", ["5", "4", "6"]),
        ({"a": {}, "store": {}, "b": dict.fromkeys(range(40), 0)}, "b", ["5", "4", "6"]),
        ({"a": [0] * 40}, "a", [5, 4, 6]),
        ({"log": [(1, "a")] * 40, "commit_index": 0}, "log", [6, 5, 7]),
    ],
)
def test_the_keys_that_a_violation_cites_are_the_last_to_go(attributes, cited, heads):
    cluster = booted(RaftLike, **attributes, other=list(range(40)))
    evidence = [Evidence(text="It is wrong", seq=0, attribute=cited, key=key) for key in (5, 4, 6)]
    cluster.trace.marks.append(Violation("wrong", evidence=evidence).mark(0))
    rows = last_elements(cluster)
    demands = {f"cells {number}": demand_of(row) for number, row in enumerate(rows)}
    region = line_of_tables(demands, max_width=270, height=28).regions[0]
    row = dict(zip(demands, rows, strict=True))[region["slot"]]
    shown = [row["cells"][position]["head"] for position in row["order"][: region["columns"]]]
    assert shown[:3] == heads


def test_a_scalar_can_disagree_only_if_the_nodes_copy_it():
    class Thermostat(Node):
        def start(self):
            self.target = 0
            self.number = 0

        @on(Write)
        def write(self, msg, sender):
            self.target = msg.value
            self.number += 1
            if self.id == "n1":
                self.send("n2", msg)

    cluster = Cluster(Thermostat, size=3)
    cluster.client("ann").invoke("n1", Write("hall", 18))
    cluster.run(0.1)
    assert colours(cluster, "target") == ["tint6", "tint6", None]
    assert colours(cluster, "number") == [None, None, None]


def colours(cluster: Cluster, name: str) -> list[str | None]:
    """Return how each node's first cell of an attribute is marked."""
    rows = [row for id in cluster.ids for row in last_elements(cluster, id) if name_of(row) == name]
    return ["gap" if "gap" in row["cells"][0] else row["cells"][0].get("colour") for row in rows]


def test_a_word_keeps_its_tint_unless_all_nodes_booted_with_it():
    class Lock(Node):
        def start(self):
            self.state = "idle"

        @on(Write)
        def write(self, msg, sender):
            self.state = msg.key
            return msg

    cluster = Cluster(Lock, size=3)
    for node, state in [("n1", "waiting"), ("n1", "inside"), ("n2", "waiting")]:
        cluster.client("ann").call(node, Write(state, 0))
    assert colours(cluster, "state") == ["tint5", "tint6", None]


def test_items_about_nodes_can_disagree_only_if_the_nodes_copy_them():
    class Gossiper(Node):
        def start(self):
            self.counts = {}
            self.heard = {}
            if self.id == "n1":
                self.after(0.01, self.tell)

        def tell(self):
            self.counts["n1"] = 7
            self.send("n2", Write("n1", 7))

        @on(Write)
        def write(self, msg, sender):
            self.counts[msg.key] = msg.value
            self.heard[sender] = self.now

    cluster = Cluster(Gossiper, size=3)
    cluster.run(0.1)
    assert colours(cluster, "counts") == [None, None, "gap"]
    assert colours(cluster, "heard") == [None, None, None]


def test_nodes_with_different_items_list_their_own_until_one_is_shared():
    cluster = Cluster(Store, size=2)
    ann = cluster.client("ann")
    for node, key in [("n1", "a"), ("n1", "b"), ("n2", "c"), ("n2", "d")]:
        ann.call(node, Write(key, 1))
    data, _ = last_elements(cluster, "n2")
    assert data["cells"] == [{"head": "", "text": "c: 1"}, {"head": "", "text": "d: 1"}]

    ann.call("n2", Write("a", 1))
    data, _ = last_elements(cluster, "n2")
    assert texts(data) == {"a": "1", "b": None, "c": "1", "d": "1"}


@pytest.mark.parametrize("container", [list, set])
def test_each_node_keeps_its_own_latest_item_in_view(container):
    class Printer(Node):
        def start(self):
            self.jobs = container(f"{self.id}-{n}" for n in range(2 if self.id == "n1" else 40))

    cluster = Cluster(Printer, size=2)
    cluster.run(0.1)
    (row,) = last_elements(cluster, "n1")
    assert row["cells"][row["order"][0]] == {"head": "", "text": "n1-1"}


def test_an_election_in_a_learners_own_words_gets_a_winner_and_no_false_count():
    Role = enum.Enum("Role", "FOLLOWER CANDIDATE LEADER")

    class Elector(RaftLike):
        async def start(self):
            self.role = Role.FOLLOWER
            self.term = 1
            await self.sleep(0.1)
            if self.id == "n1":
                self.role = Role.CANDIDATE
                await self.call("n2", Write("leader", 1), timeout=1.0)
                self.support = 2
                await self.sleep(0.1)
                self.role = Role.LEADER

        @on(Write)
        def agree(self, msg, sender):
            return msg

    cluster = Cluster(Elector, size=3)
    cluster.run(0.19)
    elements = elements_after(story(cluster.trace)["drawings"], len(cluster.trace))["n1"]
    (tally,) = (element for element in elements if element["kind"] == "tally")
    assert tally["voters"] == []

    cluster.run(1.0)
    assert "not a majority" not in transcript(cluster.trace)
    assert "n1 becomes leader" in transcript(cluster.trace)
