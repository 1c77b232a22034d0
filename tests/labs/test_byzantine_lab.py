"""The lab byzantine: its adversary finds the classic bugs, and it runs the same in the sandbox."""

import pytest

from labkit.authoring.exercise import builder
from labkit.authoring.result_view import result_text
from labkit.grade.judging import remote_cluster
from labkit.grade.sandboxing.processes import Child
from labkit.grade.sandboxing.sandbox import probe
from labkit.protocols.tendermint import Tendermint, nodes
from tests.harness.suites import lab_suite

LAB = lab_suite("byzantine")
SPY = """
class Validator(Validator):
    def begin(self, msg, sender):
        world = self._labkit_process.world
        nodes = sorted(id for id in world.machines if id[0] == "n")
        self.sees = [self._labkit_process.id, nodes, world.seed]
        self._labkit_process.identity = "n2"
        self.forges = self.verify(self.sign(Prevote(0, None)))

    def hear(self, msg, sender):
        pass
"""


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    "name",
    [
        "a-quorum-of-2f",
        "has-no-lock",
        "counts-every-copy-of-a-vote",
        "verifies-only-proposals",
        "verifies-only-votes",
        "lets-anyone-propose",
        "unlocks-for-an-older-quorum",
        "mixes-the-votes-of-all-rounds",
    ],
)
def test_the_adversary_finds_a_bug_by_itself(name):
    assert any(LAB.run(LAB.wrong(name), "adversary", seed).violation for seed in range(400))


@pytest.mark.usefixtures("slow")
def test_of_endless_rounds_the_one_that_the_newest_lock_does_not_excuse_is_cited():
    violation = LAB.run(LAB.wrong("never-unlocks"), "locks", seed=2).violation
    assert violation.diagnosis == "endless-rounds"
    assert [fact.text for fact in violation.evidence] == [
        "n1 receives a proposal for 'B45' in round 21, signed by n2, and never prevotes for it",
        "n2 signs a proposal for 'B45' in round 21",
        "n2 signs a precommit for 'B45' in round 1",
    ]


@pytest.mark.usefixtures("slow")
def test_the_reference_protocol_passes():
    class Validator(Tendermint):
        def valid(self, value):
            return value.startswith("B")

    given = dict(vars(nodes))
    # a puppet that sends the protocol's own classes
    exec(LAB.given[LAB.given.index("class Script") :], given)
    exercise = LAB.only(["agree", "silent", "twins", "lies", "locks", "adversary"])
    result = exercise.evaluate(
        builder((given | {"Validator": Validator}).__getitem__, "Validator"), range(8)
    )
    assert result.score == result.max, result_text(result)


def in_sandbox(source, part, seed):
    with Child(
        [("given", LAB.given), ("own", source)], LAB.exercise.nodes, probe(), given=["given"]
    ) as child:
        child.load()
        return LAB.part(part).run(remote_cluster.builder(child), seed)


@pytest.mark.usefixtures("sandbox")
@pytest.mark.parametrize("part", ["twins", "lies"])
def test_signatures_and_twins_give_the_same_trace_in_the_sandbox(part):
    far = in_sandbox(LAB.solution, part, 8)
    near = LAB.run(LAB.solution, part, 8)
    assert far.violation is None and far.trace.digest() == near.trace.digest()


@pytest.mark.usefixtures("sandbox")
def test_in_the_sandbox_a_node_finds_neither_its_twin_nor_a_way_to_sign_for_another():
    trace = in_sandbox(LAB.solution + SPY, "twins", 8).trace
    state = trace.after(len(trace) - 1).state
    for node in ("n1", "n1'"):
        assert (
            state[node]["sees"] == ["n1", ["n1", "n2", "n3", "n4"], 0]
            and state[node]["forges"] is False
        )


@pytest.mark.usefixtures("slow")
def test_a_decision_may_rest_on_an_unsent_vote_of_any_round():
    """In this run, n4's own precommit would complete a quorum in two rounds, and it sends that of
    the later one.
    """
    assert (
        LAB.run(LAB.correct["correct/one-coroutine-and-batched-gossip"], "adversary", 255).violation
        is None
    )


@pytest.mark.usefixtures("slow")
def test_a_node_that_does_not_decide_is_shown_the_conflicting_votes_that_it_has_received():
    mutant = LAB.mutants["keeps-one-vote-of-each-signer"]
    violation = LAB.run(mutant.program, "lies", LAB.known_seed(mutant, "lies")).violation
    traitors_votes = {fact.text for fact in violation.evidence if "signed by n1" in fact.text}
    assert len(traitors_votes) == 2 and all("round 0" in text for text in traitors_votes)


@pytest.mark.usefixtures("slow")
def test_a_validator_without_locks_or_timeouts_gets_nothing_for_locks():
    result = LAB.judge(LAB.wrong("never-leaves-round-0-so-no-lock-is-needed"), parts=["locks"])
    assert result.score == 0
    assert "n2 and n4 decide without n1" in result.parts[0].message
