"""What customers may expect of a store whose shards move, and what its owner may: that moves come to an end."""

from __future__ import annotations

from labkit.check.invariants import Violation
from labkit.check.reading import events
from labkit.concepts.rpc.customers import unlike_one_store
from labkit.concepts.shards.record import ADMIN, CONTROLLER, KEYS, SERVERS, Record, record, shard_of
from labkit.concepts.shards.story import stuck, went_back, why
from labkit.engine.trace import Event, Trace

SOON = 0.9  # seconds in which a customer has an answer about a shard that stays where it is,
PATIENCE = 2.0  # and about one that has to move, if nothing is in the way
ARRIVED = 1.3  # seconds of quiet in which a shard gets to its new owner
QUIET = 0.3  # seconds without a disturbance
FEW = 0.8  # questions to the controller for each request to a server


def one_store(trace: Trace) -> Violation | None:
    """Linearizability: customers can't tell the servers from a single one that never fails."""
    return unlike_one_store(trace, why)


def served(trace: Trace) -> Violation | None:
    """Progress: customers are answered. About a shard that stays where it is, they are answered soon, whatever happens
    to others."""
    seen = record(trace)
    for asked, end in seen.operations:
        until = trace.now if end is None else end.time
        if asked.node == ADMIN or until - asked.time <= SOON:
            continue
        shard, soon = shard_of(asked.data["key"]), asked.time + SOON
        owner, since = seen.owner(shard, soon)
        quiet = seen.quiet_since(soon)
        stays = owner and quiet is not None and max(quiet, since) < asked.time - QUIET
        if stays and {owner, CONTROLLER} <= seen.up(soon):
            return _unserved(trace, seen, asked, soon, stays=True)
        owner, since = seen.owner(shard, until)
        quiet = seen.quiet_since(until)
        if owner is None or quiet is None or not seen.needed(until) <= seen.up(until):
            continue
        if until > (last := max(quiet, since, asked.time)) + PATIENCE:
            return _unserved(trace, seen, asked, last + PATIENCE)
    return None


def _unserved(trace: Trace, seen: Record, asked: Event, when: float, stays: bool = False) -> Violation:
    shard = shard_of(asked.data["key"])
    what = f"{asked.node} has waited {when - asked.time:.1f} s for an answer about shard {shard}"
    if stays:
        what += f", which has belonged to {seen.owner(shard, when)[0]} all that time"
    at = next((event for event in events(trace) if event.time >= when), None)
    hint = stuck(trace, asked, when, stays)
    if at is None:
        return Violation.at_end(trace, "Everybody is served", what, str(asked.peer), hint=hint)
    return Violation.at(at, "Everybody is served", what, asked.peer, hint=hint)


def owners_answer(trace: Trace) -> Violation | None:
    """Moves come to an end: when all has been quiet for a while, it's the owner that answers, or who has asked it."""
    seen = record(trace)
    quiet = max((e.time for e in seen.disturbed if e.kind != "crash"), default=0.0) + ARRIVED
    for answer in seen.answers:
        if answer.sent.time <= quiet:
            continue
        owner, since = seen.owner(answer.shard, answer.sent.time)
        if owner in (answer.server, None) or answer.sent.time <= since + ARRIVED:
            continue
        if not any(one.server == owner and one.request == answer.request for one in seen.answers):
            what = (
                f"{answer.server} answers for shard {answer.shard}, which has belonged to {owner} for "
                f"{answer.sent.time - since:.1f} s"
            )
            hint = f"{owner} was to take over the work. How does it get the shard, and how do clients learn of it?"
            return Violation.at(answer.sent, "Moves come to an end", what, answer.server, owner, hint=hint)
    return None


def frees_memory(trace: Trace) -> Violation | None:
    """What has moved away takes no room any more."""
    seen = record(trace)
    if not seen.configurations:
        return None
    quiet = max(seen.configurations[-1].told.time, *(e.time for e in seen.disturbed if e.kind != "crash")) + ARRIVED
    if trace.now < quiet:
        return None
    held: dict[tuple[str, str], dict[str, object]] = {}
    for event in events(trace, "start", "state", "disk"):
        if event.node in SERVERS:
            if event.kind == "start":  # what it was writing as it crashed may be on its disk or not
                held[event.node, "state"], held[event.node, "disk"] = {}, {}
            else:
                held.setdefault((event.node, event.kind), {}).update(event.data)
    for (server, where), data in held.items():
        text = str(data)
        for key in KEYS:
            owner, _ = seen.owner(shard_of(key), trace.now)
            if owner not in (server, None) and f"'{key}': " in text:
                place = "on its disk" if where == "disk" else "in memory"
                what = f"{server} still has “{key}” {place}, though shard {shard_of(key)} has moved to {owner}"
                hint = went_back(trace) or "When the new owner has a shard, forget it, in memory and on the disk"
                return Violation.at_end(trace, "Moving away frees room", what, server, hint=hint)
    return None


def keeps_apart(trace: Trace) -> Violation | None:
    """The controller decides who owns what; it holds no data. Nor do clients: they talk to servers and controller."""
    for event in events(trace, "send"):
        node, peer, name = event.node, event.peer, event.data.get("$")
        if node not in trace.nodes or peer not in trace.nodes:
            continue
        hint = ""
        if (node == CONTROLLER and name != "Config") or (peer == CONTROLLER and name != "GetConfig"):
            hint = "The controller only decides who owns what: it is asked with GetConfig, and sends a Config"
        elif not {node, peer} & {*SERVERS, CONTROLLER}:
            hint = "Clients talk to servers, not to each other"
        if hint:
            what = f"{node} sends {peer} a {name}"
            return Violation.at(event, "The data are on the servers", what, node, peer, hint=hint)
    return None


def asks_seldom(trace: Trace) -> Violation | None:
    """Clients remember who owns what."""
    seen = record(trace)
    if seen.questions <= 5 or seen.questions <= FEW * seen.tries:
        return None
    what = f"clients asked the controller {seen.questions} times, for {seen.tries} requests to a server"
    hint = "Remember who owns what, and ask again when a server doesn't answer, or now and then"
    return Violation.at_end(trace, "Few questions", what, CONTROLLER, hint=hint)
