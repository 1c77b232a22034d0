"""`KnownState`: the attributes and the disk of one machine, through all its boots."""

from __future__ import annotations

from typing import Any

from labkit.engine.runtime.disk import stored_items, unreadable_keys
from labkit.engine.runtime.process import Process
from labkit.tracing.evaluation import DISK_TYPES
from labkit.tracing.places import Place
from labkit.tracing.scan import Scan


class KnownState:
    """What is known about the state of one machine, as it was after its last step.

    Attributes:
        process: The process that took that step.
        since: The first step that was observed, with no gap after it.
        disk: The place of the whole disk. A part's keys have its prefix, as in the trace.
        places: The place of each container in the state, by its `id`.
        losses: For each attribute that the last boot did not restore, the steps that a reader of
            it depends on: the crash, and those whose writes were lost.
        boot: The number of that boot, if it was observed.
    """

    def __init__(self, process: Process, since: int):
        self.process = process
        self.since = since
        self.disk = Place("self.disk", "disk", "mapping", creator=None)
        self.losses: dict[str, list[int]] = {}
        self.boot: int | None = None
        self._roots: dict[str, Place] = {}  # of the node and its parts, by path
        self.places: dict[int, Place] = {}
        self.scan(step=None)

    def disk_contents(self) -> dict[Any, Any]:
        """Return what the node and its parts would read from their disks now."""
        contents = stored_items(self.process.disk)
        for part in self.process.parts.values():
            contents |= stored_items(part.disk)
        return contents

    def unreadable_keys(self) -> set[Any]:
        """Return the keys of `disk_contents` whose values cannot be read."""
        disks = [self.process.disk, *(part.disk for part in self.process.parts.values())]
        return {key for disk in disks for key in unreadable_keys(disk)}

    def nodes(self) -> dict[str, Any]:
        """Return the node, under "", and its parts by path."""
        parts = {path: part.node for path, part in self.process.parts.items()}
        return {"": self.process.node, **parts}

    def item_count(self) -> int:
        """Return the number of keys and values in all containers that are followed."""
        return sum(len(place.flat or ()) for place in self.places.values())

    def place_of(self, value: Any) -> Place | None:
        """Return the place of a node, a disk or a container, unless this step has moved it."""
        if type(value) in DISK_TYPES:
            return self.disk
        place = self.places.get(id(value))
        if place is not None:
            return place if place.is_in_place else None
        # What was known before a boot says nothing about the new node.
        paths = [path for path, node in self.nodes().items() if node is value]
        return _new_root(paths[0]) if paths else None

    def scan(self, step: int | None) -> Scan:
        """Find the changes of memory and disk since the last scan, and attribute them to a step."""
        scan = Scan(step)
        for path, node in self.nodes().items():
            scan.visit(self._root(path, step), node)
        scan.visit(self.disk, self.disk_contents())
        self.places = scan.places
        return scan

    def scan_disk(self, step: int | None, contents: dict[Any, Any]) -> Scan:
        """Attribute to a step that the disk has other contents than the node last saw."""
        scan = Scan(step)
        scan.visit(self.disk, contents)
        return scan

    def scan_boot(self, boot: int, crash: int | None) -> Scan:
        """Scan after a boot. Its changes are those against the memory before the crash."""
        scan = self.scan(boot)
        self.boot = boot
        self.losses = {}
        for change in scan.changes:
            if crash is not None and change.attribute != "disk" and change.previous is not None:
                self.losses.setdefault(change.attribute, [crash]).append(change.previous)
        for root in self._roots.values():
            root.credit_all(boot)
        return scan

    def _root(self, path: str, step: int | None) -> Place:
        if path not in self._roots:
            root = _new_root(path)
            if step is not None:  # A new part starts empty, so that its attributes are changes.
                root.flat = []
            self._roots[path] = root
        return self._roots[path]


def _new_root(path: str) -> Place:
    return Place(f"self.{path}" if path else "self", path, "object", creator=None)
