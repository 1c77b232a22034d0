"""A program that is being edited: its syntax tree, and the classes that it defines when it runs."""

import ast
import keyword
from collections.abc import Iterator
from functools import cached_property
from types import CodeType
from typing import Any

from labkit.authoring.mutation import MutationSuite
from labkit.course.publish.edits.declaration import Fixed
from labkit.message import Message
from labkit.node import Node

Function = ast.FunctionDef | ast.AsyncFunctionDef


class Program:
    """The solution cells of a lab, for one edit to change.

    Args:
        suite: The lab.
        source: The cells' code.
        fixed: The names that the lab's page prescribes.

    Attributes:
        tree: The syntax tree, which the edit changes in place.
        given: The syntax tree of the given cells.
        fixed: The names that the lab's page prescribes.
        names: The globals that the given cells and the program define, before the edit.
        omissions: The names that the edit has left alone, each paired with the reason.

    Raises:
        ProgramFailsToLoad: The program raises an exception.
    """

    def __init__(self, suite: MutationSuite, source: str, fixed: Fixed):
        self.names: dict[str, Any] = suite.namespace(source)
        self.tree = ast.parse(source)
        self.given = ast.parse(suite.given)
        self.fixed = fixed
        self.omissions: set[tuple[str, str]] = set()
        self._judged_names = suite.exercise.nodes

    def leave(self, name: str, reason: str) -> None:
        """Record that the edit cannot be applied safely to something."""
        self.omissions.add((name, reason))

    def classes(self, tree: ast.Module, base: type = object) -> dict[ast.ClassDef, type]:
        """Return the top-level classes of the program or the given cells that have this base."""
        definitions = [node for node in tree.body if isinstance(node, ast.ClassDef)]
        values = {definition: self.names.get(definition.name) for definition in definitions}
        return {
            definition: value
            for definition, value in values.items()
            if isinstance(value, type) and issubclass(value, base)
        }

    @cached_property
    def nodes(self) -> dict[ast.ClassDef, type]:
        """The program's node classes, the other classes that the lab judges, and their bases."""
        classes = self.classes(self.tree)
        judged = [
            cls
            for definition, cls in classes.items()
            if issubclass(cls, Node) or definition.name in self._judged_names
        ]
        bases = {base for cls in judged for base in cls.__mro__}
        return {definition: cls for definition, cls in classes.items() if cls in bases}

    @cached_property
    def given_messages(self) -> dict[str, ast.ClassDef]:
        """The given cells' definitions of messages, by name."""
        return {definition.name: definition for definition in self.classes(self.given, Message)}

    @cached_property
    def inherited_names(self) -> set[str]:
        """The names that the given and imported bases of `nodes` define or use."""
        bases = {base for cls in self.nodes.values() for base in cls.__mro__}
        names = set(dir(Node))
        for base in bases - {*self.nodes.values(), *Node.__mro__}:
            names.update(vars(base))
            for member in vars(base).values():
                function = member.fget if isinstance(member, property) else member
                if code := getattr(function, "__code__", None):
                    names.update(_names_in(code))
        return names

    @cached_property
    def words(self) -> set[str]:
        """Every identifier and string in the program and the given cells, before the edit."""
        nodes = [*ast.walk(self.tree), *ast.walk(self.given)]
        values = [value for node in nodes for _, value in ast.iter_fields(node)]
        return {value for value in values if isinstance(value, str)}

    def can_introduce(self, new_name: str, name: str) -> bool:
        """Return whether a new name is free. If it is not, record that `name` is left alone."""
        is_taken = any(
            new_name in names for names in (self.words, self.names, self.inherited_names)
        )
        if is_taken or keyword.iskeyword(new_name):
            self.leave(name, f"the name {new_name} is taken")
            return False
        return True

    def prepend(self, statements: list[ast.stmt]) -> None:
        """Insert statements at the top of the program, but below imports from `__future__`."""
        position = 0
        for number, statement in enumerate(self.tree.body, start=1):
            if isinstance(statement, ast.ImportFrom) and statement.module == "__future__":
                position = number
        self.tree.body[position:position] = statements


def _names_in(code: CodeType) -> Iterator[str]:
    yield from code.co_names
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _names_in(constant)
        elif isinstance(constant, str):
            yield constant


def renamed(name: str) -> str:
    """Return another name of the same length, so that it costs as many bytes as before."""
    return name.swapcase()


def parse(source: str) -> list[ast.stmt]:
    """Return the statements of some code."""
    return ast.parse(source).body


def find[Kind: ast.AST](kind: type[Kind], *trees: ast.AST) -> list[Kind]:
    """Return all nodes of one kind in some syntax trees."""
    return [node for tree in trees for node in ast.walk(tree) if isinstance(node, kind)]


def strings(*trees: ast.AST) -> set[str]:
    """Return the string literals in some syntax trees."""
    return {node.value for node in find(ast.Constant, *trees) if isinstance(node.value, str)}


def variables(*trees: ast.AST) -> set[str]:
    """Return the names of the variables, functions and classes that some code mentions."""
    return {node.id for node in find(ast.Name, *trees)}


def methods(definition: ast.ClassDef) -> list[Function]:
    """Return the functions in a class's body whose first parameter is an instance."""
    return [
        member
        for member in definition.body
        if isinstance(member, Function) and member.args.args and not member.args.posonlyargs
        if not variables(*member.decorator_list) & {"staticmethod", "classmethod"}
    ]
