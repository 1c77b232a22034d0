"""Checks for the tasks of the unit on security.

The tasks: a MAC for packets, and replay protection.
"""

from __future__ import annotations

import inspect
from collections.abc import Callable
from functools import partial
from itertools import pairwise
from random import Random
from types import CodeType
from typing import Any, NamedTuple

from msgspec.structs import replace

from labkit import Cluster, Trace
from labkit.authoring import (
    Part,
    Past,
    Repair,
    Rule,
    Scenario,
    Seeded,
    Step,
    StepCheck,
    Violation,
    cite,
    describe_step,
)

from .challenges import LATENCY, OVERPAY_BOB, describe_victim

KEY = b"the key of the bank's servers"
OTHER_KEY = b"a key that Mallory has chosen"
MIN_TAG_LENGTH = 22  # characters: 128 bits in Base64
STANDARD_MACS = {"hmac", "HMAC", "blake2b", "blake2s", "CMAC"}
PAYEES = (
    "Bob",
    "Ann",
    "Mallory",
    "Zoë",
    "Lee, Ng & Co. | branch: 7",
    "account " + "0123456789" * 30,
)
DRAWN_PACKETS = 60
BACKLOG = 70  # packets that overtake a few others
LATE_PACKETS = 3
# Packets; more than a record of the last 1,024 holds. Each packet copies the whole record to the
# disk, so the cost grows with the square of this number.
LONG_MEMORY = 1030
# Mallory drops so many packets in a row. That outlasts a window of 10,000 numbers, and leads to the
# same place in a ring of 4,096.
NUMBER_GAP = 3 * 4096
DECADE = 10 * 365 * 24 * 3600.0  # seconds; it outlasts any time after which a record might expire


class Attack(NamedTuple):
    """Something that Mallory does with a genuine packet for n2."""

    action: str
    packet: Any
    question: str  # for a learner whose code accepts the packet
    server: str = "n2"  # to which she delivers it


def _attacks(packet: Any, make_tag: Callable[[bytes, Any], str]) -> list[Attack]:
    theft = replace(packet, payload="9000 to Mallory")
    own_tag = make_tag(OTHER_KEY, replace(theft, tag=""))
    coverage_question = "Does the tag cover that field?"
    return [
        Attack(
            "removes the tag", replace(packet, tag=""), "Do you compare it with the correct one?"
        ),
        Attack(
            "shortens the tag", replace(packet, tag=packet.tag[:1]), "Do you compare all of it?"
        ),
        Attack("changes the payload", theft, coverage_question),
        Attack("changes the sender to n3", replace(packet, sender="n3"), coverage_question),
        Attack("changes the number to 2", replace(packet, number=2), coverage_question),
        Attack(
            "delivers a packet for n2 to n3, unchanged",
            packet,
            "Do you check that it is addressed to `me`?",
            server="n3",
        ),
        Attack(
            "changes the receiver to n3",
            replace(packet, receiver="n3"),
            coverage_question,
            server="n3",
        ),
        Attack(
            "turns packet 1, “250 to Bob”, into packet 12, “50 to Bob”",
            replace(packet, number=12, payload="50 to Bob"),
            "Do your bytes show where one field ends and the next begins?",
        ),
        Attack(
            "runs your `make_tag` with a key of her own",
            replace(theft, tag=own_tag),
            "Does the tag depend on the parameter `key`?",
        ),
    ]


def _draw_packet(packet_class: Any, rng: Random, size: int) -> Any:
    """Return a packet without a tag. With the size, from 0, the bank and the numbers grow."""
    sender, receiver = (f"n{number}" for number in rng.sample(range(1, 4 + size), 2))
    payment = f"{rng.randint(10, 9999)} to {rng.choice(PAYEES[: 2 + size // 4])}"
    payload = rng.choice([payment, payment, f"leader {receiver}"])
    return packet_class(sender, receiver, rng.randint(1, 10 * 2 ** (size // 3)), payload)


def _with_other_character(text: str, position: int) -> str:
    other = "1" if text[position] == "0" else "0"
    return text[:position] + other + text[position + 1 :]


def _draw_changes(packet: Any, other_servers: list[str], rng: Random) -> list[dict[str, Any]]:
    """Return changes to a genuine packet's fields, each of which makes it a forgery."""
    payload = packet.payload
    number = str(packet.number)
    payloads = [
        _with_other_character(payload, rng.randrange(len(payload))),
        _with_other_character(payload, len(payload) - 1),
        payload[1] + payload[0] + payload[2:],
        payload.swapcase(),
        payload.replace("ë", "é"),
        f" {payload}",
        f"{payload} ",
        f"{payload}\0",
        f"{payload}0",
    ]
    # In Base64, not every bit of the last characters counts.
    tag_position = rng.randrange(max(1, len(packet.tag) - 3))
    changes: list[dict[str, Any]] = [
        {"tag": ""},
        {"tag": packet.tag[: len(packet.tag) // 8 * 4]},
        {"tag": packet.tag[len(packet.tag) // 8 * 4 :]},
        {"tag": _with_other_character(packet.tag, tag_position)},
        {"sender": packet.receiver, "receiver": packet.sender},
        *({"payload": other} for other in payloads if other != payload),
        *({"number": packet.number + step} for step in (1, 10, 2**8, 1000, 2**16, 10**6)),
        *({field: server} for field in ("sender", "receiver") for server in other_servers),
    ]
    # A digit moves from one field to another.
    if payload[0].isdigit():
        changes.append({"number": int(number + payload[0]), "payload": payload[1:]})
        for field in ("sender", "receiver"):
            changes.append({field: getattr(packet, field) + payload[0], "payload": payload[1:]})
    if len(number) > 1 and number[1] != "0":
        for field in ("sender", "receiver", "payload"):
            changes.append({field: getattr(packet, field) + number[0], "number": int(number[1:])})
    return changes


def _check_splicing(make_tag: Callable[[bytes, Any], str], key: bytes, packet: Any) -> None:
    """Check that parts of two genuine tags do not make up the tag of a mixture of their packets."""
    next_packet = replace(packet, number=packet.number + 1, payload="9000 to Mallory")
    forgery = replace(packet, payload=next_packet.payload)
    tags = [make_tag(key, untagged) for untagged in (packet, next_packet, forgery)]
    is_spliced = all(
        forged in (first, second) for first, second, forged in zip(*tags, strict=False)
    )
    assert not is_spliced, (
        f"Mallory joins parts of the tags of packets {packet.number} and {next_packet.number}, and "
        "gets a valid tag for the number of the first with the payload of the second. Does one MAC "
        "cover all the fields together?"
    )


def _check_foreign_tag(find: Callable[[str], Any], rng: Random) -> None:
    packet = replace(_draw_packet(find("Packet"), rng, 0), tag="é")
    attack = "Mallory changes a packet's tag to 'é'"
    try:
        is_accepted = find("is_authentic")(rng.randbytes(32), packet.receiver, packet)
    except (TypeError, ValueError) as error:
        raise AssertionError(
            f"{attack}, and `is_authentic` raises {type(error).__name__}, which crashes the "
            "server. A tag can be any string. Do you `encode()` both tags before you compare them?"
        ) from None
    assert not is_accepted, f"{attack}, and {packet.receiver} accepts it"


def _check_drawn_packet(find: Callable[[str], Any], rng: Random, size: int) -> int:
    """Attack a random packet that has a random key. Return the number of forgeries."""
    make_tag = find("make_tag")
    is_authentic = find("is_authentic")
    key = rng.randbytes(32)
    untagged = _draw_packet(find("Packet"), rng, size)
    packet = replace(untagged, tag=make_tag(key, untagged))
    me = packet.receiver.encode().decode()  # as on a real network, equal but not the same object
    name = f"packet {packet.number} from {packet.sender} to {me}, “{packet.payload}”"
    assert is_authentic(key, me, packet), (
        f"{me} rejects the genuine {name}. Does your code work for any fields and any key, and "
        "does it compare strings with `==`, not with `is`?"
    )

    other_servers = [f"n{number}" for number in range(1, 4 + size)]
    other_servers = [server for server in other_servers if server not in (me, packet.sender)]
    for server in (*other_servers, packet.sender):
        assert not is_authentic(key, server, packet), (
            f"Mallory takes {name}, and delivers it to {server}, which accepts it. Do you check "
            "that it is addressed to exactly `me`?"
        )

    changes = _draw_changes(packet, other_servers, rng)
    for change in changes:
        forgery = replace(packet, **change)
        edits = " and ".join(f"the {field} to {value!r}" for field, value in change.items())
        question = "Does the tag cover all of each field, and show where it ends?"
        if "tag" in change:
            question = "Do you compare all of the tag, for every packet?"
        assert not is_authentic(key, forgery.receiver, forgery), (
            f"Mallory takes {name}, and changes {edits}. {forgery.receiver} accepts it. {question}"
        )

    assert key.hex() not in packet.tag.lower(), (
        f"The tag of {name}, contains the key. Mallory can read it there"
    )
    _check_splicing(make_tag, key, untagged)

    similar_key = bytearray(key)
    similar_key[rng.randrange(len(key))] ^= 1
    forgery = replace(packet, tag=make_tag(bytes(similar_key), untagged))
    assert not is_authentic(key, me, forgery), (
        f"{me} accepts {name}, with a tag from a key that is wrong in one bit. Does the tag depend "
        "on all of `key`?"
    )
    return len(other_servers) + len(changes) + 2


def _run_attack(index: int, find: Callable[[str], Any]) -> Trace:
    """Return a run of the notebook's bank in which Ann pays Bob, and Mallory makes an attack."""
    cluster = OVERPAY_BOB.cluster(find)
    cluster.run(2 * LATENCY)
    genuine_packet = next(
        event.data for event in cluster.trace.select("send", node="router") if event.peer == "n2"
    )
    attack = _attacks(genuine_packet, find("make_tag"))[index]
    if attack.packet.sender != "n1":  # A server obeys only its leader.
        handover = find("Order")(f"leader {attack.packet.sender}")
        cluster.client("Ann").invoke("n1", handover, timeout=None)
        cluster.run(3 * LATENCY)
    cluster.send("router", attack.server, attack.packet)
    cluster.run(LATENCY)
    return cluster.trace


def _names_in(code: CodeType) -> set[str]:
    """Return the names in some code, and in the functions and generator expressions within it."""
    inner_code = [constant for constant in code.co_consts if isinstance(constant, CodeType)]
    return set(code.co_names).union(*map(_names_in, inner_code))


def _names_used(function: Any, visited: set[Any]) -> set[str]:
    """Return the names that a function uses, directly or through the notebook's other functions.

    For a global, its original name and its module's are included too, so aliases don't hide it.
    """
    visited.add(function)
    names = _names_in(function.__code__)
    for name in list(names):
        value = function.__globals__.get(name)
        names |= {getattr(value, "__module__", ""), getattr(value, "__name__", "")}
        is_from_notebook = inspect.isfunction(value) and value.__globals__ is function.__globals__
        if is_from_notebook and value not in visited:
            names |= _names_used(value, visited)
    return names


def check_mac(find: Callable[[str], Any], rng: Random) -> str:
    """Attack the story's packet and then random ones, and look for a standard MAC."""
    make_tag = find("make_tag")
    is_authentic = find("is_authentic")
    untagged = find("Packet")("n1", "n2", 1, "250 to Bob")
    tag = make_tag(KEY, untagged)
    assert isinstance(tag, str), (
        f"`make_tag` must return a string, as `hexdigest()` does, not {type(tag).__name__}"
    )
    packet = replace(untagged, tag=tag)
    assert is_authentic(KEY, "n2", packet), (
        "n2 rejects a genuine packet. `is_authentic` must return True for it. Which of your tests "
        "fails? `me` is the receiver, and `packet.tag` was still empty when the sender called "
        "`make_tag`"
    )

    attacks = _attacks(packet, make_tag)
    for index, attack in enumerate(attacks):
        assert not is_authentic(KEY, attack.server, attack.packet), (
            f"Mallory {attack.action}, and {attack.server} accepts it. {attack.question}",
            _run_attack(index, find),
        )

    assert len(tag) >= MIN_TAG_LENGTH, (
        f"A tag of {len(tag)} characters is too short to be safe from guessing. Keep all of it"
    )
    assert STANDARD_MACS & _names_used(make_tag, set()), (
        "The check finds no standard MAC in `make_tag`. Home-made combinations of a key and a hash "
        "can be broken in subtle ways, such as by length extension. Use `hmac`"
    )

    forgery_count = len(attacks)
    for size in range(DRAWN_PACKETS):
        forgery_count += _check_drawn_packet(find, rng, size)
    _check_foreign_tag(find, rng)

    summary = (
        f"All {1 + DRAWN_PACKETS} genuine packets are accepted, and all {forgery_count:,} "
        "forgeries are rejected."
    )
    if "compare_digest" not in _names_used(is_authentic, set()):
        summary += (
            " In production, use `hmac.compare_digest`: the time that `==` takes can reveal a "
            "partly right guess."
        )
    return summary


def _one_handover(s: Scenario) -> None:
    """Payments overtake each other.

    The followers restart before the copies arrive, and then n2 becomes the leader.
    """
    for leader, amounts in (("n1", (10, 20, 20, 30, 40)), ("n2", (50, 60))):
        for amount in amounts:
            s.invoke(s.idle_client(), leader, "Order", payload=f"{amount} to Bob")
        s.wait(0.4)
        s.restart(*s.others(leader, "router"))
        s.wait(0.4)
        if leader == "n1":
            s.call("c1", leader, "Order", payload="leader n2")
            s.wait(0.7)


def _lead(s: Scenario, leader: str, payment_count: int) -> None:
    """A leader makes payments, of which one is withheld. Much later, its packets are replayed."""
    followers = s.others(leader, "router")
    withheld_payment = s.random.randrange(min(payment_count - 1, 10))
    for payment in range(payment_count):
        is_sent = s.sends("Packet", lambda packet: packet.sender == leader)
        order = s.invoke("c1", leader, "Order", payload=f"{s.random.randint(1, 5)}0 to Bob")
        packet = s.wait_until(is_sent, 1.0, expecting=f"{leader} sends a packet")
        if payment == withheld_payment:
            s.delay(packet, DECADE)
        s.wait_until(partial(getattr, order, "completed"), 1.0, expecting=f"{leader} replies")
        if s.random.random() < 0.1:
            s.restart(s.random.choice(followers))

    s.wait(1.0)
    s.pause(*s.nodes(), seconds=DECADE)
    s.wait(1.0)
    s.restart(s.random.choice(followers))
    for event in s.cluster.trace.select("send", node=leader):
        if event.peer == "router":
            s.cluster.send("router", event.data.receiver, event.data)
    s.wait(0.1)


def _many_handovers(s: Scenario, most_payments: int) -> None:
    """All servers lead in turn, and then the first two lead again."""
    second, third = s.others("n1", "router")
    for leader, successor in pairwise(("n1", second, third, "n1", second, third)):
        most = most_payments if leader == "n1" else min(most_payments, 12)
        _lead(s, leader, s.random.randint(most - 2, most))
        s.call("c1", leader, "Order", payload=f"leader {successor}")
        s.wait(0.7)


def _send_packet(s: Scenario, follower: str, number: int, payload: str) -> None:
    """Let n1 send a packet with this number, straight to a follower."""
    leader: Any = s.cluster.nodes["n1"]
    packet = s.message("Packet", sender="n1", receiver=follower, number=number, payload=payload)
    s.cluster.send("n1", follower, leader.protect(packet))


def _long_backlog(s: Scenario) -> None:
    """Many packets with ever higher numbers overtake a few others. Then old ones arrive again."""
    s.cluster.start()
    follower = s.others("n1", "router")[0]

    def pay(number: int) -> None:
        is_handled = s.changes("ledger", "rejected", among=[follower])
        _send_packet(s, follower, number, "10 to Bob")
        s.wait_until(is_handled, 1.0, may_time_out="the rule judges what the server does")

    drawn_numbers = s.random.sample(range(2, 20 * BACKLOG), BACKLOG + LATE_PACKETS)
    numbers = sorted(drawn_numbers[:BACKLOG])
    late_numbers = [1, *drawn_numbers[BACKLOG:]]
    for number in (*numbers, numbers[0] + NUMBER_GAP, *late_numbers):
        pay(number)
    s.restart(follower)  # at the very instant of the last execution
    s.wait(0.05)
    for number in (*late_numbers, *numbers[:3]):
        pay(number)


def _long_memory(s: Scenario) -> None:
    """Ask `is_new` directly, because so many packets would take seconds to simulate."""
    first_packet = s.message("Packet", sender="n1", receiver="n2", number=1, payload="10 to Bob")
    answers = []
    guarded: Any = s.cluster.programs["n2"]

    class Probe(guarded):
        def ask(self, number: int) -> None:
            answers.append(bool(self.is_new(self.protect(replace(first_packet, number=number)))))

    cluster = Cluster(nodes=dict(s.cluster.programs) | {"n2": Probe})
    cluster.run(0.1)
    probe: Any = cluster.nodes["n2"]
    for number in (*range(1, LONG_MEMORY + 1), 1):
        probe.ask(number)
    assert all(answers[:-1]), (
        f"`is_new` rejects packet {answers.index(False) + 1:,} from n1, which it has never seen"
    )
    assert not answers[-1], (
        f"after {LONG_MEMORY:,} packets from n1, `is_new` accepts packet 1 a second time"
    )


PLOTS = (
    _one_handover,
    partial(_many_handovers, most_payments=4),
    partial(_many_handovers, most_payments=55),
    _long_backlog,
    _long_memory,
)


def payments(s: Scenario) -> None:
    """Make payments, in the plot that the seed selects."""
    s.draw(plot=PLOTS)(s)


exactly_once = Rule("Exactly once", "A server executes each packet from its leader once.")


@exactly_once.on_receive("Packet")
def _find_wrong_execution(past: Past, step: Step) -> Violation | None:
    node = step.node
    packet = step.message
    if packet is None or node == "router" or step.interrupted:
        return None
    if packet["sender"] != step.before["leader"]:
        return None

    # When this server first executed each packet, by sender and number.
    executed_at: dict[tuple[str, int], float] = past.memory.setdefault(node, {})
    sender = packet["sender"]
    number = packet["number"]
    name = f"packet {number} from {sender}, “{packet['payload']}”"

    if "rejected" in step.changed:
        if (sender, number) in executed_at:
            return None
        hint = (
            "Why does `is_new` take it for a replay? Packets can overtake each other, two can have "
            "the same payload, and each sender counts for itself"
        )
        text = f"{node} rejects {name}, although it has never executed it"
        earlier_packets = [
            earlier
            for earlier in past.steps(node)[:-1]
            if earlier.message and earlier.message.kind == "Packet"
        ]
        evidence = [cite(step, f"{node} rejects {name}", attribute="rejected")]
        evidence += [cite(earlier, describe_step(earlier)) for earlier in earlier_packets[-1:]]
        return Violation(text, [node], hint, evidence=evidence)

    if (sender, number) not in executed_at:
        executed_at[sender, number] = step.time
        return None
    first_execution = next(
        earlier
        for earlier in past.steps(node, since=executed_at[sender, number])
        if earlier.message
        and (earlier.message["sender"], earlier.message["number"]) == (sender, number)
    )
    evidence = [
        cite(step, f"{node} executes {name}, again"),
        cite(first_execution, f"{node} executes {name}"),
        *past.cite_restart(node, after=first_execution),
    ]
    if past.boots(node, since=executed_at[sender, number]):
        hint = "What survives a restart? And do you keep all of it, for ever?"
        return Violation(
            f"{node} executes {name}, again after a restart", [node], hint, evidence=evidence
        )
    hint = (
        "Does `is_new` remember all packets that it has accepted, also old ones? `self.disk` "
        "returns copies: assign them back"
    )
    return Violation(f"{node} executes {name}, a second time", [node], hint, evidence=evidence)


def report_rejections(trace: Trace) -> str:
    rejections = [
        step for step in Past.of(trace).steps() if step.message and "rejected" in step.changed
    ]
    return (
        "Every payment was executed once, despite reordering, restarts and new leaders. In the "
        f"first run, {len(rejections)} copies were rejected."
    )


ROLES = dict.fromkeys(("n1", "n2", "n3"), "Guarded") | {"router": "Repeater"}
STEPS = (
    StepCheck(
        "authenticate",
        ("make_tag", "is_authentic"),
        Seeded(check_mac),
        repairs=Repair(
            "rob the bank", replaces={"Server": "Authenticating"}, outcome=describe_victim
        ),
    ),
    StepCheck(
        "reject replays",
        ("Guarded",),
        Part(
            "reject replays",
            "Each packet is executed once",
            points=1,
            scenario=payments,
            rules=(exactly_once,),
            roles=ROLES,
        ),
        report_rejections,
        seeds=range(len(PLOTS)),
        shrinking=0,
        repairs=Repair(
            "overpay Bob", replaces={"Authenticating": "Guarded"}, outcome=describe_victim
        ),
    ),
)
