"""The result of a load test: latencies, the effect of each kill, and a linearizability verdict."""

from __future__ import annotations

import math
from dataclasses import dataclass
from functools import cached_property
from itertools import pairwise
from typing import Any

from labkit.check.diagram import image
from labkit.check.history import History
from labkit.check.linearizability import linearizable
from labkit.check.operation import Op
from labkit.check.verdict import SIGNS, Verdict
from labkit.course.load_testing.chart import draw
from labkit.course.load_testing.timing import Outage, format_duration, latency, percentile
from labkit.display import STYLE, Displayable, markup

# Seconds. A shorter gap between two replies is not reported as unavailability, because a client
# would hardly notice it.
NOTICEABLE_GAP = 0.1
# Real timings are noisy, so a duration counts as longer than another only if it exceeds the other
# by this factor.
SIGNIFICANT_RATIO = 1.5
# The budget of the linearizability checker, whose search can take exponential time.
MAX_CHECKER_STEPS = 10_000_000

_RESULT_HTML = """
<div class="labkit-verdict">
  <style>{{ style|safe }}</style>
  {{ picture|safe }}
  <ul>{% for sentence in sentences %}<li>{{ sentence }}</li>{% endfor %}</ul>
</div>
"""


@dataclass(frozen=True, repr=False)
class LoadResult(Displayable):
    """The result of a load test.

    Attributes:
        service: The name of the service.
        history: All requests, kills and restarts, timed in seconds from the start.
        rate: The offered load, in requests per second.
        seconds: How long requests were sent.
        model: The specification for the linearizability check. None skips the check.
    """

    service: str
    history: History
    rate: float
    seconds: float
    model: Any = None

    @cached_property
    def answered(self) -> list[Op]:
        """The requests that got a reply."""
        return [op for op in self.history if op.type == "ok"]

    @cached_property
    def latencies(self) -> list[float]:
        """The latencies of the answered requests in seconds, in ascending order."""
        return sorted(latency(op) for op in self.answered)

    @cached_property
    def outages(self) -> list[Outage]:
        """One outage for each kill, in order."""
        faults = [event for event in self.history.events if event["process"] == "nemesis"]
        outages = []
        for index, fault in enumerate(faults):
            if fault["f"] != "kill":
                continue
            server = fault["value"]
            later_faults = [other for other in faults[index:] if other["value"] == server]
            restart_times = [other["time"] for other in later_faults if other["f"] == "start"]
            end = restart_times[0] if restart_times else math.inf
            outages.append(Outage(server, was_leader="role" in fault, start=fault["time"], end=end))
        return outages

    @cached_property
    def verdict(self) -> Verdict | None:
        """Whether the history is linearizable, or None if there is no model to check it against."""
        if self.model is None:
            return None
        return linearizable(self.history, self.model, max_steps=MAX_CHECKER_STEPS)

    def percentile(self, share: float) -> float:
        """Return a percentile of the latencies in seconds, for a `share` from 0 to 1."""
        return percentile(self.latencies, share)

    def sentences(self) -> list[str]:
        """Summarize the latencies, the effect of each kill, and the verdict."""
        sentences = [
            self._describe_requests(),
            *(self._describe_outage(outage) for outage in self.outages),
            self._describe_coordinated_omission(),
            self._describe_verdict(),
        ]
        return [sentence for sentence in sentences if sentence]

    def picture(self) -> str:
        """Return the chart of throughput and latency over time, as an HTML image."""
        svg = draw(self.history, self.outages, self.rate, self.seconds)
        description = f"{self.service}: throughput and latency over time, while servers are killed"
        return image(svg, description)

    def _describe_requests(self) -> str:
        request_count = len(self.history)
        if not self.answered:
            return f"{request_count} requests, none of them answered."

        unanswered_count = request_count - len(self.answered)
        outcome = (
            f"{unanswered_count} of them unanswered" if unanswered_count else "all of them answered"
        )
        p50 = format_duration(self.percentile(0.5))
        p99 = format_duration(self.percentile(0.99))
        maximum = format_duration(self.latencies[-1])
        return (
            f"{request_count} requests, {outcome}. Latency: p50 {p50}, p99 {p99}, maximum "
            f"{maximum}."
        )

    def _describe_outage(self, outage: Outage) -> str:
        is_numbered = outage.server[-1].isdecimal()  # "n2 was killed", but "The master was killed"
        subject = outage.server if is_numbered else f"The {outage.server}"
        if outage.was_leader:
            subject += ", the leader,"
        kill_sentence = f"{subject} was killed at {outage.start:.1f} s"
        if math.isfinite(outage.end):
            kill_sentence += f" and restarted at {outage.end:.1f} s"

        gap = self._longest_gap_after(outage.start)
        usual_gap = self._longest_gap_after(0.0)  # before the first kill
        if math.isinf(gap):
            return f"{kill_sentence}. No request was served after that."
        if gap > max(NOTICEABLE_GAP, SIGNIFICANT_RATIO * usual_gap):
            return f"{kill_sentence}. The service was unavailable for {gap:.2f} s."
        return (
            f"{kill_sentence}. The service stayed available: the longest gap between two replies "
            f"was {format_duration(gap)}."
        )

    def _longest_gap_after(self, time: float) -> float:
        """Return the longest gap between replies that a kill at this time may have caused.

        That is the gap which contains the time, or a later one that ends before the next kill. The
        result is infinite if no reply came after that time.
        """
        reply_times = [0.0, *sorted(op.end or 0.0 for op in self.answered)]
        later_kills = [outage.start for outage in self.outages if outage.start > time]
        next_kill = min(later_kills, default=math.inf)

        gaps = []
        for start, end in pairwise(reply_times):
            if start <= time < end or time < end <= next_kill:
                gaps.append(end - start)
        return max(gaps, default=math.inf)

    def _describe_coordinated_omission(self) -> str | None:
        """Report the p99 that a closed-loop client would have measured, if it is much lower."""
        # A closed-loop client sends a request only after the reply to its previous one.
        latencies: list[float] = []
        idle_since = 0.0
        for op in self.answered:
            if (op.time or 0.0) >= idle_since:
                latencies.append(latency(op))
                idle_since = op.end or 0.0

        closed_loop_p99 = percentile(sorted(latencies), 0.99)
        if not self.outages or self.percentile(0.99) < SIGNIFICANT_RATIO * closed_loop_p99:
            return None
        return (
            "A closed-loop client, which waits for each reply before its next request, would "
            f"have measured a p99 of {format_duration(closed_loop_p99)}, because it sends only "
            "one request during an outage (coordinated omission)."
        )

    def _describe_verdict(self) -> str | None:
        verdict = self.verdict
        if verdict is None or not self.answered:
            return None
        if verdict.outcome == "holds":
            return (
                "The clients' history is linearizable: a single server that never fails could "
                "have produced it."
            )
        if verdict.outcome == "violated":
            sign = SIGNS[verdict.outcome]
            return f"{sign} The clients' history is not linearizable. {verdict.why}"
        return f"The checker could not decide whether the history is linearizable: {verdict.why}"

    def __repr__(self) -> str:
        return "\n".join(self.sentences())

    def _as_text(self) -> str:
        return repr(self)

    def _as_html(self) -> str:
        html = markup(_RESULT_HTML, style=STYLE, picture=self.picture(), sentences=self.sentences())
        return str(html)
