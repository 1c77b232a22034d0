"""What a session says about its moment, as text or in the live view's panel."""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, replace

from labkit.debugger.case import Case
from labkit.debugger.rerun import Option, Rerun
from labkit.engine.trace.descriptions import count_of, describe

# A broadcast in a large cluster has hundreds of events, and a storm has thousands of options.
MAX_LISTED_EVENTS = 12
MAX_LISTED_OPTIONS = 50
# The status shows this many of the last lines that the nodes printed.
MAX_PRINTED_LINES = 100

_CHANGED_RUN_NOTE = (
    "You have changed the run, so only the safety rules are applied: those for liveness and cost "
    "rest on the scenario. labkit does not check that your changes are within the system model."
)


class OptionList(list[Option]):
    """What can happen next. It prints with the numbers that `Session.choose` takes."""

    def __repr__(self) -> str:
        lines = [
            f"{number:3}  {option.text} ({due_text(option)})"
            for number, option in enumerate(self[:MAX_LISTED_OPTIONS])
        ]
        if len(self) > MAX_LISTED_OPTIONS:
            lines.append(f"     and {len(self) - MAX_LISTED_OPTIONS:,} more")
        return "\n".join(lines) or "Nothing can happen, unless you inject a fault or a request."


def told_apart(options: list[Option]) -> Iterator[Option]:
    """Yield the options, and add to those with the same text their sending time or a number."""
    namesakes = defaultdict(list)
    for option in options:
        namesakes[option.text].append(option)

    has_sending_times = {}
    for text, group in namesakes.items():
        times = {f"{option.sent_at:.3f}" for option in group if option.sent_at is not None}
        has_sending_times[text] = len(times) == len(group)

    counts: Counter[str] = Counter()
    for option in options:
        text = option.text
        counts[text] += 1
        if len(namesakes[text]) == 1:
            yield option
        elif has_sending_times[text]:
            yield replace(option, text=f"{text}, sent at {option.sent_at:.3f} s")
        else:
            yield replace(option, text=f"{text}, {counts[text]} of {len(namesakes[text])}")


def due_text(option: Option) -> str:
    """Say when an `option` happens by itself."""
    if option.time == math.inf:
        return "held back"
    time = f"{option.time:.3f} s"
    return f"next, at {time}" if option.is_next else f"due at {time}"


@dataclass(frozen=True, kw_only=True)
class Status:
    """The description of a moment.

    Attributes:
        heading: Where the session stands, such as "Before step 12, at 0.250 s".
        violation: The first violation so far, as a sentence, or "".
        note: What the learner must know about the rules, or "".
        last_step: What happened in the last step, one event in a line.
        printed: The last lines that the nodes printed, each with its time.
    """

    heading: str
    violation: str
    note: str
    last_step: list[str]
    printed: list[str]

    def text(self) -> str:
        """Return all but the printed lines, which a terminal has already shown."""
        lines = [f"{self.heading}."]
        if self.last_step:
            lines += ["The last step:", *(f"  {line}" for line in self.last_step)]
        return "\n".join(filter(None, [*lines, self.violation, self.note]))


def status_of(case: Case, rerun: Rerun) -> Status:
    """Describe the moment at which a `rerun` of a `case` stands."""
    judgement = case.judge(rerun)
    violation_text = ""
    if violation := judgement.violation:
        found = f"Violation found at {violation.time:.3f} s"
        violation_text = f"{found}: {violation.property}: {violation.message}."
    note = ""
    if judgement.problem:
        note = f"The rules cannot judge this run: {judgement.problem}"
    elif case.counterexample is not None and not case.is_original(rerun):
        note = _CHANGED_RUN_NOTE
    elif case.endless_step is not None and case.endless_step.number == case.next_step(rerun):
        note = f"The next step never ends. Go through it with debug(step={case.next_step(rerun)})."

    return Status(
        heading=_heading(case, rerun),
        violation=violation_text,
        note=note,
        last_step=_last_step(rerun),
        printed=_printed_lines(rerun),
    )


def _heading(case: Case, rerun: Rerun) -> str:
    time = f"{rerun.now:.3f} s"
    change_count = sum(move.intervention is not None for move in rerun.moves)
    if change_count:
        changes = "change" if change_count == 1 else "changes"
        return f"At {time}, after {change_count} {changes} of yours"
    if step_number := case.next_step(rerun):
        return f"Before step {step_number}, at {time}"
    return f"At {time}"


def _last_step(rerun: Rerun) -> list[str]:
    indices = filter(rerun.is_step, reversed(range(len(rerun.moves))))
    index = next(indices, None)
    if index is None:
        return []
    move = rerun.moves[index]
    events = rerun.trace[rerun.events_before(index) : move.events]
    lines = [describe(event, rerun.trace) for event in events[:MAX_LISTED_EVENTS]]
    if len(events) > MAX_LISTED_EVENTS:
        lines.append(f"and {count_of(len(events) - MAX_LISTED_EVENTS, 'more event')}")
    if move.woken:
        lines.insert(0, f"{move.woken} {move.wakeup}")
    return lines or [move.label]


def _printed_lines(rerun: Rerun) -> list[str]:
    lines = []
    for index in list(rerun.printed)[-MAX_PRINTED_LINES:]:
        time = rerun.moves[index].time
        lines += [f"{time:.3f} s  {line}" for line in rerun.printed[index].splitlines()]
    return lines[-MAX_PRINTED_LINES:]
