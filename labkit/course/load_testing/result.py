"""The result of a load test: throughput, latency, the effect of each kill, and a linearizability
verdict.
"""

from __future__ import annotations

import math
from dataclasses import dataclass
from functools import cached_property
from html import escape
from itertools import pairwise
from typing import Any

from labkit.check.diagram import image
from labkit.check.history import History
from labkit.check.linearizability import linearizable
from labkit.check.operation import Op
from labkit.check.verdict import SIGNS, Verdict
from labkit.course.load_testing.chart import draw
from labkit.course.load_testing.timing import Outage, brief, latency, percentile
from labkit.display import STYLE, Displayable

NOTICED = 0.1  # seconds without any answer, which a client might notice


@dataclass(frozen=True, repr=False)
class LoadResult(Displayable):
    """The result of a load test.

    `history` holds all requests and kills, timed in seconds from the start.
    """

    service: str
    history: History
    rate: float
    seconds: float
    model: Any = None

    @cached_property
    def answered(self) -> list[Op]:
        return [op for op in self.history if op.type == "ok"]

    @cached_property
    def latencies(self) -> list[float]:
        """The latencies of the answered requests in seconds, in ascending order."""
        return sorted(latency(op) for op in self.answered)

    @cached_property
    def outages(self) -> list[Outage]:
        events = [event for event in self.history.events if event["process"] == "nemesis"]
        found = []
        for place, event in enumerate(events):
            if event["f"] == "kill":
                later = (
                    one["time"]
                    for one in events[place:]
                    if one["f"] == "start" and one["value"] == event["value"]
                )
                found.append(
                    Outage(event["value"], "role" in event, event["time"], next(later, math.inf))
                )
        return found

    @cached_property
    def verdict(self) -> Verdict | None:
        """Whether the answers are linearizable."""
        return (
            None
            if self.model is None
            else linearizable(self.history, self.model, max_steps=10_000_000)
        )

    def percentile(self, share: float) -> float:
        return percentile(self.latencies, share)

    def sentences(self) -> list[str]:
        """A summary: the latencies, the effect of each kill, and the verdict."""
        return [self._requests(), *map(self._kill, self.outages), *self._waiting(), *self._judged()]

    def _requests(self) -> str:
        asked = len(self.history)
        answered = len(self.answered)
        if not answered:
            return f"{asked} requests, none of them answered."
        share = (
            "all of them answered"
            if asked == answered
            else f"{asked - answered} of them unanswered"
        )
        numbers = ", ".join(
            f"{name} {brief(self.percentile(p))}" for name, p in (("p50", 0.5), ("p99", 0.99))
        )
        return (
            f"{asked} requests, {share}. Latency: {numbers}, maximum {brief(self.latencies[-1])}."
        )

    def _kill(self, outage: Outage) -> str:
        who = outage.server if outage.server[-1].isdecimal() else f"The {outage.server}"
        who += ", the leader," if outage.led else ""
        said = f"{who} was killed at {outage.start:.1f} s"
        said += "." if math.isinf(outage.end) else f" and restarted at {outage.end:.1f} s."
        pause = self._pause(outage.start)
        usual = self._pause(0.0)
        if math.isinf(pause):
            return f"{said} No request was served after that."
        if pause > max(NOTICED, 1.5 * usual):
            return f"{said} The service was unavailable for {pause:.2f} s."
        return (
            f"{said} The service stayed available: the longest gap between two replies was "
            f"{brief(pause)}."
        )

    def _pause(self, start: float) -> float:
        """The longest time without an answer that this kill may have caused: it ends later, and no
        later kill explains it.

        Infinity if there was no answer any more.
        """
        times = [0.0, *sorted(op.end or 0.0 for op in self.answered)]
        kills = [outage.start for outage in self.outages if outage.start > start]
        end = min(kills, default=math.inf)
        found = [b - a for a, b in pairwise(times) if b > start and (a <= start or b <= end)]
        return max(found, default=math.inf)

    def _waiting(self) -> list[str]:
        """The p99 that a closed-loop client would have measured, if it is much lower."""
        own: list[float] = []
        free = 0.0
        for op in self.answered:
            if (op.time or 0.0) >= free:
                own.append(latency(op))
                free = op.end or 0.0
        p99 = percentile(sorted(own), 0.99)
        if not self.outages or self.percentile(0.99) < 1.5 * p99:
            return []
        return [
            "A closed-loop client, which waits for each reply before its next request, would "
            f"have measured a p99 of {brief(p99)}, because it sends only one request during an "
            "outage (coordinated omission)."
        ]

    def _judged(self) -> list[str]:
        verdict = self.verdict
        if verdict is None or not self.answered:
            return []
        if verdict.outcome == "holds":
            return [
                "The clients' history is linearizable: a single server that never fails could "
                "have produced it."
            ]
        if verdict.outcome == "violated":
            return [
                f"{SIGNS[verdict.outcome]} The clients' history is not linearizable. {verdict.why}"
            ]
        return [f"The checker could not decide whether the history is linearizable: {verdict.why}"]

    def picture(self) -> str:
        """Throughput and latencies over time, with the kills, as an HTML image."""
        svg = draw(self.history, self.outages, self.rate, self.seconds)
        return image(
            svg, f"{self.service}: throughput and latency over time, while servers are killed"
        )

    def __repr__(self) -> str:
        return "\n".join(self.sentences())

    def _as_text(self) -> str:
        return repr(self)

    def _as_html(self) -> str:
        words = "".join(f"<li>{escape(sentence)}</li>" for sentence in self.sentences())
        return f'<div class="labkit-verdict"><style>{STYLE}</style>{self.picture()}<ul>{words}</ul></div>'
