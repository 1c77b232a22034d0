"""Checks for the tasks of the unit "Distributed databases".

The tasks: votes that any coordinator can collect, and externally consistent timestamps.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from itertools import product

from labkit import Trace
from labkit.authoring import (
    Amount,
    Call,
    Envelope,
    Evidence,
    Part,
    Past,
    Repair,
    Rule,
    Scenario,
    Step,
    StepCheck,
    Violation,
    cite,
    cite_stall,
    describe_call,
)

from .challenges import describe_swap
from .clocks import EPSILONS, Write, epsilon_of
from .evenings import ELECTION_SECONDS
from .groups import GROUPS, OFFICES, SERVERS, Applied, Book, Finish, Prepare

BOOKING_TIMEOUT = 3.0  # seconds; several times what two bookings in a row take
BOOKING_ROLES = dict.fromkeys(SERVERS, "SteadySeat") | dict.fromkeys(OFFICES, "Office")
THIRD_OFFICE = "office3"  # played by the scenario
STORY_CUSTOMERS = ("Ann", "Bob", "Eve")
CUSTOMERS = (*STORY_CUSTOMERS, "Abe", "Anna", "Bo", "Cleo", "Dan", "Finn", "Ida", "Max", "Zoe")
DUPLICATE_DELAY = 0.5  # seconds; longer than the rest of a booking takes
UNTIL_DELIVERED = 60.0  # seconds; a copy with this delay waits until the scenario delivers it
FAST_LINK = 0.0001  # seconds
LONG_PAUSE = 30 * 86400.0  # seconds; outlasts a lock or a memory that expires
CROWD = 101  # bookings in a row; outlasts a seat that remembers only the last hundred
COPIES = 25  # of a Prepare that has to wait; outlasts a seat that loses its patience


def _pause_for_long(s: Scenario) -> None:
    """Let a long time pass, which costs nothing while the servers are paused."""
    s.pause(*s.running(), seconds=LONG_PAUSE)
    s.wait(ELECTION_SECONDS)


def _send_in_order(s: Scenario, group: str, commands: Sequence[Prepare | Finish]) -> None:
    """Let a third office send commands to a group's leader, over links that are fast meanwhile."""
    leader = s.leader(among=GROUPS[group])
    if leader is None:
        return
    s.cluster.link(latency=FAST_LINK)
    for command in commands:
        if s.call(THIRD_OFFICE, leader, command).reply is None:
            break
    s.cluster.link(latency=None)


def _interrupted_booking(s: Scenario, attribute: str, group: str, *, is_b_sold: bool) -> None:
    """A customer's office crashes, rivals ask for seats, and the customer retries.

    The office crashes when the attribute first changes in the group. If seat B is sold, the booking
    aborts, and so does that of the first rival. The second is then owed seat A.
    """
    names = STORY_CUSTOMERS if s.seed == 0 else s.random.sample(CUSTOMERS, 4)
    customer, rival, *others = names
    wishes = {rival: ["b"]}
    if is_b_sold:
        buyer, second_rival = others
        s.call(buyer, "office2", Book(groups=["b"]), timeout=BOOKING_TIMEOUT)
        wishes = {rival: ["a", "b"], second_rival: ["a"]}

    first_try = s.invoke(customer, "office1", Book(groups=["a", "b"]), timeout=0.7)
    crash_point = s.changes(attribute, among=GROUPS[group])
    s.wait_until(crash_point, 0.7, may_time_out="a booking that aborts does not get that far")
    s.crash("office1")
    rivals = []
    for name, groups in wishes.items():
        rivals.append(s.invoke(name, "office2", Book(groups=groups), timeout=BOOKING_TIMEOUT))
        s.wait(0.1)
    s.wait_until(lambda: first_try.completed, 1.0, expecting=f"{customer}'s first request ends")
    s.call(customer, "office2", Book(groups=["a", "b"]), timeout=BOOKING_TIMEOUT)
    s.wait_until(
        lambda: all(booking.completed for booking in rivals),
        BOOKING_TIMEOUT,
        expecting="the rivals' requests end",
    )


def _long_lock(s: Scenario) -> None:
    """An office crashes when both seats are locked, and the customer retries only much later."""
    customer, rival = s.random.sample(CUSTOMERS, 2)
    s.invoke(customer, "office1", Book(groups=["a", "b"]), timeout=BOOKING_TIMEOUT)
    is_locked = s.changes("lock", among=GROUPS["b"])
    s.wait_until(is_locked, BOOKING_TIMEOUT, may_time_out="the rules report it")
    s.crash("office1")
    _send_in_order(s, "b", [Prepare(rival)] * COPIES)
    _pause_for_long(s)
    booking = s.invoke(rival, "office2", Book(groups=["b"]), timeout=BOOKING_TIMEOUT)
    s.wait(DUPLICATE_DELAY)
    s.call(customer, "office2", Book(groups=["a", "b"]), timeout=BOOKING_TIMEOUT)
    s.wait_until(lambda: booking.completed, BOOKING_TIMEOUT, expecting=f"{rival}'s request ends")


def _copy_next(s: Scenario, kind: type, group: str, delay: float) -> Envelope | None:
    """Wait for the next message of a kind to a group's leader, and duplicate it."""
    leader = s.leader(among=GROUPS[group])
    asks_leader = s.sends(kind, lambda message: message.receiver == leader)
    message = s.wait_until(asks_leader, BOOKING_TIMEOUT, may_time_out="the booking is stuck")
    return None if message is None else s.duplicate(message, delay)


def _duplicate_after_abort(s: Scenario) -> None:
    """Ann's booking aborts, a late copy of its Prepare arrives, and Bob asks for the free seat."""
    s.call("Eve", "office2", Book(groups=["b"]), timeout=BOOKING_TIMEOUT)
    booking = s.invoke("Ann", "office2", Book(groups=["a", "b"]), timeout=BOOKING_TIMEOUT)
    _copy_next(s, Prepare, "a", DUPLICATE_DELAY)
    s.wait(DUPLICATE_DELAY)
    s.wait_until(lambda: booking.completed, BOOKING_TIMEOUT, expecting="Ann's request ends")
    s.call("Bob", "office2", Book(groups=["a"]), timeout=BOOKING_TIMEOUT)


def _abort_with_copies(s: Scenario, customer: str, free: str) -> list[Envelope]:
    """Book both seats, and return copies of the messages to the group whose seat is free."""
    booking = s.invoke(customer, "office1", Book(groups=["a", "b"]), timeout=BOOKING_TIMEOUT)
    copies = [_copy_next(s, kind, free, UNTIL_DELIVERED) for kind in (Prepare, Finish)]
    s.wait_until(lambda: booking.completed, BOOKING_TIMEOUT, expecting=f"{customer}'s request ends")
    return [copy for copy in copies if copy is not None]


def _very_late_prepare(s: Scenario) -> None:
    """Another Prepare for an aborted booking arrives after a crowd's bookings, and a long time."""
    buyer, loser, last_buyer = s.random.sample(CUSTOMERS, 3)
    s.call(buyer, "office1", Book(groups=["b"]), timeout=BOOKING_TIMEOUT)
    s.call(loser, "office1", Book(groups=["a", "b"]), timeout=BOOKING_TIMEOUT)
    # Seat B is sold, so these bookings abort too. Their names resemble that of the last buyer.
    crowd = [last_buyer.lower(), *(f"{last_buyer} {number}" for number in range(1, CROWD))]
    commands = [command for name in crowd for command in (Prepare(name), Finish(name, False))]
    _send_in_order(s, "a", commands)
    _pause_for_long(s)
    _send_in_order(s, "a", [Prepare(loser)])
    s.call(last_buyer, "office2", Book(groups=["a"]), timeout=BOOKING_TIMEOUT)


def _many_aborts(s: Scenario, sold: str, free: str) -> None:
    """One seat is sold, so many bookings abort, and copies of their messages arrive late.

    Then the other seat is sold, its group restarts, and the second office repeats the bookings.
    """
    buyer, last_buyer, latecomer, *losers = s.random.sample(CUSTOMERS, s.random.randint(7, 12))
    s.call(buyer, "office1", Book(groups=[sold]), timeout=BOOKING_TIMEOUT)
    copies = [copy for loser in losers for copy in _abort_with_copies(s, loser, free)]
    s.random.shuffle(copies)
    for copy in copies:
        if copy.kind == "Prepare":
            s.deliver(copy)
    s.wait(DUPLICATE_DELAY)

    sale = s.invoke(last_buyer, "office1", Book(groups=[free]), timeout=BOOKING_TIMEOUT)
    votes_yes = s.sends(Applied, lambda reply: reply["vote"] == "yes")
    if s.wait_until(votes_yes, BOOKING_TIMEOUT, may_time_out="the rules report it"):
        for copy in copies:
            if copy.kind == "Finish":
                s.deliver(copy)
    s.wait_until(lambda: sale.completed, BOOKING_TIMEOUT, expecting=f"{last_buyer}'s request ends")
    if sale.reply is None:
        return

    s.restart(*GROUPS[free])
    s.wait(ELECTION_SECONDS)
    retries = [(latecomer, ["a", "b"]), (losers[0], ["a", "b"])]
    retries += [(buyer, [sold]), (last_buyer, [free])]
    for customer, groups in retries:
        s.call(customer, "office2", Book(groups=groups), timeout=BOOKING_TIMEOUT)


PLOTS = (  # the story is the first
    partial(_interrupted_booking, attribute="owner", group="a", is_b_sold=False),
    partial(_interrupted_booking, attribute="lock", group="a", is_b_sold=False),
    partial(_interrupted_booking, attribute="lock", group="b", is_b_sold=False),
    partial(_interrupted_booking, attribute="owner", group="a", is_b_sold=True),
    partial(_interrupted_booking, attribute="lock", group="a", is_b_sold=True),
    _duplicate_after_abort,
    partial(_many_aborts, sold="b", free="a"),
    partial(_many_aborts, sold="a", free="b"),
    _long_lock,
    _very_late_prepare,
)


def bookings(s: Scenario) -> None:
    """Customers compete for the seats, in the plot that the seed selects."""
    plot = s.draw(plot=PLOTS)
    s.wait(ELECTION_SECONDS)
    plot(s)
    s.wait(0.15)  # until the followers have applied the last decision


def _cite_votes(past: Past, office: str, name: str, commit: bool) -> list[Evidence]:
    """Cite the votes that have made an office commit or abort a booking."""
    votes = {
        reply.sender[0]: reply
        for reply in past.received(office, "Applied")
        if reply["vote"] and reply.request and reply.request["name"] == name
    }
    return [
        cite(reply, f"group {group} replies {reply['vote']!r}")
        for group, reply in votes.items()
        if commit or reply["vote"] != "yes"
    ]


one_decision = Rule("Atomicity", "All offices reach the same decision about a booking.")


@one_decision.on_send("Finish")
def _find_second_decision(past: Past, finish: Envelope) -> Violation | None:
    first = past.memory.setdefault(finish["name"], finish)
    if first["commit"] == finish["commit"]:
        return None
    verbs = {True: "commits", False: "aborts"}
    earlier = f"{first.sender} {verbs[first['commit']]} {first['name']}'s booking"
    later = f"{finish.sender} {verbs[finish['commit']]} it"
    votes = _cite_votes(past, finish.sender, finish["name"], finish["commit"])
    evidence = [cite(finish, later), cite(first, earlier), *votes]
    hint = "A group has answered the same Prepare in two ways"
    return Violation(f"{earlier}, and then {later}", [finish.sender], hint, evidence=evidence)


true_replies = Rule(
    "Validity",
    "A seat is sold once. A booking commits with all its seats, or aborts because one is taken.",
)


@true_replies.on_change("owner")
def _find_second_sale(past: Past, step: Step) -> Violation | None:
    buyer = step.after["owner"]
    if buyer is None:
        return None
    group = step.node[0]
    first_buyer = past.memory.setdefault(group, buyer)
    if buyer == first_buyer:
        return None
    text = f"{step.node} sells {first_buyer}'s seat to {buyer}"
    first_sale = next(
        sale for sale in past.steps() if sale.node[0] == group and sale.after.get("owner")
    )
    evidence = [
        cite(step, text, attribute="owner"),
        cite(first_sale, f"{first_sale.node} sells the seat to {first_buyer}", attribute="owner"),
    ]
    return Violation(text, [step.node], evidence=evidence)


def _buyer(past: Past, group: str) -> str | None:
    """Return who has bought a group's seat, if anybody has."""
    if group in past.memory:
        return past.memory[group]

    # A leader may apply a sale, reply and crash in one step. The sale is committed in the log, but
    # the trace shows no owner until another replica has applied it.
    for server in GROUPS[group]:
        if any(reply.step and reply.step.interrupted for reply in past.sent(server, "Applied")):
            for finish in past.received(server, "Finish"):
                if finish["commit"]:
                    return finish["name"]
    return None


@true_replies.on_reply("Book")
def _find_false_reply(past: Past, call: Call) -> Violation | None:
    assert call.reply is not None
    owners = {_buyer(past, group) for group in call.request["groups"]}
    rivals = owners - {call.client, None}
    if call.reply["commit"] and owners != {call.client}:
        text = f"{call.client}'s booking commits, but {call.client} does not own all of its seats"
    elif not call.reply["commit"] and not rivals:
        text = f"{call.client}'s booking aborts, although nobody else has bought one of its seats"
    else:
        return None
    votes = _cite_votes(past, call.node, call.client, call.reply["commit"])
    evidence = [cite(call, describe_call(call)), *votes]
    return Violation(text, [call.node], evidence=evidence)


all_answered = Rule("Progress", "Each client's last request gets a reply.", "liveness")


def _explain_late_lock(past: Past, call: Call) -> Violation | None:
    """Explain an unanswered booking, if one of its seats was locked after its holder's Finish."""
    locks = {state.get("lock") for state in past.state.values()}
    for finish in past.received(kind="Finish"):
        group = finish.receiver[0]
        name = finish["name"]
        if group not in call.request["groups"] or name not in locks:
            continue
        arrivals = [
            step
            for step in past.steps(since=finish.time)
            if step.node in GROUPS[group] and step.message and step.message.kind == "Prepare"
            if step.message["name"] == name
        ]
        if not arrivals or past.state[arrivals[-1].node].get("lock") != name:
            continue
        server = arrivals[-1].node
        locking = past.cite(server, "lock", f"{server} locks the seat for {name}")
        if locking.seq < arrivals[-1].seq:
            continue

        verb = "commits" if finish["commit"] else "aborts"
        return Violation(
            f"{call.client} gets no reply, and seat {server[0].upper()} is still locked for {name}",
            [server],
            hint="A Prepare arrived after Finish. Did it take the lock again?",
            evidence=[
                locking,
                cite(finish, f"{finish.sender} {verb} {name}'s booking"),
                cite(arrivals[-1], f"{server} receives another Prepare for {name}"),
                cite(call, describe_call(call)),
            ],
        )
    return None


@all_answered.on_end
def _find_waiting_client(past: Past) -> Violation | None:
    last_calls = {call.client: call for call in past.calls if call.client != THIRD_OFFICE}
    for client, call in last_calls.items():
        if call.reply is None:
            return _explain_late_lock(past, call) or Violation(
                f"{client} gets no reply", [call.node], evidence=cite_stall(past, call)
            )
    return None


BOOKING_RULES = (one_decision, true_replies, all_answered)

# Each clock is almost as far ahead or behind as its bound allows, which is the hardest case.
ERROR_FRACTIONS = tuple(product((0.999, -0.999), repeat=len(EPSILONS)))
# An answer that looks at its clock only now and then may wait for longer than 2ε: by these seconds,
# or by this share of 2ε if that is more.
WAIT_SLACK = 0.025
RELATIVE_SLACK = 0.125
POOR_EPSILON_MS = 5100  # its wait outlasts an answer that stops after 10 s, or after 10,000 looks
# Each run's errors of the two clocks, and its groups.
CLOCK_RUNS = (
    *((fractions, groups) for groups in ("story", "drawn") for fractions in ERROR_FRACTIONS),
    ((0.999, -0.999), "poor clock"),
)


def _add_groups(s: Scenario, worse_epsilon_ms: int) -> list[str]:
    """Add a group with a worse clock than those of the story, and one with a better clock."""
    groups = [f"c{worse_epsilon_ms}", f"d{s.random.randint(1, 6)}"]
    for group in groups:
        s.cluster.add(group, like="a")
    return groups


def alternating_writes(s: Scenario) -> None:
    """Write to two groups. The seed selects their bounds, and the errors of their clocks."""
    fractions, kind = s.draw(run=CLOCK_RUNS)
    groups = list(EPSILONS)
    if kind != "story":
        groups = _add_groups(s, s.random.randint(130, 300) if kind == "drawn" else POOR_EPSILON_MS)
    for group, fraction in zip(groups, fractions, strict=True):
        s.cluster.clock(group, offset=fraction * epsilon_of(group))

    first, second = groups
    writes = [("Ann", first), ("Bob", second), ("Eve", first)]
    s.wait(1.0)
    if kind == "poor clock":
        writes.pop()  # One long wait is costly enough.
    if kind == "drawn":
        s.wait(0.0, up_to=100.0)
        for group in (first, second, second, *s.random.choices(groups, k=2)):
            writes.append((s.random.choice(CUSTOMERS), group))
    for client, group in writes:
        s.call(client, group, Write(value=client), timeout=3.0 + 3 * epsilon_of(group))


externally_consistent = Rule(
    "External consistency",
    "A write that is confirmed before another begins has the smaller timestamp.",
)


@externally_consistent.on_reply("Write")
def _find_reversed_writes(past: Past, call: Call) -> Violation | None:
    assert call.reply is not None
    confirmed_writes = past.memory.setdefault("writes", [])
    for earlier in confirmed_writes:
        if earlier.end_seq < call.seq and earlier.reply["timestamp"] >= call.reply["timestamp"]:
            first = _describe_write(earlier)
            second = _describe_write(call)
            evidence = [cite(call, second), cite(earlier, first)]
            return Violation(
                f"{first}. Then {second}", [earlier.node, call.node], evidence=evidence
            )
    confirmed_writes.append(call)
    return None


def _describe_write(call: Call) -> str:
    assert call.reply is not None
    return (
        f"{call.client}'s write at {call.node} lasts from {call.time:.4f} to {call.ended:.4f} in "
        f"true time, and gets the timestamp {call.reply['timestamp']:.4f}"
    )


def _duration(call: Call) -> float:
    assert call.ended is not None
    return call.ended - call.time


no_contact = Rule("Independence", "A group chooses its timestamps without hearing from another.")


@no_contact.on_send()
def _find_message_between_groups(past: Past, message: Envelope) -> Violation | None:
    if message.sender == message.receiver or not {message.sender, message.receiver} <= {*past.up}:
        return None
    text = f"{message.sender} sends {message.kind} to {message.receiver}"
    hint = "The task allows no message between the groups"
    return Violation(text, [message.sender], hint, "message", evidence=[cite(message, text)])


# A group cannot tell at which end of its interval the true time is. If its write took less than
# the width, then a write at a group with a perfect clock could come after it in the one case, and
# before it in the other, with the same timestamps. A shared variable can hide that from the check.
@no_contact.on_end
def _find_impossibly_fast_write(past: Past) -> Violation | None:
    for call in past.calls:
        width = 2 * epsilon_of(call.node)
        if call.reply is not None and _duration(call) < width:
            text = (
                f"a write at {call.node} takes {1000 * _duration(call):.1f} ms, which is too short "
                f"to be safe, because that group's interval is {1000 * width:.0f} ms wide"
            )
            hint = (
                "With only its own clock, a group cannot be sure of the order so soon. Real groups "
                "share no variables"
            )
            evidence = [cite(call, _describe_write(call))]
            return Violation(text, [call.node], hint, "fast", evidence=evidence)
    return None


short_wait = Rule("Latency", "A write takes little more than its interval is wide.", "cost")


@short_wait.on_reply("Write")
def _find_slow_write(past: Past, call: Call) -> Violation | None:
    seconds = _duration(call)
    width = 2 * epsilon_of(call.node)
    limit = width + max(WAIT_SLACK, RELATIVE_SLACK * width)
    if seconds <= limit:
        return None
    text = (
        f"a write at {call.node} takes {1000 * seconds:.0f} ms, although that group's interval is "
        f"only {1000 * width:.0f} ms wide"
    )
    amount = Amount(round(1000 * seconds), round(1000 * limit), "ms")
    return Violation(text, [call.node], evidence=[cite(call, _describe_write(call))], amount=amount)


def report_waits(trace: Trace) -> str:
    seconds = {call.node: _duration(call) for call in Past.of(trace).calls}
    waits = [
        f"{1000 * seconds[group]:.0f} ms at {group} (ε = {1000 * epsilon:.0f} ms)"
        for group, epsilon in EPSILONS.items()
    ]
    return f"The timestamps follow the true order. A write takes {' and '.join(waits)}."


STEPS = (
    StepCheck(
        "any office",
        ("SteadySeat",),
        Part(
            "any office",
            "A second office finishes the booking",
            points=1,
            scenario=bookings,
            rules=BOOKING_RULES,
            roles=BOOKING_ROLES,
        ),
        lambda trace: "In every run, the offices agreed, and a booking got all its seats or none.",
        seeds=range(len(PLOTS)),
        shrinking=0,
    ),
    StepCheck(
        "in true order",
        ("OrderedShard",),
        Part(
            "in true order",
            "Timestamps respect real time",
            points=1,
            scenario=alternating_writes,
            rules=(externally_consistent, no_contact, short_wait, all_answered),
            roles=dict.fromkeys(EPSILONS, "OrderedShard"),
            steps=200_000,  # for a group with a poor clock that looks at it every 0.1 ms
            latency=FAST_LINK,  # A slower link would do some of the waiting for the learner.
        ),
        report_waits,
        seeds=range(len(CLOCK_RUNS)),
        shrinking=0,
        repairs=Repair(
            "rewrite history", replaces={"Shard": "OrderedShard"}, outcome=describe_swap
        ),
    ),
)
