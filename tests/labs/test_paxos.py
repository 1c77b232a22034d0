"""The lab paxos: its shortest schedules are minimal, and no schedule breaks correct Paxos."""

import pytest

from labkit import Cluster, Message, Node
from labkit.authoring.exercise import builder
from labkit.authoring.variants import patched
from labkit.catalog import current_course
from labkit.checkers import Past
from tests.harness.suites import lab_suite
from exercises.paxos.checks import BROKEN, exercise, judge_schedule
from exercises.paxos.rules import Ballots, _unsafe_proposal

INITIAL_STATE = ((0, 0, 0),) * 3, (((), 0, frozenset()),) * 3


def replaced(all, place, one):
    return (*all[:place], one, *all[place + 1 :])


def successors(acceptors, proposers, mistake):
    """Yield the states that one delivery or one restart can lead to.

    An acceptor's state is its promised number, and the number and value that it has accepted. A
    proposer's state is the promises that it has received, its value, and who has accepted it.
    """
    for a, (promised, n, value) in enumerate(acceptors):
        if mistake == "crash":
            yield replaced(acceptors, a, (0, n, value)), proposers
        for p, (heard, proposal, votes) in enumerate(proposers):
            number = p + 1
            if number > promised:
                told = (
                    heard if proposal or a in [one[0] for one in heard] else (*heard, (a, n, value))
                )
                mine = told, proposal, votes
                if len(told) == 2 and not proposal:
                    before = [one[1:] for one in told if one[1]]
                    newest = (
                        (before[0] if mistake == "first" else max(before))
                        if before
                        else (0, number)
                    )
                    mine = (), newest[1], votes
                yield replaced(acceptors, a, (number, n, value)), replaced(proposers, p, mine)
            if proposal and number >= promised:
                accepted = promised if mistake == "uninvited" else number, number, proposal
                yield (
                    replaced(acceptors, a, accepted),
                    replaced(proposers, p, (heard, proposal, votes | {a})),
                )


def fewest(mistake):
    """Return the fewest steps after which two values are chosen, or None if that is impossible."""
    seen = {INITIAL_STATE}
    last = {INITIAL_STATE}
    count = 0
    while last:
        count += 1
        last = {each for state in last for each in successors(*state, mistake)} - seen
        seen |= last
        if any(
            len({value for _, value, votes in proposers if len(votes) > 1}) > 1
            for _, proposers in last
        ):
            return count
    return None


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("mistake", BROKEN)
def test_stated_schedule_length_is_the_minimum(mistake):
    assert fewest(mistake) == BROKEN[mistake].fewest_steps


@pytest.mark.usefixtures("slow")
def test_no_schedule_breaks_correct_paxos():
    assert fewest("") is None


@pytest.mark.parametrize(
    ("answer", "expected"),
    [
        (None, "must be a dict of strings"),
        ({"crash": 3}, "must be a string of at most"),
        ({"crash": "beta restarts\n" * 41}, "41 lines"),
    ],
)
def test_malformed_schedule_is_rejected_with_a_reason(answer, expected):
    part = exercise.part("crash").judge(
        exercise.judge(builder({"schedules": answer}.get, "schedules")), [0]
    )
    assert not part.passed and expected in part.message


@pytest.mark.usefixtures("slow")
def test_schedule_sends_each_listed_message_once():
    _, cluster = judge_schedule("crash", "ann asks alpha and beta")
    assert len(list(cluster.trace.select("send", node="ann"))) == 2


def test_a_proposal_with_a_negative_number_is_cited_without_a_vote():
    class Accept(Message):
        slot: int
        n: int
        value: str

    class Proposer(Node):
        def start(self):
            self.send(self.id, Accept(slot=1, n=-1, value="tea"))

    cluster = Cluster(Proposer, size=1)
    cluster.run(0.0)
    past = Past.of(cluster.trace)
    past.memory = Ballots()
    past.memory.values[1][-2] = "tea"
    (accept,) = past.sent()
    assert len(_unsafe_proposal(past, accept).evidence) == 1


@pytest.mark.usefixtures("slow")
def test_a_shared_number_is_not_blamed_if_half_of_the_servers_count_as_a_majority() -> None:
    suite = lab_suite("paxos")
    program = str(suite.wrong("two-servers-use-the-same-number"))
    program = program.replace("2 * len(servers) >", "2 * len(servers) >=")
    violation = suite.run(program, "majority", 3).violation
    assert "with the same number" in violation.message
    assert "had promises from 2 of 4 servers" in violation.hint


@pytest.mark.usefixtures("slow")
def test_a_restart_is_named_only_if_the_step_of_a_forgotten_vote_wrote_nothing() -> None:
    suite = lab_suite("paxos")
    writes_promise = str(suite.wrong("forgets-in-a-crash-what-it-has-accepted"))
    writes_nothing = writes_promise.replace(
        "self.promise(msg.n)", "if msg.n > self.promised: self.promise(msg.n)"
    )
    for program in (writes_promise, writes_nothing):
        violation = suite.run(program, "majority", 0).violation
        assert "does not report" in violation.message
        assert ("before a restart" in violation.message) == (program is writes_nothing)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("stage", "right", "wrong", "part", "hint"),
    [
        (1, "proposal.slot == slot", "True", "adopt", "A client proposed it for slot 1"),
        (4, "await self.sleep(self.random.uniform(0, 0.3))", "pass", "one", "has a rival"),
        (5, "if not self.promises:", "if self.promises is None:", "adopt", "sent no Prepare"),
        (6, "if not self.promises:", "if not self.n:", "log", "sends no new Prepare"),
        (6, "self.promises = promises", "self.promises = [Promise(0, [])]", "forget", "the Forget"),
    ],
)
def test_a_mistake_in_a_stage_gets_its_own_hint(stage, right, wrong, part, hint) -> None:
    suite = lab_suite("paxos")
    edits = current_course().lab("paxos").solved.parent / "stages"
    program = suite.stub
    for number in range(1, stage + 1):
        program = patched(program, (edits / f"{number}.diff").read_text(encoding="utf-8"))
    program = program.replace(right, wrong)
    violations = (suite.run(program, part, seed).violation for seed in range(5))
    assert any(violation and hint in violation.hint for violation in violations)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("field", "value"),
    [("int", "1"), ("list", "[]"), ("str", "self.id"), ("float", "self.now")],
)
def test_an_addition_that_names_no_slots_excuses_no_broken_promise(field: str, value: str) -> None:
    suite = lab_suite("paxos")
    addition = f"""
class Note(Message):
    extra: {field}

class Paxos(Paxos):
    @on(Note)
    def ignore(self, msg, sender):
        pass

    @on(Prepare)
    def prepare_request(self, msg, sender):
        self.send(sender, Note(extra={value}))
        return super().prepare_request(msg, sender)
"""
    (result,) = suite.judge(
        f"{suite.wrong('forgets-its-promise-too')}{addition}", None, ["log"]
    ).parts
    assert result.cause == ("Paxos invariants", "promise-broken")


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("is_kept", [False, True])
def test_a_coroutine_may_keep_the_replies_of_phase_1_but_no_other_values(is_kept: bool) -> None:
    suite = lab_suite("paxos")
    keeper = f"""
class Paxos(Paxos):
    async def keep(self, msg):
        await self.sleep(60)

    @on(Promise)
    def promised_by(self, msg, sender):
        self.after(0, self.keep, msg)
        super().promised_by(msg, sender)

    @on(Chosen)
    def learn(self, msg, sender):
        self.after(0, self.keep, msg if {is_kept} else None)
        super().learn(msg, sender)
"""
    violation = suite.run(f"{suite.solution}\n{keeper}", "forget", 0).violation
    assert (violation is not None) == is_kept
    assert violation is None or "waiting coroutine `keep`" in violation.hint
