"""Views of a disk that store a program's data under other keys.

This module's source becomes part of an edited program, so it imports nothing from labkit.
"""

from collections.abc import Collection, Iterator, MutableMapping
from typing import Any


class DiskView(MutableMapping[Any, Any]):
    """A view that makes one write to the disk for each write that it gets.

    Args:
        real: The disk.
        kept: The keys that stay as they are.
    """

    def __init__(self, real: Any, kept: Collection[str]):
        self._real = real
        self._kept = kept

    def __len__(self) -> int:
        return sum(1 for _ in self)

    @property
    def autosync(self) -> bool:
        """Whether every write is durable at once."""
        return bool(self._real.autosync)

    @autosync.setter
    def autosync(self, value: bool) -> None:
        self._real.autosync = value

    def sync(self) -> None:
        """Make all writes so far durable."""
        self._real.sync()


class RenamedDiskKeys(DiskView):
    """Stores each value under another key of the same size."""

    def _other(self, key: Any) -> Any:
        """Return the disk's key for one of the program's, and the other way round."""
        if type(key) is tuple:
            return tuple(map(self._other, key))
        if type(key) is int:
            return ~key
        if type(key) is str and key.isascii():
            return key if key in self._kept or key.swapcase() in self._kept else key.swapcase()
        return key

    def __contains__(self, key: Any) -> bool:
        return self._other(key) in self._real

    def __getitem__(self, key: Any) -> Any:
        return self._real[self._other(key)]

    def __setitem__(self, key: Any, value: Any) -> None:
        self._real[self._other(key)] = value

    def __delitem__(self, key: Any) -> None:
        del self._real[self._other(key)]

    def __iter__(self) -> Iterator[Any]:
        return map(self._other, self._real)


class OneDiskKey(DiskView):
    """Stores all values in one dict."""

    KEY = "*"

    def _values(self) -> Any:
        return self._real.get(self.KEY, {})

    def __getitem__(self, key: Any) -> Any:
        if key in self._kept:
            return self._real[key]
        values = self._values()
        return values[key]

    def __setitem__(self, key: Any, value: Any) -> None:
        if key in self._kept:
            self._real[key] = value
        else:
            self._real[self.KEY] = {**self._values(), key: value}

    def __delitem__(self, key: Any) -> None:
        if key in self._kept:
            del self._real[key]
        else:
            values = self._values()
            del values[key]
            self._real[self.KEY] = values

    def __iter__(self) -> Iterator[Any]:
        return iter([*self._values(), *(key for key in self._real if key != self.KEY)])
