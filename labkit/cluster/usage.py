"""Which globals and attributes a function's code names, as its bytecode says."""

from __future__ import annotations

import builtins
import dis
import sys
from collections.abc import Iterator
from functools import lru_cache
from itertools import pairwise
from types import CodeType
from typing import NamedTuple

from labkit.engine.runtime.lost_writes import MUTATORS
from labkit.engine.runtime.result_uses import Bytecode

# The `Access.subject` of an attribute of `self`, and of an expression that may well give a class.
SELF = "<self>"
SOME_CLASS = "<class>"
# That of any other expression.
SOMETHING = "<something>"

_ATTRIBUTE_OPERATIONS = ("LOAD_ATTR", "STORE_ATTR", "DELETE_ATTR", "LOAD_SUPER_ATTR")
# These change no collection, and do not keep it. Any other use only costs a needless copy.
_READING_OPERATIONS = ("LIST_EXTEND", "UNPACK_SEQUENCE")
_TESTING_OPERATIONS = ("CONTAINS_OP", "COMPARE_OP", "TO_BOOL")
_LOOP_OPERATIONS = ("GET_ITER", "LOAD_FAST_AND_CLEAR")  # The latter begins a comprehension.
_READING_FUNCTIONS = frozenset(dir(builtins)).union(["choice", "choices", "sample"]) - {"setattr"}


class Access(NamedTuple):
    """A use of an attribute, such as `Store.data`.

    Attributes:
        subject: The name of the global or the closure's variable that has it, `SELF`,
            `SOME_CLASS` or `SOMETHING`.
        name: The attribute's name.
        assigns: Whether the attribute is assigned or deleted.
    """

    subject: str
    name: str
    assigns: bool


class Usage(NamedTuple):
    """The names in a function, and in the functions inside it.

    Attributes:
        read_globals: The globals that it reads.
        assigned_globals: The globals that it assigns or deletes.
        assigned_nonlocals: The variables of closures that it assigns or deletes.
        accesses: The uses of attributes.
        names: All globals and attributes.
    """

    read_globals: tuple[str, ...]
    assigned_globals: frozenset[str]
    assigned_nonlocals: frozenset[str]
    accesses: frozenset[Access]
    names: frozenset[str]


# A cell may create thousands of clusters from the same few hundred functions.
@lru_cache(maxsize=1024)
def usage_of(code: CodeType) -> Usage:
    """Return the names in some code."""
    instructions = [each for each in dis.get_instructions(code) if each.opname != "EXTENDED_ARG"]

    def arguments_of(*operations: str) -> list[str]:
        return [each.argval for each in instructions if each.opname in operations]

    read_globals = arguments_of("LOAD_GLOBAL")
    assigned_globals = set(arguments_of("STORE_GLOBAL", "DELETE_GLOBAL"))
    assigned_nonlocals = set(arguments_of("STORE_DEREF", "DELETE_DEREF")) & set(code.co_freevars)
    accesses = _accesses(instructions)
    names = set(code.co_names)
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            inner = usage_of(constant)
            read_globals += inner.read_globals
            assigned_globals |= inner.assigned_globals
            assigned_nonlocals |= inner.assigned_nonlocals
            accesses |= inner.accesses
            names |= inner.names
    return Usage(
        read_globals=tuple(dict.fromkeys(read_globals)),
        assigned_globals=frozenset(assigned_globals),
        assigned_nonlocals=frozenset(assigned_nonlocals),
        accesses=frozenset(accesses),
        names=frozenset(names),
    )


def _accesses(instructions: list[dis.Instruction]) -> set[Access]:
    accesses = set()
    subject = SOMETHING
    augmented_subjects: dict[str, str] = {}  # of each `x.name += ...`, by the name
    for index, (previous, instruction) in enumerate(pairwise(instructions)):
        if previous.opname == "CALL":  # In `type(self)`, the function is two instructions earlier.
            subject = SOME_CLASS if instructions[index - 2].argval == "type" else SOMETHING
        elif previous.opname != "COPY":
            subject = _subject(previous)
        if instruction.opname not in _ATTRIBUTE_OPERATIONS:
            continue

        name = instruction.argval
        if previous.opname == "COPY":
            augmented_subjects[name] = subject
        elif previous.opname == "SWAP":
            subject = augmented_subjects.get(name, SOMETHING)
        elif instruction.opname == "LOAD_SUPER_ATTR":
            subject = SOME_CLASS
        accesses.add(Access(subject, name, assigns=not instruction.opname.startswith("LOAD")))
    return accesses


def _subject(instruction: dis.Instruction) -> str:
    """Return the `Access.subject` for the value that an instruction leaves on the stack."""
    operation = instruction.opname
    name = instruction.argval
    is_local = "LOAD_FAST" in operation
    if is_local and isinstance(name, tuple):  # One instruction may handle two local variables.
        name = name[-1]
    if name == "self" and (is_local or operation == "LOAD_DEREF"):
        return SELF
    if name == "__class__" or (is_local and name == "cls"):
        return SOME_CLASS
    return name if operation in ("LOAD_GLOBAL", "LOAD_DEREF") else SOMETHING


def depths_of_changes(code: CodeType, name: str) -> Iterator[int]:
    """Yield, for each use of an attribute, how many levels of its value that use only reads.

    `self.table[i] = x` and `f(self.table)` may change the table itself, which is at depth 0. After
    `row = self.table[i]`, or in a loop over the table, only its items can change, at depth 1.
    """
    if name not in usage_of(code).names:
        return
    bytecode = Bytecode(code)
    instructions = list(bytecode.instructions.values())
    for index, instruction in enumerate(instructions):
        if instruction.opname == "LOAD_ATTR" and instruction.argval == name:
            yield _depth_read(bytecode, instructions[index + 1 :])
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from depths_of_changes(constant, name)


def _depth_read(bytecode: Bytecode, following: list[dis.Instruction]) -> int:
    """Return how many levels the `following` instructions only read of the value on the stack."""
    depth = 0
    height = 0  # of the stack above that value
    for instruction in following:
        operation = instruction.opname
        if height == 0 and operation in _LOOP_OPERATIONS:
            return depth + 1
        if height == 0 and operation == "LOAD_ATTR":
            return depth if instruction.argval in MUTATORS else depth + 1
        if instruction.jump_target is not None:
            break
        height += dis.stack_effect(instruction.opcode, instruction.arg)
        if height > 0 or operation in ("EXTENDED_ARG", "NOP"):
            continue
        if height == 0 and instruction.argrepr == "[]":
            depth += 1
            continue
        if operation in _TESTING_OPERATIONS:
            return sys.maxsize
        is_read = operation in _READING_OPERATIONS or (
            operation.startswith("CALL")
            and bytecode.callee(instruction.offset) in _READING_FUNCTIONS
        )
        return depth + 1 if is_read else depth
    return depth
