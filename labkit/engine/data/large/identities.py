"""Keeps `is` and `==` true for a large object that equals only itself.

Its snapshots are not kept, and rebuilding one twice would give two unequal objects. So all patches
that lead to one snapshot share an `Identity`, which knows the object that stands for that snapshot
for as long as anybody holds it.
"""

from __future__ import annotations

import weakref
from typing import Any

from labkit.engine.data.snapshots import compares_identity


class Identity:
    """Refers to a snapshot, and once that is gone, to what was rebuilt in its place."""

    __slots__ = ("holder",)

    def __init__(self, snapshot: Any):
        self.holder = weakref.ref(snapshot)

    def give_to(self, rebuilt: Any) -> None:
        """Let an object stand for the snapshot."""
        self.holder = weakref.ref(rebuilt)


# By the `id` of a snapshot that exists. A weak dict would call the program's `__hash__`.
_identities: dict[int, Identity] = {}


def identity_of(snapshot: Any) -> Identity | None:
    """Return None for an object that compares by value, or whose slots allow no weak reference."""
    kind = type(snapshot)
    if not (compares_identity(kind) and kind.__weakrefoffset__):
        return None
    if id(snapshot) not in _identities:
        _identities[id(snapshot)] = Identity(snapshot)
        weakref.finalize(snapshot, _identities.pop, id(snapshot), None)
    return _identities[id(snapshot)]
