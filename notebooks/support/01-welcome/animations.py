"""The animations of the unit "Welcome". Each is named after the cell that shows it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster, Message, Node, on
from labkit.view import Replay
from labkit.view.director import Label, Step, join_names


class Rumour(Message):
    text: str


class Villager(Node):
    """The program that the unit presents after its first animation."""

    def start(self) -> None:
        self.heard = False
        if self.id == "n1":
            self.after(0.1, self.tell)

    def tell(self) -> None:
        self.heard = True
        self.broadcast(Rumour(text="snow is coming"))

    @on(Rumour)
    def listen(self, msg: Rumour, sender: str) -> None:
        if not self.heard:
            self.tell()


def rumour(loss: float, seed: int = 1) -> Replay:
    """Five villagers spread a rumour over a network that loses a message with probability `loss`."""
    village = Cluster(Villager, size=5, seed=seed)
    village.link(loss=loss)
    village.run(until=lambda village: not village.loop.heap and village.started, limit=1.0)
    village.run(0.02)

    def lost(step: Step) -> str | None:
        state = village.trace.at(step.time).state
        missed = [flight.receiver for flight in step.sent if not state[flight.receiver]["heard"]]
        messages = "message to {} is" if len(missed) == 1 else "messages to {} are"
        return f"{step.node}'s {messages.format(join_names(missed))} lost." if missed else None

    return Replay(village, layout="minimal", start=0.095, **_story({"drop": lost}))


def village(cluster: Cluster) -> None:
    """The live view of a village, in which the learner injects faults."""
    cluster.view(**_story({"drop": "{sender}'s message does not reach {receiver}."}))


def _story(losses: dict[str, Any]) -> dict[str, Any]:
    def watch(node: str, state: Mapping[str, Any]) -> Label:
        return ("heard", "green") if state.get("heard") else ("not heard", None)

    def hears(step: Step) -> str | None:
        if step.sender:
            return f"{step.node} hears the rumour from {step.sender} and passes it on."
        return f"{step.node} tells everyone the rumour."

    says = {"heard": hears} | losses
    return {
        "title": "Will everyone hear the rumour?",
        "watch": watch,
        "says": says,
        "outcome": _outcome,
    }


def _outcome(village: Cluster) -> tuple[str, str]:
    state = village.trace.at(village.now).state
    drops = list(village.trace.select("drop"))
    missed = [node for node in village.ids if not state.get(node, {}).get("heard")]
    losses = f"Messages lost: {len(drops)} of {len(list(village.trace.select('send')))}."
    if not missed:
        return "Everyone has heard the rumour.", losses
    if (
        len(missed) == 1
        and missed[0] in state
        and not any(village.trace.select("deliver", node=missed[0]))
    ):
        return f"{missed[0]} never hears the rumour.", f"No message reached it. {losses}"
    return (
        f"{join_names(missed)} {'does' if len(missed) == 1 else 'do'} not know the rumour.",
        losses,
    )
