"""Checkers: functions from a trace, or the history of its clients, to a verdict with evidence.

A `Rule` is a property of a whole run. Its handlers see each `Step` of the nodes, and the `Past`.

A `History` holds only what the clients saw. `linearizable`, `consistent` (for one weaker model) and
`consistency` (for a table of all models) check operations on single objects, and `serializable`
checks transactions. `timeline` shows a history over time, with its faults and its anomalies.
"""

from typing import TYPE_CHECKING, Any

from labkit.check.checkers.consistency import ConsistencyTable, consistency, consistent
from labkit.check.checkers.linearizability import linearizable
from labkit.check.checkers.litmus import MODELS, classify
from labkit.check.checkers.staleness import lost_writes, stale_reads
from labkit.check.checkers.timeline import Timeline, timeline
from labkit.check.histories.history import History
from labkit.check.histories.models import KeyValueSpec, RegisterModel, Specification
from labkit.check.histories.operation import Op, show
from labkit.check.histories.semantics import by_name
from labkit.check.histories.verdict import VIOLATED, Verdict
from labkit.check.runs.client_properties import answers_linearizable, session_history
from labkit.check.runs.evidence import Cause, cite, describe_call, describe_step, describe_value
from labkit.check.runs.history_evidence import cite_verdict
from labkit.check.runs.invariants import Violation, no_errors
from labkit.check.runs.liveness import clients_served
from labkit.check.runs.past import Past
from labkit.check.runs.rules import Rule, first_violation
from labkit.check.runs.stalls import cite_stall
from labkit.check.runs.steps import Call, Envelope, Fields, Step, encoded_size
from labkit.engine.data.violation import Amount, Evidence
from labkit.engine.trace.state import ClusterState
from labkit.errors import Undecided

if TYPE_CHECKING:
    from labkit.check.checkers.transactions import serializable

__all__ = [
    "MODELS",
    "VIOLATED",
    "Amount",
    "Call",
    "Cause",
    "ClusterState",
    "ConsistencyTable",
    "Envelope",
    "Evidence",
    "Fields",
    "History",
    "KeyValueSpec",
    "Op",
    "Past",
    "RegisterModel",
    "Rule",
    "Specification",
    "Step",
    "Timeline",
    "Undecided",
    "Verdict",
    "Violation",
    "answers_linearizable",
    "by_name",
    "cite",
    "cite_stall",
    "cite_verdict",
    "classify",
    "clients_served",
    "consistency",
    "consistent",
    "describe_call",
    "describe_step",
    "describe_value",
    "encoded_size",
    "first_violation",
    "linearizable",
    "lost_writes",
    "no_errors",
    "serializable",
    "session_history",
    "show",
    "stale_reads",
    "timeline",
]


def __getattr__(name: str) -> Any:
    """Import `serializable` on first use, because it needs networkx, which is slow to import."""
    if name == "serializable":
        from labkit.check.checkers.transactions import serializable

        return serializable
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
