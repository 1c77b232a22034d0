"""Chooses which values a run records as patches."""

import math

import pytest

from labkit.engine.data import watcher
from labkit.engine.data.large import diffing, disk_copies, following, recording


def record_whole(monkeypatch: pytest.MonkeyPatch) -> None:
    """Record and copy every value whole, however large it is."""
    monkeypatch.setattr(recording, "BUDGET_BYTES", math.inf)
    monkeypatch.setattr(disk_copies, "FIRST_TRY", math.inf)


def force_patches(monkeypatch: pytest.MonkeyPatch, *, small_size: int = 0) -> None:
    """Patch every value from its first change on, but for its parts up to `small_size`."""
    for name in ("BUDGET_BYTES", "LARGE_BYTES", "_WORTHWHILE_PATCHES"):
        monkeypatch.setattr(recording, name, 0)
    monkeypatch.setattr(recording, "_MIN_PATCH_SIZE", math.inf)
    monkeypatch.setattr(disk_copies, "_MIN_WORK", math.inf)
    monkeypatch.setattr(watcher, "LARGE_BYTES", 0)
    monkeypatch.setattr(disk_copies, "FIRST_TRY", 1)
    monkeypatch.setattr(disk_copies, "MIN_SIZE", 0)
    for module in (diffing, following):
        monkeypatch.setattr(module, "SMALL_SIZE", small_size)
