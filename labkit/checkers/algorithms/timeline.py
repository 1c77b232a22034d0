"""A history over time: one sentence, one picture, and one example of each kind of anomaly."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from labkit.checkers.algorithms.linearizability import linearizable
from labkit.checkers.algorithms.review import NO_SUCCESS, doubt_about_order, hint_at_initial
from labkit.checkers.algorithms.staleness import ADDITIONS, Staleness
from labkit.checkers.histories.diagram import image
from labkit.checkers.histories.fault_periods import FaultPeriod
from labkit.checkers.histories.history import History
from labkit.checkers.histories.models import MODELS, KeyValueSpec
from labkit.checkers.histories.operation import REGISTER_READS, Op, completion_index, show
from labkit.checkers.histories.runner import MAX_STEPS_PER_RUN
from labkit.checkers.histories.tally import has_success
from labkit.checkers.histories.timeline_picture import (
    STATUS_STYLES,
    DisplayTimes,
    default_statuses,
    draw_timeline,
    process_name,
)
from labkit.checkers.histories.verdict import HOLDS, UNKNOWN, VIOLATED, Verdict, html_card
from labkit.display import Displayable, markup
from labkit.engine.trace.descriptions import count_of
from labkit.errors import LabkitError

_MAX_NAMED_FAULTS = 2  # A sentence names this many faults, and only counts the rest.

_TIMELINE_TEMPLATE = """
<p class="said {{ outcome }}">{% if title %}<b>{{ title }}</b><br>{% endif %}{{ sentence }}</p>
{{ image|safe }}
{% if examples %}
  <ol>
    {% for name, meaning, evidence in examples %}
      <li>
        <b>{{ name }}:</b> {{ meaning }}<br>
        <small>
          {% for line in evidence %}{% if not loop.first %}<br>{% endif %}{{ line }}{% endfor %}
        </small>
      </li>
    {% endfor %}
  </ol>
{% endif %}
"""


@dataclass(repr=False)
class Timeline(Displayable):
    """The result of `timeline`. Display it in a notebook, or print it.

    Attributes:
        history: The history.
        title: A heading.
        statuses: For each operation, "ok", "failed", "unknown", "stale", "lost" or "anomaly".
        sentence: A summary of what went wrong, and when.
        outcome: "holds", "violated" or "unknown".
        verdict: The checker's verdict, or None if no checker was needed.
        lost: The lost writes (see `lost_writes`).
        stale: The stale reads (see `stale_reads`).
        acknowledged: The number of successful writes.
        reads: The number of successful reads.
        examples: A description of one anomaly of each kind, by the name of the kind.
        numbered: For each example, the operation that the picture marks with its number.

    Example:
        >>> from labkit.checkers import History, timeline
        >>> result = timeline(History("Ann: W(x)1 R(x)nil R(x)1"))
        >>> result.outcome, [str(read) for read in result.stale]
        ('violated', ['Ann: read(x) -> nil'])
    """

    history: History
    title: str
    statuses: dict[Op, str]
    sentence: str = ""
    outcome: str = UNKNOWN
    verdict: Verdict | None = None
    lost: tuple[Op, ...] = ()
    stale: tuple[Op, ...] = ()
    acknowledged: int = 0
    reads: int = 0
    examples: dict[str, str] = field(default_factory=dict)
    numbered: list[Op] = field(default_factory=list)

    @property
    def counts(self) -> dict[str, int]:
        """The number of operations with each status."""
        return dict.fromkeys(STATUS_STYLES, 0) | Counter(self.statuses.values())

    def svg(self) -> str:
        """Return the picture alone. It follows the reader's light or dark theme."""
        return draw_timeline(self.history, self.statuses, self.numbered, self.sentence)

    def __repr__(self) -> str:
        lines = [line for line in (self.title, self.sentence) if line]
        status_counts = [f"{count:,} {status}" for status, count in self.counts.items() if count]
        if status_counts:
            lines.append(f"Operations: {', '.join(status_counts)}.")
        for number, example in enumerate(self.examples.values(), 1):
            lines.append(f"{number}. {example}".replace("\n", "\n   "))
        return "\n".join(lines)

    def _as_text(self) -> str:
        return repr(self)

    def _as_html(self) -> str:
        examples = []
        for example in self.examples.values():
            headline, *evidence = example.split("\n")
            name, _, meaning = headline.partition(": ")
            examples.append((name, meaning, [line.strip() for line in evidence]))

        content = "The operations and faults over time."
        body = markup(
            _TIMELINE_TEMPLATE,
            outcome=self.outcome,
            title=self.title,
            sentence=self.sentence,
            image=image(self.svg(), f"{self.title}. {content}" if self.title else content),
            examples=examples,
        )
        return html_card(body)


def timeline(
    history: History,
    model: Any = None,
    *,
    title: str = "",
    consistency: str | None = None,
    max_steps: int = MAX_STEPS_PER_RUN,
) -> Timeline:
    """Check a history, and show it over time with its faults.

    Faults are grey bands, and each process has a row. With more than 16 processes, each kind of
    operation has a row instead. A circled number points to an example below the picture.

    Args:
        history: The history.
        model: As for `linearizable` or `serializable`. By default, it is inferred from the
            operations. If no model fits, the history is drawn but not checked.
        title: A heading.
        consistency: For transactions, the isolation level that decides the outcome, by default
            "strict-serializable". Other histories are checked for linearizability.
        max_steps: The checker's budget.

    Raises:
        LabkitError: An argument is invalid, or the checker rejects the history.
    """
    if not isinstance(history, History):
        raise LabkitError(
            f"timeline needs a History, such as History.of(cluster), not a {type(history).__name__}"
        )

    def check(history: History) -> Timeline:
        return _check_history(history, model, title, consistency, max_steps)

    result = check(history)
    if doubt := doubt_about_order(history, result.outcome, lambda other: check(other).outcome):
        return Timeline(history, title, default_statuses(history), sentence=doubt)
    return result


def _check_history(
    history: History, model: Any, title: str, consistency: str | None, max_steps: int
) -> Timeline:
    result = Timeline(history, title, default_statuses(history))
    if not has_success(history):
        result.sentence = NO_SUCCESS
    elif all(op.f == "txn" for op in history) and (model is None or isinstance(model, str)):
        _check_transactions(result, model, consistency or "strict-serializable", max_steps)
    elif consistency not in (None, "linearizable"):
        raise LabkitError(
            f"timeline checks {consistency} only for transactions: use consistent(history, model, "
            "level)"
        )
    else:
        _check_objects(result, model or _infer_model(history), max_steps)

    if result.outcome == HOLDS:
        for op_type, predicate in (("info", "got no answer"), ("fail", "failed")):
            if count := sum(op.type == op_type for op in history):
                total = count_of(len(history), "operation")
                result.sentence += f" {count:,} of {total} {predicate}."
    return result


# --- Operations on single objects


def _infer_model(history: History) -> str | None:
    """Return the name of the first built-in model that has all of the history's operations."""
    operation_names = {op.f for op in history}
    reads_numbers = any(
        op.f in REGISTER_READS and type(op.result) in (int, float) for op in history
    )
    if "add" in operation_names and reads_numbers:
        return None  # This is a counter, although its operations are named like those of a set.

    for name, model in MODELS.items():
        if operation_names <= set(model().operations):
            return name
    return None


def _check_objects(result: Timeline, model: Any, max_steps: int) -> None:
    """Look for lost writes and stale reads, and search for a linearization if there are none."""
    if model is None:
        result.sentence = (
            "No built-in model has these operations. To judge them, pass your own: "
            "timeline(history, model)."
        )
        return

    history = result.history
    clock = DisplayTimes(history)
    is_builtin = isinstance(model, str) or type(model) in (*MODELS.values(), KeyValueSpec)
    if is_builtin:
        _add_staleness(result, Staleness(history), clock)
    if result.examples:
        result.outcome = VIOLATED
        return

    verdict = linearizable(history, model, max_steps=max_steps)
    result.verdict = verdict
    result.outcome = verdict.outcome
    culprit = verdict.operation
    if culprit is not None:
        result.statuses[culprit] = "anomaly"
        result.numbered.append(culprit)
        result.examples["not linearizable"] = (
            f"Not linearizable: no order explains every result.\n{verdict.why}"
        )
        when = _describe_when(history, clock, [culprit])
        result.sentence = f"The history is not linearizable: an impossible result came {when}"
        return

    if verdict:
        conclusion = "The history is linearizable."
    else:
        conclusion = "The search could not decide whether it is linearizable."
        if history.time_leap:
            conclusion = verdict.why
    result.sentence = f"{result.sentence} {conclusion}".strip()


def _add_staleness(result: Timeline, staleness: Staleness, clock: DisplayTimes) -> None:
    """Fill in the lost writes and the stale reads, with their summary and examples."""
    result.lost = tuple(staleness.lost)
    result.stale = tuple(staleness.stale)
    result.acknowledged = len(staleness.acknowledged)
    result.reads = len(staleness.missed)
    result.statuses |= dict.fromkeys(result.lost, "lost") | dict.fromkeys(result.stale, "stale")
    all_writes = count_of(result.acknowledged, "acknowledged write")

    sentences = []
    if result.lost:
        are, they_were = _verb_forms(len(result.lost))
        when = _describe_when(result.history, clock, result.lost)
        sentences.append(f"{len(result.lost):,} of {all_writes} {are} gone.")
        sentences.append(f"{they_were} acknowledged {when}")
        _add_lost_write_example(result, staleness, clock)
    if result.stale:
        are, they_were = _verb_forms(len(result.stale))
        when = _describe_when(result.history, clock, result.stale)
        all_reads = count_of(result.reads, "read")
        sentences.append(f"{len(result.stale):,} of {all_reads} {are} stale (out of date).")
        sentences.append(f"{they_were} answered {when}")
        _add_stale_read_example(result, staleness, clock)

    if not sentences and result.reads and result.acknowledged:
        # Without a final read of every key, a loss could have gone unnoticed.
        if all(staleness.final_reads[write.key] for write in staleness.acknowledged):
            sentences.append(f"0 of {all_writes} are gone.")
        if result.reads > 1:
            sentences.append(f"0 of {result.reads:,} reads are stale.")
    result.sentence = " ".join(sentences)


def _add_lost_write_example(result: Timeline, staleness: Staleness, clock: DisplayTimes) -> None:
    write = result.lost[0]
    final_read = _describe_operation(staleness.final_reads[write.key][-1], clock)
    if write.f in ADDITIONS:
        final_read += f", lacks {show(write.value)}"

    result.numbered.append(write)
    result.examples["lost write"] = (
        "Lost write: a client was told that its write had succeeded, but the final reads do "
        f"not show it.\n{_describe_operation(write, clock)}\n{final_read}"
    )


def _add_stale_read_example(result: Timeline, staleness: Staleness, clock: DisplayTimes) -> None:
    """Use the read that lags furthest behind the write that it missed."""

    def lag(read: Op) -> float:
        return clock.times[read.invoked] - clock.times[staleness.stale[read].invoked]

    read = max(result.stale, key=lag)
    write = staleness.stale[read]
    missed_write = _describe_operation(write, clock)
    if completion_index(write) > read.invoked:
        missed_write += ", and seen by an earlier read"

    result.numbered.append(read)
    result.examples["stale read"] = (
        "Stale read: a read misses a write that had taken effect before the read began.\n"
        f"{missed_write}\n{_describe_operation(read, clock)}"
    )


# --- Transactions


def _check_transactions(
    result: Timeline, model: str | None, consistency: str, max_steps: int
) -> None:
    from labkit.checkers.algorithms.transactions import serializable

    history = result.history
    verdict = serializable(history, model, consistency=consistency, max_steps=max_steps)
    result.verdict = verdict
    result.outcome = verdict.outcome
    involved_ops = [verdict.transactions[name] for name in verdict.involved]
    result.statuses |= dict.fromkeys(involved_ops, "anomaly")
    for kind, anomaly in verdict.examples().items():
        result.examples[kind] = verdict.explain(anomaly)
        result.numbered.append(verdict.transactions[anomaly.transactions[-1]])

    committed_phrase = count_of(sum(op.type == "ok" for op in history), "committed transaction")
    if involved_ops:
        when = _describe_when(history, DisplayTimes(history), involved_ops)
        summary = (
            f"At least {len(involved_ops):,} of {count_of(len(history), 'transaction')} take part "
            f"in an anomaly ({', '.join(result.examples)}), found {when}"
        )
    elif VIOLATED in verdict.levels.values():
        summary = f"No order explains the {committed_phrase}."
    else:
        summary = f"No anomaly was found in {committed_phrase}."

    result.sentence = f"{summary} {_describe_levels(verdict.levels)}".strip()
    if verdict.outcome == UNKNOWN:
        result.sentence += f" {verdict.why}"
    elif verdict.outcome == VIOLATED:
        check = partial(
            serializable, model=verdict.model, consistency=consistency, max_steps=max_steps
        )
        if hint := hint_at_initial(history, verdict.model, verdict, check):
            result.sentence += f" {hint}"


def _describe_levels(levels: dict[str, str]) -> str:
    """Name the strongest isolation level that holds, and the weakest that is violated."""
    satisfied_levels = [level for level, outcome in levels.items() if outcome == HOLDS]
    violated_levels = [level for level, outcome in levels.items() if outcome == VIOLATED]
    clauses = []
    if satisfied_levels:
        clauses.append(f"satisfies {satisfied_levels[-1]}")
    if violated_levels:
        clauses.append(f"violates {violated_levels[0]}")
    return f"The history {' but '.join(clauses)}." if clauses else ""


# --- Wording


def _verb_forms(count: int) -> tuple[str, str]:
    """Return the forms of "are" and "They were" that agree with a count."""
    return ("is", "It was") if count == 1 else ("are", "They were")


def _last_event_index(op: Op) -> int:
    """Return the index of an operation's completion, or of its invocation if it has none."""
    return op.invoked if op.completed is None else op.completed


def _describe_operation(op: Op, clock: DisplayTimes) -> str:
    action = "answered" if op.type == "ok" else "sent"
    return (
        f"{process_name(op.process)}: {op.call}, {action} {clock.describe(_last_event_index(op))}"
    )


def _describe_when(history: History, clock: DisplayTimes, operations: Sequence[Op]) -> str:
    """End a sentence with the time at which operations ended, and add one about related faults."""
    end_indices = [_last_event_index(op) for op in operations]
    text = clock.describe(min(end_indices), max(end_indices))
    processes = {op.process for op in operations}
    if len(processes) == 1 and len(operations) > 1:
        text += f", all for {process_name(operations[0].process)}"

    start = min(op.invoked for op in operations)
    end = max(end_indices)
    concurrent_faults = [
        fault
        for fault in history.faults
        if fault.start < end and (fault.end is None or fault.end > start)
    ]
    if concurrent_faults:
        faults = [_describe_fault(fault, clock) for fault in concurrent_faults[:_MAX_NAMED_FAULTS]]
        if len(concurrent_faults) > _MAX_NAMED_FAULTS:
            faults.append(f"and {len(concurrent_faults) - _MAX_NAMED_FAULTS} more")
        return f"{text}. Meanwhile: {'; '.join(faults)}."

    # A later fault can explain why a write was lost, but not why a read was wrong.
    later_faults = [fault for fault in history.faults if fault.start > end]
    if later_faults and operations[0].f not in REGISTER_READS:
        return f"{text}. Afterwards: {_describe_fault(later_faults[0], clock)}."
    return f"{text}."


def _describe_fault(fault: FaultPeriod, clock: DisplayTimes) -> str:
    text = f"{fault.label}, {clock.describe(fault.start, fault.end)}"
    return f"{text} and to the end" if fault.end is None else text
