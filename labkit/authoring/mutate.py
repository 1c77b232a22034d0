"""Generates mutants of a lab's reference answer, and lists those that keep full marks.

This is `labkit audit --mutate`. See DeMillo, Lipton and Sayward, "Hints on Test Data Selection",
IEEE Computer 1978.
"""

from __future__ import annotations

import ast
import random
from collections.abc import Iterator
from typing import NamedTuple

from labkit.authoring.mutation import MutationSuite, ProgramFailsToLoad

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
        new: Its replacement.
        source: The whole changed program.
    """

    operator: str
    line: int
    old: str
    new: str
    source: str

    def __str__(self) -> str:
        old = " ".join(self.old.split())
        return f"line {self.line}, {self.operator}: `{old}` becomes `{self.new}`"


def mutations(source: str) -> list[Mutation]:
    """Return all mutations of the functions in a program, in the order of their lines.

    They are negated conditions, dropped conditions, dropped statements and off-by-one errors.
    """
    results = []
    for node in _nodes_in_functions(ast.parse(source)):
        for operator, target, replacement in _possible_mutations(node):
            results.append(_mutate(source, operator, target, replacement))
    return sorted(results, key=lambda mutation: mutation.line)


def _nodes_in_functions(tree: ast.Module) -> list[ast.AST]:
    nodes: list[ast.AST] = []
    for function in ast.walk(tree):
        if isinstance(function, ast.FunctionDef | ast.AsyncFunctionDef):
            for statement in function.body:
                nodes += ast.walk(statement)
    return list(dict.fromkeys(nodes))  # the nodes of a nested function were visited twice


def _mutate(source: str, operator: str, target: ast.expr | ast.stmt, replacement: str) -> Mutation:
    """Replace the text of one syntax node, and leave the rest of the source as it is."""
    source_bytes = source.encode()  # the columns in a syntax tree count bytes
    line_lengths = [len(line) for line in source_bytes.splitlines(keepends=True)]
    assert target.end_lineno is not None and target.end_col_offset is not None
    start = sum(line_lengths[: target.lineno - 1]) + target.col_offset
    end = sum(line_lengths[: target.end_lineno - 1]) + target.end_col_offset

    inserted_text = replacement if isinstance(target, ast.stmt) else f"({replacement})"
    return Mutation(
        operator=operator,
        line=target.lineno,
        old=source_bytes[start:end].decode(),
        new=replacement,
        source=source_bytes[:start].decode() + inserted_text + source_bytes[end:].decode(),
    )


def _possible_mutations(node: ast.AST) -> Iterator[tuple[str, ast.expr | ast.stmt, str]]:
    """Yield each operator that applies to a node, with the node to replace and its replacement."""
    match node:
        case ast.If(test=test) | ast.While(test=test) | ast.IfExp(test=test):
            if not isinstance(test, ast.Constant):
                yield "negated condition", test, f"not ({ast.unparse(test)})"
        case ast.BoolOp(op=op, values=values):
            for dropped_operand in values:
                other_operands = [value for value in values if value is not dropped_operand]
                shorter_condition = (
                    ast.BoolOp(op, other_operands) if len(other_operands) > 1 else other_operands[0]
                )
                yield "dropped condition", node, ast.unparse(shorter_condition)
        case ast.stmt() if _is_worth_dropping(node):
            yield "dropped statement", node, "pass"
        case ast.Compare(ops=[op]) if type(op) in _OFF_BY_ONE_COMPARISON:
            other_op = _OFF_BY_ONE_COMPARISON[type(op)]()
            comparison = ast.Compare(node.left, [other_op], node.comparators)
            yield "off by one", node, ast.unparse(comparison)
        case ast.BinOp(left=left, op=ast.Add() | ast.Sub(), right=ast.Constant(value=1)):
            yield "off by one", node, ast.unparse(left)


def _is_worth_dropping(statement: ast.stmt) -> bool:
    match statement:
        case ast.Assign(targets=[ast.Name(), *_]):
            return False  # dropping the assignment of a variable would merely cause a NameError
        case ast.Assign() | ast.AugAssign() | ast.Delete():
            return True
        case ast.Expr(value=ast.Call() | ast.Await()):
            return True
        case ast.Return(value=None) | ast.Break() | ast.Continue():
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
