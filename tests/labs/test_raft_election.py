"""The lab raft-election: failures are small and reproducible, and `check` explains its errors."""

from dataclasses import replace

import pytest

from labkit import Cluster, Fault, Faults, LabkitError, Node
from labkit.authoring import Past
from labkit.authoring.result_view import result_text
from labkit.course import check, load
from labkit.protocols.raft import RaftElection as Reference
from labkit.protocols.raft.invariants import election_safety, leader_within, one_vote_per_term
from tests.harness.suites import lab_suite
from exercises.raft_election.checks import MAX_HEARTBEATS, settle

RAFT = lab_suite("raft-election")
MODEL_ANSWER = RAFT.node(RAFT.solution)
FORGETFUL = RAFT.node(RAFT.wrong("forgets-its-term-and-vote-in-a-crash"))
VOTES_TWICE = RAFT.node(RAFT.wrong("votes-twice-in-a-term"))
SEED_WITH_REELECTIONS = 3  # in the part `quiet`


def judge_lab(program, seeds=4):
    return load("raft-election").evaluate(
        lambda **options: Cluster(program, **options), range(seeds)
    )


def judge_memory_part(program):
    return (
        RAFT.only(["memory"])
        .evaluate(lambda **options: Cluster(program, **options), range(10))
        .parts[0]
    )


@pytest.mark.usefixtures("slow")
def test_reference_protocol_gets_full_marks():
    result = judge_lab(Reference)
    assert (result.score, result.max) == (10, 10), result_text(result)


@pytest.mark.usefixtures("slow")
def test_exported_test_reproduces_the_violation():
    counterexample = judge_memory_part(FORGETFUL).counterexample
    with pytest.raises(AssertionError) as raised:
        exec(counterexample.test, {"Raft": FORGETFUL, "__name__": "__main__"})
    assert counterexample.violation.message in str(raised.value)
    exec(
        counterexample.test, {"Raft": MODEL_ANSWER, "__name__": "__main__"}
    )  # without the bug it passes
    marks = counterexample.picture["marks"]
    assert marks[0]["label"] == counterexample.violation.message
    assert marks[0]["seq"] == len(counterexample.picture["events"]["time"]) - 1


@pytest.mark.usefixtures("slow")
def test_failure_is_shrunk_to_a_few_steps():
    counterexample = judge_memory_part(FORGETFUL).counterexample
    assert len([fault for fault in counterexample.faults if fault.action == "restart"]) <= 1
    assert len(counterexample.steps) <= min(8, counterexample.original_length)
    assert any(step.text == "restarts" for step in counterexample.steps if step.is_fault)


@pytest.mark.usefixtures("slow")
def test_parts_that_fail_alike_share_one_counterexample():
    first, *others = [part for part in judge_lab(FORGETFUL, seeds=6).parts if not part.passed]
    assert first.counterexample is not None and others
    assert all(
        "Another part fails in the same way" in part.message for part in others if part.cause
    )


@pytest.mark.usefixtures("slow")
def test_a_failure_is_announced_before_any_further_run():
    suite = lab_suite("raft-election")
    seeds_run = []
    alerts = []
    build = suite.build(suite.wrong("never-times-out"))

    def counted(**options):
        seeds_run.append(options["seed"])
        return build(**options)

    suite.only(["quiet"]).evaluate(
        counted, alert=lambda violation: alerts.append((violation.property, len(seeds_run)))
    )
    assert alerts[0] == ("Stable leader", 1) and len(seeds_run) > 1


@pytest.mark.usefixtures("slow")
def test_results_are_deterministic_and_can_be_displayed():
    first = judge_lab(VOTES_TWICE, seeds=5)
    second = judge_lab(VOTES_TWICE, seeds=5)
    assert result_text(first) == result_text(second)
    assert first.counterexample.to_json() == second.counterexample.to_json()
    bundle = first._repr_mimebundle_()
    assert "points" not in bundle["text/plain"].splitlines()[0], "chosen seeds give no score"
    assert "0 of 10 points" in result_text(replace(first, is_scored=True))
    assert bundle["text/html"].count("<iframe") == 1, (
        "the first cause has a picture, the rest is folded"
    )
    assert len(bundle["text/html"]) < 250_000


@pytest.mark.usefixtures("slow")
def test_check_takes_the_class_from_the_notebook():
    namespace = {"check": check, "Raft": MODEL_ANSWER}
    exec("result = check('raft-election', seeds=2)", namespace)
    assert namespace["result"].score == 10
    exec("result = check('raft-election', part='memory', seeds=2)", namespace)
    assert [part.name for part in namespace["result"].parts] == ["memory"]
    exec("result = check('raft-election', part='quiet', seed=7)", namespace)
    assert namespace["result"].parts[0].message.startswith("no violation in 1 run.")
    with pytest.raises(
        LabkitError, match="has no part 'memories'; its parts are votes, heartbeats"
    ):
        exec("check('raft-election', part='memories')", namespace)


@pytest.mark.usefixtures("slow")
def test_ignored_heartbeat_is_diagnosed_with_a_short_run():
    (part,) = RAFT.judge(
        RAFT.wrong("does-not-wait-for-the-leader"), range(2), ["memory"], shrinking=50_000
    ).parts
    assert part.cause == ("Stable leader", "ignores-heartbeat")
    assert part.counterexample.violation.hint not in part.message, (
        "the cure comes when it is asked for"
    )
    assert len(part.counterexample.steps) <= 20
    exec(part.counterexample.test, RAFT.namespace(RAFT.solution))  # the reference answer passes


@pytest.mark.parametrize(
    ("call", "words"),
    [
        ("check('raft-election')", "has no class Raft"),
        ("check('raft')", "has no lab 'raft'.*Its labs are: rpc, failure-detector"),
        ("Raft = Node; check('raft-election', seeds=0)", "seeds=0"),
    ],
)
def test_check_explains_what_is_missing(call, words):
    with pytest.raises(LabkitError, match=words):
        exec(call, {"check": check, "Node": Node})


@pytest.mark.usefixtures("slow")
def test_two_leaders_after_a_power_cut_are_found():
    cluster = Cluster(FORGETFUL, size=5, seed=7)
    cluster.run(until=lambda c: any(node.role == "leader" for node in c.nodes.values()))
    old = next(node.id for node in cluster.nodes.values() if node.role == "leader")
    others = [id for id in cluster.ids if id != old]
    cluster.partition(others)
    for id in others:
        cluster.restart(id)
    cluster.run(1.0)
    violation = election_safety(cluster.trace)
    assert violation is not None
    assert old in violation.nodes
    assert cluster.faults == Faults(cluster.faults)
    assert all(isinstance(fault, Fault) for fault in cluster.faults)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("interval", "diagnosis"), [(0.050, "several-timers"), (0.010, "too-frequent")]
)
def test_timers_that_are_set_anew_count_only_if_they_run_at_once(interval, diagnosis):
    class Chained(MODEL_ANSWER):
        def start(self):
            super().start()
            self.heartbeats.cancel()

        def heartbeat(self):  # Each victory calls this, and so starts one more chain of timers.
            super().heartbeat()
            self.after(interval, self.heartbeat)

    violation = RAFT.run(Chained, "quiet", SEED_WITH_REELECTIONS).violation
    assert violation.diagnosis == diagnosis
    if diagnosis == "several-timers":
        assert all("receives Vote" in fact.text for fact in violation.evidence)


def old_heartbeats_arrive_at_once(s):
    """An isolated leader's heartbeats are held back until it has stepped down."""
    settle(s)
    old_leader = s.leader()
    for other in s.others(old_leader):
        s.cluster.link(old_leader, other, clog=True)
    s.wait(2.0)
    for other in s.others(old_leader):
        s.cluster.link(other, old_leader, one_way=True, clog=False)
    s.wait(0.1)
    s.repair()
    s.wait(1.0)


@pytest.mark.usefixtures("slow")
def test_replies_to_late_heartbeats_do_not_count_towards_the_message_rate():
    part = replace(RAFT.part("quiet"), scenario=old_heartbeats_arrive_at_once)
    run = part.run(RAFT.build(RAFT.solution), 0)
    past = Past.of(run.trace)
    (leader,) = [node for node in past.nodes if past.state[node]["role"] == "leader"]
    replies = [sent for sent in past.sent(leader, since=past.now - 1.0) if sent.cause]
    assert len(replies) > MAX_HEARTBEATS
    assert run.violation is None


@pytest.mark.usefixtures("slow")
def test_a_leader_that_answers_each_reply_exceeds_the_message_rate():
    answer = 'if self.role == "leader": return AppendEntries(term=self.term, leader=self.id)'
    eager = RAFT.solution.replace('"""The reply to a heartbeat."""', answer)
    assert RAFT.run(eager, "quiet", 0).violation.cause == ("Message rate", "answers-replies")


@pytest.mark.usefixtures("slow")
def test_an_old_vote_is_cited_even_if_a_valid_one_completes_the_count():
    program = RAFT.wrong("counts-votes-of-old-terms")
    violations = filter(None, (RAFT.run(program, "echoes", seed).violation for seed in range(8)))
    violation = next(found for found in violations if found.hint.startswith("It changed `votes`"))
    assert violation.diagnosis == "stale-vote"
    assert ") from n" in violation.evidence[1].text and " in term " in violation.evidence[1].text


def test_a_follower_that_leads_is_not_said_to_have_voted_for_itself():
    mutant = RAFT.mutants["follower-counts-late-votes"]
    run = RAFT.run(mutant.program, "votes", RAFT.known_seed(mutant, "votes"))
    assert run.violation.property == "Elected by a majority"
    assert "not even its own" in run.violation.message
    assert run.violation.hint.startswith("It was a follower")
    assert one_vote_per_term(run.trace) is None


def test_a_voter_that_keeps_its_term_is_named_also_if_the_candidate_counts_its_vote():
    program = RAFT.wrong("voter-keeps-its-term").replace(" and msg.term == self.term:", ":")
    violation = RAFT.run(program, "votes", 0).violation
    assert violation.cause == ("Elected by a majority", "voter-keeps-term")
    assert "request for term 1 with a Vote of term 0" in violation.hint


def test_a_correct_election_does_not_fail_for_a_streak_of_split_votes():
    run = RAFT.run(RAFT.solution.replace("0.150, 0.300", "0.250, 0.300"), "quiet", 3953)
    assert leader_within(3.0)(run.trace).diagnosis == "split-votes", "the seed has its bad luck"
    assert run.violation is None


def test_split_votes_that_never_end_are_a_violation():
    run = RAFT.run(RAFT.solution.replace("0.150, 0.300", "0.2999, 0.300"), "quiet", 0)
    assert run.violation.cause == ("Stable leader", "split-votes")
    assert "no leader 9 s after" in run.violation.message
