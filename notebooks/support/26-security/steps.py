"""The tasks of the unit on security: a MAC for packets, and replay protection."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Iterator
from typing import Any

from msgspec.structs import replace

from labkit import Trace
from labkit.authoring import Finding, Part, Past, Rule, Scenario, Step, StepCheck, scenario

KEY = b"the key of the bank's servers"
OTHER_KEY = b"a key that Mallory has chosen"
SHORTEST = 22  # characters of a tag: 128 bits in Base64
STANDARD_MACS = {"hmac", "HMAC", "blake2b", "blake2s", "CMAC"}


def _attacks(packet: Any, tag: Callable[[bytes, Any], str]) -> Iterator[tuple[str, str, Any, str]]:
    """What Mallory does with a genuine packet for n2, as (her action, who gets it, the packet, a
    question).
    """
    loot = replace(packet, payload="9000 to Mallory")
    covered = "Does the tag cover that field?"
    yield (
        "removes the tag",
        "n2",
        replace(packet, tag=""),
        "Do you compare it with the correct one?",
    )
    yield "shortens the tag", "n2", replace(packet, tag=packet.tag[:1]), "Do you compare all of it?"
    yield "changes the payload", "n2", loot, covered
    yield "changes the sender to n3", "n2", replace(packet, sender="n3"), covered
    yield "changes the number to 2", "n2", replace(packet, number=2), covered
    yield (
        "delivers n2's packet to n3, unchanged",
        "n3",
        packet,
        "Do you check that it is addressed to `me`?",
    )
    yield "changes the receiver to n3", "n3", replace(packet, receiver="n3"), covered
    shifted = replace(packet, number=12, payload="50 to Bob")
    action = "turns packet 1, “250 to Bob”, into packet 12, “50 to Bob”"
    yield action, "n2", shifted, "Do your bytes show where one field ends and the next begins?"
    forged = replace(loot, tag=tag(OTHER_KEY, replace(loot, tag="")))
    yield (
        "runs your `make_tag` with a key of her own",
        "n2",
        forged,
        "Does the tag depend on the parameter `key`?",
    )


def _names(function: Any, seen: set[Any]) -> set[str]:
    """The names that a function and the notebook's functions below it use, with the modules that
    they come from.
    """
    seen.add(function)
    names = set(function.__code__.co_names)
    for value in [function.__globals__.get(name) for name in names]:
        names |= {getattr(value, "__module__", ""), getattr(value, "__name__", "")}
        if (
            inspect.isfunction(value)
            and value.__globals__ is function.__globals__
            and value not in seen
        ):
            names |= _names(value, seen)
    return names


def authenticate(find: Callable[[str], Any]) -> str:
    make_tag = find("make_tag")
    is_authentic = find("is_authentic")
    blank = find("Packet")("n1", "n2", 1, "250 to Bob")
    tag = make_tag(KEY, blank)
    assert isinstance(tag, str), (
        f"`make_tag` must return a string, as `hexdigest()` does, not {type(tag).__name__}"
    )
    packet = replace(blank, tag=tag)
    attempts = 0
    assert is_authentic(KEY, "n2", packet), (
        "n2 rejects a genuine packet. `is_authentic` must return True for it. The sender "
        "computes the tag before it fills in `packet.tag`, so the tag cannot cover that field"
    )
    for action, server, forged, question in _attacks(packet, make_tag):
        attempts += 1
        assert not is_authentic(KEY, server, forged), (
            f"Mallory {action}, and {server} accepts it. {question}"
        )
    assert len(tag) >= SHORTEST, (
        f"A tag of {len(tag)} characters is too short to be safe from guessing. Keep all of it"
    )
    assert STANDARD_MACS & _names(make_tag, set()), (
        "This tag is not computed by a standard MAC. Home-made combinations of a key and a hash "
        "can be broken in subtle ways, such as by length extension. Use `hmac`"
    )
    said = f"The genuine packet is accepted, and all {attempts} forgeries are rejected."
    if "compare_digest" not in _names(is_authentic, set()):
        said += (
            " In production, use `hmac.compare_digest`: the time that `==` takes can reveal a "
            "partly right guess."
        )
    return said


@scenario
def payments(s: Scenario) -> None:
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


exactly_once = Rule("Exactly once", "A server executes each packet from its leader once.")


@exactly_once.on_receive("Packet")
def _once(past: Past, step: Step) -> Finding | None:
    node = step.node
    packet = step.message
    if (
        packet is None
        or node == "router"
        or step.interrupted
        or packet["sender"] != step.before["leader"]
    ):
        return None
    seen: dict[tuple[str, int], float] = past.memory.setdefault(node, {})
    sender, number = identity = packet["sender"], packet["number"]
    named = f"packet {number} from {sender}, “{packet['payload']}”"
    accepted = "rejected" not in step.changed
    if identity in seen:
        if accepted and past.boots(node, since=seen[identity]):
            return Finding(
                f"{node} executes {named}, again after a restart",
                [node],
                "What survives a restart?",
            )
        hint = (
            "Does `is_fresh` remember the packets that it has accepted? `self.disk` returns "
            "copies: assign them back"
        )
        return (
            Finding(f"{node} executes {named}, a second time", [node], hint) if accepted else None
        )
    if accepted:
        seen[identity] = step.time
        return None
    if any(other == sender and later > number for other, later in seen):
        hint = (
            "It was overtaken by a packet with a higher number. Is a late packet always a replay?"
        )
    elif any(other != sender and earlier >= number for other, earlier in seen):
        hint = (
            f"{node} has seen such numbers from the previous leader. Each sender counts for itself"
        )
    else:
        hint = "Which fields identify a packet? `is_fresh` must return True the first time"
    return Finding(f"{node} rejects {named}, although it has never executed it", [node], hint)


def rejected_copies(trace: Trace) -> str:
    rejections = [
        step for step in Past.of(trace).steps() if step.message and "rejected" in step.changed
    ]
    return (
        f"Every payment was executed once, despite reordering and restarts, and {len(rejections)} "
        "copies were rejected."
    )


ROLES = dict.fromkeys(("n1", "n2", "n3"), "Guarded") | {"router": "Repeater"}
STEPS = (
    StepCheck("authenticate", ("make_tag", "is_authentic"), authenticate),
    StepCheck(
        "reject replays",
        ("Guarded",),
        Part(
            "reject replays",
            "Each packet is executed once",
            1,
            payments,
            (exactly_once,),
            roles=ROLES,
        ),
        rejected_copies,
        shrinking=0,
    ),
)
