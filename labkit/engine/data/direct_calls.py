"""Tells the user's own calls from those that are made on behalf of one of labkit's tools.

A check, a search, a challenge, a view, the debugger and the grader all report a failure in their
own way. They also run the code of a course's author, which uses a `Cluster` exactly as a script
does. Only the call stack distinguishes the two. Reading it means that no tool has to announce
itself, so none can forget to.
"""

import linecache
import os
import re
import sys
import traceback
from types import FrameType

# These modules only carry out what their caller asks for. Every other one belongs to a tool.
_PASSING_MODULES = (
    "labkit.client",
    "labkit.cluster.",
    "labkit.explore.scenarios.",
    "labkit.protocols.",
    "labkit.transport.cluster",
    "labkit.transport.processes",
)
# These run code while something else is waiting for it to end.
_RUNNERS = re.compile(r"(_frozen_)?importlib|(asyncio|multiprocessing|threading|unittest)\b")
_POSITIVE_ASSERTION = re.compile(r"\s*assert\b(?!\s+not\b)")


def is_direct(frame: FrameType) -> bool:
    """Return whether a frame was reached from a script, test or cell, with no tool in between."""
    for caller, _ in traceback.walk_stack(frame):
        module = str(caller.f_globals.get("__name__"))
        if module.startswith("labkit.") and not module.startswith(_PASSING_MODULES):
            return False
    return True


def is_from_script(frame: FrameType) -> bool:
    """Return whether a frame was reached directly from a script, and not by an import or a test."""
    modules = (str(caller.f_globals.get("__name__")) for caller, _ in traceback.walk_stack(frame))
    is_under_pytest = "PYTEST_VERSION" in os.environ  # The processes of a test inherit it.
    return is_direct(frame) and not is_under_pytest and not any(map(_RUNNERS.match, modules))


class Assertable:
    """A result that is true if it is a pass, and prints its text when it fails a user's `assert`.

    Python shows nothing of an asserted value, and pytest only a part of one line.
    """

    def _is_pass(self) -> bool:
        raise NotImplementedError

    def __bool__(self) -> bool:
        if self._is_pass():
            return True
        caller = sys._getframe(1)
        if is_direct(caller):
            line = linecache.getline(caller.f_code.co_filename, caller.f_lineno)
            if _POSITIVE_ASSERTION.match(line):
                print(self, file=sys.stderr)
        return False
