"""Every goal of every challenge of the course is as reachable as it claims to be."""

import os
from random import Random
from typing import Any

import pytest

from labkit.authoring import Attempt
from labkit.catalog import Unit, current_course
from labkit.course.notebook.challenges import challenges_of, find_challenge
from tests.harness.challenges import finder
from tests.harness.random_moves import attack

# How often an impossible goal is attacked. An author sets this variable for a deeper search.
ATTACKS = int(os.environ.get("LABKIT_ATTACKS", "6"))

CHALLENGES = [
    (unit, challenge) for unit in current_course().units for challenge in challenges_of(unit)
]


def goals(*, impossible: bool) -> list[Any]:
    """The goals, by their challenge's name.

    A test that uses another course unloads the units' modules, so each test imports them anew.
    """
    return [
        pytest.param(
            unit, challenge.name, index, id=f"{unit.number:02} {challenge.name} {index + 1}"
        )
        for unit, challenge in CHALLENGES
        for index, goal in enumerate(challenge.goals)
        if bool(goal.impossible) == impossible
    ]


def test_challenges_have_different_names():
    names = [challenge.name for _, challenge in CHALLENGES]
    assert len(names) == len(set(names))


@pytest.mark.usefixtures("sweep")
@pytest.mark.parametrize(("unit", "name", "index"), goals(impossible=False))
def test_the_solution_reaches_the_goal_and_replays(unit: Unit, name: str, index: int):
    challenge = find_challenge(name)
    attempt = Attempt(challenge, index, find=finder(unit))
    attempt.solve()
    assert attempt.achievement

    replay = attempt.rewound(attempt.cluster.now)
    assert replay.cluster.trace.digest() == attempt.cluster.trace.digest()
    assert (replay.achievement, replay.achieved_at) == (attempt.achievement, attempt.achieved_at)


@pytest.mark.parametrize(("unit", "name", "index"), goals(impossible=False))
def test_doing_nothing_does_not_reach_the_goal(unit: Unit, name: str, index: int):
    challenge = find_challenge(name)
    attempt = Attempt(challenge, index, find=finder(unit))
    attempt.run(challenge.horizon)
    assert attempt.achievement is None


@pytest.mark.usefixtures("sweep")
@pytest.mark.parametrize(("unit", "name", "index"), goals(impossible=True))
def test_an_impossible_goal_withstands_attacks(unit: Unit, name: str, index: int):
    challenge = find_challenge(name)
    closest = Attempt(challenge, index, find=finder(unit))
    closest.solve()
    assert closest.achievement is None

    # The closest attempt shows on which scale of time something happens.
    seconds = closest.cluster.now - closest.start_time or challenge.horizon
    for seed in range(ATTACKS):
        rng = Random(seed)
        values = {slider.name: rng.choice(slider.values) for slider in challenge.parameters}
        attempt = Attempt(challenge, index, values=values, find=finder(unit))
        attack(attempt, rng, moves=rng.randint(3, 15), seconds=seconds)
        assert attempt.achievement is None, (attempt.initial_values, attempt.moves)
