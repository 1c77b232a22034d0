"""Stories: what the narrators say of a run, cut into a film."""

from __future__ import annotations

import math
import sys
import traceback
import warnings
from collections.abc import Callable, Iterable
from typing import Any, TypeVar

from labkit.catalog.plugins import CaptionWarning, caption_modules
from labkit.engine.state import ClusterState
from labkit.engine.trace import Trace
from labkit.view.director.caption import HEADLINE, Caption, Narrator, RunState, SendRecord, Step
from labkit.view.director.default_captions import DefaultNarrator
from labkit.view.director.pacing import Pacing
from labkit.view.director.reader import Reader
from labkit.view.director.templates import say

Result = TypeVar("Result")


def narrators() -> list[type[Narrator]]:
    """The subclasses of `Narrator` in each `captions.py` of the current course and of the reference protocols."""
    return [
        kind
        for one in caption_modules()
        for kind in vars(one).values()
        if isinstance(kind, type) and issubclass(kind, Narrator) and kind.__module__ == one.__name__
    ]


class Director:
    """Tells the story of one run, as far as it has come."""

    def __init__(self, trace: Trace, kinds: Iterable[type[Narrator]] | None = None):
        self._trace = trace
        self._run = RunState(trace.members(ClusterState()), trace.drawn)
        self._narrators: list[Narrator] = []
        for kind in narrators() if kinds is None else kinds:
            try:
                self._narrators.append(kind(self._run))
            except Exception as error:
                _report(kind, error, 0.0)
        self._general = DefaultNarrator(self._run, self._narrators)
        self._carries: dict[str, dict[str, Any]] = {}
        self._marks = 0  # how many of the trace's were told
        self._matching: dict[str, tuple[int, list[Narrator]]] = {}  # for each node, those who know its kind
        self._names: dict[Any, str] = {}  # of messages, by class
        self._reader = Reader(trace, self._run, self._wanted)
        self._cut = Pacing(self._reader.arrivals, self._names, self._votes)

    def since(self, have: int = 0) -> dict[str, Any]:
        """The story for somebody who has its first `have` beats: from beat `start` on it may be another."""
        for step in self._reader.steps():
            self._tell_marks(step.time)
            self._run.time = step.time
            self._tell(step)
            if step.changed:
                self._cut.stirred = step.time
                if step.node not in self._carries:
                    self._carry(step.node)  # it may crash before anybody asks
        self._tell_marks(math.inf)
        tail = self._cut.tail(max(self._trace.now, self._run.time))
        start = min(max(0, have - 3), len(self._cut.captions))
        return {"start": start, "beats": self._cut.captions[start:] + tail, "carries": self.carries()}

    def _tell_marks(self, before: float) -> None:
        """Violations and other marks are beats, each when it happened. One that is put on the past comes too late."""
        while self._marks < len(self._trace.marks) and self._trace.marks[self._marks]["time"] < before:
            mark = self._trace.marks[self._marks]
            self._marks += 1
            if mark["time"] >= self._run.time:
                words = ("{}", mark["label"])
                nodes = mark.get("nodes", ())
                kind = "violation" if mark["kind"] == "violation" else "step"
                self._cut.add(Caption(words, (), nodes, HEADLINE, kind, chapter=words), mark["time"], None, 0.0)

    def carries(self) -> dict[str, Any]:
        """What each node carries: what the narrator says who knows it, else the attribute that matters most."""
        for node in self._run.state:
            self._carry(node)
        return {node: one for node, one in self._carries.items() if one}

    def _carry(self, node: str) -> None:
        said = (self._guarded(one, one.carried, node) for one in [*self._who_knows(node), self._general])
        self._carries[node] = next((one for one in said if one), {})

    def _wanted(self, sort: Any, flight: SendRecord) -> bool:
        """Called once for each class of messages, with the first of them."""
        message = flight.message
        named = (self._guarded(narrator, narrator.name_of, message) for narrator in list(self._narrators))
        self._names[sort] = next((name for name in named if name is not None), message["$"])
        return any(self._guarded(narrator, narrator.wants, message) for narrator in list(self._narrators))

    def _tell(self, step: Step) -> None:
        if self._general.speaks(step):
            self._cut_in(step, self._general.say(step))
            return
        captions: list[Caption] | None = None
        node = step.node
        if step.kind == "invoke":  # of what a client wants, the node knows more
            node = step.data[0]
        elif step.kind == "ok" and step.flight is not None:
            node = step.flight.sender
        for narrator in list(self._who_knows(node)):
            said = self._guarded(narrator, _captions, narrator, step)
            if _weight(said) > _weight(captions):
                captions = said
        self._cut_in(step, list(self._general.tell(step)) if captions is None else captions)

    def _guarded(self, narrator: Narrator, method: Callable[..., Result], *arguments: Any) -> Result | None:
        """Call a narrator's code. If it raises an exception, report that and do not use the narrator again."""
        try:
            return method(*arguments)
        except Exception as error:
            if narrator in self._narrators:
                self._narrators.remove(narrator)
                self._matching.clear()
            _report(type(narrator), error, self._run.time)
            return None

    def _cut_in(self, step: Step, captions: list[Caption]) -> None:
        if not captions:
            return
        rest = max((flight.due or step.time for flight in step.sent), default=step.time)
        sent = None if step.flight is None else step.flight.time
        for beat in captions:
            self._cut.add(beat, step.time, sent, rest)

    def _votes(self) -> dict[str, tuple[list[str], int]]:
        return {
            node: held for one in list(self._narrators) for node, held in (self._guarded(one, one.votes) or {}).items()
        }

    def _who_knows(self, node: str | None) -> list[Narrator]:
        """Those who know this kind of node, by its public attributes."""
        if node is None:
            return []
        state = self._run.state.get(node)
        size, matching = self._matching.get(node, (-1, []))
        if state is not None and len(state) != size:
            matching = [one for one in list(self._narrators) if self._guarded(one, one.knows, node, state)]
            for narrator in matching:
                narrator.known.add(node)
            self._matching[node] = len(state), matching
        return matching


def _captions(narrator: Narrator, step: Step) -> list[Caption] | None:
    """What a narrator says about a step. Each template is tried here, so that one that does not fit is reported."""
    said = narrator.tell(step)
    captions = None if said is None else list(said)
    for caption in captions or ():
        say(caption.words), say(caption.why)
    return captions


def _report(kind: type[Narrator], error: Exception, time: float) -> None:
    """Warn of an exception in a narrator, at the last line of the narrator's own module that was running."""
    own = [
        (frame.f_code.co_filename, line)
        for frame, line in traceback.walk_tb(error.__traceback__)
        if frame.f_globals.get("__name__") == kind.__module__
    ]
    file, line = own[-1] if own else (getattr(sys.modules.get(kind.__module__), "__file__", kind.__module__), 0)
    warnings.warn_explicit(
        f"the narrator {kind.__name__} failed at {time:.3f} s with {type(error).__name__}: {error}. The run is not "
        "affected, and the animation goes on with the default captions.",
        CaptionWarning, file, line,
    )  # fmt: skip


def _weight(captions: list[Caption] | None) -> int:
    """What there is to say of a step: nothing, not even that it doesn't matter; that it doesn't; or something."""
    return -2 if captions is None else max((beat.weight for beat in captions), default=-1)


def story(trace: Trace | dict[str, Any]) -> dict[str, Any]:
    """The whole story of a recording, or of its document."""
    run = trace if isinstance(trace, Trace) else Trace.from_document(trace)
    whole = Director(run).since()
    return {"beats": whole["beats"], "carries": whole["carries"]}


def told(trace: Trace | dict[str, Any]) -> str:
    """The story as text: a line for each beat, under the names of its chapters."""
    lines: list[str] = []
    heading = 0
    for beat in story(trace)["beats"]:
        if "chapter" in beat:
            lines += ["", say(beat["chapter"])]
            heading = len(lines) - 1
        if "title" in beat:
            lines[heading] = say(beat["title"])
        lines.append(f"{beat['from']:10.3f} s  {say(beat['words'])} {say(beat.get('why', ()))}".rstrip())
    return "\n".join(lines).strip("\n")
