"""Brings a student's folder up to date with a handout, without losing their work.

Nothing here runs a handout's code, and all but downloading works in a browser's Python too.
"""

from labkit.course.updates.applying import apply_update, recover, repair, undo_interrupted_update
from labkit.course.updates.report import UpdateReport
from labkit.course.updates.sources import fetch, pack, unpack
from labkit.course.updates.state import remembered_source

__all__ = [
    "UpdateReport",
    "apply_update",
    "fetch",
    "pack",
    "recover",
    "remembered_source",
    "repair",
    "undo_interrupted_update",
    "unpack",
]
