"""The story of a run: its captions, and how the state of each node is drawn."""

from __future__ import annotations

import math
from typing import Any

from labkit.engine.state import ClusterState
from labkit.engine.trace import Trace
from labkit.view.director.caption import HEADLINE, Caption, RunState, SendRecord, Step
from labkit.view.director.default_captions import DefaultNarrator
from labkit.view.director.narrator_set import NarratorSet
from labkit.view.director.pacing import Pacing, Votes
from labkit.view.director.step_reader import StepReader
from labkit.view.director.templates import say


class Director:
    """Produces the story of one run incrementally, as its trace grows."""

    def __init__(self, trace: Trace):
        self._trace = trace
        self._run = RunState(trace.members(ClusterState()), trace.drawn)
        self._narrators = NarratorSet(self._run)
        self._default = DefaultNarrator(self._run, self._narrators.active)
        self._carries: dict[str, dict[str, Any]] = {}
        self._marks = 0  # how many of the trace's marks have been handled
        self._names: dict[Any, str] = {}  # of messages, by class
        self._reader = StepReader(trace, self._run, self._wanted)
        self._pacing = Pacing(self._reader.arrivals, self._names, self._votes)

    def since(self, have: int = 0) -> dict[str, Any]:
        """The update for a player that has the first `have` captions.

        "captions" replace those from index "start" on. "carries" is `carries()`, and "problems" lists the errors in
        narrators so far.
        """
        for step in self._reader.steps():
            self._tell_marks(step.time)
            self._run.time = step.time
            self._narrators.check_types(step)
            self._tell(step)
            if step.changed:
                self._pacing.last_change = step.time
                if step.node not in self._carries:
                    self._carry(step.node)  # it may crash before the next call of `carries`
        self._tell_marks(math.inf)
        tail = self._pacing.tail(max(self._trace.now, self._run.time))
        start = min(max(0, have - 3), len(self._pacing.captions))
        captions, carries = self._pacing.captions[start:] + tail, self.carries()
        return {"start": start, "captions": captions, "carries": carries, "problems": list(self._narrators.problems)}

    def _tell_marks(self, before: float) -> None:
        """Add a caption for each violation or other mark, unless it lies before a step that is already captioned."""
        while self._marks < len(self._trace.marks) and self._trace.marks[self._marks]["time"] < before:
            mark = self._trace.marks[self._marks]
            self._marks += 1
            if mark["time"] >= self._run.time:
                words = ("{}", mark["label"])
                nodes = mark.get("nodes", ())
                kind = "violation" if mark["kind"] == "violation" else "step"
                self._pacing.add(Caption(words, (), nodes, HEADLINE, kind, chapter=words), mark["time"], None, 0.0)

    def carries(self) -> dict[str, Any]:
        """How to draw the state of each node (see `Narrator.carried`)."""
        for node in self._run.state:
            self._carry(node)
        return {node: one for node, one in self._carries.items() if one}

    def _carry(self, node: str) -> None:
        offered = (self._narrators.call(one, one.carried, node) for one in self._narrators.of(node))
        self._carries[node] = next((one for one in offered if one), {}) or self._default.carried(node) or {}

    def _wanted(self, message_type: Any, flight: SendRecord) -> bool:
        """Called once for each class of message, with its first instance."""
        message, narrators = flight.message, self._narrators
        narrators.check_fields(message)
        names = (narrators.call(one, one.name_of, message) for one in list(narrators.active))
        self._names[message_type] = next((name for name in names if name is not None), message["$"])
        return any(narrators.call(one, one.wants, message) for one in list(narrators.active))

    def _tell(self, step: Step) -> None:
        if self._default.has_own_caption(step):
            self._add(step, self._default.own_captions(step))
            return
        best: list[Caption] | None = None
        node = step.node
        if step.kind == "invoke":  # a client's step goes to the narrators of the node that it talks to
            node = step.data[0]
        elif step.kind == "ok" and step.flight is not None:
            node = step.flight.sender
        for narrator in self._narrators.of(node):
            captions = self._narrators.captions(narrator, step)
            if _weight(captions) > _weight(best):
                best = captions
        self._add(step, list(self._default.tell(step)) if best is None else best)

    def _add(self, step: Step, captions: list[Caption]) -> None:
        if not captions:
            return
        rest = max((flight.due or step.time for flight in step.sent), default=step.time)
        sent = None if step.flight is None else step.flight.time
        for caption in captions:
            self._pacing.add(caption, step.time, sent, rest)

    def _votes(self) -> Votes:
        votes: Votes = {}
        for narrator in list(self._narrators.active):
            votes |= self._narrators.call(narrator, narrator.votes) or {}
        return votes


def _weight(captions: list[Caption] | None) -> int:
    """The rank of a narrator's result: None is lowest, then an empty list, then the highest weight among captions."""
    return -2 if captions is None else max((caption.weight for caption in captions), default=-1)


def story(trace: Trace | dict[str, Any]) -> dict[str, Any]:
    """The whole story of a trace or of its document: "captions", "carries" and "problems", as in `Director.since`."""
    run = trace if isinstance(trace, Trace) else Trace.from_document(trace)
    whole = Director(run).since()
    del whole["start"]
    return whole


def transcript(trace: Trace | dict[str, Any]) -> str:
    """The story as text: a line for each caption, under the names of the chapters."""
    lines: list[str] = []
    heading = 0
    for caption in story(trace)["captions"]:
        if "chapter" in caption:
            lines += ["", say(caption["chapter"])]
            heading = len(lines) - 1
        if "title" in caption:
            lines[heading] = say(caption["title"])
        lines.append(f"{caption['from']:10.3f} s  {say(caption['words'])} {say(caption.get('why', ()))}".rstrip())
    return "\n".join(lines).strip("\n")
