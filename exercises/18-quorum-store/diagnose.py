"""Explains a stale or missing reply of a leaderless store by the versions that clients and servers
exchanged.
"""

from __future__ import annotations

import math
from itertools import combinations
from typing import Any

from labkit.authoring import Call, Envelope, Past, id_list

SERVERS = ("n1", "n2", "n3")
MAJORITY = 2
GAVE_UP = 3.0  # seconds without a message, after which a client has stopped retrying
Cause = tuple[str, str, str] | None  # a diagnosis, what happened, and a hint


def _less(one: Any, other: Any) -> bool:
    """Whether a version is lower than another; False if they cannot be compared."""
    try:
        return bool(one < other)
    except TypeError:
        return False


def _value(call: Call) -> Any:
    return call.reply["value"] if call.kind == "Read" and call.reply else call.request["value"]


def _during(call: Call, messages: list[Envelope]) -> list[Envelope]:
    """Those of the messages that are about the call's key, and were sent before its client
    answered.
    """
    end = call.answer.seq if call.answer else math.inf
    return [one for one in messages if one["key"] == call.request["key"] and one.seq < end]


def _asked(past: Past, call: Call, kind: str | None = None) -> list[Envelope]:
    return _during(call, past.sent(call.node, kind, since=call.time))


def _copies(past: Past, call: Call) -> list[Envelope]:
    """The copies that reached a client while it worked on a call."""
    end = call.answer.time if call.answer else math.inf
    return [
        one
        for one in _during(call, past.received(call.node, "Copy", since=call.time))
        if (one.delivered or 0) <= end
    ]


def _is_fresh(copy: Envelope, call: Call) -> bool:
    """Whether a copy answers a message that was sent during this call."""
    return (copy.cause or copy).seq > call.seq


def _version(past: Past, call: Call) -> Any:
    """The version of the value that a call wrote or read, if its messages show one."""
    messages = _copies(past, call) if call.kind == "Read" else _asked(past, call, "Update")
    if call.kind == "Write" and not messages:  # it may have answered first
        messages = [
            one
            for one in past.sent(call.node, "Update", since=call.time)
            if one["key"] == call.request["key"]
        ]
    versions = [one["version"] for one in messages if one["value"] == _value(call)]
    return versions[0] if versions and all(one == versions[0] for one in versions) else None


def why_unanswered(past: Past, call: Call) -> tuple[str, str] | None:
    """Why a request has no reply, although its client reaches a majority."""
    client = call.node
    sent = _asked(past, call)
    if not past.sent(client, since=call.time):
        return "not-sent", f"{client} has not sent any message since then. What is it waiting for?"
    others = (one for one in past.calls if one is not call and one.node == client)
    if not sent or any(
        one.request["key"] == call.request["key"] and (one.ended or math.inf) > call.time
        for one in others
    ):
        return None  # the messages may belong to another call
    phase = sent[-1].kind
    answered = {
        one.sender
        for one in _copies(past, call)
        if one.cause and one.cause.kind == phase and _is_fresh(one, call)
    }
    if len(answered) >= MAJORITY:
        fact = f"{id_list(sorted(answered))} have replied to its {phase}"
        if down := [id for id in SERVERS if id not in answered and not past.connected(client, id)]:
            return (
                "waits-for-all",
                f"{fact}. Is it waiting for {down[0]}, which it may never reach again?",
            )
        return (
            "answers-ignored",
            f"{fact}. Did the replies arrive after the timeout, or does it fail to count them?",
        )
    if past.now > sent[-1].time + GAVE_UP:
        fact = (
            f"{client} last sent its {phase} at {sent[-1].time:.3f} s, and has not heard back "
            "from a majority"
        )
        return "no-retry", f"{fact}. Keep retrying, at least every 2 s"
    return None


def why_wrong(past: Past, read: Call) -> Cause:
    """Why the reply to this call is not linearizable."""
    if read.kind != "Read" or read.answer is None:
        return None
    if not any(
        one.receiver in SERVERS and one.seq < read.answer.seq
        for one in past.sent(read.node, since=read.time)
    ):
        text = (
            f"{read.node} returned {_value(read)!r} to {read.client} without contacting any server"
        )
        return (
            "answered-locally",
            text,
            "Other clients write too. Only a majority of the servers knows the current value",
        )
    calls = [
        one
        for one in past.calls
        if one.request["key"] == read.request["key"] and one.seq < read.answer.seq
    ]
    versions = [(one, version) for one in calls if (version := _version(past, one)) is not None]
    for late, old in reversed(
        [pair for pair in versions if pair[0].kind == "Read" and pair[0].reply]
    ):
        for known, version in reversed(versions):
            finished = known.reply and (known.end_seq or 0) < late.seq
            if finished and _value(known) != _value(late) and _less(old, version):
                return _missed(past, known, version, late)
    pairs = combinations([pair for pair in reversed(versions) if pair[0].kind == "Write"], 2)
    return next(filter(None, (_bad_versions(past, *one, *other) for one, other in pairs)), None)


def _bad_versions(past: Past, new: Call, version: Any, old: Call, previous: Any) -> Cause:
    """Whether the version of a write fails to distinguish it from an earlier write, or to follow
    it.
    """
    first = repr(_value(old))
    second = repr(_value(new))
    if first == second:
        return None
    if (
        old.reply
        and (old.end_seq or 0) < new.seq
        and (version == previous or _less(version, previous))
    ):
        text = (
            f"{first} had been written with version {previous}. Then {new.node} gave {second} "
            f"version {version}"
        )
        hint = "A write needs a version higher than any that a majority reports"
        if isinstance(version, list) and any(isinstance(part, float) for part in version):
            return (
                "clock-version",
                text,
                f"{hint}. Does this version come from a clock? Clocks disagree",
            )
        return "version-too-low", text, hint
    if version != previous:
        return None
    text = (
        f"{first} and {second} have the same version, {version}, so servers disagree on which is "
        "newer"
    )
    if old.node != new.node:
        return (
            "no-tie-break",
            text,
            "Two clients may write at the same time. Include the writer's id in the version",
        )
    if any(old.seq < boot.seq < new.seq for boot in past.boots(new.node)):
        return (
            "version-not-durable",
            text,
            f"{new.node} restarted between the two writes. Versions must stay unique across a "
            "crash",
        )
    return (
        "version-reused",
        text,
        f"Both come from {new.node}, which serves several users at once. Never reuse a version",
    )


def _missed(past: Past, known: Call, version: Any, read: Call) -> Cause:
    """Why a read returned an older value than a call that had finished before it."""
    assert known.answer is not None
    value = repr(_value(known))
    key = read.request["key"]
    text = f"{known.client} {'read' if known.kind == 'Read' else 'wrote'} {value}"
    text += f", but {read.client} later read the older value {_value(read)!r}"
    updates = [one for id in SERVERS for one in past.received(id, "Update") if one["key"] == key]
    newer = [one for one in updates if not _less(one["version"], version)]
    holders = sorted({one.receiver for one in newer if (one.delivered or 0) <= known.answer.time})
    if newer and len(holders) < MAJORITY:
        fact = (
            f"When {known.node} replied, {f'only {holders[0]}' if holders else 'no server'} had "
            f"received {value}"
        )
        if known.kind == "Read":
            return (
                "no-write-back",
                text,
                f"{fact}. What must hold before a read returns, so that later reads find it?",
            )
        return (
            "write-without-quorum",
            text,
            f"{fact}. Wait until two different servers have acknowledged this Update",
        )
    copies = _copies(past, read)
    fresh = [one for one in copies if _is_fresh(one, read)]
    if len(servers := sorted({one.sender for one in fresh})) < MAJORITY:
        fact = (
            f"{read.node} received {f'a reply only from {servers[0]}' if servers else 'no reply'} "
            "for this read"
        )
        if len(fresh) < len(copies):
            return (
                "old-answer",
                text,
                f"{fact}. It also received a late reply to an earlier message. Can it tell old "
                "replies from new ones?",
            )
        return "read-without-quorum", text, f"{fact}. Wait for replies from two different servers"
    for copy in fresh:
        if not _less(copy["version"], version):
            fact = f"{copy.sender} had sent {read.node} version {copy['version']} by then"
            return (
                "newest-ignored",
                text,
                f"{fact}. Does it return the highest version among the replies that it counts?",
            )
    return _forgotten(past, text, newer, fresh)


def _forgotten(past: Past, text: str, newer: list[Envelope], copies: list[Envelope]) -> Cause:
    """Why a majority answered with old copies. newer: the updates that they lack."""
    wiped = [event.node for event in past.faults if event.kind == "damage"]
    for copy in copies:
        server = copy.sender
        stored = [
            one for one in newer if one.receiver == server and (one.delivered or 0) <= copy.time
        ]
        if not stored or server in wiped:
            continue
        since = stored[-1].delivered or 0
        fact = f"{server} had received version {stored[-1]['version']}"
        if any(boot.time <= copy.time for boot in past.boots(server, since)):
            return (
                "lost-in-crash",
                text,
                f"{fact}, but no longer had it after a restart. Does it write to disk before it "
                "replies?",
            )
        late = (
            one
            for one in past.received(server, "Update", since=since)
            if (one.delivered or 0) <= copy.time
        )
        if any((one["key"], one["version"]) == (copy["key"], copy["version"]) for one in late):
            return (
                "overwritten",
                text,
                f"{fact}, and then overwrote it with a lower version. A server must keep the "
                "higher version",
            )
        return (
            "not-stored",
            text,
            f"{fact}, but replied with version {copy['version']}. Why did it not keep the value?",
        )
    if wiped and (behind := [one.sender for one in copies if one.sender not in wiped]):
        fact = f"{wiped[0]} has lost its disk, and {behind[0]} never got the value"
        return (
            "no-repair",
            text,
            f"{fact}. Does a read update a stale server, even if that server's reply arrives late?",
        )
    return "stale", text, "Which servers held the newer value, and which did the read hear from?"
