"""Collects the values of one execution of a statement.

Python reports only that a line is about to run. So what a statement reads is evaluated when it
begins, and what it writes when the next one does. If the statement may change a value before it
reads it, that value is looked at again, and is left out unless it has stayed the same.
"""

from __future__ import annotations

import ast
from collections.abc import Mapping
from dataclasses import dataclass
from types import ModuleType
from typing import Any

from msgspec.structs import replace

from labkit.tracing.contents import MISSING, is_mutable
from labkit.tracing.evaluation import evaluate
from labkit.tracing.memory import KnownState
from labkit.tracing.recording import Value, Visit
from labkit.tracing.statements import Operand, Statement, name_of, position_of
from labkit.tracing.values import ValueTexts, is_data, locate

Variables = Mapping[str, Any]

# A comprehension can call a function any number of times.
MAX_RESULTS = 5


@dataclass(frozen=True)
class Scope:
    """What the visits of one invocation share.

    Attributes:
        step: The number of the running step.
        memory: The node's state before that step.
        texts: Makes the texts of values.
        writers: The step that last assigned each local variable.
        private_variables: The local variables that only this invocation can assign.
    """

    step: int
    memory: KnownState
    texts: ValueTexts
    writers: Mapping[str, int]
    private_variables: frozenset[str]

    def read(
        self, path: ast.expr, value: Any, variables: Variables, can_open: bool = True
    ) -> Value:
        """Return the texts of the `value` of an expression, with its place and writer."""
        shown = self.texts.value_of(name_of(path), value, can_open)
        if location := locate(path, value, variables, self.memory):
            return replace(shown, place=location.name, writer=location.writer)

        # The fields of an immutable value, such as a reply, are as old as its variable.
        while isinstance(path, ast.Attribute) and not is_mutable(evaluate(path.value, variables)):
            path = path.value
        if not isinstance(path, ast.Name) or path.id not in self.private_variables:
            return shown
        writer = self.writers.get(path.id)
        is_earlier = writer != self.step and is_data(variables[path.id])
        return replace(shown, writer=writer) if is_earlier else shown


@dataclass
class _Reading:
    """A value that the running statement reads, as it was when the statement began."""

    path: ast.expr
    operand: Operand
    value: Value
    is_late: bool
    container_id: int | None  # if it can change in place


class OpenVisit:
    """A visit whose statement is running.

    Args:
        statement: The statement.
        scope: The scope of the invocation that runs the statement.
        can_open: Whether abbreviated values get their full texts.
    """

    def __init__(self, statement: Statement, scope: Scope, can_open: bool):
        self.statement = statement
        self._scope = scope
        self._can_open = can_open
        self._readings: list[_Reading] = []
        self._settled: list[tuple[ast.expr, Value]] = []
        self._results: list[tuple[ast.expr, Value]] = []
        self._old_targets: dict[Operand, Value | None] = {}
        self._writes: list[Value] = []
        self.returned: Value | None = None
        self.outcome: bool | None = None
        self.raised = ""

    def begin(self, variables: Variables) -> None:
        """Evaluate what the statement reads."""
        has_run_code = False
        for operand in self.statement.operands:
            path, value = _choose(operand, variables)
            if path is not None:
                is_slice = isinstance(getattr(path, "slice", None), ast.Slice)  # It is a copy.
                reading = _Reading(
                    path=path,
                    operand=operand,
                    value=self._scope.read(path, value, variables, self._can_open),
                    is_late=operand.is_late or has_run_code,
                    container_id=id(value) if is_mutable(value) and not is_slice else None,
                )
                self._readings.append(reading)
            has_run_code |= path is not operand.choices[0] and _may_run_code(operand, variables)
        for target in self.statement.uncertain_targets:
            self._old_targets[target] = self._assigned(target, variables)

    def add_result(self, name: str, call: ast.expr, result: Any) -> None:
        """Add what a function of the program has returned to the statement."""
        is_ignored = result is None and isinstance(self.statement.node, ast.Expr)
        if is_ignored or not is_data(result) or len(self._results) == MAX_RESULTS:
            return
        is_property = isinstance(call, ast.Attribute)
        label = name_of(call) if is_property else f"{name}(…)"
        self._results.append((call, self._scope.texts.value_of(label, result, self._can_open)))

    def verify(self, variables: Variables, is_any_late: bool = False) -> None:
        """Leave out the values that have changed, unless they were read before any change."""
        self._readings = [
            reading
            for reading in self._readings
            if not (reading.is_late or is_any_late)
            or self._is_constant(reading)
            or self._is_same(reading, variables)
        ]

    def suspend(self, variables: Variables | None) -> None:
        """Settle the reads, because what happens from now on is not seen.

        Args:
            variables: The variables, or None if tracing has ended within the statement.
        """
        if variables is not None:
            self.verify(variables)
        for reading in self._readings:
            is_unknown = reading.is_late if variables is None else reading.operand.follows_wait
            if not is_unknown or self._is_constant(reading):
                self._settled.append((reading.path, reading.value))
        self._readings = []

    def finish(self, variables: Variables, has_assigned: bool) -> None:
        """Evaluate what the statement has written.

        Args:
            variables: The variables after it.
            has_assigned: Whether the statement has got as far as assigning its targets.
        """
        writes = []
        for reading in self._readings:
            if reading.container_id is None:
                continue
            is_in_place = id(evaluate(reading.path, variables)) == reading.container_id
            if is_in_place and not self._is_same(reading, variables):
                writes.append(self._written(Operand((reading.path,)), variables))
        self.verify(variables)
        changed_names = {write.name for write in writes if write}
        self._settled += [
            (reading.path, reading.value)
            for reading in self._readings
            if not (reading.operand.is_receiver and reading.value.name in changed_names)
        ]
        self._readings = []

        if has_assigned:
            writes += [self._assigned(target, variables) for target in self.statement.targets]
        for target in self.statement.uncertain_targets:
            written = self._assigned(target, variables)
            if written != self._old_targets.get(target, written):
                writes.append(written)
        self._writes = [write for write in writes if write]

    def visit(self) -> Visit:
        """Return what is known of it."""
        reads = self._in_order([*self._settled, *self._results])
        values = [*reads, *self._writes, *filter(None, [self.returned])]
        distinct: dict[tuple[str, str, str], Value] = {}
        for value in values:
            distinct.setdefault((value.name, value.use, value.text), value)
        return Visit(
            line=self.statement.lines.start,
            values=tuple(distinct.values()),
            outcome=self.outcome,
            raised=self.raised,
        )

    def _in_order(self, values: list[tuple[ast.expr, Value]]) -> list[Value]:
        ordered = sorted(values, key=lambda pair: position_of(pair[0]))
        return [self._on_its_line(value, path) for path, value in ordered]

    def _assigned(self, target: Operand, variables: Variables) -> Value | None:
        value = self._written(target, variables)
        if value is None or not value.place or isinstance(self.statement.node, ast.AugAssign):
            return value
        first_choice = target.choices[0]
        is_variable = isinstance(first_choice, ast.Name) and isinstance(first_choice.ctx, ast.Store)
        return replace(value, is_alias=is_variable)

    def _written(self, target: Operand, variables: Variables) -> Value | None:
        path, value = _choose(target, variables)
        if path is None:
            return None
        shown = self._scope.texts.value_of(name_of(path), value, self._can_open)
        location = locate(path, value, variables, self._scope.memory)
        shown = replace(shown, use="write", place=location.name if location else "")
        return self._on_its_line(shown, path)

    def _on_its_line(self, value: Value, path: ast.expr) -> Value:
        is_first_line = path.lineno == self.statement.lines.start
        return value if is_first_line else replace(value, line=path.lineno)

    def _is_same(self, reading: _Reading, variables: Variables) -> bool:
        value = self._scope.texts.value_of(
            reading.value.name, evaluate(reading.path, variables), self._can_open
        )
        return (value.text, value.full_text) == (reading.value.text, reading.value.full_text)

    def _is_constant(self, reading: _Reading) -> bool:
        """Return whether nothing can change a value before the statement assigns its targets."""
        return (
            isinstance(reading.path, ast.Name)
            and reading.path.id in self._scope.private_variables
            and reading.container_id is None
            and not self.statement.followers
        )


def _choose(operand: Operand, variables: Variables) -> tuple[ast.expr | None, Any]:
    """Return an operand's most specific expression with a value, if that is data, and the value."""
    for path in operand.choices:
        value = evaluate(path, variables)
        if value is not MISSING:
            is_self = isinstance(path, ast.Name) and path.id == "self"
            return (path if is_data(value) and not is_self else None), value
    return None, MISSING


def _may_run_code(operand: Operand, variables: Variables) -> bool:
    """Return whether an operand may be a property, or add a key to a `defaultdict`."""
    if evaluate(operand.choices[0], variables) is not MISSING:
        return False
    root = evaluate(operand.choices[-1], variables)
    return root is not MISSING and not issubclass(type(root), type | ModuleType)
