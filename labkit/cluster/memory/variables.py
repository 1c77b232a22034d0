"""The variables of a program that lie outside its nodes, and which of them have changed.

They are its globals, the attributes of its classes, and the defaults, closures and attributes of
its functions.
"""

from __future__ import annotations

import gc
import inspect
import marshal
import random
import re
import types
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from enum import Enum
from functools import cached_property, partial
from io import BytesIO, IOBase, StringIO
from itertools import islice
from operator import length_hint
from queue import Queue
from types import (
    BuiltinMethodType,
    CellType,
    FunctionType,
    MethodType,
    MethodWrapperType,
    SimpleNamespace,
)
from typing import Any
from weakref import WeakKeyDictionary

from labkit.engine.trace.descriptions import join_names
from labkit.message import Message

# A variable's name, after those of the classes and functions that hold it.
Variable = tuple[str, ...]

ABSENT: Any = object()  # the value of a variable that does not exist at the moment

# These keep a look at the variables fast if a program has a large table.
MAX_ITEMS = 1_000
MAX_DEPTH = 12
MAX_NAMED_VARIABLES = 3  # in a sentence

# Python 3.14 has no lazy imports.
LAZY_IMPORT = getattr(types, "LazyImportType", ())
_ADDRESS = re.compile(r"0x[0-9a-fA-F]+")
# Python keeps caches of its own under names such as `__slotnames__` and `_value2member_map_`.
RESERVED_NAME = re.compile(r"_.*_")
# Later versions also record which values are shared or interned, which is no part of their state.
_MARSHAL_VERSION = 2
# Marshalling this many bytes takes about as long as hashing one object in Python.
_BYTES_PER_WORK = 50


def name_variables(variables: Iterable[Variable], texts: Sequence[str] | None = None) -> str:
    """Name the first few variables, or return "" if there are none.

    With the learner's cells as `texts`, only words that occur in them are used. That leaves out the
    lab's own variables, and any text that a sandbox has made up.
    """
    words = set(re.findall(r"\w+", " ".join(texts or ())))
    is_known = str.isidentifier if texts is None else words.__contains__
    names = []
    for *owners, name in sorted(filter(None, variables)):
        if owners and name.startswith(f"_{owners[-1].lstrip('_')}__"):  # Python has mangled it.
            name = name[name.index("__", 1) :]
        if is_known(name) and len(owners) <= MAX_DEPTH:
            place = ".".join(filter(is_known, owners))
            names.append(f"`{name}` in `{place}`" if place else f"`{name}`")
    return join_names(list(dict.fromkeys(names))[:MAX_NAMED_VARIABLES]) if names else ""


class Scope:
    """Holds variables. This base class is for the globals, and its `holder` is their dict."""

    def __init__(self, holder: Any):
        self.holder = holder

    def items(self) -> dict[str, Any]:
        """Return the variables by their names."""
        return dict(self.holder)

    def get(self, name: str) -> Any:
        """Return a variable's value, or `ABSENT`."""
        return self.holder.get(name, ABSENT)

    def set(self, name: str, value: Any) -> None:
        """Assign a variable, or delete it if the value is `ABSENT`."""
        _assign(self.holder, name, value)

    def container_of(self, name: str) -> object:
        """Return the object that holds a variable."""
        return self.holder


class ClassScope(Scope):
    """A class's own attributes, and the defaults of a message's fields."""

    @cached_property
    def _defaults(self) -> dict[str, Any]:
        cls = self.holder
        if not issubclass(cls, Message):
            return {}
        defaults = zip(cls.__struct_fields__[::-1], cls.__struct_defaults__[::-1], strict=False)
        return {name: getattr(default, "factory", default) for name, default in defaults}

    def items(self) -> dict[str, Any]:
        return {**vars(self.holder), **self._defaults}

    def get(self, name: str) -> Any:
        return self._defaults.get(name, vars(self.holder).get(name, ABSENT))

    def set(self, name: str, value: Any) -> None:
        if name in self._defaults:
            raise TypeError("it is the default of a message's field")
        if value is not ABSENT:
            setattr(self.holder, name, value)
        elif name in vars(self.holder):
            delattr(self.holder, name)


class FunctionScope(Scope):
    """A function's defaults, closure and attributes."""

    def __init__(self, function: FunctionType):
        super().__init__(function)
        code = function.__code__
        first_default = code.co_argcount - len(function.__defaults__ or ())
        self._parameters = code.co_varnames[first_default : code.co_argcount]
        self._cells = dict(zip(code.co_freevars, function.__closure__ or (), strict=True))

    def items(self) -> dict[str, Any]:
        function = self.holder
        names = [*self._parameters, *self._cells, *(function.__kwdefaults__ or ()), *vars(function)]
        return {name: self.get(name) for name in names}

    def get(self, name: str) -> Any:
        if name in self._parameters:
            return self.holder.__defaults__[self._parameters.index(name)]
        if name in self._cells:
            return cell_value(self._cells[name])
        return self._dict_with(name).get(name, ABSENT)

    def set(self, name: str, value: Any) -> None:
        if name in self._parameters:
            defaults = list(self.holder.__defaults__)
            defaults[self._parameters.index(name)] = value
            self.holder.__defaults__ = tuple(defaults)
        elif name in self._cells:
            fill_cell(self._cells[name], value)
        else:
            _assign(self._dict_with(name), name, value)

    def container_of(self, name: str) -> object:
        return self._cells.get(name, self.holder)

    def _dict_with(self, name: str) -> dict[str, Any]:
        keyword_defaults = self.holder.__kwdefaults__ or {}
        return keyword_defaults if name in keyword_defaults else vars(self.holder)


def cell_value(cell: CellType) -> Any:
    """Return the value in a closure's cell, or `ABSENT`."""
    try:
        return cell.cell_contents
    except ValueError:
        return ABSENT


def fill_cell(cell: CellType, value: Any) -> None:
    """Put a value into a closure's cell, or empty it if the value is `ABSENT`."""
    if value is ABSENT:
        del cell.cell_contents
    else:
        cell.cell_contents = value


def _assign(variables: dict[str, Any], name: str, value: Any) -> None:
    if value is ABSENT:
        variables.pop(name, None)
    else:
        variables[name] = value


class Variables:
    """The variables of a program that has been loaded, and has made no run yet.

    Args:
        namespace: The program's globals.

    Attributes:
        module: The name of the program's module.
        scopes: The globals, and the program's classes and functions, by the names that lead there.
        first_objects: The object that each variable referred to at first. It may have changed.
        first_hashes: The result of `hashes` at first.
    """

    def __init__(self, namespace: dict[str, Any]):
        self.module = namespace.get("__name__")
        self.scopes: dict[Variable, Scope] = {}
        self._owners: dict[int, Variable] = {}  # the keys of `scopes`, by the ids of the holders
        # The first use of a lazy import replaces the global's value, which is no change of state.
        self._lazy_imports = {
            (name,) for name, value in namespace.items() if isinstance(value, LAZY_IMPORT)
        }
        self._add_scope((), Scope(namespace))
        self.first_objects = self._objects()
        self.first_hashes = self.hashes(self.first_objects)

    def changed(self) -> set[Variable]:
        """Return the variables that do not have their first value at the moment."""
        return differences(self.first_hashes, self.hashes(self._objects()))

    def hashes(self, objects: dict[Variable, Any]) -> dict[Variable, int]:
        """Return a hash of the present state of each of some objects."""
        hasher = Hasher(lambda module: module == self.module, self._owners)
        return {variable: hasher.hash(value) for variable, value in objects.items()}

    def _objects(self) -> dict[Variable, Any]:
        return {
            (*owner, name): value
            for owner, scope in self.scopes.items()
            for name, value in scope.items().items()
            if not RESERVED_NAME.fullmatch(name) and (*owner, name) not in self._lazy_imports
        }

    def _add_scope(self, owner: Variable, scope: Scope) -> None:
        self.scopes[owner] = scope
        self._owners[id(scope.holder)] = owner
        for name, value in scope.items().items():
            self._add_scopes_in((*owner, name), value)

    def _add_scopes_in(self, path: Variable, value: Any) -> None:
        if id(value) in self._owners:
            return
        if isinstance(value, type) and value.__module__ == self.module:
            self._add_scope(path, ClassScope(value))
            # After `class Raft(Raft)`, no name leads to the base class.
            for number, base in enumerate(value.__bases__):
                self._add_scopes_in((*path, f"<base {number}>"), base)
        elif isinstance(value, FunctionType) and value.__module__ == self.module:
            self._add_scope(path, FunctionScope(value))
        elif isinstance(value, property):
            self._add_scopes_in((*path, "<getter>"), value.fget)
            self._add_scopes_in((*path, "<setter>"), value.fset)
        elif isinstance(value, staticmethod | classmethod) or is_cache(value):
            self._add_scopes_in((*path, "<wrapped>"), value.__wrapped__)


def differences(hashes: dict[Variable, int], others: dict[Variable, int]) -> set[Variable]:
    """Return the variables that have another hash, or none, on one side."""
    return {variable for variable, _ in hashes.items() ^ others.items()}


def is_cache(value: object) -> bool:
    """Return whether a value is a function with `functools.cache` or `lru_cache`."""
    return hasattr(type(value), "cache_info")


class Hasher:
    """Hashes the present state of a program's objects. It visits each object only once.

    Unlike the keys of `freeze`, the hashes are equal for two executions of the same cells, and
    leave out the caches inside a library's objects, such as a logger.

    Args:
        is_own: Returns whether the module with this name belongs to the program.
        owners: The classes and functions whose variables are hashed separately, by their ids.
        max_items: How many items of a collection count, beside its length.

    Attributes:
        work: How much it has done so far. A unit takes a microsecond or two.
    """

    def __init__(
        self,
        is_own: Callable[[str], bool],
        owners: Mapping[int, Variable],
        max_items: int = MAX_ITEMS,
    ):
        self._max_items = max_items
        self.work = 0
        self._is_own = is_own
        self._owners = owners
        # By id. An entry also holds its object, so that Python does not reuse the id.
        self._known_hashes: dict[int, tuple[int, object]] = {}

    def hash(self, value: Any, depth: int = 0) -> int:
        self.work += 1
        if type(value) in (bool, int):
            return hash((value < 0, abs(value)))  # Python gives -1 and -2 the same hash.
        if value is None or type(value) in (str, bytes):
            return hash(value)
        if id(value) in self._owners:  # Its variables have their own hashes.
            return hash(self._owners[id(value)])
        if id(value) not in self._known_hashes:
            self._known_hashes[id(value)] = (0, value)  # A value may contain itself.
            hashes = []
            if depth < MAX_DEPTH:
                with suppress(Exception):  # This may call the learner's methods.
                    hashes = [self.hash(item, depth + 1) for item in self._contents(value)]
            if isinstance(value, set | frozenset):
                hashes.sort()
            self._known_hashes[id(value)] = (hash(tuple(hashes)), value)
        return self._known_hashes[id(value)][0]

    def _contents(self, value: Any) -> Iterable[Any]:
        """Return the values that make up an object's state."""
        # With weak keys, it is a cache, such as that of `singledispatch`.
        if isinstance(value, Mapping) and not isinstance(value, WeakKeyDictionary):
            items = [*self._first_items(value), *self._first_items(value.values())]
            return [len(value), *items, *self._own_attributes(value)]
        if isinstance(value, list | tuple | deque):
            return [len(value), *self._first_items(value), *self._own_attributes(value)]
        if isinstance(value, set | frozenset):
            return [len(value), *islice(value, self._max_items), *self._own_attributes(value)]
        if is_stream(value):
            return []
        if isinstance(value, FunctionType):
            is_own = self._is_own(value.__module__)
            return [value.__qualname__, FunctionScope(value).items() if is_own else None]
        if isinstance(value, property | staticmethod | classmethod):
            return gc.get_referents(value)
        if isinstance(value, MethodType | BuiltinMethodType | MethodWrapperType):
            # Inside a node, the functions of `random` draw from the node's own generator.
            is_simulated = value is getattr(random, value.__name__, None)
            return [] if is_simulated else [value.__self__]
        if is_cache(value):  # The cache of an imported function is not the program's.
            return [value.cache_info().currsize] if self._is_own(value.__module__) else []
        if self._is_own(type(value).__module__) and not isinstance(value, Enum):
            return [_hidden_state(value), *self._own_attributes(value)]
        return [_ADDRESS.sub("", repr(value)), _hidden_state(value)]

    def _own_attributes(self, value: Any) -> list[Any]:
        """Return the attributes of an instance of one of the program's classes."""
        kind = type(value)
        if not self._is_own(kind.__module__):
            return []
        slots = [name for cls in kind.__mro__ for name in vars(cls).get("__slots__", ())]
        names = [*getattr(value, "__dict__", ()), *slots]
        return [getattr(value, name, None) for name in names if not RESERVED_NAME.fullmatch(name)]

    def _first_items(self, values: Iterable[Any]) -> list[Any]:
        """Return the first items of a collection. Plain data becomes one value, which is faster."""
        items = list(islice(values, self._max_items))
        try:
            data = marshal.dumps(items, _MARSHAL_VERSION)
        except ValueError:
            return items
        self.work += len(data) // _BYTES_PER_WORK
        return [data]


def is_stored_value(value: object) -> bool:
    """Return whether a class attribute exists, and is no method, property or slot."""
    return value is not ABSENT and not hasattr(type(value), "__get__")


def is_stream(value: object) -> bool:
    """Return whether a value is an open file. What is written there leaves the program."""
    return isinstance(value, IOBase) and not isinstance(value, StringIO | BytesIO)


def _hidden_state(value: Any) -> object:
    """Return the state of a library's object that its `repr` does not show."""
    if isinstance(value, random.Random):
        return hash(value.getstate())
    if isinstance(value, partial):
        return [value.func, value.args, value.keywords]
    if isinstance(value, Queue):
        return value.queue
    if isinstance(value, SimpleNamespace):
        return vars(value)
    if isinstance(value, StringIO | BytesIO):
        return value.tell()
    if inspect.isgenerator(value):
        return dict(inspect.getgeneratorlocals(value))
    if isinstance(value, Iterator):
        return [length_hint(value), *gc.get_referents(value)]
    if hasattr(type(value), "bit_generator"):  # NumPy's `Generator`
        return value.bit_generator.state
    return None
