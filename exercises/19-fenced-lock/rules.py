"""Properties of a lock with leases and fencing tokens (Gray and Cheriton 1989; Burrows 2006; Kleppmann 2016).

`n1` is the lock service, `n2` the storage, and all other nodes are workers. They send `Acquire(request)`,
`Granted(request, token)`, `Release(token)`, `Write(token, text)` and `Written(token, text)`. Workers publish `holding`,
and the storage publishes `lines`, as (token, text) pairs. A client sends a worker `Job(text, seconds)` and gets
`Done(token)`. Jobs must finish in time, run under the lock, and be reported truthfully.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from itertools import pairwise
from typing import Any, NamedTuple

from labkit import Event, Trace
from labkit.authoring import CHANGING
from labkit.check import ClusterState, Violation, events

SERVER, STORAGE = "n1", "n2"
LEASE, DRIFT = 0.4, 0.05
LONGEST = LEASE / (1 - DRIFT)  # true seconds that a lease lasts if its holder's clock is as slow as it may be
MOMENT = 0.001


class Grant(NamedTuple):
    """A grant as its worker got it: for which request, under which token; when asked, sent, and come."""

    request: Any
    token: Any
    asked: float
    sent: float
    came: float


def pairs(lines: Any) -> list[tuple[int, Any]] | None:
    """The lines that a storage shows, as pairs of token and text; None if they are something else."""
    if not isinstance(lines, list | tuple) or not all(
        isinstance(line, list | tuple) and len(line) == 2 for line in lines
    ):
        return None
    return [(line[0], line[1]) for line in lines] if all(type(line[0]) is int for line in lines) else None


class Lock:
    """What has been asked, granted and released by an event of a run."""

    def __init__(self, trace: Trace):
        self.trace, self.moment = trace, ClusterState()
        self.asked: dict[tuple[str, str], float] = {}  # (worker, request): when first sent
        self.grants: list[tuple[float, str, Any]] = []  # as the server sent them: when, to whom, token
        self.got: dict[str, list[Grant]] = defaultdict(list)  # worker: since its boot
        self.released: list[tuple[float, str, Any]] = []  # as they came to the server
        self.boots: dict[str, list[float]] = defaultdict(list)
        self.lines: list[tuple[int, Any]] = []  # as the storage showed them last
        self.rates: dict[str, float] = {}  # how fast the clocks go that are not right
        self._sent: dict[int | None, float] = {}  # when each message was

    def follow(self) -> Iterator[Event]:
        """Each event, after it is taken in."""
        for event in events(self.trace):
            if event.kind in CHANGING:
                self.moment.apply(event)
            self.take(event)
            yield event

    def take(self, event: Event) -> None:
        _, time, kind, node, peer, id, _, data = event
        if node is None:
            return
        if kind == "send":
            self._send(event, data.get("$"), node, peer or "")
        elif kind == "deliver":
            self._deliver(event, data.get("$"), node, peer or "")
        elif kind == "duplicate":
            self._sent[id] = time
        elif kind == "start":
            self.boots[node].append(time)
            self.got.pop(node, None)
        elif kind == "clock":
            self.rates[node] = data.get("rate", 1.0)
        elif kind == "state" and node == STORAGE and "lines" in data:
            self.lines = pairs(data["lines"]) or []

    def _send(self, event: Event, kind: str, node: str, peer: str) -> None:
        self._sent[event.id] = event.time
        if kind == "Acquire":
            self.asked.setdefault((node, str(event.data.get("request"))), event.time)
        elif kind == "Granted" and node == SERVER:
            self.grants.append((event.time, peer, event.data.get("token")))

    def _deliver(self, event: Event, kind: str, node: str, peer: str) -> None:
        sent, token = self._sent.get(event.id, 0.0), event.data.get("token")
        if kind == "Granted" and peer == SERVER:
            request = event.data.get("request")
            asked = self.asked.get((node, str(request)), sent)
            self.got[node].append(Grant(request, token, asked, sent, event.time))
        elif kind == "Release" and node == SERVER:
            self.released.append((event.time, peer, token))

    def restarted(self, node: str, since: float, until: float) -> float | None:
        """When a node was booted again between two times."""
        return next((boot for boot in self.boots[node][1:] if since < boot <= until), None)


def one_holder(trace: Trace) -> Violation | None:
    """At no time do two workers hold the lock, as long as clocks gain or lose no more than DRIFT."""
    lock, held = Lock(trace), dict[str, float]()
    for event in lock.follow():
        node = str(event.node)
        if event.kind == "crash":
            held.pop(node, None)
        if event.kind != "state" or "holding" not in event.data:
            continue
        if event.data["holding"] is not True:
            held.pop(node, None)
            continue
        held.setdefault(node, event.time)
        others = sorted(set(held) - {node})
        if others:
            old = others[0]
            why, hint = _whose_fault(lock, event.time, old, held[old], node)
            return Violation.at(
                event, "One holder", f"{old} and {node} both hold the lock: {why}", old, node, hint=hint
            )
    return None


def _whose_fault(lock: Lock, now: float, old: str, since: float, new: str) -> tuple[str, str]:
    """Why two workers hold the lock, and what to do about it."""
    mine = [grant for grant in lock.got.get(old, []) if grant.came <= since]
    if not mine:
        return f"{SERVER} has granted {old} nothing", "Hold the lock when a Granted has come, and not before"
    grant = mine[-1]
    if now > grant.asked + LONGEST + MOMENT:
        again = [time for (worker, _), time in lock.asked.items() if worker == old and grant.asked < time < since]
        if again and now <= max(again) + LONGEST + MOMENT:
            return (
                f"{old} asked at {grant.asked:.3f} s and again at {max(again):.3f} s, and took the answer to its first "
                "request for one to its last",
                "A lease counts from the request that was granted",
            )
        if now <= grant.came + LONGEST + MOMENT:
            return (
                f"{old} asked at {grant.asked:.3f} s, and counts its lease of {LEASE:g} s from the answer, which came "
                f"at {grant.came:.3f} s. {SERVER} began to count when it answered, which was earlier",
                "The holder must count from when it asked",
            )
        return (
            f"{old} asked at {grant.asked:.3f} s for a lease of {LEASE:g} s, and held it for {now - grant.asked:.2f} s",
            "A lease ends by itself, whether the work is done or not",
        )
    return _granted_too_early(lock, old, new, grant)


def _granted_too_early(lock: Lock, old: str, new: str, grant: Grant) -> tuple[str, str]:
    theirs = [sent for sent, worker, _ in lock.grants if worker == new]
    if not theirs:
        return f"{SERVER} has granted {new} nothing", "Hold the lock when a Granted has come, and not before"
    given = theirs[-1]
    if given < grant.sent and lock.got.get(new):  # the later grant has overtaken the earlier one
        old, new, grant, given = new, old, lock.got[new][-1], grant.sent
    before = max((sent for sent, worker, _ in lock.grants if worker == old and sent <= given), default=grant.sent)
    boot = lock.restarted(SERVER, before, given)
    if boot is not None:
        return (
            f"{SERVER} came up at {boot:.3f} s and granted it to {new} at {given:.3f} s, while {old} had its lease",
            "A lock server that restarts does not know who holds the lock: wait as long as a lease may last",
        )
    for came, worker, token in lock.released:
        if grant.sent <= came <= given and token != grant.token:
            return (
                f"{SERVER} took a Release of {worker} under token {token} for one of {old}, who holds it under token "
                f"{grant.token}",
                "A Release may come late, or twice: look at its token",
            )
    if given < before:
        old, new, waited = new, old, before - given
    else:
        waited = given - before
    if waited < LEASE / (1 + DRIFT) - MOMENT:
        what = f"{SERVER} granted it to {new} {waited:.2f} s after {old}, whose lease is {LEASE:g} s"
        return what, "Grant the lock to another worker when it is given back, or when the lease is over"
    return (
        f"{SERVER} granted it to {new} {waited:.3f} s after {old}, whose clock may be slow, while that of {SERVER} may "
        "be fast",
        "For a lease that both measure, wait LEASE * (1 + DRIFT) / (1 - DRIFT)",
    )


def one_lease(trace: Trace) -> Violation | None:
    """The lock server grants the lock to another worker only when it was given back, or a lease has passed by the
    server's own clock."""
    lock = Lock(trace)
    for event in lock.follow():
        if event.kind != "send" or event.node != SERVER or event.data.get("$") != "Granted" or len(lock.grants) < 2:
            continue
        (before, old, token), (now, new, _) = lock.grants[-2:]
        given_back = any(worker == old and time >= before for time, worker, _ in lock.released)
        if new != old and not given_back and (now - before) * lock.rates.get(SERVER, 1.0) < LEASE - MOMENT:
            what = (
                f"{SERVER} grants the lock to {new} {now - before:.3f} s after it granted it to {old} (token {token}), "
                f"which has not given it back, and whose lease is {LEASE:g} s"
            )
            hint = "Grant the lock to another worker when it is given back, or when the lease is over"
            return Violation.at(event, "One lease", what, SERVER, old, new, hint=hint)
    return None


def tokens_grow(trace: Trace) -> Violation | None:
    """Each grant has a greater token than all grants to others before it, also across crashes of the lock service."""
    lock = Lock(trace)
    for event in lock.follow():
        if not (event.kind == "send" and event.node == SERVER and event.data.get("$") == "Granted"):
            continue
        _, worker, token = lock.grants[-1]
        if type(token) is not int:
            what = f"{SERVER} grants the lock under the token {token!r}"
            return Violation.at(event, "Tokens grow", what, SERVER, hint="A token is a whole number")
        earlier = [(given, when, to) for when, to, given in lock.grants[:-1] if to != worker and given >= token]
        if earlier:
            given, when, to = max(earlier)
            boot = lock.restarted(SERVER, when, event.time)
            why = f", and was restarted at {boot:.3f} s" if boot else ""
            what = f"{SERVER} grants {worker} the token {token}, after it granted {to} the token {given}{why}"
            hint = (
                "What must not go back belongs on the disk" if boot else "Each grant has a greater token than the last"
            )
            return Violation.at(event, "Tokens grow", what, SERVER, worker, to, hint=hint)
    return None


def fenced(trace: Trace) -> Violation | None:
    """The storage takes nothing under a smaller token than one that it has taken before, also across its crashes; and
    what it has taken stays."""
    lock, said, before = Lock(trace), list[Any](), list[tuple[int, Any]]()
    for event in lock.follow():
        if event.kind == "send" and event.node == STORAGE and event.data.get("$") == "Written":
            said.append(event.data.get("text"))
        if event.kind != "state" or event.node != STORAGE or "lines" not in event.data:
            continue
        if wrong := _wrong(lock, event.data["lines"], before, said):
            property, what, hint = wrong
            return Violation.at(event, property, what, STORAGE, hint=hint)
        before = lock.lines
    return None


def _wrong(lock: Lock, shown: Any, before: list[tuple[int, Any]], said: list[Any]) -> tuple[str, str, str] | None:
    """What is wrong with the lines that a storage shows: the property, in words, and what to do about it."""
    lines = pairs(shown)
    if lines is None:
        return "Fencing", f"{STORAGE} shows lines = {shown!r}", "A line is a pair of token and text"
    if lines[: len(before)] != before:
        return "Lines stay", f"{STORAGE} shows {lines!r} after {before!r}", "What is written stays: keep it on the disk"
    texts = [text for _, text in lines]
    if gone := [text for text in said if text not in texts]:
        what = f"{STORAGE} answered that {gone[0]!r} is written, and has it no more"
        return "Lines stay", what, "What is written stays: keep it on the disk"
    for one, other in pairwise(lines):
        if other[0] < one[0]:
            return "Fencing", *_let_in(lock, one, other)
    return None


def _let_in(lock: Lock, before: tuple[int, Any], line: tuple[int, Any]) -> tuple[str, str]:
    workers = {token: worker for _, worker, token in lock.grants}
    what = (
        f"{STORAGE} takes {line[1]!r} of {workers.get(line[0], '?')} under token {line[0]}, after {before[1]!r} of "
        f"{workers.get(before[0], '?')} under token {before[0]}. The older lease is over, and its holder may not know: "
        "it was paused, or its message was slow"
    )
    if len(boots := lock.boots[STORAGE]) > 1:
        return f"{what}. {STORAGE} was restarted at {boots[-1]:.3f} s", "Did it forget which tokens it has seen?"
    return what, "Refuse a token that is smaller than one that you have seen"


# --- the clients' jobs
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
        self.stable_from = 0.0
        self.paused: set[str] = set()
        self.crashed: dict[str, float] = {}

    def take(self, event: Event) -> None:
        node = str(event.node)
        if event.kind == "invoke":
            self.waiting[node, event.id] = (str(event.peer), event.data["text"], event.time)
        elif event.kind == "ok":
            self.waiting.pop((node, event.id), None)
        elif event.kind in DISTURBANCES:
            self.stable_from = event.time
            if event.kind == "crash":
                self.crashed[node] = event.time
                self.waiting = {job: what for job, what in self.waiting.items() if what[0] != node}
            if event.kind in ("pause", "resume", "crash"):
                (self.paused.add if event.kind == "pause" else self.paused.discard)(node)

    def late(self, now: float) -> tuple[str, str, float] | None:
        """A job that has waited too long, though nothing is wrong."""
        if now <= self.stable_from + PATIENCE or not self.waiting:
            return None
        moment = self.lock.moment
        if not moment.clean or moment.sides or self.paused or not {SERVER, STORAGE} <= set(moment.state):
            return None
        late = [job for job in self.waiting.values() if now > max(job[2], self.stable_from) + PATIENCE]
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
    since = max(asked, jobs.stable_from)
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
