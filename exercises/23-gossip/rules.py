"""The guarantees of a replicated add-wins set, judged by what clients are told, and its cost as a
broadcast.
"""

from __future__ import annotations

from functools import reduce
from typing import NamedTuple

from labkit import Event
from labkit.authoring import Call, Finding, Past, Rule, Step, brief

from .diagnose import Certain, Knowledge, elements, why_behind, why_lost, why_present

ANSWER = 0.1  # seconds in which a replica replies
SETTLE = 5.0  # seconds without updates and faults, after which replicas agree
# operations per second, and for how many seconds: longer loads strain the grader's memory
RATE = 100
LOAD = 2.0
WARM_UP = 0.4  # seconds of load before messages are counted, so that postponing them does not help
NEARBY = 0.0005  # seconds that a message of a client takes under load
PROBE = "probe"  # the prefix of the clients whose reads only measure

# This rule comes first, and maintains the `Knowledge` that the others read.
valid_replies = Rule(
    "Valid replies", "A replica answers each request with the matching reply.", memory=Knowledge
)
availability = Rule(
    "Availability",
    f"A replica replies within {ANSWER:g} s, even if it reaches no other.",
    "liveness",
)


def _known(past: Past) -> Knowledge:
    known: Knowledge = past.shared["knowledge"]
    return known


@availability.on_receive("Add", "Remove", "Read")
def _asked(past: Past, step: Step) -> None:
    if step.message is None or step.message.sender in past.nodes:
        return
    call = past.last_call(step.message.sender)

    def overdue() -> Finding | None:
        if call.answer and call.answer.time <= step.time + ANSWER + 1e-9:
            return None
        text = f"{call.node} has not replied to {call.client}'s {call.kind} within {ANSWER:g} s"
        hint = (
            f"Does the handler return {call.kind}Ok? It must not depend on a reply from another "
            "replica"
        )
        return (
            None
            if past.crashed.get(call.node, -1) >= step.time
            else Finding(text, [call.node], hint, "no-reply")
        )

    past.after(ANSWER + 0.03, overdue)  # by then, a timely reply has reached the client


@valid_replies.on_step
def _step(past: Past, step: Step) -> None:
    past.shared.setdefault("knowledge", past.memory).take(past, step)


@valid_replies.on_fault("crash")
def _crash(past: Past, event: Event) -> None:
    past.memory.crashed(event.node)


@valid_replies.on_request()
def _request(past: Past, call: Call) -> None:
    past.memory.certain_at[call] = past.memory.certain[call.node]


@valid_replies.on_reply()
def _malformed(past: Past, call: Call) -> Finding | None:
    assert call.reply is not None
    value = call.reply["value"] if call.kind == "Read" else []
    valid = isinstance(value, list) and {*map(type, value)} <= {int} and len({*value}) == len(value)
    if call.reply["$"] == f"{call.kind}Ok" and valid:
        return None
    text = (
        f"{call.node} replies to {call.kind} with "
        f"{brief(call.answer.message if call.answer else None, 80)}"
    )
    hint = f"Return {call.kind}Ok" + ", with each element once" * (call.kind == "Read")
    return Finding(text, [call.node], hint, "wrong-reply")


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


@add_wins.on_reply("Read")
def _lost(past: Past, read: Call) -> Finding | None:
    known = _known(past)
    if (add := known.missing(read, known.certain_at[read])) is None:
        return None
    diagnosis, hint = why_lost(past, known, read, add)
    text = (
        f"{read.node} has seen {add}, which no remove has observed, but its read lacks the element"
    )
    return Finding(text, [read.node], hint, diagnosis)


@removal.on_reply("Read")
def _present(past: Past, read: Call) -> Finding | None:
    known = _known(past)
    if (element := known.surplus(read, known.certain_at[read])) is None:
        return None
    possible = known.possible_for(read)
    if not any(add.bit & possible for add in known.adds[element]):
        text = f"{read.node} returns {element}, but no add of it can have reached {read.node}"
        return Finding(text, [read.node], "Where does the element come from?", "invented")
    diagnosis, hint = why_present(past, known, read, element)
    remove = [remove for remove in known.removes[element] if remove.bit & possible][-1]
    return Finding(
        f"{read.node} returns {element} after {remove}, without a new add",
        [read.node],
        hint,
        diagnosis,
    )


@convergence.on_reply()
def _diverged(past: Past, call: Call) -> Finding | None:
    known = _known(past)
    if call.kind == "Read" and _settled(past, call):
        group = [node for node in past.nodes if past.connected(node, call.node)]
        certain = reduce(Certain.union, (known.certain[node] for node in group), Certain())
        others = [
            read for node, read in known.last_read.items() if node in group and _settled(past, read)
        ]
        if found := _behind(past, call, certain) or _differs(call, others):
            return found
        known.certain[call.node] = Certain(certain.seen & known.possible_for(call), certain.removed)
    known.learn(call)  # last, because the diagnoses of all rules need what was known before
    return None


def _settled(past: Past, read: Call) -> bool:
    return max(past.now - past.stable_for, _known(past).last_update) <= read.time - SETTLE


def _behind(past: Past, read: Call, certain: Certain) -> Finding | None:
    known = _known(past)
    if update := known.missing(read, certain):
        added = update.call.request["element"]
        text = (
            f"after {SETTLE:g} quiet seconds, {read.node} lacks {added}, although no remove has "
            f"observed {update}"
        )
        if removes := [
            remove for remove in known.removes[added] if remove.bit & known.possible_for(read)
        ]:
            hint = (
                f"Has {removes[-1]} cancelled an add that it had not seen, or has the add not "
                "arrived?"
            )
            return Finding(text, [read.node, update.call.node], hint, "add-missing")
    elif (element := known.surplus(read, certain)) is not None:
        update = known.removes[element][-1]
        text = (
            f"after {SETTLE:g} quiet seconds, {read.node} still returns {element} despite {update}"
        )
    else:
        return None
    diagnosis, hint = why_behind(past, read, update)
    return Finding(text, [read.node, update.call.node], hint, diagnosis)


def _differs(read: Call, others: list[Call]) -> Finding | None:
    for other in others:
        if different := sorted({*elements(read)} ^ {*elements(other)}):
            has, lacks = (read, other) if different[0] in elements(read) else (other, read)
            text = (
                f"after {SETTLE:g} quiet seconds, {has.node} returns {different[0]}, but "
                f"{lacks.node} does not"
            )
            hint = (
                "Does every stored update reach every replica, and is the result independent of "
                "their order?"
            )
            return Finding(text, [has.node, lacks.node], hint, "diverged")
    return None


RULES = (valid_replies, availability, add_wins, removal, convergence)


class Cost(NamedTuple):
    """The cost of a broadcast: messages between replicas per operation, and the median and the
    maximum of the seconds until an added element is visible at every replica.
    """

    messages: float
    median: float
    maximum: float


class Delay(NamedTuple):
    """The latency of an add, which ends with the last read that lacks its element, as in Maelstrom.

    So it is never overestimated. If there is no such read, `read` is the add itself.
    """

    seconds: float
    add: Call
    read: Call


def _load(past: Past) -> list[Call]:
    end = past.calls[0].time + LOAD
    return [call for call in past.calls if call.time < end and not call.client.startswith(PROBE)]


def _delays(past: Past) -> list[Delay]:
    """The latencies of the adds of the load, the shortest first."""
    delays = {
        call.request["element"]: Delay(0.0, call, call)
        for call in _load(past)
        if call.kind == "Add"
    }
    for read in past.calls:
        if read.kind == "Read" and read.answer:
            for element in delays.keys() - elements(read):
                longest, add, _ = delays[element]
                if (latency := read.answer.time - add.time - NEARBY) > longest:
                    delays[element] = Delay(latency, add, read)
    return sorted(delays.values(), key=lambda delay: delay.seconds)


def _messages(past: Past) -> float:
    """The messages per operation after the warm-up, or from the start if the load was aborted."""
    start = past.calls[0].time
    since = start + WARM_UP if past.now >= start + LOAD else start
    sent = sum(
        one.receiver in past.nodes and one.time < start + LOAD for one in past.sent(since=since)
    )
    return sent / sum(call.time >= since for call in _load(past))


def cost(past: Past) -> Cost:
    """Measure the load with which a run begins."""
    delays = _delays(past)
    return Cost(_messages(past), delays[len(delays) // 2].seconds, delays[-1].seconds)


def efficiency(target: Cost) -> Rule:
    """The rule that the load at the beginning of a run costs less than the target."""
    statement = (
        f"Under load there are fewer than {target.messages:g} messages per operation, the median "
        f"latency is under {target.median:g} s, and the maximum is under {target.maximum:g} s."
    )
    rule = Rule("Efficiency", statement, "cost")

    @rule.on_end
    def _too_expensive(past: Past) -> Finding | None:
        if (messages := _messages(past)) >= target.messages:
            text = (
                f"the replicas send {messages:.1f} messages per operation; the target is under "
                f"{target.messages:g}"
            )
            hint = (
                "How many messages does one add cause, and how many does each timer? Can updates "
                "share a message?"
            )
            return Finding(text, [], hint, "messages", at=_load(past)[-1])
        delays = _delays(past)
        for name, (latency, add, read) in (
            ("median", delays[len(delays) // 2]),
            ("maximum", delays[-1]),
        ):
            if latency >= (limit := getattr(target, name)):
                text = (
                    f"{read.node} still lacks {add.request['element']}, {latency:.2f} s after it "
                    f"was added at {add.node}. This add has the {name} latency, which must be "
                    f"under {limit:g} s"
                )
                hint = (
                    "How many hops does an element take to the last replica, and how long does "
                    "it wait at each?"
                )
                return Finding(text, [read.node, add.node], hint, name, at=read)
        return None

    return rule
