"""Models in `bench.published_bugs` do have their bugs, and their fixes remove them.

Each test scripts the published failure. Otherwise "not found" in the benchmark would say nothing
about the search.
"""

import pytest

from bench.published_bugs import diskless, paxos, raft_figure_8, raft_membership
from bench.published_bugs.replicated_log import Write
from labkit import Message, on
from labkit.explore import Experiment, Plan


class Campaign(Message):
    pass


def without_election_timer(raft):
    class Obedient(raft):
        def campaign(self):
            pass

        @on(Campaign)
        def campaign_now(self, msg, sender):
            super().campaign()
            return msg

    return Obedient


def violated_rule(bug, program, script):
    experiment = Experiment(program, script, bug.RULES, bug.MODEL, as_written=True)
    violation = experiment.run(Plan(seed=0)).violation
    return violation and violation.property


def ask_within(s, group, *requests):
    """Cut a group off from the other nodes, and send the requests to its first member."""
    s.isolate(*group)
    for request in requests:
        s.call("c1", group[0], request)
        s.wait(0.2)


def test_only_the_literal_acceptor_lets_an_old_proposal_replace_a_chosen_one():
    def start_ballot(s, proposer, without):
        """Lose the Prepare to one acceptor, and return the Accepts by their receiver."""
        s.invoke(s.idle_client(), proposer, Write(command=f"from {proposer}"))
        s.wait_until(s.sends("Prepare"), 1.0, expecting="a ballot starts")
        for prepare in s.in_flight("Prepare", lambda prepare: prepare.receiver == without):
            s.drop(prepare)
        s.wait_until(s.sends("Accept"), 1.0, expecting="a value is proposed")
        accepts = s.in_flight("Accept", lambda accept: accept.sender == proposer)
        return {accept.receiver: accept for accept in accepts}

    def script(s):
        old = start_ballot(s, "p1", without="a3")
        s.drop(old["a1"])
        s.drop(old["a2"])
        s.delay(old["a3"], 0.3)
        new = start_ballot(s, "p2", without="a3")
        s.drop(new["a1"])
        s.wait(0.5)
        start_ballot(s, "p1", without="a2")
        s.wait(0.2)

    assert violated_rule(paxos, paxos.BUGGY, script) == "Agreement"
    assert violated_rule(paxos, paxos.FIXED, script) is None


def test_only_a_leader_that_counts_replicas_commits_an_entry_that_is_replaced():
    def script(s):
        ask_within(s, ["n1", "n3"], Campaign())
        ask_within(s, ["n1"], Write(command="a"))
        ask_within(s, ["n2", "n3"], Campaign(), Campaign())
        ask_within(s, ["n2"], Write(command="b"))
        ask_within(s, ["n1", "n3"], Campaign(), Campaign())
        ask_within(s, ["n2", "n3"], Campaign(), Campaign(), Write(command="c"))

    bug = raft_figure_8
    assert violated_rule(bug, without_election_timer(bug.BUGGY), script) == "Agreement"
    assert violated_rule(bug, without_election_timer(bug.FIXED), script) is None


@pytest.mark.usefixtures("slow")
def test_only_the_dissertation_lets_two_membership_changes_compete():
    def script(s):
        ask_within(s, ["n1", "n2", "n3", "n4"], Campaign())
        ask_within(s, ["n1", "n5"], raft_membership.Toggle(server="n5"))
        ask_within(s, ["n2", "n3", "n4"], Campaign())
        ask_within(s, ["n2", "n3"], raft_membership.Toggle(server="n1"))
        ask_within(s, ["n1", "n4", "n5"], Campaign(), Campaign(), Write(command="a"))

    bug = raft_membership
    assert violated_rule(bug, without_election_timer(bug.BUGGY), script) == "Agreement"
    assert violated_rule(bug, without_election_timer(bug.FIXED), script) is None


def test_only_without_crash_vectors_does_a_forgotten_acknowledgement_count():
    def lose_stores(s, receivers, seconds):
        end = s.now + seconds
        while s.now < end:
            sent = s.sends("Store", lambda store: store["values"] and store.receiver in receivers)
            s.wait_until(sent, end - s.now, may_time_out="the period ends")
            for store in s.in_flight("Store"):
                if store["values"] and store.receiver in receivers:
                    s.drop(store)

    def script(s):
        s.invoke("c1", "n1", diskless.Add(value="a"))
        lose_stores(s, ["n1", "n3"], 0.2)
        s.restart("n2")
        lose_stores(s, ["n1", "n3"], 0.2)
        lose_stores(s, ["n3"], 0.3)
        ask_within(s, ["n2", "n3"], diskless.Read())

    assert violated_rule(diskless, diskless.BUGGY, script) == "Durability"
    assert violated_rule(diskless, diskless.FIXED, script) is None
