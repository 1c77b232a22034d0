"""The control experiment: a lab's scenario, run with the reference answer.

Shrinking changes a run, and could arrive at one that no program can pass. A control keeps it to runs that the reference
passes. It affects only which counterexample is shown, never the points.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from labkit.check.invariants import Violation
from labkit.engine.trace import Trace
from labkit.errors import LabkitError
from labkit.explore.experiment import Experiment, Make, Plan, Property, Run, Scenario
from labkit.explore.script import Script
from labkit.message import Message


class Control(Experiment):
    """An experiment with the reference answer. Scripted requests are converted to that answer's message classes."""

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
