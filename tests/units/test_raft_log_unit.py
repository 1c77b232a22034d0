"""The tasks and the problems of the unit "Raft: log replication"."""

import pytest

from labkit import Cluster
from labkit.catalog import import_file
from labkit.protocols.raft.nodes.log import AppendEntries, Entry, RaftLog
from tests.harness.audit import every_nth, in_audit
from tests.harness.plays import NEXT, play
from tests.harness.suites import COURSE
from tests.harness.units import failures_with_other_seeds, judge, passes, rejection, rematch

SURE = """
class Sure(Server):
    @on(Write)
    async def write(self, msg, sender):
        entry = self.append(msg.command)
        {}
        return self.done(entry)
"""
WAITS_FOR_FOUR = (
    "while sum(entry in log for log in self.copies.values()) < 4: await self.sleep(0.01)"
)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("wait", "expected"),
    [(WAITS_FOR_FOUR, "was not acknowledged"), ("await self.sleep(0.3)", "is saved, but only")],
)
def test_a_leader_must_wait_for_exactly_a_majority(wait, expected):
    assert expected in rejection("raft-log", "three have it", SURE.format(wait))


@pytest.mark.usefixtures("slow")
def test_a_voter_must_accept_a_log_that_is_ahead_of_its_own():
    code = "class Choosy(Sure):\n    def may_lead(self, log): return log == self.log"
    assert "still no new leader" in rejection("raft-log", "who may lead", code)


def test_a_misspelt_log_in_a_picture_is_pointed_out():
    code = "def pictures(): return [('n1', 'Rosa, Joe', '', '')]"
    assert "is not a log" in rejection("raft-log", "figure 8", code)


def servers_with(logs):
    cluster = Cluster(nodes=dict.fromkeys(logs, RaftLog), seed=1)
    cluster.run(0.01)
    for id, terms in logs.items():
        cluster.nodes[id].log = [Entry(term=int(term)) for term in terms]
    return cluster


@pytest.mark.parametrize(
    ("log", "expected"),
    [("112", ["BCE", "BCE", "BCDE", "E"]), ("1124", ["BCDE", "BCDE", "DE", "E"])],
)
def test_the_possible_voters_are_those_of_the_worked_answer(log, expected):
    servers = servers_with({"B": log, "C": log, "D": "113", "E": "11"}).nodes.values()
    for candidate, voters in zip(servers, expected, strict=True):
        request = candidate.vote_request()
        assert [voter.id for voter in servers if voter.is_up_to_date(request)] == list(voters)


def test_a_follower_commits_only_as_far_as_the_message_reaches():
    cluster = servers_with({"leader": "1133", "follower": "1122"})
    request = AppendEntries(
        term=3,
        leader="leader",
        prev_log_index=1,
        prev_log_term=1,
        entries=[Entry(term=1)],
        leader_commit=4,
    )
    cluster.send("leader", "follower", request)
    cluster.run(0.05)
    follower = cluster.nodes["follower"]
    assert [entry.term for entry in follower.log] == [1, 1, 2, 2]
    assert follower.commit_index == 2


@pytest.mark.parametrize(
    ("goal", "moves", "reason"),
    [
        (0, [("crash", "n1")], "crashed before it said “saved”"),
        (0, [], "every running server has Rosa"),
        (0, [NEXT, ("crash", "n2")], "every running server has Rosa"),
        (0, [NEXT, ("crash", "n1"), ("crash", "n2"), ("crash", "n3")], "Fewer than three"),
    ],
)
def test_a_crash_that_does_not_lose_rosa_is_explained(goal, moves, reason):
    assert reason in play("raft-log", "uninvite Rosa", goal, moves).loss.reason


TYPE_AT_N1 = [("press", "Type a name at n1"), NEXT]
DIVERGE = [("partition", "n1"), *TYPE_AT_N1, NEXT, ("press", "Type a name at n2"), NEXT]


@pytest.mark.parametrize("goal", [0, 1])
@pytest.mark.parametrize(
    ("moves", "reason"),
    [
        ([*TYPE_AT_N1, ("crash", "n1")], "has every saved name: Max"),
        ([("partition", "n1"), *TYPE_AT_N1], "never told “saved”"),
        ([*DIVERGE, ("heal",)], "gave up Max"),
        ([*DIVERGE, ("crash", "n2")], "No new leader"),
    ],
)
def test_a_wrong_attempt_is_told_why_it_failed(goal, moves, reason):
    assert reason in play("raft-log", "lose a saved name", goal, moves).loss.reason


TYPE_AT_N2 = [("press", "Type a name at n2"), NEXT]
SAVE_NOTHING = [("partition", "n1"), *TYPE_AT_N1, NEXT, ("partition", "n2"), *TYPE_AT_N2]


@pytest.mark.parametrize(
    ("goal", "moves", "reason"),
    [
        (0, [*DIVERGE, ("heal",)], "before it could win an election"),
        (0, [*DIVERGE, *TYPE_AT_N2, ("crash", "n2"), ("heal",)], "was shorter"),
        (1, [*DIVERGE, *TYPE_AT_N1, ("crash", "n2"), ("heal",)], "ended in an older term"),
        (1, [*SAVE_NOTHING, ("crash", "n1"), ("heal",)], "while she is still waiting"),
    ],
)
def test_timing_is_blamed_only_where_it_decided(goal, moves, reason):
    assert reason in play("raft-log", "lose a saved name", goal, moves).loss.reason


@pytest.mark.usefixtures("slow")
def test_a_fix_that_stops_only_the_recorded_attack_is_rejected():
    waits_for_a_heartbeat = SURE.format("await self.sleep(0.06)")
    assert not rematch("raft-log", "three have it", waits_for_a_heartbeat).still_works
    assert "is saved, but" in rejection("raft-log", "three have it", waits_for_a_heartbeat)


def test_in_the_diagram_of_the_logs_rosa_is_committed_only_once_a_follower_has_her():
    log_diagram = import_file(COURSE.unit("raft-log"), "log_diagram")
    moments = [list(moment.rows.values()) for moment in log_diagram.moments()]
    last_names = [" ".join(row.entries[-1][0] for row in rows) for rows in moments]
    assert last_names == ["Kim no-op no-op", "Kim Rosa no-op", "Kim Rosa Rosa", "Rosa Rosa Rosa"]
    commit_indexes = [[row.commit_index for row in rows] for rows in moments]
    assert commit_indexes == [[1, 1, 1], [1, 2, 2], [1, 3, 2], [3, 3, 3]]


def waits(condition):
    wait = f"began = self.now\n        while {condition}: await self.sleep(0.005)"
    return "three have it", SURE.format(wait)


def votes_if(condition):
    return "who may lead", f"class Choosy(Sure):\n    def may_lead(self, log): return {condition}"


HOLDERS = "sum(entry in log for log in self.copies.values())"
TRIES_A_THOUSAND_TIMES = f"""for _ in range(1000):
            if {HOLDERS} < 3:
                await self.sleep(0.001)"""
# Answers that are right for the story's data only, and what they are told.
LUCKY = [
    (*waits(f"{HOLDERS} < 3 and self.now < began + 5"), "is saved, but"),
    (*waits("sum(log[-1:] == [entry] for log in self.copies.values()) < 3"), "not acknowledged"),
    (*waits(f"2 * {HOLDERS} <= len(self.copies)"), "is saved, but"),
    (*votes_if("len(log) >= len(self.log) - 1"), "missing from its log"),
    (*votes_if("str(len(log)) >= str(len(self.log))"), "missing from its log"),
    (*votes_if("len(self.log) < 3 or 'Rosa' in [entry.command for entry in log]"), "leader"),
]
# Answers that fail only in rare or extreme runs.
RARELY_WRONG = [
    in_audit(*waits(f"{HOLDERS} < 3 and self.now < began + 86400"), "is saved, but"),
    in_audit(*waits(f"{HOLDERS} < 3 and self.role == 'leader'"), "is saved, but"),
    in_audit(
        *waits("sum(msg.command in str(log) for log in self.copies.values()) < 3"), "is saved"
    ),
    in_audit("three have it", SURE.format(TRIES_A_THOUSAND_TIMES), "is saved, but"),
    in_audit(*votes_if("len(log) >= min(len(self.log), 20)"), "accepts a candidate"),
    in_audit(*votes_if("0 <= len(log) - len(self.log) <= 100"), "refuses a candidate"),
]
OTHER_STYLES = [
    waits("sorted([0, 0, 0, *map(len, self.copies.values())])[-3] <= self.log.index(entry)"),
    votes_if(
        "([e.term for e in log[-1:]], len(log)) >= ([e.term for e in self.log[-1:]], len(self.log))"
    ),
    votes_if("all(entry in log for entry in self.log)"),
]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("step", "code", "expected"), [*every_nth(3, LUCKY), *RARELY_WRONG])
def test_an_answer_that_is_right_by_luck_is_rejected(step, code, expected):
    assert expected in rejection("raft-log", step, code)


@pytest.mark.audit
@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("step", "code"), OTHER_STYLES)
def test_a_correct_answer_in_another_style_passes_with_any_seed(step, code):
    assert passes(judge("raft-log", step, code))
    assert failures_with_other_seeds("raft-log", step, code, count=14) == {}
