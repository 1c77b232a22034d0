"""Decides which captions are shown, how long each stays on the screen, and where chapters begin.

Two clocks are involved. A caption covers a period of the run in *virtual* seconds, and the player
takes a number of *real* seconds to play that period.
"""

from __future__ import annotations

import math
from collections import Counter, deque
from collections.abc import Callable, Sequence
from typing import Any

from labkit.view.director.caption import DETAIL, HEADLINE, LABELS_ONLY, STEP, Caption
from labkit.view.director.narrated_steps import Arrivals
from labkit.view.director.templates import Phrase, duration, say

# Real seconds. A caption stays long enough to be read, but not so long that the animation drags.
MIN_CAPTION_SECONDS = 1.2
MAX_CAPTION_SECONDS = 3.7
# A sentence takes longer to read when its template is shown for the first time.
READING_SECONDS_PER_CHARACTER = 0.003
# An important message is on the screen at least this long, so that the eye can follow it.
MIN_FLIGHT_SECONDS = 0.8
# The message that causes a step flies this long before the words of its caption appear.
LEAD_SECONDS = 0.6
# A gap between captions has little to see, so it passes quickly however long it is.
MIN_GAP_SECONDS = 0.2
MAX_QUIET_GAP_SECONDS = 0.7
# A gap in which captions were skipped has more to see.
SECONDS_PER_SKIPPED_CAPTION = 0.1
MAX_BUSY_GAP_SECONDS = 2 * MIN_CAPTION_SECONDS

# Virtual seconds. Captions of the same instant are this far apart, so that each has a period.
EPSILON = 1e-5
# A caption waits at most this long for the messages of its step to arrive.
MAX_HOLD_SECONDS = 0.1

# These are multiples of the typical latency, so that they suit fast and slow networks alike.
# A step within a round trip of the open caption belongs to the same exchange of messages.
SAME_EXCHANGE_LATENCIES = 2
# A gap up to this length is too short for a caption of its own.
NEGLIGIBLE_GAP_LATENCIES = 3
# A gap beyond this length may replace the previous caption by a headline.
LONG_GAP_LATENCIES = 4
# The typical latency is a moving average, in which each new message has this weight.
LATENCY_SMOOTHING = 1 / 8

# By weight: how often a caption is repeated before the first break, and the length of that break
# in real seconds. Details are the first to become tedious.
REPEATS_BEFORE_BREAK = {DETAIL: 2, STEP: 4, HEADLINE: 8}
FIRST_BREAK_SECONDS = {DETAIL: 15.0, STEP: 2.0, HEADLINE: 3.0}
# The first faults of each kind reset the repetition counts, so that their consequences are shown
# even if similar captions were shown before.
FAULTS_THAT_RESET_COUNTS = 4
# After this many visible changes without a caption, the previous one no longer fits the picture.
CHANGES_UNTIL_OUTDATED = 3
# The first summary stands for this many skipped captions, and each further one for that many more.
SKIPS_PER_SUMMARY = 8
# More labels than this would clutter the picture.
MAX_LABELS = 12
# A gap's caption names this many classes of messages, and calls the rest "others".
MAX_NAMED_MESSAGE_CLASSES = 2

# Only the recent past affects a caption. These limits keep the cost of adding one constant.
RECENT_FLIGHTS = 8
RECENT_CAPTIONS = 4
RECENT_SUMMARIES = 50

# A caption as the frontend reads it. It covers the virtual times "from" to "to" in "seconds" real
# seconds. If its event happens after "from", "at" is the time of the event.
CaptionData = dict[str, Any]
# For each node that collects votes, the voters so far and the number that it needs.
Votes = dict[str, tuple[list[str], int]]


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

    def record(self, key: str, playing_time: float, is_fault: bool) -> bool:
        """Count a caption as shown, and return whether this is the first time."""
        self._times_shown[key] += 1
        self._last_shown_at[key] = playing_time
        if is_fault:
            self._fault_keys.add(key)
            if self._times_shown[key] <= FAULTS_THAT_RESET_COUNTS:
                for other in self._times_shown.keys() - self._fault_keys:
                    self._times_shown[other] = min(self._times_shown[other], 1)
        return self._times_shown[key] == 1


class Pacing:
    """Turns the narrators' captions into a sequence that covers the whole run, as JSON data.

    The latest caption is *open*: its end is not known until the next one begins. A *gap* between
    two captions gets a caption that summarizes it. A caption that repeats is skipped for longer
    and longer, and so becomes part of a gap.

    Args:
        arrivals: The delivered messages, which the captions of gaps count.
        message_names: The name of each class of message in those captions.
        votes: Returns the votes that are being collected now.
        start: The virtual time at which the sequence begins.

    Attributes:
        captions: The captions that are final.
        last_change: The virtual time at which a public attribute last changed.
        uncaptioned_changes: The times of the latest visible changes that have no caption.
    """

    def __init__(
        self,
        arrivals: Arrivals,
        message_names: dict[Any, str],
        votes: Callable[[], Votes],
        start: float,
    ) -> None:
        self.captions: list[CaptionData] = []
        self.last_change = -1.0
        self.uncaptioned_changes = deque(
            [-1.0] * CHANGES_UNTIL_OUTDATED, maxlen=CHANGES_UNTIL_OUTDATED
        )
        self._arrivals = arrivals
        self._message_names = message_names
        self._current_votes = votes
        self._repetitions = RepetitionLimit()
        self._chapter: Phrase = ()

        # The final captions end at this virtual time, and take this many real seconds.
        self._final_until = start
        self._playing_time = 0.0

        self._open_caption: CaptionData | None = None
        self._open_key_and_time = ("", -1.0)
        self._open_is_new = False  # whether its template is shown for the first time
        self._hold_until = 0.0  # the open caption stays at least until this virtual time

        self._skipped_count = 0  # captions since the last final one
        self._gaps_split = 0
        # The summaries that narrators passed to `labels_only`, with their times.
        self._summaries: deque[tuple[float, Phrase]] = deque(maxlen=RECENT_SUMMARIES)
        # When the latest important messages were sent, and when they arrived.
        self._recent_flights: deque[tuple[float, float]] = deque(maxlen=RECENT_FLIGHTS)
        self._typical_latency = 0.0

    def add(
        self, caption: Caption, time: float, cause_sent_at: float | None, last_due: float
    ) -> None:
        """Show or skip the caption of a step.

        Args:
            caption: The caption.
            time: The virtual time of the step.
            cause_sent_at: When the message that caused the step was sent, if there is one.
            last_due: When the last of the messages that the step sent will arrive.
        """
        if cause_sent_at is not None and (
            caption.weight > LABELS_ONLY or caption.since is not None
        ):
            self._recent_flights.append((cause_sent_at, time))

        if caption.weight == LABELS_ONLY:
            self._add_labels_only(caption, time, last_due)
            return
        key = caption.key or caption.words[0]
        if (
            caption.many
            and self._open_caption is not None
            and (key, time) == self._open_key_and_time
        ):
            self._merge_into_open(caption)
            return
        if self._repetitions.is_reached(key, caption.weight, self._playing_time):
            self._add_repetition(caption, time, last_due)
            return

        start = self._choose_start(caption, time, cause_sent_at)
        follows_gap = self._finalize(start)
        self._open_caption = _caption_data(caption, start, time, self._current_votes())
        self._assign_chapter(self._open_caption, caption, follows_gap)
        self._open_key_and_time = (key, time)
        self._open_is_new = self._repetitions.record(
            key, self._playing_time, is_fault=caption.kind == "fault"
        )
        if not self.captions and not caption.labels and last_due <= time:
            self._hold_until = math.inf  # an opening caption stays until something happens
        else:
            self._hold_until = max(start, time, min(last_due, time + MAX_HOLD_SECONDS))

    def tail(self, now: float) -> list[CaptionData]:
        """Return the captions that are not final yet, as they would be if the run ended now."""
        if now <= self._final_until and self._open_caption is None:
            return []
        return self._pending_captions(max(now, self._earliest_start()))

    def _add_labels_only(self, caption: Caption, time: float, last_due: float) -> None:
        self._add_later_votes(time)
        if caption.words[0]:
            self._summaries.append((time, caption.words))
        if not self._attach_to_open(caption, time, last_due):
            self._count_skipped(time)

    def _add_repetition(self, caption: Caption, time: float, last_due: float) -> None:
        """Handle a caption that is skipped because it was shown too often."""
        if caption.weight == DETAIL and caption.kind == "step":
            # It reports a change of state, which makes the open caption outdated at once.
            self.uncaptioned_changes += [time] * CHANGES_UNTIL_OUTDATED
            self._hold_until = min(self._hold_until, time - EPSILON)
        else:
            self._attach_to_open(caption, time, last_due)
        self._count_skipped(time)

    def _add_later_votes(self, time: float) -> None:
        """Record the votes that arrive while the open caption is on the screen."""
        if self._open_caption is None or "votes" not in self._open_caption:
            return
        for node, (voters, _) in self._current_votes().items():
            tally = self._open_caption["votes"].get(node)
            if tally is None:
                continue
            counted_voters = [*tally["from"], *(voter for voter, _ in tally.get("later", ()))]
            new_votes = [[voter, time] for voter in voters if voter not in counted_voters]
            if new_votes:
                tally.setdefault("later", []).extend(new_votes)

    def _choose_start(self, caption: Caption, time: float, cause_sent_at: float | None) -> float:
        """Return when a caption begins, so that the flight of its cause is not lost in a gap."""
        requested_start = time if caption.since is None else caption.since
        start = max(requested_start, self._earliest_start())
        if cause_sent_at is None:
            return start

        self._record_latency(time - cause_sent_at)
        if start - self._hold_until <= SAME_EXCHANGE_LATENCIES * self._typical_latency:
            self._hold_until = start  # the open caption stays during the flight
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
        if self._skipped_count >= SKIPS_PER_SUMMARY * (self._gaps_split + 1):
            self._gaps_split += 1
            self._finalize(max(time, self._earliest_start()) + EPSILON)

    def _attach_to_open(self, caption: Caption, time: float, last_due: float) -> bool:
        """Add a skipped caption's labels to the open caption, and hold that a little longer.

        Returns:
            False if no caption is open, or if the open one belongs to an earlier exchange.
        """
        exchange_end = self._hold_until + SAME_EXCHANGE_LATENCIES * self._typical_latency
        if self._open_caption is None or time > exchange_end:
            return False
        longest_hold = self._open_caption["from"] + 2 * MAX_HOLD_SECONDS
        self._hold_until = max(self._hold_until, min(last_due, longest_hold))
        if caption.labels and len(self._open_caption.get("messages", ())) < MAX_LABELS:
            self._open_caption.setdefault("messages", []).extend(_label_pairs(caption))
        return True

    def _merge_into_open(self, caption: Caption) -> None:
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
        self._playing_time += sum(caption["seconds"] for caption in pending_captions)
        self._final_until = end
        self._open_caption = None
        self._skipped_count = 0
        self._arrivals.forget(end)
        return bool(pending_captions) and pending_captions[-1]["kind"] in ("quiet", "same")

    def _pending_captions(self, end: float) -> list[CaptionData]:
        """Return the captions after the final ones, up to `end`: the open one, and a gap."""
        start = self._final_until
        if self._open_caption is None:
            return [self._gap_caption(start, end)] if start < end else []

        open_end = min(max(self._hold_until, self._earliest_start()), end)
        negligible_gap = max(
            (open_end - start) / 2, NEGLIGIBLE_GAP_LATENCIES * self._typical_latency
        )
        if end - open_end <= negligible_gap:
            open_end = end
        caption = self._open_caption | {"to": open_end} | self._timing(self._open_caption, open_end)
        if open_end == end:
            return [caption]

        gap = self._gap_caption(open_end, end)
        if "headline" in gap:
            # A caption normally stays on the screen during the gap. Make up for that reading time.
            caption["seconds"] = round(caption["seconds"] + LEAD_SECONDS, 2)
        return [caption, gap]

    def _timing(self, caption: CaptionData, end: float) -> dict[str, float]:
        """Return a caption's real "seconds", and the "lead": the part of them before its event."""
        if "at" not in caption:
            return {"seconds": self._display_seconds(caption, caption["from"], end)}
        # The lead is shorter if only a small part of the flight is left to show.
        virtual_lead = caption["at"] - caption["from"]
        lead = round(LEAD_SECONDS * virtual_lead / max(virtual_lead, self._typical_latency / 2), 2)
        seconds = lead + self._display_seconds(caption, caption["at"], end)
        return {"lead": lead, "seconds": round(seconds, 2)}

    def _display_seconds(self, caption: CaptionData, start: float, end: float) -> float:
        """Return the real seconds needed to read a caption, and to see its messages travel."""
        seconds = MIN_CAPTION_SECONDS
        if self._open_is_new:
            text = say(caption["words"]) + say(caption.get("why", ()))
            seconds += READING_SECONDS_PER_CHARACTER * len(text)
        for sent_at, arrived_at in self._recent_flights:
            fraction_in_flight = _overlap(sent_at, arrived_at, start, end) / (end - start)
            if fraction_in_flight > 0 and arrived_at <= end + EPSILON:
                missing_seconds = MIN_FLIGHT_SECONDS - self._seconds_played(sent_at, arrived_at)
                seconds = max(seconds, missing_seconds / fraction_in_flight)
        return round(min(seconds, MAX_CAPTION_SECONDS), 2)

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
        reading_seconds = max(seconds, MIN_CAPTION_SECONDS)

        gap: CaptionData = {"from": start, "to": end, "weight": DETAIL, "kind": "same"}
        summary_time, summary = self._latest_summary(before=end)
        if summary_time > start:
            gap |= {"at": summary_time, "words": list(summary)}
            return gap | {"seconds": round(reading_seconds, 2)}

        span = duration(end - start)
        arrivals = self._arrivals.between(start, end)
        has_changes = self.last_change > start
        traffic = self._describe_traffic(arrivals, span, has_changes)
        if has_changes and self._outdates_previous_caption(start, end):
            if self._skipped_count:
                headline = "Similar steps follow for {}."
            else:
                headline = "The animation skips ahead by {}."
            gap |= {"headline": True, "words": [headline, span], "why": traffic}
            seconds = reading_seconds
        elif traffic:
            gap["words"] = traffic
        elif has_changes:
            gap["words"] = ["Time advances by {}.", span]
        else:
            template = "Nothing changes for {}." if arrivals else "Nothing happens for {}."
            gap |= {"kind": "quiet", "words": [template, span]}
        return gap | {"seconds": round(seconds, 2)}

    def _latest_summary(self, before: float) -> tuple[float, Phrase]:
        for time, summary in reversed(self._summaries):
            if time < before:
                return time, summary
        return -math.inf, ()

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

    def _outdates_previous_caption(self, start: float, end: float) -> bool:
        """Return whether a gap is so long and eventful that the previous caption must go."""
        is_long = end - start > LONG_GAP_LATENCIES * self._typical_latency > 0
        return is_long and self.uncaptioned_changes[0] > start


def _caption_data(caption: Caption, start: float, time: float, votes: Votes) -> CaptionData:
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
    if votes:
        data["votes"] = {
            node: {"from": list(voters), "need": needed} for node, (voters, needed) in votes.items()
        }
    return data


def _label_pairs(caption: Caption) -> list[list[Any]]:
    return [[message_id, label] for message_id, label in caption.labels.items()]


def _overlap(start: float, end: float, other_start: float, other_end: float) -> float:
    """Return the length of the intersection of two periods."""
    return max(0.0, min(end, other_end) - max(start, other_start))


def _heading(words: Sequence[Any]) -> list[Any]:
    """Turn a sentence into the name of a chapter, by removing its full stop."""
    return [words[0].removesuffix("."), *words[1:]]
