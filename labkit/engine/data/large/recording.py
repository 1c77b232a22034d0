"""Decides which values are large, and gives the versions that a trace records of them."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any

import msgspec
from msgspec import UNSET

from labkit.engine.data.large.conversion import ToJson
from labkit.engine.data.large.diffing import Differ, diff
from labkit.engine.data.large.following import Follower
from labkit.engine.data.large.patch import CHARACTERS_PER_VALUE, ObjectPatch, Patch, length_of
from labkit.engine.data.large.versions import Series, Version
from labkit.engine.data.snapshots import Snapshot, earlier_copies_in, is_same
from labkit.engine.data.values import plain_or_class_name

# A patch takes longer to make and to read than a short value. So a value is recorded whole while it
# has fewer bytes than this as JSON, and then until its versions have used up the budget.
LARGE_BYTES = 512
BUDGET_BYTES = 400_000
# Copying an object's contents takes far longer than writing them, so they use up the budget sooner.
_BYTES_PER_COPIED_VALUE = 16
# Measuring a value can take longer than recording it. So its size stands for this many versions,
# unless those would use up the budget.
_VERSIONS_PER_MEASUREMENT = 8
_GOLDEN_RATIO = (1 + 5**0.5) / 2  # Its multiples follow no period.
_BYTES_PER_EARLY_VALUE = 6  # Within the budget, this estimate of the values will do.
# A patch of more than this share of a value takes much longer to make than the whole, and saves
# little. One of `_MIN_PATCH_SIZE` values is always made.
MAX_CHANGED_SHARE = 1 / 8
_MIN_PATCH_SIZE = 100
# A list or a dict takes as much memory as this many further values.
_COLLECTION_OVERHEAD = 4
# Following a value has paid off once it has given this many patches.
_WORTHWHILE_PATCHES = 4

Count = Callable[[str, int], None]

_encode_json = msgspec.json.Encoder().encode


class Gauge:
    """Measures the values that are recorded whole, and says when patches are worth a try.

    Args:
        count: Gets the name of a large value, and how many values a version adds to the trace.
        large_names: The values that have used up their budget. It is shared with later boots.
    """

    def __init__(self, count: Count, large_names: set[str]):
        self.count = count
        self._large_names = large_names
        self._spent: dict[str, int] = dict.fromkeys(large_names, BUDGET_BYTES)
        self._unmeasured: dict[str, int] = {}  # how many more versions the last size stands for
        self._phase = 0.0
        self._next_tries: dict[str, int] = {}

    def is_due(self, name: str, shown: Any, copied_count: int = 0) -> bool:
        """Note a whole version, and return whether the next ones should be patches.

        Args:
            name: The value's name.
            shown: The value's JSON data.
            copied_count: The values in its snapshot, which may have parts that are not shown.
        """
        if unmeasured_count := self._unmeasured.get(name):
            self._unmeasured[name] = unmeasured_count - 1
            return False
        text = _as_text(shown)
        size = max(len(text), copied_count * _BYTES_PER_COPIED_VALUE)
        if size < LARGE_BYTES:
            if name not in self._spent:
                # The distance varies, so that a buffer is not measured only when it is empty.
                self._phase = (self._phase + _GOLDEN_RATIO) % 1
                self._unmeasured[name] = int(2 * _VERSIONS_PER_MEASUREMENT * self._phase)
            return False

        spent = self._spent.get(name, 0)
        is_early = spent + size * _VERSIONS_PER_MEASUREMENT < BUDGET_BYTES
        version_count = _VERSIONS_PER_MEASUREMENT if is_early and spent else 1
        self._unmeasured[name] = version_count - 1
        self._spent[name] = spent + size * version_count
        value_count = size // _BYTES_PER_EARLY_VALUE if is_early else _values_in_text(text)
        self.count(name, max(value_count, copied_count) * version_count)
        # A value that is recorded for the first time may never change again.
        if spent == 0 or spent + size < max(BUDGET_BYTES, self._next_tries.get(name, 0)):
            return False
        self._large_names.add(name)
        return True

    def give_up(self, name: str, patch_count: int) -> None:
        """Note that patches have ended. Each time that they were of no use, wait twice as long."""
        if patch_count < _WORTHWHILE_PATCHES:
            self._next_tries[name] = 2 * self._spent[name]
        else:
            self._spent[name] = BUDGET_BYTES + 1
            self._next_tries[name] = 0


class LargeValue:
    """The versions of a value that never changes in place, in its own form and as JSON.

    Attributes:
        snapshot: The latest version in its own form.
        patch_count: How many versions are patches.
    """

    def __init__(self, snapshot: Any, picture: dict[str, Any], count: Callable[[int], None]):
        self.snapshot = snapshot
        self.patch_count = 0
        self._count = count
        self._shown = {name: Series(shown) for name, shown in picture.items()}
        self._own = Series(snapshot)
        self._previous = self._own.latest  # Readers get the snapshot itself, and might change it.
        # If the value grows, this only makes it be recorded whole, and measured, once in a while.
        self._max_patch_size = max(_MIN_PATCH_SIZE, recorded_size(picture) * MAX_CHANGED_SHARE)

    def picture(self) -> dict[str, Any]:
        """Return the latest JSON data, by name."""
        return {name: series.latest for name, series in self._shown.items()}

    def record_write(self, name: str, stored: Any, data: Any, exact: Any, key: Any) -> bool:
        """Put the next version of a disk's value into an event. Return False if it is no patch."""
        differ = Differ()
        try:
            patch = differ.patch(self._previous, stored)
            if patch.value is not UNSET:
                return False
            shown_patch = ToJson(differ).next_patch(patch, self._shown[name]) or Patch()
        except RecursionError:
            return False
        if not self._add_shown({name: shown_patch}, data):
            return False
        exact[key] = self._add_own(stored, patch)
        return True

    def _add_shown(self, patches: dict[str, Patch], data: dict[str, Any]) -> bool:
        """Put the next versions of the JSON into `data`, unless their patches are too large."""
        size = recorded_size(patches)
        if size > self._max_patch_size:
            return False
        self._count(size)
        for name, patch in patches.items():
            if patch.value is UNSET:
                data[name] = self._shown[name].add(patch)
            else:
                data[name] = patch.value
                self._shown[name] = Series(patch.value)
        return True

    def _add_own(self, snapshot: Any, patch: Patch) -> Version:
        if type(patch) is ObjectPatch or patch.edit or not self._shown:
            self._count(_item_count(patch))  # It may change what is not shown.
        self.patch_count += 1
        self.snapshot = self._previous = snapshot
        return self._own.add(patch)


class LargeAttribute(LargeValue):
    """The versions of an attribute. Making one raises an exception if it cannot be followed.

    Args:
        name: The attribute's name.
        value: The attribute's value, which has just been recorded whole.
        picture: The value's JSON data, by name.
        snapshots: The snapshots of all of the node's attributes.
        count: Gets the number of values that each version adds to the trace.

    Attributes:
        follower: What takes the place of the attribute's snapshot.
    """

    def __init__(
        self,
        name: str,
        value: Any,
        picture: dict[str, Any],
        snapshots: Iterable[Snapshot],
        count: Callable[[int], None],
    ):
        self.follower = Follower(name)
        self.follower.update(value, earlier_copies_in(snapshots))
        super().__init__(self.follower.value, picture, count)
        self._name = name

    def is_shown_whole(self) -> bool:
        """Return whether the picture has the attribute's own name, and not only its fields'."""
        return self._name in self._shown

    def record(
        self,
        value: Any,
        shown_values: dict[str, Any],
        snapshots: Iterable[Snapshot],
        data: dict[str, Any],
        exact: dict[str, Any],
    ) -> bool:
        """Put what has changed into an event. Return False, and put nothing, if that is no patch.

        Args:
            value: The attribute's value.
            shown_values: What the picture shows of it, by name, before it is converted to JSON.
            snapshots: The snapshots of all of the node's attributes.
            data: The event's JSON data.
            exact: The event's own values.
        """
        follower = self.follower
        patch = None
        try:
            follower.update(value, earlier_copies_in(snapshots))
            differ = Differ(follower.known)
            if not is_same(self.snapshot, follower.value):
                patch = differ.patch(self._previous, follower.value)
                if patch.value is not UNSET:
                    return False
            shown_patches = self._shown_patches(shown_values, patch, differ)
        except Exception:  # It contains itself, or one of the program's methods has raised.
            return False

        follower.is_intact = False  # After an interrupt, the two forms might be out of step.
        hidden_names = [name for name in self._shown if name not in shown_values]
        shown_data = dict.fromkeys(hidden_names)
        if not self._add_shown(shown_patches, shown_data):
            return False
        data |= shown_data
        for name in hidden_names:
            del self._shown[name]
        if patch is not None:
            exact[self._name] = self._add_own(follower.value, patch)
        follower.is_intact = True
        return True

    def repeat_picture(self, data: dict[str, Any]) -> None:
        """Put the JSON data into an event although it has not changed."""
        data[self._name] = self._shown[self._name].add(Patch())

    def _shown_patches(
        self, shown_values: dict[str, Any], patch: Patch | None, differ: Differ
    ) -> dict[str, Patch]:
        own_patches = {self._name: patch}
        if type(patch) is ObjectPatch:
            own_patches |= {f"{self._name}.{field}": inner for field, inner in patch.attributes}

        patches: dict[str, Patch | None] = {}
        for name, value in shown_values.items():
            if name not in self._shown:
                patches[name] = Patch(value=plain_or_class_name(value))
                continue
            series = self._shown[name]
            is_class_name = type(series.patches[0].value) is str and type(value) is not str
            if is_class_name or value is None or not self.follower.has_plain_copies:
                patches[name] = diff(series.latest, plain_or_class_name(value))
            elif (own_patch := own_patches.get(name)) is not None:
                patches[name] = ToJson(differ).next_patch(own_patch, series)
        return {name: patch for name, patch in patches.items() if patch is not None}


def recorded_size(shown: Any) -> int:
    """Return about how many values some JSON data or its patch adds to a trace, keys included."""
    return _values_in_text(_as_text(shown))


def _as_text(shown: Any) -> bytes:
    try:
        return _encode_json(shown)
    except UnicodeEncodeError:  # a lone surrogate
        return ascii(shown).encode()


def _values_in_text(text: bytes) -> int:
    item_count = text.count(b",") + text.count(b":") + len(text) // CHARACTERS_PER_VALUE
    return item_count + (text.count(b"[") + text.count(b"{")) * _COLLECTION_OVERHEAD


def _item_count(patch: Patch) -> int:
    """Count the items that a patch adds, without what they contain, which may well be shared."""
    if patch.value is not UNSET:
        return length_of(patch.value)
    inner_patches = (*patch.edit, *getattr(patch, "attributes", ()))
    inserted_count = sum(length_of(items) for _, _, items in patch.splice)
    return (
        inserted_count + 2 * len(patch.set) + sum(_item_count(inner) for _, inner in inner_patches)
    )
