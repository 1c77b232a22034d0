"""Reads the attributes that are drawn as arrows from their node to the nodes that they name."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any, Literal

from labkit.engine.trace.trace import Trace
from labkit.view.director.caption import NarratedStep
from labkit.view.director.focus import Focus
from labkit.view.director.templates import short

# Two collections that have each other's node as a "member" describe an undirected edge. Two
# "pointer"s at each other are a loop, which must show. A "minor" arrow is drawn only on request.
ArrowKind = Literal["pointer", "member", "minor"]

_ADVICE = "It needs a node's id, a list or set of ids, or a dict whose values are ids."


def attribute_of(name: str, attributes: Collection[str]) -> str | None:
    """Return the attribute in a name such as "next_hop.n8". A part's attribute has a dot itself."""
    without_key, _, _ = name.rpartition(".")
    return next((choice for choice in (name, without_key) if choice in attributes), None)


class Arrows:
    """The arrows of a run over time. They are those that the focus names, or else each class's.

    Attributes:
        changes: For each node, a row for each change: the step's `seq`, and the kinds by target.
    """

    def __init__(self, trace: Trace, focus: Focus):
        self.changes: dict[str, list[list[Any]]] = {}
        self._trace = trace
        self._focus = focus
        self.names = sorted({name for node in trace.nodes for name in self._names_at(node)})
        self._working_names: set[str] = set()
        self._useless_values: dict[str, Any] = {}  # by name

    def _names_at(self, node: str) -> Sequence[str]:
        return self._focus.names("arrows", self._trace.drawn.get(node, {}))

    def read(self, step: NarratedStep, state: Mapping[str, Any]) -> None:
        """Record where the node of a step points, given its new attributes."""
        kinds: dict[str, ArrowKind] = {}
        for rank, name in enumerate(self._names_at(step.node)):
            for target, kind in self._targets(name, state).items():
                kinds.setdefault(target, "minor" if rank else kind)
        kinds.pop(step.node, None)  # A root is often its own parent.
        rows = self.changes.setdefault(step.node, [])
        if not rows or rows[-1][1] != kinds:
            rows.append([step.seq, kinds])

    def _targets(self, name: str, state: Mapping[str, Any]) -> dict[str, ArrowKind]:
        attribute = attribute_of(name, state)
        if attribute is None:
            return {}
        value = whole = state[attribute]
        if attribute != name:
            key = name.removeprefix(f"{attribute}.")
            entries = whole if isinstance(whole, dict) else {}
            value = entries.get(key)
            # A routing table gets its keys one by one, so a node's id is no misspelling.
            if whole and key not in entries and key not in self._trace.nodes:
                self._useless_values[name] = whole

        items = value if isinstance(value, list) else [value]
        if isinstance(value, dict):
            items = list(value.values())
        targets = [item for item in items if item in self._trace.nodes]
        if targets:
            self._working_names.add(name)
        elif any(items):
            self._useless_values[name] = value
        return dict.fromkeys(targets, "member" if isinstance(value, list) else "pointer")

    def ring(self) -> list[str]:
        """Return the nodes in the order of their pointers if those form one ring, or else []."""
        successors = {
            node: target
            for node, rows in self.changes.items()
            for target, kind in rows[-1][1].items()
            if kind == "pointer"
        }
        order = list(self._trace.nodes[:1])
        while successors and order[-1] in successors:
            order.append(successors.pop(order[-1]))
        return order[:-1] if set(order[1:]) == set(self._trace.nodes) else []

    def problems(self) -> list[str]:
        """Explain the first name whose values are not ids. A submission may declare hundreds."""
        for name in self.names:
            if name in self._useless_values and name not in self._working_names:
                value = short(self._useless_values[name])
                return [f"`arrows` names {name!r}, which draws nothing for {value}. {_ADVICE}"]
        return []
