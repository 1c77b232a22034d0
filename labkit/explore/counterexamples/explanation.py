"""Chooses the few steps of a failing run that a report lists, each with its link to the failure.

The list has the rule's evidence, the faults, and for a stall one turn of what repeats. It adds the
last writers of a cited value, and some of the steps that the evidence depends on, which are a
dynamic slice (Korel and Laski, "Dynamic Program Slicing", IPL 1988). Of those, a step is chosen if
it runs lines that no listed step runs, and the rarer they are, the sooner: code that runs all the
time would have failed earlier.

A step that wrongly did nothing is in no slice. But it has taken a path of its own through the code,
so the list also gets the latest steps that take a branch which it does not show yet.

`python -m bench explanations` measures how often the list has a step in which the bug acts.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Hashable, Iterable, Iterator
from dataclasses import dataclass
from itertools import chain, islice, zip_longest
from typing import NamedTuple

from labkit.check.runs.invariants import Violation
from labkit.engine.data.violation import Evidence
from labkit.engine.trace.descriptions import WAKES_UP, brief
from labkit.engine.trace.trace import Trace
from labkit.explore.counterexamples.failing_run import Choice, FailingRun, code_names
from labkit.explore.counterexamples.overlap import find_overlap
from labkit.explore.counterexamples.run_faults import (
    describe_withholding,
    faults_of,
    faults_to_list,
    is_old_history,
)
from labkit.explore.counterexamples.situation import SituationLine, describe_world
from labkit.explore.counterexamples.stall import explain_stall
from labkit.tracing import Change, Line, RecordedStep, Recording

# The most steps of each sort. No sort may crowd out the others.
MAX_COMPANIONS = 4
MAX_CONTINUATIONS = 1
MAX_CAUSES = 3
MAX_WRITERS = 2
MAX_WRITERS_WITHOUT_CODE = 1
MAX_LATEST_PATHS = 2
MAX_PATHS_OF_STALL = 1
# A request may pass through several replicated logs. Two nodes may also answer each other for ever.
_MAX_CHAIN_STEPS = 100
# The link of a step in such a chain is weaker than that of a direct cause, whose distance is 1.
_CHAIN_DISTANCE = 2
# A branch is routine, like a heartbeat, if this share of a node's steps take it, and this many.
_ROUTINE_SHARE = 0.2
_MIN_ROUTINE_COUNT = 10
# A reason should fit on one line of the replay's list.
_MAX_QUOTED_CODE = 50

# Why the cause of a step is listed, by the kind of that step.
_CAUSE_REASONS = {
    "message": "Sends the message that {} receives",
    "timer": "Sets the timer that fires in {}",
    "wakeup": "Runs the coroutine that goes on in {}",
}


@dataclass(frozen=True, kw_only=True)
class ListedStep:
    """One step of a counterexample, as a report lists it.

    Attributes:
        number: The step's number in the run, from 1. The replay and `debug` use the same numbers.
        time: The virtual time in seconds, or None in shared memory, which has only an order.
        node: The node, client or process that takes the step, or "network".
        text: What it does, such as "receives Vote(term=1) from n2".
        is_fault: Whether the step is a fault or a repair.
        reason: The step's link to the failure, as a fact without a final period.

    Example:
        >>> from labkit.explore import ListedStep
        >>> ListedStep(number=7, time=0.5, node="n1", text="crashes", is_fault=True).is_fault
        True
    """

    number: int
    time: float | None
    node: str
    text: str
    is_fault: bool = False
    reason: str = ""


@dataclass(frozen=True, kw_only=True)
class Explanation:
    """The steps that explain a violation.

    Attributes:
        steps: The listed steps, in the order in which they happened.
        total: The number of steps in the run, up to the violation.
        opening: The step to show first, if the last one is not to blame for the violation.
        situation: The cluster's nodes, and who is down. For a stall, also what repeats, and the
            last progress. Then a value that changed during an `await`, if one is suspect.
        withholding: A sentence that says whom a timetable cuts off, if anybody. It is a detail,
            because shrinking holds back every message that the failure does not need.
        unlisted_faults: The number of faults that are not listed, because there are too many, or
            because they were repaired long ago.
    """

    steps: tuple[ListedStep, ...]
    total: int
    opening: int | None = None
    situation: tuple[SituationLine, ...] = ()
    withholding: str = ""
    unlisted_faults: int = 0


def explain(recording: Recording, trace: Trace, violation: Violation) -> Explanation:
    """Choose the steps to list for a violation.

    Args:
        recording: The steps of the run. It need not be traced.
        trace: The run's trace.
        violation: The violation. It need not have evidence.
    """
    run = FailingRun(recording, trace, violation)
    faults = faults_of(run)
    stall = explain_stall(run, faults) if run.is_stall else None
    selection = _Selection(run, recording)
    selection.add(stall.turns if stall else ())
    selection.add(_evidence(run))
    selection.add(_companions(run)[:MAX_COMPANIONS])
    roots = selection.steps()
    selection.add(stall.last_steps if stall else ())

    selection.add(faults_to_list(run, faults, roots))
    selection.add(_interrupted_steps(run, selection.steps()))
    selection.add_rarest(_continuations(run, roots), MAX_CONTINUATIONS)
    selection.add_rarest(_causes(run, roots or selection.steps()), MAX_CAUSES)
    selection.add_first(_writers(run), MAX_WRITERS)
    selection.add_first(_writers_without_code(run, roots), MAX_WRITERS_WITHOUT_CODE)
    explained_count = len(selection.choices)
    selection.add_first(selection.other_paths(), MAX_LATEST_PATHS)
    telling_steps: list[RecordedStep] = []
    if stall is not None:
        # A timer that goes on in vain may be what fails to act.
        paths = [
            _Candidate(path, distance=1) for path in selection.other_paths(with_routine_timers=True)
        ]
        selection.add_rarest(paths, MAX_PATHS_OF_STALL)
        # The step that wrote a cited value is not to blame for its staying as it is.
        actions = [step for fact, step in _cited(run) if not fact.attribute or run.is_restart(step)]
        suspects = [*actions, *selection.steps()[explained_count:]]
        suspects.sort(key=lambda step: step.node not in violation.nodes)
        telling_steps = [*stall.stuck_steps, *suspects]
    overlap = find_overlap(run, recording, _with_chains(run, selection.steps()[:explained_count]))
    selection.add(overlap.choices if overlap else ())
    for fault in faults:
        if fault.step not in roots and is_old_history(run, fault, selection.steps()):
            selection.choices.pop(fault.step.number, None)

    choices = [choice for _, choice in sorted(selection.choices.items())]
    opening = _opening(recording, [*telling_steps, *run.cited_steps, *selection.steps()])
    withholding = describe_withholding(run)
    situation = [describe_world(run, faults, has_cut=bool(withholding))]
    if stall is not None:
        situation += stall.situation
    if overlap is not None:
        situation.append(overlap.situation)
    return Explanation(
        steps=tuple(_listed(run, choice) for choice in choices),
        total=len(run.steps),
        opening=None if _is_last_step_to_blame(run) else opening,
        situation=tuple(situation),
        withholding=withholding,
        unlisted_faults=sum(fault.step.number not in selection.choices for fault in faults),
    )


def _is_last_step_to_blame(run: FailingRun) -> bool:
    """Return whether the last step violates the rule, and does not just happen to be last."""
    if run.is_overdue or run.is_stall:
        return False
    cited_numbers = {step.number for step in run.cited_steps}
    if not cited_numbers or len(run.steps) in cited_numbers:
        return True
    is_judged_at_end = run.violation.seq >= len(run.trace) - 1
    return run.violation.kind == "safety" and not is_judged_at_end


def _opening(recording: Recording, steps: list[RecordedStep]) -> int | None:
    """Return the first of some steps, if possible one with code, and not only with given code."""

    def rank(step: RecordedStep) -> tuple[bool, bool]:
        has_own_lines = any(not recording.sources[line.source].is_given for line in step.lines)
        return step.has_code, has_own_lines or not step.is_traced

    return max(steps, key=rank).number if steps else None


def _listed(run: FailingRun, choice: Choice) -> ListedStep:
    step = choice.step
    return ListedStep(
        number=step.number,
        time=step.time,
        node=step.node,
        text=step.text,
        is_fault=step.kind == "fault" or run.is_restart(step),
        reason=choice.reason,
    )


# A line, and the next new one that a step runs. None is the end of the step.
_Branch = tuple[Line, Line | None]


class _Candidate(NamedTuple):
    """A step that may be listed. The greater its distance, the weaker its link to the failure."""

    choice: Choice
    distance: int


class _Selection:
    """The steps that have been chosen so far. A step keeps the first reason that it is given."""

    def __init__(self, run: FailingRun, recording: Recording):
        self.choices: dict[int, Choice] = {}  # by number
        self._run = run
        self._sources = recording.sources
        self._line_counts = Counter(line for step in run.steps for line in step.lines)
        self._shape_counts = Counter(map(run.shape_of, run.steps))

    def steps(self) -> list[RecordedStep]:
        return [choice.step for choice in self.choices.values()]

    def add(self, choices: Iterable[Choice]) -> None:
        for choice in choices:
            self.choices.setdefault(choice.step.number, choice)

    def add_first(self, choices: Iterable[Choice], most: int) -> None:
        """Add the first of some steps that are not listed yet."""
        self.add(islice((new for new in choices if new.step.number not in self.choices), most))

    def add_rarest(self, candidates: Iterable[_Candidate], most: int) -> None:
        """Add the candidates that show the rarest code, and among equals the first."""
        distinct: dict[Hashable, _Candidate] = {}
        for candidate in sorted(candidates, key=lambda candidate: candidate.distance):
            step = candidate.choice.step
            distinct.setdefault(step.lines or self._run.shape_of(step), candidate)

        for _ in range(most):
            scores = {
                key: self._novelty(candidate.choice.step) / candidate.distance
                for key, candidate in distinct.items()
            }
            if not any(scores.values()):
                break
            self.add([distinct[max(scores, key=scores.__getitem__)].choice])

    def other_paths(self, *, with_routine_timers: bool = False) -> Iterator[Choice]:
        """Yield the steps of the nodes concerned that take a branch not yet shown, latest first."""
        run = self._run
        steps = [step for step in run.steps if step.lines and step.node in run.concerned_nodes]
        step_counts = Counter(step.node for step in steps)
        counts = Counter((step.node, branch) for step in steps for branch in self._branches(step))
        shown_branches = {branch for step in self.steps() for branch in self._branches(step)}
        for step in reversed(steps):
            branches = [branch for branch in self._branches(step) if branch not in shown_branches]
            if not branches or run.is_first_boot(step):
                continue
            shown_branches.update(branches)
            count = min(counts[step.node, branch] for branch in branches)
            is_routine = count >= max(_MIN_ROUTINE_COUNT, _ROUTINE_SHARE * step_counts[step.node])
            if not is_routine or (with_routine_timers and step.kind != "message"):
                yield Choice(step, self._describe_path(step, branches))

    def _branches(self, step: RecordedStep) -> list[_Branch]:
        lines = [line for line in step.lines if not self._sources[line.source].is_given]
        return list(zip(lines, [*lines[1:], None], strict=False))

    def _describe_path(self, step: RecordedStep, branches: list[_Branch]) -> str:
        """Name a path by the rarest line of its new branches."""
        lines = [line for branch in branches for line in branch if line is not None]
        line = min(reversed(lines), key=self._line_counts.__getitem__)
        code = brief(self._sources[line.source].lines[line.number - 1], _MAX_QUOTED_CODE)
        return f"Shows another case in {step.node}'s code, at line {line.number}: `{code}`"

    def _novelty(self, step: RecordedStep) -> float:
        """Weigh the lines that no listed step runs. One that only this step runs counts as 1."""
        if step.is_traced:
            new_lines = set(step.lines).difference(*(listed.lines for listed in self.steps()))
            own_lines = [line for line in new_lines if not self._sources[line.source].is_given]
            counts = [self._line_counts[line] for line in own_lines]
        else:
            shape = self._run.shape_of(step)
            is_new = shape not in map(self._run.shape_of, self.steps())
            counts = [self._shape_counts[shape]] if is_new else []
        return sum(1 / math.sqrt(count) for count in sorted(counts))


# --- The evidence


def evidence_text(fact: Evidence, step: RecordedStep | None) -> str:
    """Return a fact's text, with the coroutine of a wakeup. Only a recorded step knows that."""
    if step is None or step.kind != "wakeup":
        return fact.text
    return fact.text.replace(f"{step.node} {WAKES_UP}", f"{step.node} {step.text}", 1)


def _cited(run: FailingRun) -> Iterator[tuple[Evidence, RecordedStep]]:
    for fact in run.violation.evidence:
        if step := run.step_at(fact.seq):
            yield fact, step


def _evidence(run: FailingRun) -> Iterator[Choice]:
    """Yield the cited steps, the most telling first, and the step that violates the rule."""
    for fact, step in _cited(run):
        yield Choice(step, evidence_text(fact, step))
    if run.steps and (_is_last_step_to_blame(run) or not (run.cited_steps or run.is_stall)):
        yield Choice(run.steps[-1], "The violation shows after this step")


def _companions(run: FailingRun) -> list[Choice]:
    """Return the fate of each cited message and the rest of each cited call, code first."""
    choices: list[Choice] = []
    for fact, step in _cited(run):
        if fact.is_message:
            choices += _fate(run, fact.seq, f"that step {step.number} sends")
    evidence_steps = {choice.step.number: choice.step for choice in _evidence(run)}
    for step in evidence_steps.values():
        if step.kind == "client":
            choices += _rest_of_call(run, step)
    new_choices = [choice for choice in choices if choice.step.number not in evidence_steps]
    return sorted(new_choices, key=lambda choice: choice.step.kind == "client")


def _fate(run: FailingRun, seq: int, clause: str) -> Iterator[Choice]:
    """Yield the step in which the message of an event, which a clause names, arrives or is lost."""
    step = run.fate_of(seq)
    if step is not None and (message := run.message_of(step)):
        verb = "Loses" if step.kind == "fault" else "Receives"
        yield Choice(step, f"{verb} the {message.kind} {clause}")


def _rest_of_call(run: FailingRun, step: RecordedStep) -> Iterator[Choice]:
    """Yield the other steps of a client's call, given its request, its reply or its timeout."""
    requests = [earlier for earlier in map(run.step, step.needs) if earlier.node == step.node]
    request = requests[0] if requests else step
    if request is not step:
        yield Choice(request, f"Begins the call that ends in step {step.number}")
    if step.cause is not None and step.cause != request.number:
        reason = f"Sends the reply that {step.node} receives in step {step.number}"
        yield Choice(run.step(step.cause), reason)
        return
    for event in run.sends_of(request):
        yield from _fate(run, event.seq, f"of the call in step {step.number}")


def _interrupted_steps(run: FailingRun, steps: list[RecordedStep]) -> Iterator[Choice]:
    """Yield the steps in the middle of which one of these is a crash."""
    for crash in steps:
        if crash.fault == "crash":
            for number in crash.needs:
                reason = f"Is cut short by the crash in step {crash.number}"
                yield Choice(run.step(number), reason)


# --- What the evidence depends on


def _writers(run: FailingRun) -> Iterator[Choice]:
    """Yield the writers of the cited values, the latest first, one of each value in turn."""
    histories = [_history(run, fact) for fact in run.violation.evidence if fact.attribute]
    return filter(None, chain.from_iterable(zip_longest(*histories)))


def _history(run: FailingRun, fact: Evidence) -> Iterator[Choice]:
    """Yield the writers of a cited value. A key is often cited only where it is not missing."""
    for step in reversed(run.steps):
        is_elsewhere = step.node != fact.node
        is_relevant = fact.key is not None if is_elsewhere else step.first_seq <= fact.seq
        if not is_relevant or run.is_first_boot(step):
            continue
        change = next((change for change in step.changes if _is_cited(change, fact)), None)
        if change is None:
            continue
        place = f" at {fact.node}" if is_elsewhere else ""
        yield Choice(step, f"Changes `{change.name}`, which the evidence cites{place}")
        # The writer may only do as it is told.
        if is_elsewhere and step.kind == "message" and step.cause and run.step(step.cause).has_code:
            yield Choice(run.step(step.cause), _describe_dependence(run.step(step.cause), step))


def _is_cited(change: Change, fact: Evidence) -> bool:
    if change.attribute.split(".")[0] != fact.attribute.split(".")[0]:
        return False
    return fact.key is None or change.key in (repr(fact.key), str(fact.key))


def _writers_without_code(run: FailingRun, roots: list[RecordedStep]) -> Iterator[Choice]:
    """Yield the writers of what these steps read that ran only a built-in, such as `setattr`."""
    for root in roots:
        for writer in (run.step(read.writer) for read in root.reads if read.writer):
            if writer.is_traced and writer.changes and not writer.lines:
                yield Choice(writer, _describe_dependence(writer, root))


def _causes(run: FailingRun, roots: list[RecordedStep]) -> Iterator[_Candidate]:
    """Yield the steps on which these depend directly, and then those that have set them off."""
    for root in roots:
        for number in sorted(root.needs, reverse=True):
            step = run.step(number)
            reason = _describe_dependence(step, root)
            if root.needs[number] > 1 and _changes_other_key(run, step):
                continue
            if reason and step.has_code and not run.is_first_boot(step):
                yield _Candidate(Choice(step, reason), root.needs[number])
    for root in roots:
        for step in _chain_to(run, root):
            reason = f"Is part of the chain of messages that leads to step {root.number}"
            yield _Candidate(Choice(step, reason), _CHAIN_DISTANCE)


def _changes_other_key(run: FailingRun, step: RecordedStep) -> bool:
    """Return whether a step changes items of a cited attribute, but none that is cited."""
    return any(
        fact.key is not None
        and any(change.attribute == fact.attribute for change in step.changes)
        and not any(_is_cited(change, fact) for change in step.changes)
        for fact in run.violation.evidence
    )


def _chain_to(run: FailingRun, step: RecordedStep) -> Iterator[RecordedStep]:
    """Yield the nodes' steps that have set a step off in turn, back to a timer or a request."""
    for _ in range(_MAX_CHAIN_STEPS):
        if step.cause is None or step.kind == "timer":
            return
        step = run.step(step.cause)
        if step.has_code and step.kind != "boot":
            yield step


def _with_chains(run: FailingRun, roots: list[RecordedStep]) -> Iterable[RecordedStep]:
    """Return these steps, and then the steps that have set them off, each once."""
    steps = chain(roots, *(_chain_to(run, root) for root in roots))
    return {step.number: step for step in steps}.values()


def _describe_dependence(step: RecordedStep, dependent: RecordedStep) -> str:
    """Say how a step directly depends on an earlier one, or return "" if that is not known."""
    later = f"step {dependent.number}"
    if dependent.cause == step.number and dependent.kind in _CAUSE_REASONS:
        return _CAUSE_REASONS[dependent.kind].format(later)

    rotten_names = {change.name for change in step.changes if change.is_rot}
    reads = [read for read in dependent.reads if read.writer == step.number]
    for read in sorted(reads, key=lambda read: (read.name not in rotten_names, read.is_uncertain)):
        verb = "may read" if read.is_uncertain else "reads"
        if read.name in rotten_names:
            return f"A disk fault corrupts `{read.name}`, which {later} {verb}"
        if any(read.name in change.name for change in step.changes):
            return f"Changes `{read.name}`, which {later} {verb}"
        # It may only have created the container, in which the later step finds no such item.
        return f"Determines the result of `{read.name}`, which {later} {verb}"

    lost_names = [change.name for change in dependent.changes if change.previous == step.number]
    if dependent.kind == "boot" and lost_names:
        return f"Changes {code_names(lost_names)}, which the restart in {later} does not restore"
    for read in dependent.reads:
        for change in step.changes:
            if change.name.startswith(f"{read.name}["):
                return f"Changes `{change.name}`, and {later} uses all of `{read.name}`"
    return ""


def _continuations(run: FailingRun, roots: list[RecordedStep]) -> Iterator[_Candidate]:
    """Yield the steps in which the timers of these fire, or their coroutines wake up."""
    origins = {root.number: root.number for root in roots if root.kind != "boot"}
    for step in run.steps:
        if step.cause is None or step.cause not in origins or step.number in origins:
            continue
        origin = origins[step.cause]
        if step.kind == "wakeup":
            origins[step.number] = origin
            yield _Candidate(Choice(step, f"Goes on with a coroutine of step {origin}"), 1)
        elif step.kind == "timer" and step.cause == origin:
            yield _Candidate(Choice(step, f"Handles a timer that step {origin} sets"), 1)
