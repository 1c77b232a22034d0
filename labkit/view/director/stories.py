"""The story of a run: its captions, and how the state of each node is drawn."""

from __future__ import annotations

import math
import warnings
from collections.abc import Callable
from typing import Any

from labkit.catalog.plugins import CaptionWarning
from labkit.engine.state import ClusterState
from labkit.engine.trace import Trace
from labkit.view.director.caption import HEADLINE, STEP, Caption, NarratedStep, RunState, SendRecord
from labkit.view.director.colours import AttributeRanking, WatchLabels
from labkit.view.director.default_captions import (
    UNPREDICTABLE_DROPS,
    DefaultNarrator,
    message_label,
    with_cause,
)
from labkit.view.director.focus import Focus
from labkit.view.director.narrated_steps import NarratedSteps
from labkit.view.director.narrator_set import NarratorSet, Result
from labkit.view.director.pacing import Occasion, Pacing, Votes
from labkit.view.director.templates import say

# A step of `Focus.says` labels the messages that it sends, unless they would clutter the picture.
MAX_LABELLED_SENDS = 4
# A player's last captions may have changed since it got them: the open caption and the gap after
# it were not final. An update repeats those two, and one more.
RESENT_CAPTIONS = 3


class Director:
    """Produces the story of a run incrementally, as its trace grows.

    Args:
        trace: The run's trace.
        focus: What the animation is about. By default it captions everything.
        is_as_recorded: For a run that can depart from the recording that the focus was written
            for: returns whether it is still the same at a virtual time. From then on, the default
            captions replace the focus's.
    """

    def __init__(
        self,
        trace: Trace,
        focus: Focus | None = None,
        is_as_recorded: Callable[[float], bool] | None = None,
    ):
        self._trace = trace
        self._is_as_recorded = is_as_recorded
        self._focus = focus or Focus()
        self._run = RunState(trace.members(ClusterState()), trace.drawn)
        self._narrators = NarratorSet(self._run)
        self._default_narrator = DefaultNarrator(self._run, self._narrators.active)

        watch = self._focus.watch
        self._ranking = AttributeRanking(self._run, watch if isinstance(watch, str) else None)
        self._watch_labels = WatchLabels(self._run, watch) if callable(watch) else None
        self._drawings: dict[str, dict[str, Any]] = {}

        self._shown_sentences: set[str] = set()  # those from `Focus.says`
        self._marks_read = 0
        self._message_names: dict[Any, str] = {}  # by class, for summaries
        self._reader = NarratedSteps(trace, self._run, self._register_message_type)
        self._pacing = Pacing(
            self._reader.arrivals, self._message_names, self._collect_votes, self._focus.start
        )

    def since(self, have: int = 0) -> dict[str, Any]:
        """Read the trace's new events, and return the update for a player.

        Args:
            have: The number of captions that the player already has.

        Returns:
            JSON data with these keys:

            - "captions" replace the player's captions from the index "start" on.
            - "carries" is the result of `carries`.
            - "watched" holds each node's labels over time, if the focus has a `watch` function.
            - "problems" lists the errors in narrators and in the focus so far.
        """
        for step in self._reader.steps():
            for loss in self._reader.losses.until(step.time):
                self._read_step(loss)
            self._read_step(step)
        for loss in self._reader.losses.until(self._trace.now):
            self._read_step(loss)
        self._caption_marks(before=math.inf)

        tail = self._pacing.tail(max(self._trace.now, self._run.time))
        start = min(max(0, have - RESENT_CAPTIONS), len(self._pacing.captions))
        update = {
            "start": start,
            "captions": self._pacing.captions[start:] + tail,
            "carries": self.carries(),
        }
        if self._watch_labels:
            update["watched"] = self._watch_labels.changes
        update["problems"] = list(self._narrators.problems)
        return update

    def summary(self) -> list[list[Any]]:
        """Return the default outcome as phrases: the main attribute's values, and the losses."""
        phrases = self._ranking.summary(self.carries())
        lost_count = self._reader.losses.count
        if phrases and lost_count:
            phrases.append(("The network dropped {} message(s).", lost_count))
        return [list(phrase) for phrase in phrases]

    def carries(self) -> dict[str, Any]:
        """Return how to draw the state of each node (see `Narrator.carried`)."""
        for node in self._run.state:
            self._drawings[node] = self._choose_drawing(node) or {}
        return {node: drawing for node, drawing in self._drawings.items() if drawing}

    def _read_step(self, step: NarratedStep) -> None:
        self._caption_marks(before=step.time)
        self._run.time = step.time
        self._narrators.check_types(step)
        self._ranking.read(step)
        if self._watch_labels:
            self._call_focus(self._watch_labels.read, step)

        captions = self._captions(step)
        if captions and self._focus.start <= step.time <= self._focus.end:
            self._add_captions(step, captions)

        if step.changed:
            self._pacing.last_change = step.time
            if step.node not in self._drawings:
                # Choose now, because the node may crash before the next call of `carries`.
                self._drawings[step.node] = self._choose_drawing(step.node) or {}

    def _call_focus(self, function: Callable[..., Result], *arguments: Any) -> Result | None:
        """Call a function of the focus. If that raises, report the error once and return None."""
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

    def _caption_marks(self, before: float) -> None:
        """Add a caption for each new violation or other mark before a virtual time."""
        marks = self._trace.marks
        while self._marks_read < len(marks) and marks[self._marks_read]["time"] < before:
            mark = marks[self._marks_read]
            self._marks_read += 1
            if mark["time"] < max(self._run.time, self._focus.start):
                continue  # the story has already passed that time
            words = ("{}", mark["label"])
            caption = Caption(
                words,
                nodes=mark.get("nodes", ()),
                weight=HEADLINE,
                kind="violation" if mark["kind"] == "violation" else "step",
                chapter=words,
                key=mark["label"],
            )
            self._pacing.add(caption, Occasion(time=mark["time"]))

    def _choose_drawing(self, node: str) -> dict[str, Any] | None:
        """Draw the watched attribute, or else what a narrator asks for, or else a default."""
        narrators = self._narrators.matching(node)
        if self._focus.watch in self._run.state.get(node, {}):
            return self._ranking.carried(node)
        for narrator in narrators:
            drawing = self._narrators.call(narrator, narrator.carried, node)
            if drawing:
                return drawing
        if self._follows_protocol(node):
            return self._default_narrator.carried(node)
        return self._ranking.carried(node)

    def _follows_protocol(self, node: str) -> bool:
        """Return whether a narrator recognizes a node by its attributes.

        A narrator without `needs` does not count: it accepts every node, and looks at messages.
        """
        return any(narrator.needs for narrator in self._narrators.matching(node))

    def _register_message_type(self, message_type: Any, first_flight: SendRecord) -> bool:
        """Show a new class of message to the narrators, and return whether its steps are wanted."""
        message = first_flight.message
        self._narrators.check_fields(message)
        self._message_names[message_type] = self._summary_name(message)
        if message["$"] in self._focus.says:
            return True
        return any(
            self._narrators.call(narrator, narrator.wants, message)
            for narrator in list(self._narrators.active)
        )

    def _summary_name(self, message: dict[str, Any]) -> str:
        for narrator in list(self._narrators.active):
            name = self._narrators.call(narrator, narrator.name_of, message)
            if name is not None:
                return name
        return message["$"]

    def _captions(self, step: NarratedStep) -> list[Caption]:
        if not self._focus.says:
            return self._narrate(step)
        if self._is_as_recorded is None:
            return self._focus_captions(step)
        # The narrators must hear every step, or they would be wrong when their turn comes.
        narration = self._narrate(step)
        if self._is_as_recorded(step.time):
            return self._focus_captions(step)
        return narration

    def _focus_captions(self, step: NarratedStep) -> list[Caption]:
        """Return the focus's caption for a step, or else the default one of a fault or a loss."""
        sentence = self._call_focus(self._focus.sentence, step, self._run.state.get(step.node, {}))
        if sentence is None:
            if step.kind == "drop" and step.data not in UNPREDICTABLE_DROPS:
                return []
            return [
                caption for caption in self._default_narrator.tell(step) if caption.kind != "step"
            ]
        if not sentence or sentence in self._shown_sentences or step.time < self._focus.start:
            return []
        self._shown_sentences.add(sentence)

        labels = {}
        has_part = "part" in self._run.drawn.get(step.node, {})
        if len(step.sent) <= MAX_LABELLED_SENDS and not has_part:
            labels = {flight.id: message_label(flight.message) for flight in step.sent}
        default_captions = list(self._default_narrator.tell(step))
        words = ("{}", sentence)
        caption = Caption(
            words,
            nodes=[step.node] if step.node else [],
            weight=STEP,
            kind=default_captions[0].kind if default_captions else "step",
            labels=labels,
            chapter=words,
            key=sentence,
        )
        return [with_cause(step, caption)]

    def _narrate(self, step: NarratedStep) -> list[Caption]:
        """Return the program's own captions for a step, a narrator's, or the default ones."""
        if step.kind == "drop":
            # A protocol's captions already say what a crash or a partition leads to.
            if step.data not in UNPREDICTABLE_DROPS and self._follows_protocol(step.node):
                return []
            return list(self._default_narrator.tell(step))
        if self._default_narrator.has_own_caption(step):
            return self._default_narrator.own_captions(step)

        # A client's step goes to the narrators of the node that it talks to.
        node = step.node
        if step.kind == "invoke":
            node, _ = step.data
        elif step.kind == "ok" and step.flight is not None:
            node = step.flight.sender

        best_captions: list[Caption] | None = None
        for narrator in self._narrators.matching(node):
            captions = self._narrators.captions(narrator, step)
            if captions is not None and (
                best_captions is None or _top_weight(captions) > _top_weight(best_captions)
            ):
                best_captions = captions
        return list(self._default_narrator.tell(step)) if best_captions is None else best_captions

    def _add_captions(self, step: NarratedStep, captions: list[Caption]) -> None:
        last_due = step.time
        if step.sent and step.kind != "drop":
            last_due = max(flight.due or step.time for flight in step.sent)
        cause_sent_at = None if step.flight is None else step.flight.time
        occasion = Occasion(
            time=step.time, seq=step.seq, cause_sent_at=cause_sent_at, last_due=last_due
        )
        for caption in captions:
            self._pacing.add(caption, occasion)

    def _collect_votes(self) -> Votes:
        votes: Votes = {}
        for narrator in list(self._narrators.active):
            votes |= self._narrators.call(narrator, narrator.votes) or {}
        return votes


def _top_weight(captions: list[Caption]) -> int:
    """Return the highest weight among captions. An empty list ranks below every caption."""
    return max((caption.weight for caption in captions), default=-1)


def story(trace: Trace | dict[str, Any], focus: Focus | None = None) -> dict[str, Any]:
    """Return the whole story of a run.

    Args:
        trace: The run's trace, or the trace's document.
        focus: What the animation is about.

    Returns:
        JSON data as from `Director.since`, without "start". If the run has an outcome, "outcome"
        holds its phrases and the time from which they are shown. The default outcome is omitted
        if the run has a violation.
    """
    if not isinstance(trace, Trace):
        trace = Trace.from_document(trace)
    director = Director(trace, focus)
    result = director.since()
    del result["start"]

    phrases = focus.outcome_of(trace) if focus else None
    if phrases is None and not any(mark["kind"] == "violation" for mark in trace.marks):
        phrases = director.summary()
    if phrases:
        end = result["captions"][-1]["to"] if result["captions"] else trace.now
        result["outcome"] = {"from": end, "phrases": phrases}
    return result


def transcript(trace: Trace | dict[str, Any]) -> str:
    """Return the story of a run as text: a line for each caption, under chapter headings."""
    lines: list[str] = []
    heading_index = 0
    for caption in story(trace)["captions"]:
        if "chapter" in caption:
            lines += ["", say(caption["chapter"])]
            heading_index = len(lines) - 1
        if "title" in caption:
            lines[heading_index] = say(caption["title"])
        text = f"{say(caption['words'])} {say(caption.get('why', ()))}"
        lines.append(f"{caption['from']:10.3f} s  {text}".rstrip())
    return "\n".join(lines).strip("\n")
