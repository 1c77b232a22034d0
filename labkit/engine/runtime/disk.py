"""Simulated disks: the storage that survives a node's crash."""

from __future__ import annotations

import errno
import random
from collections.abc import Collection, Iterator, MutableMapping
from contextlib import suppress
from sys import _getframe
from typing import TYPE_CHECKING, Any

from labkit.engine.data import values
from labkit.engine.data.definition import SCALARS
from labkit.engine.data.large.disk_copies import DiskCopies
from labkit.engine.runtime import lost_writes
from labkit.errors import LabkitError

if TYPE_CHECKING:
    from labkit.engine.runtime.process import Process

Write = tuple[Any, Any, bool]  # key, value, deleted


class Store:
    """The contents of a machine's disk, which outlive the machine's processes.

    Attributes:
        full: Whether writes fail for lack of space.
        broken: The keys whose values can no longer be read.
        durable: The data that survives a crash.
        pending: The writes since the last sync.
    """

    full = False
    broken: tuple[Any, ...] = ()

    def __init__(self) -> None:
        self.durable: dict[Any, Any] = {}
        self.pending: list[Write] = []

    def write(self, key: Any, value: Any, deleted: bool) -> None:
        """Add a pending write or deletion."""
        self.pending.append((key, value, deleted))

    def boot(self) -> None:
        """Prepare for a boot of the machine. A faulty store may corrupt its data here."""

    def sync(self) -> dict[Any, Any]:
        """Make the pending writes durable.

        Returns:
            The changes for the trace: the new value of each key, or None if it was deleted.
        """
        changes: dict[Any, Any] = {}
        for key, value, deleted in self.pending:
            if deleted:
                self.durable.pop(key, None)
                changes[key] = None
            else:
                self.durable[key] = value
                changes[key] = value
        self.pending.clear()
        return changes

    def wipe(self) -> list[Any]:
        """Erase all contents, and return the keys that were lost."""
        keys = list(self.durable)
        self.durable = {}
        self.broken = ()
        return keys

    def crash(self, rng: random.Random) -> dict[Any, Any]:
        """Keep a prefix of the pending writes and lose the rest. Return changes as `sync` does."""
        if not self.pending:
            return {}
        survivor_count = rng.randint(0, len(self.pending))
        del self.pending[survivor_count:]
        return self.sync()


class Disk(MutableMapping[Any, Any]):
    """A node's disk: a mapping that survives a crash.

    It stores whatever a message can carry. Values are copied on read and on write. A key is any
    such value that can be the key of a dict.

    A change made directly to such a copy, as in `self.disk["log"].append(entry)`, would be lost, so
    it raises LabkitError. Read the value into a variable, change it, and assign it again, or write
    `self.disk["log"] += [entry]`.

    A faulty disk (`Cluster.disk`) raises OSError: ENOSPC for a write when it is full, EIO for a
    read of corrupt data. A running node reads its own writes from memory, as from a page cache, so
    corruption shows only after a restart.

    Attributes:
        autosync: If True (the default), every write is durable at once. If False, writes are
            durable when `sync` returns, and a crash may lose any suffix of the writes since the
            last sync.

    Example:
        >>> from labkit import Cluster, Node
        >>> class Counter(Node):
        ...     def start(self):
        ...         self.disk["boots"] = self.disk.get("boots", 0) + 1
        >>> cluster = Cluster(Counter, size=1)
        >>> cluster.run(1.0)
        >>> cluster.restart("n1")
        >>> cluster.nodes["n1"].disk
        Disk({'boots': 2})
    """

    def __init__(self, process: Process, stored: dict[Any, Any]):
        self._process = process
        self._data = dict(stored)
        # Equal keys may differ, as 1 and an `IntEnum` do. The store always gets the first of them,
        # because the grader's referee cannot compare instances of the program's classes.
        self._first_keys = {key: key for key in stored}
        self._broken_keys: set[Any] = set()
        self._copies = DiskCopies()
        self._prefix = ""  # On the disk of a part, all keys are stored with this prefix.
        self._part_prefixes: tuple[str, ...] = ()  # Keys with these prefixes belong to parts.
        self.autosync = True

    # Each of the three reading methods shows `lost_writes` its own caller. They share no helper,
    # because a further call would slow down every read.

    def __getitem__(self, key: Any) -> Any:
        if self._broken_keys:
            self._check_readable(key)
        value = self._data[key]
        if type(value) not in SCALARS:
            value = values.copy(value, is_accepted=True)
            lost_writes.check(_getframe(1), key, value, self._data)
        return value

    def get(self, key: Any, default: Any = None) -> Any:
        """Return a copy of a key's value, or `default` if the disk lacks the key."""
        if self._broken_keys:
            self._check_readable(key)
        value = self._data.get(key, default)
        # None may be replaced, as in `(self.disk.get("log") or []).append(entry)`.
        if value is None or type(value) not in SCALARS:
            if key in self._data:
                value = values.copy(value, is_accepted=True)
            lost_writes.check(_getframe(1), key, value, self._data)
        return value

    def setdefault(self, key: Any, default: Any = None) -> Any:
        """Like `get`, but also write `default` if the disk lacks the key."""
        if key not in self._data:
            self[key] = value = default
        else:
            self._check_readable(key)
            value = values.copy(self._data[key], is_accepted=True)
        lost_writes.check(_getframe(1), key, value, self._data)
        return value

    def _check_readable(self, key: Any) -> None:
        if key in self._broken_keys:
            raise OSError(errno.EIO, f"disk[{key!r}] cannot be read: its checksum does not match")

    def __contains__(self, key: Any) -> bool:
        return key in self._data

    def __setitem__(self, key: Any, value: Any) -> None:
        if type(key) is not str:
            key = _copy_key(key)
        key = self._first_keys.setdefault(key, key)
        if type(value) not in SCALARS:
            value = self._copy(key, value)
        self._write(key, value, deleted=False)
        if self._process.alive:  # Otherwise the debugger would show a write that never happened.
            self._data[key] = value

    def _copy(self, key: Any, value: Any) -> Any:
        copies = self._copies
        if key in copies.followed and (stored := copies.next_copy(key, value)) is not None:
            return stored
        if not self._process.traced:
            # In a traced run, `values.plain` caches each message that it converts. Fill that cache
            # here too, or else every write of a log would copy all its entries again.
            values.plain(value)
        stored = values.copy(value, f"disk[{key!r}]")
        if key in self._data:
            copies.note_rewrite(key, value, stored)
        return stored

    def __delitem__(self, key: Any) -> None:
        if key not in self._data:
            raise KeyError(key)
        self._write(self._first_keys[key], None, deleted=True)
        del self._data[key]
        del self._first_keys[key]
        self._copies.forget(key)

    def _write(self, key: Any, value: Any, deleted: bool) -> None:
        if self._part_prefixes and isinstance(key, str) and key.startswith(self._part_prefixes):
            raise LabkitError(f"disk[{key!r}] belongs to a part of this node: choose another key")
        if self._process.alive:
            self._process.world.store(self._process, stored_key(self, key), value, deleted)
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
    """A disk on which some values fail their checksum until they are rewritten."""

    def __init__(self, process: Process, stored: dict[Any, Any], broken: Collection[Any]):
        super().__init__(process, stored | dict.fromkeys(broken))
        self._broken_keys = set(broken)

    def _write(self, key: Any, value: Any, deleted: bool) -> None:
        super()._write(key, value, deleted)
        self._broken_keys.discard(key)


def _copy_key(key: Any) -> Any:
    """Return a copy of a key. Raise LabkitError unless the key would find that copy again."""
    key_copy = values.copy(key, "the disk's key")
    with suppress(TypeError):
        if hash(key_copy) == hash(key) and key_copy == key:
            return key_copy
    raise LabkitError(
        f"{key!r} cannot be a key of the disk, because a key must be immutable and compare by "
        "value: use a string, a number, a tuple or a frozen dataclass"
    )


def open_disk(process: Process, stored: dict[Any, Any], broken: Collection[Any]) -> Disk:
    """Return the disk for a process that boots with this data and these unreadable keys."""
    return CorruptDisk(process, stored, broken) if broken else Disk(process, stored)


def split_off_part(disk: Disk, name: str) -> Disk:
    """Return the disk of the part `name`, which takes over all keys with its prefix from `disk`."""
    prefix = f"{name}."
    part_data = {}
    broken_keys = []
    for key in list(disk._data):
        if _has_prefix(key, prefix):
            part_key = _without_prefix(key, prefix)
            part_data[part_key] = disk._data.pop(key)
            del disk._first_keys[key]
            if key in disk._broken_keys:
                broken_keys.append(part_key)
    disk._part_prefixes = (*disk._part_prefixes, prefix)

    part_disk = open_disk(disk._process, part_data, broken_keys)
    part_disk._prefix = disk._prefix + prefix
    return part_disk


def stored_key(disk: Disk, key: Any) -> Any:
    """Return the key under which the machine stores a key of this disk."""
    return _with_prefix(key, disk._prefix) if disk._prefix else key


def stored_items(disk: Disk) -> dict[Any, Any]:
    """Return the values of a disk by `stored_key`. They are not copies, so do not change them."""
    if not disk._prefix:
        return disk._data.copy()
    return {stored_key(disk, key): value for key, value in disk._data.items()}


def unreadable_keys(disk: Disk) -> set[Any]:
    """Return the `stored_key` of each value that fails its checksum."""
    return {stored_key(disk, key) for key in disk._broken_keys}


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
