"""Simulated disks: the storage that survives a node's crash."""

from __future__ import annotations

import errno
import random
from collections.abc import Collection, Iterator, MutableMapping
from typing import TYPE_CHECKING, Any

from labkit.engine import values
from labkit.errors import LabkitError

if TYPE_CHECKING:
    from labkit.engine.process import Process

Write = tuple[Any, Any, bool]  # key, value, deleted


class Store:
    """The contents of a machine's disk: durable data and pending writes.

    It outlives the machine's processes.
    """

    full = False
    broken: tuple[Any, ...] = ()  # keys whose values can no longer be read

    def __init__(self) -> None:
        self.durable: dict[Any, Any] = {}
        self.pending: list[Write] = []
        # how many of the pending writes a crash leaves; None: chance decides
        self.survive: int | None = None

    def write(self, key: Any, value: Any, deleted: bool) -> None:
        self.pending.append((key, value, deleted))

    def boot(self) -> None:
        """The machine boots, and its node is about to read what is there."""

    def sync(self) -> dict[Any, Any]:
        """Make the pending writes durable.

        Returns what they changed, for the trace (None: deleted).
        """
        changed = {}
        for key, value, deleted in self.pending:
            changed[key] = None if deleted else value
            if deleted:
                self.durable.pop(key, None)
            else:
                self.durable[key] = value
        self.pending.clear()
        return changed

    def wipe(self) -> list[Any]:
        """Lose all contents. Returns the keys."""
        keys = list(self.durable)
        self.durable = {}
        self.broken = ()
        return keys

    def crash(self, rng: random.Random) -> dict[Any, Any]:
        """Keep a prefix of the pending writes and lose the rest.

        Returns what they changed, as `sync` does.
        """
        if self.pending:
            del self.pending[
                rng.randint(0, len(self.pending)) if self.survive is None else self.survive :
            ]
            return self.sync()
        return {}


class Disk(MutableMapping[Any, Any]):
    """A node's disk: a mapping of plain data that survives a crash.

    Values are copied on read and on write.

    Every write is durable at once, unless `autosync` is False. Then writes are durable when
    `sync()` returns, and a crash may lose any suffix of the writes since the last sync.

    A faulty disk (`Cluster.disk`) raises OSError: ENOSPC for a write when it is full, EIO for a
    read of corrupt data. A running node reads its own writes from memory, as from a page cache, so
    corruption shows only after a restart.
    """

    def __init__(self, process: Process, stored: dict[Any, Any]):
        self._process = process
        self._data = dict(stored)
        self._broken: set[Any] = set()
        self._prefix = ""  # of the keys, on the disk of a part
        self._corners: tuple[str, ...] = ()  # the prefixes of the parts' keys
        self.autosync = True

    def __getitem__(self, key: Any) -> Any:
        return values.copy(self._data[key])

    def __setitem__(self, key: Any, value: Any) -> None:
        if not self._process.traced:
            # as a trace would: so a log's entries are copied once, however often it is written
            values.plain(value)
        value = values.copy(value, f"disk[{key!r}]")
        self._write(key, value, False)
        self._data[key] = value

    def __delitem__(self, key: Any) -> None:
        if key not in self._data:
            raise KeyError(key)
        self._write(key, None, True)
        del self._data[key]

    def _write(self, key: Any, value: Any, deleted: bool) -> None:
        if self._corners and isinstance(key, str) and key.startswith(self._corners):
            raise LabkitError(f"disk[{key!r}] belongs to a part of this node: choose another key")
        if self._process.alive:
            stored_key = _with_prefix(key, self._prefix) if self._prefix else key
            self._process.world.store(self._process, stored_key, value, deleted)
            if self.autosync:
                self.sync()

    def sync(self) -> None:
        """Make all writes so far durable (fsync)."""
        if self._process.alive:
            self._process.world.sync(self._process)

    def __iter__(self) -> Iterator[Any]:
        return iter(self._data)

    def __len__(self) -> int:
        return len(self._data)

    def __repr__(self) -> str:
        return f"Disk({self._data!r})"


class CorruptDisk(Disk):
    """A disk some of whose values cannot be read: they fail their checksum until they are written
    anew.
    """

    def __init__(self, process: Process, stored: dict[Any, Any], broken: Collection[Any]):
        super().__init__(process, stored | dict.fromkeys(broken))
        self._broken = set(broken)

    def __getitem__(self, key: Any) -> Any:
        if key in self._broken:
            raise OSError(errno.EIO, f"disk[{key!r}] cannot be read: its checksum does not match")
        return super().__getitem__(key)

    def __contains__(self, key: Any) -> bool:
        return key in self._data

    def _write(self, key: Any, value: Any, deleted: bool) -> None:
        super()._write(key, value, deleted)
        self._broken.discard(key)


def open_disk(process: Process, stored: dict[Any, Any], broken: Collection[Any]) -> Disk:
    return CorruptDisk(process, stored, broken) if broken else Disk(process, stored)


def split_off_part(disk: Disk, name: str) -> Disk:
    """Return the disk of the part `name`, which takes over all keys with its prefix from `disk`."""
    prefix = f"{name}."
    stored = {}
    broken = []
    for key in list(disk._data):
        if _has_prefix(key, prefix):
            part_key = _without_prefix(key, prefix)
            stored[part_key] = disk._data.pop(key)
            if key in disk._broken:
                broken.append(part_key)
    disk._corners = (*disk._corners, prefix)

    part_disk = open_disk(disk._process, stored, broken)
    part_disk._prefix = disk._prefix + prefix
    return part_disk


def _with_prefix(key: Any, prefix: str) -> Any:
    """Return the key under which a part's `key` is stored: "log.vote", or ("log.", 7)."""
    return prefix + key if type(key) is str else (prefix, key)


def _has_prefix(key: Any, prefix: str) -> bool:
    if type(key) is str:
        return key.startswith(prefix)
    return type(key) is tuple and len(key) == 2 and str(key[0]).startswith(prefix)


def _without_prefix(key: Any, prefix: str) -> Any:
    if type(key) is str:
        return key[len(prefix) :]
    path, part_key = key
    if path == prefix:
        return part_key
    return path[len(prefix) :], part_key  # the key of a part inside this part
