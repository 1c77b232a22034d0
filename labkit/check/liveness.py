"""Progress: what must happen in the end, or within so many seconds of virtual time (Alpern and Schneider 1985 call it
liveness).

No protocol gets on while nothing can pass. So seconds count only in calm: not while a node is paused, slow or has a bad
disk, while links are cut, clogged or lossy, or (with `quorum`) while no majority of the nodes is up and can talk; and
they begin anew with every disturbance.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from labkit.check.invariants import Violation, failed_check, name_of
from labkit.check.semantics import Meaning, by_name, refused
from labkit.check.trace_reader import steered
from labkit.engine.state import CHANGING, ClusterState, Event
from labkit.engine.trace import Trace

DISTURBANCES = frozenset(
    {"start", "crash", "pause", "resume", "slow", "faulty", "partition", "heal", "link", "clock", "damage"}
    | {"add", "remove"}
)


class StablePeriod:
    """Whether the cluster is left in peace, followed event by event.

    quorum: a majority of the nodes that is up and well is peace enough; else all must be.
    """

    def __init__(self, trace: Trace, quorum: bool = False):
        self.trace, self.quorum = trace, quorum
        self.moment = ClusterState()
        self.nodes = trace.members(self.moment)
        self.ill: dict[str, set[str]] = {}  # node: what ails it
        self.last = 0.0

    @classmethod
    def at_end(cls, trace: Trace) -> StablePeriod:
        """The same at the end of a run."""
        stability = cls(trace)
        for event in trace.select(*CHANGING, *DISTURBANCES):
            stability.apply(event)
        return stability

    def apply(self, event: Event) -> None:
        """Go on to just after the next event."""
        self.moment.apply(event)
        if event.kind not in DISTURBANCES:
            return
        self.last = event.time
        if event.kind in ("add", "remove"):
            self.nodes = self.trace.members(self.moment)
        ills = self.ill.setdefault(str(event.node), set())
        if event.kind in ("pause", "resume"):
            (ills.add if event.kind == "pause" else ills.discard)("pause")
        elif event.kind == "slow":
            (ills.add if event.data.get("seconds") else ills.discard)("slow")
        elif event.kind == "faulty":
            bad = any(event.data.get(name) for name in ("latency", "full", "lost", "misdirect", "rot"))
            (ills.add if bad else ills.discard)("disk")
        elif event.kind == "clock":
            (ills.add if event.data.get("rate", 1.0) != 1.0 else ills.discard)("clock")
        elif event.kind == "start":
            ills.discard("down")
        elif event.kind == "crash":
            ills.add("down")

    @property
    def is_stable(self) -> bool:
        """Whether nothing is wrong now."""
        if not self.moment.clean or any(s.get("reorder") or s.get("bandwidth") for s in self.moment.links.values()):
            return False
        well = [id for id in self.nodes if not self.ill.get(id) and id in self.moment.state]
        if not self.quorum:
            return len(well) == len(self.nodes) and len(set(self.moment.sides.values())) <= 1
        together = [id for id in self.moment.majority(self.nodes) if id in well]
        return 2 * len(together) > len(self.nodes)

    def stable_since(self) -> float | None:
        """Since when there is peace; None if there is none."""
        return self.last if self.is_stable else None


def eventually_always(
    trace: Trace, holds: Callable[[ClusterState], Any], within: float, *, quorum: bool = True
) -> Violation | None:
    """`holds(moment)` becomes true and stays so, at the latest `within` seconds after the last disturbance.

    Nothing is said of a run that has no such calm at its end. Raises LabkitError, naming property and event, if the
    check raises.
    """
    stability = StablePeriod(trace, quorum)
    since: float | None = None
    seq = 0  # of the event after which it was last found not to hold
    for event in trace:
        stability.apply(event)
        if event.kind in ("state", "start", "crash", "partition", "heal", "link"):
            if _ask(holds, event, stability.moment):
                since = event.time if since is None else since
            else:
                since, seq = None, event.seq
    stable_from = stability.stable_since()
    if stable_from is None or not len(trace) or trace.now < stable_from + within:
        return None
    if since is None:
        what = f"it does not hold {trace.now - stable_from:.2f} s after the last disturbance (at {stable_from:.3f} s)"
        return Violation(name_of(holds), what, seq, trace.now)
    if since > stable_from + within:
        long = since - stable_from
        what = (
            f"it came to hold {long:.2f} s after the last disturbance (at {stable_from:.3f} s), not within {within:g} s"
        )
        return Violation(name_of(holds), what, max(len(trace) - 1, 0), trace.now)
    return None


def leads_to(
    trace: Trace,
    cause: Callable[[Event, ClusterState], Any],
    effect: Callable[[Event, ClusterState], Any],
    within: float,
    *,
    quorum: bool = True,
) -> Violation | None:
    """Whatever `cause` says is followed by an `effect` of the same name, within so many seconds of calm.

    Both look at an event and the moment after it, and return a name (such as a transaction, or True), or None. Raises
    LabkitError, naming property and event, if one of them raises.
    """
    stability = StablePeriod(trace, quorum)
    open_: dict[Any, Event] = {}
    for event in trace:
        if late := _late(open_, stability, event.time, within):
            return _never_came(cause, effect, *late, stability, within)
        stability.apply(event)
        if (name := _ask(effect, event, stability.moment)) not in (None, False):
            open_.pop(name, None)
        if (name := _ask(cause, event, stability.moment)) not in (None, False):
            open_.setdefault(name, event)
    if late := _late(open_, stability, trace.now, within):
        return _never_came(cause, effect, *late, stability, within)
    return None


def clients_served(
    within: float = 1.0, meaning: Meaning = by_name, *, fair: bool = True
) -> Callable[[Trace], Violation | None]:
    """The property that a client that keeps asking is served, not only refused, within so many seconds of calm.

    Only what clients ask in calm counts, and whoever stops asking is owed nothing. meaning: as for a history; requests
    that it leaves out don't count. fair: False if it is enough that one of the clients is served, as with a lock that
    keeps no queue.
    """

    def clients_are_served(trace: Trace) -> Violation | None:
        if steered(trace):
            return None
        stability = StablePeriod(trace)
        since: dict[str | None, float] = {}  # client: when it first asked in vain
        left_out: set[tuple[str | None, int | None]] = set()
        for event in trace.select(*CHANGING, *DISTURBANCES, "invoke", "ok", "info"):
            client = event.node if fair else "clients"
            if event.kind == "invoke":
                if meaning(event.data, None) is None:
                    left_out.add((event.node, event.id))
                elif stability.is_stable:
                    since.setdefault(client, event.time)
            elif event.kind not in ("ok", "info"):
                stability.apply(event)
                if event.kind in DISTURBANCES:
                    since.clear()
            elif (event.node, event.id) in left_out:
                continue
            elif event.kind == "ok" and not refused(event.data):
                since.pop(client, None)
            elif event.time >= since.get(client, event.time) + within:
                who = f"{client} has" if fair else "clients have"
                what = f"{who} asked in vain since {since[client]:.3f} s, though nothing is in the way"
                return Violation.at(event, "Clients are served", what, *_nodes(event))
        return None

    return clients_are_served


def _late(waiting: dict[Any, Event], stability: StablePeriod, now: float, within: float) -> tuple[Any, Event] | None:
    """What has waited too long, of all that was caused."""
    stable_from = stability.stable_since() if waiting else None
    if stable_from is None or now <= stable_from + within:
        return None
    return next(((name, event) for name, event in waiting.items() if now > max(stable_from, event.time) + within), None)


def _never_came(cause: Any, effect: Any, name: Any, event: Event, stability: StablePeriod, within: float) -> Violation:
    of = "" if name is True else f" of {name}"
    since = max(stability.last, event.time)
    what = (
        f"{name_of(cause)}{of} at {event.time:.3f} s was not followed by {name_of(effect)} within {within:g} s of calm"
    )
    return Violation(f"{name_of(cause)} leads to {name_of(effect)}", what, event.seq, since + within, _nodes(event))


def _nodes(event: Event) -> tuple[str, ...]:
    return tuple(id for id in (event.node, event.peer) if id)


def _ask(check: Callable[..., Any], event: Event, moment: ClusterState) -> Any:
    from inspect import signature

    try:
        return check(moment) if len(signature(check).parameters) == 1 else check(event, moment)
    except Exception as error:
        raise failed_check(check, event, error) from error
