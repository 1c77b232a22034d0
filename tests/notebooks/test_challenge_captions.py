"""The captions of a challenge stay true in runs that its solutions do not show."""

import pytest

from labkit.authoring import Attempt
from labkit.view.director.stories import Director
from tests.harness.challenges import find_challenge


def story_of(attempt: Attempt) -> str:
    update = Director(attempt.cluster.trace, attempt.challenge.focus).since()
    assert not update["problems"]
    return str(update["captions"])


@pytest.mark.usefixtures("slow")
def test_a_leader_steps_down_for_a_rival_in_its_own_term():
    attempt = Attempt(find_challenge("two leaders"), 2)
    attempt.solve()
    attempt.heal()
    attempt.run(0.2)
    assert "hears from a rival in its term" in story_of(attempt)


@pytest.mark.usefixtures("slow")
def test_a_leader_that_has_just_been_deposed_appends_no_name():
    attempt = Attempt(find_challenge("lose a saved name"))
    attempt.partition("n1")
    attempt.run(0.4)
    attempt.heal()
    attempt.run(until=lambda _: any(message.receiver == "n1" for message in attempt.in_flight()))
    attempt.run(0.01)
    attempt.press("Type a name at n1")
    attempt.run(0.1)
    assert "n1 no longer leads, and ignores Max." in story_of(attempt)
