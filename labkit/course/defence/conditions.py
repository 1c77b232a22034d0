"""Records the conditions that a step of a learner's program tests, and can negate one of them. The learner's functions
are recompiled so that each condition passes through `Conditions.test`."""

from __future__ import annotations

import ast
import linecache
import warnings
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from types import CodeType, FunctionType
from typing import Any, NamedTuple

from labkit.engine.watchdog import EndlessLoop

OFTEN = 2_000  # tests in one step, after which a negated condition counts as an endless loop
PLACE = "\0conditions"  # a constant that stands for the Conditions, because a syntax tree can't hold an object


class Condition(NamedTuple):
    """A comparison or the test of an `if`. The same text twice in one function is one condition."""

    function: str
    text: str


class Conditions:
    """The conditions in these classes and in the rest of their notebook. Code without source is ignored."""

    def __init__(self, classes: Iterable[type]):
        self._tested: list[Condition] | None = None
        self._negated: Condition | None = None
        functions = _written_with(classes)
        files = {function.__code__.co_filename for function in functions}
        codes = {_place(code): code for file in files for code in self._compiled(file)}
        self._codes = {one: codes[_place(one.__code__)] for one in functions if _place(one.__code__) in codes}

    @contextmanager
    def watched(self) -> Iterator[None]:
        """Install the instrumented code, which `step` needs. Start the run inside this block: a coroutine keeps the
        code that it began with."""
        before = {function: function.__code__ for function in self._codes}
        try:
            for function, code in self._codes.items():
                function.__code__ = code
            yield
        finally:
            for function, code in before.items():
                function.__code__ = code

    @contextmanager
    def step(self, negated: Condition | None = None) -> Iterator[list[Condition]]:
        """List the conditions that are tested in this block, and let one of them give the opposite result."""
        self._tested, self._negated = [], negated
        try:
            yield self._tested
        finally:
            self._tested = self._negated = None

    def test(self, function: str, text: str, value: Any) -> Any:
        """Record a condition and return its value, negated if it is the chosen one."""
        if self._tested is None:
            return value
        self._tested.append(Condition(function, text))
        if self._negated is not None and len(self._tested) > OFTEN:
            raise EndlessLoop
        return not value if (function, text) == self._negated else value

    def _compiled(self, file: str) -> list[CodeType]:
        source = "".join(linecache.getlines(file))
        try:
            with warnings.catch_warnings(action="ignore"):  # the learner saw them when the cell ran
                tree = ast.fix_missing_locations(_Wrapper(source).visit(ast.parse(source)))
                code = compile(tree, file, "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT, dont_inherit=True)
        except SyntaxError:
            return []
        return list(_nested(self._bound(code)))

    def _bound(self, constant: Any) -> Any:
        if isinstance(constant, CodeType):
            return constant.replace(co_consts=tuple(map(self._bound, constant.co_consts)))
        return self if isinstance(constant, str) and constant == PLACE else constant


def _place(code: CodeType) -> tuple[Any, ...]:
    return code.co_filename, code.co_firstlineno, code.co_qualname, code.co_freevars


def _nested(code: CodeType) -> Iterator[CodeType]:
    for inner in code.co_consts:
        if isinstance(inner, CodeType) and inner.co_name != "<lambda>":  # two on one line can't be told apart
            yield inner
            yield from _nested(inner)


def _written_with(classes: Iterable[type]) -> set[FunctionType]:
    """The methods of these classes, and the functions and methods that are defined beside them."""
    found = set[FunctionType]()
    for kind in classes:
        methods = [one for base in kind.__mro__ for one in _functions(base) if one.__module__ == kind.__module__]
        beside = [one for value in (methods[0].__globals__.values() if methods else ()) for one in _functions(value)]
        found |= {one for one in methods + beside if one.__module__ == kind.__module__}
    return found


def _functions(value: Any) -> Iterator[FunctionType]:
    """The function that this is, or those of this class."""
    for member in vars(value).values() if isinstance(value, type) else [value]:
        if isinstance(member, property | staticmethod | classmethod):
            member = member.fget if isinstance(member, property) else member.__func__
        if isinstance(member, FunctionType):
            yield member


class _Wrapper(ast.NodeTransformer):
    """Turns each condition into a call of `Conditions.test`."""

    def __init__(self, source: str):
        self._source = source
        self._names: list[str] = []  # of the classes and functions that we are in
        self._tests = set[ast.AST]()

    def visit(self, node: ast.AST) -> Any:
        if isinstance(node, ast.If | ast.IfExp | ast.comprehension):
            self._tests.update(node.ifs if isinstance(node, ast.comprehension) else [node.test])
        elif isinstance(node, ast.BoolOp) and node in self._tests:  # each side of `and` and `or` is one of its own
            self._tests ^= {node, *node.values}
        names = self._names
        if isinstance(node, ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef):
            self._names = [*names, node.name]
        if not isinstance(node, ast.JoinedStr):  # positions in f-strings are unreliable before Python 3.12
            self.generic_visit(node)
        self._names = names
        if not (isinstance(node, ast.expr) and (isinstance(node, ast.Compare) or node in self._tests)):
            return node
        text = " ".join(str(ast.get_source_segment(self._source, node)).split())
        test = ast.Attribute(ast.Constant(PLACE), "test", ast.Load())
        return ast.copy_location(ast.Call(test, [ast.Constant(".".join(names)), ast.Constant(text), node], []), node)
