"""Says what to do about an error of Python's own that a slip with labkit's API has caused.

It examines an exception that has already crashed a node, so a correct program pays nothing for it.
It reads the failed instruction, because Python's wording changes and the source may be unavailable.
"""

from __future__ import annotations

import difflib
import dis
import traceback
from collections.abc import Collection
from types import CoroutineType, FunctionType, TracebackType
from typing import Any

from labkit.engine.data.coroutines import SECOND_LOOP_ADVICE
from labkit.engine.data.tracebacks import GIVEN_LABEL, is_hidden
from labkit.message import Message

_WHAT_TO_AWAIT = (
    "A node awaits call(), sleep(), receive() and its `async def` methods. Its other methods, such "
    "as send(), broadcast() and after(), return at once"
)
_MISSING_AWAIT = "To get the result of a coroutine, put `await` before the call that creates it"
_READ_ONLY_NAMES = ("id", "peers", "connections", "now", "random", "disk")
# The names that other frameworks have for the timers of `Node`.
_FOREIGN_TIMER_NAMES = ("set_timer", "start_timer", "set_timeout", "set_interval", "call_later")
# The functions in which asyncio refuses an argument that cannot be awaited.
_TASK_FUNCTIONS = ("create_task", "ensure_future", "_ensure_future")
# With difflib's default of 0.6, a missing attribute `seen` would be taken for a misspelt `send`.
_MIN_SIMILARITY = 0.8


def advice_for(error: BaseException, node_object_ids: Collection[int]) -> str:
    """Return advice without a final full stop, or "" if the error is not a known slip.

    Args:
        error: The exception that has crashed a node.
        node_object_ids: The `id()` of the node and of each of its parts.
    """
    entry = error.__traceback__
    if entry is None or type(error) not in (TypeError, AttributeError, RuntimeError):
        return ""
    while entry.tb_next is not None:
        entry = entry.tb_next
    if isinstance(error, RuntimeError):
        return _advice_on_runner(entry)
    return _advice_on_instruction(error, entry, node_object_ids)


def _advice_on_instruction(
    error: BaseException, entry: TracebackType, node_object_ids: Collection[int]
) -> str:
    """Explain a TypeError or an AttributeError by the instruction at which its traceback ends."""
    instructions = dis.get_instructions(entry.tb_frame.f_code)
    *earlier, failed = [item for item in instructions if item.offset <= max(entry.tb_lasti, 0)]

    if not isinstance(error, AttributeError):
        if failed.opname == "GET_AWAITABLE" and not failed.arg:  # `async with` has an argument.
            return f"{_WHAT_TO_AWAIT}: call them without `await`"
        return _advice_on_call(error, entry)
    if failed.opname == "STORE_ATTR":
        owner = _loaded_variable(earlier[-1], entry)
        if isinstance(owner, Message):
            return "A message cannot be changed: create a new one with the values that you want"
        if id(owner) in node_object_ids and failed.argval in _READ_ONLY_NAMES:
            return (
                f"labkit provides `self.{failed.argval}`: use it as it is, or choose another name"
            )
    elif type(error.obj) is CoroutineType:
        return _MISSING_AWAIT
    elif str(error.name).isidentifier():
        is_node = id(error.obj) in node_object_ids
        return _advice_on_missing_attribute(error.obj, str(error.name), is_node=is_node)
    return ""


def _advice_on_runner(innermost: TracebackType) -> str:
    """Explain a RuntimeError if `asyncio.run` has raised it."""
    if innermost.tb_frame.f_globals.get("__name__") != "asyncio.runners":
        return ""
    return f"A node already runs in an event loop: {SECOND_LOOP_ADVICE}"


def _advice_on_call(error: BaseException, innermost: TracebackType) -> str:
    """Explain a TypeError about a coroutine, about a task, or from labkit's call of a node."""
    if not is_hidden(innermost.tb_frame.f_code.co_filename):
        # The operands are gone by now, but every wording of such an error names their types.
        return _MISSING_AWAIT if CoroutineType.__name__ in str(error) else ""
    if innermost.tb_frame.f_code.co_qualname == "Process._start":
        return (
            "labkit calls `__init__(self)` and `start(self)` with no other arguments. A node has "
            "`self.id` and `self.peers` already; put its settings into class attributes"
        )
    for frame, _ in traceback.walk_tb(error.__traceback__):
        if frame.f_code.co_name in _TASK_FUNCTIONS:
            return f"{_WHAT_TO_AWAIT}, and need no task"
    return ""


def _loaded_variable(instruction: dis.Instruction, entry: TracebackType) -> Any:
    """Return the value of the local variable that an instruction has loaded, or else None."""
    if not instruction.opname.startswith(("LOAD_FAST", "LOAD_DEREF")):
        return None
    name = instruction.argval
    if isinstance(name, tuple):  # Since Python 3.13, one instruction can load two variables.
        name = name[-1]
    return entry.tb_frame.f_locals.get(name)


def _advice_on_missing_attribute(owner: Any, name: str, *, is_node: bool) -> str:
    """Say if a class is given, because the learner may have written its namesake in another lab."""
    if isinstance(owner, super):
        owner = owner.__self__  # type: ignore[attr-defined]
    owner_class = owner if isinstance(owner, type) else type(owner)
    if given_class := _describe_if_given(owner_class):
        return (
            f"This lab gives you {given_class}, and uses no code from your other labs. Use only "
            "the attributes that its page and its given cells show"
        )

    sentences = []
    if given_base := next(filter(None, map(_describe_if_given, owner_class.__mro__)), ""):
        sentences.append(
            f"Your `{owner_class.__name__}` extends {given_base}, which this lab gives you"
        )
    if is_node:
        sentences.append(_advice_on_own_attribute(owner, name))
    return ". ".join(sentences)


def _describe_if_given(cls: type) -> str:
    """Name a class that a lab's given code defines, and the protocol under it, or return ""."""
    for method in vars(cls).values():
        if isinstance(method, FunctionType) and method.__code__.co_filename == GIVEN_LABEL:
            # The learner knows a protocol's class by the name under which the lab imports it.
            for name, value in method.__globals__.items():
                if value is cls.__base__ and value.__module__.startswith("labkit.protocols."):
                    return f"the class `{cls.__name__}` and its base class `{name}`"
            return f"the class `{cls.__name__}`"
    return ""


def _advice_on_own_attribute(node: Any, name: str) -> str:
    if name in _FOREIGN_TIMER_NAMES:
        return "Set a timer with `self.after(delay, method)` or `self.every(interval, method)`"
    known_names = {*dir(type(node)), *map(str, vars(node))} - {name}
    public_names = [known for known in known_names if not known.startswith("_")]
    if similar_names := difflib.get_close_matches(name, public_names, 1, _MIN_SIMILARITY):
        return f"If you did not mean `self.{similar_names[0]}`, set `self.{name}` in `start`"
    return f"If `self.{name}` is your own attribute, set it at the beginning of `start`"
