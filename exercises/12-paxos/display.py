"""Shows what a learner's schedule does to one of the faulty variants of Paxos."""

from __future__ import annotations

from html import escape
from typing import Any

from labkit import LabkitError
from labkit.display import STYLE, Card
from labkit.view import Replay

from .checks import BROKEN, judged


def carry(name: str, schedules: Any) -> Card:
    """Deliver the messages of the variant `name` as its schedule says, and show the verdict and the
    run.
    """
    if name not in BROKEN or not isinstance(schedules, dict):
        raise LabkitError(f"carry(name, schedules): the names are {', '.join(BROKEN)}")
    verdict, cluster = judged(name, schedules.get(name, ""))
    picture = "" if cluster is None else Replay(cluster).fragment()
    said = f'<div class="said {"holds" if verdict.holds else "violated"}">{escape(verdict.message)}.</div>'
    return Card(
        f'<div class="labkit-result"><style>{STYLE}</style>{said}</div>{picture}',
        f"{verdict.message}.",
    )
