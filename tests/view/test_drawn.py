"""A node class can declare how it is drawn, and the trace keeps that declaration."""

import pytest

from labkit import Cluster, Node
from labkit.cluster.membership import DRAWN
from labkit.engine.trace.trace import Trace
from labkit.errors import LabkitError
from labkit.view import Replay
from labkit.view.scene import moment
from tests.harness.frontend import run_with_frontend


class Keeper(Node):
    drawn = {"label": "epoch", "badge": "waiting", "role": "rank", "log": "journal"}

    def start(self):
        self.rank = "leader" if self.id == "n1" else "follower"
        self.epoch = 3
        self.waiting = [1, 2]
        self.journal = ["a", "b"]


def drawing(value):
    return type("Odd", (Node,), {"drawn": value})


@pytest.mark.usefixtures("nodejs")
def test_python_and_the_frontend_know_the_same_keys_of_drawn(tmp_path):
    script = """
    import { CONVENTIONAL_NAMES } from "./frontend/data/gather.js";
    console.log(...Object.keys(CONVENTIONAL_NAMES));
    """
    frontend_keys = run_with_frontend(script, tmp_path).split()
    picture_keys = {"arrows", "label", "badge", "part", "role", "term"}
    log_keys = {"log", "commit", "applied", "discarded"}
    caption_keys = {"vote", "promised", "accepted", "value", "chosen", "queue", "active"}
    assert set(DRAWN) == {*picture_keys, *log_keys, *caption_keys, *frontend_keys}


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
    assert "leader" in Replay(cluster.trace, at=0.1).first_frame().svg


@pytest.mark.parametrize(
    ("value", "message"),
    [
        (
            {"lable": "x"},
            r"Odd.drawn has the unknown key 'lable'. Did you mean 'label'\? "
            r"The valid keys are label, badge",
        ),
        ({"label": "_x"}, "use the name of a public attribute"),
        ({"label": 3}, "use the name of a public attribute"),
        (["label"], "must be a dict such as"),
    ],
)
def test_an_invalid_drawn_is_refused_when_the_cluster_is_created(value, message):
    with pytest.raises(LabkitError, match=message):
        Cluster(drawing(value), size=2)
