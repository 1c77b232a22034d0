"""The reference answer of an exercise, on which every failure is tried before a learner sees it.

A run that the reference answer fails too says nothing about the learner's program. The answer is the solved notebook's;
`labkit release` writes it into the concept's folder, as `solution.py`.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from labkit import catalogue
from labkit.check.invariants import Violation
from labkit.engine.trace import Trace
from labkit.errors import LabkitError
from labkit.explore.experiment import Experiment, Make, Plan, Property, Run, Scenario
from labkit.explore.script import Script
from labkit.message import Message


def solution(exercise: str) -> dict[str, Any] | None:
    """What the solved notebook of an exercise defines, by name; None if there is no such exercise."""
    concept = exercise.replace("-", "_")
    return vars(catalogue.module(concept, "solution")) if concept in catalogue.holding("solution") else None


class Control(Experiment):
    """An experiment with the reference answer. What a script's clients ask is said in the answer's own messages."""

    def __init__(
        self, make: Make, scenario: Scenario, properties: Iterable[Property], guards: tuple[Property, ...],
        names: Mapping[str, Any],
    ):  # fmt: skip
        super().__init__(make, scenario, properties, guards)
        self.names = names

    def run(self, plan: Plan, until: float | None = None) -> Run:
        if plan.script is not None:
            asked = [request._replace(message=self._ours(request.message)) for request in plan.script.requests]
            plan = plan._replace(script=Script(asked, plan.script.seconds))
        return super().run(plan, until)

    def passes(self, plan: Plan) -> bool:
        """Whether the reference answer passes this run; it doesn't if the scenario or a rule raises an error."""
        try:
            return self.run(plan).violation is None
        except LabkitError:
            return False

    def only(self, trace: Trace, violation: Violation) -> Experiment:
        narrow = super().only(trace, violation)
        return Control(narrow.make, narrow.scenario, narrow.properties, narrow.guards, self.names)

    def _ours(self, value: Any) -> Any:
        if isinstance(value, Message):
            kind = self.names.get(type(value).__name__)
            if kind is None:
                raise LabkitError(f"the reference answer has no message {type(value).__name__}")
            return kind(**{name: self._ours(getattr(value, name)) for name in value.__struct_fields__})
        return value
