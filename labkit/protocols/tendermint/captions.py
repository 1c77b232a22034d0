"""Captions for Tendermint: who was told what, who signs what, and who decides."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from labkit.view.director import (
    DETAIL,
    HEADLINE,
    Caption,
    Narrator,
    Phrase,
    RunState,
    Step,
    labels_only,
    short,
)

VOTES = {
    "Prevote": ("{} prevotes for {} in round {}.", "{} prevotes nil in round {}."),
    "Precommit": ("{} precommits {} in round {}.", "{} precommits nil in round {}."),
}


class TendermintNarrator(Narrator):
    """Validators. What they keep is up to them, so their messages tell the story."""

    names = {"round": ("round",), "locked": ("locked_value",), "decision": ("decision",)}
    needs = ("round", "locked", "decision")
    minor = (
        "round",
        "step",
        "prevoted",
        "locked_value",
        "locked_round",
        "valid_value",
        "valid_round",
    )

    def __init__(self, run: RunState):
        super().__init__(run)
        # a node, and a message that it has sent or received
        self._seen: set[tuple[str, ...]] = set()
        # node, signer, round: the first proposal that it got
        self._told: dict[tuple[str, str, int], Any] = {}

    def wants(self, message: Mapping[str, Any]) -> bool:
        return message["$"] in ("Proposal", *VOTES) and message.keys() >= {
            "round",
            "value",
            "signer",
        }

    def tell(self, step: Step) -> Iterable[Caption] | None:
        heard = step.flight
        sent = [flight for flight in step.sent if self.wants(flight.message)]
        captions = []
        if (
            heard is not None
            and self.wants(heard.message)
            and self.is_new(step.node, heard.message)
        ):
            captions += self.told(step) if heard.name == "Proposal" else []
        for flight in sent:
            if self.is_new(step.node, message := flight.message):
                labels = {one.id: self.label(message) for one in sent if one.data == flight.data}
                captions.append(self.signs(step.node, message, labels))
        if (decided := self.change(step, "decision")) and decided[1] is not None:
            words: Phrase = "{} decides {}.", step.node, short(decided[1])
            captions.append(Caption(words, (), [step.node], HEADLINE, chapter=("Decision",)))
        return captions or (
            labels_only({}) if sent or (heard and self.wants(heard.message)) else None
        )

    def is_new(self, node: str, message: Mapping[str, Any]) -> bool:
        size = len(self._seen)
        self._seen.add((node, *map(str, message.values())))
        return len(self._seen) > size

    def label(self, message: Mapping[str, Any]) -> str:
        return (
            f"{message['$']} {'nil' if message['value'] is None else short(message['value'], 10)}"
        )

    def told(self, step: Step) -> list[Caption]:
        """A proposal arrives.

        Its signature may be forged, so the caption says only in whose name it is.
        """
        assert step.flight is not None
        message = step.message
        node = step.node
        first = self._told.setdefault((node, message["signer"], message["round"]), message["value"])
        words = (
            "{} is told in {}'s name: {} for round {}.",
            node,
            message["signer"],
            short(message["value"]),
        )
        why: Phrase = ("Earlier it was told {}.", short(first)) if first != message["value"] else ()
        labels = {step.flight.id: self.label(message)}
        return [
            Caption(
                (*words, message["round"]),
                why,
                [node, step.sender],
                labels=labels,
                since=step.flight.time,
            )
        ]

    def signs(self, node: str, message: Mapping[str, Any], labels: dict[int, str]) -> Caption:
        round = message["round"]
        value = message["value"]
        if message["signer"] not in ("", node.removesuffix("'")):
            words: Phrase = (
                "{} sends {} in {}'s name.",
                node,
                self.label(message),
                message["signer"],
            )
        elif message["$"] == "Proposal":
            words = "{} proposes {} in round {}.", node, short(value), round
            return Caption(words, (), [node], labels=labels, chapter=("Round {}", round))
        elif value is None:
            return Caption((VOTES[message["$"]][1], node, round), (), [node], DETAIL, labels=labels)
        else:
            words = VOTES[message["$"]][0], node, short(value), round
        return Caption(words, (), [node], labels=labels)
