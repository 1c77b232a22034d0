"""The challenges of the unit on quorums: three ways to send Bob to the old gate."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from labkit import Cluster
from labkit.authoring import (
    Attempt,
    Challenge,
    Goal,
    Highlight,
    Loss,
    Parameter,
    messages_in_flight,
)
from labkit.view.director import Focus, Label, NarratedStep, SendRecord, Tag
from notebooks.support.quorums import airport, animations
from notebooks.support.quorums.airport import LATENCY, START, Find
from notebooks.support.quorums.animations import NEW_GATE, OLD_GATE, SERVERS

SPEED = 0.6  # a message is on the screen for about two seconds
DELAY = 8 * LATENCY  # outlasts a write or a read, the shout, and Bob's read
HORIZON = 5 * DELAY  # lets a message that was delayed several times arrive
READS = {"ann": "first read", "bob": "then read"}


def first_reply(find: Find) -> Cluster:
    """Return an airport whose phones believe the first reply."""
    return airport.announcement(find, find("Phone"), find("Server"))


def write_back(has_disks: bool, find: Find) -> Cluster:
    """Return an airport with the learner's honest phones."""
    server = find("Server")
    if has_disks:
        server = airport.durable(server, find("Gate"))
    return airport.announcement(find, find("LinearizablePhone"), airport.noting_restarts(server))


def _gate_at(cluster: Cluster, node: str) -> int | None:
    return getattr(cluster.nodes[node], "gate", None) if cluster.up(node) else None


def _describe_read(cluster: Cluster, phone: str) -> str:
    if _gate_at(cluster, phone) is None:
        return f"{phone.title()} is still waiting. A missing answer is not a wrong one."
    return animations.describe_read(phone, vars(cluster.nodes[phone]))


def _bob_has_a_gate(cluster: Cluster) -> bool:
    return _gate_at(cluster, "bob") is not None


def _why_not_forgotten(cluster: Cluster, server: str, reply_seq: int) -> str:
    """Return a clause about the server that sent Bob the new gate, in the event `reply_seq`."""
    crashes = [event.seq for event in cluster.trace.select("crash", node=server)]
    if not crashes:
        return "and one such reply is enough"
    earlier_crashes = [seq for seq in crashes if seq < reply_seq]
    if not earlier_crashes:
        return "which had replied before it went down"
    arrivals = cluster.trace.select("deliver", node=server)
    if any(event.peer == "dora" and earlier_crashes[-1] < event.seq for event in arrivals):
        return "which restarted before Dora's write arrived, and so had nothing to forget"
    return "which found it on its disk after the restart"


def _explain_bobs_quorum(cluster: Cluster) -> str:
    """Describe Bob's read, and name the first server that told him of the new gate."""
    reason = _describe_read(cluster, "bob")
    if _gate_at(cluster, "bob") != NEW_GATE:
        return reason
    sends = {event.id: event for event in cluster.trace.select("send")}
    for arrival in cluster.trace.select("deliver", node="bob"):
        reply = sends[arrival.id]
        if arrival.peer in SERVERS and reply.data.number == NEW_GATE:
            why = _why_not_forgotten(cluster, arrival.peer, reply.seq)
            return f"{reason} It got that from {arrival.peer}, {why}."
    return reason


def describe_reads(cluster: Cluster) -> str:
    if "ann" not in cluster.ids:
        return _explain_bobs_quorum(cluster)
    if _gate_at(cluster, "ann") != NEW_GATE:
        return _describe_read(cluster, "ann")
    return f"Ann saw gate {NEW_GATE}. {_explain_bobs_quorum(cluster)}"


def _prompt(cluster: Cluster) -> str | None:
    """Describe the latest phase, from its start until the first of its messages arrives."""
    sends = list(cluster.trace.select("send"))
    if not sends or sends[-1].node in SERVERS or not messages_in_flight(cluster):
        return None
    name = str(sends[-1].node).title()
    if type(sends[-1].data).__name__ == "Read":
        return f"{name}'s phone asks all five servers."
    if sends[-1].peer in SERVERS and name != "Bob":  # Nobody reads after his write-back.
        return f"{name}'s phone writes to all five servers."
    return None


def _describe_links(cluster: Cluster) -> str:
    bobs_order = "Bob's fastest link is to n1, then n2, and so on."
    return f"{bobs_order} Ann's is to n5." if "ann" in cluster.ids else bobs_order


def _delay(attempt: Attempt, phone: str, *servers: str) -> None:
    for message in attempt.in_flight():
        if message.sender == phone and message.receiver in servers:
            attempt.delay(message, DELAY)


def _watch(node: str, state: Mapping[str, Any]) -> Label:
    """Label the servers with their gates, and the phones with what they did, in that order."""
    write = state.get("phases", {}).get("write")
    if node == "dora" and write and len(write["heard"]) == write["needed"]:
        return f"first wrote gate {NEW_GATE}", animations.gate_tint(NEW_GATE)
    if node in READS and "gate" in state:
        return f"{READS[node]} gate {state['gate']}", animations.gate_tint(state["gate"])
    if state.get("has_restarted"):
        return f"restarted: gate {state['gate']}", animations.gate_tint(state["gate"])
    return animations.gate_label(node, state)


def _highlight_bob(cluster: Cluster) -> list[Highlight]:
    return [Highlight("bob")]


def _tag(flight: SendRecord) -> Tag:
    return animations.tag_gate(flight) or Tag("look!" if flight.name == "Shout" else "read")


def _focus(title: str) -> Focus:
    return Focus(
        title=title,
        columns=animations.COLUMNS,
        pictograms=animations.PICTOGRAMS,
        watch=_watch,
        draw=animations.draw_quorums,
        messages=_tag,
        says={"gate": animations.caption_gate, "link": ""},
    )


# --- a read that misses a write


def _quorum(cluster: Cluster, phone: str, phase: str) -> set[str]:
    """Return the servers that a phone has counted. A learner's phone may not record them."""
    phases = getattr(cluster.nodes[phone], "phases", {})
    return set(phases[phase]["heard"]) if phase in phases else set()


def bob_is_misled(cluster: Cluster) -> str | None:
    if _gate_at(cluster, "bob") != OLD_GATE:
        return None
    verdict = f"Dora's write was complete. But {_describe_read(cluster, 'bob')}"
    written = _quorum(cluster, "dora", "write")
    read = _quorum(cluster, "bob", "read")
    shared = written & read
    if written and read and not shared:
        return f"{verdict} He has heard from none of the servers that she waited for."
    for crash in cluster.trace.select("crash"):
        if crash.node in shared and _gate_at(cluster, crash.node) == OLD_GATE:
            return f"{verdict} {crash.node} was in both quorums, but a restart made it forget."
    return verdict


def _why_not_misled(cluster: Cluster) -> Loss:
    reason = _describe_read(cluster, "bob")
    if _bob_has_a_gate(cluster):
        reason += " Dora's write got there before his question."
    if any(event.time > DELAY for event in cluster.trace.select("send", node="dora")):
        reason += " She waits for three servers, so you delayed her announcement too."
    return Loss(reason, rewind_to=START)


def _watch_the_write(attempt: Attempt) -> None:
    attempt.next_turn()
    attempt.run(START)


def _keep_the_write_from_n1(attempt: Attempt) -> None:
    attempt.say("n1 answers Bob first, and Dora does not need it. Delay her write to n1.")
    _delay(attempt, "dora", "n1")
    attempt.finish()


# --- a new-old inversion


def went_back(cluster: Cluster) -> str | None:
    if (_gate_at(cluster, "ann"), _gate_at(cluster, "bob")) != (NEW_GATE, OLD_GATE):
        return None
    verdict = f"Ann saw gate 40 first. But {_describe_read(cluster, 'bob')}"
    informed_count = sum(_gate_at(cluster, id) == NEW_GATE for id in animations.SERVERS)
    if 2 * informed_count > len(animations.SERVERS):
        return verdict  # A learner's phone may write back, and still read too few servers.
    return f"{verdict} Her read did not leave gate 40 on a majority."


def _cannot_go_back(cluster: Cluster) -> bool:
    return _gate_at(cluster, "ann") == OLD_GATE or _bob_has_a_gate(cluster)


def _why_not_back(cluster: Cluster) -> Loss:
    if _gate_at(cluster, "ann") != NEW_GATE:
        return Loss(f"{_describe_read(cluster, 'ann')} She must see 40 first.", rewind_to=START)
    bobs_sends = (event.time for event in cluster.trace.select("send", node="bob"))
    return Loss(_explain_bobs_quorum(cluster), rewind_to=next(bobs_sends, START))


def _show_n1_only_to_ann(attempt: Attempt) -> None:
    attempt.say("Delay two of Ann's questions, so that n1 is among the first three to reply.")
    _delay(attempt, "ann", "n4", "n5")
    attempt.next_turn()
    attempt.say("Keep n1 out of Bob's quorum.")
    _delay(attempt, "bob", "n1")
    attempt.finish()


# --- a server that forgets


def _caption_gate(step: NarratedStep) -> str | None:
    """Pass over Bob's write-back, which comes too late to change what he sees."""
    return None if step.sender == "bob" else animations.caption_gate(step)


def _caption_restart(step: NarratedStep) -> str | None:
    is_first_boot = step.data <= 1
    return None if is_first_boot else f"{step.node} crashes, and restarts at once."


def _caption_reply(step: NarratedStep) -> str | None:
    """Name each reply that counts towards Bob's read quorum."""
    before = step.before.get("phases", {}).get("read")
    after = step.changed.get("phases", {}).get("read")
    if after is None or after == before:
        return None
    return f"{step.sender} tells Bob's phone gate {step.message['number']}."


def _highlight_forgetting(cluster: Cluster) -> list[Highlight]:
    """Mark Bob, and the restarted server if it lacks the new gate."""
    restarted = [str(crash.node) for crash in cluster.trace.select("crash")]
    forgetful = [id for id in restarted if _gate_at(cluster, id) == OLD_GATE]
    return [Highlight(id) for id in ("bob", *forgetful)]


def _why_remembered(cluster: Cluster) -> Loss:
    return Loss(_explain_bobs_quorum(cluster), rewind_to=START)


def _restart_the_overlap(attempt: Attempt) -> None:
    attempt.say("Let only three servers get the new gate.")
    _delay(attempt, "dora", "n1", "n2")
    attempt.next_turn()
    attempt.say("Bob's quorum will share only n3 with Dora's. Restart it.")
    attempt.restart("n3")
    attempt.finish()


CHALLENGES = (
    Challenge(
        name="the wrong gate",
        cluster=first_reply,
        goals=(
            Goal(
                "Make Bob's phone show gate 12 after Dora has announced gate 40.",
                reached=bob_is_misled,
                hint="Watch which server answers Bob first. Does Dora have to wait for that one?",
                solution=_keep_the_write_from_n1,
                highlights=_highlight_bob,
                turn=_prompt,
                is_lost=_bob_has_a_gate,
                why_lost=_why_not_misled,
            ),
        ),
        controls=("delay",),
        focus=_focus("Can you send Bob to the wrong gate?"),
        status=_describe_links,
        speed=SPEED,
        horizon=HORIZON,
        delay=DELAY,
        preview=_watch_the_write,
    ),
    Challenge(
        name="back to gate 12",
        cluster=airport.incomplete_write,
        goals=(
            Goal(
                "Make Ann's phone show gate 40, and then Bob's show gate 12.",
                reached=went_back,
                hint="Get n1 into the first three replies to Ann, and keep it out of Bob's.",
                solution=_show_n1_only_to_ann,
                highlights=_highlight_bob,
                turn=_prompt,
                is_lost=_cannot_go_back,
                why_lost=_why_not_back,
            ),
        ),
        controls=("delay",),
        focus=_focus("Can a later read return an older gate?"),
        status=_describe_links,
        speed=SPEED,
        horizon=HORIZON,
        delay=DELAY,
    ),
    Challenge(
        name="a server that forgets",
        cluster=write_back,
        goals=(
            Goal(
                "Make Bob's honest phone show gate 12. You may restart one server.",
                reached=bob_is_misled,
                hint="Two quorums may share just one server. What does it know after a restart?",
                solution=_restart_the_overlap,
                highlights=_highlight_forgetting,
                settings={"has_disks": False},
                spares=("dora", "bob"),
                budget={"restart": 1},
                turn=_prompt,
                is_lost=_bob_has_a_gate,
                why_lost=_why_remembered,
            ),
            Goal(
                "Now try it when each server saves the gate before it replies.",
                reached=bob_is_misled,
                hint="Count the disks that have gate 40 when Dora announces it.",
                solution=_restart_the_overlap,
                impossible=(
                    "When Dora announces gate 40, it is on three disks, and every later quorum "
                    "includes one of them. You can keep Bob waiting, but you cannot mislead him."
                ),
                settings={"has_disks": True},
                spares=("dora", "bob"),
                budget={"restart": 1},
                turn=_prompt,
                is_lost=_bob_has_a_gate,
                why_lost=_why_remembered,
            ),
        ),
        controls=("delay", "restart"),
        parameters=(Parameter("has_disks", "Disks", values=(False, True), default=False),),
        focus=replace(
            _focus("Is one shared server enough?"),
            says={
                "gate": _caption_gate,
                "Gate": _caption_reply,
                "link": "",
                "crash": "",
                "start": _caption_restart,
            },
        ),
        status=_describe_links,
        speed=SPEED,
        horizon=HORIZON,
        delay=DELAY,
    ),
)
