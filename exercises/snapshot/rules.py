"""The rules of the snapshot lab: a consistent cut with its messages in flight.

The definitions are those of Chandy and Lamport 1985, section 2.

`Branch.record` publishes a branch's position in the cut in `local_states`. A program could forge
that attribute, so it is checked against the transfers that the branch has really sent and received.
Only the diagnoses look at markers.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from functools import partial
from itertools import permutations
from typing import Any, Literal, NamedTuple

from labkit.authoring import (
    Amount,
    Call,
    Cause,
    Envelope,
    Evidence,
    Fields,
    Past,
    Rule,
    Step,
    Violation,
    cite,
    cite_traffic,
    describe_step,
    id_list,
    show,
)

OPENING = 100  # coins that each branch has at first
MAX_LATENCY = 0.3  # seconds that a message takes at most on a healthy link
# Seconds from a transfer's arrival until it is credited. It may have to wait for earlier messages.
CREDIT_DEADLINE = 0.5
# Seconds from the start of a snapshot until it is complete: three messages, and a margin.
SNAPSHOT_DEADLINE = 1.5

# Each payment may take one transfer of up to TRANSFER_BYTES. For each branch of the bank, a branch
# may also send and receive SETUP_BYTES once, and SNAPSHOT_BYTES for each snapshot.
TRANSFER_BYTES = 150
SETUP_BYTES = 100
SNAPSHOT_BYTES = 400

OVERTAKEN_HINT = (
    "A transfer and the marker on this channel arrived in the wrong order. "
    "Do you process them in sequence-number order?"
)

Defer = Callable[[Past, float, Callable[[], Any]], None]  # `Past.after` or `Past.when_stable`


@dataclass(eq=False)
class Payment:
    """A transfer, with its sequence number in its channel."""

    number: int
    amount: int
    message: Envelope


class LocalState(NamedTuple):
    """The step in which a branch recorded, its balance, and what it had sent and credited."""

    step: Step
    money: int
    sent: set[Payment]
    taken: set[Payment]


class Books:
    """The payments and snapshots of a run so far."""

    def __init__(self) -> None:
        # (payer, payee) -> the payments on that channel, oldest first
        self.channels: dict[tuple[str, str], list[Payment]] = defaultdict(list)
        self.payments: dict[Envelope, Payment] = {}
        # branch -> the coins that have reached it, minus those that it has sent
        self.net_received: Counter[str] = Counter()
        self.requested: set[str] = set()  # the snapshots that auditors have asked for
        # snapshot -> branch -> what it recorded
        self.states: dict[str, dict[str, LocalState]] = defaultdict(dict)

    def paid_in(self, step: Step) -> int:
        """Return the coins that a branch has sent in this step."""
        transfers = [message for message in step.sent if message in self.payments]
        return sum(self.payments[transfer].amount for transfer in transfers)

    def track_message(self, past: Past, step: Step) -> None:
        """Account for a transfer or a client's request that a branch has received."""
        message = step.message
        if message is None:
            return
        if message in self.payments:
            self.net_received[step.node] += self.payments[message].amount
        elif message.sender in past.nodes:
            return
        elif message.kind == "Audit":
            self.requested.add(message["snapshot"])
        elif transfer := _transfer(step, message):
            payment = Payment(transfer["number"], transfer["amount"], transfer)
            self.payments[transfer] = payment
            self.channels[step.node, transfer.receiver].append(payment)
            self.net_received[step.node] -= payment.amount

    def track_local_states(self, past: Past, step: Step) -> None:
        for name, claim in _changed_entries(step, "local_states").items():
            state = self._verified_state(past, step, _as_fields(claim))
            self.states[name].setdefault(step.node, state)

    def _verified_state(self, past: Past, step: Step, claim: Fields) -> LocalState:
        """Derive a branch's position in the cut, trusting its claim only where the trace allows."""
        sent_payments: set[Payment] = set()
        taken_payments: set[Payment] = set()
        for peer in past.nodes:
            # Transfers of earlier steps precede the cut. Within this step, the claim decides.
            last_sent = _as_fields(claim["sent"])[peer]
            if type(last_sent) is not int:
                last_sent = 0
            for payment in self.channels[step.node, peer]:
                if payment.message.step is not step or payment.number <= last_sent:
                    sent_payments.add(payment)

            # A transfer can have been credited only if it has arrived.
            credited_numbers = _as_fields(claim["taken"])[peer]
            if type(credited_numbers) is not list:
                credited_numbers = []
            for payment in self.channels[peer, step.node]:
                if payment.message.delivered is not None and payment.number in credited_numbers:
                    taken_payments.add(payment)

        money = OPENING + _total_amount(taken_payments) - _total_amount(sent_payments)
        return LocalState(step, money, sent_payments, taken_payments)


def _total_amount(payments: Iterable[Payment]) -> int:
    return sum(payment.amount for payment in payments)


def _transfer(step: Step, request: Envelope) -> Envelope | None:
    """Return the message that carries out a client's Pay, whatever its class is called."""
    for message in step.sent:
        if type(message["number"]) is not int or type(message["amount"]) is not int:
            continue
        if message.receiver == request["to"] and message["amount"] == request["amount"]:
            return message
    return None


def _as_fields(value: Any) -> Fields:
    """Wrap a learner's value so that any key can be read, even if the value is not a dict."""
    return Fields(value if isinstance(value, dict) else {})


def _changed_entries(step: Step, attribute: str) -> dict[str, Any]:
    """Return the entries of a dict attribute that this step has added or changed."""
    old_entries = _as_fields(step.before[attribute])
    new_entries = _as_fields(step.after[attribute])
    return {
        name: value
        for name, value in new_entries.items()
        if name not in old_entries or old_entries[name] != value
    }


def _marker(past: Past, snapshot: str, sender: str, receiver: str) -> Envelope | None:
    for marker in past.sent(sender, "Marker", to=receiver):
        if marker["snapshot"] == snapshot:
            return marker
    return None


def _were_reordered(marker: Envelope | None, payment: Payment) -> bool:
    """Return whether a marker has overtaken a transfer, or the other way round."""
    if marker is None:
        return False
    first, second = sorted((marker, payment.message), key=lambda message: message.seq)
    if second.delivered is None:
        return False
    return first.delivered is None or first.delivered > second.delivered


def _cite_payment(payment: Payment) -> Evidence:
    transfer = payment.message
    return cite(transfer, f"{transfer.sender} sends {payment.amount} coins to {transfer.receiver}")


def _cite_arrival(past: Past, payment: Payment, marker: Envelope | None) -> list[Evidence]:
    """Cite the arrival of a transfer, and say if it has changed places with the marker."""
    transfer = payment.message
    text = f"{transfer.receiver} receives the {payment.amount} coins"
    if marker is not None and _were_reordered(marker, payment):
        has_overtaken = marker.seq < transfer.seq
        text += f", which {'have overtaken' if has_overtaken else 'were overtaken by'} the marker"
    return [cite(step, text) for step in past.steps(transfer.receiver) if step.message is transfer]


def _cite_record(name: str, state: LocalState, sequel: str = "") -> Evidence:
    text = f"{state.step.node} records {state.money} coins for {name}{sequel}"
    return cite(state.step, text, attribute="money")


def _cite_audit(past: Past, name: str) -> list[Evidence]:
    return [
        cite(call, f"an auditor asks {call.node} for the snapshot {name}", at_request=True)
        for call in past.calls
        if call.kind == "Audit" and call.request["snapshot"] == name
    ]


def _cite_claim(step: Step, name: str, claim: Any) -> Evidence:
    text = f"{step.node} records {name}, with {show(_as_fields(claim)['money'])} coins"
    return cite(step, text, attribute="local_states", key=name)


def _cite_completion(step: Step, name: str, content: str) -> Evidence:
    return cite(step, f"{step.node} completes {name}, {content}")


def _cite_marker(marker: Envelope | None) -> list[Evidence]:
    if marker is None:
        return []
    text = f"{marker.sender} sends {marker.receiver} the marker of {marker['snapshot']}"
    return [cite(marker, text)]


def _cite_report(past: Past, name: str, branch: str) -> list[Evidence]:
    """Cite a branch's first Report for a snapshot, if it has sent one."""
    reports = [report for report in past.sent(branch, "Report") if report["snapshot"] == name]
    return [cite(report, f"{branch} sends its Report for {name}") for report in reports[:1]]


def _cite_money(step: Step) -> Evidence:
    text = f"{describe_step(step)}, and then has {step.after['money']} coins"
    return cite(step, text, attribute="money")


def _rule(
    title: str, statement: str, kind: Literal["safety", "liveness", "cost"] = "safety"
) -> Rule:
    """Create a rule whose memory is the up-to-date `Books`."""
    rule = Rule(title, statement, kind, memory=Books)
    rule.on_receive()(lambda past, step: past.memory.track_message(past, step))
    rule.on_change("local_states")(lambda past, step: past.memory.track_local_states(past, step))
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
def _check_payment(past: Past, step: Step) -> Violation | None:
    request = step.message
    if request is None or request.sender in past.nodes or _transfer(step, request):
        return None
    if request["amount"] > min(step.before["money"], step.after["money"]):
        return None
    text = (
        f"{step.node} was asked to pay {request['amount']} to {request['to']}, and had the money, "
        "but did not send it"
    )
    hint = "Does the branch keep processing payments during a snapshot?"
    return Violation(text, [step.node], hint, "not-paid", evidence=[_cite_money(step)])


@conservation.on_receive("Pay")
@conservation.on_change("money")
def _check_money_created(past: Past, step: Step) -> Violation | None:
    money = step.after["money"]
    limit = OPENING + past.memory.net_received[step.node]
    if money <= limit:
        return None
    text = (
        f"{step.node} has {money} coins, but after its payments and the transfers that have "
        f"reached it, it should have at most {limit}"
    )
    arrivals = [message for message in past.received(step.node) if message in past.memory.payments]
    evidence = [_cite_money(step)]
    evidence += [_cite_payment(past.memory.payments[message]) for message in arrivals[-1:]]
    return Violation(text, [step.node], diagnosis="money-created", evidence=evidence)


@conservation.on_boot
@conservation.on_change("money")
def _check_money_destroyed(past: Past, step: Step) -> Violation | None:
    paid_coins = past.memory.paid_in(step)
    money_before = OPENING if step.cause == "boot" else step.before["money"]
    money_after = step.after["money"]
    if step.interrupted or money_after >= money_before - paid_coins:
        return None
    text = (
        f"{step.node}'s money fell from {money_before} to {money_after} coins, although it paid "
        f"{paid_coins}"
    )
    hint = "Does anything other than the given `pay` and `take` change `money`?"
    return Violation(text, [step.node], hint, "money-destroyed", evidence=[_cite_money(step)])


@conservation.on_change("local_states")
def _check_recorded_state(past: Past, step: Step) -> Violation | None:
    branch = step.node
    paid_coins = past.memory.paid_in(step)
    for name, claim in _changed_entries(step, "local_states").items():
        if name not in past.memory.requested:
            text = f"{branch} recorded {name!r}, which no auditor has asked for"
            hint = "Pass the snapshot's name on unchanged"
            evidence = [_cite_claim(step, name, claim)]
            return Violation(text, [branch], hint, "not-requested", evidence=evidence)

        # The branch must really have had this balance at some point of this step.
        money = past.memory.states[name][branch].money
        was_reached = step.before["money"] - paid_coins <= money <= step.after["money"] + paid_coins
        if _as_fields(claim)["money"] != money or not was_reached:
            text = f"what {branch} recorded for {name} does not match its money and its transfers"
            hint = (
                "Does anything other than the given `pay`, `take` and `record` change `money` or "
                "`local_states`?"
            )
            evidence = [_cite_claim(step, name, claim), _cite_money(step)]
            return Violation(text, [branch], hint, "false-record", evidence=evidence)
    return None


@consistent_cut.on_change("local_states")
def _check_cut(past: Past, step: Step) -> Violation | None:
    payee = step.node
    for name in _changed_entries(step, "local_states"):
        states = past.memory.states[name]
        for payer, payer_state in states.items():
            for payment in past.memory.channels[payer, payee]:
                if payment in states[payee].taken and payment not in payer_state.sent:
                    text = (
                        f"the snapshot {name} counts {payment.amount} coins twice: {payer} sent "
                        f"them after it recorded, and {payee} credited them before it recorded"
                    )
                    marker = _marker(past, name, payer, payee)
                    evidence = [
                        _cite_record(
                            name, states[payee], f", after crediting the {payment.amount}"
                        ),
                        _cite_payment(payment),
                        _cite_record(name, payer_state),
                        *_cite_arrival(past, payment, marker),
                    ]
                    cause = _why_inconsistent(marker, payment)
                    return cause.violation(text, [payer, payee], evidence)
    return None


def _why_inconsistent(marker: Envelope | None, payment: Payment) -> Cause:
    evidence = _cite_marker(marker)
    if marker is None or marker.seq > payment.message.seq:
        hint = (
            "No marker preceded this transfer. What tells its receiver to record its state first?"
        )
        return Cause("late-marker", hint, evidence)
    if _were_reordered(marker, payment):
        return Cause("overtaken", OVERTAKEN_HINT, evidence)
    hint = (
        "The marker arrived before this transfer. Does a branch record its state when the first "
        "marker arrives?"
    )
    return Cause("late-record", hint, evidence)


def _cite_other_record(past: Past, branch: str, money: Any) -> list[Evidence]:
    """Cite the last snapshot for which a branch has recorded this balance, if there is one."""
    for name, states in reversed(past.memory.states.items()):
        if branch in states and states[branch].money == money:
            return [_cite_record(name, states[branch], ", another snapshot")]
    return []


@reported_states.on_change("snapshots")
def _check_reports(past: Past, step: Step) -> Violation | None:
    initiator = step.node
    for name in _as_fields(step.before["snapshots"]):
        if name not in step.after["snapshots"]:
            text = f"{initiator} no longer has {name}"
            evidence = [cite(step, f"{name} leaves {initiator}'s snapshots", attribute="snapshots")]
            hint = "Keep every complete snapshot"
            return Violation(text, [initiator], hint, "forgotten", evidence=evidence)

    for name, reports in _changed_entries(step, "snapshots").items():
        if missing_branches := [
            branch for branch in past.nodes if branch not in _as_fields(reports)
        ]:
            text = (
                f"{initiator} declares {name} complete without a report from "
                f"{id_list(missing_branches)}"
            )
            hint = "Does it wait for every branch's report, including its own?"
            evidence = [
                _cite_completion(step, name, f"without {missing_branches[0]}'s report"),
                *_cite_report(past, name, missing_branches[0]),
            ]
            nodes = [initiator, *missing_branches]
            return Violation(text, nodes, hint, "incomplete", evidence=evidence)
        for branch in past.nodes:
            state = past.memory.states[name].get(branch)
            money = _as_fields(reports[branch])["money"]
            if state is None or money != state.money:
                recorded_money = state.money if state else "nothing"
                claim = f"{show(money)} coins for {branch}"
                text = f"the snapshot {name} has {claim}, but {branch} recorded {recorded_money}"
                hint = "A report must have the value that `record` returned for its snapshot"
                evidence = [
                    *([_cite_record(name, state)] if state else []),
                    *_cite_report(past, name, branch),
                    _cite_completion(step, name, f"with {claim}"),
                    *_cite_other_record(past, branch, money),
                ]
                return Violation(text, [branch], hint, "wrong-money", evidence=evidence)
    return None


@channel_states.on_change("snapshots")
def _check_channels(past: Past, step: Step) -> Violation | None:
    """Check new snapshots. The rule `reported_states` has already found them complete."""
    for name, reports in _changed_entries(step, "snapshots").items():
        for payer, payee in permutations(past.nodes, 2):
            channels = _as_fields(_as_fields(reports[payee])["channels"])
            if finding := _check_channel(past, name, payer, payee, channels[payer] or []):
                content = f"with {show(channels[payer] or [])} in flight from {payer} to {payee}"
                completion = _cite_completion(step, name, content)
                return replace(finding, evidence=[*finding.evidence, completion])
    return None


def _crossing_payments(past: Past, name: str, payer: str, payee: str) -> list[Payment]:
    states = past.memory.states[name]
    return [
        payment
        for payment in past.memory.channels[payer, payee]
        if payment in states[payer].sent and payment not in states[payee].taken
    ]


def _find_mixed_channels(
    past: Past, name: str, payer: str, payee: str, surplus: Counter[int | None]
) -> Cause | None:
    """Detect that a channel's surplus amounts are those of the branch's other channels."""
    other_payments = [
        payment
        for branch in past.nodes
        if branch not in (payer, payee)
        for payment in _crossing_payments(past, name, branch, payee)
    ]
    if not surplus or surplus != Counter(payment.amount for payment in other_payments):
        return None
    hint = (
        f"The extra amounts equal those on the other channels to {payee}. Does each channel have a "
        "list of its own, which gets only its sender's transfers?"
    )
    return Cause("mixed-channels", hint, [_cite_payment(other_payments[0])])


def _check_channel(
    past: Past, name: str, payer: str, payee: str, reported_amounts: Any
) -> Violation | None:
    """Compare the amounts that are reported for a channel with those that cross the cut."""
    states = past.memory.states[name]
    payments = past.memory.channels[payer, payee]
    crossing_payments = _crossing_payments(past, name, payer, payee)
    crossing_amounts = [payment.amount for payment in crossing_payments]
    # A learner's values need not be hashable, so whatever is not an amount is counted as None.
    amounts = reported_amounts if isinstance(reported_amounts, list) else [None]
    expected: Counter[int | None] = Counter(crossing_amounts)
    actual = Counter(amount if type(amount) is int else None for amount in amounts)
    if actual == expected:
        return None

    text = (
        f"in the snapshot {name}, the coins in flight from {payer} to {payee} were "
        f"{crossing_amounts}, but {payee} reports {show(reported_amounts)}"
    )
    missing_amounts = expected - actual
    surplus = actual - expected
    if cause := _find_mixed_channels(past, name, payer, payee, surplus):
        return cause.violation(text, [payer, payee], [_cite_record(name, states[payee])])

    # If this channel cannot account for the whole surplus, an equal amount on it is a coincidence.
    is_own_surplus = surplus.keys() <= {payment.amount for payment in payments}
    wrong_amounts = missing_amounts + surplus if is_own_surplus else missing_amounts
    marker = _marker(past, name, payer, payee)
    # Amounts repeat, so several payments may match. The nearest to the cut is the likeliest.
    cut_time = states[payer].step.time
    candidates = [payment for payment in payments if payment.amount in wrong_amounts]
    candidates.sort(key=lambda payment: abs(payment.message.time - cut_time))
    overtaken_payments = [payment for payment in candidates if _were_reordered(marker, payment)]
    suspects = [
        payment
        for payment in overtaken_payments or candidates
        if (payment in crossing_payments) == bool(missing_amounts)
    ]
    evidence = []
    for payment in (suspects or overtaken_payments)[:1]:
        evidence += [*_cite_arrival(past, payment, marker), _cite_payment(payment)]
    evidence += [_cite_record(name, states[payee]), _cite_record(name, states[payer])]
    if overtaken_payments:
        cause = Cause("overtaken", OVERTAKEN_HINT)
    elif missing_amounts:
        hint = (
            "Does a channel's list get every transfer that arrives after the branch records its "
            "state and before that channel's marker?"
        )
        cause = Cause("lost", hint)
    else:
        hint = "Does a channel's list start empty when the branch records, and end at its marker?"
        cause = Cause("counted-twice", hint)
    return cause.violation(text, [payer, payee], evidence)


def progress(defer: Defer, complete: bool = True) -> Rule:
    """Create the rule that transfers are credited and snapshots complete in time.

    Args:
        defer: Schedules a deadline. With `Past.when_stable`, only stable periods count towards it.
        complete: False if it is enough that all branches record their states.
    """
    statement = (
        f"A transfer is credited within {CREDIT_DEADLINE:g} s of arriving, and a snapshot "
        f"completes within {SNAPSHOT_DEADLINE:g} s."
    )
    rule = _rule("Progress", statement, "liveness")

    def check_snapshot(past: Past, name: str, initiator: str) -> Violation | None:
        finding = _check_recorded(past, name)
        if finding is None and complete:
            return _check_completed(past, name, initiator)
        return finding

    @rule.on_receive()
    def set_deadline(past: Past, step: Step) -> None:
        message = step.message
        if message in past.memory.payments:
            if step.after["money"] < OPENING + past.memory.net_received[step.node]:
                defer(past, CREDIT_DEADLINE, partial(_check_credited, past, step.node))
        elif message and message.kind == "Audit" and message.sender not in past.nodes:
            check = partial(check_snapshot, past, message["snapshot"], step.node)
            defer(past, SNAPSHOT_DEADLINE, check)

    return rule


def _check_credited(past: Past, payee: str) -> Violation | None:
    books = past.memory
    arrivals = past.received(payee, since=past.now - CREDIT_DEADLINE + 1e-9)
    coins_not_due = _total_amount(
        books.payments[message] for message in arrivals if message in books.payments
    )
    missing_coins = OPENING + books.net_received[payee] - coins_not_due - past.state[payee]["money"]
    if missing_coins <= 0:
        return None
    text = (
        f"{payee} has not credited {missing_coins} coins that reached it at least "
        f"{CREDIT_DEADLINE:g} s ago"
    )
    evidence = [_cite_money(step) for step in _uncredited_arrivals(past, payee)[:2]]
    evidence.append(past.cite(payee, "money", f"{payee} has {past.state[payee]['money']} coins"))
    return Violation(text, [payee], diagnosis="not-taken", evidence=evidence)


def _uncredited_arrivals(past: Past, payee: str) -> list[Step]:
    """Return the arrivals of transfers since a branch last had all that had reached it."""
    arrivals: list[Step] = []
    due_coins = OPENING
    for step in past.steps(payee):
        payment = past.memory.payments.get(step.message)
        due_coins += (payment.amount if payment else 0) - past.memory.paid_in(step)
        if step.after["money"] == due_coins:
            arrivals.clear()
        elif payment:
            arrivals.append(step)
    return arrivals


def _check_recorded(past: Past, name: str) -> Violation | None:
    states = past.memory.states[name]
    missing_branches = [branch for branch in past.nodes if branch not in states]
    if not missing_branches:
        return None
    text = f"{id_list(missing_branches)} did not record {name} within {SNAPSHOT_DEADLINE:g} s"
    markers = [_marker(past, name, sender, missing_branches[0]) for sender in past.nodes]
    evidence = [fact for marker in markers for fact in _cite_marker(marker)][:2]
    hint = "" if evidence else f"No branch has sent {missing_branches[0]} a Marker for it"
    evidence += _cite_audit(past, name)
    return Violation(text, missing_branches, hint, "not-recorded", evidence=evidence)


def _check_completed(past: Past, name: str, initiator: str) -> Violation | None:
    """Check a snapshot that every branch has recorded."""
    if name in past.state[initiator]["snapshots"]:
        return None
    text = f"{initiator} has not completed the snapshot {name} within {SNAPSHOT_DEADLINE:g} s"
    states = past.memory.states[name]
    for sender, receiver in permutations(past.nodes, 2):
        if _marker(past, name, sender, receiver) is None:
            hint = (
                f"{sender} sent {receiver} no marker. How does {receiver} learn where that channel "
                "ends?"
            )
            evidence = [_cite_record(name, states[sender], f", but sends {receiver} no marker")]
            return Violation(text, [sender, receiver], hint, "no-marker", evidence=evidence)

    reporters = {report.sender for report in past.sent(kind="Report") if report["snapshot"] == name}
    silent_branches = [
        branch for branch in past.nodes if branch not in reporters and branch != initiator
    ]
    if silent_branches:
        text += f", and has no Report from {' or '.join(silent_branches)}"
        hint = "All markers were sent. When does a branch send its Report?"
        evidence = [
            _cite_record(name, states[branch], ", but sends no Report")
            for branch in silent_branches
        ]
        evidence += _cite_audit(past, name)
        return Violation(text, silent_branches, hint, "no-report", evidence=evidence)
    evidence = [
        fact
        for sender in past.nodes
        for fact in _cite_marker(_marker(past, name, sender, initiator))
    ]
    hint = "All other branches have reported"
    reports = [fact for branch in past.nodes for fact in _cite_report(past, name, branch)]
    return Violation(text, [initiator], hint, "not-collected", evidence=reports + evidence)


overhead = Rule(
    "Snapshot overhead",
    f"Apart from one transfer of up to {TRANSFER_BYTES} bytes for each payment, a branch of a bank "
    f"with n branches sends and receives at most {SETUP_BYTES}n bytes, plus {SNAPSHOT_BYTES}n for "
    "each snapshot.",
    "limit",
    memory=Counter,  # counts the snapshots, and each branch's bytes
)


@overhead.on_request("Audit")
def _count_snapshot(past: Past, call: Call) -> None:
    past.memory["snapshots"] += 1


@overhead.on_send()
def _check_overhead(past: Past, message: Envelope) -> Violation | None:
    if message.receiver not in past.nodes:
        return None
    size = _overhead_of(past, message)
    limit = len(past.nodes) * (SETUP_BYTES + SNAPSHOT_BYTES * past.memory["snapshots"])
    for branch in (message.sender, message.receiver):
        past.memory[branch] += size
        if past.memory[branch] > limit:
            text = (
                f"{branch} has sent and received {past.memory[branch]:,} bytes in addition to "
                f"transfers; the limit is {limit:,}"
            )
            messages = [
                sent
                for sent in past.sent()
                if branch in (sent.sender, sent.receiver) and sent.receiver in past.nodes
            ]
            evidence = cite_traffic(messages, by_size=True)
            # A message from a branch to itself counts twice.
            sizes = [
                (sent.time, _overhead_of(past, sent))
                for sent in messages
                for endpoint in (sent.sender, sent.receiver)
                if endpoint == branch and sent.seq < message.seq
            ]
            earlier = Amount.of_sum(sizes, limit, "bytes")
            history = [*earlier.history, (past.now, past.memory[branch])]
            amount = Amount.of_history(history, limit, "bytes")
            return Violation(text, [branch], diagnosis="too-much", evidence=evidence, amount=amount)
    return None


def _overhead_of(past: Past, message: Envelope) -> int:
    """Return the bytes of a message, without those that the transfer of a payment may take."""
    request = message.cause
    if message.step and request and request.sender not in past.nodes:
        is_payment = _transfer(message.step, request) is message
        if is_payment:
            return max(0, message.size - TRANSFER_BYTES)
    return message.size
