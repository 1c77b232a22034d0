"""Checks for the MapReduce lab (Dean and Ghemawat 2004): a coordinator for given workers.

The input is drawn here and sent only to the workers, so a coordinator cannot count by itself.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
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
# Three workers need 22 s for the large job, which leaves time for several generous timeouts.
DEADLINE = 60.0
# Four workers need up to 3 s for a small job, if backups keep them busy.
PARALLEL_TARGET = 3.5
# With a straggler, backups need up to 4 s. Waiting out a timeout of over 3 s takes up to 8 s.
STRAGGLER_TARGET = 5.0
RETRY_INTERVAL = 0.5  # seconds after which the client repeats its request
RESTART_INTERVAL = 1.5  # seconds; a little less than the usual job takes at best
SLOWDOWN = 20.0

# With up to four reduce tasks, the workers' hash gives each task some of these words.
WORDS = ("tea", "figs", "jam", "rice", "oats", "salt", "ham", "beans", "honey", "soup")
# A chunk's length is in words, of which a worker maps ten a second.
USUAL_CHUNK = 5
LONG_CHUNK = 30
MAPS = 8
REDUCES = 4
USUAL_JOB = (USUAL_CHUNK,) * MAPS
# The chunks and the number of reduce tasks. With uneven chunks, a coordinator that ignores the
# replies must allow a second for every map task, and so misses the targets.
SMALL_JOBS = (
    (USUAL_JOB, REDUCES),
    ((10, 10) + (2,) * 14, REDUCES),
    ((10, 7, 7, 4, 4, 3, 3, 2, 2, 2, 2, 2), 3),
)
# One worker cannot map this before the deadline, so it is no use giving each the whole job.
LARGE_JOB = (10,) * 64
# Even one phase of this many tasks takes longer than the time between two restarts.
TASKS_OF_LONG_PHASE = 12
FIRST_TASK_CRASH = 0.2  # seconds after the request, when the worker is in the middle of the task

WIDE_MAPS = Range(1, 20)
WIDE_REDUCES = Range(1, 12)
# Most of the adversary's runs have neither, because both leave less of the job to the attack.
HAS_LONG_CHUNK = (False, False, True)
HAS_STRAGGLER = (False, False, False, True)
# Faults from the start delay the map phase, so half of the attacks wait this many seconds.
ATTACK_DELAY = (0.5, 2.0)
ATTACK_SECONDS = (1.0, 3.0)  # about one phase, or the whole job
# Ten times the seed with which the hardest mutant first fails (see mutants/seeds.toml).
ADVERSARY_RUNS = 630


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
            "takes between 0.2 s and 1 s, or 3 s if its chunk is long, and a reduce task about "
            f"0.5 s. One worker may be a straggler, which takes {SLOWDOWN:g} times as long. A "
            "worker that crashes loses the output of its map tasks, but not the input."
        ),
        workload=(
            f"There is one job, with up to {len(LARGE_JOB)} map tasks and {WIDE_REDUCES.high} "
            "reduce tasks. At most one chunk is long. The client repeats its `Run` every "
            f"{RETRY_INTERVAL:g} s until it gets a `Result`, which may answer any `Run`."
        ),
        requirements=(
            "The cost targets are for a *small job*. It has no long chunk, up to 16 map tasks that "
            f"take at most 5 s in all, and up to {REDUCES} reduce tasks. In the part *restart*, "
            f"the coordinator restarts every {RESTART_INTERVAL:g} s until the job is finished. "
            f"There each phase has up to {TASKS_OF_LONG_PHASE} tasks of about 0.5 s."
        ),
        adversary=(REPEATED_ATTACKS,),
    ),
)


class Job:
    """Stores random input at the workers, and lets the client ask for its word counts."""

    def __init__(self, s: Scenario, lengths: Sequence[int], reduces: int = REDUCES) -> None:
        self._s = s
        chunks = {
            f"map{number}": " ".join(s.random.choices(WORDS, k=length))
            for number, length in enumerate(lengths, start=1)
        }
        self._maps = list(chunks)
        self._reduces = [f"reduce{number}" for number in range(1, reduces + 1)]
        self._unmapped = set(chunks)
        self._is_mapped = s.sends("Mapped", self._ends_map_phase)
        self.is_finished = s.sends("Result", lambda message: message.receiver == CLIENT)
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

    def next_reduce(self) -> Envelope | None:
        """Run until a `Reduce` is sent after the map phase. An earlier one may be a decoy."""
        self._s.wait_until(self._is_mapped, DEADLINE, may_time_out="the rule Progress judges that")
        return next_message(self._s, "Reduce", lambda request: bool(sources_of(self._s, request)))

    def _ends_map_phase(self, reply: Envelope) -> bool:
        self._unmapped.discard(reply["task"])
        return not self._unmapped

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


def small_job(s: Scenario, lengths: Sequence[int], reduces: int) -> Job:
    return Job(s, s.random.sample(lengths, len(lengths)), reduces)


def with_long_chunk(s: Scenario, lengths: Sequence[int]) -> list[int]:
    changed = list(lengths)
    changed[s.random.randrange(len(changed))] = LONG_CHUNK
    return changed


def next_message(
    s: Scenario, kind: str, where: Callable[[Envelope], bool] | None = None
) -> Envelope | None:
    """Run until a matching message of this kind is sent, and return it."""
    return s.wait_until(
        s.sends(kind, where), DEADLINE, may_time_out="the rule Progress judges that"
    )


def sources_of(s: Scenario, request: Envelope) -> list[str]:
    """Return the workers from which a `Reduce` is to fetch."""
    sources = request["sources"]
    if not isinstance(sources, dict):
        return []  # The worker will raise an exception.
    return [worker for worker in s.nodes("Worker") if worker in sources.values()]


def slow_down(s: Scenario, worker: str) -> None:
    s.call("admin", worker, "Slow", times=SLOWDOWN)


def lose(s: Scenario, worker: str) -> None:
    s.lost.add(worker)
    s.crash(worker)


def no_faults(s: Scenario) -> None:
    job = small_job(s, *s.draw(job=SMALL_JOBS))
    job.submit()
    job.wait_for_end()


def early_crash(s: Scenario) -> None:
    """Workers crash during their first tasks, so no finished output is lost."""
    size, fault = s.draw(size=("usual", "long chunk", "large"), fault=("is lost", "all restart"))
    # The victim does not depend on the program, which could otherwise offer a decoy.
    victim = s.draw(victim=s.nodes("Worker"))
    lengths = LARGE_JOB if size == "large" else USUAL_JOB
    job = Job(s, with_long_chunk(s, lengths) if size == "long chunk" else lengths)
    job.submit()
    if next_message(s, "Map", lambda request: request.receiver == victim):
        s.wait(FIRST_TASK_CRASH)
        if fault == "is lost":
            lose(s, victim)
        else:
            s.restart(*s.nodes("Worker"))
    job.wait_for_end()


def lost_output(s: Scenario) -> None:
    """A worker crashes when a reduce task needs its output, or as soon as it has any."""
    moment, crash, lengths = s.draw(
        moment=("reduce phase", "map phase"),
        crash=("restarts", "is lost", "restarts twice"),
        lengths=(USUAL_JOB, LARGE_JOB),
    )
    job = Job(s, lengths)
    job.submit()
    for _ in range(2 if crash == "restarts twice" else 1):
        reply = next_message(s, "Mapped")
        if reply is None:
            break
        victim = reply.sender
        if moment == "reduce phase":
            request = job.next_reduce()
            if request is None:
                break
            victim = s.random.choice(sources_of(s, request))
        if crash == "is lost":
            lose(s, victim)
        else:
            s.restart(victim)
    job.wait_for_end()


def straggler(s: Scenario) -> None:
    """One worker is slow from the start, or from its first reduce task on."""
    phase, shape = s.draw(phase=("map", "reduce"), job=SMALL_JOBS)
    job = small_job(s, *shape)
    if phase == "map":
        slow_down(s, s.random.choice(s.nodes("Worker")))
        job.submit()
    else:
        job.submit()
        # The worker fetches before it computes, so it is slow by then.
        if request := job.next_reduce():
            slow_down(s, request.receiver)
    job.wait_for_end()


def restarts(s: Scenario) -> None:
    """The coordinator never stays up for a whole job, nor for a whole phase of the larger job."""
    maps, reduces = s.draw(tasks=((MAPS, REDUCES), (TASKS_OF_LONG_PHASE, TASKS_OF_LONG_PHASE)))
    job = Job(s, [USUAL_CHUNK] * maps, reduces)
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
    lengths = [USUAL_CHUNK] * maps
    if s.draw(has_long_chunk=HAS_LONG_CHUNK):
        lengths = with_long_chunk(s, lengths)
    job = Job(s, lengths, reduces)
    if s.draw(has_straggler=HAS_STRAGGLER):
        slow_down(s, rng.choice(s.nodes("Worker")))
    job.submit()

    for model in attack_models(s, MODEL):
        s.wait(rng.choice([0.0, rng.uniform(*ATTACK_DELAY)]))
        s.attack(model, seconds=rng.choice(ATTACK_SECONDS))
    job.wait_for_end()


RULES = (correct_counts, finishes(DEADLINE))
PARALLEL = quick(
    "Parallel work",
    PARALLEL_TARGET,
    f"Four workers finish a small job within {PARALLEL_TARGET:g} s.",
)
NO_WAITING = quick(
    "No waiting for a straggler",
    STRAGGLER_TARGET,
    f"Four workers finish a small job within {STRAGGLER_TARGET:g} s, even if one of them becomes "
    "a straggler.",
)
part = partial(Part, roles=roles(), latency=LATENCY)

exercise = Exercise(
    "MapReduce",
    ("Coordinator",),
    (
        part("parallel", "The workers share the job", 1.5, no_faults, (*RULES, PARALLEL)),
        part(
            "crash", "The task of a crashed worker is run again", 1.5, early_crash, RULES, runs=12
        ),
        part("output", "Lost map output is made again", 1.5, lost_output, RULES, runs=12),
        part(
            "straggler",
            "A slow worker does not hold up the job",
            1.5,
            straggler,
            (*RULES, NO_WAITING),
            runs=6,
        ),
        part("restart", "A restarted coordinator continues the job", 1.5, restarts, RULES),
        Adversary(
            2.5,
            MODEL,
            adversary,
            (correct_counts, finishes_after_faults(DEADLINE)),
            runs=ADVERSARY_RUNS,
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
