"""A lock with leases and fencing tokens (Gray and Cheriton 1989; Burrows 2006, section 2.4; Kleppmann 2016).

The lock service is `n1`, the storage `n2`, all others are workers. They speak in messages named `Acquire(request)`,
`Granted(request, token)`, `Release(token)`, `Write(token, text)` and `Written(token, text)`. Workers tell as a public
attribute whether they hold the lock (`holding`), and the storage what was written (`lines`: pairs of token and text). A
customer asks a worker with `Job(text, seconds)` and is told `Done(token)`.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from itertools import pairwise
from typing import Any, NamedTuple

from labkit.check.invariants import Moment, Violation
from labkit.check.reading import events, moments_of
from labkit.engine.moment import CHANGING
from labkit.engine.trace import Event, Trace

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
        self.trace, self.moment = trace, Moment()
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


# --- for any lock whose nodes tell whether they hold it (`holding`), and which token they have let in (`accepted`)


def mutual_exclusion(trace: Trace) -> Violation | None:
    """At most one node holds the lock at any moment (Dijkstra 1965). A node that is down holds nothing."""
    for event, moment in moments_of(trace, "state"):
        holders = sorted(id for id, state in moment.state.items() if state.get("holding") is True)
        if len(holders) > 1 and event.data.get("holding") is True:
            return Violation.at(event, "Mutual exclusion", f"{' and '.join(holders)} both hold the lock", *holders)
    return None


def tokens_only_grow(trace: Trace) -> Violation | None:
    """Fencing: a storage lets nobody in whose token is smaller than one it has let in before, also across crashes."""
    highest: dict[str, int] = {}
    for event in events(trace, "state"):
        node, token = str(event.node), event.data.get("accepted")
        if isinstance(token, int):
            if token < highest.get(node, token):
                return Violation.at(event, "Fencing", f"{node} let in token {token} after token {highest[node]}", node)
            highest[node] = token
    return None


def tokens_are_unique(trace: Trace) -> Violation | None:
    """Each grant of the lock has a token greater than those of all earlier grants, also across crashes of the lock
    service. The same answer to the same request is the same grant."""
    last: tuple[str, Any] | None = None
    for event in events(trace, "send"):
        grant = str(event.peer), event.data
        if event.data.get("$") != "Granted" or grant == last:
            continue
        worker, token = grant[0], event.data["token"]
        if last is not None and token <= last[1]["token"]:
            before = f"after {last[0]} had got token {last[1]['token']}"
            what = f"{event.node} granted the lock to {worker} with token {token}, {before}"
            return Violation.at(event, "Tokens grow", what, event.node, worker, last[0])
        last = grant
    return None
