"""A challenge without its view."""

from dataclasses import replace
from random import Random

import pytest

from labkit import Cluster, Node, on
from labkit.authoring import Action, Attempt, Challenge, Goal, Loss, Parameter
from labkit.errors import LabkitError
from tests.harness.challenges import COUNTING, ONE_CHANCE, Ping, counts, with_goal
from tests.harness.random_moves import attack


@pytest.mark.usefixtures("slow")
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
        ({"goals": [replace(COUNTING.goals[0], budget={"partition": 1})]}, "limit 'partition'"),
        ({"goals": [replace(COUNTING.goals[0], budget={"drop": 0})]}, "must be 1 or more, not 0"),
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


NEVER_ASKING = replace(COUNTING, goals=(replace(COUNTING.goals[0], turn=lambda _: None),))


@pytest.mark.parametrize(
    ("challenge", "crashed", "lost_at"),
    [(COUNTING, "n3", 6.1), (NEVER_ASKING, "n1", 1.52), (ONE_CHANCE, "n3", 2.5)],
    ids=["horizon", "idle", "hopeless"],
)
@pytest.mark.parametrize("stride", [0.07, 100.0])
def test_an_attempt_is_lost_at_the_same_moment_however_it_is_run(
    challenge, crashed, lost_at, stride
):
    attempt = Attempt(challenge)
    attempt.crash(crashed)
    while attempt.cluster.now < 7:
        attempt.run(stride)
    assert attempt.lost_at == pytest.approx(lost_at)
    assert attempt.rewound(attempt.lost_at).lost_at == attempt.lost_at


class Asker(Node):
    """Leaves a cancelled timer and the timeout of an answered call on the heap."""

    async def start(self):
        self.after(20.0, print).cancel()
        await self.call(self.peers[0], Ping(), timeout=20.0)

    @on(Ping)
    def answer(self, msg, sender):
        return Ping()


@pytest.mark.parametrize(
    ("prompt", "control", "waits"),
    [(None, "crash", False), ("Act.", "crash", True), ("Act.", "drop", False)],
)
def test_an_idle_cluster_waits_only_with_a_prompt_and_a_possible_move(prompt, control, waits):
    goal = Goal("Win.", reached=lambda _: None, hint="", solution=print, turn=lambda _: prompt)
    asking = Challenge("ask", lambda: Cluster(Asker, size=2), (goal,), controls=(control,))
    attempt = Attempt(asking)
    attempt.finish()
    assert attempt.cluster.now < 1.0 and attempt.cluster.loop.heap
    attempt.run(2 * asking.horizon)
    assert (attempt.is_waiting, attempt.loss is None) == (waits, waits)


def test_without_a_turn_an_idle_cluster_waits_until_only_spared_nodes_are_left():
    goal = Goal("Win.", reached=lambda _: None, hint="", solution=print, spares=("n1",))
    attempt = Attempt(Challenge("idle", lambda: Cluster(Node, size=2), (goal,), ("crash",)))
    attempt.finish()
    assert attempt.is_waiting and attempt.loss is None
    attempt.crash("n2")
    attempt.finish()
    assert not attempt.can_move and attempt.loss is not None


@pytest.mark.parametrize(
    ("rewind_to", "time", "kept_moves"), [(None, 2.1, 1), (3.0, 3.0, 2), (0, 1.1, 0), (9, 1.1, 0)]
)
def test_a_loss_is_rewound_to_an_undecided_moment(rewind_to, time, kept_moves):
    attempt = Attempt(with_goal(why_lost=lambda _: Loss("No.", rewind_to=rewind_to)))
    attempt.press("Ping n2")
    attempt.run(1.0)
    attempt.crash("n3")
    attempt.finish()
    retry = attempt.before_loss()
    assert (retry.cluster.now, len(retry.moves), retry.loss) == (time, kept_moves, None)


class Gambler(Node):
    def start(self):
        self.every(1.0, self.roll)

    def roll(self):
        self.number = self.random.random()
        self.broadcast(Ping())


def test_reseeding_changes_the_numbers_of_nodes_and_links_and_is_repeated_by_a_rewind():
    goal = Goal("Win.", reached=lambda _: None, hint="", solution=print)
    dice = Challenge("dice", lambda: Cluster(Gambler, size=2), (goal,), controls=("restart",))
    draws = []
    for luck in (1, 2):
        attempt = Attempt(dice)
        attempt.run(1.5)
        attempt.reseed(luck)
        attempt.restart("n2")
        attempt.run(1.4)
        cluster = attempt.cluster
        *_, arrival = cluster.trace.select("deliver", node="n2")
        draws += [cluster.nodes["n1"].number, cluster.nodes["n2"].number, arrival.time]
        assert attempt.rewound(cluster.now).cluster.trace.digest() == cluster.trace.digest()
    assert len(set(draws)) == len(draws)
