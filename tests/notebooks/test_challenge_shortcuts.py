"""A move that resembles a solution, but does not show the unit's idea, does not reach the goal."""

from labkit.authoring import Attempt
from tests.harness.challenges import find_challenge


def first_goal(name: str) -> Attempt:
    return Attempt(find_challenge(name), 0)


def test_a_deposed_leader_without_a_saved_name_is_not_a_new_leader():
    attempt = first_goal("lose a saved name")
    attempt.partition("n1")
    attempt.run(0.4)
    attempt.press("Type a name at n2")
    attempt.run(0.1)
    assert attempt.cluster.history[0].outcome == "ok"
    attempt.crash("n2")
    attempt.crash("n3")
    assert attempt.achievement is None
