"""What customers are owed: their jobs are done in time, under the lock, and they are told the truth."""

from __future__ import annotations

from typing import Any

from labkit.check.invariants import Violation
from labkit.check.reading import events
from labkit.concepts.fenced_lock.rules import MOMENT, SERVER, STORAGE, Lock, pairs
from labkit.engine.trace import Event, Trace

PATIENCE = 3.0  # seconds without a fault in which a job is done: several leases
DISTURBANCES = ("start", "crash", "partition", "heal", "link", "clock", "pause", "resume", "slow")


def under_the_lock(trace: Trace) -> Violation | None:
    """A worker does its own customers' jobs: it works as long as a job takes, holds the lock all the while, and then
    writes, under the token that it was granted."""
    lock = Lock(trace)
    jobs: dict[Any, tuple[str, float]] = {}  # text: whose job it is, and how long it takes
    since: dict[str, float] = {}  # worker: how long it has said that it holds the lock
    for event in lock.follow():
        node = str(event.node)
        if event.kind == "invoke":
            jobs[event.data["text"]] = (str(event.peer), event.data["seconds"])
        elif event.kind in ("start", "state") and lock.moment.state[node].get("holding") is not True:
            since.pop(node, None)
        elif event.kind == "state":
            since.setdefault(node, event.time)
        elif event.kind == "send" and node not in (SERVER, STORAGE) and event.data.get("$") == "Write":
            wrong = _not_under_the_lock(lock, event, jobs, since.get(node))
            if wrong is not None:
                hint = "The work is done under the lock: get it, work, write, give it back"
                return Violation.at(event, "Under the lock", f"{node} {wrong}", node, hint=hint)
    return None


def _not_under_the_lock(
    lock: Lock, event: Event, jobs: dict[Any, tuple[str, float]], since: float | None
) -> str | None:
    """What is wrong with a Write that a worker sends."""
    node, token, text = str(event.node), event.data.get("token"), event.data.get("text")
    grants = [grant for grant in lock.got.get(node, []) if grant.token == token]
    if not grants:
        return f"writes under token {token}, which {SERVER} has not granted it since it came up"
    if since is None and grants[-1].came == event.time:
        since = event.time  # it shows that it holds the lock at the end of this step
    if since is None:
        return f"writes under token {token} and says itself that it does not hold the lock (`holding`)"
    worker, seconds = jobs.get(text, ("", 0.0))
    if worker != node:
        return f"writes {text!r}, which is {f'the job of {worker}' if worker else 'nobody’s job'}"
    worked = (event.time - since) * lock.rates.get(node, 1.0)
    if worked < seconds - MOMENT:
        return f"writes {text!r} {worked:.3f} s after it got the lock, and that job takes {seconds:g} s"
    return None


def told_the_truth(trace: Trace) -> Violation | None:
    """A customer is told Done(token) when the storage has written the line, and not before."""
    lock, written, jobs = Lock(trace), list[Any](), dict[tuple[str, Any], tuple[str, str]]()
    for event in lock.follow():
        if event.kind == "state" and event.node == STORAGE:
            written += [text for _, text in lock.lines]
        elif event.kind == "send" and event.node == STORAGE and event.data.get("$") == "Written":
            written.append(event.data.get("text"))  # it may crash before it shows the line
        elif event.kind == "invoke":
            jobs[str(event.node), event.id] = (str(event.peer), event.data["text"])
        elif event.kind == "ok":
            worker, text = jobs[str(event.node), event.id]
            reply = event.data
            token = reply.get("token") if isinstance(reply, dict) and reply.get("$") == "Done" else None
            if token is None:
                what, hint = f"{worker} answered the job {text!r} with {reply!r}", "The answer is Done(token=...)"
            elif text not in written:
                what = (
                    f"{worker} answered that {text!r} was written under token {token}, and {STORAGE} has not written it"
                )
                hint = "It is done when the Written of this very line has come"
            else:
                continue
            return Violation.at(event, "Told the truth", what, worker, hint=hint)
    return None


# --- progress: every job is done in the end


class Jobs:
    """The jobs that wait, and since when nothing was wrong."""

    def __init__(self, lock: Lock):
        self.lock = lock
        self.waiting: dict[tuple[str, Any], tuple[str, str, float]] = {}  # worker, text, when asked
        self.calm = 0.0
        self.paused: set[str] = set()
        self.crashed: dict[str, float] = {}

    def take(self, event: Event) -> None:
        node = str(event.node)
        if event.kind == "invoke":
            self.waiting[node, event.id] = (str(event.peer), event.data["text"], event.time)
        elif event.kind == "ok":
            self.waiting.pop((node, event.id), None)
        elif event.kind in DISTURBANCES:
            self.calm = event.time
            if event.kind == "crash":
                self.crashed[node] = event.time
                self.waiting = {job: what for job, what in self.waiting.items() if what[0] != node}
            if event.kind in ("pause", "resume", "crash"):
                (self.paused.add if event.kind == "pause" else self.paused.discard)(node)

    def late(self, now: float) -> tuple[str, str, float] | None:
        """A job that has waited too long, though nothing is wrong."""
        if now <= self.calm + PATIENCE or not self.waiting:
            return None
        moment = self.lock.moment
        if not moment.clean or moment.sides or self.paused or not {SERVER, STORAGE} <= set(moment.state):
            return None
        late = [job for job in self.waiting.values() if now > max(job[2], self.calm) + PATIENCE]
        written = {text for _, text in self.lock.lines} if late else set()
        return next((job for job in late if job[1] not in written), None)  # some customers do not wait for the answer


def finished(trace: Trace) -> Violation | None:
    """A job is done `PATIENCE` seconds after it was asked for, and after the last fault, unless its worker crashed."""
    lock = Lock(trace)
    jobs = Jobs(lock)
    event = None
    for event in lock.follow():
        jobs.take(event)
        if late := jobs.late(event.time):
            return _unfinished(lock, jobs, event, *late, event.time)
    late = jobs.late(trace.now)
    return _unfinished(lock, jobs, event, *late, trace.now) if late and event else None


def _unfinished(lock: Lock, jobs: Jobs, event: Event, worker: str, text: str, asked: float, now: float) -> Violation:
    since = max(asked, jobs.calm)
    why, hint = _why(lock, jobs, worker, since)
    what = (
        f"{worker} was given the job {text!r} at {asked:.3f} s, and has not done it {now - since:.1f} s after the last "
        f"fault: {why}"
    )
    return Violation.at(event, "Every job is done", what, worker, hint=hint)


def _why(lock: Lock, jobs: Jobs, worker: str, since: float) -> tuple[str, str]:
    """Why a job is not done, and what to do about it."""
    asked = [time for (who, _), time in lock.asked.items() if who == worker and time >= since]
    granted = [(time, to, token) for time, to, token in lock.grants]
    if not any(who == worker for who, _ in lock.asked):
        return "it has not sent an Acquire", "Who is given a job asks for the lock"
    if any(to == worker and time >= since for time, to, _ in granted):
        tokens = [token for time, to, token in granted if to == worker and time >= since and type(token) is int]
        accepted = max((line[0] for line in lock.lines), default=0)
        if tokens and accepted > max(tokens):
            what = f"it was granted token {max(tokens)}, and {STORAGE}, which has seen token {accepted}, refuses it"
            return what, "Tokens must grow, also across restarts"
        what = f"it was granted the lock {len(tokens)} time{'s' * (len(tokens) != 1)} since"
        return what, "Does it write, and is it told that it was written?"
    if not asked:
        return (
            "it asked for the lock, had no answer, and has not asked again. Messages get lost, and the lock may have "
            "been another's",
            "Ask again after a while",
        )
    if not granted:
        return (
            f"{SERVER} has never granted the lock to anybody",
            "Answer an Acquire with a Granted when the lock is free",
        )
    time, to, token = granted[-1]
    down = f", which crashed at {jobs.crashed[to]:.3f} s" if jobs.crashed.get(to, 0) > time else ""
    what = f"{SERVER} granted the lock last at {time:.3f} s, to {to}{down} (token {token}), and has refused it since"
    return what, f"A lease ends by itself: {SERVER} must count it too"


def jobs_were_done(trace: Trace) -> Violation | None:
    """A guard: of a run in which nothing was written nothing can be said."""
    if any(event.node == STORAGE and pairs(event.data.get("lines")) for event in events(trace, "state")):
        return None
    hint = "Keep in self.lines what was written, as pairs of token and text"
    return Violation.at_end(trace, "Something is written", f"{STORAGE} never showed a line", STORAGE, hint=hint)
