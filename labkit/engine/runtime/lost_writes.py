"""Refuses a change to the copy that a disk has just returned, as in `self.disk["log"].append(x)`.

The copy is an ordinary value, so it cannot notice a change. But the code that has asked for it
shows what happens to it next (`result_uses`). If it gets a name, the program may change it and
write it back. Otherwise:

- An assignment to it, or a statement that calls a method such as `list.append`, is always refused.
- Only running can tell what some other calls do, such as that of a dataclass's own method. They
  are refused if the copy has changed when they return.
"""

from __future__ import annotations

import heapq
import sys
import weakref
from collections import Counter, OrderedDict, deque
from collections.abc import Callable, Mapping
from itertools import chain
from types import CodeType, FrameType
from typing import Any, NamedTuple

from labkit.engine.data.definition import SCALARS
from labkit.engine.runtime.contents import Contents
from labkit.engine.runtime.result_uses import Action, Bytecode, Use, returns_self
from labkit.errors import LabkitError

# The methods with which Python's own containers change in place.
MUTATORS = {
    "add", "append", "appendleft", "clear", "difference_update", "discard", "extend", "extendleft",
    "insert", "intersection_update", "move_to_end", "pop", "popitem", "popleft", "remove", "resize",
    "reverse", "rotate", "setdefault", "sort", "subtract", "symmetric_difference_update",
    "take_bytes", "update", "__delattr__", "__delitem__", "__iadd__", "__iand__", "__imul__",
    "__ior__", "__isub__", "__ixor__", "__setattr__", "__setitem__",
}  # fmt: skip
# The methods that return an item of their container.
_ITEM_METHODS = frozenset({"get", "setdefault"})
_CONTAINERS = (list, dict, set, deque, Counter, OrderedDict)
_CONTAINER_METHODS = frozenset(chain.from_iterable(map(dir, _CONTAINERS)))
_READING_METHODS = _CONTAINER_METHODS.union(*map(dir, SCALARS)) - MUTATORS
# The standard library's functions that may change an argument. Only those of heaps have a result. A
# program's own function has a name for its argument, and may keep it or write it back.
_HEAP_FUNCTIONS = frozenset(name for name in dir(heapq) if name.startswith("heap"))
_MUTATING_FUNCTIONS = {
    "insort", "insort_left", "insort_right", "shuffle", "setattr", "delattr", "setitem", "delitem",
}  # fmt: skip

# `sys.monitoring` reserves its other ids for debuggers, profilers and the like.
_TOOL_IDS = (4, 3)
_TOOL_NAME = "labkit"


class _Read(NamedTuple):
    """An instruction that reads a disk, itself or through a function that returns the value.

    Attributes:
        callee: The name of the function or the property that it calls.
        uses: The uses that may change its result, or that return it.
    """

    callee: str
    uses: tuple[Use, ...]


class _Watch(NamedTuple):
    """A copy of a key's value that is in use, and what tells whether a change to it is lost."""

    key: Any
    stored: Mapping[Any, Any]
    is_lost: Callable[[], bool]


class _Function:
    """What is known about one code object that reads a disk.

    Attributes:
        reads: Each of its reads that has been executed, by offset.
        watches: The watches that end at each offset, by the `id` of their frame.
    """

    def __init__(self, code: CodeType):
        self._bytecode = Bytecode(code)
        self.reads: dict[int, _Read] = {}
        self.watches: dict[int, dict[int, _Watch]] = {}

    def analyse(self, offset: int) -> _Read:
        """Add the read at an offset to `reads`, and return it."""
        callee = self._bytecode.callee(offset)
        # An instruction that calls nothing, as in `{**self.disk}`, has a result of its own.
        uses = () if callee is None else filter(self._matters, self._bytecode.uses(offset))
        self.reads[offset] = _Read(callee or "", tuple(uses))
        return self.reads[offset]

    def _matters(self, use: Use) -> bool:
        earlier_methods = use.methods[:-1] if use.action is Action.CALLS_METHOD else use.methods
        if _CONTAINER_METHODS.intersection(earlier_methods) - _ITEM_METHODS:
            return False  # A method such as `copy` has made another value.
        if use.action is Action.CALLS_METHOD:
            return use.is_statement or use.methods[-1] not in _READING_METHODS
        if use.action is Action.PASSES:
            callee = self._bytecode.callee(use.offset)
            return callee in _HEAP_FUNCTIONS or (use.is_statement and callee in _MUTATING_FUNCTIONS)
        return use.action is Action.ASSIGNS_TO or _ITEM_METHODS.issuperset(use.methods)


# By the `id` of the code, whose hash takes as long as reading a disk. An entry ends with its code.
_functions: dict[int, _Function] = {}


def check(reader: FrameType, key: Any, value: Any, stored: Mapping[Any, Any]) -> None:
    """Make sure that a change to a disk's value is not lost.

    Args:
        reader: The frame that is reading the disk.
        key: The key that it reads.
        value: What the disk is about to return.
        stored: The disk's own data.

    Raises:
        LabkitError: The reader is about to change `value`. If that is not certain yet, or if the
            reader returns the value to a frame that changes it, the error is raised there later.
    """
    try:  # the usual case, for speed
        if not _functions[id(reader.f_code)].reads[reader.f_lasti].uses:
            return
    except KeyError:
        pass
    _check_uses(reader, key, value, stored, is_reader=True)


def _check_uses(
    frame: FrameType, key: Any, value: Any, stored: Mapping[Any, Any], *, is_reader: bool
) -> None:
    for use in _current_read(frame).uses:
        if use.action is Action.RETURNS:
            # A caller gets the value only if no function in C, such as `sorted`, lies in between.
            caller = frame.f_back
            if caller is not None and _current_read(caller).callee == frame.f_code.co_name:
                _check_uses(caller, key, value, stored, is_reader=False)
            continue

        # A method whose result is used may merely keep that result in an attribute, as a cache.
        contents = Contents(value, with_attributes=use.is_statement)
        own_methods = _own_methods(use, contents)
        if _always_changes(use) and not own_methods:
            if is_reader:
                raise _lost_write(key, stored)
            _watch_until(frame, use.offset, _Watch(key, stored, is_lost=lambda: True))
        # After `state = self.disk["state"].merge(other)`, the program may hold the changed value.
        elif use.is_statement or not any(map(returns_self, own_methods)):
            _watch_until(frame, use.next_offset, _watch_for_change(key, contents, stored))


def _current_read(frame: FrameType) -> _Read:
    code = frame.f_code
    function = _functions.get(id(code))
    if function is None:
        function = _functions[id(code)] = _Function(code)
        weakref.finalize(code, _functions.pop, id(code)).atexit = False
    return function.reads.get(frame.f_lasti) or function.analyse(frame.f_lasti)


def _always_changes(use: Use) -> bool:
    """Return whether a use has no purpose but a change, if it concerns Python's own containers."""
    if use.action is Action.CALLS_METHOD:
        *earlier_methods, method = use.methods
        return use.is_statement and method in MUTATORS and _ITEM_METHODS.issuperset(earlier_methods)
    return use.action is Action.ASSIGNS_TO


def _own_methods(use: Use, contents: Contents) -> list[CodeType]:
    """Return the code of the program's own methods that a use of a value may call."""
    if use.action is not Action.CALLS_METHOD:
        return []
    own_classes = contents.classes.difference(_CONTAINERS)
    members: list[Any] = [getattr(cls, use.methods[-1], None) for cls in own_classes]
    return [member.__code__ for member in members if hasattr(member, "__code__")]


def _watch_for_change(key: Any, contents: Contents, stored: Mapping[Any, Any]) -> _Watch:
    old_value = stored.get(key)
    # A method that is given the disk may write the value back itself.
    return _Watch(
        key, stored, is_lost=lambda: stored.get(key) is old_value and contents.have_changed()
    )


def _lost_write(key: Any, stored: Mapping[Any, Any]) -> LabkitError:
    place = f"self.disk[{key!r}]"
    changed = f"a copy of {place}" if key in stored else f"the default for {place}"
    return LabkitError(
        f"this line changes only {changed}, so the change would not reach the disk. Read the value "
        f"into a variable, change the variable, and write it back with `{place} = variable`"
    )


# --- raising the error at a later instruction


def _watch_until(frame: FrameType, offset: int, watch: _Watch) -> None:
    """Have a frame call `_end_watch` before it executes the instruction at an offset."""
    watches = _functions[id(frame.f_code)].watches
    if offset not in watches:
        tool_id = _tool_id()
        watches[offset] = {}
        # Switching the events off and on also brings back those that `_end_watch` has disabled.
        sys.monitoring.set_local_events(tool_id, frame.f_code, sys.monitoring.events.NO_EVENTS)
        sys.monitoring.set_local_events(tool_id, frame.f_code, sys.monitoring.events.INSTRUCTION)
    watches[offset][id(frame)] = watch


def _end_watch(code: CodeType, offset: int) -> object:
    watches = _functions[id(code)].watches.get(offset)
    if watches is None:
        return sys.monitoring.DISABLE  # This instruction runs at full speed from now on.
    watch = watches.pop(id(sys._getframe(1)), None)
    if watch is not None and watch.is_lost():
        raise _lost_write(watch.key, watch.stored)
    return None


def _tool_id() -> int:
    """Return labkit's id in `sys.monitoring`. A trace function would displace a debugger's."""
    monitoring = sys.monitoring
    for tool_id in _TOOL_IDS:
        if monitoring.get_tool(tool_id) is None:
            monitoring.use_tool_id(tool_id, _TOOL_NAME)
            monitoring.register_callback(tool_id, monitoring.events.INSTRUCTION, _end_watch)
        if monitoring.get_tool(tool_id) == _TOOL_NAME:
            return tool_id
    raise LabkitError(
        "labkit cannot tell whether this line changes a copy from the disk, because other tools "
        "use all free ids of sys.monitoring: read the value into a variable first"
    )
