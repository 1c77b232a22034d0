"""Tells a course's modules from the learner's, for the layers that cannot import `catalog`."""

import sys
from types import ModuleType

# The folders of a course that are imported as top-level packages.
COURSE_PACKAGES = ("exercises", "notebooks")
# `catalog` sets this attribute of those packages to the course's folder. A project that is no
# course may well have packages of the same names, and those are the user's own code.
ROOT_ATTRIBUTE = "__labkit_course__"
# The module in which a program is judged, apart from its notebook.
PROGRAM_MODULE = "submitted.__main__"


def is_course_module(name: str) -> bool:
    """Return whether the module with this name belongs to the current course."""
    package, _, _ = name.partition(".")
    return package in COURSE_PACKAGES and hasattr(sys.modules.get(package), ROOT_ATTRIBUTE)


def is_provided_module(name: str) -> bool:
    """Return whether the module with this name belongs to labkit or to the current course."""
    return name.startswith("labkit.") or is_course_module(name)


def register_program(module: ModuleType) -> None:
    """Make a program's module importable, in place of any earlier one of the same name.

    The types of its messages' fields are resolved there, and pickle finds its classes there.
    """
    package, _, _ = module.__name__.partition(".")
    sys.modules.setdefault(package, ModuleType(package))
    sys.modules[module.__name__] = module
