"""Follows the expressions of a running line through the node's state, to find what it reads."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from itertools import islice
from typing import Any

from labkit.engine.disk import Disk, stored_key
from labkit.node import Node
from labkit.tracing.accesses import Access, Hop
from labkit.tracing.contents import MISSING, item_of, size_of
from labkit.tracing.keys import evaluate_key
from labkit.tracing.memory import Memory
from labkit.tracing.places import Place
from labkit.tracing.recording import Read, RecordedStep
from labkit.tracing.texts import text_of

# A step that reads a whole collection depends on the writer of each item, but less closely than on
# the last of them. Only the latest writers count, or a long log would give each step thousands.
ITEM_DISTANCE = 3
MAX_ITEM_WRITERS = 30

_WHOLE = object()  # in place of a key, for a read of a whole container


class Reads:
    """Collects the reads of one step, and adds their writers to its `needs`.

    What the step has written itself is not a read. An expression counts as soon as its line begins,
    even if `and` or `or` then skips it.

    Attributes:
        found: The reads so far, by place and key.
    """

    def __init__(self, step: RecordedStep, memory: Memory):
        self._step = step
        self._memory = memory
        self.found: dict[tuple[Place, Any], Read] = {}

    def follow(self, access: Access, variables: Mapping[str, Any]) -> None:
        """Record what an expression reads, given the local variables of its function."""
        container: Any = variables.get(access.variable)
        hops = access.hops
        if hops and hops[0].key == "disk" and _has_plain_disk(container):
            container = container.disk
            hops = hops[1:]
        if issubclass(type(container), Disk):
            place: Place | None = self._memory.disk
            keys = _keys_on_disk(container, hops, variables)
            container = self._memory.disk_contents()
        else:
            place = self._memory.place_of(container)
            keys = (_key_of(hop, variables) for hop in hops)
        if place is not None:
            self._follow_hops(place, container, zip(hops, keys, strict=True), access)

    def _follow_hops(
        self, place: Place, container: Any, path: Iterable[tuple[Hop, Any]], access: Access
    ) -> None:
        for hop, key in path:
            if isinstance(hop.key, str) != (place.shape == "object"):
                return  # The program's own `__getitem__` runs, or a built-in has an attribute.
            if not _selects_one_item(hop, key, place):
                self._read_whole(place, container)
                return
            if place.shape == "sequence" and key < 0:
                self._need(place.last_writer, place.attribute)
                key += size_of(container)

            value = item_of(container, key)
            if value is not place.items.get(key, MISSING):
                return  # This step has written it.
            child = place.children.get(key)
            if child is None and issubclass(type(value), Node):  # a part, or the node around one
                child = self._memory.place_of(value)
            if child is None or hop.is_membership:
                self._read_item(place, key, value)
                return
            place = child
            container = value
        self._read_container(place, container, access)

    def _read_container(self, place: Place, container: Any, access: Access) -> None:
        # The lines of an object's own method show what that reads.
        if access.use == "nothing" or (place.shape == "object" and access.is_method_call):
            return
        if not issubclass(type(container), Node):
            self._read_whole(place, container, is_size_only=access.use == "size")

    def _read_item(self, place: Place, key: Any, value: Any) -> None:
        is_method_or_property = place.shape == "object" and value is MISSING
        if is_method_or_property or (place, key) in self.found:
            return
        writer = place.writer_of(key)
        self.found[place, key] = Read(
            name=place.name_of(key), value=place.item_text(value) or "(missing)", writer=writer
        )
        self._need(writer, place.attribute_of(key))
        self._need(place.shifter, place.attribute)

    def _read_whole(self, place: Place, container: Any, is_size_only: bool = False) -> None:
        if (place, _WHOLE) not in self.found:
            read = Read(name=place.name, value=text_of(container), writer=place.last_writer)
            self.found[place, _WHOLE] = read
            self._need(place.last_writer, place.attribute)
        if not is_size_only:
            for writer in islice(reversed(place.writers.values()), MAX_ITEM_WRITERS):
                self._step.need(writer, ITEM_DISTANCE)
            self._step.need(place.creator, ITEM_DISTANCE)

    def _need(self, writer: int | None, attribute: str) -> None:
        if writer is None:
            return
        self._step.need(writer)
        if writer == self._memory.boot:
            for step in self._memory.losses.get(attribute, ()):
                self._step.need(step)


def _has_plain_disk(value: Any) -> bool:
    kind = type(value)
    return issubclass(kind, Node) and kind.disk is Node.disk


def _key_of(hop: Hop, variables: Mapping[str, Any]) -> Any:
    if isinstance(hop.key, str):
        return hop.key
    return evaluate_key(hop.key, variables)


def _keys_on_disk(disk: Disk, hops: Sequence[Hop], variables: Mapping[str, Any]) -> Iterable[Any]:
    keys = [_key_of(hop, variables) for hop in hops]
    if keys and keys[0] is not MISSING:
        keys[0] = stored_key(disk, keys[0])
    return keys


def _selects_one_item(hop: Hop, key: Any, place: Place) -> bool:
    if key is MISSING or place.flat is None:
        return False
    return place.shape != "sequence" or (type(key) is int and not hop.is_membership)
