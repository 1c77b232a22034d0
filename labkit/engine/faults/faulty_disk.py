"""Disks that are slow, full or faulty.

The faults follow studies of real storage (Pillai et al., "All File Systems Are Not Created Equal",
OSDI 2014; Bairavasundaram et al., "An Analysis of Data Corruption in the Storage Stack", FAST
2008). Each kind of fault on each disk has its own random stream.
"""

from __future__ import annotations

import errno
import random
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from labkit.engine.data.kinds import DISK_SETTINGS, FAULTS, EventKind
from labkit.engine.data.values import is_number
from labkit.engine.network import latency
from labkit.engine.network.corruption import alter, mix
from labkit.engine.runtime.disk import Store, Write
from labkit.errors import LabkitError

if TYPE_CHECKING:
    from labkit.engine.network.network import Machine, Network

# The policies for which unsynced writes survive a crash.
SURVIVAL_POLICIES = ("prefix", "subset", "none")


def check_settings(settings: dict[str, Any]) -> None:
    """Raise LabkitError if a disk setting is unknown or out of range."""
    for name, value in settings.items():
        if name not in DISK_SETTINGS:
            raise LabkitError(f"a disk has no setting {name!r}; it has {', '.join(DISK_SETTINGS)}")
        if name == "latency":
            if value is not None:
                latency.check(value)
        elif name in ("full", "checksum"):
            if not isinstance(value, bool):
                raise LabkitError(f"{name}={value!r}: pass True or False")
        elif name == "survive":
            if value not in SURVIVAL_POLICIES:
                raise LabkitError(
                    f"survive={value!r}: pass one of {', '.join(map(repr, SURVIVAL_POLICIES))}"
                )
        elif not (is_number(value) and 0 <= value <= 1):
            raise LabkitError(f"{name}={value!r}: pass a probability between 0 and 1")


class FaultyStore(Store):
    """A slow or faulty store, which takes over the contents of the machine's healthy one.

    It records its changes in the trace itself, so `sync` and `crash` return an empty dict. A
    running node's reads are unaffected: corruption shows after a restart.
    """

    def __init__(self, network: Network, machine: Machine):
        super().__init__()
        self._network = network
        self._machine = machine
        self.durable = machine.store.durable
        self.pending = machine.store.pending
        self._settings = FAULTS["disk"].healthy
        self._streams: dict[str, random.Random] = {}
        self._sample_latency: Callable[[], float] | None = None
        self._syncs_in_progress: list[list[Write]] = []  # the writes of each unfinished sync

    def set(self, settings: dict[str, Any]) -> None:
        """Change the given settings, and keep the others."""
        self._settings |= settings
        self.full = self._settings["full"]
        if "latency" not in settings:
            return
        if settings["latency"] is None:
            self._sample_latency = None
        else:
            self._sample_latency = latency.sampler(settings["latency"], self._stream("latency"))

    def _stream(self, fault: str) -> random.Random:
        if fault not in self._streams:
            self._streams[fault] = self._network.stream(f"disk/{self._machine.id}/{fault}")
        return self._streams[fault]

    def _fault_occurs(self, fault: str) -> bool:
        """Decide at random whether a fault occurs, with the probability of its setting."""
        probability = self._settings[fault]
        return probability > 0 and self._stream(fault).random() < probability

    # --- writing

    def write(self, key: Any, value: Any, deleted: bool) -> None:
        if self.full and not deleted:
            raise disk_full()
        super().write(key, value, deleted)

    def sync(self) -> dict[Any, Any]:
        """Make the pending writes durable. A slow disk blocks its node until that is done."""
        if not self.pending:
            return {}
        writes = self.pending.copy()
        self.pending.clear()
        if self._sample_latency is None:
            self._commit(writes)
        else:
            self._syncs_in_progress.append(writes)
            done_at = self._network.gate(self._machine).block(self._sample_latency())
            self._network.loop.push(done_at, self._finish_sync, writes)
        return {}

    def _finish_sync(self, writes: list[Write]) -> None:
        """Complete a slow sync, unless a crash has interrupted it."""
        other_batches = [batch for batch in self._syncs_in_progress if batch is not writes]
        if len(other_batches) < len(self._syncs_in_progress):
            self._syncs_in_progress = other_batches
            self._commit(writes)

    def _commit(self, writes: list[Write]) -> None:
        """Report all writes as durable, although some may be lost or misdirected."""
        reported_changes = {key: None if deleted else value for key, value, deleted in writes}
        self._record("disk", self._network.disk_data(self._machine.id, reported_changes))
        for key, value, deleted in writes:
            if self._fault_occurs("lost"):
                self._record_damage("lost", key)
            elif not deleted and self._fault_occurs("misdirect"):
                self._misdirect(key, value)
            else:
                self._apply_write(key, value, deleted)

    def _apply_write(self, key: Any, value: Any, deleted: bool) -> None:
        self.broken = tuple(other for other in self.broken if other != key)
        if deleted:
            self.durable.pop(key, None)
        else:
            self.durable[key] = value

    # --- damage

    def crash(self, rng: random.Random) -> dict[Any, Any]:
        """Keep some of the writes that are not durable yet. The first lost one may be torn."""
        writes = [write for batch in self._syncs_in_progress for write in batch] + self.pending
        self._syncs_in_progress = []
        self.pending.clear()
        if not writes:
            return {}

        survives = self._choose_survivors(len(writes), rng)
        torn_index = None
        if not all(survives) and self._fault_occurs("torn"):
            torn_index = survives.index(False)

        for index, (key, value, deleted) in enumerate(writes):
            if survives[index]:
                self._apply_write(key, value, deleted)
            elif index == torn_index and not deleted:
                self._tear(key, value)
        return {}

    def _choose_survivors(self, write_count: int, rng: random.Random) -> list[bool]:
        """Return for each of `write_count` unsynced writes whether it survives a crash."""
        policy = self._settings["survive"]
        if policy == "subset":
            return [rng.random() < 0.5 for _ in range(write_count)]
        prefix_length = rng.randint(0, write_count) if policy == "prefix" else 0
        return [index < prefix_length for index in range(write_count)]

    def boot(self) -> None:
        for key, value in list(self.durable.items()):
            if self._fault_occurs("rot"):
                self._corrupt("rotten", key, alter(value, self._stream("rot")))

    def _misdirect(self, key: Any, value: Any) -> None:
        """Write a value over that of a random other key, if the disk has another key."""
        other_keys = [other for other in self.durable if other != key]
        if other_keys:
            victim_key = self._stream("misdirect").choice(other_keys)
            self._record_damage("lost", key)
            self._corrupt("misdirected", victim_key, value)

    def _tear(self, key: Any, value: Any) -> None:
        """Leave a write half done."""
        if self._settings["checksum"]:
            self._corrupt("torn", key, None)
        elif key in self.durable:
            torn_value = mix(self.durable[key], value, self._stream("torn"))
            if torn_value is not None:
                self._corrupt("torn", key, torn_value)

    def _corrupt(self, damage_kind: str, key: Any, wrong_value: Any) -> None:
        """Store a wrong value. With checksums, the key becomes unreadable instead."""
        if self._settings["checksum"]:
            self.durable.pop(key, None)
            other_keys = [other for other in self.broken if other != key]
            self.broken = (*other_keys, key)
        else:
            self.durable[key] = wrong_value
        self._record_damage(damage_kind, key)

    def _record_damage(self, damage_kind: str, key: Any) -> None:
        contents = "unreadable" if key in self.broken else self.durable.get(key)
        data = self._network.disk_data(self._machine.id, {key: contents})
        self._record("damage", {"how": damage_kind, "disk": data})

    def _record(self, kind: EventKind, data: Any) -> None:
        self._network.record((self._network.now, kind, self._machine.id, None, None, None, data))


def disk_full() -> OSError:
    """Return the error that a write to a full disk raises."""
    return OSError(errno.ENOSPC, "the disk is full")
