"""A history over time: one sentence, one picture, and one example of each kind of anomaly."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from html import escape
from typing import Any

from labkit.check.diagram import image
from labkit.check.history import History
from labkit.check.linearizability import linearizable
from labkit.check.models import MODELS, KeyValueSpec
from labkit.check.operation import Op, show
from labkit.check.runner import MAX_STEPS_PER_RUN
from labkit.check.staleness import ADDITIONS, Staleness
from labkit.check.timeline_picture import LOOKS, STATUS, Clock, draw, process_name
from labkit.check.verdict import HOLDS, UNKNOWN, VIOLATED, Verdict
from labkit.display import STYLE, Displayable
from labkit.errors import LabkitError


@dataclass(repr=False)
class Timeline(Displayable):
    """What `timeline` found in a `history`, under the heading `title`.

    sentence: what went wrong, and when. outcome: "holds", "violated" or "unknown". verdict: the
    checker's, or None if none was needed. lost, stale: the lost writes and the stale reads
    (`labkit.check.staleness`). acknowledged, reads: how many writes and reads succeeded. examples:
    one of each kind of anomaly, in words, by its name. statuses: for each operation "ok", "failed",
    "unknown", "stale", "lost" or "anomaly". numbered: the operation that the picture marks for each
    example.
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
    numbered: list[Op] = field(default_factory=list)  # where the picture points for each example

    @property
    def counts(self) -> dict[str, int]:
        """How many operations have each status."""
        return dict.fromkeys(LOOKS, 0) | Counter(self.statuses.values())

    def svg(self) -> str:
        """The picture alone. It follows the reader's light or dark theme."""
        return draw(self.history, self.statuses, self.numbered, self.sentence)

    def __repr__(self) -> str:
        counts = ", ".join(f"{count:,} {status}" for status, count in self.counts.items() if count)
        examples = [
            f"{n}. {text}".replace("\n", "\n   ")
            for n, text in enumerate(self.examples.values(), 1)
        ]
        return "\n".join(
            filter(
                None, [self.title, self.sentence, counts and f"Operations: {counts}.", *examples]
            )
        )

    def _as_text(self) -> str:
        return repr(self)

    def _as_html(self) -> str:
        title = f"<b>{escape(self.title)}</b><br>" if self.title else ""
        items = ""
        for text in self.examples.values():
            (name, _, meaning), *lines = (escape(line).partition(": ") for line in text.split("\n"))
            evidence = "<br>".join("".join(line).strip() for line in lines)
            items += f"<li><b>{name}:</b> {meaning}<br><small>{evidence}</small></li>"
        return (
            f'<div class="labkit-verdict"><style>{STYLE}</style><p class="said {self.outcome}">{title}'
            f"{escape(self.sentence)}</p>{image(self.svg(), 'The operations and faults over time')}"
            f"{items and f'<ol>{items}</ol>'}</div>"
        )


def timeline(
    history: History,
    model: Any = None,
    *,
    title: str = "",
    consistency: str | None = None,
    max_steps: int = MAX_STEPS_PER_RUN,
) -> Timeline:
    """Judge a history, and show it over time with its faults.

    Display the result in a notebook, or print it.

    model: as for `linearizable` or `serializable`; None infers it from the operations, and if none
    fits, the history is drawn but not judged. title: a heading. consistency: for transactions, the
    isolation level that decides the outcome (default: "strict-serializable"); other histories are
    checked for linearizability. max_steps: the checker's budget.

    Raises LabkitError as the checkers do.
    """
    if not isinstance(history, History):
        raise LabkitError(
            f"timeline needs a History, such as History.of(cluster), not a {type(history).__name__}"
        )
    found = Timeline(history, title, {op: STATUS[op.type] for op in history})
    if not any(op.type == "ok" for op in history):
        found.sentence = "No operation succeeded, so there is nothing to judge."
    elif all(op.f == "txn" for op in history) and (model is None or isinstance(model, str)):
        _transactions(found, model, consistency or "strict-serializable", max_steps)
    elif consistency not in (None, "linearizable"):
        raise LabkitError(
            f"timeline checks {consistency} only for transactions: use consistent(history, model, "
            "level)"
        )
    elif (model := model or _model_of(history)) is None:
        found.sentence = (
            "No built-in model has these operations. To judge them, pass your own: "
            "timeline(history, model)."
        )
    else:
        _objects(found, model, max_steps)
    for kind, words in (("info", "got no answer"), ("fail", "failed")):
        if found.outcome == HOLDS and (ops := [op for op in history if op.type == kind]):
            found.sentence += f" {len(ops):,} of {_count(len(history), 'operation')} {words}."
    return found


def _model_of(history: History) -> str | None:
    names = {op.f for op in history}
    if "add" in names and any(
        op.f in ("read", "get") and type(op.result) in (int, float) for op in history
    ):
        return None  # a counter
    return next((name for name, model in MODELS.items() if names <= set(model().operations)), None)


def _objects(found: Timeline, model: Any, max_steps: int) -> None:
    """Fill in what a history of reads and writes shows; if no read misses a write, ask the checker."""
    history = found.history
    clock = Clock(found.history)
    if isinstance(model, str) or type(model) in (*MODELS.values(), KeyValueSpec):
        _missed(found, Staleness(history), clock)
    if found.examples:
        found.outcome = VIOLATED
        return
    found.verdict = verdict = linearizable(history, model, max_steps=max_steps)
    found.outcome = verdict.outcome
    if (wrong := verdict.operation) is not None:
        found.statuses[wrong] = "anomaly"
        found.numbered.append(wrong)
        found.examples["not linearizable"] = (
            f"Not linearizable: no order explains every result.\n{verdict.why}"
        )
        found.sentence = (
            "The history is not linearizable: an impossible result came "
            f"{_when(history, clock, [wrong])}"
        )
        return
    said = (
        "The history is linearizable."
        if verdict
        else "The search could not decide whether it is linearizable."
    )
    found.sentence = f"{found.sentence} {said}".strip()


def _missed(found: Timeline, staleness: Staleness, clock: Clock) -> None:
    found.lost = tuple(staleness.lost)
    found.stale = tuple(staleness.stale)
    found.acknowledged = len(staleness.acknowledged)
    found.reads = len(staleness.missed)
    found.statuses |= dict.fromkeys(found.lost, "lost") | dict.fromkeys(found.stale, "stale")

    def told(op: Op) -> str:
        when = clock.words(op.completed or op.invoked)
        return (
            f"{process_name(op.process)}: {op.call}, {'answered' if op.type == 'ok' else 'sent'} "
            f"{when}"
        )

    sentences = []
    if lost := found.lost:
        are, they = ("is", "It was") if len(lost) == 1 else ("are", "They were")
        sentences.append(
            f"{len(lost):,} of {_count(found.acknowledged, 'acknowledged write')} {are} gone."
        )
        sentences.append(f"{they} acknowledged {_when(found.history, clock, list(lost))}")
        read = staleness.final[lost[0].key][-1]
        found.numbered.append(lost[0])
        found.examples["lost write"] = (
            "Lost write: a client was told that its write had succeeded, but the final reads do "
            f"not show it.\n{told(lost[0])}\n{told(read)}"
            + (f", lacks {show(lost[0].value)}" if lost[0].f in ADDITIONS else "")
        )
    if stale := found.stale:
        are, they = ("is", "It was") if len(stale) == 1 else ("are", "They were")
        sentences.append(
            f"{len(stale):,} of {_count(found.reads, 'read')} {are} stale (out of date)."
        )
        sentences.append(f"{they} answered {_when(found.history, clock, list(stale))}")
        read = max(
            stale, key=lambda op: clock.at[op.invoked] - clock.at[staleness.stale[op].invoked]
        )
        write = staleness.stale[read]
        seen = (
            ""
            if write.completed is not None and write.completed < read.invoked
            else ", and seen by an earlier read"
        )
        found.numbered.append(read)
        found.examples["stale read"] = (
            "Stale read: a read misses a write that had taken effect before the read began.\n"
            f"{told(write)}{seen}\n{told(read)}"
        )
    if not sentences and found.reads and found.acknowledged:
        if all(staleness.final[write.key] for write in staleness.acknowledged):
            sentences.append(f"0 of {_count(found.acknowledged, 'acknowledged write')} are gone.")
        sentences += [f"0 of {found.reads:,} reads are stale."] * (found.reads > 1)
    found.sentence = " ".join(sentences)


def _transactions(found: Timeline, model: str | None, consistency: str, max_steps: int) -> None:
    from labkit.check.transactions import serializable

    found.verdict = verdict = serializable(
        found.history, model, consistency=consistency, max_steps=max_steps
    )
    found.outcome = verdict.outcome
    involved = [verdict.transactions[name] for name in verdict.involved]
    found.statuses |= dict.fromkeys(involved, "anomaly")
    for name, anomaly in verdict.examples().items():
        found.examples[name] = verdict.explain(anomaly)
        found.numbered.append(verdict.transactions[anomaly.transactions[-1]])
    holds = [level for level, outcome in verdict.levels.items() if outcome == HOLDS]
    broken = [level for level, outcome in verdict.levels.items() if outcome == VIOLATED]
    levels = [f"satisfies {level}" for level in holds[-1:]] + [
        f"violates {level}" for level in broken[:1]
    ]
    said = f"The history {' but '.join(levels)}." + (
        "" if verdict.outcome != UNKNOWN else f" {verdict.why}"
    )
    if involved:
        when = _when(found.history, Clock(found.history), involved)
        found.sentence = (
            f"At least {len(involved):,} of {_count(len(found.history), 'transaction')} take part "
            f"in an anomaly ({', '.join(found.examples)}), found {when} {said}"
        )
    else:
        committed = _count(sum(op.type == "ok" for op in found.history), "committed transaction")
        found.sentence = (
            f"{'No order explains the' if broken else 'No anomaly was found in'} {committed}. "
            f"{said}"
        )


def _count(number: int, noun: str) -> str:
    return f"{number:,} {noun}{'s' * (number != 1)}"


def _when(history: History, clock: Clock, operations: list[Op]) -> str:
    """When some operations ended, and the faults at that time, or else the next: the end of a
    sentence.
    """
    ends = [op.completed or op.invoked for op in operations]
    first = min(op.invoked for op in operations)
    last = max(ends)
    during = [
        fault
        for fault in history.faults
        if fault.start < last and (fault.end is None or fault.end > first)
    ]
    following = [
        fault
        for fault in history.faults
        if fault.start > last and operations[0].f not in ("read", "get")
    ]
    named = [
        f"{fault.label}, {clock.words(fault.start, fault.end)}"
        + (" and to the end" if fault.end is None else "")
        for fault in during[:2] or following[:1]
    ] + ([f"and {len(during) - 2} more"] if len(during) > 2 else [])
    faults = f" {'Meanwhile' if during else 'Afterwards'}: {'; '.join(named)}." if named else ""
    processes = {op.process for op in operations}
    only = (
        f", all for {process_name(*processes)}"
        if len(processes) == 1 and len(operations) > 1
        else ""
    )
    return f"{clock.words(min(ends), last)}{only}.{faults}"
