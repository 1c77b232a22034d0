"""A node class can declare how it is drawn, and the trace keeps that declaration."""

import pytest

from labkit import Cluster, Node
from labkit.engine.trace.trace import Trace
from labkit.view import Replay
from labkit.view.director import story
from labkit.view.scene import moment


class Keeper(Node):
    drawn = {"watch": "epoch", "role": "rank", "show": ["journal"]}

    def start(self):
        self.rank = "leader" if self.id == "n1" else "follower"
        self.epoch = 3
        self.waiting = [1, 2]
        self.journal = ["a", "b"]


def drawing(value):
    return type("Odd", (Node,), {"drawn": value})


@pytest.mark.usefixtures("slow")
def test_drawn_is_saved_with_the_trace(tmp_path):
    cluster = Cluster(nodes={"n1": Keeper, "n2": drawing({})})
    cluster.run(0.1)
    cluster.trace.save(tmp_path / "run.jsonl")
    for trace in (
        cluster.trace,
        Trace.from_document(cluster.trace.document()),
        Trace.open(tmp_path / "run.jsonl"),
    ):
        assert trace.header()["drawn"] == {"n1": Keeper.drawn}
    plain = Cluster(Node, size=1)
    assert "drawn" not in plain.trace.header()


def test_drawn_does_not_change_the_run():
    undrawn = type("Keeper", (Keeper,), {"drawn": {}})
    digests = set()
    for program in (Keeper, undrawn):
        cluster = Cluster(program, size=2, seed=1)
        cluster.run(0.1)
        digests.add(cluster.trace.digest())
    assert len(digests) == 1


def test_the_still_picture_respects_drawn():
    cluster = Cluster(Keeper, size=2)
    cluster.run(0.1)
    assert [node.look for node in moment(cluster.trace.document(), time=0.1).nodes] == [
        "leader",
        "member",
    ]
    assert "epoch 3" in Replay(cluster.trace, at=0.1).first_frame().svg


@pytest.mark.parametrize(
    ("entry", "notice"),
    [
        (
            {"wacth": "x"},
            'Odd.drawn["wacth"] is ignored: there is no such key. Did you mean "watch"',
        ),
        ({"label": "epoch"}, 'Remove it, or use "watch"'),
        ({3: "epoch"}, "no such key"),
        ({"role": "_x"}, "one public attribute"),
        ({"show": "journal"}, "a list of up to 4 names"),
        ({"arrows": print}, "or a list of such names"),
        ({"says": {"epoch": "{} {} {}"}}, "at most two placeholders"),
        ({"says": {"epoch": "{node} moves on."}}, "at most two placeholders"),
    ],
)
def test_an_invalid_entry_gets_a_notice_and_the_others_still_apply(entry, notice):
    cluster = Cluster(type("Odd", (Keeper,), {"drawn": {"watch": "epoch"} | entry}), size=2)
    cluster.run(0.1)
    result = story(cluster.trace.document())
    [problem] = result["problems"]
    assert notice in problem
    assert result["watched"]["n2"][-1][1] == "epoch 3"
