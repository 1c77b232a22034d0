"""Coverage of a search: the handlers, node states and kinds of fault that its runs have exercised."""

from __future__ import annotations

import hashlib
from dataclasses import dataclass, field
from typing import Any

import msgspec

from labkit.check.steps import Step, read_steps
from labkit.engine.faults import Fault, Faults
from labkit.explore.experiment import Run

_encode = msgspec.msgpack.Encoder(order="sorted").encode
BESIDE = frozenset(
    {"one_way", "clients", "within", "burst", "queue", "survive", "checksum"}
)  # options that go with another
EVERY = 4  # one run in so many is looked at: counting costs about as much as a property


@dataclass
class Coverage:
    """`edges` are pairs of a node class and a message class or timer that it handled.

    `states` are hashes of the public attributes of single nodes. `faults` counts the injected
    faults by kind.
    """

    edges: set[tuple[str, str]] = field(default_factory=set)
    states: set[int] = field(default_factory=set)
    faults: dict[str, int] = field(default_factory=dict)

    def look(self, run: Run, classes: dict[str, str]) -> None:
        """Add what a run touched; `classes` has the name of each node's class."""
        for step in read_steps(run.trace):
            if not isinstance(step, Step):
                continue
            if (
                handled := step.message.kind if step.message else step.timer
            ) and step.node in classes:
                self.edges.add((classes[step.node], handled))
            if step.changed or step.cause == "boot":
                self.states.add(_fingerprint(step.after))

    def count(self, faults: Faults) -> None:
        for fault in faults:
            for name in _kinds(fault):
                self.faults[name] = self.faults.get(name, 0) + 1

    def merge(self, other: Coverage) -> None:
        self.edges |= other.edges
        self.states |= other.states
        for name, times in other.faults.items():
            self.faults[name] = self.faults.get(name, 0) + times


def _kinds(fault: Fault) -> list[str]:
    """The kinds of fault that this injects; none if it only undoes another fault."""
    if fault.action in ("heal", "resume"):
        return []
    if fault.action in ("link", "disk", "slow"):
        set_to = {
            name: value for name, value in fault.options.items() if name not in BESIDE and value
        }
        return [f"{fault.action} {name}" if fault.action != "slow" else "slow" for name in set_to]
    return [fault.action]


def _fingerprint(state: dict[str, Any]) -> int:
    """The same number for the same attributes, in every process."""
    return int.from_bytes(hashlib.blake2b(_encode(state), digest_size=8).digest(), "big")
