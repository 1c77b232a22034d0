"""Why a store whose shards move gave a wrong reply, or none.

These explain violations, and cost no points.
"""

from __future__ import annotations

from labkit.authoring import Call, Envelope, Past
from labkit.authoring.key_value import Anomaly

from .rules import CONTROLLER, SHARDS, is_server, owner, shards_of

LATELY = 0.7  # seconds before a deadline in which to look for the cause


def _replies(past: Past, call: Call) -> list[Envelope]:
    """The replies that servers sent to this request, delivered or not."""
    replies = past.sent(kind="Reply", to=call.node, since=call.time)
    asked = [
        (one, one.cause)
        for one in replies
        if is_server(one.sender) and one.time <= (call.ended or past.now)
    ]
    return [
        one
        for one, cause in asked
        if cause and cause.time >= call.time and cause["command"] == call.request
    ]


def wrong_reply(past: Past, anomaly: Anomaly) -> tuple[str, str] | None:
    """Follow the write that was lost or repeated from the server that executed it to the one that
    replied.
    """
    if anomaly.write is None or not (writes := _replies(past, anomaly.write)):
        return None
    if anomaly.kind == "applied-twice":
        if (first := writes[0].sender) == (last := writes[-1].sender):
            return None
        return (
            "retry-at-new-owner",
            f"{first} executed it, and the retry went to {last}. What must move with the data?",
        )
    if not (reads := _replies(past, anomaly.call)):
        return None
    write = writes[0]
    read = reads[0]
    word = anomaly.write.request["value"]
    durable = any(
        word in str(step.written) for step in past.steps(write.sender) if step.time <= write.time
    )
    if (
        word
        and not durable
        and any(step.time < read.time for step in past.boots(write.sender, since=write.time))
    ):
        return (
            "not-durable",
            f"{write.sender} replied and then restarted. Was the write on its disk before the "
            "reply?",
        )
    key = repr(anomaly.call.request["key"])
    shard = shards_of(anomaly.call)[0]
    copies = [
        one
        for one in past.sent()
        if is_server(one.sender) and is_server(one.receiver) and key in str(one.fields)
    ]
    arrivals = [
        step.message
        for step in past.steps()
        if step.message and (step.message.original or step.message) in copies
    ]
    for reply in (write, read):
        sent = max(
            (one.time for one in copies if one.sender == reply.sender and one.time < reply.time),
            default=0.0,
        )
        if sent and not any(
            one.receiver == reply.sender and sent < (one.delivered or 0) < reply.time
            for one in arrivals
        ):
            fact = (
                f"{reply.sender} handed off shard {shard} at {sent:.3f} s, but served a request "
                f"for it at {reply.time:.3f} s"
            )
            return (
                "served-after-transfer",
                f"{fact}. When must an old owner stop serving a shard, even across a restart?",
            )
    since = [
        one
        for one in arrivals
        if one.receiver == read.sender and write.time < (one.delivered or 0) < read.time
    ]
    stayed = read.sender == write.sender and not any(
        one.sender == read.sender and write.time < one.time < read.time for one in copies
    )
    if old := next((one for one in since if stayed or one.time < write.time), None):
        fact = (
            f"At {old.delivered:.3f} s, {read.sender} received a copy of shard {shard} that is "
            "older than this write"
        )
        return "old-copy", f"{fact}. How does it recognize a copy that is late, or a duplicate?"
    if read.sender != write.sender and not since and any(copies):
        fact = (
            f"{write.sender} executed the write, and {read.sender} replied without having "
            "received that key since then"
        )
        return "served-before-transfer", f"{fact}. When may a new owner start serving?"
    return None


def no_reply(past: Past, call: Call) -> tuple[str, str]:
    """Where a request is stuck: at the clerk, in a transfer, or at the owner."""
    shard = shards_of(call)[0]
    server = owner(past, shard)
    asked = {one.receiver for one in past.sent(call.node, since=past.now - LATELY)}
    if CONTROLLER not in past.up:
        return (
            "controller-down",
            f"The controller is down, but {call.node} has served this shard before. Who has the "
            "data?",
        )
    if server not in asked:
        return (
            "owner-not-asked",
            f"{server} owns shard {shard}, but {call.node} sends its request elsewhere. "
            "How would it find the new owner?",
        )
    if _holders(past, shard) not in (None, [server]) and (stuck := unfinished_move(past)):
        return stuck
    return (
        "owner-silent",
        f"{server} owns shard {shard} and is receiving the request. What is it waiting for?",
    )


def _holders(past: Past, shard: int) -> list[str] | None:
    """The servers that show a shard in `stores`; None if the program does not show its shards by
    their numbers.
    """
    shown = {
        id: stores for id in past.nodes if isinstance(stores := past.state[id]["stores"], dict)
    }
    numbered = any(str(name).isdigit() for stores in shown.values() for name in stores)
    return [id for id, stores in shown.items() if str(shard) in stores] if numbered else None


def unfinished_move(past: Past) -> tuple[str, str] | None:
    """A shard that is nowhere, or else one that has not reached its owner.

    Either may hold up all later moves.
    """
    holders = {shard: ids for shard in SHARDS if (ids := _holders(past, shard)) is not None}
    for shard in sorted(holders, key=lambda shard: len(holders[shard])):
        if not holders[shard]:
            question = (
                "Who creates it, when does an old owner delete it, and is it on the new owner's "
                "disk by then?"
            )
            return "shard-missing", f"No server has shard {shard} in its stores. {question}"
        if (server := owner(past, shard)) not in holders[shard]:
            fact = (
                f"Shard {shard} belongs to {server}, but is still in {holders[shard][0]}'s stores"
            )
            return (
                "transfer-stuck",
                f"{fact}. What is each waiting for, and who resends it after a loss or a restart?",
            )
    return None
