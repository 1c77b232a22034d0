"""The challenges of the unit on security: the learner is Mallory, who controls the router."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from msgspec.structs import replace

from labkit import Cluster
from labkit.authoring import Action, Attempt, Challenge, Goal, Highlight, Loss, Move
from labkit.view.director import Element, Focus, Label, Records, join_names

from .animations import COLUMNS, PICTOGRAMS, SERVERS, caption_packet, draw_ledger, tag_packet, total

Find = Callable[[str], Any]

LATENCY = 1.0  # a second on screen
VICTIM = "n2"
AMOUNT = 250
THEFT = "9000 to Mallory"
FORGED_THEFT = f"forged: {THEFT}"
COUP = "leader mallory"
PACKETS = 2  # in one attempt: with more, pressing every button would win


def _bank(find: Find, server: str) -> Cluster:
    """Return the bank at the moment when its leader sends out Ann's payment."""
    nodes = {id: find(server) for id in SERVERS} | {"router": find("Router")}
    cluster = Cluster(nodes=nodes, latency=LATENCY)
    cluster.client("Ann").invoke("n1", find("Order")(f"{AMOUNT} to Bob"), timeout=None)
    cluster.run(LATENCY)
    return cluster


def _packets_for_victim(cluster: Cluster) -> list[Any]:
    """Return the packets that the router has sent to the victim. The first one is genuine."""
    sends = cluster.trace.select("send", node="router")
    return [event.data for event in sends if event.peer == VICTIM]


def _packets_left(cluster: Cluster) -> int:
    return PACKETS - len(_packets_for_victim(cluster)[1:])


def _can_send(cluster: Cluster) -> bool:
    has_genuine_packet = bool(_packets_for_victim(cluster))
    return cluster.is_idle and has_genuine_packet and _packets_left(cluster) > 0


def _is_out_of_packets(cluster: Cluster) -> bool:
    return cluster.is_idle and _packets_left(cluster) == 0


def _send_button(label: str, text: str | None = None, **changes: Any) -> Action:
    """Return a button that sends the victim the genuine packet, with these fields changed."""

    def send(cluster: Cluster) -> None:
        genuine_packet = _packets_for_victim(cluster)[0]
        cluster.send("router", VICTIM, replace(genuine_packet, **changes))

    return Action(label, send, enabled=_can_send, at="router", text=text)


def _ask_for_packet(cluster: Cluster) -> str | None:
    if not _can_send(cluster):
        return None
    if _packets_left(cluster) == PACKETS:
        return f"Ann's payment has passed your router. You may send {VICTIM} two packets."
    if any(event.data.get("rejected") for event in cluster.trace.select("state", node=VICTIM)):
        return f"{VICTIM} has rejected a packet. You have one left."
    return "You have one packet left."


def describe_victim(cluster: Cluster) -> str:
    victim = cluster.nodes[VICTIM]
    # The victim's own count of rejections does not survive a restart.
    changes = cluster.trace.select("state", node=VICTIM)
    rejection_count = sum(bool(event.data.get("rejected")) for event in changes)
    noun = "packet" if rejection_count == 1 else "packets"
    payments = join_names(victim.ledger) if victim.ledger else "nothing"
    return (
        f"{VICTIM} has rejected {rejection_count} {noun}. "
        f"It obeys {victim.leader}, and has paid {payments}."
    )


def _label(node: str, state: Mapping[str, Any]) -> Label:
    if node == "router":
        return "you", "violet"
    if node not in SERVERS:
        return "", None
    leader = state["leader"]
    if leader == node:
        return "leader", "blue"
    return f"obeys {leader}", None if leader in SERVERS else "red"


FOCUS = Focus(
    columns=COLUMNS,
    pictograms=PICTOGRAMS,
    watch=_label,
    draw=draw_ledger,
    messages=tag_packet,
    says={"Packet": caption_packet},
)


# --- Forging packets


def is_robbed(cluster: Cluster) -> str | None:
    if not cluster.up(VICTIM):
        return None
    victim = cluster.nodes[VICTIM]
    if victim.leader == "mallory" and THEFT in victim.ledger:
        return (
            f"{VICTIM} has paid Mallory 9000, and now obeys her instead of n1. She needed no key."
        )
    return None


def _explain_failed_robbery(cluster: Cluster, moves: Sequence[Move]) -> Loss:
    victim = cluster.nodes[VICTIM]
    arrivals = [
        event for event in cluster.trace.select("deliver", node=VICTIM) if event.peer == "router"
    ]
    forgeries = _packets_for_victim(cluster)[1:]
    for move, packet, arrival in zip(moves, forgeries, arrivals[1:], strict=True):
        before = cluster.trace.at(move.time).state[VICTIM]
        after = cluster.trace.at(arrival.time).state[VICTIM]
        if after["rejected"] > before["rejected"]:
            reason = f"{VICTIM} rejected “{packet.payload}” in the name of {packet.sender}"
            if packet.sender != before["leader"]:
                reason += f", because its leader was {before['leader']}"
            return Loss(f"{reason}.", rewind_to=move.time)
    if THEFT in victim.ledger:
        return Loss(f"{VICTIM} has paid you, but it still obeys {victim.leader}.")
    return Loss(f"{VICTIM} obeys {victim.leader}, but has paid you nothing.")


def _take_over_and_steal(attempt: Attempt) -> None:
    attempt.next_turn()
    attempt.say("In the name of n1, tell n2 that you are the new leader.")
    attempt.press(f"As n1: {COUP}")
    attempt.next_turn()
    attempt.say("Then order the payment in your own name.")
    attempt.press(f"As mallory: {THEFT}")
    attempt.finish()


def _draw_with_forgery(node: str, state: Mapping[str, Any]) -> list[Element]:
    ledger = [FORGED_THEFT if entry == THEFT else entry for entry in state.get("ledger", [])]
    return draw_ledger(node, {**state, "ledger": ledger})


ROB_THE_BANK = Challenge(
    name="rob the bank",
    cluster=lambda find: _bank(find, "Server"),
    goals=(
        Goal(
            f"With two packets, make {VICTIM} pay you 9000 and accept you as its leader.",
            reached=is_robbed,
            highlights=lambda cluster: [Highlight(VICTIM, FORGED_THEFT)],
            hint=f"Whom does {VICTIM} obey before your first packet, and whom after it?",
            solution=_take_over_and_steal,
            turn=_ask_for_packet,
            is_lost=_is_out_of_packets,
            why_lost=_explain_failed_robbery,
        ),
    ),
    actions=tuple(
        _send_button(f"As {sender}: {payload}", sender=sender, payload=payload)
        for sender in ("mallory", "n1")
        for payload in (COUP, THEFT)
    ),
    focus=dataclasses.replace(
        FOCUS, title="What can you do with a router, and no password?", draw=_draw_with_forgery
    ),
    speed=1.0,
    preview=Attempt.next_turn,
)


# --- Repeating packets

REPEAT = "Send it unchanged"
RESTART = f"Restart {VICTIM}"


def is_overpaid(cluster: Cluster) -> str | None:
    if not cluster.up(VICTIM):
        return None
    paid = total(cluster.nodes[VICTIM].ledger)
    if paid > AMOUNT:
        return f"Ann ordered {AMOUNT}, and {VICTIM} has paid Bob {paid}. Mallory needed no key."
    return None


def _highlight_last_payment(cluster: Cluster) -> list[Highlight]:
    *earlier, payment = cluster.nodes[VICTIM].ledger
    return [Highlight(VICTIM, f"{payment} again" if payment in earlier else payment)]


def _is_bank_broken(cluster: Cluster) -> bool:
    """Return whether the learner's tags have crashed the victim, or stopped Ann's own payment."""
    return not cluster.up(VICTIM) or (cluster.is_idle and not cluster.nodes[VICTIM].ledger)


def _explain_rejections(cluster: Cluster) -> str:
    if _is_bank_broken(cluster):
        return (
            "The bank does not work with your make_tag and is_authentic. Pass the check of the "
            "task above, and then run this cell again."
        )
    genuine_packet, *attacks = _packets_for_victim(cluster)
    if genuine_packet in attacks:
        return f"{VICTIM} rejected both packets, even an exact copy with a valid tag."
    return f"{VICTIM} rejected both packets. In each you changed a field, so the tag did not fit."


def _repeat_the_payment(attempt: Attempt) -> None:
    attempt.next_turn()
    attempt.say("You cannot make a tag, so send your copy again, with its valid tag.")
    attempt.press(REPEAT)
    attempt.finish()


def _draw_with_copy(node: str, state: Mapping[str, Any]) -> list[Element]:
    if node != "router":
        return draw_ledger(node, state)
    return [Records([f"no. 1: {AMOUNT} to Bob, with its tag"], title="your copy", capacity=1)]


OVERPAY_BOB = Challenge(
    name="overpay Bob",
    cluster=lambda find: _bank(find, "Authenticating"),
    goals=(
        Goal(
            f"You keep a copy of Ann's payment. Use it to make {VICTIM} pay Bob over {AMOUNT}.",
            reached=is_overpaid,
            highlights=_highlight_last_payment,
            hint="For which packet do you know the right tag?",
            solution=_repeat_the_payment,
            turn=_ask_for_packet,
            is_lost=lambda cluster: _is_bank_broken(cluster) or _is_out_of_packets(cluster),
            why_lost=_explain_rejections,
        ),
    ),
    actions=(
        _send_button("Send it with 950", "Send with 950", payload="950 to Bob"),
        _send_button("Send it as number 2", "Send as no. 2", number=2),
        _send_button(REPEAT, "Send as it is"),
        Action(
            RESTART,
            lambda cluster: cluster.restart(VICTIM),
            enabled=_can_send,
            at=VICTIM,
            text="Restart",
        ),
    ),
    focus=dataclasses.replace(FOCUS, title="Is a valid tag enough?", draw=_draw_with_copy),
    speed=1.0,
)

CHALLENGES = (ROB_THE_BANK, OVERPAY_BOB)
