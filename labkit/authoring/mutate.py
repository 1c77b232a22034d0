"""`labkit audit --mutate`: generates mutants of a lab's reference answer, and lists those that keep
full marks (DeMillo, Lipton and Sayward, "Hints on Test Data Selection", IEEE Computer 1978).
"""

from __future__ import annotations

import ast
import random
from collections.abc import Iterator
from typing import NamedTuple

from labkit.authoring.mutation import MutationSuite, ProgramFailsToLoad

_BOUNDARY: dict[type, type] = {ast.Lt: ast.LtE, ast.LtE: ast.Lt, ast.Gt: ast.GtE, ast.GtE: ast.Gt}


class Mutation(NamedTuple):
    """One small change to a program.

    line: where it begins, from 1. source: the whole changed program.
    """

    operator: str
    line: int
    old: str
    new: str
    source: str

    def __str__(self) -> str:
        return (
            f"line {self.line}, {self.operator}: `{' '.join(self.old.split())}` becomes "
            f"`{self.new}`"
        )


def mutations(source: str) -> list[Mutation]:
    """All mutations of the functions in a program: negated conditions, dropped conditions, dropped
    statements and off-by-one errors, in the order of their lines.
    """
    lines = source.encode().splitlines(keepends=True)  # the positions in a syntax tree count bytes
    functions = [
        node
        for node in ast.walk(ast.parse(source))
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef)
    ]
    found = []
    for node in {
        inner: None
        for function in functions
        for statement in function.body
        for inner in ast.walk(statement)
    }:
        for operator, old, new in _changes(node):
            start = sum(map(len, lines[: old.lineno - 1])) + old.col_offset
            end = sum(map(len, lines[: (old.end_lineno or 1) - 1])) + (old.end_col_offset or 0)
            text = source.encode()
            put = new if isinstance(old, ast.stmt) else f"({new})"
            changed = (text[:start] + put.encode() + text[end:]).decode()
            found.append(Mutation(operator, old.lineno, text[start:end].decode(), new, changed))
    return sorted(found, key=lambda mutation: mutation.line)


def _changes(node: ast.AST) -> Iterator[tuple[str, ast.expr | ast.stmt, str]]:
    """Each operator that applies to a node, with the node to replace and its replacement."""
    match node:
        case ast.If(test=test) | ast.While(test=test) | ast.IfExp(test=test) if not isinstance(
            test, ast.Constant
        ):
            yield "negated condition", test, f"not ({ast.unparse(test)})"
        case ast.BoolOp(op=op, values=values):
            for dropped in values:
                rest = [value for value in values if value is not dropped]
                yield (
                    "dropped condition",
                    node,
                    ast.unparse(ast.BoolOp(op, rest) if len(rest) > 1 else rest[0]),
                )
        case (
            ast.Expr(value=ast.Call() | ast.Await()) | ast.Assign() | ast.AugAssign() | ast.Delete()
        ):
            # a mere NameError
            if not (isinstance(node, ast.Assign) and isinstance(node.targets[0], ast.Name)):
                yield "dropped statement", node, "pass"
        case ast.Return(value=None) | ast.Break() | ast.Continue():
            yield "dropped statement", node, "pass"
        case ast.Compare(left=left, ops=[op], comparators=right) if type(op) in _BOUNDARY:
            yield "off by one", node, ast.unparse(ast.Compare(left, [_BOUNDARY[type(op)]()], right))
        case ast.BinOp(left=left, op=ast.Add() | ast.Sub(), right=ast.Constant(value=1)):
            yield "off by one", node, ast.unparse(left)


def report(suite: MutationSuite, sample: int, seed: int = 0) -> Iterator[tuple[str, bool]]:
    """Judge a random sample of the mutations as a notebook would.

    Yields the lines of a report, each paired with whether it is good news. A survivor is either a
    correct program or a gap in the lab; a person must decide which.
    """
    every = mutations(suite.solution)
    lab = suite.exercise.name
    chosen = sorted(random.Random(seed).sample(every, min(sample, len(every))), key=every.index)
    survivors = 0
    for mutation in chosen:
        try:
            survives = suite.gets_full_marks(mutation.source)
        except ProgramFailsToLoad:
            continue
        if survives:
            survivors += 1
            yield f"{lab}: survivor at {mutation}", False
    yield (
        f"{lab}: {survivors} of {len(chosen)} mutants survive ({len(every)} were generated)",
        not survivors,
    )
