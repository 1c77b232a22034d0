"""The challenge of the unit "Welcome": a failure that outlasts its fault."""

from __future__ import annotations

import math

from labkit import Cluster
from labkit.authoring import Attempt, Challenge, Goal, Parameter
from labkit.view.director import Focus, join_names

from .animations import Villager, caption_hearing, label_villager, tag_rumour

TELLINGS = {"once": 1, "three times": 3, "forever": math.inf}
# The village runs in real time, so these leave a person time to watch and to click.
LATENCY = (1.0, 2.0)
FIRST_TELLING = 2.0
REPEAT_INTERVAL = 4.0


def village(tells: str) -> Cluster:
    """Five villagers on a network that loses nothing, shortly before the rumour starts."""

    class Repeater(Villager):
        def start(self) -> None:
            self.heard = False
            self.told = 0
            if self.id == "n1":
                self.after(FIRST_TELLING, self.begin)

        def begin(self) -> None:
            if not self.heard:  # After a restart, n1 may hear it from the others first.
                self.tell()

        def tell(self) -> None:
            super().tell()
            self.told += 1
            if self.told < TELLINGS[tells]:
                self.after(REPEAT_INTERVAL, self.tell)

    cluster = Cluster(Repeater, size=5, seed=2, latency=LATENCY)
    cluster.start()
    return cluster


def missed_for_good(cluster: Cluster, tells: str) -> str | None:
    villagers = cluster.nodes
    uninformed = [id for id, villager in villagers.items() if not villager.heard]
    will_tell = "n1" in uninformed or any(
        villager.heard and villager.told < TELLINGS[tells] for villager in villagers.values()
    )
    if not uninformed or will_tell or not _is_repaired_and_quiet(cluster):
        return None
    return (
        f"Everything works again, but nobody is going to tell {join_names(uninformed)} the "
        "rumour. The fault is over, and the failure remains."
    )


def _is_repaired_and_quiet(cluster: Cluster) -> bool:
    """Return whether all nodes run, the network is whole, and no message is in flight."""
    trace = cluster.trace
    sent_count = len(list(trace.select("send")))
    finished_count = len(list(trace.select("deliver", "drop")))
    is_whole = not trace.at(cluster.now).sides
    return all(map(cluster.up, cluster.ids)) and is_whole and sent_count == finished_count


def crash_and_restart(attempt: Attempt) -> None:
    attempt.say("Crash n3, so that it misses the rumour.")
    attempt.crash("n3")
    attempt.run(FIRST_TELLING + REPEAT_INTERVAL)
    attempt.say("Now restart it. Will anyone tell it?")
    attempt.restart("n3")
    attempt.run(REPEAT_INTERVAL + max(LATENCY))


CHALLENGES = (
    Challenge(
        name="stop the rumour",
        cluster=village,
        goals=(
            Goal(
                "Break something and repair it, so that a villager is left without the rumour.",
                reached=missed_for_good,
                hint=(
                    "Click n3 and choose Crash. Press ▶, and wait until the others have stopped "
                    "talking. Then click n3 and choose Restart."
                ),
                solution=crash_and_restart,
            ),
            Goal(
                "Do it again, in a village that repeats the rumour forever.",
                reached=missed_for_good,
                hint="Try a longer crash, or a partition. What happens once you repair it?",
                solution=crash_and_restart,
                impossible=(
                    "However long the fault lasts, the rumour is repeated after it has ended, and "
                    "then it arrives. This village tolerates every fault that is repaired."
                ),
                settings={"tells": "forever"},
            ),
        ),
        controls=("crash", "restart", "partition"),
        parameters=(
            Parameter("tells", "Each villager tells it", values=tuple(TELLINGS), default="once"),
        ),
        focus=Focus(watch=label_villager, messages=tag_rumour, says={"heard": caption_hearing}),
        speed=1.0,
    ),
)
