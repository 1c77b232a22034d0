"""Explains an answer with lines of the learner's program, which are observed in a replay under
`sys.settrace`.
"""

from __future__ import annotations

import ast
import copy
import linecache
import random
import sys
import warnings
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cached_property, lru_cache
from html import escape
from textwrap import dedent
from types import FrameType
from typing import Any

from labkit.check.steps import kind_of
from labkit.cluster import Cluster
from labkit.cluster.forking import replay
from labkit.course.defence.questions import listed
from labkit.course.defence.runs import Case, DefenceQuestion
from labkit.course.defence.visible_state import CELL, is_learners, programs, readable
from labkit.engine.futures import Later
from labkit.engine.timers import Timer
from labkit.engine.values import changes
from labkit.message import Message
from labkit.node import Node

LINES = 5  # of an explanation, unless the effects and their branches take more
SHORT = 60  # characters of a value in an explanation
OUTCOMES: dict[type, tuple[str, str]] = {  # of a branch: if its body is skipped, and if it runs
    ast.If: ("The condition is false.", "The condition is true."),
    ast.While: ("The condition is false.", "The condition is true."),
    ast.For: ("There are no items left.", ""),
    ast.match_case: ("The case does not match.", "The case matches."),
    ast.ExceptHandler: ("", "The exception is caught."),
}


@dataclass(eq=False)
class Line:
    """One execution of a statement, or of the header of a compound statement.

    values: of its variables, before it ran. outcome: of a branch or a return, as a sentence. guard:
    the last branch that could have prevented it from running. inputs: the lines that computed its
    local variables and call results.
    """

    statement: Any
    place: str
    text: str
    values: dict[str, str]
    guard: Line | None
    inputs: list[Line]
    outcome: str = ""
    sent: list[str] = field(default_factory=list)
    changed: list[str] = field(default_factory=list)


@dataclass
class _Call:
    """An active function of the learner: its current line, its branches, and the lines that set its
    variables.
    """

    caller: Line | None
    branches: list[Line] = field(default_factory=list)
    line: Line | None = None
    assigned: dict[str, Line] = field(default_factory=dict)
    raised: bool = False


class Execution:
    """The lines that run in one step, and the random values (`draws`) that can affect its outcome.

    Raises `LabkitError` if the program is not deterministic, so that the step cannot be replayed.
    """

    def __init__(self, case: Case):
        self.lines: list[Line] = []
        self.draws: list[str] = []
        self._step = case.step
        self._cluster = Cluster(**case.run.arguments)
        self._calls: list[_Call] = []
        self._shown: dict[str, dict[str, Any]] = {}
        self._read = case.step.first  # the events before this one are attributed
        self._returned: tuple[Any, Line] | None = None  # by the last handler
        previous = sys.gettrace()
        sys.settrace(self._enter)
        try:
            replay(case.run, self._cluster, case.step.seq, ())
        finally:
            sys.settrace(previous)
        self._attribute()

    def _enter(self, frame: FrameType, event: str, argument: Any) -> Any:
        if (
            not (is_learners(frame) or frame.f_globals is vars(random))
            or len(self._cluster.trace) <= self._step.first
        ):
            return None
        if frame.f_globals is vars(random):
            return self._draw if frame.f_back and is_learners(frame.f_back) else None
        # a comprehension or a lambda belongs to the line that contains it
        if frame.f_code.co_name.startswith("<"):
            return None
        # so does a function without source
        if not linecache.getlines(frame.f_code.co_filename, frame.f_globals):
            return None
        self._attribute()
        self._calls.append(_Call(self._calls[-1].line if self._calls else None))
        self._advance(frame)  # a coroutine resumes in the middle of a line
        return self._follow

    def _follow(self, frame: FrameType, event: str, argument: Any) -> Any:
        self._attribute()
        call = self._calls[-1]
        if event == "line":
            self._advance(frame)
        elif event == "exception":
            call.raised = True
        elif self._calls.pop().line and (line := call.line):
            if not any(isinstance(node, ast.Await) for node in _header(line.statement)):
                _decide(call, 0)
            if isinstance(argument, Message | Later):
                self._returned = argument, line
            if (
                isinstance(line.statement, ast.Return)
                and self._calls
                and (caller := self._calls[-1].line)
            ):
                caller.inputs.append(line)
                line.outcome = f"Returns {argument}." if isinstance(argument, bool) else ""
        return self._follow

    def _advance(self, frame: FrameType) -> None:
        """Begin a new `Line`, unless the frame is still in the same statement."""
        call = self._calls[-1]
        source = linecache.getlines(frame.f_code.co_filename)
        statement = _statements("".join(source)).get(frame.f_lineno)
        if statement is None or (call.line and call.line.statement is statement):
            return
        _decide(call, frame.f_lineno)
        header = _header(statement)
        span = _span(statement)
        names = [node for node in header if isinstance(node, ast.Name)]
        inputs = [call.assigned[name.id] for name in names if name.id in call.assigned]
        place = f"{frame.f_code.co_qualname.rpartition('<locals>.')[2]}, line {span[0]}"
        text = dedent("".join(source[span.start - 1 : span.stop - 1])).strip()
        guards = (
            branch for branch in reversed(call.branches) if _controls(branch.statement, span[0])
        )
        guard = next(guards, call.caller and call.caller.guard)
        call.line = Line(statement, place, text, _values(header, frame), guard, inputs)
        call.raised = False
        if isinstance(statement, ast.Assign | ast.AugAssign | ast.AnnAssign):
            call.assigned |= {
                name.id: call.line for name in names if isinstance(name.ctx, ast.Store)
            }
        self.lines.append(call.line)
        if "self.random.random()" in text:  # it is written in C, so `_draw` does not see it
            self.draws.append(
                f"`random()` returns {copy.copy(frame.f_locals['self'].random).random():.4f}"
            )

    def _draw(self, frame: FrameType, event: str, value: Any) -> Any:
        """Note a random value, unless it is a number with decimals outside a condition: that is a
        timer's delay.
        """
        line = self._calls[-1].line if self._calls else None
        if event == "return" and (
            not isinstance(value, float) or (line and type(line.statement) in OUTCOMES)
        ):
            name = frame.f_code.co_name
            result = f"gives {frame.f_locals['x']!r}" if name == "shuffle" else f"returns {value!r}"
            self.draws.append(f"`{name}(…)` {result}")
        return self._draw

    def _attribute(self) -> None:
        """Attribute the messages and changes since the last call to the line that is running.

        A reply is sent after its handler has ended, and belongs to the line that returned it.
        """
        line = self._calls[-1].line if self._calls else None
        trace = self._cluster.trace
        for kind in (kind_of(event.data) for event in trace[self._read :] if event.kind == "send"):
            if line is not None:
                line.sent.append(kind)
            elif self._returned and kind_of(self._returned[0]) in (
                kind.rpartition(".")[2],
                Later.__name__,
            ):
                self._returned[1].sent.append(kind)
                self._returned = None
        self._read = len(trace)
        nodes = programs(self._cluster, self._step.node)
        for prefix, node in nodes.items():
            changed = changes(
                vars(node), self._shown.setdefault(prefix, {}), {*map(id, nodes.values())}
            )
            if line is not None:
                line.changed += [prefix + name for name in changed]


def _decide(call: _Call, following: int) -> None:
    """If the call's line is a branch, record its outcome, given the number of the line that runs
    next (0: none).
    """
    line = call.line
    if line is None or type(line.statement) not in OUTCOMES:
        return
    body = line.statement.body
    test = getattr(line.statement, "test", None)
    # line numbers do not tell which way it went
    if body[0].lineno in _span(line.statement) or call.raised:
        line.outcome = "The condition is tested." if test else ""
    elif not isinstance(test, ast.Constant):
        line.outcome = OUTCOMES[type(line.statement)][
            body[0].lineno <= following <= body[-1].end_lineno
        ]
    if line.outcome and not isinstance(line.statement, ast.For):
        call.branches.append(line)


# --- source code


@lru_cache(maxsize=32)
def _statements(source: str) -> dict[int, Any]:
    """The statement on each line of a cell, without the headers of definitions."""
    found: dict[int, Any] = {}
    # the learner saw them when the cell ran
    with suppress(SyntaxError), warnings.catch_warnings(action="ignore"):
        for node in ast.walk(ast.parse(source)):
            named = isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef)
            if isinstance(node, ast.stmt | ast.match_case | ast.ExceptHandler) and not named:
                found |= {number: node for number in _span(node) if number not in found}
    return found


def _header(statement: Any) -> list[Any]:
    """The syntax nodes of a statement, without those of the statements that it contains."""
    blocks = ast.stmt | ast.match_case | ast.ExceptHandler
    parts = [part for part in ast.iter_child_nodes(statement) if not isinstance(part, blocks)]
    return [node for part in parts for node in ast.walk(part)]


def _controls(branch: Any, number: int) -> bool:
    """Whether a branch can skip the line `number`: it contains that line, or can leave its function
    or loop.
    """
    inside = (
        _span(branch)[0] < number <= (getattr(branch, "orelse", None) or branch.body)[-1].end_lineno
    )
    return inside or any(
        isinstance(node, ast.Return | ast.Raise | ast.Continue | ast.Break)
        for node in ast.walk(branch)
    )


def _assigned(statement: Any) -> set[str]:
    stored = (node for node in _header(statement) if isinstance(node, ast.Attribute))
    return {
        ast.unparse(node).removeprefix("self.")
        for node in stored
        if isinstance(node.ctx, ast.Store)
    }


def _span(statement: Any) -> range:
    """The line numbers of a statement, without its blocks."""
    first = getattr(statement, "pattern", statement).lineno
    return range(
        first, max([first, *(getattr(node, "end_lineno", 0) for node in _header(statement))]) + 1
    )


def _values(header: list[Any], frame: FrameType) -> dict[str, str]:
    """The short values of the local variables and attributes that a statement reads."""
    bound = {
        node.id for node in header if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store)
    }
    bound |= {node.arg for node in header if isinstance(node, ast.arg)}
    bound |= {str(node.name) for node in header if isinstance(node, ast.MatchAs)}
    methods = [node.func for node in header if isinstance(node, ast.Call)]
    owners = [
        node.value for node in header if isinstance(node, ast.Attribute) and node not in methods
    ]
    found = {}
    reads = [
        node
        for node in header
        if isinstance(node, ast.Name | ast.Attribute) and isinstance(node.ctx, ast.Load)
    ]
    for node in sorted(reads, key=lambda node: (node.lineno, node.col_offset)):
        name, *path = ast.unparse(node).split(".")
        if node in owners or name in bound or name not in frame.f_locals:
            continue
        with suppress(AttributeError):
            if (text := readable(_lookup(frame.f_locals[name], path))) and len(text) <= SHORT:
                found[ast.unparse(node)] = text
    return found


def _lookup(value: Any, path: list[str]) -> Any:
    """Follow attributes without running the learner's code.

    Raises `AttributeError` if that is impossible.
    """
    for name in path:
        member = getattr(type(value), name, None)
        if (
            isinstance(member, cached_property | property)
            and not hasattr(Node, name)
            and type(value) is not Timer
        ):
            raise AttributeError(name)
        value = getattr(value, name)
    return value


# --- the explanation


def explanation(question: DefenceQuestion, execution: Execution) -> str:
    """An HTML table of the lines that decide the answer, in the order in which they ran."""
    lines = execution.lines
    rows = [_row(line, question) for line in sorted(_deciding(lines, question), key=lines.index)]
    sent = {kind for one in lines for kind in one.sent}
    changed = {name for one in lines for name in one.changed}
    unchanged = {*question.changed} - {*question.case.step.changed}
    others = {
        "No line that runs in this step changes {}.": unchanged - changed,
        "At the end of the step, {} has its previous value again.": unchanged & changed,
        "A library function or task that runs in this step sends {}.": {*question.sent} - sent,
        "Code outside your program sets {}.": {*question.changed} - unchanged - changed,
    }
    remarks = " ".join(
        sentence.format(listed(names)) for sentence, names in others.items() if names
    )
    if not lines and not remarks:
        remarks = "None of your code runs in this step."
    return f'<table style="font-size:13px">{"".join(rows)}</table><p>{escape(remarks)}</p>'


def _deciding(lines: list[Line], question: DefenceQuestion) -> list[Line]:
    """The lines with the effects, their guards, and the last branch, which may have skipped other
    effects.

    Then, while there is room, the lines that computed their inputs, and the other branches. A
    loop's repetitions are omitted.
    """
    effects = [
        line
        for line in lines
        if {*line.sent} & {*question.sent} or {*line.changed} & {*question.changed}
    ]
    if not effects and question.kind == "value":  # an assignment may leave the value as it was
        effects = [line for line in lines if _assigned(line.statement) & {*question.changed}]
    looped = {
        line.statement for line in lines if isinstance(line.statement, ast.For) and not line.outcome
    }
    branches = [one for one in reversed(lines) if one.outcome and type(one.statement) in OUTCOMES]
    branches = [one for one in branches if one.statement not in looped]
    # what happens after the value is set does not matter
    if effects and question.kind != "effects":
        branches = [
            one
            for one in branches
            if question.kind == "value" and lines.index(one) < lines.index(effects[-1])
        ]
    tests = [
        *(line.guard for line in effects if line.guard),
        *branches[: not effects or question.kind == "effects"],
    ]
    needed = [*effects, *tests] or lines[-1:]
    computed = tests if question.kind == "effects" else needed
    chosen = [
        *{
            (line.statement, line.outcome, *line.sent, *line.changed): line
            for line in reversed(needed)
        }.values()
    ]
    for line in [*_inputs(computed, 2), *branches]:
        if len(chosen) < LINES and all(line.statement is not other.statement for other in chosen):
            chosen.append(line)
    return chosen


def _inputs(lines: list[Line], depth: int) -> list[Line]:
    """The lines that these depend on, the nearest first.

    One that only renames a value says nothing.
    """
    found = (
        [one for line in lines for one in line.inputs if one.values or one.outcome] if depth else []
    )
    found = [
        one
        for one in found
        if one.outcome or not isinstance(one.statement.value, ast.Name | ast.Attribute)
    ]
    return found and found + _inputs(found, depth - 1)


def _row(line: Line, question: DefenceQuestion) -> str:
    effects = {
        "Sends": [kind for kind in line.sent if kind in question.sent],
        "Sets" if question.kind == "restart" else "Changes": [
            name for name in line.changed if name in question.changed
        ],
    }
    remark = " ".join(
        [line.outcome, *(f"{verb} {listed(names)}." for verb, names in effects.items() if names)]
    )
    values = ", ".join(f"{name} = {value}" for name, value in line.values.items())
    return (
        f'<tr><td style="{CELL};white-space:nowrap">{escape(line.place)}</td><td style="{CELL}">'
        f'<code style="white-space:pre-wrap">{escape(line.text)}</code><br><strong>{escape(remark.strip())}</strong> '
        f"{escape(values and f'Before this line, {values}.')}</td></tr>"
    )
