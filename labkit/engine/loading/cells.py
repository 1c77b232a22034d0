"""Runs a program's cells in one namespace, as a notebook does.

Besides what its classes need, a program has *added* statements: the rest of its cells. One of those
may register a function, or it may be a forgotten test. So an added statement prints nothing, and
its exception does not stop the program from loading.
"""

from __future__ import annotations

import ast
import copy
import io
import sys
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import (
    AbstractContextManager,
    contextmanager,
    nullcontext,
    redirect_stderr,
    redirect_stdout,
)
from types import CodeType
from typing import Annotated, Any, NamedTuple

import msgspec

from labkit.engine.data.given_names import apply_given_names
from labkit.engine.data.tracebacks import MissingCode, missing_code_in, parse_cell
from labkit.engine.loading.log_handlers import replacing_log_handlers
from labkit.engine.stdlib.quiet import quietly

MAX_REASON_CHARACTERS = 200

# Where a statement is: the index of its cell, and its index there. `import a, b` counts as two.
Place = tuple[int, int]
# Returns the context in which the statement at a place runs.
Watch = Callable[[Place], AbstractContextManager[object]]


class Failure(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The exception of an added statement.

    Attributes:
        place: The statement's place.
        error: The exception's class, and the first line of its message.
        missing_code: The kind of code that this Python lacks, if that is the cause.
    """

    place: Place
    error: Annotated[str, msgspec.Meta(max_length=MAX_REASON_CHARACTERS)]
    missing_code: MissingCode | None = None


class Piece(NamedTuple):
    """The code of one statement, whose file name is the label of its cell."""

    code: CodeType
    place: Place = (0, 0)
    is_added: bool = False


def compile_cells(cells: Sequence[tuple[str, str]], added: Collection[Place] = ()) -> list[Piece]:
    """Compile the cells, which are given as labels and sources, statement by statement."""
    added_places = set(added)
    pieces = []
    for cell, (label, source) in enumerate(cells):
        module, flags = parse_cell(label, source)
        for index, statement in enumerate(with_single_imports(module.body)):
            code = compile(ast.Module([statement], []), label, "exec", flags, dont_inherit=True)
            pieces.append(Piece(code, (cell, index), is_added=(cell, index) in added_places))
    return pieces


def with_single_imports(statements: Sequence[ast.stmt]) -> list[ast.stmt]:
    """Turn each `import a, b` into two statements, so that either can run alone."""
    result: list[ast.stmt] = []
    for statement in statements:
        if isinstance(statement, ast.Import):
            result += [copy.replace(statement, names=[alias]) for alias in statement.names]
        else:
            result.append(statement)
    return result


def run_cells(
    pieces: Sequence[Piece],
    given_labels: Collection[str],
    namespace: dict[str, Any],
    failures: list[Failure],
    watch: Watch = nullcontext,
) -> Mapping[str, Any]:
    """Run a program. An exception of a needed statement propagates.

    Args:
        pieces: The program's code.
        given_labels: The labels of the cells that are the course's own.
        namespace: The globals of the program's module.
        failures: Receives the exceptions of the added statements.
        watch: Watches each of the learner's statements.

    Returns:
        The globals as the given cells have left them.
    """
    with replacing_log_handlers():
        given = run_pieces(pieces, given_labels, namespace, failures, watch)
    apply_given_names(namespace, given)
    return given


def run_pieces(
    pieces: Sequence[Piece],
    given_labels: Collection[str],
    namespace: dict[str, Any],
    failures: list[Failure],
    watch: Watch = nullcontext,
) -> Mapping[str, Any]:
    """Like `run_cells`, for a copy of a program that is in use, and whose log handlers stay."""
    namespace["display"] = lambda *_, **__: None
    given: dict[str, Any] = {}
    for piece in pieces:
        if piece.code.co_filename in given_labels:
            exec(piece.code, namespace)
            given = dict(namespace)
            continue
        try:
            with muted() if piece.is_added else nullcontext(), watch(piece.place):
                exec(piece.code, namespace)
        except (Exception, SystemExit) as error:
            if not piece.is_added:
                raise
            failures.append(Failure(piece.place, _describe(error), missing_code_in(error)))
    return given


def _describe(error: BaseException) -> str:
    try:
        message = str(error).strip().partition("\n")[0].rstrip(".")
    except Exception:  # The class of the exception may be the program's own.
        message = ""
    text = f"{type(error).__name__}: {message}".removesuffix(": ")
    return text.encode(errors="replace").decode()[:MAX_REASON_CHARACTERS]


@contextmanager
def muted() -> Iterator[None]:
    """Discard what is printed or logged. A stream that the code keeps will work afterwards."""
    with quietly(), redirect_stdout(_Muted("stdout")), redirect_stderr(_Muted("stderr")):
        yield


class _Muted(io.TextIOBase):
    """Stands in for a stream of `sys`, and writes to the stream that later takes its place."""

    def __init__(self, name: str):
        self._name = name

    def writable(self) -> bool:
        return True

    def write(self, text: str) -> int:
        stream = getattr(sys, self._name)
        if not isinstance(stream, _Muted):
            stream.write(text)
        return len(text)
