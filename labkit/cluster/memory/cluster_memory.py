"""What the boots of one cluster get of the variables outside its nodes."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from contextvars import ContextVar
from functools import cached_property, partial
from typing import Any

from labkit.cluster.memory.class_bodies import ClassBodies, inherited_places
from labkit.cluster.memory.first_values import FirstValue, first_value_of
from labkit.cluster.memory.program import Place, Program, program_of
from labkit.cluster.memory.separation import Separation
from labkit.engine.runtime.observation import BootContext, StepObserver, process_factory
from labkit.engine.runtime.process import Process

_on_new_cluster: ContextVar[Callable[[Any], None] | None] = ContextVar("cluster", default=None)


@contextmanager
def on_new_cluster(callback: Callable[[Any], None]) -> Iterator[None]:
    """Return a context in which a `callback`, and no outer one, gets each cluster that is created.

    A program's factory or a task's check creates its clusters itself, so no argument can do this.
    """
    token = _on_new_cluster.set(callback)
    try:
        yield
    finally:
        _on_new_cluster.reset(token)


def announce(cluster: Any) -> None:
    """Pass a new cluster to the callback of `on_new_cluster`, if there is one."""
    if callback := _on_new_cluster.get():
        callback(cluster)


class ClusterMemory:
    """Creates the processes of one cluster, with their copies of variables.

    Args:
        classes: The classes of the nodes.
        boot_context: As for `Cluster`. With one, this makes no copies.

    Attributes:
        classes: The classes of the nodes whose variables this looks after.
        shared_names: Returns the attributes of class bodies that stay shared, for a rule to read.
        separation: Further variables of which each boot gets a copy.
        before_first_boot: Is called then, in place of remembering the variables' first values.
        on_copies: Gets each boot's copies of the class bodies.
    """

    def __init__(self, classes: tuple[type, ...], boot_context: BootContext | None = None):
        self.classes = () if boot_context else classes
        self.shared_names: Callable[[], Collection[str]] = set
        self.separation: Separation | None = None
        self.before_first_boot: Callable[[], object] | None = None
        self.on_copies: Callable[[ClassBodies], object] | None = None
        self._boot_context = boot_context
        self._has_booted = False

    @cached_property
    def program(self) -> Program:
        """The code of the nodes."""
        return program_of(self.classes)

    @cached_property
    def inherited(self) -> list[Place]:
        """The attributes of class bodies of which each boot gets a copy."""
        places = inherited_places(self.program)
        return [place for place in places if place.name not in self.shared_names()]

    def first_values(self) -> list[FirstValue]:
        """Return the first values of the variables that the nodes share, and can change."""
        copied = {(id(scope.holder), name) for scope, name in self.inherited}
        return [
            first_value_of(self.program, place)
            for place in self.program.changeable
            if (id(place.scope.holder), place.name) not in copied
        ]

    def process_factory(self, seed: str, observer: StepObserver | None) -> Callable[..., Process]:
        """Return what creates the process of a boot, given the arguments of `Process`."""
        if self._boot_context is not None:
            return process_factory(observer, self._boot_context(seed))
        if not self._has_booted:
            self._has_booted = True
            (self.before_first_boot or self.first_values)()

        context: AbstractContextManager[None] | None = None
        if self.separation is not None:
            context = self.separation.boot()
        if not self.inherited:
            return process_factory(observer, context)

        copies = ClassBodies(self.program, self.inherited)
        if self.on_copies is not None:
            self.on_copies(copies)
        if copies.needs_context:
            context = copies if context is None else _Both(context, copies)
        return partial(process_factory(observer, context), inherit=copies.inherit)


class _Both:
    """Enters two contexts, any number of times."""

    def __init__(self, *contexts: AbstractContextManager[None]):
        self._contexts = contexts
        self._stack = ExitStack()

    def __enter__(self) -> None:
        for context in self._contexts:
            self._stack.enter_context(context)

    def __exit__(self, *error: Any) -> None:
        self._stack.__exit__(*error)
