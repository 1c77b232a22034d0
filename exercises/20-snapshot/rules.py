"""The rules of the snapshot lab: a consistent cut with its messages in flight (Chandy and Lamport
1985, section 2).

`Branch.record` publishes a branch's position in the cut in `local_states`. A program could forge
that attribute, so it is checked against the transfers that the branch has really sent and received.
Only the diagnoses look at markers.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from itertools import permutations
from typing import Any, Literal, NamedTuple

from labkit.authoring import Envelope, Fields, Finding, Past, Rule, Step, id_list, show

OPENING = 100  # coins that each branch has at first
LONGEST = 0.3  # seconds that a message takes at most on a healthy link
# seconds from a transfer's arrival until it is taken: those before it may take LONGEST
CREDITED = 0.5
# seconds from the start of a snapshot until it is complete: three messages, and a margin
COMPLETE = 1.5
PAYMENT = 150  # bytes of a transfer that are free
# further bytes that a branch may send and receive, for each branch of the bank
SETUP = 100
PER_SNAPSHOT = 400
Defer = Callable[[Past, float, Callable[[], Any]], None]  # `Past.after` or `Past.when_stable`
OVERTAKEN = (
    "A transfer and the marker on this channel arrived in the wrong order. "
    "Do you process them in sequence-number order?"
)


@dataclass(eq=False)
class Payment:
    number: int
    amount: int
    message: Envelope


class LocalState(NamedTuple):
    """What a branch had when it recorded."""

    time: float
    money: int
    sent: set[Payment]
    taken: set[Payment]


class Books:
    """The payments and snapshots of a run so far."""

    def __init__(self) -> None:
        self.channels: dict[tuple[str, str], list[Payment]] = defaultdict(list)
        self.payments: dict[Envelope, Payment] = {}
        # branch: the coins that have reached it, less those it has sent
        self.available: Counter[str] = Counter()
        self.begun: dict[str, str] = {}  # snapshot: its initiator
        self.states: dict[str, dict[str, LocalState]] = defaultdict(dict)  # by snapshot and branch

    def step(self, past: Past, step: Step) -> None:
        if (message := step.message) is None:
            return
        if message in self.payments:
            self.available[step.node] += self.payments[message].amount
        elif message.sender not in past.nodes and message.kind == "Audit":
            self.begun[message["snapshot"]] = step.node
        elif message.sender not in past.nodes and (transfer := _transfer(step, message)):
            payment = self.payments[transfer] = Payment(
                transfer["number"], transfer["amount"], transfer
            )
            self.channels[step.node, transfer.receiver].append(payment)
            self.available[step.node] -= payment.amount

    def record(self, past: Past, step: Step) -> None:
        for name, claim in _new(step, "local_states").items():
            sent: set[Payment] = set()
            taken: set[Payment] = set()
            counts = _dict(_dict(claim)["sent"])
            for peer in past.nodes:
                last = counts[peer]
                numbers = _dict(_dict(claim)["taken"])[peer]
                last = last if type(last) is int else 0
                numbers = numbers if type(numbers) is list else []
                paid = self.channels[step.node, peer]
                received = self.channels[peer, step.node]
                sent |= {one for one in paid if one.message.step is not step or one.number <= last}
                taken |= {
                    one
                    for one in received
                    if one.message.delivered is not None and one.number in numbers
                }
            money = OPENING + sum(one.amount for one in taken) - sum(one.amount for one in sent)
            self.states[name].setdefault(step.node, LocalState(step.time, money, sent, taken))


def _transfer(step: Step, request: Envelope) -> Envelope | None:
    """The message that carries out a client's Pay, whatever its class is called."""
    numbered = (
        one for one in step.sent if type(one["number"]) is int and type(one["amount"]) is int
    )
    return next(
        (
            one
            for one in numbered
            if (one.receiver, one["amount"]) == (request["to"], request["amount"])
        ),
        None,
    )


def _dict(value: Any) -> Fields:
    return Fields(value if isinstance(value, dict) else {})


def _new(step: Step, attribute: str) -> dict[str, Any]:
    """The entries of a dict that this step has added or changed."""
    before = _dict(step.before[attribute])
    after = _dict(step.after[attribute])
    return {
        name: value for name, value in after.items() if name not in before or before[name] != value
    }


def _marker(past: Past, snapshot: str, sender: str, receiver: str) -> Envelope | None:
    return next(
        (one for one in past.sent(sender, "Marker", receiver) if one["snapshot"] == snapshot), None
    )


def _crossed(marker: Envelope | None, payment: Payment) -> bool:
    """Whether one of the two has overtaken the other."""
    if marker is None:
        return False
    first, second = sorted((marker, payment.message), key=lambda message: message.seq)
    return second.delivered is not None and (
        first.delivered is None or first.delivered > second.delivered
    )


def _rule(
    title: str, statement: str, kind: Literal["safety", "liveness", "cost"] = "safety"
) -> Rule:
    """A rule whose memory is the up-to-date `Books`."""
    rule = Rule(title, statement, kind, Books)
    rule.on_receive()(lambda past, step: past.memory.step(past, step))
    rule.on_change("local_states")(lambda past, step: past.memory.record(past, step))
    return rule


conservation = _rule(
    "Conservation",
    "A branch pays immediately, credits each transfer once, and records its actual state.",
)
consistent_cut = _rule(
    "Consistent cut", "A transfer that is credited before the cut was sent before the cut."
)
reported_states = _rule(
    "Reported states", "A complete snapshot has the state that each branch recorded."
)
channel_states = _rule(
    "Channel states", "A snapshot's channels hold exactly the transfers that cross the cut."
)


@conservation.on_receive("Pay")
def _unpaid(past: Past, step: Step) -> Finding | None:
    request = step.message
    if request is None or request.sender in past.nodes or _transfer(step, request):
        return None
    if request["amount"] > min(step.before["money"], step.after["money"]):
        return None
    text = (
        f"{step.node} was asked to pay {request['amount']} to {request['to']}, and had the money, "
        "but did not send it"
    )
    return Finding(
        text, [step.node], "The bank must keep processing payments during a snapshot", "not-paid"
    )


@conservation.on_receive("Pay")
@conservation.on_change("money")
def _too_rich(past: Past, step: Step) -> Finding | None:
    if (money := step.after["money"]) <= (most := OPENING + past.memory.available[step.node]):
        return None
    text = (
        f"{step.node} has {money} coins, but after its payments and the transfers that have "
        f"reached it, it should have at most {most}"
    )
    return Finding(text, [step.node], "Is a transfer credited twice?", "money-created")


@conservation.on_boot
@conservation.on_change("money")
def _too_poor(past: Past, step: Step) -> Finding | None:
    paid = sum(past.memory.payments[one].amount for one in step.sent if one in past.memory.payments)
    before = OPENING if step.cause == "boot" else step.before["money"]
    if step.interrupted or (money := step.after["money"]) >= before - paid:
        return None
    text = f"{step.node}'s money fell from {before} to {money} coins, although it paid {paid}"
    return Finding(
        text,
        [step.node],
        "Does anything other than the given `pay` and `take` change `money`?",
        "money-destroyed",
    )


@conservation.on_change("local_states")
def _false_record(past: Past, step: Step) -> Finding | None:
    paid = sum(past.memory.payments[one].amount for one in step.sent if one in past.memory.payments)
    for name, claim in _new(step, "local_states").items():
        if name not in past.memory.begun:
            text = f"{step.node} recorded {name!r}, which no auditor has asked for"
            return Finding(
                text, [step.node], "Pass the snapshot's name on unchanged", "not-requested"
            )
        money = past.memory.states[name][step.node].money
        if (
            _dict(claim)["money"] != money
            or not step.before["money"] - paid <= money <= step.after["money"] + paid
        ):
            text = (
                f"what {step.node} recorded for {name} does not match its money and its transfers"
            )
            hint = (
                "Does anything other than the given `pay`, `take` and `record` change `money` or "
                "`local_states`?"
            )
            return Finding(text, [step.node], hint, "false-record")
    return None


@consistent_cut.on_change("local_states")
def _from_the_future(past: Past, step: Step) -> Finding | None:
    for name in _new(step, "local_states"):
        states = past.memory.states[name]
        payee = step.node
        for payer, theirs in states.items():
            for payment in past.memory.channels[payer, payee]:
                if payment in states[payee].taken and payment not in theirs.sent:
                    text = (
                        f"{name} counts {payment.amount} twice: {payer} sent it after recording at "
                    )
                    text += (
                        f"{theirs.time:.3f} s, and {payee} credited it before recording at "
                        f"{step.time:.3f} s"
                    )
                    return Finding(
                        text,
                        [payer, payee],
                        *_why_inconsistent(_marker(past, name, payer, payee), payment),
                    )
    return None


def _why_inconsistent(marker: Envelope | None, payment: Payment) -> tuple[str, str]:
    if marker is None or marker.seq > payment.message.seq:
        return (
            "No marker preceded this transfer. What tells its receiver to record its state first?",
            "late-marker",
        )
    if _crossed(marker, payment):
        return OVERTAKEN, "overtaken"
    return (
        "The marker arrived before this transfer. Does a branch record its state when the first "
        "marker arrives?",
        "late-record",
    )


@reported_states.on_change("snapshots")
def _wrong_report(past: Past, step: Step) -> Finding | None:
    if gone := [
        name for name in _dict(step.before["snapshots"]) if name not in step.after["snapshots"]
    ]:
        return Finding(
            f"{step.node} no longer has {gone[0]}",
            [step.node],
            "Keep every complete snapshot",
            "forgotten",
        )
    for name, reports in _new(step, "snapshots").items():
        if lacking := [id for id in past.nodes if id not in _dict(reports)]:
            text = f"{step.node} declares {name} complete without a report from {id_list(lacking)}"
            return Finding(
                text,
                [step.node, *lacking],
                "Wait for every branch's report, including your own",
                "incomplete",
            )
        for id in past.nodes:
            state = past.memory.states[name].get(id)
            money = _dict(reports[id])["money"]
            if state is None or money != state.money:
                text = (
                    f"{name} has {show(money)} for {id}, which recorded "
                    f"{state.money if state else 'nothing'}"
                )
                return Finding(
                    text,
                    [id],
                    "Is this the value that `record` returned for this snapshot?",
                    "wrong-money",
                )
    return None


@channel_states.on_change("snapshots")
def _wrong_channel(past: Past, step: Step) -> Finding | None:
    """Relies on `reported_states`."""
    for name, reports in _new(step, "snapshots").items():
        states = past.memory.states[name]
        for payer, payee in permutations(past.nodes, 2):
            payments = past.memory.channels[payer, payee]
            crossing = [
                one
                for one in payments
                if one in states[payer].sent and one not in states[payee].taken
            ]
            held = _dict(_dict(reports[payee])["channels"])[payer] or []
            right = Counter(repr(one.amount) for one in crossing)
            if (given := Counter(map(repr, held if isinstance(held, list) else [[held]]))) == right:
                continue
            text = (
                f"in {name}, the channel from {payer} to {payee} held "
                f"{[one.amount for one in crossing]}, but "
            )
            text += f"{payee} reports {show(held)}"
            marker = _marker(past, name, payer, payee)
            wrong = (right - given) + (given - right)
            if any(repr(one.amount) in wrong and _crossed(marker, one) for one in payments):
                return Finding(text, [payer, payee], OVERTAKEN, "overtaken")
            if right - given:
                hint = (
                    "Do you list every transfer that arrives after the branch records its state "
                    "and before that channel's marker?"
                )
                return Finding(text, [payer, payee], hint, "lost")
            hint = (
                "Does a channel's list start empty when the branch records, and end at that "
                "channel's marker?"
            )
            return Finding(text, [payer, payee], hint, "counted-twice")
    return None


def progress(defer: Defer, complete: bool = True) -> Rule:
    """The rule that transfers are taken and snapshots end in time.

    complete: False if all branches need only record.
    """
    statement = (
        f"A transfer is credited within {CREDITED:g} s of arriving, and a snapshot completes "
        f"within {COMPLETE:g} s."
    )
    rule = _rule("Progress", statement, "liveness")

    def untaken(past: Past, payee: str) -> Finding | None:
        books = past.memory
        limit = past.now - CREDITED + 1e-9
        recent = sum(
            books.payments[one].amount
            for one in past.received(payee, since=limit)
            if one in books.payments
        )
        if (missing := OPENING + books.available[payee] - recent - past.state[payee]["money"]) <= 0:
            return None
        text = (
            f"{payee} has not credited {missing} coins that reached it at least {CREDITED:g} s ago"
        )
        hint = (
            "Is every transfer credited, even during a snapshot? If one is held back, is it ever "
            "released?"
        )
        return Finding(text, [payee], hint, "not-taken")

    def unfinished(past: Past, name: str, initiator: str) -> Finding | None:
        if lacking := [id for id in past.nodes if id not in past.memory.states[name]]:
            text = f"{id_list(lacking)} did not record {name} within {COMPLETE:g} s"
            return Finding(
                text,
                lacking,
                "Does a marker reach every branch, and make it record its state?",
                "not-recorded",
            )
        if not complete or name in past.state[initiator]["snapshots"]:
            return None
        text = f"{initiator} has not completed {name} within {COMPLETE:g} s"
        for sender, receiver in permutations(past.nodes, 2):
            if _marker(past, name, sender, receiver) is None:
                hint = (
                    f"{sender} sent {receiver} no marker. How does {receiver} learn where that "
                    "channel ends?"
                )
                return Finding(text, [sender, receiver], hint, "no-marker")
        reported = {one.sender for one in past.sent(kind="Report") if one["snapshot"] == name}
        if silent := [id for id in past.nodes if id not in reported and id != initiator]:
            hint = (
                f"All markers were sent, but no Report came from {id_list(silent)}. Which channel "
                f"of {name} is still open?"
            )
            return Finding(text, silent, hint, "no-report")
        return Finding(
            text,
            [initiator],
            "All other branches have reported. What is it waiting for?",
            "not-collected",
        )

    @rule.on_receive()
    def _arrived(past: Past, step: Step) -> None:
        if step.message in past.memory.payments:
            if step.after["money"] < OPENING + past.memory.available[step.node]:
                defer(past, CREDITED, partial(untaken, past, step.node))
        elif (
            step.message and step.message.kind == "Audit" and step.message.sender not in past.nodes
        ):
            defer(past, COMPLETE, partial(unfinished, past, step.message["snapshot"], step.node))

    return rule


overhead = Rule(
    "Snapshot overhead",
    f"Apart from one transfer of up to {PAYMENT} bytes for each payment, a branch of a bank with "
    f"n branches sends and receives at most {SETUP}n bytes, plus {PER_SNAPSHOT}n for each "
    "snapshot.",
    "cost",
    Counter,
)


@overhead.on_request("Audit")
def _allow(past: Past, _: Any) -> None:
    past.memory[None] += PER_SNAPSHOT


@overhead.on_send()
def _too_much(past: Past, message: Envelope) -> Finding | None:
    step = message.step
    request = message.cause
    limit = len(past.nodes) * (SETUP + past.memory[None])
    if message.receiver not in past.nodes:
        return None
    pays = (
        step
        and request
        and request.sender not in past.nodes
        and _transfer(step, request) is message
    )
    for node in (message.sender, message.receiver):
        past.memory[node] += max(0, message.size - PAYMENT * bool(pays))
        if past.memory[node] > limit:
            text = (
                f"{node} has sent and received {past.memory[node]:,} bytes in addition to "
                f"transfers; the limit is {limit:,}"
            )
            hint = (
                "A snapshot needs one marker on each channel and one report from each branch. "
                "What else is sent?"
            )
            return Finding(text, [node], hint, "too-much")
    return None
