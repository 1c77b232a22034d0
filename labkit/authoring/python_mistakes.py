"""Finds common Python mistakes in a learner's code.

Each would otherwise be reported as an error in the protocol.
"""

from __future__ import annotations

import ast
from collections.abc import Iterable, Iterator, Sequence

from labkit.catalog.cells import COMMENT, RAISE

AWAITED = ("self.sleep", "self.call", "self.receive", "asyncio.sleep")
MUTATORS = frozenset(
    (
        "add",
        "append",
        "appendleft",
        "clear",
        "discard",
        "extend",
        "insert",
        "pop",
        "popitem",
        "popleft",
        "remove",
        "reverse",
        "setdefault",
        "sort",
        "update",
    )
)
RETURNING = ("pop", "popitem", "popleft", "setdefault")  # the mutators that also read
CONTAINERS = ("set", "list", "dict", "defaultdict", "deque", "Counter", "OrderedDict", "fromkeys")
Function = ast.FunctionDef | ast.AsyncFunctionDef


def find_mistake(texts: Sequence[str], failure: str) -> str:
    """One sentence, without its full stop, about a mistake in these cells and its line; "" if none
    is found.

    failure: what the checks have said about the program.
    """
    trees = _parsed(texts)
    unwritten = _placeholders(texts) if "NotImplementedError" in failure else ()
    return next(iter([*unwritten, *_missing_awaits(trees), *_shared_state(trees)]), "")


def find_shared_state(texts: Sequence[str]) -> str:
    """As `find_mistake`, but only for state that is kept in a class attribute or a global variable."""
    return next(_shared_state(_parsed(texts)), "")


def mutated_objects(nodes: Iterable[ast.AST]) -> Iterator[ast.expr]:
    """The expressions whose values these nodes change in place, such as `x` in `x[0] = 1` and in
    `x.append(1)`.
    """
    for node in nodes:
        if isinstance(node, ast.Attribute | ast.Subscript) and not isinstance(node.ctx, ast.Load):
            yield node.value
        elif (
            isinstance(node, ast.Call)
            and isinstance(node.func, ast.Attribute)
            and node.func.attr in MUTATORS
        ):
            yield node.func.value
        elif isinstance(node, ast.Call) and getattr(node.func, "id", "") == "setattr" and node.args:
            yield node.args[0]


def _parsed(texts: Iterable[str]) -> ast.Module:
    """The statements of all texts that are valid, each with the line numbers of its own text."""
    body: list[ast.stmt] = []
    for text in texts:
        try:
            body += ast.parse(text).body
        except (SyntaxError, ValueError, RecursionError):
            continue
    return ast.Module(body, [])


def _methods(tree: ast.Module) -> Iterator[tuple[ast.ClassDef, Function]]:
    for kind in tree.body:
        if isinstance(kind, ast.ClassDef):
            yield from ((kind, method) for method in kind.body if isinstance(method, Function))


def _line(node: ast.stmt | ast.expr, owner: ast.ClassDef | None = None) -> str:
    """The start of a sentence about a line."""
    return (
        f"Line {node.lineno}{f' of {owner.name}' if owner else ''} "
        f"(`{ast.unparse(node).splitlines()[0]:.70}`)"
    )


def _placeholders(texts: Sequence[str]) -> Iterator[str]:
    for text in texts:
        for kind, method in _methods(_parsed([text])):
            for node in ast.walk(method):
                if isinstance(node, ast.Raise) and ast.unparse(node) == RAISE and COMMENT in text:
                    yield (
                        f"`{kind.name}.{method.name}` is not written yet: replace `{RAISE}` in "
                        f"line {node.lineno}"
                    )


# -- await


def _missing_awaits(tree: ast.Module) -> Iterator[str]:
    methods = list(_methods(tree))
    plain = {method.name for _, method in methods if isinstance(method, ast.FunctionDef)}
    own = {method.name for _, method in methods}
    awaited = {*AWAITED, *(f"self.{name}" for name in own)} - {f"self.{name}" for name in plain}
    for kind, method in methods:
        parents = {child: node for node in ast.walk(method) for child in ast.iter_child_nodes(node)}
        for call in (node for node in ast.walk(method) if isinstance(node, ast.Call)):
            if ast.unparse(call.func) in awaited and _is_not_awaited(call, parents, method):
                where = (
                    ""
                    if isinstance(method, ast.AsyncFunctionDef)
                    else f", and make `{method.name}` an `async def`"
                )
                yield f"{_line(call, kind)} is missing an `await`: put one before the call{where}"
            elif _calls_its_callback(call):
                yield (
                    f"{_line(call, kind)} calls the timer's method immediately: pass the method "
                    f"itself, without parentheses, as in `{ast.unparse(call.func)}(..., "
                    f"{ast.unparse(call.args[1]).partition('(')[0]})`"
                )


def _is_not_awaited(call: ast.Call, parents: dict[ast.AST, ast.AST], method: Function) -> bool:
    """Whether the result of a call is dropped, or used as if it were the awaited value."""
    parent = parents[call]
    if isinstance(parent, ast.Assign) and isinstance(target := parent.targets[0], ast.Name):
        names = (
            node for node in ast.walk(method) if isinstance(node, ast.Name) and node.id == target.id
        )
        return all(
            _needs_a_value(parents[name], method)
            for name in names
            if isinstance(name.ctx, ast.Load)
        )
    return isinstance(parent, ast.Expr) or _needs_a_value(parent, method)


def _needs_a_value(parent: ast.AST, method: Function) -> bool:
    if isinstance(parent, ast.Attribute):
        return parent.attr not in ("add_done_callback", "cancel", "close", "done", "result")
    if isinstance(parent, ast.Return):
        return any(ast.unparse(decorator).startswith("on(") for decorator in method.decorator_list)
    is_type_test = isinstance(parent, ast.Call) and ast.unparse(parent.func) == "isinstance"
    return is_type_test or isinstance(
        parent, ast.Compare | ast.If | ast.While | ast.Match | ast.UnaryOp | ast.BoolOp
    )


def _calls_its_callback(call: ast.Call) -> bool:
    """Whether this is `self.after(0.1, self.tell())`."""
    is_timer = ast.unparse(call.func) in ("self.after", "self.every") and len(call.args) > 1
    return (
        is_timer
        and isinstance(call.args[1], ast.Call)
        and ast.unparse(call.args[1].func).startswith("self.")
    )


# -- shared state


def _shared_state(tree: ast.Module) -> Iterator[str]:
    nodes = [node for _, method in _methods(tree) for node in ast.walk(method)]
    stored = {
        ast.unparse(node) for node in nodes if isinstance(getattr(node, "ctx", None), ast.Store)
    }
    declared = {name for node in nodes if isinstance(node, ast.Global) for name in node.names}
    local = (stored - declared) | {node.arg for node in nodes if isinstance(node, ast.arg)}
    receivers = set(mutated_objects(nodes))
    changed = {ast.unparse(node).partition("[")[0] for node in receivers}
    receivers -= {
        node.value for node in nodes if isinstance(node, ast.Attribute) and node.attr in RETURNING
    }
    loads = (
        node
        for node in nodes
        if isinstance(getattr(node, "ctx", None), ast.Load) and node not in receivers
    )
    # state that is only written, such as a log for debugging, changes nothing
    read = set(map(ast.unparse, loads))
    for name, line in _assignments(tree.body):
        if name not in local and name in read and name in changed | (declared & stored):
            yield f"{_line(line)} keeps state in a global variable, {_advice(name)}"
    for kind in (node for node in tree.body if isinstance(node, ast.ClassDef)):
        for name, line in _assignments(kind.body):
            by_class = {
                f"{owner}.{name}" for owner in (kind.name, "type(self)", "self.__class__", "cls")
            }
            shared = _is_container(line.value) and f"self.{name}" in changed - stored
            if (shared or by_class & (changed | stored)) and read & {f"self.{name}", *by_class}:
                yield f"{_line(line, kind)} keeps state in a class attribute, {_advice(name)}"


def _advice(name: str) -> str:
    return (
        f"which all nodes and runs in a notebook share: set `self.{name.lower()}` in `start` or "
        "`__init__` instead"
    )


def _assignments(body: Iterable[ast.stmt]) -> Iterator[tuple[str, ast.Assign | ast.AnnAssign]]:
    for line in body:
        if isinstance(line, ast.Assign | ast.AnnAssign):
            target = line.targets[0] if isinstance(line, ast.Assign) else line.target
            if isinstance(target, ast.Name):
                yield target.id, line


def _is_container(value: ast.expr | None) -> bool:
    if isinstance(value, ast.Call):
        return ast.unparse(value.func).rpartition(".")[2] in CONTAINERS
    return isinstance(
        value, ast.List | ast.Set | ast.Dict | ast.ListComp | ast.SetComp | ast.DictComp
    )
