"""Measures a program's top-level statements, which the grader repeats at every boot of a node."""

from __future__ import annotations

import sys
import time
import traceback
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from types import FrameType
from typing import Any

from labkit.engine.loading.cells import Place
from labkit.engine.runtime.uncatchable import escape

# About a millisecond, which is a noticeable share of a boot.
SLOW_LINES = 10_000
# For work in a library, and for waiting. Like `SLOW_LINES`, it decides only on a note.
SLOW_SECONDS = 0.2
# About a second, while the lines are counted. No program could afford that at every boot.
MAX_LINES = 3_000_000


class TooLong(BaseException):
    """Ends the statement at `place`, which has exceeded `MAX_LINES`."""

    def __init__(self, place: Place):
        self.place = place


class Effort:
    """Counts the lines that each statement runs in the cells with some labels.

    The statements at the places in `timed` are also timed. Any other may include a first import.

    Attributes:
        slow: What each slow statement does, as a clause such as "runs 20,000 lines".
    """

    def __init__(self, labels: Collection[str], timed: Collection[Place]):
        self.slow: dict[Place, str] = {}
        self._labels = labels
        self._timed = timed

    @contextmanager
    def measuring(self, place: Place) -> Iterator[None]:
        """Measure the statement that runs within this context. Raises `TooLong`."""
        lines = 0

        def on_event(frame: FrameType, event: str, argument: object) -> Any:
            nonlocal lines
            if event == "call":
                # A generator expression is a part of a line that is counted already.
                code = frame.f_code
                is_counted = code.co_filename in self._labels and code.co_name != "<genexpr>"
                return on_event if is_counted else None
            if event == "line":
                lines += 1
                if lines > MAX_LINES:  # Even a bare `except:` must not keep the statement alive.
                    stack = (each for each, _ in traceback.walk_stack(frame))
                    own_frames = [each for each in stack if each.f_trace is on_event]
                    escape(TooLong(place), own_frames)
                    return None
            return on_event

        outer_tracer = sys.gettrace()
        started_at = time.perf_counter()
        sys.settrace(on_event)
        try:
            yield
        finally:
            sys.settrace(outer_tracer)
            seconds = time.perf_counter() - started_at
            if lines > SLOW_LINES:
                self.slow[place] = f"runs {lines:,} lines of your code"
            elif seconds > SLOW_SECONDS and place in self._timed:
                self.slow[place] = f"takes {seconds:.1f} seconds"
