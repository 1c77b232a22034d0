"""`FailingRun`: the steps up to a violation, with what only the trace knows about them."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Hashable, Iterable
from dataclasses import dataclass
from functools import cached_property
from itertools import takewhile

from labkit.check.runs.invariants import Violation
from labkit.check.runs.steps import Envelope, kind_of, read_steps
from labkit.engine.trace.descriptions import join_names
from labkit.engine.trace.state import Event
from labkit.engine.trace.trace import Trace
from labkit.explore.shrinking.causes import first_seq, incoming_message, is_overdue
from labkit.tracing import RecordedStep, Recording

# A reason should fit on one line of the replay's list.
_MAX_NAMES_IN_REASON = 3


@dataclass(frozen=True)
class Choice:
    """A step to list, and its link to the failure. The reason names only steps that are listed."""

    step: RecordedStep
    reason: str


def code_names(names: Iterable[str]) -> str:
    """Join the first few of some names as code, as in "`term` and `role`"."""
    quoted = [f"`{name}`" for name in dict.fromkeys(names)]
    if len(quoted) > _MAX_NAMES_IN_REASON:
        quoted[_MAX_NAMES_IN_REASON - 1 :] = ["more"]
    return join_names(quoted)


class FailingRun:
    """The steps of a run up to its violation.

    Nothing here needs a step to be traced.

    Attributes:
        trace: The run's trace.
        violation: The run's violation.
        is_overdue: Whether the violation comes later than the last event before it.
        steps: The steps up to the violation.
        cited_steps: The steps of the evidence, the most telling first.
    """

    def __init__(self, recording: Recording, trace: Trace, violation: Violation):
        self._recording = recording
        self.trace = trace
        self.violation = violation
        self.is_overdue = is_overdue(trace, violation)
        self.steps = self._steps_until_violation()
        self.cited_steps = [step for fact in violation.evidence if (step := self.step_at(fact.seq))]

        end_seq = max((step.end_seq for step in self.steps), default=0)
        self._messages: dict[int, Envelope] = {}  # by the event of their arrival or loss
        self._fates: dict[int, RecordedStep] = {}  # by the event that sends the message
        self._fates_by_id: dict[int | None, RecordedStep] = {}
        for happening in takewhile(
            lambda item: first_seq(item) < end_seq, read_steps(trace, "plain")
        ):
            if message := incoming_message(happening):
                self._messages[first_seq(happening)] = message
                if step := self.step_at(first_seq(happening)):
                    self._fates.setdefault(message.seq, step)
                    self._fates_by_id[message.id] = step

        self._effects: dict[int, list[Event]] = defaultdict(list)  # by step
        for event in trace.select("send", "state", "disk"):
            is_before_end = event.seq < end_seq or event.seq in recording.late_events
            if is_before_end and (step := self.step_at(event.seq)):
                self._effects[step.number].append(event)

    def _steps_until_violation(self) -> list[RecordedStep]:
        steps = self._recording.steps
        if self.is_overdue:
            return [step for step in steps if step.time <= self.violation.time]
        last_step = self._recording.step_at(self.violation.seq)
        return [] if last_step is None else steps[: last_step.number]

    @property
    def is_stall(self) -> bool:
        """Whether something failed to happen in time. A rule for the run's end is no deadline."""
        is_missed_deadline = self.is_overdue and self.violation.time < self.trace.now
        return is_missed_deadline or (self.violation.kind == "liveness" and not self._is_misstep)

    @property
    def _is_misstep(self) -> bool:
        """Whether the rule blames one step, after which the run goes on and may make progress."""
        if self.is_overdue or not self.cited_steps or not self.steps:
            return False
        last_step = self.steps[-1]
        return self.cited_steps[0].number == last_step.number and last_step.time < self.trace.now

    @cached_property
    def concerned_nodes(self) -> list[str]:
        """The nodes that the violation or its evidence names, or a cited call asks, or else all."""
        named = [*self.violation.nodes, *(fact.node for fact in self.violation.evidence)]
        calls = [step for step in self.cited_steps if step.kind == "client"]
        named += [str(self.trace[step.first_seq].peer) for step in calls]
        nodes = [node for node in dict.fromkeys(named) if node in self.trace.nodes]
        return nodes or list(self.trace.nodes)

    def step(self, number: int) -> RecordedStep:
        """Return the step with a number."""
        return self._recording.steps[number - 1]

    def step_at(self, seq: int) -> RecordedStep | None:
        """Return the step of an event, unless it comes after the violation."""
        step = self._recording.step_at(seq)
        if step is None or step.number > len(self.steps):
            return None
        return step

    def message_of(self, step: RecordedStep) -> Envelope | None:
        """Return the message that arrives or is lost in a step."""
        return None if step.kind == "wakeup" else self._messages.get(step.first_seq)

    def sends_of(self, step: RecordedStep) -> list[Event]:
        """Return the events of a step that send a message."""
        return [event for event in self._effects.get(step.number, ()) if event.kind == "send"]

    def fate_of(self, seq: int) -> RecordedStep | None:
        """Return the step in which the message that an event sends first arrives, or is lost."""
        return self._fates.get(seq)

    def fate_of_id(self, id: int | None) -> RecordedStep | None:
        """Return the step in which the message or the duplicate with an id arrives, or is lost."""
        return self._fates_by_id.get(id)

    def public_changes(self, step: RecordedStep) -> list[str]:
        """Return the public attributes that a step changes, with "disk" if it writes to that."""
        events = self._effects.get(step.number, ())
        names = [name for event in events if event.kind == "state" for name in event.data]
        if any(event.kind == "disk" for event in events):
            names.append("disk")
        return list(dict.fromkeys(names))

    def is_idle(self, step: RecordedStep) -> bool:
        """Return whether a step sends nothing, and changes no public attribute and no disk."""
        return step.number not in self._effects

    def is_restart(self, step: RecordedStep) -> bool:
        """Return whether a step is a boot, but not the node's first."""
        return step.kind == "boot" and (self.trace[step.first_seq].id or 0) > 1

    def is_first_boot(self, step: RecordedStep) -> bool:
        """Return whether a step is a node's first. All others depend on it, so it says little."""
        return step.kind == "boot" and not self.is_restart(step)

    def shape_of(self, step: RecordedStep) -> Hashable:
        """Return a key that is equal for steps with the same sort of trigger and of effects."""
        trigger = step.text if step.kind == "timer" else ""
        if message := self.message_of(step):
            trigger = message.kind
        sent_kinds = frozenset(kind_of(event.data) for event in self.sends_of(step))
        return step.kind, trigger, sent_kinds, frozenset(self.public_changes(step))
