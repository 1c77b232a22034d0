"""Explain a stale or missing reply by the versions that clients and servers have exchanged."""

from __future__ import annotations

import math
from itertools import combinations
from typing import Any

from labkit.authoring import (
    Call,
    Cause,
    Envelope,
    Evidence,
    Past,
    Violation,
    cite,
    id_list,
)

SERVERS = ("n1", "n2", "n3")
MAJORITY = 2
GIVE_UP_TIME = 3.0  # a client that is silent for this many seconds has stopped retrying


def _is_older(version: Any, other: Any) -> bool:
    """Return whether a version is lower than another; False if they cannot be compared."""
    try:
        return bool(version < other)
    except TypeError:
        return False


def _value(call: Call) -> Any:
    """Return the value that a call read or wrote."""
    return call.reply["value"] if call.kind == "Read" and call.reply else call.request["value"]


def _precedes(call: Call, other: Call) -> bool:
    """Return whether a call was answered before another one began."""
    return bool(call.reply) and (call.end_seq or 0) < other.seq


def _delivered_by(time: float, messages: list[Envelope]) -> list[Envelope]:
    return [message for message in messages if (message.delivered or 0) <= time]


def _about_key(call: Call, messages: list[Envelope]) -> list[Envelope]:
    return [message for message in messages if message["key"] == call.request["key"]]


def _sent_during(call: Call, messages: list[Envelope]) -> list[Envelope]:
    """Select the messages about the call's key that were sent before the call was answered."""
    end = call.answer.seq if call.answer else math.inf
    return [message for message in _about_key(call, messages) if message.seq < end]


def _sent_for(past: Past, call: Call, kind: str | None = None) -> list[Envelope]:
    """Return the messages that a client sent while it worked on a call."""
    return _sent_during(call, past.sent(call.node, kind, since=call.time))


def _copies(past: Past, call: Call) -> list[Envelope]:
    """Return the Copy messages that reached a client while it worked on a call."""
    end = call.answer.time if call.answer else math.inf
    return _delivered_by(end, _sent_during(call, past.received(call.node, "Copy", since=call.time)))


def _is_fresh(copy: Envelope, call: Call) -> bool:
    """Return whether a copy answers a message that was sent during this call."""
    return (copy.cause or copy).seq > call.seq


def _version(past: Past, call: Call) -> Any:
    """Return the version of the value that a call wrote or read, if its messages show one."""
    if call.kind == "Read":
        messages = _copies(past, call)
    else:
        messages = _sent_for(past, call, "Update")
        if not messages:  # the client may have replied before it sent its updates
            messages = _about_key(call, past.sent(call.node, "Update", since=call.time))
    versions = [message["version"] for message in messages if message["value"] == _value(call)]
    if versions and all(version == versions[0] for version in versions):
        return versions[0]
    return None


def _version_text(version: Any) -> str:
    """Write a version as the program does. The trace holds a tuple as a list."""
    return repr(tuple(version) if isinstance(version, list) else version)


def _contents(message: Envelope) -> str:
    """Describe what an Update or a Copy carries."""
    return f"{message['value']!r} with version {_version_text(message['version'])}"


def _cite_call(call: Call) -> Evidence:
    """Cite a read or a write that has been answered."""
    if call.kind == "Read":
        return cite(call, f"{call.client} reads {_value(call)!r}")
    return cite(call, f"{call.client}'s write of {_value(call)!r} has finished")


def _cite_copy(copy: Envelope) -> Evidence:
    return cite(copy, f"{copy.sender} reports {_contents(copy)}")


def _cite_update(past: Past, update: Envelope) -> list[Evidence]:
    """Cite the arrival of an Update, with its contents."""
    text = f"{update.receiver} receives {_contents(update)}"
    return [cite(step, text) for step in past.steps(update.receiver) if step.message is update]


def cite_copies(past: Past, call: Call) -> list[Evidence]:
    """Cite the first Copy from each server that reached a client while it worked on a call."""
    first_copies: dict[str, Envelope] = {}
    for copy in _copies(past, call):
        first_copies.setdefault(copy.sender, copy)
    return [_cite_copy(copy) for copy in first_copies.values()]


def _cite_version(past: Past, write: Call) -> list[Evidence]:
    """Cite the step in which a client gave a write its version."""
    updates = _about_key(write, past.sent(write.node, "Update", since=write.time))
    own_updates = [update for update in updates if update["value"] == _value(write)]
    return [cite(update, f"{write.node} writes {_contents(update)}") for update in own_updates[:1]]


def _cite_last_holder(past: Past, write: Call, before: int) -> list[Evidence]:
    """Cite the last Copy with a write's value that a server sent before an event."""
    copies = _about_key(write, past.sent(kind="Copy", since=write.time))
    for copy in reversed(copies):
        if copy["value"] == _value(write) and copy.seq < before:
            return [_cite_copy(copy)]
    return []


def why_unanswered(past: Past, call: Call) -> Cause | None:
    """Explain a missing reply from a client that reaches a majority."""
    client = call.node
    if not past.sent(client, since=call.time):
        hint = f"{client} has not sent any message since then. What is it waiting for?"
        return Cause("not-sent", hint)

    sent = _sent_for(past, call)
    others = [other for other in past.calls if other is not call and other.node == client]
    overlapping_calls = [other for other in others if (other.ended or math.inf) > call.time]
    if not sent or any(other.request["key"] == call.request["key"] for other in overlapping_calls):
        return None  # the messages may belong to another call

    phase = sent[-1].kind
    responses = {
        copy.sender: copy
        for copy in _copies(past, call)
        if copy.cause and copy.cause.kind == phase and _is_fresh(copy, call)
    }
    if len(responses) >= MAJORITY:
        fact = f"{id_list(sorted(responses))} have replied to its {phase}"
        evidence = [_cite_copy(copy) for copy in responses.values()]
        for server in SERVERS:
            if server not in responses and not past.connected(client, server):
                hint = f"{fact}. Is it waiting for {server}, which it may never reach again?"
                return Cause("waits-for-all", hint, evidence)
        return Cause("answers-ignored", evidence=evidence)

    if past.now > sent[-1].time + GIVE_UP_TIME:
        hint = (
            f"{client} last sent its {phase} at {sent[-1].time:.3f} s, and has not heard back from "
            "a majority. Does it keep retrying, at least every 2 s?"
        )
        return Cause("no-retry", hint, [cite(sent[-1], f"{client} sends its last {phase}")])
    return None


def why_wrong(past: Past, read: Call) -> Violation | None:
    """Explain why the reply to this call is not linearizable, if the versions show it."""
    if read.kind != "Read" or read.answer is None:
        return None
    end = read.answer.seq
    sent = past.sent(read.node, since=read.time)
    if not any(message.receiver in SERVERS and message.seq < end for message in sent):
        text = (
            f"{read.node} returned {_value(read)!r} to {read.client} without contacting any server"
        )
        hint = "Other clients write too. Only a majority of the servers knows the current value"
        return Violation(text, (), hint, "answered-locally", evidence=[_cite_call(read)])

    # The calls on this key whose versions are known, newest first.
    versioned_calls = []
    for call in reversed(past.calls):
        if call.request["key"] == read.request["key"] and call.seq < end:
            version = _version(past, call)
            if version is not None:
                versioned_calls.append((call, version))
    if finding := _find_stale_read(past, versioned_calls):
        return finding
    return _find_bad_versions(past, versioned_calls, read)


def _find_stale_read(past: Past, versioned_calls: list[tuple[Call, Any]]) -> Violation | None:
    """Explain the newest read that returned an older version than a call that preceded it."""
    for read, read_version in versioned_calls:
        if read.kind != "Read" or not read.reply:
            continue
        for earlier_call, version in versioned_calls:
            differs = _value(earlier_call) != _value(read)
            if _precedes(earlier_call, read) and differs and _is_older(read_version, version):
                past_action = "read" if earlier_call.kind == "Read" else "wrote"
                text = (
                    f"{earlier_call.client} {past_action} {_value(earlier_call)!r}, but "
                    f"{read.client} later read the older value {_value(read)!r}"
                )
                cause = _why_stale(past, earlier_call, version, read)
                return cause.violation(text, (), [_cite_call(read), _cite_call(earlier_call)])
    return None


def _find_bad_versions(
    past: Past, versioned_calls: list[tuple[Call, Any]], read: Call
) -> Violation | None:
    """Explain the newest write whose version is not unique, or is lower than an earlier write's."""
    writes = [(call, version) for call, version in versioned_calls if call.kind == "Write"]
    for (new_write, new_version), (old_write, old_version) in combinations(writes, 2):
        if _value(old_write) == _value(new_write):
            continue
        is_same = new_version == old_version
        if _precedes(old_write, new_write) and (is_same or _is_older(new_version, old_version)):
            text = (
                f"{_value(new_write)!r} was written after {_value(old_write)!r}, but its version "
                f"{_version_text(new_version)} is not higher than {_version_text(old_version)}. "
                f"A read returned {_value(read)!r}"
            )
            cause = _why_version_too_low(past, new_write, new_version)
        elif is_same:
            text = (
                f"{_value(old_write)!r} and {_value(new_write)!r} have the same version, "
                f"{_version_text(new_version)}, so servers disagree on which is newer"
            )
            cause = _why_same_version(past, old_write, new_write)
        else:
            continue
        evidence = _cite_version(past, new_write) + _cite_version(past, old_write)
        evidence += [_cite_call(read), *cause.evidence]
        for write in (old_write, new_write):
            evidence += _cite_last_holder(past, write, before=read.end_seq or past.seq)
        return Violation(text, (), cause.hint, cause.diagnosis, evidence=evidence)
    return None


def _why_version_too_low(past: Past, write: Call, version: Any) -> Cause:
    hint = "A write needs a version higher than any that a majority reports"
    # The replies to the write's own Update say nothing about how it chose its version.
    copies = [copy for copy in _copies(past, write) if copy["value"] != _value(write)]
    evidence = [_cite_copy(copy) for copy in copies[:MAJORITY]]
    if isinstance(version, list) and any(isinstance(part, float) for part in version):
        hint += ". Does this version come from a clock? Clocks disagree"
        return Cause("clock-version", hint, evidence)
    return Cause("version-too-low", hint, evidence)


def _why_same_version(past: Past, old_write: Call, new_write: Call) -> Cause:
    client = new_write.node
    if old_write.node != client:
        hint = "Two clients may write at the same time. What makes their versions differ?"
        return Cause("no-tie-break", hint)
    for boot in past.boots(client):
        if old_write.seq < boot.seq < new_write.seq:
            hint = (
                f"{client} restarted between the two writes. What keeps its versions unique across "
                "a crash?"
            )
            return Cause("version-not-durable", hint, [cite(boot, f"{client} restarts")])
    hint = (
        f"Both come from {client}, which serves several users at once. Can two of its writes "
        "choose the same version?"
    )
    return Cause("version-reused", hint)


def _why_stale(past: Past, earlier_call: Call, version: Any, read: Call) -> Cause:
    """Explain why a read missed the `version` of a call that had finished before it."""
    assert earlier_call.answer is not None

    # Had the earlier call stored its version on a majority?
    updates = [update for server in SERVERS for update in past.received(server, "Update")]
    newer_updates = [
        update for update in _about_key(read, updates) if not _is_older(update["version"], version)
    ]
    timely_updates = _delivered_by(earlier_call.answer.time, newer_updates)
    holders = sorted({update.receiver for update in timely_updates})
    if newer_updates and len(holders) < MAJORITY:
        holders_text = f"only {holders[0]}" if holders else "no server"
        value = _value(earlier_call)
        fact = f"When {earlier_call.node} replied, {holders_text} had received {value!r}"
        evidence = []
        if timely_updates:
            evidence += _cite_update(past, timely_updates[0])
        evidence += cite_copies(past, read)[:MAJORITY]
        if earlier_call.kind == "Read":
            hint = f"{fact}. What must hold before a read returns, so that later reads find it?"
            return Cause("no-write-back", hint, evidence)
        hint = f"{fact}. Does it wait until two different servers have acknowledged this Update?"
        return Cause("write-without-quorum", hint, evidence)

    # Did the read hear from a majority?
    copies = _copies(past, read)
    fresh_copies = [copy for copy in copies if _is_fresh(copy, read)]
    servers = sorted({copy.sender for copy in fresh_copies})
    if len(servers) < MAJORITY:
        replies_text = f"a reply only from {servers[0]}" if servers else "no reply"
        fact = f"{read.node} received {replies_text} for this read"
        evidence = [_cite_copy(copy) for copy in fresh_copies[:MAJORITY]]
        if late_copies := [copy for copy in copies if copy not in fresh_copies]:
            hint = (
                f"{fact}. It also received a late reply to an earlier message. Can it tell old "
                "replies from new ones?"
            )
            return Cause("old-answer", hint, [_cite_copy(late_copies[-1]), *evidence])
        hint = f"{fact}. Does it wait for replies from two different servers?"
        return Cause("read-without-quorum", hint, evidence)

    # Did one of the replies have the version?
    for copy in fresh_copies:
        if not _is_older(copy["version"], version):
            fact = f"{copy.sender} had sent {read.node} {_contents(copy)} by then"
            hint = f"{fact}. Does it return the highest version among the replies that it counts?"
            return Cause("newest-ignored", hint, cite_copies(past, read))
    cause = _why_copies_are_old(past, newer_updates, fresh_copies)
    return cause or Cause("stale", evidence=cite_copies(past, read))


def _why_copies_are_old(
    past: Past, newer_updates: list[Envelope], copies: list[Envelope]
) -> Cause | None:
    """Explain why a majority replied with `copies` that lack the `newer_updates`."""
    wipes = [event for event in past.faults if event.kind == "damage"]
    wiped_servers = [event.node for event in wipes]
    for copy in copies:
        server = copy.sender
        stored_updates = [
            update
            for update in _delivered_by(copy.time, newer_updates)
            if update.receiver == server
        ]
        if not stored_updates or server in wiped_servers:
            continue
        stored_at = stored_updates[-1].delivered or 0
        fact = f"{server} had received {_contents(stored_updates[-1])}"
        evidence = [*_cite_update(past, stored_updates[-1]), _cite_copy(copy)]
        for boot in past.boots(server, stored_at):
            if boot.time <= copy.time:
                hint = f"{fact}, but no longer had it after a restart"
                arrivals = [step for step in past.steps(server) if step.message in stored_updates]
                if not any(step.written for step in arrivals):
                    hint += ". Does it write to disk before it replies?"
                return Cause("lost-in-crash", hint, [*evidence, cite(boot, f"{server} restarts")])
        for update in _delivered_by(copy.time, past.received(server, "Update", since=stored_at)):
            if update["key"] == copy["key"] and update["version"] == copy["version"]:
                hint = (
                    f"{fact}, and then overwrote it with a lower version. A server must keep the "
                    "higher version"
                )
                return Cause("overwritten", hint, [*_cite_update(past, update), *evidence])
        hint = f"{fact}, but replied with {_contents(copy)}. Why did it not keep the value?"
        return Cause("not-stored", hint, evidence)

    lagging_copies = [copy for copy in copies if copy.sender not in wiped_servers]
    if wipes and lagging_copies:
        hint = (
            f"{wiped_servers[0]} has lost its disk, and {lagging_copies[0].sender} never got the "
            "value. Does a read update a stale server, even if that server's reply arrives late?"
        )
        evidence = [
            cite(wipes[0], f"{wiped_servers[0]} loses its disk"),
            _cite_copy(lagging_copies[0]),
        ]
        return Cause("no-repair", hint, evidence)
    return None
