"""Explains a stale read, a slow write or a missing reply.

The messages between the nodes are the learner's own. But every written value except "" is unique,
so a value can be followed through messages of any class. (One race writes a value twice in a row,
which looks like a single write here.)
"""

from __future__ import annotations

from dataclasses import dataclass

from labkit.authoring import (
    Call,
    Cause,
    Envelope,
    Evidence,
    Past,
    Step,
    Violation,
    cite,
    nested_values,
)

from .given import STORE

# Seconds by which two nodes must disagree about a copy's age before a report mentions it. A smaller
# difference is that of any young copy, whose lease is far from its end.
MIN_AGE_DIFFERENCE = 0.01


@dataclass(frozen=True, kw_only=True)
class StaleRead:
    """A read that returned a value which had been overwritten.

    Attributes:
        read: The read.
        write: A write that had overwritten the value.
        witness: The first request that showed it: that write, or a read that returned its value.
    """

    read: Call
    write: Call
    witness: Call

    @property
    def answer(self) -> Envelope:
        """The cache's reply to the read."""
        assert self.read.answer is not None
        return self.read.answer


def is_hit(read: Call) -> bool:
    """Return whether the cache replied at the instant at which the read arrived."""
    if read.question is None or read.answer is None:
        return False
    return read.answer.time == read.question.delivered


def end_time(call: Call) -> float:
    """Return when a request ended. It must not be pending."""
    assert call.ended is not None
    return call.ended


def _end_seq(call: Call) -> int:
    assert call.end_seq is not None
    return call.end_seq


def _arrival_time(message: Envelope) -> float:
    assert message.delivered is not None
    return message.delivered


def _value_of(call: Call) -> object:
    """Return what a write writes, or what a read has returned."""
    if call.kind == "Write":
        return call.request["value"]
    return call.reply.get("value") if call.reply else None


def _describe(call: Call) -> str:
    key = call.request["key"]
    if call.kind == "Write":
        return f"the write of {key} = {_value_of(call)!r} at {call.node} finished"
    return f"a read of {key} at {call.node} returned {_value_of(call)!r}"


def _cite_arrival(past: Past, message: Envelope, what: str) -> list[Evidence]:
    """Cite the step in which a message arrives. `what` says what its receiver gets."""
    text = f"{message.receiver} gets {what}"
    return [cite(step, text) for step in past.steps(message.receiver) if step.message is message]


def _cite_copy(past: Past, stale: StaleRead, source: Envelope, remark: str = "") -> list[Evidence]:
    """Cite the arrival of the message from which a cache has its old value."""
    return _cite_arrival(past, source, f"{_value_of(stale.read)!r} from the store{remark}")


def _cite_notice(past: Past, notice: Envelope) -> list[Evidence]:
    """Cite the arrival of a message that the store sent after a write had begun."""
    return _cite_arrival(past, notice, f"the store's {notice.written_name}")


def _sent_seq(message: Envelope) -> int:
    """Return the event at which a node sent a message, even if this is the network's copy."""
    while message.original is not None:
        message = message.original
    return message.seq


def _arrivals(past: Past, sender: str | None, receiver: str, before: int) -> list[Envelope]:
    """Return the messages that had arrived before an event, in the order of their arrival."""
    messages = [step.message for step in past.steps(receiver) if step.first < before]
    return [message for message in messages if message and sender in (None, message.sender)]


def why_wrong(past: Past, read: Call) -> Violation | None:
    """Explain a read that is not linearizable, or return None if no single write shows why."""
    if read.kind != "Read" or read.answer is None:
        return None
    calls = [call for call in past.calls if call.request["key"] == read.request["key"]]
    calls = [call for call in calls if call.seq < _end_seq(read)]
    written_values = [_value_of(call) for call in calls if call.kind == "Write"]
    evidence = [cite(read, _describe(read))]
    if _value_of(read) not in ["", *written_values]:
        text = f"{_describe(read)}, which nobody has written to that key. Its initial value is ''"
        return Violation(text, [read.node], diagnosis="never-written", evidence=evidence)

    stale = _find_newer_write(read, calls)
    if stale is None or _may_be_the_newer_value(past, stale, calls):
        return None
    text = f"{_describe(read)}, which is stale: it began after {_describe(stale.witness)}"
    evidence.append(cite(stale.witness, _describe(stale.witness)))
    cause = _why_stale(past, stale) or Cause("stale")
    return cause.violation(text, [read.node, STORE], evidence)


def _find_newer_write(read: Call, calls: list[Call]) -> StaleRead | None:
    """Find a write that is certain to lie between the write of a read's value and the read."""
    value = _value_of(read)
    writes = {_value_of(call): call for call in calls if call.kind == "Write"}
    finished = [call for call in calls if call.reply and _end_seq(call) < read.seq]
    if value == "":
        if value in writes:
            return None  # it is not known which "" the read has returned
        visible_from = 0
    else:
        sightings = [_end_seq(call) for call in finished if _value_of(call) == value]
        visible_from = min(sightings, default=read.seq)

    for witness in sorted(finished, key=_end_seq):
        newer_value = _value_of(witness)
        if witness.seq < visible_from or newer_value == value:
            continue
        if witness.kind == "Write":
            return StaleRead(read=read, write=witness, witness=witness)
        if newer_value and newer_value in writes:
            return StaleRead(read=read, write=writes[newer_value], witness=witness)
    return None


def _may_be_the_newer_value(past: Past, stale: StaleRead, calls: list[Call]) -> bool:
    """Return whether the witness may be the stale read, judging by the order of the disk writes.

    If reads return a, b and a while b's write is pending, clients cannot tell which one is wrong.
    """
    witness_save = _first_save(past, stale.write)
    if stale.witness is stale.write or witness_save is None:
        return False
    for call in calls:
        if call.kind == "Write" and _value_of(call) == _value_of(stale.read):
            save = _first_save(past, call)
            return save is not None and save.seq > witness_save.seq
    return False


def _why_stale(past: Past, stale: StaleRead) -> Cause | None:
    """Follow the old value back to the last message that brought it from the store."""
    if _value_of(stale.write) == "":  # a message with "" may be about any key or write
        return None
    if cause := _why_write_is_missing(past, stale):
        return cause

    read = stale.read
    arrivals = _arrivals(past, STORE, read.node, before=stale.answer.seq)
    sources = [message for message in arrivals if message.contains(_value_of(read))]
    if _value_of(read) == "":  # every key begins with it, and any message may have an empty field
        sources = _replies_to_misses(past, sources, read)
    if not sources:
        return _why_copy_has_no_source(past, read)
    source = sources[-1]
    if _sent_seq(source) > _end_seq(stale.witness):
        return _why_value_returned(past, stale, source)
    return _why_old_reply_was_used(past, stale, source, arrivals)


def _why_copy_has_no_source(past: Past, read: Call) -> Cause | None:
    """Detect a copy that a cache can only have taken from a client's write."""
    value = _value_of(read)
    arrivals = _arrivals(past, None, read.node, before=_end_seq(read))
    sources = [message for message in arrivals if message.contains(value)]
    if not value or not sources or any(message.sender in past.nodes for message in sources):
        return None
    hint = (
        f"{read.node} kept {value!r} from a client's write, and never got it from the store. Is "
        "such a copy leased and invalidated like any other?"
    )
    evidence = _cite_arrival(past, sources[0], f"a client's write of {value!r}")
    return Cause("kept-from-write", hint, evidence)


def _why_old_reply_was_used(
    past: Past, stale: StaleRead, source: Envelope, arrivals: list[Envelope]
) -> Cause:
    """Explain the use of `source`, one of the `arrivals` from the store, after the newer write."""
    read = stale.read
    if source is stale.answer.cause and not is_hit(read):
        evidence = _cite_copy(past, stale, source, ", sent before this read began")
        hint = (
            f"{read.node} answered on receiving a {source.written_name} that the store had sent "
            "before the read began. Did a lease still cover that value?"
        )
        return Cause("reply-older-than-read", hint, evidence)

    newer_messages = [
        message
        for message in arrivals
        if _sent_seq(message) > stale.write.seq and not _is_about_other_key(past, message, read)
    ]
    for message in newer_messages:
        is_overtaking = _sent_seq(message) > _sent_seq(source)
        if is_overtaking and _arrival_time(message) < _arrival_time(source):
            hint = (
                f"The {source.written_name} with the old value reached {read.node} after the "
                f"store's later {message.written_name}. Does the cache notice that a message was "
                "overtaken?"
            )
            evidence = _cite_copy(
                past, stale, source, f", which sent it before the {message.written_name}"
            )
            return Cause("overtaken-reply", hint, [*evidence, *_cite_notice(past, message)])

    # The confirmation of the cache's own write comes too late to serve as an invalidation.
    confirmation = stale.write.answer.cause if stale.write.answer else None
    notices = [message for message in newer_messages if message not in (source, confirmation)]
    if notices:
        return _why_notice_had_no_effect(past, stale, source, notices[-1])
    return _why_copy_survived(past, stale, source)


def _why_notice_had_no_effect(
    past: Past, stale: StaleRead, source: Envelope, notice: Envelope
) -> Cause:
    """Explain a stale copy at a cache that has heard from the store since the write began."""
    cache = stale.read.node
    if _sent_seq(source) > _sent_seq(notice):
        evidence = _cite_copy(past, stale, source, ", which sent it during the write")
        hint = (
            f"The store sent the old value after its {notice.written_name}, while the write was "
            f"under way, and {cache} kept it. Does the write wait for such a copy too?"
        )
        return Cause("copy-during-write", hint, [*evidence, *_cite_notice(past, notice)])

    evidence = [*_cite_copy(past, stale, source), *_cite_notice(past, notice)]
    for boot in past.boots(cache, since=_arrival_time(notice)):
        disk = Past.of(past.trace, until=boot.seq).disk[cache]
        if boot.seq < stale.answer.seq and _value_of(stale.read) in nested_values(disk):
            hint = (
                f"{cache} restarted after the {notice.written_name}, with the old value on its disk"
            )
            return Cause("copy-on-disk", hint, [cite(boot, f"{cache} restarts"), *evidence])
    return Cause("stale", "", evidence)


def _replies_to_misses(past: Past, messages: list[Envelope], read: Call) -> list[Envelope]:
    """Return the replies to misses of a read's key. Those to retries are known by their class."""
    kinds = {message.kind for message in messages if _answers_miss(message, read.request["key"])}
    replies = [message for message in messages if message.kind in kinds]
    return [reply for reply in replies if not _is_about_other_key(past, reply, read)]


def _answers_miss(message: Envelope, key: str) -> bool:
    """Return whether a message replies to one that a cache sent on getting a read of this key."""
    request = message.cause.cause if message.cause else None
    return request is not None and request.kind == "Read" and request["key"] == key


def _is_about_other_key(past: Past, message: Envelope, read: Call) -> bool:
    keys = {call.request["key"] for call in past.calls}
    for candidate in filter(None, (message, message.cause)):  # a reply may not repeat the key
        if any(map(candidate.contains, keys)):
            return not candidate.contains(read.request["key"])
    return False


def _first_save(past: Past, write: Call) -> Step | None:
    """Return the step in which the store first put the value of a write on its disk."""
    for step in past.steps(STORE, since=write.time):
        if _value_of(write) in nested_values(step.written):
            return step
    return None


def _may_be_replaced(past: Past, write: Call) -> bool:
    """Return whether the store saved another write of the key while this one was pending."""
    for other in past.calls:
        if other is write or other.kind != "Write" or other.request["key"] != write.request["key"]:
            continue
        step = _first_save(past, other)
        if step and write.seq < step.seq and step.first < (write.end_seq or past.seq):
            return True
    return False


def _why_write_is_missing(past: Past, stale: StaleRead) -> Cause | None:
    """Detect a write that took effect without reaching the store, or its disk."""
    value = _value_of(stale.write)
    arrivals = _arrivals(past, None, STORE, before=_end_seq(stale.witness))
    if not any(message.contains(value) for message in arrivals):
        return Cause("not-at-store", f"By then, no message had brought {value!r} to the store")

    steps = [step for step in past.steps(STORE) if step.first < _end_seq(stale.witness)]
    saved = [item for step in steps for item in nested_values(step.written)]
    # A concurrent write can replace the value within one step, which then shows only the latter.
    if value in saved or _may_be_replaced(past, stale.write):
        return None
    old_value = _value_of(stale.read)
    if old_value and old_value in saved:
        if stale.witness is not stale.write:
            return None
        hint = (
            f"The client was told that its write had finished, but the store had not saved "
            f"{value!r}, as it did {old_value!r}"
        )
        request = [message for message in arrivals if message.contains(value)][-1]
        evidence = _cite_arrival(past, request, f"{value!r} in a {request.written_name}")
        return Cause("confirmed-but-not-saved", hint, evidence)

    boots = [
        boot
        for boot in past.boots(STORE, end_time(stale.witness))
        if boot.seq < _end_seq(stale.read)
    ]
    if boots:
        hint = f"The store has restarted, and had not written {value!r} to self.disk"
        return Cause("not-durable", hint, [cite(boots[0], "the store restarts")])
    return None


def _why_value_returned(past: Past, stale: StaleRead, source: Envelope) -> Cause:
    """Explain why the store itself has sent the old value after the newer write."""
    value = _value_of(stale.read)
    evidence = [cite(source, f"the store sends {source.receiver} the old value {value!r}")]
    arrivals = _arrivals(past, None, STORE, before=_sent_seq(source))
    requests = [message for message in arrivals if message.contains(value)]
    is_repeated = value and len(requests) > 1 and _arrival_time(requests[-1]) > stale.write.time
    if is_repeated:
        repetition = requests[-1]
        contents = f"the old value {value!r} again, in a {repetition.written_name}"
        evidence = _cite_arrival(past, repetition, contents) + evidence

    steps = [step for step in past.steps(STORE) if step.first < _sent_seq(source)]
    disk_writes = [list(nested_values(step.written)) for step in steps if step.written]
    has_stored_newer = False
    for written in disk_writes:
        if _value_of(stale.write) in written:
            has_stored_newer = True
        elif has_stored_newer and value in written and is_repeated:
            hint = (
                f"The store received {value!r} more than once, and stored it again after the newer "
                "value. How does it recognize a write that it has applied, even after a restart?"
            )
            return Cause("applied-twice", hint, evidence)
    if is_repeated and not disk_writes:  # without a disk, only the arrivals can be observed
        hint = (
            f"The store received {value!r} again after the newer write had begun. How does it "
            "recognize a write that it has already applied?"
        )
        return Cause("stale-at-store", hint, evidence)
    return Cause("stale-at-store", "", evidence)


def _why_copy_survived(past: Past, stale: StaleRead, source: Envelope) -> Cause:
    """Explain a write that took effect although a cache with a copy had heard nothing of it."""
    cache = stale.read.node
    evidence = _cite_copy(past, stale, source) + _cite_survival(past, stale, source)
    for boot in past.boots(STORE):
        if _sent_seq(source) < boot.seq < _end_seq(stale.witness):
            hint = (
                "The store must honour earlier leases for as long as they can last on a cache's "
                f"clock. {cache} got its copy from before the store's restart, and still used it "
                f"{stale.answer.time - boot.time:.3f} s after that restart"
            )
            hint += _describe_clocks(past, cache, boot.time)
            return Cause(
                "copy-outlives-restart", hint, [cite(boot, "the store restarts"), *evidence]
            )

    is_unfinished = stale.write.ended is None or stale.write.ended > end_time(stale.read)
    if is_unfinished and stale.write.node != cache:
        hint = (
            f"The write had not finished, but {stale.witness.node} already returned its value "
            f"while {cache} still used its copy. A write takes effect when anybody can read it"
        )
        return Cause("visible-too-early", hint, evidence)

    trigger = _trigger_of_write(past, stale.write)
    if trigger and trigger.sender == cache and _sent_seq(trigger) < _sent_seq(source):
        hint = (
            f"The store applied the write on receiving a {trigger.written_name} that {cache} had "
            "sent before it got this copy. Can the store tell which copy a message is about?"
        )
        contents = f"{cache}'s {trigger.written_name}, which is older than that copy"
        evidence = _cite_arrival(past, trigger, contents) + evidence
        return Cause("stale-acknowledgement", hint, evidence)

    hint = _describe_wait(past, stale, source)
    if stale.write.node == cache:
        hint += f". The write went through {cache} itself. Is its copy treated like any other?"
        return Cause("own-copy", hint, evidence)
    return Cause("copy-still-in-use", hint, evidence)


def _cite_survival(past: Past, stale: StaleRead, source: Envelope) -> list[Evidence]:
    """Cite the store's confirmation of a write, and the later use of a copy that has outlived it.

    If the copy is older for the store than for its cache, each fact gives that age.
    """
    cache = stale.read.node
    confirmation = stale.write.answer.cause if stale.write.answer else None
    if confirmation is None or confirmation.sender != STORE or not is_hit(stale.read):
        return []
    sent_at = (source.original or source).time
    if confirmation.time < sent_at or confirmation.seq > stale.answer.seq:
        return []

    confirms = f"the store sends the {confirmation.written_name} that ends the write"
    answers = f"{cache} answers from its copy"
    store_age = _elapsed(past, STORE, sent_at, confirmation.time)
    cache_age = _elapsed(past, cache, _arrival_time(source), stale.answer.time)
    if store_age > cache_age + MIN_AGE_DIFFERENCE:
        confirms += f". By its clock, that copy is {store_age:.3f} s old"
        answers += f". By its clock, the copy is {cache_age:.3f} s old"
    return [cite(confirmation, confirms), cite(stale.answer, answers)]


def _describe_wait(past: Past, stale: StaleRead, source: Envelope) -> str:
    """Return a hint about a copy that has outlived a write. It times only a race with expiry."""
    cache = stale.read.node
    rule = "A write may take effect only when every copy has been dropped, or has expired"
    if trigger := _trigger_of_write(past, stale.write):
        return (
            f"{rule}. The store applied it on receiving {trigger.sender}'s {trigger.written_name}"
        )

    sent_at = (source.original or source).time
    arrived_at = _arrival_time(source)
    return (
        f"{rule} on its cache's own clock. The last {source.written_name} with the old value took "
        f"{arrived_at - sent_at:.4f} s to reach {cache}, which still used that value "
        f"{stale.answer.time - arrived_at:.4f} s later{_describe_clocks(past, cache, sent_at)}"
    )


def _trigger_of_write(past: Past, write: Call) -> Envelope | None:
    """Return the message on which the store first put a value on disk, unless it had that value."""
    step = _first_save(past, write)
    if step is None or step.message is None or step.message.contains(_value_of(write)):
        return None
    return step.message


def _describe_clocks(past: Past, cache: str, time: float) -> str:
    """Return a sentence to append to a hint with durations, or "" if no clock drifted then."""
    store_rate = _clock_rate(past, STORE, time)
    cache_rate = _clock_rate(past, cache, time)
    if store_rate == cache_rate == 1:
        return ""
    return (
        f". That is in real time: the store's clock ran at the rate {store_rate:g}, and "
        f"{cache}'s at {cache_rate:g}"
    )


def _clock_at(past: Past, node: str, time: float) -> dict[str, float]:
    """Return the offset and the rate that a node's clock had at a time."""
    clock = {"offset": 0.0, "rate": 1.0}
    for fault in past.faults:
        if fault.kind == "clock" and fault.node == node and fault.time <= time:
            clock = fault.data
    return clock


def _clock_rate(past: Past, node: str, time: float) -> float:
    return _clock_at(past, node, time)["rate"]


def _elapsed(past: Past, node: str, begin: float, end: float) -> float:
    """Return how far a node's own clock has advanced between two times."""
    old_clock = _clock_at(past, node, begin)
    new_clock = _clock_at(past, node, end)
    old_reading = old_clock["offset"] + old_clock["rate"] * begin
    return new_clock["offset"] + new_clock["rate"] * end - old_reading


def why_slow(past: Past, write: Call, limit: float) -> Cause:
    """Return what the store did while a write took longer than `limit` seconds."""
    ended = end_time(write)
    sent = [message for message in past.sent(STORE, since=write.time) if message.time < ended]
    late_messages = [message for message in sent if message.time > write.time + limit]
    if len(late_messages) == len(sent):
        hint = (
            f"The store sent no message in the first {limit:g} s. Does it wait for a copy to "
            "expire, although it can reach the cache?"
        )
        return Cause("store-silent", hint)

    reads = [call for call in past.calls if call.kind == "Read" and call.answer]
    reads = [read for read in reads if write.time + limit < read.time < ended]
    hits = [read for read in reads if is_hit(read) and _value_of(read) != _value_of(write)]
    if hits:
        hint = f"More than {limit:g} s into the write, {hits[0].node} had a copy of the old value"
        return Cause("copies-remain", hint, [cite(hits[0], f"a hit: {_describe(hits[0])}")])
    return Cause("slow")


def why_unanswered(past: Past, call: Call) -> Cause | None:
    """Return what the run shows about a request without a reply, if anything."""
    if not past.sent(call.node, to=STORE):
        return Cause("never-asked", f"{call.node} has sent nothing to the store")
    if call.kind != "Write" or not _value_of(call):
        return None

    arrivals = past.received(STORE, since=max(call.time, past.up[STORE]))
    if not any(message.contains(_value_of(call)) for message in arrivals):
        hint = "Since the store last booted, no message has brought it the value of this write"
        return Cause("not-at-store", hint)

    # A message from the first half of the wait says little about what the store still waits for.
    recently = (call.time + past.now) / 2
    for message in reversed(past.sent(STORE, since=recently)):
        if message.receiver in past.nodes and not past.connected(STORE, message.receiver):
            name = message.written_name
            fact = f"the store still sends {name} to the unreachable {message.receiver}"
            hint = f"Does the write finish even if {message.receiver} never replies again?"
            return Cause("unreachable-cache", hint, [cite(message, fact)])
    return None
