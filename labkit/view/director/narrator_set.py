"""Finds the narrators, matches them with the nodes of a run, and reports the errors in their code."""

from __future__ import annotations

import json
import sys
import traceback
import warnings
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from types import ModuleType
from typing import Any, TypeVar

import msgspec

from labkit.catalog.plugins import CaptionWarning, caption_modules
from labkit.view.director.caption import HEADLINE, LABELS_ONLY, Caption, Narrator, RunState, Step
from labkit.view.director.templates import say

Result = TypeVar("Result")


def narrators() -> list[type[Narrator]]:
    """The subclasses of `Narrator` in each `captions.py` of the current course and of the reference
    protocols.

    They are in order of precedence: those with more `needs` first, and among equals the course's
    first.
    """
    return _defined_in(caption_modules()[0])


def _defined_in(modules: Iterable[ModuleType]) -> list[type[Narrator]]:
    kinds = [
        kind
        for module in modules
        for kind in vars(module).values()
        if isinstance(kind, type)
        and issubclass(kind, Narrator)
        and kind.__module__ == module.__name__
    ]
    return sorted(kinds, key=lambda kind: -len(kind.needs))


class NarratorSet:
    """The narrators of one run. One that raises an exception is reported, and is not used again.

    active: the narrators in use. problems: a sentence for each error so far; each was also a
    `CaptionWarning`.
    """

    def __init__(self, run: RunState):
        self._run = run
        self.active: list[Narrator] = []
        # by node: its number of attributes, its narrators
        self._matching: dict[str, tuple[int, list[Narrator]]] = {}
        # by node and attribute: its readers
        self._typed: dict[tuple[str, str], list[tuple[Narrator, str]]] = {}
        modules, self.problems = caption_modules()
        for problem in self.problems:
            warnings.warn(problem, CaptionWarning, stacklevel=1)
        for kind in _defined_in(modules):
            try:
                self.active.append(kind(run))
            except Exception as error:
                self._report(kind, error)

    def of(self, node: str | None) -> list[Narrator]:
        """The narrators that recognize a node.

        They are asked again when its number of attributes changes.
        """
        if node is None:
            return []
        state = self._run.state.get(node)
        size, matching = self._matching.get(node, (-1, []))
        if state is not None and len(state) != size:
            candidates = [one for one in self.active if node not in one.ignored]
            matching = [one for one in candidates if self.call(one, one.knows, node, state)]
            for narrator in matching:
                narrator.known.add(node)
            self._matching[node] = len(state), matching
        return matching

    def _prune(self) -> None:
        """Update the matches after a narrator was dropped, or has begun to ignore a node."""
        for node, (size, matching) in self._matching.items():
            self._matching[node] = (
                size,
                [one for one in matching if one in self.active and node not in one.ignored],
            )

    def check_types(self, step: Step) -> None:
        """Make each narrator ignore the node if the step gives an attribute a value outside its
        `types`.
        """
        node = step.node
        for name, value in step.changed.items():
            # `drawn` may rename a node's attributes
            key = node if self._run.drawn.get(node) else "", name
            if key not in self._typed:
                typed = [(one, item) for one in self.active for item in one.types]
                self._typed[key] = [
                    (one, item)
                    for one, item in typed
                    if self.call(one, one.name, node, item, {name: value})
                ]
            for narrator, item in self._typed[key]:
                if (
                    node in narrator.ignored
                    or narrator.name(node, item, self._run.state.get(node, {})) != name
                ):
                    continue
                if not self.call(narrator, _has_type, value, narrator.types[item]):
                    narrator.ignored.add(node)
                    narrator.known.discard(node)
                    self._prune()

    def check_fields(self, message: Mapping[str, Any]) -> None:
        """Drop the narrators whose `fields` show that they mean another message by this name."""
        self.active[:] = [
            one for one in self.active if message.keys() >= {*one.fields.get(message["$"], ())}
        ]
        self._prune()

    def captions(self, narrator: Narrator, step: Step) -> list[Caption] | None:
        """The result of `narrator.tell(step)`, or None if that fails or is malformed."""
        return self.call(narrator, _checked_captions, narrator, step)

    def call(
        self, narrator: Narrator, function: Callable[..., Result], *arguments: Any
    ) -> Result | None:
        """Call a narrator's code. Returns None if it raises an exception."""
        try:
            return function(*arguments)
        except Exception as error:
            if narrator in self.active:
                self.active.remove(narrator)
                self._prune()
                self._report(type(narrator), error)
            return None

    def _report(self, kind: type[Narrator], error: Exception) -> None:
        """Report an exception at the last line of the narrator's own module that was running."""
        frames = traceback.walk_tb(error.__traceback__)
        lines = [
            line for frame, line in frames if frame.f_globals.get("__name__") == kind.__module__
        ]
        file = Path(getattr(sys.modules.get(kind.__module__), "__file__", None) or kind.__module__)
        place = f"{file.parent.name}/{file.name}" + (f", line {lines[-1]}" if lines else "")
        self.problems.append(
            f"{place}: the narrator {kind.__name__} failed at {self._run.time:.3f} s with "
            f"{type(error).__name__}: {error}. The run is not affected, and the animation "
            "continues without this narrator."
        )
        warnings.warn_explicit(
            self.problems[-1], CaptionWarning, str(file), lines[-1] if lines else 0
        )


def _has_type(value: Any, expected: Any) -> bool:
    if type(value) is expected:
        return True
    try:
        msgspec.convert(value, expected)
    except msgspec.ValidationError:
        return False
    return True


def _checked_captions(narrator: Narrator, step: Step) -> list[Caption] | None:
    """A malformed caption raises here, where its narrator is known, instead of later in the pacing
    or the browser.
    """
    result = narrator.tell(step)
    captions = None if result is None else list(result)
    for caption in captions or ():
        if not LABELS_ONLY <= caption.weight <= HEADLINE or not caption.words:
            raise ValueError("a caption needs text, and a weight from LABELS_ONLY to HEADLINE")
        phrases = [
            phrase
            for phrase in (caption.words, caption.why, caption.chapter, caption.title)
            if phrase
        ]
        for phrase in phrases:
            if isinstance(phrase, str):
                raise TypeError(
                    f"a phrase is a tuple of a template and its values: write ({phrase!r},)"
                )
            say(phrase)
        if caption.weight != LABELS_ONLY:
            json.dumps([phrases, list(caption.nodes), caption.labels])
    return captions
