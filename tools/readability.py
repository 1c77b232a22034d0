"""Finds unclear code that ruff has no rule for: `python -m tools.readability [PATH ...]`.

It checks the library and the course.
"""

import ast
import json
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

REPOSITORY = Path(__file__).resolve().parents[1]

# Learners' notebooks and `given.py` are generated from the notebooks in `solutions/`.
CHECKED = (
    "labkit/**/*.py",
    "exercises/**/*.py",
    "notebooks/support/**/*.py",
    "solutions/**/*.ipynb",
)
GENERATED = "exercises/*/given.py"

# In a longer call, a reader has to count arguments to learn what each one means. Ruff's PLR0917
# sets the same limit for definitions, but does not see the constructors that dataclasses generate.
MAX_POSITIONAL_ARGUMENTS = 5
# These functions take any number of similar arguments, which cannot be passed by keyword.
VARIADIC_FUNCTIONS = {
    "earlier",
    "print",
    "zip",
    "max",
    "min",
    "chain",
    "product",
    "add_row",
    "joinpath",
}
# The `for` and `if` clauses that a comprehension may have: enough for two loops and a filter.
MAX_COMPREHENSION_CLAUSES = 3
# Most nodes are of these kinds, which no rule is about. Skipping them saves most of the time.
SIMPLE_NODES = (ast.Name, ast.Attribute, ast.Constant, ast.expr_context)
# A summary or description is often read alone, as in a tooltip, where a pronoun refers to nothing.
PRONOUN_OPENING = re.compile(
    r"(\A|^ +[*\w.]+: |^ *(Returns|Yields):\s+)"
    r"(That|Those|These|Its?|They|Their|Of|Likewise|(Return|Yield) (those|that of))\b",
    re.MULTILINE,
)


class Problem(NamedTuple):
    """A piece of unclear code, and how to write it instead."""

    line: int
    advice: str


def find_problems(source: str) -> list[Problem]:
    """Return the problems in a module or a notebook cell, in the order of their lines."""
    flags = ast.PyCF_ONLY_AST | ast.PyCF_ALLOW_TOP_LEVEL_AWAIT
    tree = compile(source, "<source>", "exec", flags)
    problems = set(_skipped_formatting(tree, source))
    for node in ast.walk(tree):
        if isinstance(node, SIMPLE_NODES):
            continue
        for rule in RULES:
            if advice := rule(node):
                # The `for` clause of a comprehension has no line number of its own.
                line = node.iter.lineno if isinstance(node, ast.comprehension) else node.lineno
                problems.add(Problem(line, advice))
    return sorted(problems)


def _packed_assignment(node: ast.AST) -> str | None:
    match node:
        case ast.Assign(targets=[ast.Tuple(elts=targets)], value=ast.Tuple(elts=values)):
            is_swap = sorted(map(ast.unparse, targets)) == sorted(map(ast.unparse, values))
            if not is_swap:
                return "Write one assignment in each line."
    return None


def _condition_as_number(node: ast.AST) -> str | None:
    match node:
        case ast.BinOp(op=ast.Mult() | ast.Add() | ast.Sub()):
            operands = [node.left, node.right]
        case ast.AugAssign(op=ast.Mult() | ast.Add() | ast.Sub()):
            operands = [node.value]
        case ast.Subscript(value=ast.Tuple() | ast.List()):
            operands = [node.slice]
        case _:
            return None
    if any(map(_is_condition, operands)):
        return "Write an `if` instead of computing with a condition."
    return None


def _is_condition(node: ast.AST) -> bool:
    match node:
        case ast.Compare() | ast.UnaryOp(op=ast.Not()):
            return True
        case ast.Call(func=ast.Name(id="bool" | "isinstance" | "any" | "all")):
            return True
        case ast.BoolOp(values=values):
            return _is_condition(values[-1])
    return False


def _nested_conditional(node: ast.AST) -> str | None:
    if isinstance(node, ast.IfExp):
        inner_nodes = (inner for inner in ast.walk(node) if inner is not node)
        if any(isinstance(inner, ast.IfExp) for inner in inner_nodes):
            return "Write `if` statements instead of nested conditional expressions."
    return None


def _conditional_iterable(node: ast.AST) -> str | None:
    if isinstance(node, ast.For | ast.comprehension) and isinstance(node.iter, ast.IfExp):
        return "Test the condition before the loop."
    return None


def _long_comprehension(node: ast.AST) -> str | None:
    if isinstance(node, ast.ListComp | ast.SetComp | ast.DictComp | ast.GeneratorExp):
        clauses = sum(1 + len(loop.ifs) for loop in node.generators)
        if clauses > MAX_COMPREHENSION_CLAUSES:
            return "Write a loop instead of a comprehension with so many clauses."
    return None


def _long_positional_call(node: ast.AST) -> str | None:
    if isinstance(node, ast.Call) and len(node.args) > MAX_POSITIONAL_ARGUMENTS:
        function = ast.unparse(node.func).rpartition(".")[2]
        if function not in VARIADIC_FUNCTIONS:
            return "Pass these arguments by keyword."
    return None


def _docstring_without_noun(node: ast.AST) -> str | None:
    match node:
        case ast.Expr(value=ast.Constant(value=str(docstring))):
            if opening := PRONOUN_OPENING.search(docstring):
                words = " ".join(opening[0].split())
                return f'Name the noun where this docstring has "{words}".'
    return None


RULES = (
    _packed_assignment,
    _condition_as_number,
    _nested_conditional,
    _conditional_iterable,
    _long_comprehension,
    _long_positional_call,
    _docstring_without_noun,
)


def _skipped_formatting(tree: ast.AST, source: str) -> Iterator[Problem]:
    """Report every `fmt: skip` that does not end the assignment of a table."""
    if "# fmt:" not in source:
        return
    table_ends = {
        node.end_lineno
        for node in ast.walk(tree)
        if isinstance(node, ast.Assign | ast.AnnAssign)
        and isinstance(node.value, ast.Tuple | ast.List | ast.Set | ast.Dict)
    }
    for number, line in enumerate(source.splitlines(), start=1):
        if line.endswith(("# fmt: skip", "# fmt: off")) and number not in table_ends:
            yield Problem(number, "Skip formatting only for a table of data.")


def checked_files() -> list[Path]:
    """Return the files that the rules apply to."""
    files = _matching(CHECKED) - _matching([GENERATED])
    return sorted(file for file in files if ".ipynb_checkpoints" not in file.parts)


def _matching(patterns: list[str] | tuple[str, ...]) -> set[Path]:
    return {file for pattern in patterns for file in REPOSITORY.glob(pattern)}


def _sources(file: Path) -> Iterator[tuple[str, str]]:
    """Yield the Python code in a file, each piece with the name of its place."""
    name = file.relative_to(REPOSITORY).as_posix()
    text = file.read_text("utf-8")
    if file.suffix == ".py":
        yield name, text
        return

    from labkit.catalog.cells import python_only  # only notebooks need labkit itself

    for cell in json.loads(text)["cells"]:
        if cell["cell_type"] == "code":
            yield f"{name}:cell {cell['id']}", python_only("".join(cell["source"]))


def main(arguments: list[str]) -> int:
    """Print the problems in the given files and folders, or in all, and return the exit status."""
    roots = [Path(argument).resolve() for argument in arguments] or [REPOSITORY]
    status = 0
    for file in checked_files():
        if not any(file.is_relative_to(root) for root in roots):
            continue
        for place, source in _sources(file):
            for problem in find_problems(source):
                print(f"{place}:{problem.line}: {problem.advice}")
                status = 1
    return status


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
