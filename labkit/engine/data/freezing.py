"""Converts a program's state into a hashable key, so that a search can recognize visited states.

Equal keys imply equal future behaviour. A key therefore distinguishes 1 from True and 1.0, two
aliases of one list from two equal lists, and two orders of a dict's items. A suspended coroutine is
a chain of frames, each identified by its instruction, its local variables and its value stack (such
as the iterator of a `for`), which CPython exposes to the garbage collector.

The exception is the order of a set, which a key keeps only if the items are integers. The hashes of
strings and objects differ between processes, and the number of states would differ with them.
"""

from __future__ import annotations

import functools
import gc
import platform
import sys
import types
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import closing, suppress
from typing import Any

import msgspec

from labkit.engine.data.definition import MAPPINGS, SETS, Sentinel
from labkit.errors import LabkitError

with suppress(ImportError):  # Python can be built without it. Then `_is_layout_known` is false.
    import ctypes

# A value of one of these types is used as a key without conversion.
_OWN_KEY_TYPES = frozenset({int, str, bytes, type(None)})
_COMPARED_BY_IDENTITY = (
    type,
    types.ModuleType,
    types.BuiltinFunctionType,
    types.CodeType,
    Sentinel,
)
_SUSPENDABLE = (types.CoroutineType, types.GeneratorType, types.AsyncGeneratorType)
_SLOTS_OF_ENGINE = ("_labkit_process", "send")  # Every `Node` has these.
_EMPTY_CELL = types.CellType()
_PICKLE_PROTOCOL = 4  # the protocol that the `copy` module uses

# CPython's `Py_INT_TAG`: a slot of a frame that has these bits set is a number, and not a pointer.
_INTEGER_TAG = 0b11
_TAG_BITS = 2

IgnoredLocals = Callable[[types.FrameType], Collection[str]]


class NotComparable(Exception):
    """A state holds something that cannot be compared by its value. The text says what."""


def freeze(
    value: Any,
    known: Mapping[int, Any] | None = None,
    ignored_locals: IgnoredLocals | None = None,
) -> Any:
    """Return a hashable key for a value.

    Args:
        value: Any value, including suspended coroutines.
        known: Maps the `id` of some objects to the keys that stand for them.
        ignored_locals: Returns the local variables to leave out of a suspended frame.

    Raises:
        NotComparable: The value contains an object that cannot be compared, such as a lock.
        LabkitError: The value contains a coroutine, whose state cannot be read on this Python.
    """
    if type(value) in _OWN_KEY_TYPES:
        return value
    return _Freezer(known or {}, ignored_locals).freeze(value)


def attributes_of(node: Any) -> dict[str, Any]:
    """Return the attributes of a node, including those in slots that its program has declared."""
    state = object.__getstate__(node)
    _, slots = state if type(state) is tuple else (state, {})
    own_slots = {name: value for name, value in slots.items() if name not in _SLOTS_OF_ENGINE}
    return vars(node) | own_slots


class _Freezer:
    """Builds one key, and keeps track of aliases while it does."""

    def __init__(
        self,
        keys_by_object_id: Mapping[int, Any],
        ignored_locals: IgnoredLocals | None,
    ):
        self._ignored_locals = ignored_locals
        self._keys_by_object_id = keys_by_object_id
        self._visit_order: dict[int, int] = {}  # numbers the objects seen so far, by id
        self._keep_alive: list[Any] = []  # stops Python from reusing the id of a temporary object

    def freeze(self, value: Any) -> Any:
        kind = type(value)
        if kind in _OWN_KEY_TYPES:
            return value
        if kind is bool or kind is float:
            # Use `repr`, because NaN is not equal to itself, and 0.0 is equal to -0.0.
            return (kind, repr(value))
        if kind is tuple:
            return (tuple, *map(self.freeze, value))
        if id(value) in self._keys_by_object_id:
            return ("known", self._keys_by_object_id[id(value)])
        if isinstance(value, _COMPARED_BY_IDENTITY):
            return value

        if id(value) in self._visit_order:
            return ("met before", self._visit_order[id(value)])
        self._visit_order[id(value)] = len(self._visit_order)
        self._keep_alive.append(value)
        return self._freeze_compound(kind, value)

    def _freeze_compound(self, kind: type, value: Any) -> Any:
        freeze = self.freeze
        if kind is list:
            return (kind, *map(freeze, value))
        if kind in MAPPINGS:
            return (kind, *[(freeze(key), freeze(item)) for key, item in value.items()])
        if kind in SETS:
            if all(type(item) is int for item in value):
                return (kind, *value)
            return (kind, *sorted(map(freeze, value), key=repr))
        if isinstance(value, msgspec.Struct):
            return (kind, *[freeze(getattr(value, name)) for name in value.__struct_fields__])
        if isinstance(value, types.FunctionType):
            contents = (value.__defaults__, value.__kwdefaults__, value.__closure__, vars(value))
            return (kind, value.__code__, *map(freeze, contents))
        if isinstance(value, types.MethodType):
            # Pickling names a method, but decorated or overridden methods can share a name.
            return (kind, freeze(value.__func__), freeze(value.__self__))
        if isinstance(value, types.CellType):
            return (kind,) if value == _EMPTY_CELL else (kind, freeze(value.cell_contents))
        if isinstance(value, _SUSPENDABLE):
            return (kind, *[self._freeze_frame(frame, owner) for frame, owner in frames(value)])
        return self._freeze_as_pickled(kind, value)

    def _freeze_as_pickled(self, kind: type, value: Any) -> Any:
        """Freeze the data from which `copy` and `pickle` would rebuild an object."""
        try:
            pickle_recipe = value.__reduce_ex__(_PICKLE_PROTOCOL)
        except Exception:
            raise NotComparable(f"an object of type {kind.__name__}") from None
        if isinstance(pickle_recipe, str):  # the name of a global object
            return (kind, pickle_recipe)

        # `__reduce_ex__` may leave out the last three of these items.
        constructor, arguments, state, list_items, dict_items = (*pickle_recipe, None, None, None)[
            :5
        ]
        contents = (arguments, state, list(list_items or ()), dict(dict_items or ()))
        return (kind, constructor, *map(self.freeze, contents))

    def _freeze_frame(self, frame: types.FrameType, owner: Any) -> Any:
        """Freeze the frame of the suspended coroutine or generator `owner`."""
        local_variables = frame.f_locals
        # Python has no API for a frame's value stack, but the stack is among its owner's referents.
        stack = [
            referent
            for referent in gc.get_referents(owner)
            if referent is not local_variables
            and not isinstance(referent, types.CodeType | types.FrameType)
        ]
        names = sorted(local_variables)
        if self._ignored_locals and (ignored_names := self._ignored_locals(frame)):
            names = [name for name in names if name not in ignored_names]
            _remove_local_variables(stack, frame)
        # The last referent may be the exception that is being handled. It turns from absent into
        # None when any code above this frame handles one, even a finalizer. The instruction fixes
        # the depth of the stack, so nothing is lost with the trailing Nones.
        while stack and stack[-1] is None:
            stack.pop()
        variables = [(name, self.freeze(local_variables[name])) for name in names]
        position = (frame.f_lasti, *_loop_indexes(owner))
        return (frame.f_code, position, *variables, *map(self.freeze, stack))


def _loop_indexes(owner: Any) -> list[int]:
    """Return the numbers on a suspended frame's stack that the garbage collector does not list.

    From Python 3.15 on, a `for` over a list, a tuple or a string has no iterator. The stack holds
    the sequence and a bare index. Without the index, a search would take two iterations for one
    state, and never reach what follows the loop.

    Raises:
        LabkitError: This Python lays out its frames in another way.
    """
    if sys.version_info < (3, 15):
        return []
    indexes = _read_indexes(owner) if _is_layout_known() else None
    if indexes is None:
        raise LabkitError(
            "labkit cannot read how far a coroutine's `for` loops have come on this Python "
            f"({platform.python_implementation()} {platform.python_version()}), so an exhaustive "
            "search could miss states. Use CPython 3.15, with `ctypes`"
        )
    return indexes


def _read_indexes(owner: Any) -> list[int] | None:
    """Return the numbers in the slots of a frame, or None if those are not where expected."""
    word_size = ctypes.sizeof(ctypes.c_void_p)
    # The owner ends with its `_PyInterpreterFrame`, whose last fields are the stack pointer, a word
    # of flags, and the slots.
    slots_start = id(owner) + type(owner).__basicsize__
    slots_end = ctypes.c_size_t.from_address(slots_start - 2 * word_size).value
    if not slots_start <= slots_end <= id(owner) + owner.__sizeof__():
        return None

    addresses = range(slots_start, slots_end, word_size)
    slots = [ctypes.c_size_t.from_address(address).value for address in addresses]
    return [slot >> _TAG_BITS for slot in slots if slot & _INTEGER_TAG == _INTEGER_TAG]


@functools.cache
def _is_layout_known() -> bool:
    """Return whether `_read_indexes` finds the positions in loops of our own. This only reads."""
    if sys.implementation.name != "cpython" or "ctypes" not in globals():
        return False

    @types.coroutine
    def pause() -> Iterator[None]:
        yield

    async def loop() -> None:
        for _ in (None, None):
            for _ in "ab":
                await pause()

    # Generators and async generators have the same layout as a coroutine.
    with closing(loop()) as sample:
        for expected_indexes in ([1, 1], [1, 2], [2, 1], [2, 2]):
            sample.send(None)
            if _read_indexes(sample) != expected_indexes:
                return False
    return True


def _remove_local_variables(referents: list[Any], frame: types.FrameType) -> None:
    """Remove a frame's local variables from its referents, among which they precede the stack."""
    code = frame.f_code
    for name, value in frame.f_locals.items():
        if name in code.co_cellvars or name in code.co_freevars:
            continue  # The frame refers to the cell, and not to its value.
        for index, referent in enumerate(referents):
            if referent is value:
                del referents[index]
                break


def frames(owner: Any) -> Iterator[tuple[types.FrameType, Any]]:
    """Follow a chain of awaits from the outside in. Yield each frame with its owner."""
    while True:
        if isinstance(owner, types.CoroutineType):
            frame = owner.cr_frame
            awaited = owner.cr_await
        elif isinstance(owner, types.GeneratorType):
            frame = owner.gi_frame
            awaited = owner.gi_yieldfrom
        elif isinstance(owner, types.AsyncGeneratorType):
            frame = owner.ag_frame
            awaited = owner.ag_await
        else:
            return
        if frame is None:  # It has finished.
            return
        yield frame, owner
        owner = awaited
