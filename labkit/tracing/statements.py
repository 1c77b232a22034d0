"""Finds, in the source, what each statement reads and writes, and so which values to show."""

from __future__ import annotations

import ast
from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import cached_property, lru_cache
from types import CodeType
from typing import Any, NamedTuple

from labkit.engine.data.shortening import shorten
from labkit.tracing.accesses import COMPREHENSIONS, WRITING_METHODS, is_conditional, names_in, parse

# Here `case` and `except` clauses count as statements, and so does the body of a lambda.
Clause = ast.stmt | ast.match_case | ast.ExceptHandler
Function = ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda
_BINDING_HEADERS = (
    ast.For | ast.AsyncFor | ast.With | ast.AsyncWith | ast.match_case | ast.ExceptHandler
)

_MAX_NAME_LENGTH = 80  # of an expression, beside its value
# A call of one of these changes nothing, unless it runs the program's code, which is noticed then.
_PURE_FUNCTIONS = frozenset(
    {"abs", "all", "any", "bool", "dict", "enumerate", "float", "frozenset", "int", "isinstance"}
    | {"len", "list", "max", "min", "range", "set", "sorted", "str", "sum", "tuple", "zip"}
    | {"frozendict"}
)
_PURE_METHODS = frozenset({"get", "items", "keys", "values", "copy", "count", "index"})


class Operand(NamedTuple):
    """An expression whose value is worth showing.

    Attributes:
        choices: The expression, and then those to show instead if it cannot be evaluated, such as
            `self.log[i].term`, `self.log[i]` and `self.log`.
        is_late: Whether its statement may have changed something by the time that it is evaluated.
        follows_wait: Whether it may be evaluated only after an `await` or a `yield`.
        is_receiver: Whether the statement only adds to it or removes from it, as with `append`.
    """

    choices: tuple[ast.expr, ...]
    is_late: bool = False
    follows_wait: bool = False
    is_receiver: bool = False


@dataclass(eq=False)
class Statement:
    """A simple statement, or the header of a compound one.

    Attributes:
        node: The statement's syntax tree.
        lines: The statement's lines, without those of the statements within it.
        body: The lines of the block that it guards, if that begins on a later line.
        followers: The statements that share its last line, as in `if done: return`. Python does not
            report whether they run.
    """

    node: Clause
    lines: range
    body: range
    followers: list[Clause] = field(default_factory=list)

    @property
    def is_loop(self) -> bool:
        """Whether it is the header of a loop."""
        return isinstance(self.node, ast.For | ast.AsyncFor | ast.While)

    @property
    def binds_for_body(self) -> bool:
        """Whether it assigns its targets only if its body is entered, as a `for` does."""
        return isinstance(self.node, _BINDING_HEADERS)

    @property
    def last_clause(self) -> Clause:
        """The last of the statements on its lines."""
        return self.followers[-1] if self.followers else self.node

    @cached_property
    def parts(self) -> list[ast.AST]:
        """The statement's syntax nodes, without those of the statements and lambdas within it."""
        return [part for clause in (self.node, *self.followers) for part in _parts_of(clause)]

    @cached_property
    def can_suspend(self) -> bool:
        """Whether it can wait for something, or yield."""
        return any(map(_is_wait, self.parts))

    @cached_property
    def operands(self) -> list[Operand]:
        """What it reads, in the order of evaluation."""
        finder = _OperandFinder()
        finder.visit(self.node)
        for follower in self.followers:
            finder.is_late = True
            finder.visit(follower)
        return finder.operands

    @cached_property
    def targets(self) -> list[Operand]:
        """What it has certainly assigned or deleted, once it has completed or entered its body."""
        return [self._target(path) for path in _targets_of(self.node) if self._is_certain(path)]

    @cached_property
    def uncertain_targets(self) -> list[Operand]:
        """What it may assign, as in `a and (b := c)`, or in a statement that shares its line."""
        paths = [path for path in _targets_of(self.node) if not self._is_certain(path)]
        paths += [path for clause in self.followers for path in _targets_of(clause)]
        return [self._target(path) for path in paths]

    @cached_property
    def uncertain_variables(self) -> list[str]:
        """The variables of its `uncertain_targets`."""
        return _variables_of(self.uncertain_targets)

    @cached_property
    def written_variables(self) -> list[str]:
        """The variables that it assigns, or whose contents it visibly changes."""
        receivers = [operand for operand in self.operands if operand.is_receiver]
        return _variables_of([*self.targets, *receivers])

    @cached_property
    def inner_variables(self) -> set[str]:
        """The variables of its comprehensions."""
        clauses = [part for part in self.parts if isinstance(part, ast.comprehension)]
        return {name for clause in clauses for name in names_in(clause.target)}

    def call_of(self, function: CodeType, line: int) -> ast.expr | None:
        """Return the call, or the use of a property, that runs a function from one of its lines."""
        name = function.co_name
        uses: list[ast.expr] = [
            part
            for part in self.parts
            if isinstance(part, ast.Call) and _name_in(part.func) == name
        ]
        if not uses and function.co_argcount == 1:
            attributes = [part for part in self.parts if isinstance(part, ast.Attribute)]
            uses = [attribute for attribute in attributes if attribute.attr == name]
        uses_in_line = [use for use in uses if use.lineno <= line <= _last_line(use)]
        return (uses_in_line or uses)[-1] if uses else None

    def _is_certain(self, target: ast.expr) -> bool:
        if self.binds_for_body and not self.body:
            return False
        walruses = [part for part in self.parts if isinstance(part, ast.NamedExpr)]
        if all(walrus.target is not target for walrus in walruses):
            return True
        parents = {child: part for part in self.parts for child in ast.iter_child_nodes(part)}
        return not is_conditional(target, parents)

    def _target(self, target: ast.expr) -> Operand:
        choices = _choices_of(target)
        if isinstance(target, ast.Subscript) and isinstance(target.slice, ast.Slice):
            return Operand(choices[1:])  # The slice holds other items afterwards.
        if isinstance(getattr(target, "ctx", None), ast.Del):
            return Operand(choices[1:] or choices)

        # After `log[i], i = entry, i + 1`, `log[i]` is not what was written.
        clauses = (self.node, *self.followers)
        assigned = {name_of(other) for clause in clauses for other in _targets_of(clause)}
        for index, choice in reversed(list(enumerate(choices))):
            key = ast.walk(choice.slice) if isinstance(choice, ast.Subscript) else ()
            if any(isinstance(part, ast.expr) and name_of(part) in assigned for part in key):
                return Operand(choices[index + 1 :])
        return Operand(choices)


class Definition(NamedTuple):
    """A function or a lambda.

    Attributes:
        lines: The function's lines, decorators included.
        parameters: The names of the function's parameters.
        variables: The names that occur in it, parameters first.
        statements: The statement that each of its lines belongs to.
        shared_variables: The variables that any function of its source declares `nonlocal`.
        has_cleanup: Whether a `with` or a `finally` can run lines after a `return`.
    """

    lines: range
    parameters: tuple[str, ...]
    variables: tuple[str, ...]
    statements: dict[int, Statement]
    shared_variables: frozenset[str]
    has_cleanup: bool


class Definitions:
    """The functions of a cell or a file."""

    def __init__(self, source: str):
        self._functions: dict[tuple[str, int], list[Function]] = {}  # by name and first line
        self._by_code: dict[CodeType, Definition | None] = {}
        shared_variables: set[str] = set()
        for node in ast.walk(parse(source)):
            if isinstance(node, Function):
                key = (getattr(node, "name", "<lambda>"), _first_line(node))
                self._functions.setdefault(key, []).append(node)
            elif isinstance(node, ast.Nonlocal):
                shared_variables.update(node.names)
        self._shared_variables = frozenset(shared_variables)

    def of(self, code: CodeType) -> Definition | None:
        """Return the definition of some code, or None if it is no function of this source."""
        if code not in self._by_code:
            functions = self._functions.get((code.co_name, code.co_firstlineno), [])
            if len(functions) > 1:
                functions = [function for function in functions if _is_body_of(function, code)]
            self._by_code[code] = self._define(functions[-1]) if functions else None
        return self._by_code[code]

    def _define(self, function: Function) -> Definition:
        if isinstance(function, ast.Lambda):
            body: list[ast.stmt] = [ast.copy_location(ast.Return(function.body), function.body)]
        else:
            body = function.body
        statements: dict[int, Statement] = {}
        for clause in _clauses_in(body):
            lines = _header_lines(clause)
            statement = statements.get(lines.start)
            if statement is None:
                statement = Statement(clause, lines, _body_lines(clause, lines))
            else:
                statement.followers.append(clause)
            statements |= dict.fromkeys(lines, statement)

        arguments = [node for node in ast.walk(function.args) if isinstance(node, ast.arg)]
        parameters = tuple(argument.arg for argument in sorted(arguments, key=position_of))
        names = [node for node in ast.walk(function) if isinstance(node, ast.Name)]
        names += filter(None, map(_captured_name, ast.walk(function)))
        variables = [*parameters, *(name.id for name in sorted(names, key=position_of))]
        return Definition(
            lines=range(_first_line(function), _last_line(function) + 1),
            parameters=parameters,
            variables=tuple(dict.fromkeys(variables)),
            statements=statements,
            shared_variables=self._shared_variables,
            has_cleanup=any(map(_is_cleanup, _clauses_in(body))),
        )


@lru_cache(maxsize=64)
def definitions_in(source: str) -> Definitions:
    """Return the functions of some code."""
    return Definitions(source)


def name_of(expression: ast.expr) -> str:
    """Return an expression as text, on one line."""
    return expression.id if isinstance(expression, ast.Name) else _source_of(expression)


@lru_cache(maxsize=4096)
def _source_of(expression: ast.expr) -> str:
    return shorten(ast.unparse(expression), _MAX_NAME_LENGTH)


def position_of(node: ast.expr | ast.arg) -> tuple[int, int]:
    """Return the line and the column at which an expression begins."""
    return node.lineno, node.col_offset


class _OperandFinder:
    """Walks through one statement in the order in which Python evaluates it."""

    def __init__(self) -> None:
        self.operands: list[Operand] = []
        self.is_late = False
        self._has_waited = False
        self._inner_variables: set[str] = set()  # The statement itself has assigned these.

    def visit(self, node: ast.AST) -> None:
        if isinstance(node, ast.Name | ast.Attribute | ast.Subscript):
            self._visit_path(node, is_read=isinstance(node.ctx, ast.Load))
            if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store):
                self._inner_variables.add(node.id)
        elif isinstance(node, ast.Call):
            self._visit_call(node)
        elif isinstance(node, COMPREHENSIONS):
            self._visit_comprehension(node)
        elif not isinstance(node, Function | ast.ClassDef):
            self._visit_children(node)

    def _visit_children(self, node: ast.AST) -> None:
        children = [child for child in ast.iter_child_nodes(node) if not isinstance(child, Clause)]
        match node:
            case ast.AugAssign(target=target, value=value):
                self._visit_path(target, is_read=True)
                children = [value]
            case ast.Assign(targets=targets, value=value):
                self.visit(value)
                self.is_late |= len(targets) > 1 or not _is_path(targets[0])
                children = [*targets]
            case (
                ast.AnnAssign(target=target, value=value)
                | ast.NamedExpr(target=target, value=value)
            ):
                children = [value, target] if value else []
            case ast.For(iter=iterable) | ast.AsyncFor(iter=iterable):
                children = [iterable]
            case ast.Dict(keys=keys, values=values):
                children = [
                    part for pair in zip(keys, values, strict=True) for part in pair if part
                ]
            case ast.match_case(pattern=pattern):
                self._inner_variables |= {target.id for target in _captured_names(pattern)}
        for child in children:
            self.visit(child)
        self.is_late |= _has_effect(node)
        self._has_waited |= _is_wait(node)

    def _visit_call(self, call: ast.Call) -> None:
        if _is_path(call):
            self._visit_path(call, is_read=True)
            return
        if isinstance(call.func, ast.Attribute) and _is_path(call.func.value):
            is_receiver = call.func.attr in WRITING_METHODS
            self._visit_path(call.func.value, is_read=True, is_receiver=is_receiver)
        elif not isinstance(call.func, ast.Name):
            self.visit(call.func)
        for argument in (*call.args, *call.keywords):
            self.visit(argument)
        self.is_late |= _has_effect(call)

    def _visit_comprehension(
        self, node: ast.ListComp | ast.SetComp | ast.DictComp | ast.GeneratorExp
    ) -> None:
        outer_variables = self._inner_variables.copy()
        self.visit(node.generators[0].iter)
        # What one round changes, the next one reads.
        self.is_late |= any(map(_has_effect, ast.walk(node)))
        self._has_waited |= any(map(_is_wait, ast.walk(node)))
        for clause in node.generators:
            self._inner_variables |= names_in(clause.target)
        walruses = {part.target.id for part in ast.walk(node) if isinstance(part, ast.NamedExpr)}
        self._inner_variables |= walruses
        self._visit_children(node)
        self._inner_variables = outer_variables | walruses

    def _visit_path(self, path: ast.expr, is_read: bool, is_receiver: bool = False) -> None:
        choices = _choices_of(path)
        if not isinstance(choices[-1], ast.Name):
            self.visit(choices[-1])
        for choice in reversed(choices[:-1]):
            for key in _keys_of(choice):
                self.visit(key)
        known = tuple(path for path in choices if self._inner_variables.isdisjoint(names_in(path)))
        if is_read and known and isinstance(choices[-1], ast.Name):
            self.operands.append(Operand(known, self.is_late, self._has_waited, is_receiver))


def owner_of(expression: ast.expr) -> ast.expr | None:
    """Return the `x` of `x.name`, `x[key]`, `x.get(key)` or `len(x)`, or else None."""
    match expression:
        case ast.Attribute(value=owner) | ast.Subscript(value=owner):
            return owner
        case ast.Call(func=ast.Attribute(value=owner, attr="get"), args=[_, *_]):
            return owner
        case ast.Call(func=ast.Name(id="len"), args=[owner]):
            return owner
    return None


def _name_in(function: ast.expr) -> str | None:
    return function.attr if isinstance(function, ast.Attribute) else getattr(function, "id", None)


def _is_path(expression: ast.expr) -> bool:
    return isinstance(expression, ast.Name) or owner_of(expression) is not None


def _choices_of(path: ast.expr) -> tuple[ast.expr, ...]:
    owner = owner_of(path)
    return (path,) if owner is None else (path, *_choices_of(owner))


def _keys_of(path: ast.expr) -> list[ast.expr]:
    if isinstance(path, ast.Subscript):
        return [path.slice]
    if isinstance(path, ast.Call) and isinstance(path.func, ast.Attribute):
        return path.args
    return []


def _has_effect(node: ast.AST) -> bool:
    match node:
        case ast.Call(func=ast.Name(id=name)):
            return name not in _PURE_FUNCTIONS
        case ast.Call(func=ast.Attribute(attr=name)):
            return name not in _PURE_METHODS
    return isinstance(node, ast.Call | ast.Await | ast.Yield | ast.YieldFrom | ast.withitem)


def _is_wait(node: ast.AST) -> bool:
    waits = ast.Await | ast.Yield | ast.YieldFrom | ast.AsyncFor | ast.AsyncWith
    return isinstance(node, waits) or (isinstance(node, ast.comprehension) and bool(node.is_async))


def _is_cleanup(clause: Clause) -> bool:
    return isinstance(clause, ast.With | ast.AsyncWith) or bool(getattr(clause, "finalbody", None))


def _variables_of(operands: list[Operand]) -> list[str]:
    roots = [operand.choices[-1] for operand in operands]
    return [root.id for root in roots if isinstance(root, ast.Name)]


def _parts_of(node: ast.AST) -> Iterator[ast.AST]:
    yield node
    if not isinstance(node, Function | ast.ClassDef):
        for child in ast.iter_child_nodes(node):
            if not isinstance(child, Clause):
                yield from _parts_of(child)


def _targets_of(clause: Clause) -> list[ast.expr]:
    """Return what a statement assigns or deletes, without the variables of comprehensions."""
    if isinstance(clause, ast.AnnAssign) and clause.value is None:
        return []
    parts = list(_parts_of(clause))
    loops = [part for part in parts if isinstance(part, ast.comprehension)]
    inner_targets = {target for loop in loops for target in ast.walk(loop.target)}
    targets: list[ast.expr] = [
        part
        for part in parts
        if isinstance(part, ast.Name | ast.Attribute | ast.Subscript)
        and not isinstance(part.ctx, ast.Load)
        and part not in inner_targets
    ]
    return targets + _captured_names(clause)


def _captured_names(node: ast.AST) -> list[ast.Name]:
    return [name for part in _parts_of(node) if (name := _captured_name(part))]


def _captured_name(node: ast.AST) -> ast.Name | None:
    """Return the variable that a pattern or an `except` clause binds, if it binds one."""
    match node:
        case (
            ast.MatchAs(name=str(name))
            | ast.MatchStar(name=str(name))
            | ast.MatchMapping(rest=str(name))
            | ast.ExceptHandler(name=str(name))
        ):
            return ast.copy_location(ast.Name(name, ast.Store()), node)
    return None


def _clauses_in(block: list[ast.stmt] | list[Clause]) -> Iterator[Clause]:
    """Iterate over the statements of a function, without those of the functions within it."""
    for clause in block:
        yield clause
        if not isinstance(clause, Function | ast.ClassDef):
            children = ast.iter_child_nodes(clause)
            yield from _clauses_in([child for child in children if isinstance(child, Clause)])


def _header_lines(clause: Clause) -> range:
    if not hasattr(clause, "body") and not isinstance(clause, ast.Match):
        return range(_first_line(clause), _last_line(clause) + 1)
    parts = [part for part in _parts_of(clause) if part is not clause and hasattr(part, "lineno")]
    first_line = _first_line(clause)
    return range(
        first_line, max([getattr(clause, "lineno", first_line), *map(_last_line, parts)]) + 1
    )


def _body_lines(clause: Clause, header: range) -> range:
    body = getattr(clause, "body", None)
    if body is None or _first_line(body[0]) in header:
        return range(0)
    return range(_first_line(body[0]), _last_line(body[-1]) + 1)


def _first_line(node: ast.AST) -> int:
    if isinstance(node, ast.match_case):
        return node.pattern.lineno
    parts: list[Any] = [node, *getattr(node, "decorator_list", ())]
    return int(min(part.lineno for part in parts))


def _last_line(node: ast.AST) -> int:
    return node.end_lineno  # type: ignore[attr-defined, no-any-return]


def _is_body_of(function: Function, code: CodeType) -> bool:
    """Return whether some code can be that of a lambda, of which its line has several."""
    body = function.body
    assert isinstance(body, ast.expr)
    starts = [(line, column) for line, _, column, end in code.co_positions() if line and end]
    end = (_last_line(body), body.end_col_offset)
    return bool(starts) and all(position_of(body) <= start < end for start in starts)
