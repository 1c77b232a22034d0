"""Tells a course's modules from the learner's, for the layers that cannot import `catalog`."""

import sys

# The folders of a course that are imported as top-level packages.
COURSE_PACKAGES = ("exercises", "notebooks")
# `catalog` sets this attribute of those packages to the course's folder. A project that is no
# course may well have packages of the same names, and those are the user's own code.
ROOT_ATTRIBUTE = "__labkit_course__"


def is_course_module(name: str) -> bool:
    """Return whether the module with this name belongs to the current course."""
    package, _, _ = name.partition(".")
    return package in COURSE_PACKAGES and hasattr(sys.modules.get(package), ROOT_ATTRIBUTE)


def is_provided_module(name: str) -> bool:
    """Return whether the module with this name belongs to labkit or to the current course."""
    return name.startswith("labkit.") or is_course_module(name)
