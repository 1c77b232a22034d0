"""Finds modules by their names: in the reference protocols, the current course and the debugger.

This is how captions and taking over reach the animation, although `labkit.view` imports none of
these.
"""

from __future__ import annotations

import importlib
import sys
from collections.abc import Collection
from functools import lru_cache
from pathlib import Path
from types import ModuleType
from typing import Any

from labkit.catalog.course import CourseError
from labkit.catalog.importer import find_course, import_file

PROTOCOLS = Path(__file__).parents[1] / "protocols"
# The packages of `labkit.protocols` that have captions. They are listed here because the grader's
# sandbox loads a lab's checks, but cannot see those files.
PROTOCOL_NAMES = (
    "abd",
    "bully",
    "causal_delivery",
    "chain_replication",
    "chandy_lamport",
    "crdt",
    "failure_detector",
    "gfs",
    "gossip",
    "lease_lock",
    "load_balancing",
    "multi_paxos",
    "mutual_exclusion",
    "ntp",
    "paxos",
    "primary_backup",
    "raft",
    "ring_election",
    "rpc",
    "sharded_store",
    "shards",
    "shared_objects",
    "tendermint",
    "two_phase_commit",
    "vector_clocks",
)


class CaptionWarning(UserWarning):
    """A `captions.py` cannot be imported, or a narrator or a picture raised an exception.

    The animation, or the report, goes on without it.
    """


def bridge() -> Any:
    """Return the debugger's `Bridge`, to which a replay offers itself for taking over.

    The debugger cannot register itself, because a notebook may show a replay without importing it.
    """
    return importlib.import_module("labkit.debugger.bridge").kernel_bridge()


def debug_function() -> Any:
    """Return `debug`, which a notebook gets with its first search."""
    return importlib.import_module("labkit.debugger").debug


def protocol_captions(protocols: Collection[str]) -> list[ModuleType]:
    """Import the module `captions` of each of these protocols, and skip an unknown name."""
    names = [name for name in PROTOCOL_NAMES if name in protocols]
    return [importlib.import_module(f"labkit.protocols.{name}.captions") for name in names]


def caption_modules() -> tuple[list[ModuleType], list[str]]:
    """Import every `captions.py` of the current course.

    Returns:
        The modules, and a message for each one that could not be imported.
    """
    try:
        course = find_course()
    except CourseError as error:
        return [], [f"The course's captions are not available. {error}"]
    if course is None:
        return [], []

    modules = []
    problems = []
    for owner in course.entries:
        if _has_captions(owner.folder):
            try:
                modules.append(import_file(owner, "captions"))
            except CourseError as error:
                problems.append(str(error))
    return modules, problems


# In JupyterLite, looking into every folder for every animation takes over a second. Elsewhere
# nothing is cached, so that an author's new file is found at once.
@lru_cache(maxsize=None if sys.platform == "emscripten" else 0)
def _has_captions(folder: Path) -> bool:
    return (folder / "captions.py").is_file()
