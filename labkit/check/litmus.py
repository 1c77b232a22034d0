"""Litmus tests: small histories of reads and writes, checked against several consistency models."""

from __future__ import annotations

from labkit.check import models
from labkit.check.consistency import Consistent, consistent
from labkit.check.history import History
from labkit.check.operation import Op
from labkit.check.runner import MAX_STEPS_PER_RUN, Budget
from labkit.check.sessions import value
from labkit.check.verdict import VIOLATED, Verdict
from labkit.check.views import Views
from labkit.errors import LabkitError

MODELS = (
    "linearizable",
    "sequential",
    "causal",
    "read-your-writes",
    "monotonic-reads",
    "monotonic-writes",
    "writes-follow-reads",
    "eventual",
)
MOST = 40  # operations, of which every order may have to be tried


def classify(history: History | str) -> dict[str, Verdict]:
    """Return the verdict of each of `MODELS` on a small history.

    A violation has a one-sentence reason and a minimal set of operations (`core`).

    Raises LabkitError if the history is malformed, too long, or has operations other than reads and
    writes.
    """
    history = history if isinstance(history, History) else History(history)
    if len(history) > MOST:
        raise LabkitError(
            f"{len(history)} operations are too many for an exhaustive search: use at most {MOST}"
        )
    verdicts = {
        name: consistent(history, "kv", name, max_steps=MAX_STEPS_PER_RUN) for name in MODELS
    }
    if verdicts["linearizable"].outcome == VIOLATED:
        core = _too_late(history)
        verdicts["linearizable"] = Consistent(
            "linearizable", "kv", VIOLATED, _why(core), None, tuple(core)
        )
    return verdicts


def _too_late(history: History) -> list[Op]:
    """The fewest operations that have no order in real time."""
    operations = [op for op in history if op.type != "fail"]
    views = Views(operations, models.find("kv", operations))
    return views.core(operations, "linearizable", None, Budget(MAX_STEPS_PER_RUN))


def _why(core: list[Op]) -> str:
    """Why these operations are not linearizable: most often, somebody read what others knew to be
    out of date.
    """
    for read in reversed([op for op in core if op.f == "read"]):
        before = [
            op
            for op in core
            if op.completed is not None and op.completed < read.invoked and op.key == read.key
        ]
        for other in reversed(before):
            if value(other) != value(read):
                done = "read" if other.f == "read" else "written"
                if other.process == read.process:
                    return f"{read.process} had {done} {value(other)}, and then read {value(read)}."
                return (
                    f"{read.process} read {value(read)}, after {other.process} had {done} "
                    f"{value(other)}."
                )
    return (
        f"No order of these {len(core)} operations that respects real time explains every result."
    )
