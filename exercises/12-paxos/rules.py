"""The guarantees of a Paxos log, and the invariants of the algorithm (Lamport 2001, section 2.2).

A server may count its own promise or vote without sending a message, so the invariants allow for
whatever it may have done locally. They ignore the slots that a client has released with `Forget`.
"""

from __future__ import annotations

from collections import defaultdict
from typing import Any, NamedTuple

from labkit import Trace
from labkit.authoring import (
    Call,
    Envelope,
    Finding,
    Past,
    Rule,
    encoded_size,
    id_list,
    requests_answered,
    show,
)

WAIT = 5.0  # seconds of a stable period within which a request is answered
# a server may keep so many bytes, and so many copies of each value that is still needed
SLACK = 2_000
COPIES = 4
GIVEN_FIELDS = {"$", "n", "accepted"}  # of Prepare and Promise


class Promised(NamedTuple):
    """A promise for number `n`, and the highest accepted number that it reported for each slot.

    If `complete`, it also says that nothing was accepted in any other slot.
    """

    n: int
    reported: dict[int, int]
    complete: bool
    message: Envelope

    def excludes(self, slot: int, n: int) -> bool:
        """Whether it says that the acceptor has not accepted this proposal and never will."""
        return self.reported.get(slot, 0 if self.complete else n) < n < self.n


class Ballots:
    """What the messages so far show of the proposals, promises and votes."""

    def __init__(self) -> None:
        self.values: dict[int, dict[int, Any]] = defaultdict(dict)  # slot, number: the value
        self.proposed: dict[tuple[int, int], Envelope] = {}  # slot and number: the first Accept
        # slot and number, acceptor
        self.votes: dict[tuple[int, int], dict[str, Envelope]] = defaultdict(dict)
        self.promises: dict[str, list[Promised]] = defaultdict(list)  # by acceptor
        self.chosen: dict[int, Any] = {}
        self.forgotten = 0


def _reports(promise: Envelope) -> list[tuple[int, int, Any]]:
    """The slot, number and value of each proposal in a Promise."""
    listed = promise["accepted"] if isinstance(promise["accepted"], list) else []
    found = [
        (one.get("slot"), one.get("n"), one.get("value")) for one in listed if isinstance(one, dict)
    ]
    return [
        (slot, n, value) for slot, n, value in found if isinstance(slot, int) and isinstance(n, int)
    ]


def _brief(value: Any) -> str:
    return text if len(text := show(value)) <= 24 else f"{text[:12]}…"


def _quorum(past: Past) -> int:
    return len(past.nodes) // 2 + 1


def _restarted(past: Past, message: Envelope) -> bool:
    return any(boot.seq > message.seq for boot in past.boots(message.sender, message.time))


invariants = Rule(
    "Paxos invariants",
    "Each proposal number has one value per slot, a proposal needs promises from a majority, "
    "promises are kept, and a value is chosen only when a majority has accepted one proposal.",
    memory=Ballots,
)


@invariants.on_request("Forget")
def _releases(past: Past, call: Call) -> None:
    past.memory.forgotten = max(past.memory.forgotten, call.request["slot"])


def _is_live(past: Past, message: Envelope) -> bool:
    slot = message["slot"]
    return (
        isinstance(slot, int)
        and slot > past.memory.forgotten
        and isinstance(message["n"] or 0, int)
    )


@invariants.on_send("Accept")
def _proposes(past: Past, accept: Envelope) -> Finding | None:
    if not _is_live(past, accept) or accept["n"] is None:
        return None
    ballots = past.memory
    node = accept.sender
    slot = accept["slot"]
    n = accept["n"]
    value = accept["value"]
    first = ballots.proposed.setdefault((slot, n), accept)
    if first is accept:
        found = _unsafe(past, accept)
        ballots.values[slot][n] = value
        return found
    if first["value"] == value:
        return None
    text = (
        f"{first.sender} proposed {_brief(first['value'])} for slot {slot} with number {n}, and "
        f"{node} proposes "
    )
    text += f"{_brief(value)} with the same number"
    if first.sender != node:
        return Finding(
            text,
            [node, first.sender],
            "No two servers may use the same proposal number",
            "shared-number",
        )
    if _restarted(past, first):
        return Finding(
            text,
            [node],
            "It has restarted. How does it know which numbers it has used?",
            "reused-number",
        )
    return Finding(
        text,
        [node],
        "Some acceptors may have accepted the first value. What stops the value from changing?",
        "changed-value",
    )


def _unsafe(past: Past, accept: Envelope) -> Finding | None:
    """P2c: for some majority that has promised, no proposal that it has accepted is newer than one
    with this value.
    """
    ballots = past.memory
    node = accept.sender
    slot = accept["slot"]
    n = accept["n"]
    value = accept["value"]
    promises = [one for one in past.received(node, "Promise") if one["n"] == n]
    newest = {
        one.sender: max((k for at, k, _ in _reports(one) if at == slot), default=0)
        for one in promises[::-1]
    }
    values = ballots.values[slot]
    counts_itself = node not in newest and len(newest) < _quorum(past)
    newest.setdefault(
        node, max((k for k in values if k < n and node in ballots.votes[slot, k]), default=0)
    )
    text = f"{node} proposes {_brief(value)} for slot {slot} with number {n}"
    if len(newest) < _quorum(past):
        if not any(isinstance(one["n"], int) and one["n"] < n for one in past.sent()):
            return None  # the lowest number needs no promises
        text += f", but has promises only from {id_list(list(newest))}"
        return Finding(
            text,
            [node],
            f"Phase 1 needs {_quorum(past)} promises for this number",
            "too-few-promises",
        )
    acceptor = sorted(newest, key=newest.__getitem__)[_quorum(past) - 1]
    same = max((k for k in values if k < n and values[k] == value), default=0)
    if counts_itself:
        ballots.promises[node].append(Promised(n, {slot: same}, False, accept))
    if same >= (bound := newest[acceptor]) or value == ballots.chosen.get(slot, accept):
        return None
    if any(step.interrupted and step.written for step in past.steps(node)):
        return None  # it may have accepted a proposal of its own that it never sent
    text += f", although {acceptor} had accepted {_brief(values.get(bound))} with number {bound}"
    hint = (
        "That value may already be chosen. Which of the accepted values, including its own, must "
        "a proposer adopt?"
    )
    return Finding(text, [node, acceptor], hint, "older-value" if same else "ignores-accepted")


@invariants.on_send("Promise")
def _promises(past: Past, promise: Envelope) -> Finding | None:
    ballots = past.memory
    node = promise.sender
    reported: dict[int, int] = {}
    if not isinstance(promise["n"], int) or promise.step is None:
        return None
    for slot, n, value in _reports(promise):
        reported[slot] = max(n, reported.get(slot, 0))
        ballots.values[slot].setdefault(n, value)
        ballots.votes[slot, n].setdefault(node, promise)
    # With further fields or messages, it may report some slots in another way, such as those that
    # are chosen.
    related = [
        one
        for one in (promise.cause, *promise.step.sent)
        if one and promise.receiver in (one.sender, one.receiver)
    ]
    made = Promised(
        promise["n"], reported, all(one.fields.keys() <= GIVEN_FIELDS for one in related), promise
    )
    ballots.promises[node].append(made)
    for (slot, n), voters in ballots.votes.items():
        if node in voters and slot > ballots.forgotten and made.excludes(slot, n):
            text = (
                f"{node} accepted proposal {n} for slot {slot}, but its Promise to "
                f"{promise.receiver} omits it"
            )
            later = [
                one["n"]
                for one in past.sent(node)
                if one.seq > voters[node].seq and one["slot"] == slot
            ]
            if reported.get(slot, 0) in later:
                hint = (
                    f"It later accepted proposal {reported[slot]}. "
                    "Is that safe once it has accepted a higher-numbered proposal?"
                )
                return Finding(text, [node], hint, "accepted-lower")
            if _restarted(past, voters[node]):
                return Finding(text, [node], "It has restarted. Was its vote on disk?", "vote-lost")
            return Finding(
                text, [node], "What must a proposer learn from a promise?", "vote-not-reported"
            )
    return None


@invariants.on_send("Accepted")
def _votes(past: Past, vote: Envelope) -> Finding | None:
    if not _is_live(past, vote) or vote["n"] is None:
        return None
    node = vote.sender
    slot = vote["slot"]
    n = vote["n"]
    past.memory.votes[slot, n].setdefault(node, vote)
    broken = next(
        (one for one in reversed(past.memory.promises[node]) if one.excludes(slot, n)), None
    )
    if broken is None:
        return None
    whom = "itself" if broken.message.kind == "Accept" else broken.message.receiver
    text = (
        f"{node} promised number {broken.n} to {whom}, and then accepted proposal {n} for slot "
        f"{slot}"
    )
    if _restarted(past, broken.message):
        return Finding(text, [node], "It has restarted. Was its promise on disk?", "promise-lost")
    return Finding(
        text, [node], "Which proposals may an acceptor accept after a promise?", "promise-broken"
    )


@invariants.on_send("Chosen")
def _announces(past: Past, chosen: Envelope) -> Finding | None:
    ballots = past.memory
    node = chosen.sender
    slot = chosen["slot"]
    value = chosen["value"]
    live = isinstance(slot, int) and slot > ballots.forgotten
    if not live or len(past.nodes) == 1 or value == ballots.chosen.get(slot, chosen):
        return None
    asked = [one["n"] for one in past.received(node, "Accept") if one["slot"] == slot]
    groups: list[set[str]] = []
    barred: list[int] = []
    for n in (n for n, proposed in ballots.values[slot].items() if proposed == value):
        silent = {one.sender for one in [ballots.proposed.get((slot, n))] if one} | (
            {node} if n in asked else set()
        )
        free = {
            id for id in silent if not any(one.excludes(slot, n) for one in ballots.promises[id])
        }
        groups.append(free | set(ballots.votes[slot, n]))
        barred += [n] * (node in silent - groups[-1] and len(groups[-1]) + 1 == _quorum(past))
    voters = sorted(max(groups, key=len, default=()))
    if len(voters) >= _quorum(past):
        ballots.chosen[slot] = value
        return None
    text = f"{node} tells {chosen.receiver} that {_brief(value)} is chosen for slot {slot}, but "
    if not groups:
        hint = "Where does this value come from? A value is chosen when a majority has accepted it"
        return Finding(text + "no Accept has proposed it", [node], hint, "never-proposed")
    text += (
        f"at most {len(voters)} of {len(past.nodes)} servers have accepted any single proposal "
        "with that value"
    )
    if barred:
        hint = f"{node} has promised a number above {barred[0]}. Does it still count itself?"
        return Finding(text, [node], hint, "own-promise")
    answers = [
        (one.sender, one["n"]) for one in past.received(node, "Accepted") if one["slot"] == slot
    ]
    if any(n != answers[0][1] for _, n in answers):
        return Finding(
            text,
            [node],
            "It has votes for different proposal numbers. Does it add them up?",
            "mixed-numbers",
        )
    if any(answers.count(one) > 1 for one in answers):
        return Finding(
            text,
            [node],
            "It has received the same vote twice. Does it count the duplicate?",
            "duplicate-vote",
        )
    return Finding(
        text,
        [node],
        f"A quorum is {_quorum(past)} votes. Which votes did it count?",
        "too-few-votes",
    )


# --- what clients see

consensus = Rule(
    "Consensus",
    "All clients get the same value for a slot, and some client proposed that value for that slot.",
)


@consensus.on_reply("Propose")
def _told(past: Past, call: Call) -> Finding | None:
    assert call.reply is not None
    slot = call.request["slot"]
    value = call.reply["value"]
    node = call.node
    if any(one.kind == "Forget" and one.request["slot"] >= slot for one in past.calls):
        return None
    if call.reply["$"] != "Chosen" or call.reply["slot"] != slot:
        text = (
            f"{call.client} asked {node} for slot {slot}, but the reply is not a Chosen for that "
            "slot"
        )
        return Finding(
            text, [node], "Does each reply reach the request that it answers?", "wrong-reply"
        )
    text = f"{node} told {call.client} that {_brief(value)} is chosen for slot {slot}"
    if not any(one.request["slot"] == slot and one.request["value"] == value for one in past.calls):
        return Finding(
            f"{text}, which no client proposed",
            [node],
            "Where does this value come from?",
            "validity",
        )
    first = past.memory.setdefault(slot, call)
    if first.reply["value"] == value:
        return None
    text += (
        f", after {first.node} had told {first.client} that the value was "
        f"{_brief(first.reply['value'])}"
    )
    if past.boots(since=first.time + 1e-9):
        hint = "A server has restarted since. Did the first value survive that?"
        return Finding(text, [node, first.node], hint, "agreement-after-restart")
    return Finding(
        text,
        [node, first.node],
        "What should have forced the second value to match the first?",
        "agreement",
    )


def _stuck(past: Past, call: Call) -> tuple[str, str] | None:
    sent = past.sent(call.node, since=past.now - WAIT)
    rounds = len({str(one["n"]) for one in sent if one.kind == "Prepare"})
    if call.kind == "Forget":
        return "forget", "Does the Forget handler return Forgotten?"
    if len(past.nodes) == 1:
        return (
            "alone",
            "A single server is a majority. Is it waiting for a message from another server?",
        )
    if rounds > 10:
        return (
            "livelock",
            f"It started phase 1 {rounds} times. Does it wait long enough, and for a random time?",
        )
    if not past.sent(call.node, since=past.now - WAIT / 2):
        return (
            "no-retry",
            "It has stopped sending. A message may be lost or rejected: when does it retry?",
        )
    return None


progress = requests_answered(
    WAIT, able=lambda past, call: call.node in past.majority(), explain=_stuck
)

forgetting = Rule(
    "Garbage collection", "A server deletes forgotten slots no later than the next Forget.", "cost"
)


@forgetting.on_reply("Forget")
def _keeps(past: Past, call: Call) -> Finding | None:
    node = call.node
    before = past.memory.get(call.node, 0)
    past.memory[node] = call.request["slot"]
    needed = sum(
        encoded_size(one.request["value"]) for one in past.calls if one.request["slot"] > before
    )
    limit = SLACK + COPIES * needed
    for place, data in (("disk", past.disk[node]), ("memory", past.state[node])):
        if (size := encoded_size(dict(data))) > limit:
            largest = max(data, key=lambda name: encoded_size(data[name]))
            text = (
                f"{node} may forget the slots up to {before}, but its {place} holds {size:,} "
                f"bytes ({limit:,} allowed)"
            )
            return Finding(
                text,
                [node],
                f"The largest item is {largest!r}. Does it still hold old slots?",
                place,
            )
    return None


def messages_per_decision(trace: Trace) -> float:
    """The messages between servers for each slot that a client was told."""
    past = Past.of(trace)
    slots = {call.request["slot"] for call in past.calls if call.kind == "Propose" and call.reply}
    sent = sum(one.receiver in past.nodes and one.receiver != one.sender for one in past.sent())
    return sent / len(slots) if slots else float("inf")
