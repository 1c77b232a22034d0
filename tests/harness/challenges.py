"""A small challenge that uses every feature, and a stand-in for the notebook of a real one."""

from collections.abc import Callable
from dataclasses import replace
from functools import cache
from types import ModuleType
from typing import Any

from labkit import Cluster, Message, Node, on
from labkit.authoring import Action, Attempt, Challenge, Goal, Loss, Parameter, messages_in_flight
from labkit.catalog import Unit
from labkit.catalog.importer import import_file
from labkit.course.notebook import progress, unit_work
from labkit.course.notebook.attacks import SavedAttack
from labkit.course.notebook.challenges import locate_challenge


def find_challenge(name: str) -> Challenge:
    """The current course's challenge with this name."""
    _, challenge = locate_challenge(name)
    return challenge


def record_win(challenge: str, goal: str) -> None:
    """Store a win without any moves in the learner's progress."""
    attack = SavedAttack(values={}, moves=(), won_at=0.0)
    progress.save(progress.ReachedGoal(attack, name=challenge, key=goal))


def finder(unit: Unit) -> Callable[[str], Any]:
    """A `find` for the definitions of a unit's solved notebook."""
    return _cached_finder(unit, import_file(unit, "challenges"))


@cache
def _cached_finder(unit: Unit, module: ModuleType) -> Callable[[str], Any]:
    """The `module` is part of the key, because a test that uses another course unloads the unit's
    modules. Definitions from before that would handle outdated classes of messages.
    """
    return unit_work.finder(unit, {})


class Ping(Message):
    pass


class Counter(Node):
    """n1 pings the others once a second, and they count the pings."""

    step = 1

    def start(self):
        self.count = 0
        if self.id == "n1":
            self.every(1.0, self.ping)

    def ping(self):
        self.broadcast(Ping())

    @on(Ping)
    def count_ping(self, msg, sender):
        self.count += self.step


def counters(size: int, step: int) -> Cluster:
    cluster = Cluster(type("Counter", (Counter,), {"step": step}), size=size, latency=0.5)
    cluster.run(1.1)
    return cluster


def set_step(cluster: Cluster, step: int) -> None:
    for id in filter(cluster.up, cluster.ids):
        type(cluster.nodes[id]).step = step


def counts(cluster: Cluster) -> list[int]:
    return [cluster.nodes[id].count for id in ("n2", "n3") if cluster.up(id)]


def n3_is_ahead(cluster: Cluster) -> str | None:
    # n2 gets each ping one step before n3, so it is ahead for a moment even without a fault.
    return "n3 is ahead." if counts(cluster) != sorted(counts(cluster), reverse=True) else None


def drop_one(attempt: Attempt) -> None:
    attempt.say("One ping is enough.")
    attempt.drop(attempt.in_flight()[0])
    attempt.run(1.0)


def restart_n2(attempt: Attempt) -> None:
    attempt.run(1.0)
    attempt.restart("n2")
    attempt.run(0.5)


COUNTING = Challenge(
    name="counting",
    cluster=counters,
    goals=(
        Goal(
            "Let n3 count more than n2.",
            reached=n3_is_ahead,
            hint="Lose a ping.",
            solution=drop_one,
        ),
        Goal(
            "Make a count negative.",
            reached=lambda cluster: "Below zero." if min(counts(cluster), default=0) < 0 else None,
            hint="Try a restart.",
            solution=restart_n2,
            impossible="Counts only grow.",
            settings={"size": 3},
        ),
    ),
    controls=("crash", "restart", "partition", "drop"),
    actions=(
        Action(
            "Ping n2",
            lambda cluster: cluster.send("n1", "n2", Ping()),
            enabled=lambda cluster: cluster.up("n1"),
        ),
    ),
    parameters=(
        Parameter("size", "Nodes", values=(3, 4, 5), default=3),
        Parameter("step", "Step", values=(1, 2, 10), default=1, apply=set_step),
    ),
    status=lambda cluster, step: f"{sum(counts(cluster))} in all, in steps of {step}",
    horizon=5.0,
)


def with_goal(**changes: Any) -> Challenge:
    """`COUNTING` with only its first goal, and these changes to that."""
    return replace(COUNTING, goals=(replace(COUNTING.goals[0], **changes),))


def drop_at_the_turn(attempt: Attempt) -> None:
    attempt.next_turn()
    drop_one(attempt)


def second_pings(cluster: Cluster) -> str | None:
    return (
        "The second pings are sent." if cluster.now >= 2 and messages_in_flight(cluster) else None
    )


# It pauses at 2.0 s, and is lost at 2.5 s unless the ping to n2 has been dropped.
ONE_CHANCE = with_goal(
    solution=drop_at_the_turn,
    forbids=("partition",),
    turn=second_pings,
    is_lost=lambda cluster: cluster.now >= 2.5,
    why_lost=lambda cluster: Loss("n2 has kept up.", rewind_to=2.0),
)
