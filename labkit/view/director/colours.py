"""Decides which state labels and colours the nodes, and summarizes it at the end of a run."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from typing import Any

from labkit.engine.data.values import plain
from labkit.errors import LabkitError
from labkit.view.director.caption import NarratedStep, RunState
from labkit.view.director.focus import Watch
from labkit.view.director.templates import Phrase, short
from labkit.view.layout.text import text_width

# Each of these has one meaning, which docs/views.md states, so only an author may choose it.
MEANINGFUL_COLOURS = ("blue", "green", "amber", "red", "violet")
# These only tell values apart.
TINTS = ("tint1", "tint2", "tint3", "tint4")
COLOURS = (*MEANINGFUL_COLOURS, *TINTS)
# A bool or str attribute is coloured by its value. We remember its initial value, and one more for
# each colour.
MAX_COLOURED_VALUES = 1 + len(TINTS)
# For any other attribute, two values are enough to know that it has changed.
MAX_OTHER_VALUES = 2
# The summary of a run lists at most this many values besides the most common one.
MAX_MINORITY_VALUES = 3
# A card abbreviates a value to this length.
LONG_VALUE = "0" * 10


class AttributeRanking:
    """Ranks the public attributes of a program by how much they tell about a run.

    The one that the animation or the node's class names comes first. Then come those that change,
    bools and strings before numbers and collections. The best one is a node's *main attribute*.
    """

    def __init__(self, run: RunState, watched: str | None):
        self._run = run
        self._watched_attribute = watched
        # The first distinct values of each attribute, in order of appearance.
        self._first_values: dict[str, list[Any]] = defaultdict(list)
        self._longest_texts: dict[str, str] = defaultdict(str)

    def read(self, step: NarratedStep) -> None:
        """Remember the values that a step assigns."""
        for name, value in step.changed.items():
            values = self._first_values[name]
            limit = MAX_COLOURED_VALUES if isinstance(value, str | bool) else MAX_OTHER_VALUES
            if len(values) < limit and value not in values:
                values.append(plain(value))
            text = str(value) if isinstance(value, str | int) else LONG_VALUE
            if len(text) > len(self._longest_texts[name]):
                self._longest_texts[name] = text

    def longest_status(self, node: str, carry: Mapping[str, Any], label: str | None) -> str:
        """Return a text as long as any that a node's card shows beside its name.

        Args:
            node: The node.
            carry: The description of its main attribute, which may be empty.
            label: The node's longest label from `watch`, which replaces all but its term.
        """
        drawn = self._run.drawn.get(node, {})

        def named(attribute: str | None) -> str:
            if attribute not in self._longest_texts:
                return ""
            return f"{attribute} {self._longest_texts[attribute][: len(LONG_VALUE)]}  "

        term = named(drawn.get("term", "term"))
        if label is not None:
            parts = [label, term]
        else:
            role = self._longest_texts.get(drawn.get("role", "role"), "")
            carried = named(carry["of"]) if carry.get("kind") == "text" else ""
            details = named(drawn.get("label")) or term
            parts = [max(role, carried, key=len), details, named(drawn.get("badge"))]
        return ", ".join(filter(None, parts))

    def carried(self, node: str) -> dict[str, Any] | None:
        """Describe how to draw a node's main attribute. Its first values determine the colours."""
        state = self._run.state.get(node, {})
        # The role is drawn anyway.
        names = [name for name in state if name != "role" or name == self._watched_attribute]
        main_attribute = max(names, key=lambda name: self._rank(node, name), default=None)
        if not main_attribute:
            return None
        return {
            "kind": "text",
            "of": main_attribute,
            "values": list(self._first_values[main_attribute]),
        }

    def scalar(self, node: str, left_out: set[str]) -> dict[str, Any] | None:
        """Describe the attribute that stands beside a node's tables, unless its role does.

        It does not colour the card, because there a tint means that the replicas disagree.
        """
        state = self._run.state.get(node, {})
        names = [
            name
            for name, value in state.items()
            if name not in left_out and not isinstance(value, list | dict)
        ]
        if not names or self._run.drawn.get(node, {}).get("role", "role") in state:
            return None
        name = max(names, key=lambda name: self._rank(node, name))
        return {"kind": "text", "of": name}

    def _rank(self, node: str, name: str) -> tuple[bool, ...]:
        drawn = self._run.drawn.get(node, {})
        values = self._first_values[name]
        return (
            name == self._watched_attribute,
            name == drawn.get("label"),
            name == drawn.get("badge"),
            len(values) > 1,
            isinstance(values[-1], str | bool),
            isinstance(values[-1], int | float),
        )

    def summary(self, drawings: dict[str, Any], *, has_clients: bool) -> list[Phrase]:
        """State the final values of the main attribute, the most common one first.

        The result is empty if the attribute never changed. It is also empty for a number that no
        author has chosen, if the run `has_clients`: that is usually a serial number or a counter.
        """
        candidates = [
            (node, drawing["of"])
            for node, drawing in drawings.items()
            if len(drawing.get("values", ())) > 1
        ]
        if not candidates:
            return []
        holder, name = max(candidates, key=lambda candidate: self._rank(*candidate))
        is_chosen = name in (self._watched_attribute, *self._run.drawn.get(holder, {}).values())
        if has_clients and not is_chosen and type(self._first_values[name][-1]) in (int, float):
            return []

        nodes_by_value: dict[str, list[str]] = defaultdict(list)
        for node in self._run.nodes:
            if name in self._run.state.get(node, {}):
                nodes_by_value[short(self._run.state[node][name])].append(node)
        if not nodes_by_value:
            return []

        most_common, *others = sorted(nodes_by_value.items(), key=lambda group: -len(group[1]))
        headline = ("In the end, “{}” is {} at {}.", name, *most_common)
        if len(others) > MAX_MINORITY_VALUES:
            return [headline, ("The others differ.",)]
        return [headline, *(("It is {} at {}.", value, nodes) for value, nodes in others)]


def check_colour(colour: str | None) -> None:
    """Raise LabkitError unless an author may choose this `colour`."""
    if colour is not None and colour not in COLOURS:
        raise LabkitError(f"there is no colour {colour!r}; the colours are {', '.join(COLOURS)}")


class WatchLabels:
    """The results of a `watch` function over time.

    Attributes:
        changes: For each node and client, a row for each new result: the step's `seq`, the text and
            the colour. The text is None if the node keeps its usual one.
        longest: The widest of these texts, for each node and client that has had one.
    """

    def __init__(self, watch: Watch):
        self.changes: dict[str, list[list[Any]]] = {}
        self.longest: dict[str, str] = {}
        self._watch = watch

    def read(self, step: NarratedStep, state: Mapping[str, Any]) -> None:
        """Label the node of a step by its new attributes."""
        label = self._text_and_colour(step.node, self._watch(step.node, state))
        rows = self.changes.setdefault(step.node, [])
        if label != self._current_label(step.node):
            rows.append([step.seq, *label])
        text, _ = label
        if text is not None:
            self.longest[step.node] = max(text, self.longest.get(step.node, ""), key=text_width)

    def _current_label(self, node: str) -> tuple[str | None, str | None]:
        if not self.changes.get(node):
            return None, None
        _, text, colour = self.changes[node][-1]
        return text, colour

    def _text_and_colour(self, node: str, result: Any) -> tuple[str | None, str | None]:
        if result is None:
            return None, None
        if not isinstance(result, tuple):
            return str(result), self._choose_colour(node, str(result))
        text, colour = result
        check_colour(colour)
        return str(text), colour

    def _choose_colour(self, node: str, text: str) -> str | None:
        """Choose a colour so that nodes have the same one exactly if they have the same text.

        A node keeps its tint if it can. The result is None if all tints are taken.
        """
        others = [other for other, rows in self.changes.items() if rows and other != node]
        colour_by_text = dict(self._current_label(other) for other in others)
        if text in colour_by_text:
            return colour_by_text[text]
        _, current_colour = self._current_label(node)
        for colour in (current_colour, *TINTS):
            if colour in TINTS and colour not in colour_by_text.values():
                return colour
        return None
