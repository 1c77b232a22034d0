"""Each part runs the tester against pairs of stores that differ in nothing but one bug."""

from itertools import count

from labkit.authoring import Assumptions, Crashes, Exercise, Hunt, Partitions, SystemModel

from . import systems
from .history import REPLICAS, REQUESTS
from .rules import MAX_REQUESTS, caught, noticed, proven, provoked, well_formed

RUN_SECONDS = 20.0
# A request takes about 7 steps, and up to ten times as many at an isolated replica.
MAX_STEPS = 100_000
ROLES = {"tester": "Tester", "nemesis": "Nemesis", **dict.fromkeys(REPLICAS, "Replica")}
MODEL = SystemModel(
    clusters=ROLES,
    faults=(
        Crashes(
            of=REPLICAS,
            statement="A replica crashes and restarts only when your tester asks for that. It then "
            "loses its memory and its open requests, and keeps its disk. All three may be down.",
        ),
        Partitions(
            of=REPLICAS,
            statement="A replica is isolated only when your tester asks for that. The tester and "
            "the nemesis still reach it.",
        ),
    ),
    assumptions=Assumptions(
        durations="",
        workload=f"A run ends at the first alarm, or after {RUN_SECONDS:g} s. It may have up "
        f"to {MAX_REQUESTS:,} requests, and a few hundred are enough.",
    ),
)


def obey_nemesis(s):
    """Inject the faults that the tester asks for, until its alarm, or a limit of the run."""
    isolated = []
    numbers = count(1)
    flood = s.sends(where=lambda sent: sent.kind in REQUESTS and next(numbers) > MAX_REQUESTS)
    s.wait(0.0)
    while s.now < RUN_SECONDS and not s.state("nemesis")["alarm"] and not flood():
        change = s.changes("down", "isolated", "alarm", among=["nemesis"])
        s.wait_until(
            lambda change=change: change() or flood(),
            RUN_SECONDS - s.now,
            may_time_out="a test need not ask for anything",
        )
        wanted = s.state("nemesis")
        for node in REPLICAS:
            if node in wanted["down"] and s.cluster.up(node):
                s.crash(node)
            elif node not in wanted["down"] and not s.cluster.up(node):
                s.restart(node)
        if wanted["isolated"] != isolated:
            isolated = wanted["isolated"]
            isolate(s, [node for node in REPLICAS if node in isolated])


def isolate(s, nodes):
    if nodes:  # The tester and the nemesis are on both sides.
        s.cluster.partition([*nodes, "tester", "nemesis"], [n for n in ROLES if n not in nodes])
    else:
        s.cluster.heal()


def hunt(name, title, bug, runs=6):
    return Hunt(
        name,
        title,
        points=1,
        scenario=obey_nemesis,
        rules=(well_formed, proven),
        roles=ROLES,
        runs=runs,
        steps=MAX_STEPS,
        subject="Replica",
        designs=systems.DESIGNS,
        bug=bug,
        catch=caught(name),
        misses=(noticed(name), provoked(name)),
    )


STAGES = {
    "one client": [hunt("a", "Bug A shows with one client", systems.CachesReads)],
    "crashes": [hunt("b", "Bug B shows after crashes", systems.WritesLate)],
    "several clients": [hunt("c", "Bug C shows when requests overlap", systems.Races)],
    "partitions": [
        hunt("d", "Bug D shows during a partition", systems.ReadsAlone),
        hunt("e", "Bug E shows after a partition", systems.WritesAlone),
    ],
    "retries": [hunt("f", "Bug F loses nothing", systems.AppliesTwice)],
    "silence": [hunt("g", "Bug G gives no wrong answer", systems.Hangs)],
    # Random faults meet this bug less often than the others, so it gets more runs.
    "two faults at once": [
        hunt("h", "Bug H needs two faults at once", systems.ForgetsPromise, runs=12)
    ],
}
exercise = Exercise(
    "Bug hunt",
    nodes=("Tester",),
    parts=tuple(part for parts in STAGES.values() for part in parts),
    stages={title: tuple(part.name for part in parts) for title, parts in STAGES.items()},
    model=MODEL,
    budget=600.0,  # A test with `MAX_REQUESTS` is several times as busy as the reference.
)
