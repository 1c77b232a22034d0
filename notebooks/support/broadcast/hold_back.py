"""The hold-back queue of the unit "Broadcast protocols"."""

from __future__ import annotations

from collections import Counter
from typing import Any


class HoldBackQueue:
    """Restores each author's order. A post has an `origin`, and a `number` that counts from 1."""

    def __init__(self) -> None:
        self._held: dict[tuple[str, int], Any] = {}
        self._released_counts: Counter[str] = Counter()

    def add(self, post: Any) -> list[Any]:
        """Take a `post`, and return those that no longer wait for an earlier one, in order."""
        self._held[post.origin, post.number] = post
        released: list[Any] = []
        while True:
            expected = (post.origin, self._released_counts[post.origin] + 1)
            if expected not in self._held:
                return released
            released.append(self._held.pop(expected))
            self._released_counts[post.origin] += 1
