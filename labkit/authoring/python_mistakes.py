"""Finds common Python mistakes in a learner's code.

Each would otherwise be reported as an error in the protocol.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from inspect import isfunction
from itertools import chain
from typing import NamedTuple

from labkit.catalog.cells import COMMENT, RAISE
from labkit.engine.runtime.lost_writes import MUTATORS
from labkit.engine.runtime.timers import Timer
from labkit.node import Node

# The library's functions whose result must be awaited.
ASYNC_FUNCTIONS = ("self.sleep", "self.call", "self.receive", "asyncio.sleep")
# Methods of tasks and coroutines. Calling one shows that the awaitable itself is wanted.
AWAITABLE_METHODS = ("add_done_callback", "cancel", "close", "done", "result")
# Functions that make a mutable container.
CONTAINERS = ("set", "list", "dict", "defaultdict", "deque", "Counter", "OrderedDict", "fromkeys")
# A container is followed through this many assignments to other names.
MAX_ALIASES = 3
Function = ast.FunctionDef | ast.AsyncFunctionDef


def find_mistake(texts: Sequence[str], failure: str, attributes: Collection[str] = ()) -> str:
    """Describe the first Python mistake in a program that has failed its checks.

    Args:
        texts: The program's source, cell by cell.
        failure: The feedback that the checks have given.
        attributes: The names of the nodes' attributes that the checks watch.

    Returns:
        A sentence without its full stop that names the line, or "" if no mistake is found.
    """
    tree = _parse_cells(texts)
    unwritten_methods = _unwritten_methods(texts) if "NotImplementedError" in failure else ()
    named_attributes = set(re.findall(r"\w+", failure)).intersection(attributes)
    properties = _properties(tree, named_attributes)
    mistakes = chain(
        unwritten_methods,
        properties,
        _misplaced_handlers(tree, failure),
        _call_mistakes(tree),
        _uncalled_methods(tree),
        _shared_item_mistakes(tree),
    )
    try:
        return next(mistakes, "")
    except RecursionError:  # Code that is nested this deeply gets its verdict without a hint.
        return ""


def mutated_objects(nodes: Iterable[ast.AST]) -> Iterator[ast.expr]:
    """Yield the expressions that are changed in place, such as `x` in `x[0] = 1` or `x.add(1)`."""
    for node in nodes:
        match node:
            case ast.Attribute() | ast.Subscript() if not isinstance(node.ctx, ast.Load):
                yield node.value
            case ast.Call(func=ast.Attribute(value=receiver, attr=method)) if method in MUTATORS:
                yield receiver
            case ast.Call(func=ast.Name(id="setattr"), args=[target, *_]):
                yield target


def _parse_cells(texts: Iterable[str]) -> ast.Module:
    """Combine the valid cells into one module. Each statement keeps its line number in its cell."""
    body: list[ast.stmt] = []
    for text in texts:
        try:
            body += ast.parse(text).body
        except SyntaxError, ValueError, RecursionError:
            continue
    return ast.Module(body, [])


def _classes(tree: ast.Module) -> list[ast.ClassDef]:
    return [statement for statement in tree.body if isinstance(statement, ast.ClassDef)]


def _methods(tree: ast.Module) -> Iterator[tuple[ast.ClassDef, Function]]:
    """Yield each method of each top-level class, with its class."""
    for cls in _classes(tree):
        for member in cls.body:
            if isinstance(member, Function):
                yield cls, member


def _cite_line(node: ast.stmt | ast.expr, cls: ast.ClassDef | None = None) -> str:
    """Return the subject of a sentence, such as "Line 7 of Server (`self.sleep(1)`)"."""
    owner = f" of {cls.name}" if cls else ""
    first_line = ast.unparse(node).splitlines()[0]
    return f"Line {node.lineno}{owner} (`{first_line:.70}`)"


def _properties(tree: ast.Module, attributes: Collection[str]) -> Iterator[str]:
    """Report the attributes that are properties, which a trace does not record."""
    for cls, method in _methods(tree):
        is_property = "property" in map(ast.unparse, method.decorator_list)
        may_be_node = bool(cls.bases)
        if is_property and may_be_node and method.name in attributes:
            yield (
                f"`{cls.name}.{method.name}` is a property, which the checks cannot read. Keep its "
                f"value in an ordinary attribute, `self.{method.name}`"
            )


def _unwritten_methods(texts: Sequence[str]) -> Iterator[str]:
    """Report the methods that still have the placeholder from the lab's stub."""
    for text in texts:
        if COMMENT not in text:
            continue
        for cls, method in _methods(_parse_cells([text])):
            for node in ast.walk(method):
                if isinstance(node, ast.Raise) and ast.unparse(node) == RAISE:
                    yield (
                        f"`{cls.name}.{method.name}` is not written yet: replace `{RAISE}` in "
                        f"line {node.lineno}"
                    )


# --- Handlers that belong to no class


def _misplaced_handlers(tree: ast.Module, failure: str) -> Iterator[str]:
    """Report a function with `@on` that is not a method, if the program lacks that handler."""
    methods = [method for _, method in _methods(tree)]
    handled_kinds = {kind for method in methods for kind in _handled_kinds(method)}
    nodes = list(ast.walk(tree))
    used_names = {node.id for node in nodes if isinstance(node, ast.Name) and _is_load(node)}
    # A node without any handler queues its messages for `receive`, so no error names them.
    is_deaf = (
        not handled_kinds
        and any(list(map(ast.unparse, cls.bases)) == ["Node"] for cls in _classes(tree))
        and not any(isinstance(node, ast.Attribute) and node.attr == "receive" for node in nodes)
    )

    for parent in (tree, *methods):
        for function in parent.body:
            # A function that the program refers to may be put into a class elsewhere.
            if not isinstance(function, Function) or function.name in used_names:
                continue
            if isinstance(parent, Function):
                problem = f"stands inside the method `{parent.name}`"
            else:
                problem = "stands outside its class"
            for kind in _handled_kinds(function):
                if kind not in handled_kinds and (is_deaf or f"@on({kind})" in failure):
                    yield (
                        f"The handler `{function.name}` in line {function.lineno} {problem}, so it "
                        f"never gets {kind}: indent it and its `@on` like the class's other methods"
                    )


def _handled_kinds(function: Function) -> Iterator[str]:
    for decorator in function.decorator_list:
        match decorator:
            case ast.Call(func=ast.Name(id="on"), args=kinds):
                yield from map(ast.unparse, kinds)


# --- Calls that are missing, that are not awaited, or that should not be calls


def _uncalled_methods(tree: ast.Module) -> Iterator[str]:
    """Report a statement such as `timer.cancel`, which names a method of a timer or of the node."""
    timer_methods = {name for name, member in vars(Timer).items() if isfunction(member)}
    node_methods = {name for name, member in vars(Node).items() if isfunction(member)} | {"send"}
    node_methods.update(method.name for _, method in _methods(tree))
    other_attributes = set(_attributes_that_are_not_methods(tree))

    for cls, method in _methods(tree):
        # In a `try`, the statement may test whether the attribute exists.
        blocks = [node for node in ast.walk(method) if isinstance(node, ast.Try | ast.With)]
        probes = [block.body[0] for block in blocks if "AttributeError" in ast.unparse(block)]
        for statement in ast.walk(method):
            match statement:
                case ast.Expr(value=ast.Attribute(value=owner, attr=name)):
                    methods = node_methods if ast.unparse(owner) == "self" else timer_methods
                    if name in methods - other_attributes and statement not in probes:
                        yield (
                            f"{_cite_line(statement, cls)} does nothing, because it names the "
                            "method without calling it: add parentheses, with any arguments inside"
                        )


def _attributes_that_are_not_methods(tree: ast.Module) -> Iterator[str]:
    """Yield the names of the attributes that may hold data, or be properties with an effect."""
    for node in ast.walk(tree):
        match node:
            case ast.Attribute(attr=name, ctx=ast.Store()):
                yield name
            case ast.ClassDef(body=members):
                yield from (place.name for place, _ in _bindings(members))
            case ast.FunctionDef(decorator_list=[_, *_]) if not any(_handled_kinds(node)):
                yield node.name


def _call_mistakes(tree: ast.Module) -> Iterator[str]:
    """Report missing awaits, and timers that are given a method's result instead of the method."""
    async_functions = _async_functions(tree)
    for cls, method in _methods(tree):
        parents = {child: node for node in ast.walk(method) for child in ast.iter_child_nodes(node)}
        calls = [node for node in ast.walk(method) if isinstance(node, ast.Call)]
        for call in calls:
            function = ast.unparse(call.func)
            if function in async_functions and _is_not_awaited(call, parents, method):
                advice = "put one before the call"
                if not isinstance(method, ast.AsyncFunctionDef):
                    advice += f", and make `{method.name}` an `async def`"
                yield f"{_cite_line(call, cls)} is missing an `await`: {advice}"
            elif _calls_its_callback(call):
                callback = ast.unparse(call.args[1]).partition("(")[0]
                yield (
                    f"{_cite_line(call, cls)} calls the timer's method immediately: pass the "
                    f"method itself, without parentheses, as in `{function}(..., {callback})`"
                )


def _async_functions(tree: ast.Module) -> set[str]:
    """Return the functions that must be awaited, spelt as in a call, such as "self.sleep".

    A name that any class defines as a plain method is left out, to avoid false alarms.
    """
    async_names = set(ASYNC_FUNCTIONS)
    sync_names = set()
    for _, method in _methods(tree):
        if isinstance(method, ast.AsyncFunctionDef):
            async_names.add(f"self.{method.name}")
        else:
            sync_names.add(f"self.{method.name}")
    return async_names - sync_names


def _is_not_awaited(call: ast.Call, parents: dict[ast.AST, ast.AST], method: Function) -> bool:
    """Return whether the result of a call is dropped, or used as if it were the awaited value."""
    match parents[call]:
        case ast.Expr():
            return True
        case ast.Assign(targets=[ast.Name(id=variable), *_]):
            # The variable may be awaited later, so every use of it must be a mistake.
            names = [node for node in ast.walk(method) if isinstance(node, ast.Name)]
            uses = [name for name in names if name.id == variable and _is_load(name)]
            return all(_needs_awaited_value(parents[use], method) for use in uses)
        case parent:
            return _needs_awaited_value(parent, method)


def _needs_awaited_value(parent: ast.AST, method: Function) -> bool:
    """Return whether this syntax node needs its child's awaited value, not an awaitable."""
    match parent:
        case ast.Attribute(attr=attribute):
            return attribute not in AWAITABLE_METHODS
        case ast.Return():
            # What a handler returns is sent as the reply. Any other method's caller may await it.
            decorators = [ast.unparse(decorator) for decorator in method.decorator_list]
            return any(decorator.startswith("on(") for decorator in decorators)
        case ast.Call(func=ast.Name(id="isinstance")):
            return True
        case ast.Compare() | ast.If() | ast.While() | ast.Match() | ast.UnaryOp() | ast.BoolOp():
            return True
    return False


def _calls_its_callback(call: ast.Call) -> bool:
    """Return whether the call is like `self.after(0.1, self.retry())`."""
    sets_timer = ast.unparse(call.func) in ("self.after", "self.every")
    if not sets_timer or len(call.args) < 2:
        return False
    callback = call.args[1]
    return isinstance(callback, ast.Call) and ast.unparse(callback.func).startswith("self.")


# --- One container that all keys or positions share


class _Place(NamedTuple):
    """A name and a number of subscripts. `self.table[a][b]` is ("table", 2)."""

    name: str
    depth: int


def _shared_item_mistakes(tree: ast.Module) -> Iterator[str]:
    """Report `dict.fromkeys(keys, [])` and `[[]] * n`, if an item is changed in place."""
    nodes = list(ast.walk(tree))
    augmented = [node.target for node in nodes if isinstance(node, ast.AugAssign)]
    mutated_places = set(map(_place_of, [*mutated_objects(nodes), *augmented]))
    for cls, method in _methods(tree):
        for target, value in _bindings(ast.walk(method)):
            advice = _describe_shared_item(value)
            item = _Place(target.name, target.depth + 1)
            if advice and not mutated_places.isdisjoint(_aliases(item, nodes)):
                yield f"{_cite_line(value, cls)} {advice}"


def _describe_shared_item(value: ast.expr) -> str:
    """Say what to write instead if an expression repeats one container, or else return ""."""
    match value:
        case ast.Call(func=ast.Attribute(attr="fromkeys"), args=[keys, item]) if _is_container(
            item
        ):
            owner = "key"
            remedy = f"{{key: {ast.unparse(item)} for key in {ast.unparse(keys)}}}"
        case (
            ast.BinOp(left=ast.List(elts=[item]), op=ast.Mult(), right=count)
            | ast.BinOp(left=count, op=ast.Mult(), right=ast.List(elts=[item]))
        ) if _is_container(item):
            owner = "position"
            remedy = f"[{ast.unparse(item)} for _ in range({ast.unparse(count)})]"
        case _:
            return ""
    return (
        f"gives every {owner} the same object, so a change to one item shows in all of them: "
        f"write `{remedy}` instead"
    )


def _place_of(value: ast.expr, depth: int = 0) -> _Place:
    match value:
        case (
            ast.Subscript(value=container)
            | ast.Call(func=ast.Attribute(value=container, attr="get" | "setdefault"))
        ):
            return _place_of(container, depth + 1)
        case ast.Call(func=ast.Attribute(value=container, attr="values" | "items")):
            return _place_of(container, depth)
        case ast.Attribute(attr=name) | ast.Name(id=name):
            return _Place(name, depth)
    return _Place("", depth)


def _bindings(nodes: Iterable[ast.AST]) -> Iterator[tuple[_Place, ast.expr]]:
    """Yield each expression that gets a name, with its place."""
    for node in nodes:
        match node:
            case (
                ast.Assign(targets=[target, *_], value=value)
                | ast.AnnAssign(target=target, value=ast.expr() as value)
            ):
                yield from _with_items(_place_of(target), value)
            case ast.Call(func=ast.Attribute(attr="setdefault"), args=[_, value]):
                yield from _with_items(_place_of(node), value)
            case ast.keyword(arg=str(name), value=value):
                yield from _with_items(_Place(name, 0), value)
            case ast.For(target=ast.Tuple(elts=[_, target]) | target, iter=value):
                # The loop's variable is one level below what it goes through.
                yield _place_of(target, depth=-1), value


def _with_items(place: _Place, value: ast.expr) -> Iterator[tuple[_Place, ast.expr]]:
    yield place, value
    item_place = _Place(place.name, place.depth + 1)
    match value:
        case ast.Dict(values=items) | ast.List(elts=items):
            for item in items:
                yield from _with_items(item_place, item)
        case ast.DictComp(value=item) | ast.ListComp(elt=item):
            yield from _with_items(item_place, item)


def _aliases(item: _Place, nodes: Sequence[ast.AST]) -> set[_Place]:
    """Return the places at which assignments and loops make an item available."""
    places = {item}
    for _ in range(MAX_ALIASES):
        for target, value in _bindings(nodes):
            source = _place_of(value)
            places |= {
                _Place(target.name, target.depth + place.depth - source.depth)
                for place in places
                if source.name and place.name == source.name and place.depth >= source.depth
            }
    return places


def _is_load(node: ast.AST) -> bool:
    return isinstance(getattr(node, "ctx", None), ast.Load)


def _is_container(value: ast.expr | None) -> bool:
    if isinstance(value, ast.BinOp) and isinstance(value.op, ast.Mult):
        return isinstance(value.left, ast.List) or isinstance(value.right, ast.List)
    if isinstance(value, ast.Call):
        return ast.unparse(value.func).rpartition(".")[2] in CONTAINERS
    return isinstance(
        value, ast.List | ast.Set | ast.Dict | ast.ListComp | ast.SetComp | ast.DictComp
    )
