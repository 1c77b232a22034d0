"""The database labs cite what has happened to the key in the verdict, in their own words."""

import pytest

from tests.labs.test_stages import judge, lab_suite, program_after

pytestmark = pytest.mark.usefixtures("slow")


def facts_of(lab: str, stage: int, program: str) -> list[str]:
    suite = lab_suite(lab)
    result = suite.exercise.stage(stage).evaluate(suite.build(program), stops_early=True)
    return [fact.text for fact in result.failed_parts[0].counterexample.violation.evidence]


@pytest.mark.parametrize(
    ("lab", "stage", "phrase"),
    [
        ("replicated-store", 2, "puts 'eggs' into a reply, although that is not committed"),
        ("replicated-store", 4, "with another request, Append("),
        ("shards", 4, "sends Shard, with 'pears'"),
        ("shards", 6, "the old copy of shard 0"),
        ("sharded-store", 5, "to shard 0, but juice is in shard 1"),
    ],
)
def test_an_arrival_cites_the_step_that_its_stage_is_about(lab: str, stage: int, phrase: str):
    facts = facts_of(lab, stage, program_after(lab, stage - 1))
    assert any(phrase in fact for fact in facts), facts


def test_a_deadlock_shows_who_holds_which_key_and_who_waits_for_it() -> None:
    program = lab_suite("sharded-store").wrong("locks-in-the-order-of-the-commands")
    facts = facts_of("sharded-store", 7, program)
    holders = {fact.split()[3] for fact in facts if " prepares " in fact}
    waiters = {fact.split()[3] for fact in facts if " refuses " in fact}
    assert len(holders) >= 2 and holders == waiters, facts


def test_a_needless_abort_is_not_explained_by_the_commands_for_some_key() -> None:
    program = lab_suite("sharded-store").wrong("says-no-when-a-key-is-locked")
    assert not any("applies" in fact for fact in facts_of("sharded-store", 7, program))


def test_a_clerk_that_never_leaves_a_dead_leader_fails_the_first_stage() -> None:
    clerk = """
class Clerk(Client):
    guess = None

    def server(self):
        return self.guess or self.random.choice(SERVERS)

    @on(Leader)
    def redirected(self, msg, sender):
        self.guess = msg.id
"""
    result = judge("replicated-store", 1, program_after("replicated-store", 1) + clerk)
    assert result.failed_parts[0].cause == ("Progress", "asks-the-dead")
