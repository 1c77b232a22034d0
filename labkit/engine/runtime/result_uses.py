"""Reads from a function's bytecode what becomes of a result that gets no name.

In `self.disk["log"][-1].acks.add(peer)`, the result of `self.disk["log"]` exists only on the
interpreter's stack. This module follows it there, with the items and attributes that are taken from
it, until it is assigned or used up. Source code would be easier to read, but a program from `exec`
or from standard input has none.
"""

from __future__ import annotations

import dis
import enum
import functools
from collections.abc import Iterator
from itertools import pairwise
from types import CodeType
from typing import NamedTuple

# For each instruction that changes an object, the position of that object from the stack's top.
_TARGET_POSITIONS = {
    "STORE_ATTR": 1, "DELETE_ATTR": 1, "STORE_SUBSCR": 2, "DELETE_SUBSCR": 2, "STORE_SLICE": 3,
}  # fmt: skip
# For each instruction that calls, the number of its operands beyond those that its argument counts.
_CALL_OPERANDS = {"CALL": 2, "CALL_KW": 3, "CALL_FUNCTION_EX": 4}
_PUSHES_SELF = 1  # a bit in the argument of an instruction that loads a callable
_JUMPS = ("JUMP_FORWARD", "JUMP_BACKWARD", "JUMP_BACKWARD_NO_INTERRUPT")
_EXITS = ("RETURN_VALUE", "RAISE_VARARGS", "RERAISE")
# The names of the instructions that push nothing, and of those that pop nothing, begin like this.
_WITHOUT_RESULT = ("POP_", "STORE_", "DELETE_", "JUMP", "NOP", "NOT_TAKEN", "EXTENDED_ARG")
_WITHOUT_OPERAND = (
    "LOAD_FAST", "LOAD_CONST", "LOAD_SMALL_INT", "LOAD_COMMON_CONSTANT", "LOAD_GLOBAL", "LOAD_NAME",
    "LOAD_DEREF", "LOAD_LOCALS", "PUSH_NULL",
)  # fmt: skip


class Action(enum.Enum):
    """What code does with a value."""

    ASSIGNS_TO = enum.auto()  # It sets or deletes an item or an attribute.
    CALLS_METHOD = enum.auto()
    PASSES = enum.auto()  # The value is an argument of a call.
    RETURNS = enum.auto()


class Use(NamedTuple):
    """One use of a result, or of something that was taken from it.

    Attributes:
        methods: The methods that were called on the way from the result, including this call's.
        offset: The offset of the instruction.
        next_offset: The offset of the instruction after it.
        is_statement: Whether the instruction's own result is discarded.
    """

    action: Action
    methods: tuple[str, ...]
    offset: int
    next_offset: int
    is_statement: bool


class _Followed(NamedTuple):
    """A slot of the stack that holds the result, or something that was taken from it."""

    methods: tuple[str, ...] = ()
    attribute: str = ""  # its name, if the slot was loaded as an attribute


# The top of the stack, down to the deepest slot that is followed. The other slots are None.
_Stack = list[_Followed | None]


class Bytecode:
    """The instructions of one function."""

    def __init__(self, code: CodeType):
        bytecode = dis.Bytecode(code)
        self.instructions = {instruction.offset: instruction for instruction in bytecode}
        self._next_offsets = dict(pairwise(self.instructions))
        self._slicing_offsets = {
            subscript.offset
            for key, subscript in pairwise(self.instructions.values())
            if _is_subscript(subscript)
            and (type(key.argval) is slice or key.opname == "BUILD_SLICE")
        }
        self._handlers = bytecode.exception_entries  # type: ignore[attr-defined]

    def uses(self, offset: int) -> Iterator[Use]:
        """Yield the uses of the result of the instruction at an offset, on all branches."""
        pending: list[tuple[int, _Stack]] = [(self._next_offsets[offset], [_Followed()])]
        visited_offsets = set()
        while pending:
            offset, stack = pending.pop()
            if offset in visited_offsets or all(slot is None for slot in stack):
                continue
            visited_offsets.add(offset)
            instruction = self.instructions[offset]
            if offset in self._slicing_offsets:  # A slice is a new value, and not an item.
                stack = [*stack[:-2], None, None]
            if use := self._use(instruction, stack):
                yield use
            pending += self._successors(instruction, stack)

    def callee(self, offset: int) -> str | None:
        """Return the name of what an instruction calls: "f" for `a.f(x)` or the property `a.f`.

        The result is empty if that has no name, and None if the instruction is not of such a kind.
        """
        instruction = self.instructions[offset]
        if _is_subscript(instruction):
            return "__getitem__"
        if instruction.opname == "LOAD_ATTR":
            return str(instruction.argval)
        if instruction.opname not in _CALL_OPERANDS:
            return None
        for earlier in reversed(self.instructions.values()):
            if earlier.offset < offset and self._is_called_at(earlier, offset):
                names = earlier.argval  # One instruction may load two variables.
                return str(names[-1] if type(names) is tuple else names)
        return ""

    def _is_called_at(self, load: dis.Instruction, offset: int) -> bool:
        # A callable has a second slot above it, for `self`. Follow that, as if it were an argument.
        following = self.instructions[self._next_offsets[load.offset]]
        if following.opname == "PUSH_NULL":
            uses = self.uses(following.offset)
        elif load.opname in ("LOAD_ATTR", "LOAD_GLOBAL") and (load.arg or 0) & _PUSHES_SELF:
            uses = self.uses(load.offset)
        else:
            return False
        return next((use.offset for use in uses), None) == offset

    def _use(self, instruction: dis.Instruction, stack: _Stack) -> Use | None:
        name = instruction.opname
        if name in _TARGET_POSITIONS:
            action = Action.ASSIGNS_TO
            subject = _slot(stack, _TARGET_POSITIONS[name])
        elif name == "RETURN_VALUE":
            action = Action.RETURNS
            subject = _slot(stack, 1)
        elif name in _CALL_OPERANDS:
            action = Action.CALLS_METHOD
            subject = _result(instruction, stack)
            if subject is None:
                action = Action.PASSES
                subject = next(filter(None, stack[-_operand_count(instruction) :]), None)
        else:
            return None
        if subject is None:
            return None

        following = self.instructions[self._next_offsets.get(instruction.offset, 0)]
        # The interactive prompt prints a statement's result.
        is_statement = following.opname == "POP_TOP" or following.argrepr == "INTRINSIC_PRINT"
        return Use(action, subject.methods, instruction.offset, following.offset, is_statement)

    def _successors(
        self, instruction: dis.Instruction, stack: _Stack
    ) -> Iterator[tuple[int, _Stack]]:
        """Yield each instruction that can come next, with the stack that it would find."""
        name = instruction.opname
        is_assigned = name.startswith("STORE_") and _slot(stack, 1) is not None
        if name in _EXITS or (is_assigned and name not in _TARGET_POSITIONS):
            return
        # The target of `END_ASYNC_FOR` is only a remark for debuggers.
        if instruction.jump_target is not None and name != "END_ASYNC_FOR":
            yield instruction.jump_target, _stack_after(instruction, stack, jump=True)
        if name == "GET_ANEXT":  # An `async for` in a comprehension ends with an exception.
            for handler in self._handlers:
                if handler.start <= instruction.offset < handler.end:
                    yield handler.target, [*stack, None]
        if name not in _JUMPS:
            next_offset = self._next_offsets[instruction.offset]
            yield next_offset, _stack_after(instruction, stack, jump=False)


def _slot(stack: _Stack, position: int) -> _Followed | None:
    """Return the slot at a position from the top, which is 1."""
    return stack[-position] if position <= len(stack) else None


def _is_subscript(instruction: dis.Instruction) -> bool:
    return instruction.opname == "BINARY_OP" and instruction.argrepr == "[]"


def _operand_count(call: dis.Instruction) -> int:
    return _CALL_OPERANDS[call.opname] + (call.arg or 0)


def _result(instruction: dis.Instruction, stack: _Stack) -> _Followed | None:
    """Return an instruction's result if it is taken from a slot that is followed, or else None."""
    if instruction.opname == "LOAD_ATTR" and (owner := _slot(stack, 1)):
        return _Followed(owner.methods, attribute=instruction.argval)
    if _is_subscript(instruction) and (container := _slot(stack, 2)):
        return _Followed(container.methods)
    if instruction.opname in _CALL_OPERANDS:
        method = _slot(stack, _operand_count(instruction))
        if method is not None:
            return _Followed((*method.methods, method.attribute))
    return None


def _stack_after(instruction: dis.Instruction, stack: _Stack, *, jump: bool) -> _Stack:
    name = instruction.opname
    argument = instruction.arg or 0
    if name == "COPY":
        return [*stack, _slot(stack, argument)]
    if name == "SWAP":
        swapped: _Stack = [None] * (argument - len(stack)) + stack
        swapped[-1], swapped[-argument] = swapped[-argument], swapped[-1]
        return swapped

    # Python tells only by how much the stack grows. The name tells which slots keep their values.
    growth = dis.stack_effect(instruction.opcode, instruction.arg, jump=jump)
    size = max(len(stack) + growth, 0)
    builds_empty_container = name.startswith("BUILD_") and growth == 1
    if name.startswith(_WITHOUT_RESULT + _WITHOUT_OPERAND) or builds_empty_container:
        after = stack[:size]
    else:
        kept_count = max(min(len(stack), size) - 1, 0)
        after = [*stack[:kept_count], _result(instruction, stack)][:size]
    return after + [None] * (size - len(after))


@functools.lru_cache
def returns_self(code: CodeType) -> bool:
    """Return whether a method has the statement `return self`."""
    return any(
        load.opname.startswith("LOAD_")
        and load.argval in code.co_varnames[:1]
        and following.opname == "RETURN_VALUE"
        for load, following in pairwise(dis.get_instructions(code))
    )
