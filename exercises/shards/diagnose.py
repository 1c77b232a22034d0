"""Explains why a store whose shards move gave a wrong reply, or none.

These functions only explain violations. They cost no points.
"""

from __future__ import annotations

from labkit.authoring import (
    Call,
    Cause,
    Envelope,
    Evidence,
    Fields,
    Past,
    Step,
    cite,
    cite_stall,
    id_list,
    nested_values,
)
from labkit.authoring.key_value import Anomaly, describe, short_repr

from .rules import (
    CONTROLLER,
    SHARDS,
    cite_last_move,
    cite_last_transfer,
    is_server,
    last_move,
    owner,
    shards_of,
)

RECENT_SECONDS = 0.7  # seconds before a missed deadline in which to look for its cause


def _server_replies(past: Past, call: Call) -> list[Envelope]:
    """Return the replies that servers sent to this request, delivered or not."""
    replies = []
    for reply in past.sent(kind="Reply", to=call.node, since=call.time):
        if not is_server(reply.sender) or reply.time > (call.ended or past.now):
            continue
        request = reply.cause
        if request and request.time >= call.time and request["command"] == call.request:
            replies.append(reply)
    return replies


class Transfers:
    """The messages between servers that mention a request's key, and so carry its shard."""

    def __init__(self, past: Past, call: Call):
        key = call.request["key"]
        self.shard = shards_of(call)[0]
        self.sent = [
            message
            for message in past.sent()
            if is_server(message.sender) and is_server(message.receiver) and message.contains(key)
        ]
        self._arrival_steps = {
            step.message: step
            for step in past.steps()
            if step.message and (step.message.original or step.message) in self.sent
        }

    def cite_departure(self, message: Envelope) -> Evidence:
        text = f"{message.sender} sends shard {self.shard} to {message.receiver}"
        return cite(message, text)

    def cite_arrival(self, message: Envelope) -> Evidence:
        copy = f"the old copy of shard {self.shard}" if message.original else f"shard {self.shard}"
        text = f"{message.receiver} gets {copy}, which was sent at {message.time:.3f} s"
        return cite(self._arrival_steps[message], text, attribute="stores", key=self.shard)

    def departures(self, server: str, start: float, end: float) -> list[Envelope]:
        """Return the transfers that a server sent between two times."""
        return [
            message
            for message in self.sent
            if message.sender == server and start < message.time < end
        ]

    def arrivals(self, server: str, start: float, end: float) -> list[Envelope]:
        """Return the transfers that a server received between two times, duplicates included."""
        return [
            message
            for message in self._arrival_steps
            if message.receiver == server and start < (message.delivered or 0) < end
        ]


def _cite_reply(call: Call, reply: Envelope) -> Evidence:
    fate = ", but that reply is lost" if reply.dropped else ""
    return cite(reply, f"{reply.sender} answers {describe(call)}{fate}")


def why_wrong(past: Past, anomaly: Anomaly) -> Cause | None:
    """Explain a lost or repeated write, by following its shard from server to server."""
    if anomaly.write is None:
        return None
    write_replies = _server_replies(past, anomaly.write)
    if not write_replies:
        return None
    write = write_replies[0]
    transfers = Transfers(past, anomaly.call)

    if anomaly.kind == "applied-twice":
        retry = write_replies[-1]
        evidence = [_cite_reply(anomaly.write, write)]
        if retry is not write:
            text = f"{retry.sender} answers the retry with {short_repr(retry['answer'])}"
            evidence.insert(0, cite(retry, text))
        if write.sender == retry.sender:
            return Cause(anomaly.kind, evidence=evidence)
        hint = (
            f"{write.sender} executed it, and the retry went to {retry.sender}. What must move "
            "with the data?"
        )
        for copy in transfers.arrivals(retry.sender, 0.0, retry.time)[-1:]:
            evidence.append(transfers.cite_departure(copy))
        return Cause("retry-at-new-owner", hint, evidence)

    read_replies = _server_replies(past, anomaly.call)
    if not read_replies:
        return None
    read = read_replies[0]
    last_arrival = transfers.arrivals(read.sender, write.time, read.time)[-1:]
    cause = (
        _why_not_durable(past, anomaly.write.request["value"], write, read)
        or _served_after_transfer(past, transfers, write)
        or _served_after_transfer(past, transfers, read)
        or _wrong_copy(transfers, write, read)
        or _no_transfer(past, transfers.shard, write, read)
        or Cause(anomaly.kind, evidence=[transfers.cite_arrival(copy) for copy in last_arrival])
    )
    answer = _cite_reply(anomaly.call, read)
    if cause.diagnosis in ("no-transfer", "served-before-transfer"):
        answer = cite(read, f"{read.sender} answers without having received that write")
    evidence = [*cause.evidence, _cite_reply(anomaly.write, write), answer]
    if write.sender != read.sender:
        evidence += cite_last_move(past, transfers.shard)
    return cause._replace(evidence=evidence)


def _why_not_durable(past: Past, value: str, write: Envelope, read: Envelope) -> Cause | None:
    """Detect that a server acknowledged `value` without saving it, and restarted before a read."""
    server = write.sender
    steps = [step for step in past.steps(server) if step.time <= write.time]
    saved_data = nested_values([step.written for step in steps])
    was_saved = any(isinstance(data, str) and value in data for data in saved_data)
    restarts = [boot for boot in past.boots(server, since=write.time) if boot.time < read.time]
    if value and restarts and not was_saved:
        hint = f"{server} replied and then restarted. Was the write on its disk before the reply?"
        text = f"{server} restarts. It had replied before {short_repr(value)} was on its disk"
        restart = cite(restarts[0], text, attribute="stores")
        return Cause("not-durable", hint, [restart])
    return None


def _served_after_transfer(past: Past, transfers: Transfers, reply: Envelope) -> Cause | None:
    """Detect that a reply came from a server that had sent the shard away, and not got it back."""
    server = reply.sender
    departures = transfers.departures(server, 0.0, reply.time)
    if not departures or transfers.arrivals(server, departures[-1].time, reply.time):
        return None
    move = last_move(past, transfers.shard)
    if (
        owner(past, transfers.shard) == server
        and move
        and departures[-1].time < move.time < reply.time
    ):
        return None  # The shard has been given back, and its copy may just have lacked the key.
    hint = (
        f"{server} handed off shard {transfers.shard} at {departures[-1].time:.3f} s, "
        f"but served a request for it at {reply.time:.3f} s. "
        "When must an old owner stop serving a shard, even across a restart?"
    )
    return Cause("served-after-transfer", hint, [transfers.cite_departure(departures[-1])])


def _wrong_copy(transfers: Transfers, write: Envelope, read: Envelope) -> Cause | None:
    """Detect that the server of a read had an old copy of the shard, or had not received one."""
    server = read.sender
    arrivals = transfers.arrivals(server, write.time, read.time)
    # If the shard has never left this server since the write, any copy that arrives is old.
    stayed = server == write.sender and not transfers.departures(server, write.time, read.time)
    for copy in arrivals:
        if stayed or copy.time < write.time:
            hint = (
                f"At {copy.delivered:.3f} s, {server} received a copy of shard {transfers.shard} "
                "that is older than this write. "
                "How does it recognize a copy that is late, or a duplicate?"
            )
            departure = transfers.cite_departure(copy.original or copy)
            return Cause("old-copy", hint, [transfers.cite_arrival(copy), departure])
    if server != write.sender and transfers.sent and not arrivals:
        hint = (
            f"{write.sender} executed the write, and {server} replied without having "
            "received that key since then. When may a new owner start serving?"
        )
        return Cause("served-before-transfer", hint)
    return None


def _no_transfer(past: Past, shard: int, write: Envelope, read: Envelope) -> Cause | None:
    """Detect that a shard changed servers although the servers have never talked to each other."""
    have_talked = any(
        is_server(message.sender) and is_server(message.receiver) and message.time < read.time
        for message in past.sent()
    )
    if have_talked or read.sender == write.sender:
        return None
    hint = (
        f"{write.sender} executed the write, and {read.sender} gave this reply, but no server has "
        f"sent another a message. How does the data of shard {shard} reach its new owner?"
    )
    return Cause("no-transfer", hint)


def why_unanswered(past: Past, call: Call) -> Cause:
    """Explain where a request is stuck: at the clerk, in a transfer, or at the owner."""
    if CONTROLLER not in past.up:
        hint = f"The controller is down, but {call.node} has served this shard before"
        return Cause("controller-down", hint)

    shard = shards_of(call)[0]
    server = owner(past, shard)
    asked_nodes = {
        message.receiver for message in past.sent(call.node, since=past.now - RECENT_SECONDS)
    }
    if server not in asked_nodes:
        hint = f"{server} owns shard {shard}, but {call.node} has not sent it anything lately"
        return Cause("owner-not-asked", hint)
    last_attempt = cite_stall(past, call.node, kind="Request", to=server)[:1]
    if _holders(past, shard) != [server] and (cause := unfinished_move(past, shard)):
        return cause._replace(evidence=[*cause.evidence, *last_attempt])
    hint = f"{server} owns shard {shard}, and {call.node} is sending to it"
    return Cause("owner-silent", hint, [*_cite_holding(past, server, shard), *last_attempt])


def _shown_stores(past: Past) -> dict[str, dict[str, object]]:
    """Return the attribute `stores` of each node that has it as a dictionary."""
    stores = {node: past.state[node]["stores"] for node in past.nodes}
    return {node: value for node, value in stores.items() if isinstance(value, dict)}


def _holders(past: Past, shard: int) -> list[str]:
    """Return the servers that show a shard in `stores`."""
    return [node for node, stores in _shown_stores(past).items() if str(shard) in stores]


def _has_shard(state: Fields, shard: int) -> bool:
    return isinstance(state["stores"], dict) and str(shard) in state["stores"]


def _cite_holding(past: Past, server: str | None, shard: int) -> list[Evidence]:
    """Cite the last step in which a shard entered or left `stores` at a server, or at any."""
    for step in reversed(past.steps(server)):
        has_shard = _has_shard(step.after, shard)
        if has_shard != _has_shard(step.before, shard):
            text = _describe_holding(step, shard)
            return [cite(step, text, attribute="stores", key=shard)]
    return []


def _describe_holding(step: Step, shard: int) -> str:
    """Say how a step has put a shard into `stores`, or removed it."""
    has_shard = _has_shard(step.after, shard)
    if step.cause == "boot":
        return f"{step.node} starts {'with' if has_shard else 'without'} shard {shard}"
    action = f"adds shard {shard} to" if has_shard else f"removes shard {shard} from"
    trigger = f"gets {step.message.written_name}, and " if step.message else ""
    return f"{step.node} {trigger}{action} its `stores`"


def _cite_disappearance(past: Past, shard: int) -> list[Evidence]:
    """Cite how the last copy of a shard left a server's `stores`, and where it was sent."""
    removal = _cite_holding(past, None, shard)
    if not removal:
        return _cite_interrupted_write(past, shard)
    transfer = cite_last_transfer(past, removal[0].node, shard)
    return [*removal, *cite_last_move(past, shard), *transfer[:2]]


def _cite_interrupted_write(past: Past, shard: int) -> list[Evidence]:
    """Cite a crash between two writes at the owner of a shard that no server has ever shown."""
    server = owner(past, shard)
    steps = [step for step in past.steps(server) if step.interrupted and step.written]
    if not steps:
        return []
    names = id_list([repr(name) for name in steps[-1].written], most=4)
    facts = [cite(steps[-1], f"{server} writes only {names} to its disk before it crashes")]
    for boot in past.boots(server, since=steps[-1].time)[:1]:
        facts.append(cite(boot, f"{server} restarts, and never gets shard {shard}"))
    return facts


def unfinished_move(past: Past, wanted: int | None) -> Cause | None:
    """Detect a shard that is nowhere, or else one that has not reached its owner.

    Either may hold up all later moves. If the `wanted` shard is one of them, it is preferred.
    """
    names = [name for stores in _shown_stores(past).values() for name in stores]
    if not any(str(name).isdigit() for name in names):
        return None  # the program does not show its shards by their numbers

    holders = {shard: _holders(past, shard) for shard in SHARDS}
    for shard in sorted(SHARDS, key=lambda shard: (bool(holders[shard]), shard != wanted)):
        ending = "" if wanted in (shard, None) else f". That may hold up shard {wanted} too"
        if not holders[shard]:
            hint = f"No server has shard {shard} in its stores{ending}"
            return Cause("shard-missing", hint, _cite_disappearance(past, shard))
        server = owner(past, shard)
        if server not in holders[shard]:
            holder = holders[shard][0]
            hint = f"Shard {shard} belongs to {server}, but is still in {holder}'s stores{ending}"
            evidence = cite_last_move(past, shard) + cite_last_transfer(past, holder, shard)
            evidence += _cite_holding(past, holder, shard)
            return Cause("transfer-stuck", hint, evidence)
    return None
