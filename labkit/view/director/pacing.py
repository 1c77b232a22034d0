"""Decides which captions are shown, how long each stays on the screen, and where chapters begin.

Two clocks are involved. A caption covers a period of the run in *virtual* seconds, and the player
takes a number of *real* seconds to play that period. Besides, the player holds the picture still at
the caption's event until it can have been read, so reading and watching never compete.
"""

from __future__ import annotations

import math
from collections import Counter, deque
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any

from labkit.view.director.caption import DETAIL, HEADLINE, LABELS_ONLY, STEP, Caption
from labkit.view.director.narrated_steps import Arrivals
from labkit.view.director.templates import Phrase, duration, say

# A comfortable speed for technical prose, also for those who read English as a second language.
WORDS_PER_MINUTE = 200

# Real seconds. Even for two words, the eye has to travel to the caption and back.
MIN_HOLD_SECONDS = 1.2
# The picture moves at most this long between a caption's event and its end.
MAX_MOTION_SECONDS = 3.7
# A caption that is followed by another at the same instant has no motion to show.
NO_MOTION_SECONDS = 0.01
# An important message is on the screen at least this long, so that the eye can follow it.
MIN_FLIGHT_SECONDS = 0.8
# The message that causes a step flies this long before the words of its caption appear.
LEAD_IN_SECONDS = 0.6
# A gap between captions has little to see, so it passes quickly however long it is.
MIN_GAP_SECONDS = 0.2
MAX_QUIET_GAP_SECONDS = 0.7
# A gap in which captions were skipped has more to see.
SECONDS_PER_SKIPPED_CAPTION = 0.1
MAX_BUSY_GAP_SECONDS = 2.4

# Virtual seconds. Captions of the same instant are this far apart, so that each has a period.
EPSILON = 1e-5
# A caption waits at most this long for the messages of its step to arrive.
MAX_WAIT_SECONDS = 0.1

# These are multiples of the typical latency, so that they suit fast and slow networks alike.
# A step within a round trip of the open caption belongs to the same exchange of messages.
SAME_EXCHANGE_LATENCIES = 2
# A gap up to this length is too short for a caption of its own.
NEGLIGIBLE_GAP_LATENCIES = 3
# The typical latency is a moving average, in which each new message has this weight.
LATENCY_SMOOTHING = 1 / 8

# By weight: how often a caption is repeated before the first break, and the length of that break
# in real seconds. Details are the first to become tedious.
REPEATS_BEFORE_BREAK = {DETAIL: 2, STEP: 3, HEADLINE: 8}
FIRST_BREAK_SECONDS = {DETAIL: 45.0, STEP: 15.0, HEADLINE: 6.0}
# The first faults of each kind reset the repetition counts, so that their consequences are shown
# even if similar captions were shown before.
FAULTS_THAT_RESET_COUNTS = 4
# The first summary stands for this many skipped captions, and each further one for that many more.
SKIPS_PER_SUMMARY = 8
# More labels than this would clutter the picture.
MAX_LABELS = 12
# A gap's caption names this many classes of messages, and calls the rest "others".
MAX_NAMED_MESSAGE_CLASSES = 2

# Only the recent past affects a caption. These limits keep the cost of adding one constant.
RECENT_FLIGHTS = 8
RECENT_CAPTIONS = 4

# A caption as the frontend reads it. It covers the virtual times "from" to "to" in "seconds" real
# seconds. If its event happens after "from", "at" is the time of the event. There the
# player stands still for "hold" more real seconds, right after the event with the number "seq".
CaptionData = dict[str, Any]


def reading_seconds(text: str) -> float:
    """Return the real seconds for which the picture stands still while a text is read."""
    return max(MIN_HOLD_SECONDS, len(text.split()) * 60 / WORDS_PER_MINUTE)


@dataclass(frozen=True)
class CaptionContext:
    """The step that a caption is about.

    Attributes:
        time: The step's virtual time.
        seq: The sequence number of the step's last event. A loss or a mark has none, and says -1.
        cause_sent_at: When the message that caused it was sent, if there is one.
        last_due: When the last of the messages that it sent will arrive.
    """

    time: float
    seq: int = -1
    cause_sent_at: float | None = None
    last_due: float = 0.0


class RepetitionLimit:
    """Limits how often the same caption is shown without a break."""

    def __init__(self) -> None:
        self._times_shown: Counter[str] = Counter()
        self._last_shown_at: dict[str, float] = {}  # in real seconds of playing time
        self._fault_keys: set[str] = set()

    def is_reached(self, key: str, weight: int, playing_time: float) -> bool:
        """Return whether to skip this caption for now. Each break is longer than the last."""
        breaks_so_far = self._times_shown[key] - REPEATS_BEFORE_BREAK[weight]
        if breaks_so_far < 0:
            return False
        break_seconds = FIRST_BREAK_SECONDS[weight] * (breaks_so_far + 1)
        return playing_time - self._last_shown_at[key] < break_seconds

    def record(self, key: str, playing_time: float, is_fault: bool) -> None:
        """Count a caption as shown."""
        self._times_shown[key] += 1
        self._last_shown_at[key] = playing_time
        if is_fault:
            self._fault_keys.add(key)
            if self._times_shown[key] <= FAULTS_THAT_RESET_COUNTS:
                for other in self._times_shown.keys() - self._fault_keys:
                    self._times_shown[other] = min(self._times_shown[other], 1)


class Pacing:
    """Turns the narrators' captions into a sequence that covers the whole run, as JSON data.

    The latest caption is *open*: its end is not known until the next one begins. A *gap* between
    two captions gets an entry that summarizes it for the timeline and the transcript, while the
    previous caption stays on the screen. A caption that repeats is skipped for longer and longer,
    and so becomes part of a gap.

    Args:
        arrivals: The delivered messages, which the captions of gaps count.
        message_names: The name of each class of message in those captions.
        start: The virtual time at which the sequence begins.

    Attributes:
        captions: The captions that are final.
        last_change: The virtual time of the last fault, boot, or change of an attribute or a disk.
    """

    def __init__(
        self,
        arrivals: Arrivals,
        message_names: dict[Any, str],
        start: float,
    ) -> None:
        self.captions: list[CaptionData] = []
        self.last_change = -1.0
        self._arrivals = arrivals
        self._message_names = message_names
        self._repetitions = RepetitionLimit()
        self._chapter: Phrase = ()

        # The final captions end at this virtual time, and take this many real seconds.
        self._final_until = start
        self._playing_time = 0.0

        self._open_caption: CaptionData | None = None
        self._open_key_and_time = ("", -1.0)
        self._open_until = 0.0  # the open caption stays at least until this virtual time

        self._skipped_count = 0  # captions since the last final one
        self._gaps_split = 0
        self._split_at = math.inf  # the virtual time at which the current gap is to end
        self._skips_since_summary = 0
        self._summaries_shown = 0
        self._last_explanations: dict[str, Phrase] = {}  # by the captions' key
        # When the latest important messages were sent, and when they arrived.
        self._recent_flights: deque[tuple[float, float]] = deque(maxlen=RECENT_FLIGHTS)
        self._typical_latency = 0.0

    def add(self, caption: Caption, context: CaptionContext) -> None:
        """Show or skip the caption of a step."""
        time = context.time
        if time >= self._split_at:
            self._finalize(self._split_at)
        cause_sent_at = context.cause_sent_at
        if cause_sent_at is not None and (
            caption.weight > LABELS_ONLY or caption.since is not None
        ):
            self._recent_flights.append((cause_sent_at, time))

        key = caption.key or caption.words[0]
        is_simultaneous = self._open_caption is not None and (key, time) == self._open_key_and_time
        if caption.weight == LABELS_ONLY:
            self._add_labels_only(caption, context)
        elif caption.many and is_simultaneous:
            self._merge_into_open(caption, context)
        elif self._repetitions.is_reached(key, caption.weight, self._playing_time):
            self._add_repetition(caption, time, context.last_due)
        else:
            self._open(caption, key, context)

    def _open(self, caption: Caption, key: str, context: CaptionContext) -> None:
        """Make the previous caption final, and show this one."""
        time = context.time
        last_due = context.last_due
        start = self._choose_start(caption, time, context.cause_sent_at)
        follows_gap = self._finalize(start)
        caption = self._without_known_explanation(caption, key)
        self._open_caption = _caption_data(caption, start, time)
        if context.seq >= 0:
            self._open_caption["seq"] = context.seq
        self._assign_chapter(self._open_caption, caption, follows_gap)
        self._open_key_and_time = (key, time)
        self._repetitions.record(key, self._playing_time, is_fault=caption.kind == "fault")
        if not self.captions and not caption.labels and last_due <= time:
            self._open_until = math.inf  # an opening caption stays until something happens
        else:
            self._open_until = max(start, time, min(last_due, time + MAX_WAIT_SECONDS))

    def _without_known_explanation(self, caption: Caption, key: str) -> Caption:
        """Leave out an explanation that has no values, and that this caption also had last time."""
        is_known = len(caption.why) == 1 and caption.why == self._last_explanations.get(key)
        self._last_explanations[key] = caption.why
        return replace(caption, why=()) if is_known else caption

    def forget_repetitions(self) -> None:
        """Show the next captions even if they have often been shown before."""
        self._repetitions = RepetitionLimit()

    def tail(self, now: float) -> list[CaptionData]:
        """Return the captions that are not final yet, as they would be if the run ended now."""
        if now <= self._final_until and self._open_caption is None:
            return []
        return self._pending_captions(max(now, self._earliest_start()))

    def _add_labels_only(self, caption: Caption, context: CaptionContext) -> None:
        """Handle a step without a sentence. After many of them, show its summary if it has one."""
        if self._attach_to_open(caption, context.time, context.last_due):
            return
        summary_template = caption.words[0]
        skips_needed = SKIPS_PER_SUMMARY * (self._summaries_shown + 1)
        if summary_template and self._skips_since_summary >= skips_needed:
            self._summaries_shown += 1
            self._skips_since_summary = 0
            self._open(replace(caption, weight=DETAIL), summary_template, context)
        else:
            self._count_skipped(context.time)

    def _add_repetition(self, caption: Caption, time: float, last_due: float) -> None:
        """Handle a caption that is skipped because it was shown too often."""
        if caption.weight == DETAIL and caption.kind == "step":
            # It reports a change of state, which makes the open caption outdated at once.
            self._open_until = min(self._open_until, time - EPSILON)
        else:
            self._attach_to_open(caption, time, last_due)
        self._count_skipped(time)

    def _choose_start(self, caption: Caption, time: float, cause_sent_at: float | None) -> float:
        """Return when a caption begins, so that the flight of its cause is not lost in a gap."""
        requested_start = time if caption.since is None else caption.since
        start = max(requested_start, self._earliest_start())
        if cause_sent_at is None:
            return start

        self._record_latency(time - cause_sent_at)
        if start - self._open_until <= SAME_EXCHANGE_LATENCIES * self._typical_latency:
            self._open_until = start  # the open caption stays during the flight
        elif self._open_caption is not None:
            start = max(min(cause_sent_at, start), self._earliest_start())
        return start

    def _record_latency(self, latency: float) -> None:
        if self._typical_latency:
            self._typical_latency += (latency - self._typical_latency) * LATENCY_SMOOTHING
        else:
            self._typical_latency = latency

    def _count_skipped(self, time: float) -> None:
        """Count a skipped caption. Split a long gap now and then, so that it shows progress."""
        self._skipped_count += 1
        self._skips_since_summary += 1
        if self._skipped_count >= SKIPS_PER_SUMMARY * (self._gaps_split + 1):
            self._gaps_split += 1
            # The gap covers this instant, so it is final only when all of its steps are known.
            self._split_at = max(time + EPSILON, self._earliest_start())

    def _attach_to_open(self, caption: Caption, time: float, last_due: float) -> bool:
        """Add a skipped caption's labels to the open caption, and keep that open a little longer.

        Returns:
            False if no caption is open, or if the open one belongs to an earlier exchange.
        """
        exchange_end = self._open_until + SAME_EXCHANGE_LATENCIES * self._typical_latency
        if self._open_caption is None or time > exchange_end:
            return False
        latest_end = self._open_caption["from"] + 2 * MAX_WAIT_SECONDS
        self._open_until = max(self._open_until, min(last_due, latest_end))
        if caption.labels and len(self._open_caption.get("messages", ())) < MAX_LABELS:
            self._open_caption.setdefault("messages", []).extend(_label_pairs(caption))
        return True

    def _merge_into_open(self, caption: Caption, context: CaptionContext) -> None:
        """Extend the open caption to another node that does the same at the same instant."""
        merged = self._open_caption
        assert merged is not None
        subjects = merged["words"][1]
        if not isinstance(subjects, list):
            subjects = [subjects]
        _, subject, *other_values = caption.words

        merged["words"] = [caption.many, [*subjects, subject], *other_values]
        merged["nodes"] = list(dict.fromkeys([*merged.get("nodes", ()), *caption.nodes]))
        merged["messages"] = [*merged.get("messages", ()), *_label_pairs(caption)][:MAX_LABELS]
        if context.seq >= 0:
            merged["seq"] = context.seq
        if merged.get("why") != list(caption.why):
            merged.pop("why", None)
        if "chapter" in merged:
            merged["chapter"] = _heading(merged["words"])

    def _assign_chapter(self, data: CaptionData, caption: Caption, follows_gap: bool) -> None:
        """Begin a chapter if the caption names a new one, follows a gap, or is the first."""
        chapter = caption.chapter
        if not chapter and (follows_gap or not self.captions):
            chapter = caption.words

        if chapter and chapter != self._chapter:
            if follows_gap:  # the gap becomes a chapter of its own
                gap = self.captions[-1]
                gap["chapter"] = _heading(gap["words"])
            data["chapter"] = _heading(caption.title or chapter)
            self._chapter = chapter
        elif caption.title:
            data["title"] = list(caption.title)

    def _earliest_start(self) -> float:
        """Return the earliest virtual time at which the next caption may begin."""
        if self._open_caption is None:
            return self._final_until
        return float(max(self._final_until, self._open_caption.get("at", 0.0))) + EPSILON

    def _finalize(self, end: float) -> bool:
        """Make the captions up to `end` final, and return whether the last one is a gap."""
        pending_captions = self._pending_captions(end)
        self.captions += pending_captions
        self._playing_time += sum(
            caption["seconds"] + caption.get("hold", 0.0) for caption in pending_captions
        )
        self._final_until = end
        self._open_caption = None
        self._skipped_count = 0
        self._split_at = math.inf
        self._arrivals.forget(end)
        return bool(pending_captions) and pending_captions[-1]["kind"] in ("quiet", "same")

    def _pending_captions(self, end: float) -> list[CaptionData]:
        """Return the captions after the final ones, up to `end`: the open one, and a gap."""
        start = self._final_until
        if self._open_caption is None:
            # A fault right after the boot has the smallest time above 0, which leaves no gap.
            has_gap = start < end and end >= EPSILON
            return [self._gap_caption(start, end)] if has_gap else []

        open_end = min(max(self._open_until, self._earliest_start()), end)
        negligible_gap = max(
            (open_end - start) / 2, NEGLIGIBLE_GAP_LATENCIES * self._typical_latency
        )
        if end - open_end <= negligible_gap:
            open_end = end
        timing = self._timing(self._open_caption, open_end)
        caption: CaptionData = {**self._open_caption, "to": open_end, **timing}
        text = f"{say(caption['words'])} {say(caption.get('why', ()))}"
        caption["hold"] = round(reading_seconds(text), 2)
        if open_end == end:
            return [caption]
        return [caption, self._gap_caption(open_end, end)]

    def _timing(self, caption: CaptionData, end: float) -> dict[str, float]:
        """Return a caption's real "seconds", and the "lead": the part of them before its event."""
        if "at" not in caption:
            return {"seconds": self._motion_seconds(caption, caption["from"], end)}
        # The lead-in is shorter if only a small part of the flight is left to show.
        virtual_lead_in = caption["at"] - caption["from"]
        full_lead_in = max(virtual_lead_in, self._typical_latency / 2)
        lead_in = round(LEAD_IN_SECONDS * virtual_lead_in / full_lead_in, 2)
        seconds = lead_in + self._motion_seconds(caption, caption["at"], end)
        return {"lead": lead_in, "seconds": round(seconds, 2)}

    def _motion_seconds(self, caption: CaptionData, start: float, end: float) -> float:
        """Return the real seconds needed to see a caption's messages travel."""
        if end - start <= 2 * EPSILON:
            return NO_MOTION_SECONDS
        seconds = MIN_FLIGHT_SECONDS if "messages" in caption else MIN_GAP_SECONDS
        for sent_at, arrived_at in self._recent_flights:
            fraction_in_flight = _overlap(sent_at, arrived_at, start, end) / (end - start)
            if fraction_in_flight > 0 and arrived_at <= end + EPSILON:
                missing_seconds = MIN_FLIGHT_SECONDS - self._seconds_played(sent_at, arrived_at)
                seconds = max(seconds, missing_seconds / fraction_in_flight)
        return round(min(seconds, MAX_MOTION_SECONDS), 2)

    def _seconds_played(self, start: float, end: float) -> float:
        """Return the real seconds that the latest final captions spend on a virtual period."""
        seconds = 0.0
        for caption in self.captions[-RECENT_CAPTIONS:]:
            overlap = _overlap(start, end, caption["from"], caption["to"])
            seconds += caption["seconds"] * overlap / (caption["to"] - caption["from"])
        return seconds

    def _gap_caption(self, start: float, end: float) -> CaptionData:
        """Summarize a period of silence, of messages that change nothing, or of skipped steps."""
        if self._skipped_count:
            extra_seconds = SECONDS_PER_SKIPPED_CAPTION * self._skipped_count
            seconds = min(MAX_QUIET_GAP_SECONDS + extra_seconds, MAX_BUSY_GAP_SECONDS)
        else:
            seconds = min(MIN_GAP_SECONDS + end - start, MAX_QUIET_GAP_SECONDS)

        gap: CaptionData = {"from": start, "to": end, "weight": DETAIL, "kind": "same"}
        span = duration(end - start)
        arrivals = self._arrivals.between(start, end)
        has_changes = self.last_change > start
        traffic = self._describe_traffic(arrivals, span, has_changes)
        if traffic:
            gap["words"] = traffic
        elif has_changes:
            gap["words"] = ["Time advances by {}.", span]
        else:
            has_traffic = arrivals or self._arrivals.has_send_between(start, end)
            template = "Nothing changes for {}." if has_traffic else "Nothing happens for {}."
            gap |= {"kind": "quiet", "words": [template, span]}
        return gap | {"seconds": round(seconds, 2)}

    def _describe_traffic(self, arrivals: Counter[Any], span: str, has_changes: bool) -> list[Any]:
        """Return a phrase about the messages of a gap, which is empty if none is worth naming."""
        counts_by_name: Counter[str] = Counter()
        for message_type, count in arrivals.items():
            counts_by_name[self._message_names.get(message_type, "message")] += count
        del counts_by_name[""]  # the classes that a narrator omits from summaries
        if not counts_by_name:
            return []

        names = [name for name, _ in counts_by_name.most_common(MAX_NAMED_MESSAGE_CLASSES)]
        if len(counts_by_name) > MAX_NAMED_MESSAGE_CLASSES:
            names.append("others")
        if has_changes:
            template = "In {}, the nodes exchange {} message(s) ({})."
        else:
            template = "For {}, nothing changes. The nodes exchange {} message(s) ({})."
        return [template, span, counts_by_name.total(), names]


def _caption_data(caption: Caption, start: float, time: float) -> CaptionData:
    """Convert a caption that begins at `start`, for an event at `time`, to the frontend's form."""
    data: CaptionData = {
        "from": start,
        "kind": caption.kind,
        "weight": caption.weight,
        "words": list(caption.words),
    }
    if time > start:
        data["at"] = time
    if caption.why:
        data["why"] = list(caption.why)
    if caption.nodes:
        data["nodes"] = list(caption.nodes)
    if caption.labels:
        data["messages"] = _label_pairs(caption)
    return data


def _label_pairs(caption: Caption) -> list[list[Any]]:
    return [[message_id, label] for message_id, label in caption.labels.items()]


def _overlap(start: float, end: float, other_start: float, other_end: float) -> float:
    """Return the length of the intersection of two periods."""
    return max(0.0, min(end, other_end) - max(start, other_start))


def _heading(words: Sequence[Any]) -> list[Any]:
    """Turn a sentence into the name of a chapter, by removing its full stop."""
    return [words[0].removesuffix("."), *words[1:]]
