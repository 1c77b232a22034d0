"""Which globals and attributes a function's code names, as its bytecode says."""

from __future__ import annotations

import dis
from functools import lru_cache
from itertools import pairwise
from types import CodeType
from typing import NamedTuple

# The `Access.subject` of an attribute of `self`, and of an expression that may well give a class.
SELF = "<self>"
SOME_CLASS = "<class>"

_ATTRIBUTE_OPERATIONS = ("LOAD_ATTR", "STORE_ATTR", "DELETE_ATTR", "LOAD_SUPER_ATTR")


class Access(NamedTuple):
    """A use of an attribute, such as `Store.data`.

    Attributes:
        subject: The name of the global or the closure's variable that has it, `SELF` or
            `SOME_CLASS`.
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
        accesses: The uses of attributes, except those of other local variables and expressions.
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
    subject = None
    augmented_subjects: dict[str, str | None] = {}  # of each `x.name += ...`, by the name
    for previous, instruction in pairwise(instructions):
        if previous.opname != "COPY":
            subject = _subject(previous)
        if instruction.opname not in _ATTRIBUTE_OPERATIONS:
            continue

        name = instruction.argval
        if previous.opname == "COPY":
            augmented_subjects[name] = subject
        elif previous.opname == "SWAP":
            subject = augmented_subjects.get(name)
        elif instruction.opname == "LOAD_SUPER_ATTR":
            subject = SOME_CLASS
        if subject is not None:
            accesses.add(Access(subject, name, assigns=not instruction.opname.startswith("LOAD")))
    return accesses


def _subject(instruction: dis.Instruction) -> str | None:
    """Return the `Access.subject` for the value that an instruction leaves on the stack."""
    operation = instruction.opname
    name = instruction.argval
    is_local = "LOAD_FAST" in operation
    if is_local and isinstance(name, tuple):  # One instruction may handle two local variables.
        name = name[-1]
    if name == "self" and (is_local or operation == "LOAD_DEREF"):
        return SELF
    if operation == "CALL" or name == "__class__" or (is_local and name == "cls"):
        return SOME_CLASS
    return name if operation in ("LOAD_GLOBAL", "LOAD_DEREF") else None
