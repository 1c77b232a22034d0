"""A challenge without its view."""

from dataclasses import replace
from random import Random

import pytest

from labkit.authoring import Action, Attempt, Parameter
from labkit.errors import LabkitError
from tests.harness.challenges import COUNTING, counts
from tests.harness.random_moves import attack


def with_goal(**changes):
    return replace(COUNTING, goals=(replace(COUNTING.goals[0], **changes),))


def test_a_goal_is_reached_at_the_step_that_reaches_it_and_stays_reached():
    attempt = Attempt(COUNTING)
    attempt.solve()
    attempt.crash("n2")
    assert (attempt.achievement, attempt.achieved_at) == ("n3 is ahead.", 1.5)


def test_rewinding_repeats_the_earlier_actions_and_changes_but_not_the_later_ones():
    attempt = Attempt(COUNTING)
    attempt.set("step", 10)
    attempt.press("Ping n2")
    attempt.run(1.0)
    attempt.set("step", 2)
    attempt.run(1.0)
    assert counts(attempt.cluster) == [22, 12]

    rewound = attempt.rewound(2.0)
    rewound.run(1.1)
    assert counts(rewound.cluster) == [30, 20]
    assert attempt.values_at(2.0) == rewound.values == {"size": 3, "step": 10}
    assert rewound.status == "50 in all, in steps of 10"


@pytest.mark.parametrize("seed", range(3))
def test_any_attempt_replays_exactly(seed):
    attempt = Attempt(COUNTING)
    attack(attempt, Random(seed), moves=12, seconds=4.0)
    replay = attempt.rewound(attempt.cluster.now)
    assert replay.cluster.trace.digest() == attempt.cluster.trace.digest()
    assert replay.achieved_at == attempt.achieved_at


def test_a_parameter_without_apply_restarts_the_cluster_and_keeps_the_other_values():
    attempt = Attempt(COUNTING)
    attempt.set("step", 2)
    attempt.run(3.0)
    attempt.set("size", 5)
    assert (attempt.cluster.now, len(attempt.cluster.ids), attempt.moves) == (1.1, 5, [])
    assert attempt.initial_values == {"size": 5, "step": 2}


@pytest.mark.parametrize(
    ("move", "problem"),
    [
        (lambda attempt: attempt.pause("n1"), "does not offer the control 'pause'"),
        (lambda attempt: attempt.make("restart", "n1", wipe=True), "no setting 'wipe'"),
        (lambda attempt: attempt.partition("n1", "n2"), "two separate sides"),
        (lambda attempt: attempt.set("step", 3), "its values are 1, 2, 10"),
        (lambda attempt: attempt.set("size", 4), "this goal fixes size at 3"),
        (lambda attempt: attempt.press("Pong"), "no action 'Pong'; it has 'Ping n2'"),
        (lambda attempt: (attempt.crash("n1"), attempt.press("Ping n2")), "cannot be pressed"),
    ],
)
def test_an_attempt_refuses_what_a_mouse_cannot_do(move, problem):
    with pytest.raises(LabkitError, match=problem):
        move(Attempt(COUNTING, 1))


@pytest.mark.parametrize(
    ("changes", "problem"),
    [
        ({"goals": ()}, "at least one goal"),
        ({"controls": "crash"}, "a single one needs a comma"),
        ({"controls": ("kill",)}, "no control 'kill'"),
        ({"parameters": (Parameter("size", "", (3,), 4),)}, "size cannot be 4"),
        ({"cluster": lambda size: None}, "must take exactly its parameters, 'size', 'step'"),
        ({"cluster": lambda size, step: None}, "must return a Cluster"),
    ],
)
def test_a_bad_challenge_is_refused_by_name(changes, problem):
    with pytest.raises(LabkitError, match=f"the challenge 'counting': .*{problem}"):
        Attempt(replace(COUNTING, **changes))


def test_a_failing_function_of_the_author_is_named_with_its_line():
    with pytest.raises(LabkitError, match=r"`reached` raised ZeroDivisionError.*test_attempt"):
        Attempt(with_goal(reached=lambda cluster: 1 / 0))
    with pytest.raises(LabkitError, match="must return a sentence or None, not True"):
        Attempt(with_goal(reached=lambda cluster: True))


def test_an_action_must_not_run_the_cluster():
    attempt = Attempt(replace(COUNTING, actions=(Action("Wait", lambda cluster: cluster.run(1)),)))
    with pytest.raises(LabkitError, match="'Wait' ran the cluster"):
        attempt.press("Wait")
