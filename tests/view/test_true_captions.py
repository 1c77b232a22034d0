"""The captions of each protocol are true, with and without faults.

The tests that run the mutants check the mutants' captions.
"""

import pytest

from labkit import Cluster, Message, Node
from labkit.protocols import chandy_lamport
from labkit.protocols.raft import RaftElection
from labkit.view.director import say, story
from labkit.view.director.caption import LABELS_ONLY, Caption
from labkit.view.director.focus import Focus
from labkit.view.director.narrated_steps import Arrivals
from labkit.view.director.pacing import CaptionContext, Pacing
from tests.harness.audit import in_audit
from tests.view.claims import CAPTIONS, REPORTS, false_claims, tell
from tests.view.runs import RaftLike
from tests.view.story_runs import EVERY, SHARED, run

WITH_FAULTS = [name for name in EVERY if name not in SHARED]


@pytest.mark.parametrize("name", EVERY)
def test_a_story_agrees_with_its_trace(name):
    trace = run(name, 1).trace
    captions = tell(trace)
    assert not false_claims(trace, captions)
    templates = {caption["words"][0] for caption in captions}
    assert templates <= {*CAPTIONS, *REPORTS}, "add what it claims to tests/view/claims.py"
    assert len([caption for caption in captions if caption["kind"] == "step"]) >= 2, (
        "a protocol at work gives something to tell"
    )


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("seed", [2, in_audit(7)])
@pytest.mark.parametrize("name", WITH_FAULTS)
def test_a_story_agrees_with_its_trace_under_a_nemesis(name, seed):
    trace = run(name, seed, faulty=True).trace
    assert not false_claims(trace, tell(trace))


def test_a_server_that_is_down_from_the_start_counts_towards_the_majority():
    servers = ["n1", "n2", "n3", "n4"]

    class Server(RaftElection):
        @property
        def peers(self):
            return tuple(id for id in servers if id != self.id)

    cluster = Cluster(nodes=dict.fromkeys(servers, Server) | {"n5": Node, "bystander": Node})
    cluster.crash("n4")
    cluster.crash("bystander")
    cluster.run(1.0)
    reasons = [say(caption["why"]) for caption in tell(cluster.trace) if "why" in caption]
    assert any(reason.startswith("3 of 4 ") for reason in reasons), reasons


def test_a_transfer_that_overtakes_a_marker_is_not_part_of_the_recorded_balance():
    class Quiet(chandy_lamport.Branch):
        def trade(self):
            pass

    cluster = Cluster(Quiet, size=2, latency=0.5)
    cluster.run(0.1)
    cluster.nodes["n1"].begin("first")
    cluster.link(latency=0.1)
    cluster.nodes["n1"].transfer("n2", 30)
    cluster.run(1.0)
    assert cluster.nodes["n2"].recorded == {"n1 first": 100}
    sentences = [say(caption["words"]) for caption in tell(cluster.trace)]
    assert "n2 receives a marker and records its state." in sentences


@pytest.mark.parametrize("name", ["raft log", "heartbeats", "gossip"])
def test_captions_that_report_no_activity_or_no_change_are_true(name):
    trace = run(name, 3).trace
    captions = tell(trace)
    assert not false_claims(trace, captions)
    assert any(caption["kind"] in ("quiet", "same") for caption in captions)


def test_a_gap_in_which_messages_are_sent_in_vain_is_not_called_empty():
    class Ping(Message):
        pass

    class Caller(Node):
        async def start(self):
            while True:
                self.broadcast(Ping())
                await self.sleep(0.3)

    cluster = Cluster(Caller, size=2, seed=1)
    cluster.link(loss=1.0)
    cluster.run(20.0)
    captions = tell(cluster.trace)
    assert not false_claims(cluster.trace, captions)
    assert any(caption["words"][0] == "Nothing changes for {}." for caption in captions)


@pytest.mark.parametrize("changing_step", range(4, 12))
def test_a_long_gap_that_is_split_at_a_change_does_not_deny_it(changing_step):
    pacing = Pacing(Arrivals(), {}, start=0.0)
    times = [1.0 + step // 2 for step in range(20)]  # two steps in each instant
    for step, time in enumerate(times):
        pacing.add(Caption(("",), weight=LABELS_ONLY), CaptionContext(time))
        if step == changing_step:
            pacing.last_change = time
    gaps = [*pacing.captions, *pacing.tail(12.0)]
    assert len(gaps) > 1
    (gap,) = (gap for gap in gaps if gap["from"] < times[changing_step] < gap["to"])
    assert gap["words"][0] == "Time advances by {}."


@pytest.mark.parametrize("seconds", range(3, 12))
@pytest.mark.parametrize("size", [2, 20])
def test_a_split_leaves_no_tiny_gap(size, seconds):
    class Clock(Node):
        def start(self):
            self.ticks = 0
            self.every(1.0, self.tick)

        def tick(self):
            self.ticks += 1

    cluster = Cluster(Clock, size=size, seed=1)
    cluster.run(seconds)
    cluster.crash("n1")
    cluster.run(2.0)
    gaps = [caption for caption in tell(cluster.trace) if caption["kind"] in ("quiet", "same")]
    assert min(gap["to"] - gap["from"] for gap in gaps) > 0.001


@pytest.mark.parametrize(
    "faults",
    [
        (lambda cluster: cluster.crash("n1"), lambda cluster: cluster.restart("n1")),
        (lambda cluster: cluster.partition({"n1"}, {"n2"}), Cluster.heal),
        (lambda cluster: cluster.pause("n1"), lambda cluster: cluster.resume("n1")),
    ],
)
def test_a_gap_does_not_deny_faults_whose_captions_have_become_tedious(faults):
    class Idle(Node):
        pass

    cluster = Cluster(Idle, size=2, seed=1)
    for fault in 30 * faults:
        cluster.run(1.0)
        fault(cluster)
    lengths = {"quiet": [], "same": []}
    for caption in tell(cluster.trace):
        lengths.get(caption["kind"], []).append(caption["to"] - caption["from"])
    assert max(lengths["quiet"]) < 1.5 < max(lengths["same"])


def test_a_gap_does_not_deny_a_fault_of_which_the_author_says_nothing():
    class Idle(Node):
        pass

    cluster = Cluster(Idle, size=2, seed=1)
    for node in ("n1", "n2"):
        cluster.run(5.0)
        cluster.crash(node)
    cluster.run(5.0)
    captions = story(cluster.trace, Focus(says={"crash": "A server crashes."}))["captions"]
    assert say(captions[-1]["words"]) == "Time advances by 10 s."


@pytest.mark.parametrize(
    ("ends", "one_way", "direction"),
    [
        (("n1", "n2"), False, "between n1 and n2"),
        (("n1", "n2"), True, "from n1 to n2"),
        (("n1",), False, "between n1 and all others"),
        (("n1",), True, "from n1 to all others"),
    ],
)
def test_the_caption_of_a_cut_link_names_the_directions_that_are_cut(ends, one_way, direction):
    cluster = Cluster(Node, size=3, seed=1)
    cluster.run(1.0)
    cluster.link(*ends, cut=True, one_way=one_way)
    cluster.run(1.0)
    sentences = [say(caption["words"]) for caption in tell(cluster.trace)]
    assert f"The network blocks all messages {direction}." in sentences


@pytest.mark.parametrize("first_index", [0, 1])
def test_a_commit_is_told_also_if_it_flags_the_entry_or_counts_from_zero(first_index):
    class Leader(RaftLike):
        def start(self):
            self.role = "leader"
            self.log = [{"term": 1, "command": "a", "committed": False}]
            self.commit_index = first_index - 1
            self.after(0.1, self.commit_entry)

        def commit_entry(self):
            self.log[0]["committed"] = True
            self.commit_index = first_index

    cluster = Cluster(Leader, size=1)
    cluster.run(0.2)
    assert "a is committed." in [say(caption["words"]) for caption in tell(cluster.trace)]
