"""Finds the mistakes in `watch`, `show` and `arrows`, which are reported beside the picture."""

from __future__ import annotations

import difflib
from collections import defaultdict

from labkit.engine.trace.descriptions import join_names
from labkit.view.director.arrows import attribute_of
from labkit.view.director.caption import NarratedStep, RunState
from labkit.view.director.focus import DISK, NAMING_OPTIONS, Focus
from labkit.view.director.templates import short
from labkit.view.parts import with_inner_fields

MAX_NOTICES = 3  # A submission may declare hundreds of names.


class Notices:
    """Compares the names that a view or a class has chosen with what the nodes have had so far."""

    def __init__(self, run: RunState, focus: Focus):
        self._run = run
        self._focus = focus
        # For each option and name, the names that would have been valid at its nodes.
        self._choices: dict[tuple[str, str], set[str]] = defaultdict(set)

    def read(self, step: NarratedStep) -> None:
        """Remember the attributes that a step assigns."""
        if not step.changed and step.kind != "start":
            return
        drawn = self._run.drawn.get(step.node, {})
        for option in NAMING_OPTIONS:
            for name in self._focus.names(option, drawn):
                values = with_inner_fields(step.changed) if option == "show" else step.changed
                self._choices[option, name].update(values)

    def sentences(self) -> list[str]:
        """Explain the invalid entries of each `drawn`, and the names that no node has had."""
        notices = [text for drawn in self._run.drawn.values() for text in drawn.get("notices", ())]
        for (option, name), choices in self._choices.items():
            if option == "show":
                choices.update([DISK], *self._run.disk.values())
            attribute = attribute_of(name, choices) if option == "arrows" else name
            if attribute not in choices:
                notices.append(_missing_name(option, name, sorted(choices)))
        return list(dict.fromkeys(notices))[:MAX_NOTICES]


def _missing_name(option: str, name: str, choices: list[str]) -> str:
    if parts := [choice for choice in choices if choice.startswith(f"{name}.")]:
        return f"`{option}` names the object {short(name)!r}. Name a part, such as {parts[0]!r}."
    fact = f"`{option}` names {short(name)!r}, but no public attribute of that name was assigned."
    if similar_names := difflib.get_close_matches(name, choices, n=1):
        return f"{fact} Did you mean {similar_names[0]!r}?"
    alternative = f", or choose from {join_names(choices)}" if choices else ""
    return f"{fact} A property does not count. Assign it in `start`, even to None{alternative}."
