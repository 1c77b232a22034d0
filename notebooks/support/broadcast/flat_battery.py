"""The opening of the unit "Broadcast protocols": a phone that dies in the middle of a broadcast."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from labkit import Cluster, Message
from labkit.authoring import Attempt, Challenge, Goal, Highlight, Loss
from labkit.view.director import Focus, Label, join_names

from .animations import PICTOGRAMS, TINTS, caption_first_delivery, tag_post

FRIENDS = ("ann", "bob", "cleo", "dan")
TEXT = "Come at 7"
# The chat runs in real time. Each copy is still in flight when the next one leaves.
SENDING_TIME = 1.2
LATENCY = 2.0


def group_chat(find: Callable[[str], Any]) -> Cluster:
    """Return four of the notebook's phones, just after Ann has typed her post."""
    typed_text = find("Typed")(text=TEXT)

    class Unhurried(find("Phone")):  # type: ignore[misc]
        """Takes time for each send, so that a person can crash it between two."""

        send: Callable[[str, Message], None]

        def start(self) -> None:
            self.unsent = 0
            # The engine binds `send` to each node, so a subclass cannot override it.
            self._send_at_once = self.send
            self.send = self.enqueue
            super().start()
            if self.id == "ann":
                self.typed(typed_text, "Ann")

        def broadcast(self, msg: Message) -> None:
            for peer in self.peers:
                self.enqueue(peer, msg)

        def enqueue(self, to: str, msg: Message) -> None:
            self.unsent += 1
            self.after(self.unsent * SENDING_TIME, self.transmit, to, msg)

        def transmit(self, to: str, msg: Message) -> None:
            self.unsent -= 1
            self._send_at_once(to, msg)

    cluster = Cluster(nodes=dict.fromkeys(FRIENDS, Unhurried), latency=LATENCY)
    cluster.start()
    return cluster


def _readers(cluster: Cluster) -> list[str]:
    return [id.title() for id, phone in cluster.nodes.items() if phone.shown]


def _left_out(cluster: Cluster) -> list[str]:
    return [id.title() for id, phone in cluster.nodes.items() if not phone.shown]


def only_some_know(cluster: Cluster) -> str | None:
    if not (_readers(cluster) and _left_out(cluster) and cluster.is_idle):
        return None
    return (
        f"{join_names(_readers(cluster))} will come at 7, and {join_names(_left_out(cluster))} "
        "will not. Even a perfect network cannot deliver a copy that was never sent."
    )


def _highlight_left_out(cluster: Cluster) -> list[Highlight]:
    return [Highlight(id) for id, phone in cluster.nodes.items() if not phone.shown]


def _prompt(cluster: Cluster) -> str | None:
    backlogs = [
        f"{phone.unsent} on {id.title()}'s phone"
        for id, phone in cluster.nodes.items()
        if phone.unsent
    ]
    if not backlogs:
        return None
    return f"Copies still to send: {join_names(backlogs)}."


def _all_know(cluster: Cluster) -> bool:
    return any(cluster.trace.select("deliver")) and not _left_out(cluster)


def _why_lost(cluster: Cluster) -> Loss:
    if not _readers(cluster):
        reason = "No running phone shows the post, so there is nothing to disagree about."
    elif _left_out(cluster):
        reason = "The phones are not done yet, so the post may still arrive."
    else:
        reason = "Every running phone shows the post. A copy that is sent to one always arrives."
    return Loss(reason, rewind_to=0.0)


def describe_chat(cluster: Cluster) -> str:
    if not _readers(cluster) or _left_out(cluster):
        return _why_lost(cluster).reason
    sentences = ["Every running phone shows the post."]
    for id in cluster.nodes:
        arrival = next(cluster.trace.select("deliver", node=id), None)
        if arrival is not None and id != "ann":
            sentences.append(f"{id.title()} first heard from {str(arrival.peer).title()}.")
    return " ".join(sentences)


def _watch(node: str, state: Mapping[str, Any]) -> Label:
    return (TEXT, TINTS[TEXT]) if state["shown"] else ("no post", None)


def _crash_the_author(attempt: Attempt) -> None:
    attempt.next_turn()
    attempt.say("Only Bob's copy has left. Now Ann's battery dies.")
    attempt.crash("ann")
    attempt.finish()


FLAT_BATTERY = Challenge(
    name="the flat battery",
    cluster=group_chat,
    goals=(
        Goal(
            "Make one running phone show Ann's post, while another never does.",
            reached=only_some_know,
            hint="Ann's phone sends one copy at a time. Who sends the others if it cannot?",
            solution=_crash_the_author,
            highlights=_highlight_left_out,
            turn=_prompt,
            is_lost=_all_know,
            why_lost=_why_lost,
        ),
    ),
    controls=("crash",),
    focus=Focus(
        title="Does a post always reach everybody?",
        columns=("ann", "bob cleo dan"),
        pictograms=PICTOGRAMS,
        watch=_watch,
        draw=lambda node, state: [],
        messages=tag_post,
        says={"shown": caption_first_delivery},
    ),
    speed=1.0,
    preview=lambda attempt: attempt.run(3 * SENDING_TIME + LATENCY / 2),
)
