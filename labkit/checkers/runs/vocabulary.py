"""The names that a program can put into a trace: its messages, their fields, and its attributes.

One run shows only some of them, so they are read from the program's compiled code. The reader
starts at the node classes and follows every class, function and module that their code refers to.
It errs on the side of too many names, because a name that is missed would be refused in a rule.
"""

from __future__ import annotations

import dis
import sys
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from functools import lru_cache, partial
from types import CodeType, FunctionType, MethodType, ModuleType
from typing import Any, get_args

from labkit.engine.data.definition import MAPPINGS, SEQUENCES, SETS
from labkit.engine.data.given_names import judged_name
from labkit.engine.data.handlers import handled
from labkit.message import Error, Message, Signed

# The code of these packages and modules defines none of a program's names.
_FOREIGN_PACKAGES = sys.stdlib_module_names | {"msgspec", "networkx", "numpy"}
_ENGINE_MODULES = ("labkit.engine.", "labkit.cluster.", "labkit.node.", "labkit.display.")
# Code that uses one of these can set an attribute whose name it has only as a string.
_REFLECTION = frozenset({"setattr", "__setattr__", "vars", "__dict__"})
_CLOCK_NAMES = frozenset({"now", "utcnow", "time", "time_ns", "monotonic", "perf_counter"})


@dataclass
class Vocabulary:
    """The names in the code of some node classes.

    Attributes:
        messages: The names of the message classes.
        requests: The messages that the nodes can handle, which are all that a client can ask for.
        fields: The names of the messages' fields.
        attributes: The names that are assigned to, on any object.
        strings: The other identifiers that can occur in a dotted name, such as a part's name.
        own_names: The names that the node classes' own methods use, as opposed to those of their
            parts and helper objects.
        reads_clock: Whether the code uses a name by which a clock is read.
    """

    messages: set[str] = field(default_factory=set)
    requests: set[str] = field(default_factory=set)
    fields: set[str] = field(default_factory=set)
    attributes: set[str] = field(default_factory=set)
    strings: set[str] = field(default_factory=set)
    own_names: set[str] = field(default_factory=set)
    reads_clock: bool = False


def read_vocabulary(programs: tuple[type, ...]) -> Vocabulary:
    """Return the names in the code of these node classes. This takes a few milliseconds."""
    reader = _Reader()
    reader.read(programs)
    vocabulary = reader.vocabulary
    vocabulary.reads_clock = not _CLOCK_NAMES.isdisjoint(reader.used_names)

    for program in programs:
        for kind in handled(program):
            vocabulary.requests |= {judged_name(subclass) for subclass in family(kind)}
        for code in _methods_code(program):
            vocabulary.own_names |= _assigned_attributes(code)
            vocabulary.own_names |= vocabulary.messages.intersection(code.co_names)
    vocabulary.own_names |= vocabulary.requests

    if "receive" in reader.used_names:
        # `Node.receive` takes any message, including those that only a workload refers to.
        reader.read(family(Message))
        vocabulary.requests |= vocabulary.messages
    if reader.used_names & _REFLECTION:
        vocabulary.attributes |= vocabulary.strings
    return vocabulary


# A search checks thousands of runs of a few programs.
cached_vocabulary = lru_cache(maxsize=32)(read_vocabulary)


def family(kind: type) -> Iterator[type]:
    """Yield a class and all its subclasses. For a message, they include its forms in parts."""
    yield kind
    subclass: type
    for subclass in kind.__subclasses__():
        yield from family(subclass)


class _Reader:
    """Collects a vocabulary from some objects and from everything that they refer to."""

    def __init__(self) -> None:
        self.vocabulary = Vocabulary(fields={"$"})
        self.used_names: set[str] = set()  # all globals and attributes that the code refers to
        self._visited: dict[int, Any] = {}  # by id; the value keeps the id from being reused

    def read(self, roots: Iterable[Any]) -> None:
        pending = list(roots)
        while pending:
            value = pending.pop()
            if id(value) not in self._visited:
                self._visited[id(value)] = value
                pending += self._visit(value)

    def _visit(self, value: Any) -> Iterable[Any]:
        """Add an object's own names to the vocabulary, and return the objects that it refers to."""
        if isinstance(value, str):
            self.vocabulary.strings.add(value)
            return ()
        if isinstance(value, type):
            return self._visit_class(value)
        if isinstance(value, FunctionType):
            return self._visit_function(value)
        if isinstance(value, MethodType | staticmethod | classmethod):
            return [value.__func__]
        if isinstance(value, property):
            return [value.fget, value.fset]
        if isinstance(value, partial):
            return [value.func, value.args, value.keywords]
        if isinstance(value, MAPPINGS):
            return [*value, *value.values()]
        if isinstance(value, SEQUENCES + SETS):
            return value
        return [type(value), *get_args(value)]  # `get_args` finds `Entry` in `list[Entry]`

    def _visit_class(self, cls: type) -> Iterator[Any]:
        if issubclass(cls, Message):
            self.vocabulary.messages.add(judged_name(cls))
            self.vocabulary.fields.update(cls.__struct_fields__)
            if cls not in (Message, Signed, Error):
                yield from cls.__subclasses__()
        if _is_foreign(str(cls.__module__)):
            return
        yield from cls.__bases__
        yield from vars(cls).values()
        yield from handled(cls)
        yield getattr(cls, "__annotations__", {})  # the fields of a dataclass or a message

    def _visit_function(self, function: FunctionType) -> Iterator[Any]:
        for cell in function.__closure__ or ():
            with suppress(ValueError):  # the variable is not assigned yet
                yield cell.cell_contents
        if _is_foreign(function.__globals__.get("__name__", "")):
            return  # Its closure may still hold a program's function, if it is a decorator.

        yield function.__defaults__
        yield function.__kwdefaults__
        names: set[str] = set()
        for code in _nested_code(function.__code__):
            names.update(code.co_names)
            self.vocabulary.attributes |= _assigned_attributes(code)
            yield code.co_consts
        self.used_names |= names
        yield from _look_up(names, function.__globals__)


def _look_up(names: set[str], namespace: dict[str, Any]) -> Iterator[Any]:
    """Yield the values of these names in a namespace, and in the modules that they lead to."""
    namespaces = [namespace]
    visited_modules: set[ModuleType] = set()
    # An `import` inside a function binds no global, but its module's name is among the names.
    values: list[Any] = [sys.modules[name] for name in names if name in sys.modules]
    while namespaces:
        namespace = namespaces.pop()
        values += [namespace[name] for name in names if name in namespace]
        while values:
            value = values.pop()
            if not isinstance(value, ModuleType):
                yield value
            elif value not in visited_modules and not _is_foreign(value.__name__):
                visited_modules.add(value)
                namespaces.append(vars(value))


def _is_foreign(module: str) -> bool:
    package, _, _ = module.partition(".")
    if package == "__main__":
        return False
    return package in _FOREIGN_PACKAGES or f"{module}.".startswith(_ENGINE_MODULES)


def _methods_code(program: type) -> Iterator[CodeType]:
    for base in program.__mro__:
        for method in vars(base).values():
            if isinstance(method, FunctionType) and not _is_foreign(base.__module__):
                yield from _nested_code(method.__code__)


def _nested_code(code: CodeType) -> Iterator[CodeType]:
    """Yield a function's code, and that of the functions and comprehensions inside it."""
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _nested_code(constant)


def _assigned_attributes(code: CodeType) -> set[str]:
    instructions = dis.get_instructions(code)
    return {
        instruction.argval for instruction in instructions if instruction.opname == "STORE_ATTR"
    }
