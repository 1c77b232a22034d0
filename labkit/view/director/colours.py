"""Decides which state labels and colours the nodes, and summarizes that state at the end of a run."""

from __future__ import annotations

from collections import defaultdict
from typing import Any

from labkit.engine.values import plain
from labkit.errors import LabkitError
from labkit.view.director.caption import RunState, Step
from labkit.view.director.focus import Watch
from labkit.view.director.templates import Phrase, short

# red, for what is wrong, is never chosen automatically
COLOURS = ("green", "amber", "pink", "blue", "violet", "red")
# distinct values that are remembered of an attribute: the initial one, and one for each colour
VALUES = len(COLOURS)


class Attributes:
    """Ranks the public attributes of a program by how much they tell about a run.

    The one that the animation or the node's class names comes first. Then come those that change,
    flags and words before numbers and collections.
    """

    def __init__(self, run: RunState, watched: str | None):
        self._run = run
        self._watched = watched
        # by attribute, in order of appearance
        self._values: dict[str, list[Any]] = defaultdict(list)

    def read(self, step: Step) -> None:
        """Remember the values that a step assigns."""
        for name, value in step.changed.items():
            values = self._values[name]
            if (
                len(values) < (VALUES if isinstance(value, str | bool) else 2)
                and value not in values
            ):
                values.append(plain(value))

    def carried(self, node: str) -> dict[str, Any] | None:
        """How to draw a node's main attribute. "values" are its first ones, which determine the
        colours.
        """
        names = [
            name
            for name in self._run.state.get(node, {})
            if name != "role" or name == self._watched
        ]
        name = max(names, key=lambda name: self._rank(node, name), default=None)
        return {"kind": "text", "of": name, "values": list(self._values[name])} if name else None

    def _rank(self, node: str, name: str) -> tuple[bool, ...]:
        drawn = self._run.drawn.get(node, {})
        values = self._values[name]
        named = name == self._watched, name == drawn.get("label"), name == drawn.get("badge")
        return (
            *named,
            len(values) > 1,
            isinstance(values[-1], str | bool),
            isinstance(values[-1], int | float),
        )

    def summary(self, carries: dict[str, Any]) -> list[Phrase]:
        """The final values of the main attribute, the most common one first; nothing if it never
        changed.
        """
        shown = [
            (node, one["of"]) for node, one in carries.items() if len(one.get("values", ())) > 1
        ]
        if not shown:
            return []
        _, name = max(shown, key=lambda pair: self._rank(*pair))
        groups: dict[str, list[str]] = defaultdict(list)
        for node in self._run.nodes:
            if name in self._run.state.get(node, {}):
                groups[short(self._run.state[node][name])].append(node)
        if not groups:
            return []
        first, *others = sorted(groups.items(), key=lambda group: -len(group[1]))
        rest: list[Phrase] = [("It is {} at {}.", *group) for group in others]
        return [
            ("In the end, “{}” is {} at {}.", name, *first),
            *(rest if len(rest) <= 3 else [("The others differ.",)]),
        ]


class Labels:
    """The results of a `watch` function over time.

    changes: for each node and client, rows of time, text and colour.
    """

    def __init__(self, run: RunState, watch: Watch):
        self.changes: dict[str, list[list[Any]]] = {}
        self._run = run
        self._watch = watch
        self._clients: dict[str, dict[str, list[Any]]] = defaultdict(
            lambda: {"requests": [], "replies": []}
        )

    def read(self, step: Step) -> bool:
        """Call the function if a step changed its node. Returns whether the result has changed."""
        if step.kind in ("invoke", "ok"):
            state = self._clients[step.node]
            name, message = (
                ("requests", step.data[1]) if step.kind == "invoke" else ("replies", step.data)
            )
            state[name].append(plain(message))
        elif step.node in self._run.state and (step.changed or step.kind == "start"):
            state = self._run.state[step.node]
        else:
            return False
        label = self._coloured(step.node, self._watch(step.node, state))
        rows = self.changes.setdefault(step.node, [])
        if label == (rows[-1][1:] if rows else ["", None]):
            return False
        rows.append([step.time, *label])
        return True

    def _coloured(self, node: str, result: Any) -> list[Any]:
        if result is None:
            return ["", None]
        if not isinstance(result, tuple):
            others = {
                rows[-1][1]: rows[-1][2]
                for other, rows in self.changes.items()
                if rows and other != node
            }
            own = [row[2] for row in self.changes.get(node, [])[-1:] if row[2]]
            free = [colour for colour in (*own, *COLOURS[:-1]) if colour not in others.values()]
            return [str(result), others.get(str(result), free[0] if free else None)]
        text, colour = result
        if colour not in (*COLOURS, None):
            raise LabkitError(
                f"there is no colour {colour!r}; the colours are {', '.join(COLOURS)}"
            )
        return [str(text), colour]
