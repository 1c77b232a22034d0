"""Captions for shared memory: each operation of a process, and its result."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Any

from labkit.shared_memory.process import MEMORY
from labkit.view.director import HEADLINE, Caption, Narrator, Phrase, Step, labels_only, short

_STEP = re.compile(r"(?P<place>.+)\.(?P<op>\w+)\((?P<value>.*)\)$", re.DOTALL)


class SharedMemoryNarrator(Narrator):
    """The memory carries out one step at a time, and tells the process what came of it."""

    minor = ("next", "phase")

    def knows(self, node: str, attributes: Mapping[str, Any]) -> bool:
        return node == MEMORY or ("next" in attributes and MEMORY in self.run.nodes)

    def wants(self, message: Mapping[str, Any]) -> bool:
        return message["$"] in ("Value", "Done") and MEMORY in self.run.nodes

    def name_of(self, message: Mapping[str, Any]) -> str | None:
        if MEMORY not in self.run.nodes:
            return None
        return "steps" if message["$"] in ("Value", "Done") else ""

    def carried(self, node: str) -> dict[str, Any] | None:
        if node != MEMORY:
            return None
        return {"kind": "cells", "of": list(self.run.state.get(node, {}))}

    def tell(self, step: Step) -> Iterable[Caption] | None:
        if step.kind in ("start", "crash"):
            return None
        if step.node != MEMORY:
            return self.finish(step)
        answers = [flight for flight in step.sent if flight.receiver in self.run.state]
        if not answers:
            return None
        to = answers[0].receiver
        value = answers[0].message.get("value")
        doing = _STEP.match(str(self.run.state[to].get("next", "")))
        labels = {answers[0].id: short(value, 12) if answers[0].name == "Value" else "done"}
        # it enters or leaves a critical section, which is told where that is known
        if doing is None:
            return labels_only(labels)
        place = doing["place"]
        op = doing["op"]
        if op == "write":
            words: Phrase = "{} sets {} to {}.", to, place, doing["value"]
        elif op == "read":
            words = "{} reads {} and gets {}.", to, place, short(value)
        else:
            words = (
                "{} calls {}.{}({}), which returns {}.",
                to,
                place,
                op,
                doing["value"],
                short(value),
            )
        since = None if step.flight is None or step.flight.sender != to else step.flight.time
        if since is not None and step.flight is not None:
            labels[step.flight.id] = f"{place}?" if op == "read" else f"{place} = {doing['value']}"
        return [
            Caption(
                words,
                (),
                [to, MEMORY],
                labels=labels,
                since=since,
                key=f"{op} {place.split('[')[0]}",
            )
        ]

    def finish(self, step: Step) -> Iterable[Caption] | None:
        """A process has done all its steps."""
        if "result" not in step.changed or step.changed["result"] is None:
            return None if "phase" in step.changed else ()
        node = step.node
        result = step.changed["result"]
        others = [
            self.run.state[one].get("result") for one in self.run.state if one not in (node, MEMORY)
        ]
        known = [other for other in others if other is not None]
        why: Phrase = (
            ("This agrees with all earlier results.",)
            if known and all(other == result for other in known)
            else ()
        )
        if known and not why:
            why = ("Another process returned {}.", short(known[0]))
        return [Caption(("{} returns {}.", node, short(result)), why, [node], HEADLINE)]
