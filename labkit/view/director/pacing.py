"""Decides which captions are shown, how long each stays on the screen, and where chapters begin."""

from __future__ import annotations

import math
from collections import Counter, deque
from collections.abc import Callable, Sequence
from typing import Any

from labkit.view.director.caption import DETAIL, LABELS_ONLY, Caption
from labkit.view.director.step_reader import Arrivals
from labkit.view.director.templates import Phrase, duration, say

SHORTEST = 1.2  # real seconds that a caption stays, at least
LONGEST = 3.7  # and at most
READ = 0.003  # real seconds added per character when a template is shown for the first time
FLIGHT = 0.8  # real seconds that an important message is on the screen, at least
# real seconds for the flight of the message that causes a caption, before its words appear
LEAD = 0.6
QUIET = 0.7  # real seconds that a quiet period takes, at most
MOMENT = 1e-5  # virtual seconds between two captions of the same instant
HELD = 0.1  # virtual seconds that a caption waits, at most, for the messages of its step to arrive
FRESH_FAULTS = 4  # the first so many faults of a kind reset the repetition counts
AT_ONCE = {1: 2, 2: 4, 3: 8}  # by weight: how often a caption is repeated without a break
# by weight: real seconds of the first break; each further one is that much longer
BREAK = {1: 15.0, 2: 2.0, 3: 3.0}
OUTDATED = 3  # changes in a gap after which the previous caption gives way to a summary
LABELS = 12  # labelled messages in one caption, at most
FOLDED = 8  # skipped captions in the first summary; each further one holds that many more
IDLE_TRAFFIC = "For {}, nothing changes. The nodes exchange {} message(s) ({})."

CaptionData = dict[str, Any]  # a caption as the frontend reads it
# for each node that collects votes, whose it has, and how many it needs
Votes = dict[str, tuple[list[str], int]]


class RepetitionLimit:
    """Limits how often the same caption is shown without a break."""

    def __init__(self) -> None:
        self._times: Counter[str] = Counter()  # how often each kind of caption was shown
        self._last: dict[str, float] = {}  # and the playing time at which it was last shown
        self._faults: set[str] = set()  # the keys of captions about faults

    def reached(self, key: str, weight: int, playing_time: float) -> bool:
        """Whether to skip this caption for now. Each break is longer than the one before."""
        spare = self._times[key] - AT_ONCE[weight]
        return spare >= 0 and playing_time - self._last[key] < BREAK[weight] * (spare + 1)

    def record(self, key: str, playing_time: float, fault: bool) -> bool:
        """Count a caption as shown. Returns whether this is the first time."""
        self._times[key] += 1
        self._last[key] = playing_time
        if fault:
            self._faults.add(key)
            # show its consequences, even if they were shown before
            if self._times[key] <= FRESH_FAULTS:
                for other in self._times.keys() - self._faults:
                    self._times[other] = min(self._times[other], 1)
        return self._times[key] == 1


class Pacing:
    """Turns the narrators' captions into a sequence that covers the run without gaps, as JSON data.

    A caption that repeats is skipped for longer and longer, and each skipped period gets one
    summary. The sequence begins at the virtual time `start`.
    """

    def __init__(
        self, arrivals: Arrivals, names: dict[Any, str], votes: Callable[[], Votes], start: float
    ) -> None:
        self.captions: list[CaptionData] = []  # they cover the run up to `_edge`
        self.last_change = -1.0  # when a public attribute changed last
        # the times of the latest visible changes without a caption
        self.untold = deque([-1.0] * OUTDATED, OUTDATED)
        self._edge = start
        self._open: CaptionData | None = None  # the caption that begins there, if one does
        self._latest = "", -1.0  # what the open caption is of, and when it happened
        self._new = False  # whether its template is shown for the first time
        self._rest = 0.0  # when what it has sent will have arrived
        self._arrivals = arrivals
        self._names = names
        self._votes = votes
        self._playing_time = 0.0  # real seconds so far
        self._repetitions = RepetitionLimit()
        # of things that are not told one by one
        self._summaries: deque[tuple[float, Phrase]] = deque(maxlen=50)
        # captions skipped since the last one shown; summaries so far
        self._skipped = self._folds = 0
        # the latest flights that matter: when they were sent, and arrived
        self._landed: list[tuple[float, float]] = []
        self._typical_latency = 0.0  # virtual seconds that such flights take, about
        self._chapter: Phrase = ()

    def add(self, caption: Caption, time: float, sent: float | None, rest: float) -> None:
        """Show or skip a caption for a step at `time`.

        sent: when the message that caused the step was sent. rest: when the messages that the step
        sent will have arrived.
        """
        if sent is not None and (caption.weight > LABELS_ONLY or caption.since is not None):
            self._landed = [*self._landed[-7:], (sent, time)]
        if caption.weight == LABELS_ONLY:
            self._count(time)
            if caption.words[0]:
                self._summaries.append((time, caption.words))
            if not self._join(caption, time, rest):
                self._leave_out(time)
            return
        key = caption.key or caption.words[0]
        if caption.many and self._open is not None and (key, time) == self._latest:
            self._merge(caption)
            return
        if self._repetitions.reached(key, caption.weight, self._playing_time):
            if caption.weight == DETAIL and caption.kind == "step":
                self.untold += [time] * OUTDATED
                self._rest = min(self._rest, time - MOMENT)
            else:
                self._join(caption, time, rest)
            self._leave_out(time)
            return
        since = self._begin(caption, time, sent)
        gap = self._settle(since)
        self._latest = key, time
        self._new = self._repetitions.record(key, self._playing_time, caption.kind == "fault")
        self._open = self._as_data(caption, since, time, gap)
        if votes := self._votes():
            self._open["votes"] = {
                node: {"from": list(who), "need": need} for node, (who, need) in votes.items()
            }
        self._rest = max(since, time, min(rest, time + HELD))
        if not self.captions and not caption.labels and rest <= time:
            self._rest = math.inf  # an opening stays until something happens

    def _count(self, time: float) -> None:
        """Add the votes that arrive while the open caption is on the screen."""
        shown = {} if self._open is None else self._open.get("votes", {})
        for node, (who, _) in self._votes().items() if shown else ():
            if node in shown:
                known = [*shown[node]["from"], *(one for one, _ in shown[node].get("later", ()))]
                if new := [[one, time] for one in who if one not in known]:
                    shown[node].setdefault("later", []).extend(new)

    def _begin(self, caption: Caption, time: float, sent: float | None) -> float:
        """When a caption begins. The previous one stays while an important message is in flight."""
        since = max(time if caption.since is None else caption.since, self._earliest())
        if sent is not None:
            self._typical_latency += (
                (time - sent - self._typical_latency) / 8 if self._typical_latency else time - sent
            )
            # something that matters was under way, or nearly so
            if since - self._rest <= 2 * self._typical_latency:
                self._rest = since
            elif self._open is not None:  # show it fly
                since = max(min(sent, since), self._earliest())
        return since

    def _leave_out(self, time: float) -> None:
        """Skip a caption.

        A long skipped period is split now and then, so that it shows progress.
        """
        self._skipped += 1
        if self._skipped >= FOLDED * (self._folds + 1):
            self._folds += 1
            self._settle(max(time, self._earliest()) + MOMENT)

    def _join(self, caption: Caption, time: float, rest: float) -> bool:
        """Add a skipped caption's labels to the open one, if that is recent.

        Returns whether it is.
        """
        if self._open is None or time > self._rest + 2 * self._typical_latency:
            return False
        self._rest = max(self._rest, min(rest, self._open["from"] + 2 * HELD))
        if caption.labels and len(self._open.get("messages", ())) < LABELS:
            self._open.setdefault("messages", []).extend(
                [id, label] for id, label in caption.labels.items()
            )
        return True

    def _merge(self, caption: Caption) -> None:
        """Extend the open caption to another node that does the same at the same instant."""
        shown = self._open
        assert shown is not None
        nodes = shown["words"][1] if isinstance(shown["words"][1], list) else [shown["words"][1]]
        shown["words"] = [caption.many, [*nodes, caption.words[1]], *caption.words[2:]]
        shown["nodes"] = list(dict.fromkeys([*shown.get("nodes", ()), *caption.nodes]))
        labels = [[id, label] for id, label in caption.labels.items()]
        shown["messages"] = [*shown.get("messages", ()), *labels][:LABELS]
        if shown.get("why") != list(caption.why):
            shown.pop("why", None)
        if "chapter" in shown:
            shown["chapter"] = _heading(shown["words"])

    def tail(self, now: float) -> list[CaptionData]:
        """The captions that are not final yet, as they would be if nothing more happened."""
        return self._segments(max(now, self._earliest())) if now > self._edge or self._open else []

    def _earliest(self) -> float:
        """The earliest time at which the next caption may begin."""
        if self._open is None:
            return self._edge
        return float(max(self._edge, self._open.get("at", 0.0))) + MOMENT

    def _settle(self, end: float) -> bool:
        """Make the captions up to `end` final. Returns whether the last one is a gap."""
        segments = self._segments(end)
        self.captions += segments
        self._playing_time += sum(segment["seconds"] for segment in segments)
        self._edge = end
        self._open = None
        self._skipped = 0
        self._arrivals.forget(end)
        return bool(segments) and segments[-1]["kind"] in ("quiet", "same")

    def _segments(self, end: float) -> list[CaptionData]:
        """The captions from `_edge` to `end`: the open one, and the gap after it."""
        segments = []
        start = self._edge
        if self._open is not None:
            rest = min(max(self._rest, self._earliest()), end)
            if end - rest <= max((rest - start) / 2, 3 * self._typical_latency):
                rest = end
            segments.append(self._open | {"to": rest} | self._timing(self._open, rest))
            start = rest
        if start < end:
            segments.append(self._gap(start, end))
            # otherwise the caption stays during the gap
            if len(segments) == 2 and "headline" in segments[1]:
                segments[0]["seconds"] = round(segments[0]["seconds"] + LEAD, 2)
        return segments

    def _timing(self, caption: CaptionData, end: float) -> dict[str, float]:
        """A caption's real "seconds", and the "lead": those of them that pass before its event."""
        if "at" not in caption:
            return {"seconds": self._seconds(caption, caption["from"], end)}
        ahead = caption["at"] - caption["from"]
        lead = round(LEAD * ahead / max(ahead, self._typical_latency / 2), 2)
        return {
            "lead": lead,
            "seconds": round(lead + self._seconds(caption, caption["at"], end), 2),
        }

    def _seconds(self, caption: CaptionData, start: float, end: float) -> float:
        """How long a caption stays: long enough to read it, and to see its messages travel."""
        seconds = SHORTEST
        if self._new:
            seconds += READ * len(say(caption["words"]) + say(caption.get("why", ())))
        for sent, arrived in self._landed:
            part = (min(arrived, end) - max(sent, start)) / (end - start)
            if part > 0 and arrived <= end + MOMENT:
                seen = sum(
                    segment["seconds"]
                    * max(0.0, min(arrived, segment["to"]) - max(sent, segment["from"]))
                    / (segment["to"] - segment["from"])
                    for segment in self.captions[-4:]
                )
                seconds = max(seconds, (FLIGHT - seen) / part)
        return round(min(seconds, LONGEST), 2)

    def _gap(self, start: float, end: float) -> CaptionData:
        """The caption for a period of silence, of messages that change nothing, or of skipped
        captions.
        """
        arrived = self._arrivals.between(start, end)
        counts: Counter[str] = Counter()
        for message_type, count in arrived.items():
            counts[self._names.get(message_type, "message")] += count
        del counts[""]
        common = [name for name, _ in counts.most_common(2)] + ["others"] * (len(counts) > 2)
        changed = self.last_change > start
        span = duration(end - start)
        seconds = min(QUIET, 0.2 + end - start)
        if self._skipped:
            seconds = min(QUIET + 0.1 * self._skipped, 2 * SHORTEST)
        time, summary = next(
            (one for one in reversed(self._summaries) if one[0] < end), (start, ())
        )
        if time > start:
            shown = {
                "from": start,
                "to": end,
                "at": time,
                "weight": 1,
                "kind": "same",
                "words": list(summary),
            }
            return shown | {"seconds": round(max(seconds, SHORTEST), 2)}
        if common:
            template = "In {}, the nodes exchange {} message(s) ({})." if changed else IDLE_TRAFFIC
            words = [template, span, counts.total(), common]
        elif changed:
            words = ["Time advances by {}.", span]
        else:
            words = ["Nothing changes for {}." if arrived else "Nothing happens for {}.", span]
        gap = {
            "from": start,
            "to": end,
            "weight": 1,
            "kind": "same" if changed or common else "quiet",
            "words": words,
        }
        if changed and self.untold[0] > start and end - start > 4 * self._typical_latency > 0:
            headline = (
                "Similar steps follow for {}."
                if self._skipped
                else "The animation skips ahead by {}."
            )
            gap |= {"headline": True, "words": [headline, span], "why": words * bool(common)}
            seconds = max(seconds, SHORTEST)
        return gap | {"seconds": round(seconds, 2)}

    def _as_data(self, caption: Caption, since: float, time: float, gap: bool) -> CaptionData:
        """A caption as the frontend reads it. It begins a chapter if it says so, or after a gap."""
        shown: CaptionData = {"from": since, "kind": caption.kind, "weight": caption.weight}
        shown["words"] = list(caption.words)
        if time > since:
            shown["at"] = time
        if caption.why:
            shown["why"] = list(caption.why)
        if caption.nodes:
            shown["nodes"] = list(caption.nodes)
        if caption.labels:
            shown["messages"] = [[id, label] for id, label in caption.labels.items()]
        chapter = caption.chapter or (caption.words if gap or not self.captions else ())
        if chapter and chapter != self._chapter:
            if gap:
                self.captions[-1]["chapter"] = _heading(self.captions[-1]["words"])
            shown["chapter"] = _heading(caption.title or chapter)
            self._chapter = chapter
        elif caption.title:
            shown["title"] = list(caption.title)
        return shown


def _heading(words: Sequence[Any]) -> list[Any]:
    """A sentence as the name of a chapter: without its full stop."""
    return [words[0].removesuffix("."), *words[1:]]
