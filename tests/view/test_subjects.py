"""The watched attribute gives each node its text and colour, and nothing else is guessed."""

from random import Random

import networkx as nx
import pytest

from labkit import Cluster, Node, on
from labkit.protocols.raft import RaftLog
from labkit.protocols.raft.nodes.log import RequestVote
from labkit.view import Replay
from labkit.view.director import HEADLINE, Focus, say, story
from labkit.view.director.colours import TINTS, Palette


def holding(values, *, first=None, drawn=None, topology=None, **attributes) -> Cluster:
    """Run nodes whose attribute `held` is `first`, until each gets its own of the `values`."""

    class Holder(Node):
        def start(self):
            self.held = first
            for name, value in attributes.items():
                setattr(self, name, value)
            self.after(0.01 * int(self.id[1:]), self.take)

        def take(self):
            self.held = values[int(self.id[1:]) - 1]

    Holder.drawn = drawn
    cluster = Cluster(Holder, topology=topology) if topology else Cluster(Holder, size=len(values))
    cluster.run(1.0)
    return cluster


def last_labels(cluster: Cluster, **focus) -> list[tuple[str, str | None]]:
    rows = story(cluster.trace, Focus(**focus))["watched"]
    return [tuple(rows[id][-1][1:3]) if id in rows else ("", None) for id in cluster.ids]


def headlines(cluster: Cluster, **focus) -> list[str]:
    captions = story(cluster.trace, Focus(**focus))["captions"]
    return [say(caption["words"]) for caption in captions if caption.get("weight") == HEADLINE]


@pytest.mark.parametrize("size", [3, 14])
@pytest.mark.parametrize(
    "line", [{"watch": "held"}, {"show": ["held"]}, {"arrows": "held"}, {"watch": "hled"}]
)
def test_an_option_means_the_same_in_a_view_and_in_a_class(line, size):
    values = ["n1"] * size
    in_view = story(holding(values, data={"x": 1}).trace, Focus(**line))
    assert in_view == story(holding(values, drawn=line, data={"x": 1}).trace)
    assert in_view != story(holding(values, data={"x": 1}).trace) or line == {"watch": "held"}


def test_a_view_overrides_the_class():
    cluster = holding([1], drawn={"watch": "held"}, other=5)
    assert last_labels(cluster, watch="other") == [("other 5", None)]
    assert last_labels(cluster, watch=lambda node, state: ("", None)) == [("", None)]
    assert last_labels(cluster, watch=lambda node, state: None) == [("held 1", "tint1")]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("size", [2, 9, 13, 16, 17, 25, 40])
def test_the_watched_value_is_written_at_every_node_that_has_a_name(size):
    cluster = holding(["ready"] * size, drawn={"watch": "held"})
    assert Replay(cluster, at=1.0).first_frame().svg.count("ready</text>") == size


@pytest.mark.parametrize("line", [{"watch": "hled"}, {"show": ["hled"]}, {"arrows": "hled"}])
def test_a_misspelt_name_is_reported_with_the_picture(line):
    [problem] = Replay(holding([1, 2]), **line).player_data()["story"]["problems"]
    assert "'hled'" in problem and "Did you mean 'held'?" in problem


@pytest.mark.parametrize(
    ("values", "first", "colours"),
    [
        (range(8), None, list(TINTS)),
        ([True, False, None, []], None, ["tint1", None, None, None]),
        (["idle", "busy", "busy"], "idle", [None, "tint1", "tint1"]),
        ([0.3333331, 1 / 3, 0.34], None, ["tint1", "tint1", "tint2"]),
        ([{"a": 1, "b": 2}, {"b": 2, "a": 1}], None, ["tint1", "tint1"]),
        (["red", "Yellow", "orange", "white"], "white", ["red", "amber", "tint5", "white"]),
    ],
)
def test_a_value_decides_its_colour(values, first, colours):
    labels = last_labels(holding(values, first=first), watch="held")
    assert [colour for _, colour in labels] == colours


def test_values_share_a_tint_only_while_there_are_more_values_than_tints():
    rng = Random(1)
    palette = Palette()
    values = {}
    tints = {}
    for _ in range(2000):
        node = f"n{rng.randrange(14)}"
        values[node] = str(rng.randrange(13))
        for changed in [node, *palette.hold(node, values[node])]:
            tints[changed] = palette.tint_of(changed)
        value_count = len(set(values.values()))
        assert len({(values[id], tints[id]) for id in values}) == value_count
        assert len(set(tints.values())) == min(value_count, len(TINTS))


@pytest.mark.parametrize(
    ("values", "outcome"),
    [
        ([12.5, 12.500001, 12.499999], "is ≈12.5 at all nodes."),
        ([20003.25, 19999.75, 20003.25], "is ≈20003.3 at n1 and n3. It is ≈19999.8 at n2."),
        (["a", "b", "a"], "is a at n1 and n3. It is b at n2."),
        ([3, 0.5, 9, 4, 7], "ranges from 0.5 to 9."),
        ([3, None, 9, 4, 7], "has 5 different values."),
    ],
)
def test_the_final_values_are_the_outcome(values, outcome):
    assert Replay(holding(values), watch="held").still().outcome == f"In the end, “held” {outcome}"


def test_a_still_circles_the_nodes_that_a_violation_names():
    cluster = holding([1, 2, 3], topology=nx.path_graph(3))
    last = cluster.trace[-1]
    mark = {"seq": last.seq, "time": last.time, "label": "n1 and n3 differ", "kind": "violation"}
    assert Replay(cluster, marks=[mark]).still().svg.count('stroke-width="4"') == 2


def test_changes_of_the_watched_attribute_are_the_headlines():
    assert headlines(holding([0, ["a"]]), watch="held") == [
        "n1's “held” is now 0.",
        "n2's “held” is now ['a'].",
    ]


def test_a_protocols_captions_do_not_hide_the_watched_attribute():
    class Voter(RaftLog):
        def start(self):
            super().start()
            self.has_voted = False

        @on(RequestVote)
        def request_vote(self, msg, sender):
            self.has_voted = True
            return super().request_vote(msg, sender)

    cluster = Cluster(Voter, size=3, seed=1)
    cluster.run(0.4)
    sentences = " ".join(headlines(cluster, watch="has_voted"))
    assert "“has_voted” is now True" in sentences and "becomes leader" in sentences


def test_without_watch_a_card_shows_its_role():
    assert last_labels(holding(["n3"], role="leader", term=1)) == [("leader", "blue")]


def test_only_a_lone_flag_or_a_large_picture_gets_a_subject_unasked():
    assert last_labels(holding([True], first=False)) == [("held: yes", "tint1")]
    assert last_labels(holding([True], first=False, other=1)) == [("", None)]
    assert set(last_labels(holding([5] * 10, topology=nx.path_graph(10), x=1))) == {("5", "tint1")}
