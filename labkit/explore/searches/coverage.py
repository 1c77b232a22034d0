"""Coverage of a search: the handlers, node states and kinds of fault that its runs exercised."""

from __future__ import annotations

import hashlib
from collections import Counter
from dataclasses import dataclass, field
from typing import Any

import msgspec

from labkit.check.runs.steps import Step, read_steps
from labkit.explore.runs.experiment import Run
from labkit.explore.scenarios.system_model import fault_kinds

# Steps and states are counted for one seed in so many, because that costs as much as the rules do.
# It is odd, so that the sample is not made up of one variant of a workload.
SAMPLING_PERIOD = 7

_encode = msgspec.msgpack.Encoder(order="sorted").encode


@dataclass
class Coverage:
    """What the runs of a search contained.

    Attributes:
        handled: The names of the messages and timers that nodes handled, in a sample of the runs.
        states: A hash of each set of public attributes that a node had, in the same sample.
        faults: The number of injected faults, by kind.
    """

    handled: set[str] = field(default_factory=set)
    states: set[int] = field(default_factory=set)
    faults: Counter[str] = field(default_factory=Counter)

    @classmethod
    def of(cls, run: Run) -> Coverage:
        """Return the coverage of one run."""
        coverage = cls()
        for fault in run.faults:
            coverage.faults.update(fault_kinds(fault) - {"crash"})
        # A restart is of that kind too, and a crash that waits for an event may never happen.
        coverage.faults.update(
            "crash" for event in run.trace.select("crash") if event.data == "fault"
        )
        if run.plan.seed % SAMPLING_PERIOD == 0:
            for step in read_steps(run.trace):
                if isinstance(step, Step):
                    coverage._add_step(step)
        return coverage

    def merge(self, other: Coverage) -> None:
        """Add the coverage of other runs."""
        self.handled |= other.handled
        self.states |= other.states
        self.faults += other.faults

    def _add_step(self, step: Step) -> None:
        if step.message:
            self.handled.add(step.message.kind)
        elif step.timer:
            self.handled.add(step.timer)
        if step.changed or step.cause == "boot":
            self.states.add(_fingerprint(step.after))


def _fingerprint(state: dict[str, Any]) -> int:
    """Return a hash of a node's attributes that is the same in every process."""
    return int.from_bytes(hashlib.blake2b(_encode(state), digest_size=8).digest(), "big")
