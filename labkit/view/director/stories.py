"""The story of a run: its captions, and how the state of each node is drawn."""

from __future__ import annotations

import math
import warnings
from collections.abc import Callable
from typing import Any

from labkit.catalog.plugins import CaptionWarning
from labkit.engine.state import ClusterState
from labkit.engine.trace import Trace
from labkit.view.director.caption import HEADLINE, STEP, Caption, RunState, SendRecord, Step
from labkit.view.director.colours import Attributes, Labels
from labkit.view.director.default_captions import UNPREDICTABLE, DefaultNarrator, says, with_cause
from labkit.view.director.focus import Focus
from labkit.view.director.narrator_set import NarratorSet, Result
from labkit.view.director.pacing import Pacing, Votes
from labkit.view.director.step_reader import StepReader
from labkit.view.director.templates import say

# the messages that a step of `Focus.says` sends are labelled if there are at most so many
LABELLED = 4


class Director:
    """Produces the story of a run incrementally, as its `trace` grows, with an optional `focus`."""

    def __init__(self, trace: Trace, focus: Focus | None = None):
        self._trace = trace
        self._focus = focus or Focus()
        self._run = RunState(trace.members(ClusterState()), trace.drawn)
        self._narrators = NarratorSet(self._run)
        self._default = DefaultNarrator(self._run, self._narrators.active)
        watch = self._focus.watch
        self._attributes = Attributes(self._run, watch if isinstance(watch, str) else None)
        self._labels = Labels(self._run, watch) if callable(watch) else None
        self._carries: dict[str, dict[str, Any]] = {}
        self._said: set[str] = set()  # the sentences of the focus so far
        self._marks = 0  # how many of the trace's marks have been handled
        self._names: dict[Any, str] = {}  # of messages, by class
        self._reader = StepReader(trace, self._run, self._wanted)
        self._pacing = Pacing(self._reader.arrivals, self._names, self._votes, self._focus.start)

    def since(self, have: int = 0) -> dict[str, Any]:
        """The update for a player that has the first `have` captions.

        "captions" replace those from index "start" on. "carries" is `carries()`, "watched" is
        `Labels.changes` if the focus has a `watch` function, and "problems" lists the errors in
        narrators and in the focus so far.
        """
        for step in self._reader.steps():
            for loss in self._reader.losses.until(step.time):
                self._read(loss)
            self._read(step)
        for loss in self._reader.losses.until(self._trace.now):
            self._read(loss)
        self._tell_marks(math.inf)
        tail = self._pacing.tail(max(self._trace.now, self._run.time))
        start = min(max(0, have - 3), len(self._pacing.captions))
        update = {
            "start": start,
            "captions": self._pacing.captions[start:] + tail,
            "carries": self.carries(),
        }
        watched = {"watched": self._labels.changes} if self._labels else {}
        return update | watched | {"problems": list(self._narrators.problems)}

    def summary(self) -> list[list[Any]]:
        """The default outcome, as phrases: the values of the main attribute, and the number of lost
        messages.
        """
        phrases = self._attributes.summary(self.carries())
        lost = self._reader.losses.count
        if phrases and lost:
            phrases.append(("The network dropped {} message(s).", lost))
        return [list(phrase) for phrase in phrases]

    def _read(self, step: Step) -> None:
        self._tell_marks(step.time)
        self._run.time = step.time
        self._narrators.check_types(step)
        self._attributes.read(step)
        relabelled = self._guarded(self._labels.read, step) if self._labels else bool(step.changed)
        captions = self._focused(step) if self._focus.says else self._captions(step)
        if captions and self._focus.start <= step.time <= self._focus.end:
            self._add(step, captions)
        elif relabelled and (self._focus.says or step.time > self._focus.end):
            self._pacing.untold.append(step.time)
        if step.changed:
            self._pacing.last_change = step.time
            if step.node not in self._carries:
                self._carry(step.node)  # it may crash before the next call of `carries`

    def _guarded(self, function: Callable[..., Result], *arguments: Any) -> Result | None:
        """Call a function of the focus.

        An exception is reported once, below the caption, and gives None.
        """
        try:
            return function(*arguments)
        except Exception as error:
            problem = (
                f"The animation's `watch` or `says` failed with {type(error).__name__}: {error}"
            )
            if problem not in self._narrators.problems:
                self._narrators.problems.append(problem)
                warnings.warn(problem, CaptionWarning, stacklevel=1)
            return None

    def _tell_marks(self, before: float) -> None:
        """Add a caption for each violation or other mark, unless it lies before a step that is
        already captioned.
        """
        while (
            self._marks < len(self._trace.marks) and self._trace.marks[self._marks]["time"] < before
        ):
            mark = self._trace.marks[self._marks]
            self._marks += 1
            if mark["time"] >= max(self._run.time, self._focus.start):
                words = ("{}", mark["label"])
                nodes = mark.get("nodes", ())
                kind = "violation" if mark["kind"] == "violation" else "step"
                self._pacing.add(
                    Caption(words, (), nodes, HEADLINE, kind, chapter=words),
                    mark["time"],
                    None,
                    0.0,
                )

    def carries(self) -> dict[str, Any]:
        """How to draw the state of each node (see `Narrator.carried`)."""
        for node in self._run.state:
            self._carry(node)
        return {node: one for node, one in self._carries.items() if one}

    def _carry(self, node: str) -> None:
        watched = self._focus.watch in self._run.state.get(node, {})
        offered = (
            self._narrators.call(one, one.carried, node)
            for one in self._narrators.of(node)
            if not watched
        )
        usual = self._default if self._follows_protocol(node) and not watched else self._attributes
        self._carries[node] = next((one for one in offered if one), {}) or usual.carried(node) or {}

    def _follows_protocol(self, node: str) -> bool:
        """Whether a narrator recognizes a node by its attributes.

        Some accept every node, and look at messages.
        """
        return any(narrator.needs for narrator in self._narrators.of(node))

    def _wanted(self, message_type: Any, flight: SendRecord) -> bool:
        """Called once for each class of message, with its first instance."""
        message = flight.message
        narrators = self._narrators
        narrators.check_fields(message)
        names = (narrators.call(one, one.name_of, message) for one in list(narrators.active))
        self._names[message_type] = next((name for name in names if name is not None), message["$"])
        wanted = (narrators.call(one, one.wants, message) for one in list(narrators.active))
        return message["$"] in self._focus.says or any(wanted)

    def _focused(self, step: Step) -> list[Caption]:
        """The caption that the focus has for a step, or else the default one of a fault or a loss."""
        sentence = self._guarded(self._focus.sentence, step, self._run.state.get(step.node, {}))
        if sentence is None:
            obvious = step.kind == "drop" and step.data not in UNPREDICTABLE
            return (
                [] if obvious else [one for one in self._default.tell(step) if one.kind != "step"]
            )
        if not sentence or sentence in self._said or step.time < self._focus.start:
            return []
        self._said.add(sentence)
        words = ("{}", sentence)
        nodes = [step.node] if step.node else []
        kind = next((one.kind for one in self._default.tell(step)), "step")
        plain = len(step.sent) <= LABELLED and "part" not in self._run.drawn.get(step.node, {})
        labels = {flight.id: says(flight.message) for flight in step.sent if plain}
        return [
            with_cause(
                step, Caption(words, (), nodes, STEP, kind, labels, chapter=words, key=sentence)
            )
        ]

    def _captions(self, step: Step) -> list[Caption]:
        # a protocol's own captions say what a crash or a partition leads to
        if step.kind == "drop":
            obvious = step.data not in UNPREDICTABLE and self._follows_protocol(step.node)
            return [] if obvious else list(self._default.tell(step))
        if self._default.has_own_caption(step):
            return self._default.own_captions(step)
        best: list[Caption] | None = None
        node = step.node
        # a client's step goes to the narrators of the node that it talks to
        if step.kind == "invoke":
            node = step.data[0]
        elif step.kind == "ok" and step.flight is not None:
            node = step.flight.sender
        for narrator in self._narrators.of(node):
            captions = self._narrators.captions(narrator, step)
            if _weight(captions) > _weight(best):
                best = captions
        return list(self._default.tell(step)) if best is None else best

    def _add(self, step: Step, captions: list[Caption]) -> None:
        rest = max(
            (flight.due or step.time for flight in step.sent if step.kind != "drop"),
            default=step.time,
        )
        sent = None if step.flight is None else step.flight.time
        for caption in captions:
            self._pacing.add(caption, step.time, sent, rest)

    def _votes(self) -> Votes:
        votes: Votes = {}
        for narrator in list(self._narrators.active):
            votes |= self._narrators.call(narrator, narrator.votes) or {}
        return votes


def _weight(captions: list[Caption] | None) -> int:
    """The rank of a narrator's result: None is lowest, then an empty list, then the highest weight
    among captions.
    """
    return -2 if captions is None else max((caption.weight for caption in captions), default=-1)


def story(trace: Trace | dict[str, Any], focus: Focus | None = None) -> dict[str, Any]:
    """The whole story of a `trace` or its document, with an optional `focus`, as in
    `Director.since`.

    Unless the run ends in a violation or has nothing to summarize, "outcome" holds the phrases of
    its last frame, and the time from which they are shown.
    """
    run = trace if isinstance(trace, Trace) else Trace.from_document(trace)
    director = Director(run, focus)
    whole = director.since()
    del whole["start"]
    phrases = focus.outcome_of(run) if focus else None
    if phrases is None and not any(mark["kind"] == "violation" for mark in run.marks):
        phrases = director.summary()
    if phrases:
        end = whole["captions"][-1]["to"] if whole["captions"] else run.now
        whole["outcome"] = {"from": end, "phrases": phrases}
    return whole


def transcript(trace: Trace | dict[str, Any]) -> str:
    """The story of `trace` as text: a line for each caption, under the names of the chapters."""
    lines: list[str] = []
    heading = 0
    for caption in story(trace)["captions"]:
        if "chapter" in caption:
            lines += ["", say(caption["chapter"])]
            heading = len(lines) - 1
        if "title" in caption:
            lines[heading] = say(caption["title"])
        lines.append(
            f"{caption['from']:10.3f} s  {say(caption['words'])} {say(caption.get('why', ()))}".rstrip()
        )
    return "\n".join(lines).strip("\n")
