"""The versions of a large value. Each is kept as a patch, and is rebuilt when it is read."""

from __future__ import annotations

from bisect import bisect_right
from collections import deque
from operator import itemgetter
from typing import Any

from labkit.engine.data.definition import COLLECTIONS
from labkit.engine.data.large.diffing import SMALL_SIZE
from labkit.engine.data.large.patch import (
    Draft,
    ObjectPatch,
    Patch,
    applied,
    patchable_layout,
    shallow_copy,
)
from labkit.engine.data.snapshots import attributes_of

# A version is also kept whole, as a *keyframe*, once that takes no more than this many values for
# each patch since the last keyframe. So memory grows with the number of patches, and rebuilding
# a version takes a number of patches in proportion to its size.
_KEYFRAME_VALUES_PER_PATCH = 8
# Readers get the same object for any of this many versions, such as a step's `before` and `after`.
_MAX_LENT_VALUES = 3
_MAX_REBUILT = 12  # enough to halve the distance between the keyframes of 30,000 items
_MUTABLE_COLLECTIONS = (list, dict, set, deque)


class Series:
    """The versions of one value in one form, from a whole one on.

    Attributes:
        patches: What leads to each version. The first one is the whole value, which the trace
            records as it is, and which therefore has no `Version`.
    """

    def __init__(self, value: Any):
        value = with_outer_copies(value)
        self.patches = [Patch(value=value)]
        self._keyframes = [(0, value)]  # each with its index
        self._draft: tuple[int, Draft] | None = None  # It goes on from the last keyframe.
        self._rebuilt = [(0, value)]  # the versions from which reading goes on, in order
        self._lent_values: dict[int, Any] = {}
        # Another series, and the last version at which this one was found equal to it.
        self._equality: tuple[object, int, int] | None = None
        self._token = object()

    @property
    def latest(self) -> Any:
        """The newest version. It is valid only until the next is added, and must not be changed.

        Raises:
            BadPatch: A patch does not fit.
        """
        return self._draft_up_to(len(self.patches) - 1).value

    def add(self, patch: Patch) -> Version:
        """Add the next version."""
        self.patches.append(patch)
        return Version(self, len(self.patches) - 1)

    def _draft_up_to(self, index: int) -> Draft:
        """Apply patches to the draft, and keep some of its versions as keyframes."""
        first, keyframe = self._keyframes[-1]
        drafted, draft = self._draft or (first, Draft(keyframe))
        self._draft = None  # An interrupt must not leave half of a patch applied.
        while drafted < index:
            drafted += 1
            draft.apply(self.patches[drafted])
            if draft.copied <= (drafted - first) * _KEYFRAME_VALUES_PER_PATCH:
                if draft.has_objects:  # The draft knows nothing of their identities.
                    keyframe = applied(keyframe, *self.patches[first + 1 : drafted + 1])
                else:
                    keyframe = draft.value
                first = drafted
                self._keyframes.append((first, keyframe))
                draft = Draft(keyframe)
        self._draft = (drafted, draft)
        return draft

    def rebuild(self, index: int) -> Any:
        """Return a version from which others are made. So it must not be changed."""
        rebuilt = self._rebuilt
        start, value = rebuilt[-1]
        if start == index:
            return value
        if start == index - 1:
            value = applied(value, self.patches[index])
            rebuilt[-1] = (index, value)
            return value

        self._draft_up_to(index)
        keyframe = self._keyframes[bisect_right(self._keyframes, index, key=itemgetter(0)) - 1]
        rebuilt = [entry for entry in rebuilt[-_MAX_REBUILT:] if keyframe[0] < entry[0] <= index]
        self._rebuilt = rebuilt = rebuilt or [keyframe]
        start, value = rebuilt[-1]
        # Each stop halves the distance. So reading backwards applies each patch only a few times.
        while start < index:
            stop = index - (index - start) // 2
            value = applied(value, *self.patches[start + 1 : stop + 1])
            start = stop
            rebuilt.append((start, value))
        return value

    def lend(self, index: int) -> Any:
        """Return a version for a reader. No other version is made from its outer list or dict."""
        lent = self._lent_values
        value = lent.pop(index) if index in lent else self._readers_copy(index)
        lent[index] = value
        if len(lent) > _MAX_LENT_VALUES:
            del lent[next(iter(lent))]
        return value

    def _readers_copy(self, index: int) -> Any:
        patch = self.patches[index]
        identity = patch.identity if type(patch) is ObjectPatch else None
        value = None if identity is None else identity.holder()
        if value is None:
            value = with_outer_copies(self.rebuild(index))
            if identity is not None:
                identity.give_to(value)
        return value

    def is_equal(self, index: int, other: Series, other_index: int) -> bool:
        """Compare two versions. For two runs that are compared in order, the patches suffice."""
        follows_equal_versions = self._equality == (other._token, index - 1, other_index - 1)
        is_equal = follows_equal_versions and self.patches[index] == other.patches[other_index]
        if is_equal or self.rebuild(index) == other.rebuild(other_index):
            self._equality = (other._token, index, other_index)
            return True
        return False


class Version:
    """A large value at one moment. It stands for that value in a `Lazy` dict."""

    __slots__ = ("number", "series")

    def __init__(self, series: Series, number: int):
        self.series = series
        self.number = number

    @property
    def patch(self) -> Patch:
        """What leads to this version from the one before."""
        return self.series.patches[self.number]

    def value(self) -> Any:
        """Return the ordinary value, for a reader."""
        return self.series.lend(self.number)

    def shared_value(self) -> Any:
        """Return the ordinary value without a copy, for labkit's own code. Do not change it."""
        return self.series.rebuild(self.number)


def with_outer_copies(value: Any) -> Any:
    """Copy a collection. Of a record or another object, copy the collections that it holds too."""
    kind: type = type(value)
    layout = None if kind in COLLECTIONS else patchable_layout(kind)
    if layout is None:
        return shallow_copy(value)
    copies = tuple(
        (name, Patch(value=shallow_copy(item)))
        for name, item in attributes_of(value, layout).items()
        if isinstance(item, _MUTABLE_COLLECTIONS) and len(item) > SMALL_SIZE
    )
    return applied(value, ObjectPatch(attributes=copies)) if copies else shallow_copy(value)
