"""The guarantees of a replicated add-wins set, and its cost as a broadcast.

The guarantees are judged only by what clients are told.
"""

from __future__ import annotations

from typing import NamedTuple

from labkit import Event
from labkit.authoring import (
    Amount,
    Call,
    Cause,
    Envelope,
    Evidence,
    Past,
    Rule,
    Step,
    Violation,
    brief,
    cite,
    cite_stall,
    cite_traffic,
)

from .diagnose import (
    Certain,
    Knowledge,
    Update,
    cite_arrival,
    cite_read,
    cite_request,
    cite_shown,
    elements,
    why_behind,
    why_lost,
    why_present,
)

REPLY_DEADLINE = 0.1  # seconds in which a replica replies
SETTLE = 5.0  # seconds without updates and faults, after which replicas agree
LOAD_RATE = 100  # operations per second
LOAD_SECONDS = 2.0  # a longer load would strain the grader's memory
WARM_UP = 0.4  # seconds of load before messages are counted, so that postponing them does not help
IDLE_SECONDS = 1.0  # for how long messages are counted again after the faults
CLIENT_LATENCY = 0.0005  # seconds that a client's message takes under load
PROBE = "probe"  # the prefix of the clients whose reads only measure
HISTORY_CLIENT = "history"  # the client whose updates precede the measurement of bytes
# Several times what a design with summaries needs, so that the names of its fields hardly matter.
# But three replicas need four messages to learn of each other's adds, and four whole sets with
# their tags exceed it.
MAX_REPAIR_BYTES = 20_000
OLD_ELEMENT_STRIDE = 25  # a diagnosis looks for only one old element in this many, to save time

# This rule comes first, and maintains the `Knowledge` that the others read.
valid_replies = Rule(
    "Valid replies", "A replica answers each request with the matching reply.", memory=Knowledge
)
availability = Rule(
    "Availability",
    f"A replica replies within {REPLY_DEADLINE:g} s, even if it reaches no other.",
    "liveness",
)


def _knowledge(past: Past) -> Knowledge:
    knowledge: Knowledge = past.shared["knowledge"]
    return knowledge


@availability.on_receive("Add", "Remove", "Read")
def _expect_reply(past: Past, step: Step) -> None:
    if step.message is None or step.message.sender in past.nodes:
        return
    call = past.last_call(step.message.sender)

    def check_replied() -> Violation | None:
        if call.answer and call.answer.time <= step.time + REPLY_DEADLINE + 1e-9:
            return None
        if past.crashed.get(call.node, -1) >= step.time:
            return None
        text = (
            f"{call.node} has not replied to {call.client}'s {call.kind} within "
            f"{REPLY_DEADLINE:g} s"
        )
        evidence = cite_stall(past, call)
        return Violation(text, [call.node], diagnosis="no-reply", evidence=evidence)

    past.after(REPLY_DEADLINE + 0.03, check_replied)  # by then, a timely reply has arrived


@valid_replies.on_step
def _track_step(past: Past, step: Step) -> None:
    past.shared["knowledge"] = past.memory
    past.memory.track_step(past, step)


@valid_replies.on_fault("crash")
def _track_crash(past: Past, event: Event) -> None:
    past.memory.track_crash(event.node)


@valid_replies.on_request()
def _track_request(past: Past, call: Call) -> None:
    past.memory.learn_from_last_reply()
    past.memory.certain_at[call] = past.memory.certain[call.node]


def _is_set_of_ints(value: object) -> bool:
    if not isinstance(value, list) or any(type(element) is not int for element in value):
        return False
    return len(set(value)) == len(value)


@valid_replies.on_reply()
def _check_reply(past: Past, call: Call) -> Violation | None:
    assert call.reply is not None
    # This reply counts only from the next request or reply on, because the diagnoses of all rules
    # need what was known before it.
    past.memory.learn_from_last_reply()
    past.memory.last_reply = call
    expected_kind = f"{call.kind}Ok"
    is_read = call.kind == "Read"
    if call.reply["$"] == expected_kind and (not is_read or _is_set_of_ints(call.reply["value"])):
        return None
    reply = brief(call.answer.message if call.answer else None, 80)
    text = f"{call.node} replies to {call.kind} with {reply}"
    hint = f"Return {expected_kind}"
    if call.reply["$"] == expected_kind:
        hint = "The value must be a list of integers, with each element once"
    evidence = [cite(call, f"{call.client}'s {call.kind} gets {reply}")]
    return Violation(text, [call.node], hint, "wrong-reply", evidence=evidence)


add_wins = Rule("Add wins", "An element stays in the set until a remove that has observed its add.")
removal = Rule(
    "Removal",
    "A read returns an element only if an add of it exists that no known remove has observed.",
)
convergence = Rule(
    "Convergence",
    f"After {SETTLE:g} s without updates and faults, replicas that can reach each other return "
    "the same set, which reflects every update that one of them has seen.",
    "liveness",
)


def _wrong_read(past: Past, read: Call, updates: list[Update], cause: Cause) -> list[Evidence]:
    """Cite a wrong read, the updates of one element that decide it, and how they arrived."""
    element = updates[0].element
    evidence = [
        cite_read(read, element),
        *map(cite_request, updates),
        *cause.evidence,
        *cite_shown(past, read, element),
    ]
    for update in updates:
        evidence += cite_arrival(past, _knowledge(past), update, read.node)
    return evidence


@add_wins.on_reply("Read")
def _check_lost_element(past: Past, read: Call) -> Violation | None:
    knowledge = _knowledge(past)
    add = knowledge.missing(read, knowledge.certain_at[read])
    if add is None:
        return None
    cause = why_lost(past, knowledge, read, add)
    text = f"{read.node} has lost the element {add.element}, although "
    if knowledge.removes[add.element]:
        text += f"it has seen {add}, which no remove has observed"
    else:
        text += "nobody has removed it"
    evidence = _wrong_read(past, read, [add], cause)
    return Violation(text, [read.node], cause.hint, cause.diagnosis, evidence=evidence)


@removal.on_reply("Read")
def _check_surplus_element(past: Past, read: Call) -> Violation | None:
    knowledge = _knowledge(past)
    element = knowledge.surplus(read, knowledge.certain_at[read])
    if element is None:
        return None
    adds = knowledge.visible_to(read, knowledge.adds[element])
    if not adds:
        text = f"{read.node} returns {element}, but no add of it can have reached {read.node}"
        evidence = [cite_read(read, element), *cite_shown(past, read, element)]
        return Violation(text, [read.node], diagnosis="invented", evidence=evidence)
    cause = why_present(past, knowledge, read, element)
    remove = knowledge.visible_to(read, knowledge.removes[element])[-1]
    text = f"{read.node} returns the element {element} after {remove}, without a new add"
    evidence = _wrong_read(past, read, [remove, adds[-1]], cause)
    return Violation(text, [read.node], cause.hint, cause.diagnosis, evidence=evidence)


@convergence.on_reply()
def _check_convergence(past: Past, call: Call) -> Violation | None:
    knowledge = _knowledge(past)
    if call.kind == "Read" and _is_settled(past, call):
        # By now the replica must know all that any replica within its reach must know.
        reachable = [node for node in past.nodes if past.connected(node, call.node)]
        certain = Certain()
        for node in reachable:
            certain = certain.union(knowledge.certain[node])
        other_reads = [
            read
            for node, read in knowledge.last_read.items()
            if node in reachable and _is_settled(past, read)
        ]
        finding = _check_up_to_date(past, call, certain)
        if finding := finding or _check_agreement(past, call, other_reads):
            return finding
        seen_bits = certain.seen & knowledge.possible_for(call)
        knowledge.certain[call.node] = Certain(seen_bits, certain.removed)
    return None


def _is_settled(past: Past, read: Call) -> bool:
    """Return whether the last fault and the last update were long enough before this read."""
    quiet_since = max(past.now - past.stable_for, _knowledge(past).last_update)
    return quiet_since <= read.time - SETTLE


def _check_up_to_date(past: Past, read: Call, certain: Certain) -> Violation | None:
    knowledge = _knowledge(past)
    text = f"after {SETTLE:g} quiet seconds, {read.node} "
    if update := knowledge.missing(read, certain):
        if knowledge.removes[update.element]:
            text += f"lacks {update.element}, although no remove has observed {update}"
        else:
            text += (
                f"still lacks the element {update.element}, which was added at {update.call.node}"
            )
        opposites = knowledge.visible_to(read, knowledge.removes[update.element])
        # After a remove, the add may as well have been cancelled as not have arrived.
        cause = (
            Cause("add-missing") if opposites else why_behind(past, knowledge, read.node, update)
        )
    elif (element := knowledge.surplus(read, certain)) is not None:
        update = knowledge.removes[element][-1]
        text += f"still returns {element} despite {update}"
        opposites = knowledge.adds[element]
        cause = why_behind(past, knowledge, read.node, update)
    else:
        return None
    evidence = _wrong_read(past, read, [update, *opposites[-1:]], cause)
    nodes = [read.node, update.call.node]
    return Violation(text, nodes, cause.hint, cause.diagnosis, evidence=evidence)


def _check_agreement(past: Past, read: Call, other_reads: list[Call]) -> Violation | None:
    knowledge = _knowledge(past)
    for other in other_reads:
        disputed_elements = set(elements(read)) ^ set(elements(other))
        if not disputed_elements:
            continue
        element = min(disputed_elements)
        read_with_element = read if element in elements(read) else other
        read_without_element = other if read_with_element is read else read
        text = (
            f"after {SETTLE:g} quiet seconds, {read_with_element.node} returns {element}, but "
            f"{read_without_element.node} does not"
        )
        updates = knowledge.adds[element][-1:] + knowledge.removes[element][-1:]
        evidence = [
            cite_read(read_with_element, element),
            cite_read(read_without_element, element),
            *map(cite_request, updates),
            *cite_shown(past, read_with_element, element),
            *cite_shown(past, read_without_element, element),
        ]
        nodes = [read_with_element.node, read_without_element.node]
        return Violation(text, nodes, diagnosis="diverged", evidence=evidence)
    return None


RULES = (valid_replies, availability, add_wins, removal, convergence)


class Cost(NamedTuple):
    """The cost of a broadcast.

    Attributes:
        messages: The messages between replicas for each operation.
        median: The median of the seconds until an added element is visible at every replica.
        maximum: The maximum of those seconds.
    """

    messages: float
    median: float
    maximum: float


class Delay(NamedTuple):
    """The latency of an add, which ends with the last read that lacks its element, as in Maelstrom.

    This never overestimates the latency. If there is no such read, `read` is the add itself.
    """

    seconds: float
    add: Call
    read: Call


def _load_calls(past: Past) -> list[Call]:
    end = past.calls[0].time + LOAD_SECONDS
    return [call for call in past.calls if call.time < end and not call.client.startswith(PROBE)]


def _median_and_longest_delay(past: Past) -> tuple[Delay, Delay]:
    adds = [call for call in _load_calls(past) if call.kind == "Add"]
    delays = {add.request["element"]: Delay(0.0, add, add) for add in adds}
    for read in past.calls:
        if read.kind == "Read" and read.answer:
            for element in delays.keys() - elements(read):
                longest, add, _ = delays[element]
                latency = read.answer.time - add.time - CLIENT_LATENCY
                if latency > longest:
                    delays[element] = Delay(latency, add, read)
    sorted_delays = sorted(delays.values(), key=lambda delay: delay.seconds)
    return sorted_delays[len(sorted_delays) // 2], sorted_delays[-1]


def _counted_load(past: Past) -> tuple[list[Envelope], int]:
    """Return the messages between replicas under load, and the number of operations.

    The warm-up is left out, unless the load was aborted.
    """
    start = past.calls[0].time
    end = start + LOAD_SECONDS
    since = start + WARM_UP if past.now >= end else start
    sent = past.sent(since=since)
    messages = [
        message for message in sent if message.receiver in past.nodes and message.time < end
    ]
    operation_count = sum(call.time >= since for call in _load_calls(past))
    return messages, operation_count


def cost(past: Past) -> Cost:
    """Measure the load with which a run begins."""
    median, longest = _median_and_longest_delay(past)
    messages, operation_count = _counted_load(past)
    return Cost(len(messages) / operation_count, median.seconds, longest.seconds)


def efficiency(target: Cost) -> Rule:
    """Create the rule that the load at the beginning of a run costs less than the target."""
    statement = (
        f"Under load there are fewer than {target.messages:g} messages per operation, the median "
        f"latency is under {target.median:g} s, and the maximum is under {target.maximum:g} s."
    )
    rule = Rule("Efficiency", statement, "cost")

    @rule.on_end
    def check_cost(past: Past) -> Violation | None:
        messages, operation_count = _counted_load(past)
        limit = target.messages * operation_count
        if len(messages) >= limit:
            text = (
                f"the replicas send {len(messages):,} messages for {operation_count} operations, "
                f"or {len(messages) / operation_count:.1f} per operation; the target is under "
                f"{target.messages:g}"
            )
            return Violation(
                text,
                diagnosis="messages",
                evidence=cite_traffic(messages),
                amount=Amount.of_count([message.time for message in messages], limit, "messages"),
                at=messages[-1].step,
            )
        median, longest = _median_and_longest_delay(past)
        finding = _check_delay(past, "median", median, target.median)
        finding = finding or _check_delay(past, "maximum", longest, target.maximum)
        return finding or _check_idle_rate(past, target)

    return rule


def _check_idle_rate(past: Past, target: Cost) -> Violation | None:
    """Check that idle replicas send no more after the faults than they may under load."""
    since = past.now - IDLE_SECONDS
    if not past.crashed or past.stable_for < IDLE_SECONDS or past.calls[-1].time > since:
        return None
    messages = [message for message in past.sent(since=since) if message.receiver in past.nodes]
    rate = len(messages) / IDLE_SECONDS
    limit = target.messages * LOAD_RATE
    if rate < limit:
        return None
    text = (
        f"after the faults, the idle replicas agree but send {rate:,.0f} messages per second; even "
        f"under load, the target is under {limit:,.0f}"
    )
    hint = ""
    if sum(message.receiver not in past.up for message in messages) > len(messages) / 2:
        hint = "Most of them go to a replica that is down. For how long is it sent so much?"
    amount = Amount.of_count(
        [message.time for message in messages], limit * IDLE_SECONDS, "messages"
    )
    return Violation(
        text, [], hint, "idle-messages", evidence=cite_traffic(messages), amount=amount
    )


def _cite_deadline(past: Past, add: Call, limit: float) -> list[Evidence]:
    """Cite how many replicas reads have shown to lack an added element after `limit` seconds."""
    element = add.request["element"]
    late_replies = [
        call.answer
        for call in past.calls
        if call.kind == "Read" and call.reply and call.answer
        if call.answer.time >= add.time + limit and element not in elements(call)
    ]
    late_count = len({reply.sender for reply in late_replies})
    text = (
        f"after {limit:g} s, at least {late_count} of {len(past.nodes)} replicas lack the element "
        f"{element}"
    )
    return [cite(reply, text) for reply in late_replies[:1]]


def _check_delay(past: Past, statistic: str, delay: Delay, limit: float) -> Violation | None:
    seconds, add, read = delay
    if seconds < limit:
        return None
    element = add.request["element"]
    text = (
        f"{read.node} still lacks the element {element}, {seconds:.2f} s after it was added at "
        f"{add.node}. This add has the {statistic} latency, which must be under {limit:g} s"
    )
    evidence = [
        cite_read(read, element),
        cite(add, f"{add.client} asks {add.node} to add the element {element}", at_request=True),
        *_cite_deadline(past, add, limit),
    ]
    nodes = [read.node, add.node]
    amount = Amount(round(seconds, 2), limit, "seconds")
    return Violation(text, nodes, diagnosis=statistic, evidence=evidence, amount=amount, at=read)


lean_traffic = Rule(
    "Traffic",
    "After a long history, the replicas repair a short partition with fewer than "
    f"{MAX_REPAIR_BYTES:,} bytes.",
    "cost",
)


def repair_messages(past: Past) -> list[Envelope]:
    """Return the messages between replicas since the first request after the long history."""
    new_calls = [call for call in past.calls if call.client != HISTORY_CLIENT]
    if not new_calls:
        return []
    return [
        message
        for message in past.sent(since=new_calls[0].time)
        if message.sender in past.nodes and message.receiver in past.nodes
    ]


@lean_traffic.on_end
def _check_repair_bytes(past: Past) -> Violation | None:
    messages = repair_messages(past)
    sizes = [(message.time, message.size) for message in messages]
    byte_count = sum(size for _, size in sizes)
    if byte_count < MAX_REPAIR_BYTES:
        return None
    text = (
        f"to spread {len(past.nodes)} new elements, the replicas send {byte_count:,} bytes in "
        f"{len(messages):,} messages; the target is under {MAX_REPAIR_BYTES:,} bytes"
    )
    evidence = cite_traffic(messages, by_size=True)
    amount = Amount.of_sum(sizes, MAX_REPAIR_BYTES, "bytes")
    if _bytes_with_old_elements(past, messages) <= byte_count / 2:
        return Violation(text, diagnosis="bytes", evidence=evidence, amount=amount)
    hint = (
        "Most of these bytes are in messages that carry elements from long before the partition. "
        "How could a replica find out what its peer lacks, and send only that?"
    )
    return Violation(text, [], hint, "history", evidence=evidence, amount=amount)


def _bytes_with_old_elements(past: Past, messages: list[Envelope]) -> int:
    """Return a lower bound on the total size of the messages that carry part of the history."""
    history = [call.request["element"] for call in past.calls if call.client == HISTORY_CLIENT]
    sample = history[::OLD_ELEMENT_STRIDE]
    # A trace holds the keys of a dict as text.
    spellings = [spelling for element in reversed(sample) for spelling in (element, str(element))]
    return sum(message.size for message in messages if any(map(message.contains, spellings)))
