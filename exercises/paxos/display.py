"""Shows what a learner's schedule does to one of the faulty variants of Paxos."""

from __future__ import annotations

from typing import Any

from labkit import LabkitError
from labkit.display import STYLE, Card, markup
from labkit.view import Replay

from .checks import BROKEN, judge_schedule

RESULT = """
<div class="labkit-result">
  <style>{{ style|safe }}</style>
  <div class="said {{ outcome }}">{{ message }}.</div>
</div>
{{ replay|safe }}
"""


def carry(name: str, schedules: Any) -> Card:
    """Run the faulty variant `name` under its schedule, and show the verdict and a replay."""
    if name not in BROKEN or not isinstance(schedules, dict):
        raise LabkitError(f"carry(name, schedules): the names are {', '.join(BROKEN)}")
    verdict, cluster = judge_schedule(name, schedules.get(name, ""))
    message = verdict if isinstance(verdict, str) else verdict.message
    html = markup(
        RESULT,
        style=STYLE,
        outcome="holds" if isinstance(verdict, str) else "violated",
        message=message,
        replay="" if cluster is None else Replay(cluster).fragment(),
    )
    return Card(str(html), f"{message}.")
