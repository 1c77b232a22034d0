"""Copies the values that a node writes to its disk. Of a large one, it copies only what is new."""

from __future__ import annotations

from contextlib import suppress
from typing import Any

from labkit.engine.data.large.conversion import ToDisk
from labkit.engine.data.large.diffing import Differ
from labkit.engine.data.large.following import Follower
from labkit.engine.data.large.patch import applied, size_of
from labkit.engine.data.large.recording import MAX_CHANGED_SHARE
from labkit.engine.data.large.versions import with_outer_copies
from labkit.engine.data.values import known_prefix

# A key is considered when it has been rewritten this often, and again whenever that has doubled.
FIRST_TRY = 128
# A shorter value is copied whole as quickly.
MIN_SIZE = 128
_MIN_WORK = 32  # Even a value of that size is followed through a change of this many items.


class DiskCopies:
    """Follows the large values of one disk that are written again and again."""

    def __init__(self) -> None:
        self._write_counts: dict[Any, int] = {}
        # Each with the latest copy, but not with the very one that the trace gives to rules.
        self.followed: dict[Any, tuple[Follower, Any]] = {}

    def next_copy(self, key: Any, value: Any) -> Any:
        """For a key that is `followed`, return what `values.copy` would, or else None."""
        follower, stored = self.followed.pop(key)
        previous = follower.value
        with suppress(Exception):  # `values.copy` then says what is wrong, and where.
            follower.update(value, {})
            is_worthwhile = follower.work <= _MIN_WORK + follower.value_count() * MAX_CHANGED_SHARE
            if follower.has_plain_copies and is_worthwhile:
                differ = Differ(follower.known)
                patch = ToDisk(differ).convert(differ.patch(previous, follower.value), stored)
                stored = stored if patch is None else applied(stored, patch)
                self.followed[key] = (follower, stored)
                return with_outer_copies(stored)
        return None

    def forget(self, key: Any) -> None:
        """Let go of a key that has been deleted."""
        self.followed.pop(key, None)
        self._write_counts.pop(key, None)

    def note_rewrite(self, key: Any, value: Any, stored: Any) -> None:
        """Note that a key has been given a value again, which was copied whole to `stored`."""
        count = self._write_counts[key] = self._write_counts.get(key, 0) + 1
        if count < FIRST_TRY or count.bit_count() > 1 or size_of(stored, MIN_SIZE) <= MIN_SIZE:
            return
        # `values.copy` itself skips the old entries of a log of messages, and sooner.
        if type(value) is not list or len(known_prefix(value)) < len(value):
            follower = Follower(repr(key))
            with suppress(RecursionError):
                follower.update(value, {})
                self.followed[key] = (follower, with_outer_copies(stored))
