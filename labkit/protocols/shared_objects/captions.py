"""Captions for shared memory: each operation of a process, and its result."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Any

from labkit.shared_memory.process import MEMORY
from labkit.view.director import (
    HEADLINE,
    Caption,
    Element,
    NarratedStep,
    Narrator,
    Phrase,
    SendRecord,
    cell_records,
    labels_only,
    short,
)

# A process shows its pending operation in the attribute `next`, as in "flag[0].write(True)".
_OPERATION = re.compile(r"(?P<object>.+)\.(?P<method>\w+)\((?P<arguments>.*)\)$", re.DOTALL)


class SharedMemoryNarrator(Narrator):
    """Processes, and the node that executes their operations on shared memory one at a time."""

    minor = ("next", "phase")

    def knows(self, node: str, attributes: Mapping[str, Any]) -> bool:
        return node == MEMORY or ("next" in attributes and MEMORY in self.run.nodes)

    def wants(self, message: Mapping[str, Any]) -> bool:
        return message["$"] in ("Value", "Done") and MEMORY in self.run.nodes

    def name_of(self, message: Mapping[str, Any]) -> str | None:
        if MEMORY not in self.run.nodes:
            return None
        return "steps" if message["$"] in ("Value", "Done") else ""

    def draw(self, node: str, state: Mapping[str, Any]) -> list[Element]:
        return [cell_records(state)] if node == MEMORY else []

    def tell(self, step: NarratedStep) -> Iterable[Caption] | None:
        if step.kind in ("start", "crash"):
            return None
        if step.node != MEMORY:
            return self._tell_result(step)
        replies = [flight for flight in step.sent if flight.receiver in self.run.state]
        return self._tell_operation(step, replies[0]) if replies else None

    def _tell_operation(self, step: NarratedStep, reply: SendRecord) -> Iterable[Caption]:
        """Caption the operation that the memory has just executed."""
        process = reply.receiver
        value = reply.message.get("value")
        labels = {reply.id: short(value, 12) if reply.name == "Value" else "done"}
        operation = _OPERATION.match(str(self.run.state[process].get("next", "")))
        if operation is None:
            # The process enters or leaves a critical section. Another narrator captions that.
            return labels_only(labels)

        target, method, arguments = operation.groups()
        if method == "write":
            words: Phrase = ("{} sets {} to {}.", process, target, arguments)
        elif method == "read":
            words = ("{} reads {} and gets {}.", process, target, short(value))
        else:
            template = "{} calls {}.{}({}), which returns {}."
            words = (template, process, target, method, arguments, short(value))

        since = None
        if step.flight is not None and step.sender == process:
            since = step.flight.time
            labels[step.flight.id] = f"{target}?" if method == "read" else f"{target} = {arguments}"
        # The same operation on different elements of an array counts as a repetition.
        key = f"{method} {target.split('[')[0]}"
        return [Caption(words, nodes=[process, MEMORY], labels=labels, since=since, key=key)]

    def _tell_result(self, step: NarratedStep) -> Iterable[Caption] | None:
        """Caption a process that returns, and compare its result with earlier ones."""
        result = step.changed.get("result")
        if result is None:
            return None if "phase" in step.changed else ()
        node = step.node
        earlier_results = [
            state["result"]
            for other, state in self.run.state.items()
            if other not in (node, MEMORY) and state.get("result") is not None
        ]
        if not earlier_results:
            why: Phrase = ()
        elif all(earlier == result for earlier in earlier_results):
            why = ("This agrees with all earlier results.",)
        else:
            why = ("Another process returned {}.", short(earlier_results[0]))
        return [
            Caption(("{} returns {}.", node, short(result)), why, nodes=[node], weight=HEADLINE)
        ]
