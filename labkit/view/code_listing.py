"""The code that runs in one step, with its values, as lines that need no script.

The debugger's listing (listing.js) is for exploring: it opens helpers in place, and loops round by
round. This one is for reading at a glance: each function once, and the last values of each line.
"""

from __future__ import annotations

import ast
from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import NamedTuple

from labkit.engine.trace.descriptions import with_short_decimals
from labkit.tracing import Line, RecordedStep, Source, Value, Visit
from labkit.tracing.accesses import parse

# Of a stretch of code that did not run, this many lines are kept.
MAX_SKIPPED_LINES = 3
MAX_VALUES = 3  # beside a line
# A longer value is left to the debugger, unless its line raises an exception.
MAX_VALUE_LENGTH = 24

_Function = ast.FunctionDef | ast.AsyncFunctionDef


class CodeLine(NamedTuple):
    """A line of a listing.

    Attributes:
        number: The line's number in its source, or None for an ellipsis.
        indentation: The indentation in the function, halved because the listing is narrow.
        code: The text without its indentation.
        state: "ran", "skipped" or "raised".
        note: The values that stand beside the line.
    """

    number: int | None
    indentation: int
    code: str
    state: str
    note: str = ""


def listing(step: RecordedStep, sources: Sequence[Source]) -> list[list[CodeLine]]:
    """Return the functions that run in a step: the learner's, or if there are none the given ones.

    One that raises an exception is first, even if it is given. Otherwise the handlers are first,
    and the others follow in the order of their calls.
    """
    own_lines = [line for line in step.lines if not sources[line.source].is_given]
    raising_line = step.lines[-1] if step.lines and step.error else None
    lines = list(filter(None, [raising_line, *(own_lines or step.lines)]))
    functions = {
        source: _functions_in(sources[source]) for source in {line.source for line in lines}
    }
    shown: dict[_Function, int] = {}  # with their sources
    for line in lines:
        if function := _innermost(functions[line.source], line.number):
            shown.setdefault(function, line.source)
    # A handler that resumes comes after the helper in which it has waited, but says more.
    order = sorted(shown, key=lambda function: not (raising_line or function.decorator_list))
    return [
        _FunctionListing(step, shown[function], sources[shown[function]], function).lines(
            raising_line
        )
        for function in order
    ]


def _functions_in(source: Source) -> list[_Function]:
    tree = parse("\n".join(source.lines))
    return [node for node in ast.walk(tree) if isinstance(node, _Function)]


def _innermost(functions: list[_Function], number: int) -> _Function | None:
    """Return the function whose body has a line. An empty one runs only its first decorator."""
    around = [function for function in functions if number in _extent(function)]
    inside = [function for function in around if number >= function.body[0].lineno]
    return max(inside or around, key=lambda function: function.lineno, default=None)


def _extent(statement: ast.stmt) -> range:
    first = min(node.lineno for node in [statement, *getattr(statement, "decorator_list", [])])
    return range(first, (statement.end_lineno or first) + 1)


class _FunctionListing:
    """One function, as it runs in one step."""

    def __init__(self, step: RecordedStep, index: int, source: Source, function: _Function):
        self._index = index
        self._source = source
        self._function = function
        self._ran = {line.number for line in step.lines if line.source == index}
        self._visits: dict[int, list[Visit]] = {}  # by line
        self._waits: dict[int, str] = {}  # by line
        invocations = step.invocations or ()
        awaited = {call.caller: f"in {call.name}()" for call in invocations if call.is_suspended}
        for number, invocation in enumerate(invocations):
            # A lambda's values are not those of the statement that it is part of.
            if invocation.source != index or invocation.name == "<lambda>":
                continue
            for visit in invocation.visits:
                self._visits.setdefault(visit.line, []).append(visit)
            if invocation.is_suspended and invocation.visits:
                self._waits[invocation.visits[-1].line] = f"waits {awaited.get(number, 'here')}"

    def lines(self, raising_line: Line | None) -> list[CodeLine]:
        lines = []
        for numbers in self._statements():
            is_header = self._function.lineno in numbers
            state = "ran" if is_header or self._ran.intersection(numbers) else "skipped"
            if any(Line(self._index, number) == raising_line for number in numbers):
                state = "raised"
            lines += [self._line(number, state) for number in numbers]
            lines[-1] = lines[-1]._replace(note=self._note(numbers, is_raised=state == "raised"))
        return list(_abridged(lines))

    def _statements(self) -> Iterator[list[int]]:
        """Yield the lines of each statement or header. An `else:` goes with what follows it."""
        function = self._function
        ends = set()
        for node in ast.walk(function):
            if isinstance(body := getattr(node, "body", None), list):
                ends.add(body[0].lineno - 1)
            elif isinstance(node, ast.stmt):
                ends.add(node.end_lineno or 0)
        docstring = _extent(function.body[0]) if ast.get_docstring(function) else ()

        numbers = []
        for number in range(function.lineno, _extent(function).stop):
            text = self._source.lines[number - 1].strip()
            if text and not text.startswith("#") and number not in docstring:
                numbers.append(number)
            if number in ends and numbers:
                yield numbers
                numbers = []

    def _line(self, number: int, state: str) -> CodeLine:
        text = self._source.lines[number - 1].expandtabs(4)
        indentation = len(text) - len(text.lstrip()) - self._function.col_offset
        return CodeLine(number, max(0, indentation // 2), text.strip(), state)

    def _note(self, numbers: list[int], *, is_raised: bool) -> str:
        """Say what a statement wrote or returned, or what a condition or a failing one read."""
        visits = [visit for number in numbers for visit in self._visits.get(number, [])]
        if not visits:
            return ""
        visit = visits[-1]
        code = self._source.lines[numbers[-1] - 1].rstrip()
        shows_reads = is_raised or visit.outcome is not None
        values = [value for value in visit.values if (value.use == "read") == shows_reads]
        if not is_raised:
            values = [value for value in values if _is_telling(value, code)]
        words = list(dict.fromkeys(map(_value_text, values)))[:MAX_VALUES]
        if visit.outcome is not None and visit.values:  # as opposed to `while True`
            words.insert(0, "true" if visit.outcome else "false")
        if words and any(other.values != visit.values for other in visits if other.values):
            words[0] = f"last time: {words[0]}"
        if visit.line in self._waits:
            words.append(self._waits[visit.line])
        return " · ".join(words)


def _is_telling(value: Value, code: str) -> bool:
    """Return whether a value is short, and says more than its line does. A timer does not."""
    statement = code.partition("  #")[0].replace('"', "'")
    is_literal = statement.endswith((f" = {value.text}", f"return {value.text}"))
    is_long = value.full_text or len(value.text) > MAX_VALUE_LENGTH
    return not (is_literal or is_long or value.text.startswith("<"))


def _value_text(value: Value) -> str:
    text = with_short_decimals(value.text)
    return f"{value.name} = {text}" if value.name else f"returns {text}"


def _abridged(lines: list[CodeLine]) -> Iterator[CodeLine]:
    """Replace the end of each long stretch that did not run by an ellipsis."""
    for state, group in groupby(lines, key=lambda line: line.state):
        stretch = list(group)
        if state == "skipped" and len(stretch) > MAX_SKIPPED_LINES:
            stretch[MAX_SKIPPED_LINES - 1 :] = [CodeLine(None, 2, "…", "skipped")]
        yield from stretch
