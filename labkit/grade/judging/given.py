"""Runs a lab's given nodes, such as the servers behind a balancer.

They are trusted, so they run in the referee.
"""

from __future__ import annotations

import functools
import sys
import types
from collections.abc import Callable, Sequence
from typing import Any

import msgspec

from labkit.cluster import Cluster
from labkit.engine.data import declarations
from labkit.engine.data.given_names import judged_name
from labkit.engine.data.part_messages import kind_for
from labkit.engine.data.sending import another, as_declared, is_flat
from labkit.engine.network.network import Machine
from labkit.engine.runtime.process import Process
from labkit.grade.sandboxing.processes import unreadable_data
from labkit.message import Message
from labkit.node import Node

Cells = tuple[tuple[str, str], ...]  # the name and the source of each cell


@functools.lru_cache(maxsize=16)
def given_namespace(cells: Cells) -> dict[str, Any]:
    """Run the given cells of an exercise, and return their namespace."""
    module = types.ModuleType("given")
    namespace = vars(module)
    namespace["display"] = lambda *_, **__: None
    sys.modules["given"] = module  # The annotations of messages are resolved in this module.
    try:
        for name, source in cells:
            exec(compile(source, name, "exec", dont_inherit=True), namespace)
        classes = [
            value
            for value in namespace.values()
            if isinstance(value, type) and value.__module__ == "given"
        ]
        for cls in classes:
            if issubclass(cls, Message):
                # These two resolve the annotations while the module is there, and are cached.
                is_flat[cls]
                declarations.field_converters(cls)
        for cls in classes:
            # Exported tests mention the module, and must read as they do in the notebook.
            cls.__module__ = "__main__"
    finally:
        del sys.modules["given"]
    return namespace


def programs(cells: Sequence[tuple[str, str]], names: Sequence[str]) -> dict[str, type[Node]]:
    """Return the node classes among `names` that the given cells define."""
    node_classes = {}
    for name in names:
        value = given_namespace(tuple(cells)).get(name)
        if isinstance(value, type) and issubclass(value, Node):
            node_classes[name] = value
    return node_classes


def convert_fields(request: Message, cells: Cells) -> None:
    """Give a new stand-in for a given message the values that sending the real one would give it.

    For example, the int 20 becomes 20.0 in a field of type `float`.
    """
    given_class = given_namespace(cells).get(type(request).__name__)
    if not (isinstance(given_class, type) and issubclass(given_class, Message)):
        return
    for name, convert in declarations.field_converters(given_class).items():
        if name in request.__struct_fields__:
            value = convert(getattr(request, name))
            msgspec.structs.force_setattr(request, name, value)


class GivenProcess(Process):
    """One boot of a given node.

    It runs outside the sandbox, so every incoming message is validated and converted to the
    course's own class. `refuse` makes the exception for a message that does not fit.
    """

    def __init__(
        self,
        cells: Sequence[tuple[str, str]],
        refuse: Callable[[str], Exception],
        cluster: Cluster,
        machine: Machine,
        seed: str,
    ):
        self._namespace = given_namespace(tuple(cells))
        self._refuse = refuse
        super().__init__(
            cluster.programs[machine.id],
            machine.id,
            machine.peers,
            loop=cluster.loop,
            world=cluster.network,
            seed=seed,
            boot=machine.boots,
            clock=machine.clock,
            stored=machine.store.durable,
            traced=cluster.network.traced,
            broken=machine.store.broken,
            identity=machine.identity,
        )

    def deliver(
        self, message: Any, sender: str | None, call: int | None = None, reply: int | None = None
    ) -> None:
        if sender is not None:
            try:
                message = _as_given_class(message, self._namespace)
            except msgspec.ValidationError as error:
                reason = f"its {type(message).__name__} for {self.id}: {error}"
                raise self._refuse(unreadable_data(sender, reason)) from None
        super().deliver(message, sender, call, reply)


def _as_given_class(message: Any, namespace: dict[str, Any]) -> Any:
    """Convert a message to the class of the same name in `namespace`, if there is one.

    Raises:
        msgspec.ValidationError: The message's fields do not fit that class.
    """
    part, _, class_name = judged_name(type(message)).rpartition(".")
    given_class: Any = namespace.get(class_name)
    if not (isinstance(given_class, type) and issubclass(given_class, Message)):
        return another(message)  # The student added this message. The trace keeps the original.
    if part:
        given_class = kind_for(given_class, part)
    return as_declared(given_class, msgspec.structs.asdict(message))
