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
from labkit.engine.network import Machine
from labkit.engine.parts import kind_for
from labkit.engine.process import Process
from labkit.message import Message, another, is_flat
from labkit.node import Node

Cells = tuple[tuple[str, str], ...]  # names and sources


@functools.lru_cache(maxsize=16)
def defined(cells: Cells) -> dict[str, Any]:
    """What the given cells of an exercise define, by name."""
    module = types.ModuleType("given")
    vars(module)["display"] = lambda *_, **__: None
    sys.modules["given"] = module  # where the declared types of messages are looked up
    try:
        for name, source in cells:
            exec(compile(source, name, "exec", dont_inherit=True), vars(module))
        for kind in vars(module).values():
            if isinstance(kind, type) and kind.__module__ == "given":
                if issubclass(kind, Message):
                    is_flat[kind]  # looks them up
                # as in the notebook: a test for learners says where its names are from
                kind.__module__ = "__main__"
    finally:
        del sys.modules["given"]
    return vars(module)


def programs(cells: Sequence[tuple[str, str]], names: Sequence[str]) -> dict[str, type[Node]]:
    """The classes of nodes among these names that the given cells define."""
    found = {name: defined(tuple(cells)).get(name) for name in names} if names else {}
    return {
        name: kind
        for name, kind in found.items()
        if isinstance(kind, type) and issubclass(kind, Node)
    }


class GivenProcess(Process):
    """One boot of a given node.

    Whatever a student's node sends it becomes a message of the course's own classes.
    """

    def __init__(
        self,
        cells: Sequence[tuple[str, str]],
        refuse: Callable[[str], Exception],
        cluster: Cluster,
        machine: Machine,
        seed: str,
    ):
        self._names = defined(tuple(cells))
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
                message = own(message, self._names)
            except msgspec.ValidationError as error:
                raise self._refuse(
                    f"{sender} sent {self.id} what no {type(message).__name__} can be: {error}"
                ) from None
        super().deliver(message, sender, call, reply)


def own(message: Any, names: dict[str, Any]) -> Any:
    """Convert a message to the class of the same name in `names`, if any.

    Raises `msgspec.ValidationError`.
    """
    kind = type(message)
    part, _, plain = kind.__name__.rpartition(".")
    ours: Any = names.get(plain)
    if not (isinstance(ours, type) and issubclass(ours, Message)):
        return message  # a message that only students know
    if part:
        ours = kind_for(ours, part)
    if ours is kind:
        return another(message)
    fields = msgspec.structs.asdict(message)
    if set(fields) == set(ours.__struct_fields__):
        made = ours(**fields)
        if is_flat[ours](made):
            return made
    return msgspec.convert(msgspec.to_builtins(fields, builtin_types=(bytes,)), ours)
