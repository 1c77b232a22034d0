"""A node's disk in a directory.

Synced data survives `kill -9`, and a power failure if the hardware honours fsync.

The directory holds one log. Each `sync()` appends one record with all writes since the last one,
and returns when the operating system says that it is on the disk; so the writes of one sync become
durable together or not at all. A record is a mark, its length, a CRC-32, and the body. When a node
boots, the log is read from the start:

- An incomplete record at the end of the log comes from a crash during a sync. It was never
  acknowledged, and is truncated.
- An invalid record that is followed by valid ones is corruption. The log is refused, since it has
  lost durable data.

When the log has grown to several times the size of the state, it is compacted: a new log with only
the current state is written, synced, and renamed over the old one. Then the directory is synced,
because otherwise the rename may be lost (Pillai et al., "All File Systems Are Not Created Equal",
OSDI 2014). A failed sync is never retried, because the system may have dropped the pages that it
could not write (Rebello et al., "Can Applications Recover from fsync Failures?", USENIX ATC 2020).
"""

from __future__ import annotations

import functools
import os
import random
import struct
import zlib
from pathlib import Path
from typing import Any

import msgspec

from labkit.engine.runtime.disk import Store
from labkit.errors import LabkitError
from labkit.transport.storage_codec import declared_class, pack, unpack

try:
    import fcntl
except ImportError:  # not a POSIX system
    fcntl = None  # type: ignore[assignment]

FORMAT = "labkit-disk"
VERSION = 2
# A log is compacted when it is larger than this many bytes, and this many times as large as after
# the last compaction. So the cost of compacting stays proportional to what was written.
COMPACT_AT = 1 << 20
COMPACT_RATIO = 4

_MARK = b"\xc1lab"  # 0xc1 is never used in MessagePack
_HEADER = struct.Struct(">4sII")  # mark, length, CRC-32


class FileStore(Store):
    """The disk of one node in a directory, which is locked against a second process.

    Args:
        directory: The directory. It is created if necessary.
        id: The node.

    Raises:
        LabkitError: The directory is in use, belongs to another node, or is damaged.
    """

    def __init__(self, directory: str | Path, id: str):
        super().__init__()
        if fcntl is None:
            raise LabkitError("a file-backed disk needs a POSIX system (Linux or macOS)")
        self._directory = Path(directory)
        self._id = id
        self._directory.mkdir(parents=True, exist_ok=True)
        self._lock_fd = self._take_lock()
        self._broken_reason = ""  # the reason why writes are refused, or "" while the disk works
        self._log_fd = -1  # the log's file descriptor
        self._log_size = 0  # the size of the log, in bytes
        self._compacted_size = 0  # the size of the log after the last compaction or recovery
        self._find_class = functools.cache(declared_class)
        try:
            path = self._directory / "log"
            (self._directory / "log.new").unlink(missing_ok=True)
            if path.exists():
                self._recover(path)
            else:
                self._compact()
                _sync_directory(self._directory.absolute().parent)
        except BaseException:
            self.close()
            raise

    # --- The interface of a store

    def sync(self) -> dict[Any, Any]:
        """Append the pending writes to the log, and then apply them to the state in memory.

        Raises LabkitError if the file cannot be written.
        """
        if not self.pending:
            return {}
        self._append(_encode_record([self._pack_write(*write) for write in self.pending]))
        changed = super().sync()
        if self._log_size > COMPACT_AT and self._log_size > COMPACT_RATIO * self._compacted_size:
            self._compact()
        return changed

    def _pack_write(self, key: Any, value: Any, deleted: bool) -> list[Any]:
        """Return a write in the log's format: `[key, value, deleted]`.

        A replicated log is a list that changes at its end, and writing all of it each time would be
        slow. So for a list, `value` is only the new end, and a fourth element says how many items
        of the old list precede it.
        """
        prefix_length = self._count_unchanged_items(key, value)
        if prefix_length:
            return [pack(key), pack(value[prefix_length:]), deleted, prefix_length]
        return [pack(key), pack(value), deleted]

    def _count_unchanged_items(self, key: Any, value: Any) -> int:
        """Return how many leading items a list shares with the durable list under the same key."""
        old_value = self.durable.get(key)
        if type(old_value) is not list or type(value) is not list:
            return 0
        if sum(key == other_key for other_key, _, _ in self.pending) > 1:
            return 0  # the key is written several times in this record
        prefix_length = 0
        for old_item, item in zip(old_value, value, strict=False):
            if old_item is not item:
                break
            prefix_length += 1
        return prefix_length

    def crash(self, rng: random.Random) -> dict[Any, Any]:
        """Lose the writes that were not synced."""
        self.pending.clear()
        return {}

    def close(self) -> None:
        """Unlock the directory. Nothing more can be written."""
        for descriptor in (self._log_fd, self._lock_fd):
            if descriptor >= 0:
                os.close(descriptor)
        self._log_fd = self._lock_fd = -1
        self._broken_reason = self._broken_reason or "it was closed"

    # --- The file

    def _append(self, record: bytes) -> None:
        if self._broken_reason:
            raise LabkitError(f"the disk of {self._id} cannot be used: {self._broken_reason}")
        try:
            _write(self._log_fd, record)
            _sync(self._log_fd)
        except OSError as error:
            self._broken_reason = (
                f"{error.strerror} during a write; restart the node to recover its contents"
            )
            raise LabkitError(f"the disk of {self._id} failed: {self._broken_reason}") from None
        self._log_size += len(record)

    def _compact(self) -> None:
        """Replace the log by one that holds only the current state."""
        new_log = self._directory / "log.new"
        state = [[pack(key), pack(value), False] for key, value in self.durable.items()]
        data = _encode_record(
            {"format": FORMAT, "version": VERSION, "id": self._id}
        ) + _encode_record(state)
        file = os.open(
            new_log, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_APPEND | os.O_CLOEXEC, 0o600
        )
        try:
            _write(file, data)
            _sync(file)
            os.replace(new_log, self._directory / "log")
            _sync_directory(self._directory)
        except BaseException as error:
            os.close(file)
            self._broken_reason = (
                self._broken_reason or f"{error} while its log was being rewritten"
            )
            raise
        if self._log_fd >= 0:
            os.close(self._log_fd)
        self._log_fd = file
        self._log_size = len(data)
        self._compacted_size = len(data)

    def _recover(self, path: Path) -> None:
        data = path.read_bytes()
        records, end = _decode_records(data)
        if end < len(data) and _has_intact_record_after(data, end + 1):
            raise LabkitError(
                f"{path} is corrupt at byte {end:,}, and later records follow. A crash cannot "
                "cause this: the disk is faulty or the file was modified. Restore it from a "
                "backup, or start with an empty directory"
            )
        if not records or not isinstance(records[0], dict) or records[0].get("format") != FORMAT:
            raise LabkitError(f"{path} is not the disk of a labkit node; use an empty directory")
        header = records[0]
        if header["version"] != VERSION:
            raise LabkitError(
                f"{path} has version {header['version']}; this labkit reads version {VERSION}"
            )
        if header["id"] != self._id:
            raise LabkitError(
                f"{path} is the disk of {header['id']}, not of {self._id}: give each node its own "
                "directory"
            )
        for writes in records[1:]:
            self.pending = [self._unpack_write(*write) for write in writes]
            super().sync()
        self._log_fd = os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CLOEXEC)
        if end < len(data):
            os.ftruncate(self._log_fd, end)
        _sync(self._log_fd)  # the records that were read may so far be only in the system's cache
        self._log_size = end
        self._compacted_size = end

    def _unpack_write(
        self, key: Any, value: Any, deleted: bool, prefix_length: int = 0
    ) -> tuple[Any, Any, bool]:
        """Reverse `_pack_write`."""
        key = unpack(key, self._find_class)
        value = unpack(value, self._find_class)
        if prefix_length:
            value = self.durable[key][:prefix_length] + value
        return key, value, deleted

    def _take_lock(self) -> int:
        lock = os.open(self._directory / "lock", os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError:
            holder_pid = os.pread(lock, 20, 0).decode(errors="replace").strip()
            os.close(lock)
            raise LabkitError(
                f"{self._directory} is in use by another process ({holder_pid or 'unknown'}): stop "
                "that one first, or give this node its own directory"
            ) from None
        os.ftruncate(lock, 0)
        os.pwrite(lock, f"{os.getpid()}\n".encode(), 0)
        return lock


def _encode_record(value: Any) -> bytes:
    body = msgspec.msgpack.encode(value)
    return _HEADER.pack(_MARK, len(body), _checksum(len(body), body)) + body


def _decode_records(data: bytes) -> tuple[list[Any], int]:
    """Return the intact records at the start of a log, and the offset at which they end."""
    records = []
    start = 0
    while (end := _end_of_record(data, start)) is not None:
        records.append(msgspec.msgpack.decode(data[start + _HEADER.size : end]))
        start = end
    return records, start


def _end_of_record(data: bytes, start: int) -> int | None:
    """Return the offset at which the record at `start` ends, or None if it is not intact."""
    if len(data) - start < _HEADER.size:
        return None
    mark, length, crc = _HEADER.unpack_from(data, start)
    end: int = start + _HEADER.size + length
    if mark != _MARK or end > len(data):
        return None
    body = memoryview(data)[start + _HEADER.size : end]
    return end if _checksum(length, body) == crc else None


def _checksum(length: int, body: bytes | memoryview) -> int:
    """Return the CRC-32 of a record's mark, length and body.

    With the body alone, zeros that a crash has left after a mark would be a valid empty record.
    """
    return zlib.crc32(body, zlib.crc32(length.to_bytes(4), zlib.crc32(_MARK)))


def _has_intact_record_after(data: bytes, start: int) -> bool:
    """Whether an intact record begins anywhere from the offset `start` on."""
    while (start := data.find(_MARK, start)) >= 0:
        if _end_of_record(data, start) is not None:
            return True
        start += 1
    return False


def _write(file: int, data: bytes) -> None:
    view = memoryview(data)
    while view:
        view = view[os.write(file, view) :]


def _sync(file: int) -> None:
    if hasattr(fcntl, "F_FULLFSYNC"):  # on macOS, fsync only reaches the drive's own cache
        fcntl.fcntl(file, fcntl.F_FULLFSYNC)
    else:
        os.fdatasync(file)


def _sync_directory(directory: Path) -> None:
    descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
