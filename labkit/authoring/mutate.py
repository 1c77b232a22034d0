"""Generates mutants of a program, and lists those of a reference answer that keep full marks.

The list is `labkit audit --mutate`, and `why` runs the mutants that remove something. See DeMillo,
Lipton and Sayward, "Hints on Test Data Selection", IEEE Computer 1978.
"""

from __future__ import annotations

import ast
import random
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from labkit.authoring.mutation import MutationSuite, ProgramFailsToLoad

DROPPED_TEST = "dropped test"  # the operator that replaces the whole test of an `if` by a constant

# For each comparison, the one that differs from it only when both sides are equal.
_OFF_BY_ONE_COMPARISON: dict[type, type] = {
    ast.Lt: ast.LtE,
    ast.LtE: ast.Lt,
    ast.Gt: ast.GtE,
    ast.GtE: ast.Gt,
}


class Mutation(NamedTuple):
    """One small change to a program.

    Attributes:
        operator: The kind of change, such as "negated condition".
        line: The line on which the change begins, counted from 1.
        old: The code that is replaced.
        new: The code that replaces `old`.
        source: The whole changed program. Its lines keep their numbers.
        removed: The positions of the characters of the statement or condition that the change
            removes from the original program. It is empty for other changes.
        assumed: The value that a removed condition has from now on, or None for other changes.
    """

    operator: str
    line: int
    old: str
    new: str
    source: str
    removed: range
    assumed: bool | None

    def __str__(self) -> str:
        old = " ".join(self.old.split())
        return f"line {self.line}, {self.operator}: `{old}` becomes `{self.new}`"


class _Change(NamedTuple):
    """A `Mutation` in terms of the syntax tree: `replacement` takes the place of `target`."""

    operator: str
    target: ast.expr | ast.stmt
    replacement: str
    removed: ast.expr | ast.stmt | None = None
    assumed: bool | None = None


def mutations(source: str) -> list[Mutation]:
    """Return all mutations of the functions in a program, in the order of their lines.

    They drop a statement, a condition or a whole test, negate a condition, or are off by one.
    """
    results = []
    for function in _outermost_functions(ast.parse(source)):
        for statement in function.body:
            for node in ast.walk(statement):
                changes = [*_removals(node, function), *_alterations(node)]
                results += [_mutate(source, change) for change in changes]
    return sorted(results, key=lambda mutation: mutation.line)


def _outermost_functions(node: ast.AST) -> Iterator[ast.FunctionDef | ast.AsyncFunctionDef]:
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.FunctionDef | ast.AsyncFunctionDef):
            yield child
        else:
            yield from _outermost_functions(child)


def _mutate(source: str, change: _Change) -> Mutation:
    """Replace the text of one syntax node, and leave the rest of the source as it is."""
    span = _span(source, change.target)
    old_text = source[span.start : span.stop]
    indented_break = "\n" + " " * change.target.col_offset
    line_breaks = indented_break * old_text.count("\n")
    if isinstance(change.target, ast.expr):
        new_text = f"({change.replacement}{line_breaks})"
    elif line_breaks and source[span.stop :].lstrip().startswith(";"):
        new_text = f"(None{line_breaks})"  # No line may begin with the semicolon.
    else:
        new_text = change.replacement + line_breaks
    return Mutation(
        operator=change.operator,
        line=change.target.lineno,
        old=old_text,
        new=change.replacement,
        source=source[: span.start] + new_text + source[span.stop :],
        removed=range(0) if change.removed is None else _span(source, change.removed),
        assumed=change.assumed,
    )


def _span(source: str, node: ast.expr | ast.stmt) -> range:
    """Return the positions of a syntax node's characters."""
    lines = source.encode().splitlines(keepends=True)  # The columns in a syntax tree count bytes.

    def position(line: int, column: int) -> int:
        bytes_before = b"".join(lines[: line - 1]) + lines[line - 1][:column]
        return len(bytes_before.decode())

    assert node.end_lineno is not None and node.end_col_offset is not None
    start = position(node.lineno, node.col_offset)
    return range(start, position(node.end_lineno, node.end_col_offset))


def _removals(node: ast.AST, function: ast.AST) -> Iterator[_Change]:
    match node:
        case ast.BoolOp(op=op, values=operands):
            for operand in operands:
                others = [other for other in operands if other is not operand]
                shorter_condition = ast.BoolOp(op, others) if len(others) > 1 else others[0]
                yield _Change(
                    "dropped condition",
                    node,
                    ast.unparse(shorter_condition),
                    removed=operand,
                    assumed=isinstance(op, ast.And),
                )
        case ast.If(test=test):
            yield from _dropped_tests(test, _outcomes_without_test(node))
        case ast.IfExp(test=test):
            yield from _dropped_tests(test, (True, False))
        case ast.comprehension(ifs=tests):
            for test in tests:
                yield from _dropped_tests(test, (True,))
        case ast.stmt() if _is_worth_dropping(node, function):
            yield _Change("dropped statement", node, "pass", removed=node)


def _outcomes_without_test(statement: ast.If) -> tuple[bool, ...]:
    """Return whether the body might always run, or never, had the author forgotten the test."""
    if statement.orelse:
        return True, False
    match statement.body:
        case [ast.Return(value=ast.Call() | ast.Name())]:
            return (True,)  # This may be a handler's reply, which only the test holds back.
        case [ast.Return() | ast.Break() | ast.Continue() | ast.Raise()]:
            return ()  # Dropping that statement removes the guard.
        case [*_, ast.Return() | ast.Break() | ast.Continue() | ast.Raise()]:
            return False, True  # The code that follows is in effect an `else`.
    return (True,)


def _dropped_tests(test: ast.expr, outcomes: Iterable[bool]) -> Iterator[_Change]:
    for outcome in outcomes:
        # Dropping one operand of `a and b` is a smaller step towards True, and so says more.
        is_covered = isinstance(test, ast.BoolOp) and isinstance(test.op, ast.And) == outcome
        if not is_covered and not isinstance(test, ast.Constant):
            yield _Change(DROPPED_TEST, test, str(outcome), removed=test, assumed=outcome)


def _alterations(node: ast.AST) -> Iterator[_Change]:
    match node:
        case ast.If(test=test) | ast.While(test=test) | ast.IfExp(test=test):
            if not isinstance(test, ast.Constant):
                yield _Change("negated condition", test, f"not ({ast.unparse(test)})")
        case ast.Compare(ops=[op]) if type(op) in _OFF_BY_ONE_COMPARISON:
            other_op = _OFF_BY_ONE_COMPARISON[type(op)]()
            comparison = ast.Compare(node.left, [other_op], node.comparators)
            yield _Change("off by one", node, ast.unparse(comparison))
        case ast.BinOp(left=left, op=ast.Add() | ast.Sub(), right=ast.Constant(value=1)):
            yield _Change("off by one", node, ast.unparse(left))


def _is_worth_dropping(statement: ast.stmt, function: ast.AST) -> bool:
    match statement:
        case ast.Assign(targets=[ast.Name(id=name)]) | ast.AnnAssign(target=ast.Name(id=name)):
            # Dropping the first assignment of a variable would merely cause a NameError.
            return _is_bound_before(name, statement.lineno, function)
        case ast.Assign() | ast.AnnAssign() | ast.AugAssign() | ast.Delete():
            return True
        case ast.Expr(value=ast.Call() | ast.Await()):
            return True
        case ast.Return() | ast.Break() | ast.Continue() | ast.Raise():
            return True
    return False


def _is_bound_before(name: str, line: int, function: ast.AST) -> bool:
    for node in ast.walk(function):
        match node:
            case ast.arg(arg=bound_name) | ast.Name(id=bound_name, ctx=ast.Store()):
                if bound_name == name and node.lineno < line:
                    return True
    return False


def report(suite: MutationSuite, sample: int, seed: int = 0) -> Iterator[tuple[str, bool]]:
    """Judge a random sample of the mutations as a notebook would.

    A survivor is either a correct program or a gap in the lab; a person must decide which.

    Yields:
        The lines of a report, each paired with whether it is good news.
    """
    lab = suite.exercise.name
    all_mutations = mutations(suite.solution)
    sampled_mutations = random.Random(seed).sample(all_mutations, min(sample, len(all_mutations)))
    sampled_mutations.sort(key=all_mutations.index)

    survivor_count = 0
    for mutation in sampled_mutations:
        try:
            survives = suite.gets_full_marks(mutation.source)
        except ProgramFailsToLoad:
            continue
        if survives:
            survivor_count += 1
            yield f"{lab}: survivor at {mutation}", False

    summary = (
        f"{survivor_count} of {len(sampled_mutations)} mutants survive ({len(all_mutations)} were "
        "generated)"
    )
    yield f"{lab}: {summary}", survivor_count == 0
