"""Takes over a replay as a reader would, in the kernel that has shown it."""

import asyncio
import json
from bisect import bisect_right
from typing import Any

import msgspec

from labkit.debugger.live import TIME_TOLERANCE, take_over
from labkit.engine.data.large.transfer import Patches, PatchReader
from labkit.errors import LabkitError
from labkit.explore import Counterexample
from labkit.view.scene import moment
from labkit.view.take_over import Offer

# After the crash, the cluster is asked to run on for this many virtual seconds.
SECONDS_TO_RUN_ON = 0.05


class Reader:
    """Stands in for the player of a live view.

    Attributes:
        events: The columns of the events that it has received.
        story: The first story that it has received, which covers the run up to then.
        now: How far the cluster has run.
        cursor: The `count` and the `time` of the moment that it was told to show.
    """

    def __init__(self, view: Any, run: int = 0):
        self._view = view
        self._run = run
        self._messages: list[dict[str, Any]] = []
        view.send = self._messages.append
        self.events: dict[str, list[Any]] = {}
        self._patch_reader = PatchReader()
        self.story: dict[str, Any] = {}
        self.now = 0.0
        self.cursor: dict[str, Any] = {}

    def ask(self, kind: str, **details: Any) -> None:
        """Send a request, and take all events that the view then has.

        Raises:
            LabkitError: The view has answered with an error.
        """
        self._view.answer({"type": kind, "run": self._run, "have": self.count} | details)
        answers = json.loads(json.dumps(self._messages))
        self._messages.clear()
        for answer in answers:
            if answer.get("error"):
                raise LabkitError(answer["error"])
            if answer["type"] == "go":
                self.cursor = {"count": answer["count"], "time": answer["time"]}
            if answer["type"] != "events":
                continue
            columns = dict(answer["columns"])
            patches = columns.pop("patches", [None] * len(columns["data"]))
            rows = (columns["kind"], columns["node"], columns["data"])
            typed_patches = msgspec.convert(patches, list[Patches | None])
            columns["data"] = list(map(self._patch_reader.join, *rows, typed_patches))
            for name, column in columns.items():
                self.events.setdefault(name, []).extend(column)
            self.story = self.story or answer["story"]
            self.now = answer["now"]
            if self.count < answer["length"]:
                self.ask("pull")

    @property
    def count(self) -> int:
        """The number of events that it has received."""
        return len(self.events.get("time", ()))


def why_not_taken_over(
    recording: dict[str, Any], offer: Offer, loop: asyncio.AbstractEventLoop
) -> str | None:
    """Take over a replay in its middle, crash a node and run on. Return what went wrong, if any."""
    time = _middle_time(recording)
    count = bisect_right(recording["events"]["time"], time)
    try:
        view = take_over(offer, {"count": count, "time": time}, loop)
        try:
            reader = Reader(view)
            reader.ask("hello")
            # The view of a failure has run on to the violation, and only its cursor stands here.
            is_failure = isinstance(offer.subject, Counterexample)
            _compare_times(time, reader.cursor["time"] if is_failure else reader.now)
            _compare_states(reader, recording, time)
            _compare_pictures(reader, recording, offer)

            victim = next(node.id for node in moment(recording, time=time).nodes if node.up)
            count_before = reader.cursor["count"]
            if is_failure:
                reader.ask("fork", action="crash", args=[victim], **reader.cursor)
                reader = Reader(view, run=1)
                reader.ask("pull")
            else:
                reader.ask("fault", action="crash", args=[victim])
            _run_on_after_crash(reader, victim, count_before)
        finally:
            view.close()
    except Exception as error:
        return f"it cannot be taken over at {time:g} s: {error!r}"
    return None


def _middle_time(recording: dict[str, Any]) -> float:
    """Return a time in the middle caption, at which no event happens."""
    captions = [
        caption for caption in recording["story"]["captions"] if caption["to"] > caption["from"]
    ]
    if not captions:
        return float(recording["now"])
    caption = captions[len(captions) // 2]
    return float(caption["from"] + (caption["to"] - caption["from"]) / 3**0.5)


def _compare_times(time: float, live_time: float) -> None:
    if abs(live_time - time) > TIME_TOLERANCE:
        raise LabkitError(f"the recording shows {time} s, and the live cluster {live_time} s")


def _compare_states(reader: Reader, recording: dict[str, Any], time: float) -> None:
    recorded_nodes = moment(recording, time=time).nodes
    live_document = recording | {"events": reader.events, "now": reader.now}
    live_nodes = moment(live_document, time=time).nodes
    for recorded, live in zip(recorded_nodes, live_nodes, strict=True):
        if (recorded.status, recorded.attributes) != (live.status, live.attributes):
            raise LabkitError(f"the recording shows {recorded}, and the live cluster {live}")


def _compare_pictures(reader: Reader, recording: dict[str, Any], offer: Offer) -> None:
    """Check that the author's functions label and draw both runs alike."""

    def so_far(rows: list[list[Any]]) -> list[list[Any]]:
        return [row for row in rows if row[0] < reader.count]

    def comparable(rows: list[list[Any]]) -> list[list[Any]]:
        # The recording of a failure leaves out some events, so the events' numbers differ.
        return [row[1:] for row in rows] if isinstance(offer.subject, Counterexample) else rows

    story = recording["story"]
    for node, rows in story.get("watched", {}).items():
        if comparable(so_far(rows)) != comparable(reader.story["watched"].get(node, [])):
            raise LabkitError(
                f"`watch` labels {node} differently: it must depend only on the state"
            )
    if offer.focus.draw and so_far(story["drawings"]) != reader.story["drawings"]:
        raise LabkitError(
            "`draw` or `messages` draws differently: it must depend only on the state"
        )


def _run_on_after_crash(reader: Reader, victim: str, count_before: int) -> None:
    if "crash" not in reader.events["kind"][count_before:]:
        raise LabkitError(f"{victim} does not crash")
    time_of_crash = reader.now
    reader.ask("advance", to=time_of_crash + SECONDS_TO_RUN_ON)
    if reader.now <= time_of_crash:
        raise LabkitError(f"it does not run on after {victim} has crashed")
