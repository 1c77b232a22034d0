"""What the boots of one cluster get of the variables outside its nodes."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from functools import cached_property, partial
from typing import Any

from labkit.cluster.memory.class_bodies import ClassBodies, inherited_places
from labkit.cluster.memory.program import Place, Program, program_of
from labkit.cluster.memory.separation import SeparateBoots
from labkit.cluster.memory.shared_variables import shared_variables
from labkit.engine.runtime.observation import StepObserver, process_factory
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


def _share_everything(seed: str) -> None:
    """Implement `BootContext`, for boots that get no copies."""


def _remember_variables(classes: tuple[type, ...]) -> None:
    shared_variables(program_of(classes))


class ClusterMemory:
    """Creates the processes of one cluster, with their copies of variables.

    Args:
        classes: The classes of the nodes.
        arguments: The cluster's arguments. A `boot_context` among them decides what is copied.

    Attributes:
        classes: The classes of the nodes, or none if a `boot_context` looks after their variables.
        separate_boots: Gives each boot a copy of some variables, in place of the class bodies.
        before_first_boot: Is called then. Unless a judge watches the variables, it remembers them.
    """

    def __init__(self, classes: tuple[type, ...], arguments: dict[str, Any]):
        self.classes = classes if arguments["boot_context"] in (None, _share_everything) else ()
        self.separate_boots: SeparateBoots | None = None
        self.before_first_boot: Callable[[], object] | None = None
        if self.classes and _on_new_cluster.get() is None:
            self.before_first_boot = partial(_remember_variables, self.classes)
        self._arguments = arguments

    @cached_property
    def program(self) -> Program:
        """The code of the nodes."""
        return program_of(self.classes)

    def share_class_bodies(self) -> None:
        """Make no copies of the class bodies, here or in a fork.

        A judge does this. Its rules may read a log in a class body, and would pass on an empty one.
        """
        self._arguments["boot_context"] = self._arguments["boot_context"] or _share_everything

    def process_factory(self, seed: str, observer: StepObserver | None) -> Callable[..., Process]:
        """Return what creates the process of a boot, given the arguments of `Process`."""
        if self.before_first_boot is not None:
            self.before_first_boot()
            self.before_first_boot = None

        if self.separate_boots is not None:
            swap = self.separate_boots.boot()
            return partial(process_factory(observer, swap), inherit=swap.nodes.append)
        if boot_context := self._arguments["boot_context"]:
            return process_factory(observer, boot_context(seed))
        if not self._inherited:
            return process_factory(observer)
        copies = ClassBodies(self.program, self._inherited)
        return partial(process_factory(observer, copies.context), inherit=copies.inherit)

    @cached_property
    def _inherited(self) -> list[Place]:
        return inherited_places(self.program)
