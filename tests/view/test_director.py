"""The director: how a run becomes captions, for programs that it knows and for those that it has
never seen.
"""

from itertools import pairwise

import pytest

from labkit import Cluster, Message, Node, on
from labkit.protocols.raft import Raft as Changeable
from labkit.protocols.raft import RaftLog
from labkit.protocols.sessions import Put
from labkit.view.director import Director, Focus, say, story, transcript
from labkit.view.director.drawing_rows import elements_after
from tests.protocols.nodes import paxos
from tests.view import election
from tests.view.runs import RaftLike
from tests.view.story_runs import EVERY, leader, run


class Ping(Message):
    n: int


class Player(Node):
    """A program for which there is no narrator."""

    def start(self):
        self.rallies = 0
        if self.id == "n1":
            self.send("n2", Ping(n=1))

    @on(Ping)
    def ping(self, msg, sender):
        self.rallies += 1
        if msg.n < 40:
            self.send(sender, Ping(n=msg.n + 1))


class Talker(Player):
    drawn = {"says": {"rallies": "{} has won {} rallies."}}


class Noting(Player):
    def start(self):
        super().start()
        self.after(0.5, self.note, "the game is over")


def sentences(cluster: Cluster) -> list[str]:
    return [
        f"{say(caption['words'])} {say(caption.get('why', ()))}".strip()
        for caption in story(cluster.trace)["captions"]
    ]


class Villager(Node):
    """An unknown program, with an attribute that some protocols' narrators call minor."""

    def start(self):
        self.heard = False
        self.after(0.1, setattr, self, "heard", True)


def played(program: type[Node], seconds: float = 1.0) -> Cluster:
    cluster = Cluster(program, size=2, seed=1)
    cluster.run(seconds)
    return cluster


def elections(seed: int) -> Cluster:
    """A Raft run with two elections, a write and a crash."""
    cluster = Cluster(RaftLog, size=5, seed=seed)
    cluster.run(0.6)
    first = leader(cluster)
    cluster.client("c1").call(first, Put(key="x", value=7, serial=1))
    cluster.run(0.2)
    cluster.crash(first)
    cluster.run(0.6)
    return cluster


def test_attributes_that_are_minor_in_one_protocol_are_captioned_in_other_programs():
    assert any("“heard” is now True." in sentence for sentence in sentences(played(Villager)))


def test_an_unknown_program_gets_captions_for_its_attribute_changes():
    assert "n2 receives Ping 1 from n1. Its variable “rallies” is now 1." in sentences(
        played(Player)
    )


def test_a_change_in_a_nested_dictionary_is_captioned_by_its_entry():
    class Lender(Node):
        def start(self):
            self.leases = {"x": {"cache1": 1}}
            self.after(0.2, self.grant)
            self.after(0.6, self.expire)

        def grant(self):
            self.leases["x"]["cache2"] = 2

        def expire(self):
            del self.leases["x"]["cache1"]

    cluster = Cluster(Lender, size=1)
    cluster.run(1.0)
    text = " ".join(sentences(cluster))
    assert "It stores 2 in leases[x][cache2]." in text
    assert "It removes cache1 from leases[x]." in text


def test_the_changes_in_a_long_dictionary_are_counted():
    class Lender(Node):
        def start(self):
            self.leases = {f"cache{number}": 1 for number in range(5)}
            self.after(0.2, self.renew)
            self.after(0.6, self.expire)

        def renew(self):
            self.leases.update(cache3=2, cache4=2)

        def expire(self):
            del self.leases["cache2"]
            self.after(0.2, self.revoke)

        def revoke(self):
            del self.leases["cache0"], self.leases["cache1"]

    cluster = Cluster(Lender, size=1)
    cluster.run(1.0)
    text = " ".join(sentences(cluster))
    assert "It stores 2 entries in “leases”." in text
    assert "It removes cache2 from “leases”." in text
    assert "It removes 2 entries from “leases”." in text


def test_a_missing_reply_is_captioned_only_if_the_request_needs_one():
    class Say(Message):
        text: str

    class Said(Say):
        pass

    class Member(Node):
        drawn = {"protocol": "causal_delivery"}

        def start(self):
            self.shown = []

        @on(Say, Said)
        def typed(self, msg, sender):
            self.shown.append(msg)

        @on(Ping)
        def ignore(self, msg, sender):
            pass

    cluster = Cluster(Member, size=1)
    cluster.run(0.1)
    cluster.client("ann").invoke("n1", Say(text="Hi"), timeout=0.1)
    cluster.client("bob").invoke("n1", Ping(n=1), timeout=0.5)
    cluster.run(1.0)
    text = " ".join(sentences(cluster))
    assert "ann receives no reply" not in text
    assert "bob receives no reply" in text


@pytest.mark.parametrize(
    ("name", "fields", "count"),
    [("snapshots", {"snapshot": "n1/1"}, 0), ("Chang and Roberts", {"number": 7}, 1)],
)
def test_a_client_is_not_captioned_as_a_node_of_the_protocol(name, fields, count):
    class Ask(Message):
        __annotations__ = {field: type(value) for field, value in fields.items()}

    cluster = run(name, 1)
    cluster.client("ann").invoke("n2", Ask(**fields), timeout=1.0)
    cluster.run(0.0001)
    about_ann = [sentence for sentence in sentences(cluster) if sentence.startswith("ann")]
    assert [sentence.startswith("ann sends Ask") for sentence in about_ann] == [True] * count


@pytest.mark.usefixtures("slow")
def test_a_program_can_define_its_own_caption_templates():
    assert "n2 has won 1 rallies." in sentences(played(Talker))
    assert "n1: the game is over. n1's timer “note” expires." in sentences(played(Noting))


def test_the_caption_of_a_wakeup_names_the_message_that_it_sends():
    class Sleeper(Node):
        async def start(self):
            self.rounds = 0
            if self.id == "n1":
                await self.sleep(0.1)
                self.rounds += 1
                self.broadcast(Ping(n=1))

        @on(Ping)
        def ignore(self, msg, sender):
            pass

    cluster = Cluster(Sleeper, size=3)
    cluster.run(1.0)
    assert "n1 sends Ping 1 to n2 and n3." in " ".join(sentences(cluster))


def test_a_learners_raft_gets_the_captions_of_the_reference_raft():
    cluster = Cluster(election.Raft, size=5, seed=5)
    cluster.run(0.6)
    text = " ".join(sentences(cluster))
    assert (
        "stands for election." in text
        and "needs one more vote to win." in text
        and "becomes leader in term 1." in text
    )


def test_a_program_that_counts_epochs_is_not_told_in_terms():
    class Appointed(RaftLike):
        def start(self):
            self.role = "follower"
            self.epoch = 1
            self.after(0.1, self.lead)

        def lead(self):
            self.role = "leader"
            self.epoch = 2

    cluster = Cluster(Appointed, size=1)
    cluster.run(0.2)
    assert "n1 becomes leader in epoch 2." in " ".join(sentences(cluster))


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("name", EVERY)
def test_the_story_is_the_same_live_and_from_a_document(name):
    cluster = run(name, 2)
    whole = story(cluster.trace)
    assert story(cluster.trace.document()) == whole


@pytest.mark.usefixtures("slow")
def test_incremental_updates_add_up_to_the_whole_story():
    cluster = Cluster(RaftLog, size=5, seed=4)
    director = Director(cluster.trace)
    page = []
    for tick in range(60):
        cluster.run(0.025)
        if tick == 30:
            cluster.crash(leader(cluster))
        new = director.since(len(page))
        page[new["start"] :] = new["captions"]
    assert page == story(cluster.trace)["captions"]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("name", ["raft log", "load balancing", "bakery"])
def test_captions_cover_the_run_without_gaps_or_overlaps(name):
    trace = run(name, 1).trace
    captions = story(trace)["captions"]
    assert captions[0]["from"] == 0.0 and captions[-1]["to"] == pytest.approx(trace.now)
    assert all(one["to"] == other["from"] for one, other in pairwise(captions))
    assert all(caption["from"] < caption["to"] for caption in captions)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("seed", [1, 4, 7])
def test_two_elections_a_write_and_a_crash_move_for_twenty_seconds(seed):
    trace = elections(seed).trace
    captions = story(trace)["captions"]
    assert sum(caption["seconds"] for caption in captions) <= 20
    assert all(
        caption["hold"] >= 1.2 for caption in captions if caption["kind"] in ("step", "fault")
    )
    sent = {event.id: event.time for event in trace.select("send")}
    arrived = {event.id: event.time for event in trace.select("deliver")}
    votes = [
        id
        for caption in captions
        for id, label in caption.get("messages", ())
        if label.startswith("yes,")
    ]
    assert len(votes) >= 4
    for id in votes:
        shown = sum(
            caption["seconds"]
            * max(0.0, min(arrived[id], caption["to"]) - max(sent[id], caption["from"]))
            / (caption["to"] - caption["from"])
            for caption in captions
        )
        assert shown >= 0.79


def test_an_election_is_a_chapter_that_ends_with_its_winner():
    cluster = elections(4)
    text = transcript(cluster.trace)
    assert (
        "\nn4 is elected\n" in text
        and "\nx = 7 is committed\n" in text
        and "\nn4 crashes\n" in text
    )


def test_a_violation_is_the_last_caption_of_a_run_that_stops_there():
    cluster = elections(4)
    cluster.trace.mark(len(cluster.trace) - 1, "n1 and n3 lead term 2")
    last = story(cluster.trace)["captions"][-1]
    assert last["kind"] == "violation" and say(last["words"]) == "n1 and n3 lead term 2"


def tallies_of(node: str, told: dict) -> list[tuple[list[str], int]]:
    """Return the voters and the quorum of each tally that is drawn at a node, in order."""
    return [
        (element["voters"], element["needed"])
        for _, subject, content in told["drawings"]
        if subject == node
        for element in content
        if element and element["kind"] == "tally" and "title" in element
    ]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("says", [{}, {"role": "{node} is {role}."}])
def test_a_candidates_votes_are_counted_up_to_the_quorum_whoever_writes_the_captions(says):
    assert tallies_of(
        "n4", story(elections(4).trace, Focus(says=says, messages=lambda flight: None))
    )[:3] == [
        (["n4"], 3),
        (["n2", "n4"], 3),
        (["n2", "n4", "n5"], 3),
    ]


def test_a_proposers_promises_and_then_its_acceptances_are_counted():
    tallies = tallies_of("n1", story(run("paxos", 1).trace))
    assert [len(voters) for voters, _ in tallies] == [0, 1, 2, 3, 4, 5, 1, 2, 3, 4, 5]
    assert {needed for _, needed in tallies} == {3}


def test_an_acceptance_is_counted_in_a_step_that_the_program_captions_itself():
    class Announcing(paxos.Paxos):
        drawn = {"says": {"chosen": "{} announces {}."}}

    cluster = Cluster(Announcing, size=3, seed=1)
    cluster.client("c1").call("n1", paxos.Propose(value="apples"))
    cluster.run(1.0)
    assert any(sentence.startswith("n1 announces apples.") for sentence in sentences(cluster))
    voters, _ = tallies_of("n1", story(cluster.trace))[-1]
    assert len(voters) == 3


def test_only_members_count_towards_a_majority():
    cluster = Cluster(Changeable, size=3, seed=2)
    cluster.run(0.5)
    cluster.add("n4", peers=["n1"])
    cluster.add("n5", peers=["n1"])
    cluster.crash(leader(cluster))
    cluster.run(0.5)
    assert " ".join(sentences(cluster)).count("2 of 3 voted for it") == 2


@pytest.mark.usefixtures("slow")
def test_votes_are_counted_when_they_arrive():
    tallies = tallies_of("n1", story(run("two-phase commit", 1).trace))
    assert [(len(voters), needed) for voters, needed in tallies[:4]] == [
        (count, 4) for count in range(4)
    ]


@pytest.mark.usefixtures("slow")
def test_drawings_use_the_attribute_names_of_each_program():
    trace = run("paxos", 1).trace
    [row] = elements_after(story(trace)["drawings"], len(trace))["n2"]
    assert row["cells"] == [{"head": "accepted_value", "text": "apples"}]
    [records] = elements_after(
        story(trace, Focus(messages=lambda flight: None))["drawings"], len(trace)
    )["n2"]
    assert records["items"] == [{"text": "accepted_value = apples"}]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("name", ["load balancing", "raft", "bakery"])
def test_long_repetitive_runs_are_summarized(name):
    cluster = run(name, 1)
    before = len(story(cluster.trace)["captions"])
    cluster.run(30)
    assert len(story(cluster.trace)["captions"]) < before + 250


@pytest.mark.usefixtures("slow")
def test_repeated_captions_are_shown_again_after_a_fault():
    cluster = Cluster(RaftLog, size=5, seed=3)
    for _ in range(3):
        cluster.run(0.6)
        old = leader(cluster)
        cluster.crash(old)
        cluster.run(0.5)
        cluster.restart(old)
    text = " ".join(sentences(cluster))
    assert text.count("becomes leader in term") >= 3 and text.count("stands for election") >= 3
