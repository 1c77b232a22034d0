"""Copies of the values that a program's variables have when its cells have just run.

By the time a variable is known to change, its first value is lost. So the cells run again in a
scratch namespace, and the values are pickled there. Wherever a value refers to a class, a function
or another variable of the scratch program, its copy refers to that of the program being judged.
"""

from __future__ import annotations

import logging
import random
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from types import FunctionType, ModuleType
from typing import Any

from labkit.cluster.memory.copies import Pickled
from labkit.cluster.memory.variables import ABSENT, Variable, Variables, is_cache
from labkit.engine.loading.cells import Piece, run_pieces
from labkit.engine.stdlib.isolation import standard_library
from labkit.engine.stdlib.quiet import quietly
from labkit.engine.stdlib.virtual_random import seeded_cells

# Python shares equal values of these types, so their identity says nothing about a variable.
_SCALARS = (type(None), bool, int, float, str, bytes)


class Scratch:
    """A further execution of a program's cells, with seeded random numbers.

    Args:
        cells: The compiled cells.
        namespace: The globals to begin with.
        live: The variables of the program that is being judged.
        seed: The seed of the random numbers. In a sandbox, it is the seed of the node's boot.

    Attributes:
        variables: The variables that the cells have defined.
        error: The exception that has ended the cells early, if any.
        has_drawn: Whether the cells have drawn random numbers.
    """

    def __init__(
        self, cells: Sequence[Piece], namespace: dict[str, Any], live: Variables, seed: int | str
    ):
        self.error: Exception | None = None
        with (
            quietly(),
            standard_library.applied(),
            _keeping_log_handlers(),
            _keeping_imported_objects(live),
            seeded_cells(seed) as has_drawn,
        ):
            try:
                run_pieces(cells, given_labels=(), namespace=namespace, failures=[])
            except Exception as error:  # A learner's cell need not run a second time.
                self.error = error
            self.has_drawn = has_drawn()
        self.variables = Variables(namespace)


def loggers() -> list[logging.Logger]:
    """Return all loggers of this process."""
    named_loggers = logging.root.manager.loggerDict.values()
    return [logging.root, *(each for each in named_loggers if isinstance(each, logging.Logger))]


@contextmanager
def _keeping_imported_objects(live: Variables) -> Iterator[None]:
    """Return a context that undoes assignments to the modules and classes that a program imports.

    They would otherwise lead the nodes to the scratch program's functions.
    """
    imported = [
        (value, dict(vars(value)))
        for value in live.first_objects.values()
        if isinstance(value, ModuleType)
        or (isinstance(value, type) and value.__module__ != live.module)
    ]
    try:
        yield
    finally:
        for owner, attributes in imported:
            present_attributes = vars(owner)
            for name, value in attributes.items():
                if present_attributes.get(name, ABSENT) is not value:
                    setattr(owner, name, value)


@contextmanager
def _keeping_log_handlers() -> Iterator[None]:
    """Return a context that undoes `addHandler`. Loggers outlive the cells that configure them."""
    handlers = {logger: list(logger.handlers) for logger in loggers()}
    enabled_loggers = [logger for logger in loggers() if not logger.disabled]
    try:
        yield
    finally:
        for logger in enabled_loggers:  # `dictConfig` disables the loggers that exist.
            logger.disabled = False
        for logger, earlier_handlers in handlers.items():
            for handler in set(logger.handlers).difference(earlier_handlers):
                handler.close()
            logger.handlers = earlier_handlers


class FirstValues:
    """The first values of some variables. Two that were one object are one in each copy too.

    Args:
        variables: The variables.
        scratch: Has their values, which this may use up.
        live: The variables of the program that gets the copies.

    Raises:
        Exception: A value cannot be copied.
    """

    def __init__(self, variables: Sequence[Variable], scratch: Scratch, live: Variables):
        if scratch.error is not None:
            raise scratch.error
        counterparts = _counterparts(scratch.variables, live, variables)

        def stays(value: Any) -> bool:
            is_definition = isinstance(value, type | FunctionType) or is_cache(value)
            is_imported = is_definition and value.__module__ != live.module
            return is_imported or id(value) in counterparts

        first_objects = scratch.variables.first_objects
        values = [first_objects.get(variable, ABSENT) for variable in variables]
        self._pickled = Pickled(values, stays)
        self._replacements = {
            id(value): counterparts.get(id(value), value) for value in self._pickled.references
        }

    def copy(self) -> list[Any]:
        """Return a new copy of each value."""
        values: list[Any] = self._pickled.copy(lambda value: self._replacements[id(value)])
        return values


def _counterparts(
    scratch: Variables, live: Variables, copied: Sequence[Variable]
) -> dict[int, Any]:
    """Map the ids of the scratch objects that are not copied to the objects that replace them."""
    module_generator = random._inst  # type: ignore[attr-defined]
    counterparts = {id(ABSENT): ABSENT, id(module_generator): module_generator}
    for variable in (scratch.first_objects.keys() & live.first_objects.keys()).difference(copied):
        if not isinstance(scratch.first_objects[variable], _SCALARS):
            counterparts[id(scratch.first_objects[variable])] = live.first_objects[variable]
    for owner in scratch.scopes.keys() & live.scopes.keys():
        holder = scratch.scopes[owner].holder
        live_holder = live.scopes[owner].holder
        counterparts[id(holder)] = live_holder
        if isinstance(holder, FunctionType):
            cell_ids = map(id, holder.__closure__ or ())
            counterparts.update(zip(cell_ids, live_holder.__closure__ or (), strict=False))
    return counterparts
