"""What a load test has found: throughput, latencies, what each kill did, and whether the answers were linearizable."""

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
from labkit.course.load_testing.timing import Down, brief, latency, percentile
from labkit.display import STYLE, Displayable

NOTICED = 0.1  # seconds without any answer, of which a customer might take notice


@dataclass(frozen=True, repr=False)
class LoadResult(Displayable):
    """The history has the requests of all customers, and the kills. A request's time is when it was due."""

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
        """In seconds, from when each request was due until its answer; the quickest first."""
        return sorted(latency(op) for op in self.answered)

    @cached_property
    def downs(self) -> list[Down]:
        events = [event for event in self.history.events if event["process"] == "nemesis"]
        found = []
        for place, event in enumerate(events):
            if event["f"] == "kill":
                later = (
                    one["time"] for one in events[place:] if one["f"] == "start" and one["value"] == event["value"]
                )
                found.append(Down(event["value"], "role" in event, event["time"], next(later, math.inf)))
        return found

    @cached_property
    def verdict(self) -> Verdict | None:
        """Whether the answers are linearizable."""
        return None if self.model is None else linearizable(self.history, self.model, time_limit=10.0)

    def percentile(self, share: float) -> float:
        return percentile(self.latencies, share)

    def sentences(self) -> list[str]:
        """What happened, in order."""
        return [self._requests(), *map(self._kill, self.downs), *self._waiting(), *self._judged()]

    def _requests(self) -> str:
        asked, answered = len(self.history), len(self.answered)
        if not answered:
            return f"{asked} requests, and no answer."
        share = "all of them answered" if asked == answered else f"{asked - answered} of them without an answer"
        numbers = ", ".join(f"{name} {brief(self.percentile(p))}" for name, p in (("p50", 0.5), ("p99", 0.99)))
        return f"{asked} requests, {share}. Latency: {numbers}, the slowest {brief(self.latencies[-1])}."

    def _kill(self, down: Down) -> str:
        who = down.server if down.server[-1].isdecimal() else f"The {down.server}"
        who += ", the leader," if down.led else ""
        said = f"{who} was killed at {down.start:.1f} s"
        said += "." if math.isinf(down.end) else f", and was back at {down.end:.1f} s."
        pause, usual = self._pause(down.start), self._pause(0.0)
        if math.isinf(pause):
            return f"{said} Nobody was served after that."
        if pause > max(NOTICED, 1.5 * usual):
            return f"{said} Nobody was served for {pause:.2f} s."
        return f"{said} The service went on, and no pause between two answers was longer than {brief(pause)}."

    def _pause(self, start: float) -> float:
        """The longest time without an answer that this kill may have caused: it ends later, and no later kill explains
        it. Infinity if there was no answer any more."""
        times = [0.0, *sorted(op.end or 0.0 for op in self.answered)]
        kills = [down.start for down in self.downs if down.start > start]
        end = min(kills, default=math.inf)
        found = [b - a for a, b in pairwise(times) if b > start and (a <= start or b <= end)]
        return max(found, default=math.inf)

    def _waiting(self) -> list[str]:
        """What somebody would have measured who waits for each answer before asking again."""
        own, free = list[float](), 0.0
        for op in self.answered:
            if (op.time or 0.0) >= free:
                own.append(latency(op))
                free = op.end or 0.0
        p99 = percentile(sorted(own), 0.99)
        if not self.downs or self.percentile(0.99) < 1.5 * p99:
            return []
        return [
            f"Somebody who waits for each answer before asking again would have measured a p99 of {brief(p99)}: while "
            "nobody is served, they ask only once."
        ]

    def _judged(self) -> list[str]:
        verdict = self.verdict
        if verdict is None or not self.answered:
            return []
        if verdict.outcome == "holds":
            return ["What the customers were told is linearizable: one server that never fails could have said it."]
        if verdict.outcome == "violated":
            return [f"{SIGNS[verdict.outcome]} What the customers were told is not linearizable. {verdict.why}"]
        return [f"Nobody knows whether it was linearizable: {verdict.why}"]

    def picture(self) -> str:
        """Throughput and latencies over time, with the kills, as an HTML image."""
        svg = draw(self.history, self.downs, self.rate, self.seconds)
        return image(svg, f"{self.service}: throughput and latency over time, while servers are killed")

    def __repr__(self) -> str:
        return "\n".join(self.sentences())

    def _as_text(self) -> str:
        return repr(self)

    def _as_html(self) -> str:
        words = "".join(f"<li>{escape(sentence)}</li>" for sentence in self.sentences())
        return f'<div class="labkit-verdict"><style>{STYLE}</style>{self.picture()}<ul>{words}</ul></div>'
