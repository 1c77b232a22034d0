"""Checks for the MapReduce lab (Dean and Ghemawat 2004): a coordinator for given workers.

The input is drawn here and sent only to the workers, so a coordinator cannot count by itself.
"""

from __future__ import annotations

from functools import partial

from labkit.authoring import (
    REPEATED_ATTACKS,
    Activity,
    Adversary,
    Assumptions,
    Crashes,
    Delays,
    Envelope,
    Exercise,
    MessageLoss,
    NodeLoss,
    Part,
    Range,
    Scenario,
    SystemModel,
    attack_models,
    is_wide,
)

from .diagnose import CLIENT, COORDINATOR
from .rules import correct_counts, finishes, finishes_after_faults, quick

LATENCY = (0.01, 0.02)
# Both leave time for several timeouts in a row, also if a design's timeout is generous.
DEADLINE = 30.0
RECOVERY_DEADLINE = 60.0
# Four workers need 1.7 s for the usual job, and 2.3 s if backups keep them busy. Two need 3.2 s.
PARALLEL_TARGET = 3.0
# With a straggler, backups finish that job in under 4 s. A timeout that suits a long chunk cannot.
STRAGGLER_TARGET = 4.5
RETRY_INTERVAL = 0.5  # seconds after which the client repeats its request
RESTART_INTERVAL = 1.5  # seconds; a little less than the usual job takes at best
SLOWDOWN = 20.0

WORDS = ("tea", "figs", "jam", "rice", "oats", "milk", "salt", "plums", "bread", "eggs")
CHUNK_WORDS = 5  # A worker maps ten words a second.
LONG_CHUNK_WORDS = 30
MAPS = 8
REDUCES = 4
WIDE_MAPS = Range(1, 20)
WIDE_REDUCES = Range(1, 12)


def roles(workers: int = 4) -> dict[str, str]:
    worker_roles = {f"w{number}": "Worker" for number in range(1, workers + 1)}
    return {COORDINATOR: "Coordinator"} | worker_roles


MODEL = SystemModel(
    clusters=(roles(3), roles(4), roles(4), roles(6)),
    faults=(
        Crashes(),
        NodeLoss(of=("Worker",), statement="In addition, one worker may crash and never restart."),
        MessageLoss(),
        Delays(),
    ),
    latency=LATENCY,
    assumptions=Assumptions(
        nodes=(
            "A worker runs one task at a time, and abandons it if it gets another. A map task "
            "takes 0.5 s, or 3 s if its chunk is long, and a reduce task about 0.5 s. One worker "
            f"may be a straggler, which takes {SLOWDOWN:g} times as long. A worker that crashes "
            "loses the output of its map tasks, but not the input."
        ),
        workload=(
            f"There is one job, with up to {WIDE_MAPS.high} map tasks and {WIDE_REDUCES.high} "
            "reduce tasks. At most one chunk is long. The client repeats its `Run` every "
            f"{RETRY_INTERVAL:g} s until it gets a `Result`, which may answer any `Run`."
        ),
        requirements=(
            f"In the part *restart*, the coordinator restarts every {RESTART_INTERVAL:g} s until "
            "the job is finished, and no chunk is long."
        ),
        adversary=(REPEATED_ATTACKS,),
    ),
)


class Job:
    """Stores random input at the workers, and lets the client ask for its word counts."""

    def __init__(
        self, s: Scenario, maps: int = MAPS, reduces: int = REDUCES, *, has_long_chunk: bool = False
    ) -> None:
        self._s = s
        self._maps = [f"map{number}" for number in range(1, maps + 1)]
        self._reduces = [f"reduce{number}" for number in range(1, reduces + 1)]
        self.is_finished = s.sends("Result", lambda message: message.receiver == CLIENT)

        lengths = dict.fromkeys(self._maps, CHUNK_WORDS)
        if has_long_chunk:
            lengths[s.random.choice(self._maps)] = LONG_CHUNK_WORDS
        chunks = {task: " ".join(s.random.choices(WORDS, k=lengths[task])) for task in lengths}
        for worker in s.nodes("Worker"):
            s.call("admin", worker, "Load", chunks=chunks, reduces=self._reduces)

    def submit(self) -> None:
        self._s.spawn(self._client())

    def wait(self, seconds: float) -> None:
        """Run for `seconds`, or until the job is finished."""
        self._s.wait_until(self.is_finished, seconds, may_time_out="the rule Progress judges that")

    def wait_for_end(self, deadline: float = DEADLINE) -> None:
        self.wait(deadline + 0.1)
        self._s.wait(max(LATENCY))  # The result reaches the client.

    def _client(self) -> Activity:
        while not self.is_finished():
            yield self._s.invoke(
                CLIENT,
                COORDINATOR,
                "Run",
                timeout=RETRY_INTERVAL,
                maps=self._maps,
                reduces=self._reduces,
            )


def next_message(s: Scenario, kind: str) -> Envelope | None:
    """Run until a message of this kind is sent, and return it."""
    return s.wait_until(s.sends(kind), DEADLINE, may_time_out="the rule Progress judges that")


def slow_down(s: Scenario, worker: str) -> None:
    s.call("admin", worker, "Slow", times=SLOWDOWN)


def lose(s: Scenario, worker: str) -> None:
    s.lost.add(worker)
    s.crash(worker)


def no_faults(s: Scenario) -> None:
    job = Job(s)
    job.submit()
    job.wait_for_end()


def early_crash(s: Scenario) -> None:
    """Workers crash during their first tasks, so no finished output is lost."""
    has_long_chunk, fault = s.draw(
        has_long_chunk=(False, True), fault=("one is lost", "all restart")
    )
    job = Job(s, has_long_chunk=has_long_chunk)
    job.submit()
    if request := next_message(s, "Map"):
        s.wait(0.2)
        if fault == "one is lost":
            lose(s, request.receiver)
        else:
            s.restart(*s.nodes("Worker"))
    job.wait_for_end()


def lost_output(s: Scenario) -> None:
    """The first worker to finish a map task crashes, at once or when the reduce phase begins."""
    moment, crash = s.draw(
        moment=("reduce phase", "map phase"), crash=("restarts", "is lost", "restarts twice")
    )
    job = Job(s)
    job.submit()
    for _ in range(2 if crash == "restarts twice" else 1):
        reply = next_message(s, "Mapped")
        if reply is None:
            break
        if moment == "reduce phase":
            next_message(s, "Reduce")
        if crash == "is lost":
            lose(s, reply.sender)
        else:
            s.restart(reply.sender)
    job.wait_for_end()


def straggler(s: Scenario) -> None:
    """One worker is slow from the start, or from its first reduce task on."""
    job = Job(s)
    if s.draw(phase=("map", "reduce")) == "map":
        slow_down(s, s.random.choice(s.nodes("Worker")))
        job.submit()
    else:
        job.submit()
        # The worker fetches before it computes, so it is slow by then.
        if request := next_message(s, "Reduce"):
            slow_down(s, request.receiver)
    job.wait_for_end()


def restarts(s: Scenario) -> None:
    """The coordinator never stays up for a whole job, nor for a whole phase of the larger job."""
    maps, reduces = s.draw(tasks=((MAPS, REDUCES), (12, 12)))
    job = Job(s, maps, reduces)
    job.submit()
    end = s.now + DEADLINE
    job.wait(RESTART_INTERVAL)
    while not job.is_finished() and s.now <= end:
        s.restart(COORDINATOR)
        job.wait(RESTART_INTERVAL)
    job.wait_for_end(deadline=0.0)


def adversary(s: Scenario) -> None:
    rng = s.random
    if is_wide(s):
        maps, reduces = s.draw(maps=WIDE_MAPS, reduces=WIDE_REDUCES)
    else:
        maps = rng.randint(2, MAPS)
        reduces = rng.randint(1, REDUCES)
    job = Job(s, maps, reduces, has_long_chunk=s.draw(has_long_chunk=(False, False, True)))
    if s.draw(has_straggler=(False, False, False, True)):
        slow_down(s, rng.choice(s.nodes("Worker")))
    job.submit()

    for model in attack_models(s, MODEL):
        # Faults from the start delay the map phase, and would seldom reach the reduce phase.
        s.wait(rng.choice([0.0, rng.uniform(0.5, 2.0)]))
        s.attack(model, seconds=rng.choice([1.0, 3.0]))
    job.wait_for_end(RECOVERY_DEADLINE)


RULES = (correct_counts, finishes(DEADLINE))
USUAL_JOB = f"Four workers finish a job of {MAPS} short chunks and {REDUCES} reduce tasks"
PARALLEL = quick("Parallel work", PARALLEL_TARGET, f"{USUAL_JOB} within {PARALLEL_TARGET:g} s.")
NO_WAITING = quick(
    "No waiting for a straggler",
    STRAGGLER_TARGET,
    f"{USUAL_JOB} within {STRAGGLER_TARGET:g} s, even if one of them becomes a straggler.",
)
part = partial(Part, roles=roles(), latency=LATENCY)

exercise = Exercise(
    "MapReduce",
    ("Coordinator",),
    (
        part("parallel", "The workers share the job", 1.5, no_faults, (*RULES, PARALLEL)),
        part("crash", "The task of a crashed worker is run again", 1.5, early_crash, RULES),
        part("output", "Lost map output is made again", 1.5, lost_output, RULES, runs=6),
        part(
            "straggler",
            "A slow worker does not hold up the job",
            1.5,
            straggler,
            (*RULES, NO_WAITING),
        ),
        part("restart", "A restarted coordinator continues the job", 1.5, restarts, RULES),
        Adversary(
            2.5,
            MODEL,
            adversary,
            (correct_counts, finishes_after_faults(RECOVERY_DEADLINE)),
            runs=630,
        ),
    ),
    stages={
        "one worker does everything": ("parallel",),
        "a worker that crashes": ("crash",),
        "output that is lost": ("output",),
        "a straggler": ("straggler",),
        "a coordinator that restarts": ("restart",),
    },
    skippable=(3, 4),
)
