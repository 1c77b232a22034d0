"""The readability check reports each kind of packed code, and accepts the plain way to write it."""

import pytest

from tools.readability import REPOSITORY, checked_files, find_problems

PACKED = [
    "low, high = 0, len(items)",
    "notes += [note] * bool(note)",
    "text = 'run' + 's' * (count != 1)",
    "passed += not failures",
    "word = ('no', 'yes')[count > 0]",
    "sign = 1 if x > 0 else -1 if x < 0 else 0",
    "for item in items if enabled else (): pass",
    "[item for item in (items if enabled else ())]",
    "[c for a in rows for b in a for c in b if c]",
    "Failure(rule, message, seed, members, faults, seconds)",
    "run(first,\n    second)  # fmt: skip",
    '"""Return those that are up."""',
    '"""A network.\n\nAttributes:\n    causes: Those of the trace.\n"""',
    '"""Run a coroutine.\n\nReturns:\n    Its result.\n"""',
]
PLAIN = [
    "low, high = high, low",
    "low, high = bounds",
    "count = sum(item > 0 for item in items)",
    "sign = 1 if x > 0 else -1",
    "[b for a in rows for b in a if b]",
    "Failure(rule, message, seed=seed, members=members, faults=faults, seconds=seconds)",
    "print(a, b, c, d, e, f)",
    "TABLE = [1, 2,\n    3, 4]  # fmt: skip",
    "await cluster.run()",
    '"""Items of a log.\n\nIts first index is 1.\n\nArgs:\n    log: The log. It may be empty.\n"""',
]


@pytest.mark.parametrize("source", PACKED)
def test_packed_code_is_reported(source: str) -> None:
    assert len(find_problems(source)) == 1


@pytest.mark.parametrize("source", PLAIN)
def test_plain_code_is_accepted(source: str) -> None:
    assert find_problems(source) == []


def test_the_library_and_the_course_are_checked_but_not_generated_files() -> None:
    names = {file.relative_to(REPOSITORY).as_posix() for file in checked_files()}
    assert {"labkit/node.py", "exercises/rpc/checks.py", "solutions/labs/rpc/rpc.ipynb"} <= names
    assert "exercises/rpc/given.py" not in names
