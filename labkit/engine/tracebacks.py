"""Tracebacks that show the learner's frames and hide those of labkit and asyncio."""

from __future__ import annotations

import asyncio
import traceback
from types import TracebackType

from labkit.errors import LabkitError


def student_frames(error: BaseException) -> list[traceback.FrameSummary]:
    """The traceback's frames that are not labkit's or asyncio's."""
    frames = traceback.extract_tb(error.__traceback__)
    inside = (str(_PACKAGE), str(_ASYNCIO))
    own = [
        frame
        for frame in frames
        if not frame.filename.startswith(inside) or frame.filename.startswith(_PROTOCOLS)
    ]
    return own if own or isinstance(error, LabkitError) else list(frames)


def student_traceback(error: BaseException) -> str:
    """The traceback as Python prints it, with the student's frames only; of a group, those of its
    members too.
    """
    lines = ["Traceback (most recent call last):\n", *traceback.format_list(student_frames(error))]
    lines += [f"{type(error).__name__}: {error}".removesuffix(": ") + "\n"]
    if isinstance(error, BaseExceptionGroup):
        lines += [
            f"  | {line}\n"
            for member in error.exceptions
            for line in student_traceback(member).splitlines()
        ]
    return "".join(lines)


def drop_frames_without_a_line(trace: TracebackType | None) -> None:
    """Take the frames out whose line Python does not know, since IPython cannot print them: an
    interrupt may occur at an instruction that belongs to no line.
    """
    while trace is not None:
        while trace.tb_next is not None and trace.tb_next.tb_lineno is None:  # typeshed: int
            trace.tb_next = trace.tb_next.tb_next
        trace = trace.tb_next


_PACKAGE = __file__.rsplit("/engine/", 1)[0] + "/"
_PROTOCOLS = _PACKAGE + "protocols/"  # written as a student writes nodes
_ASYNCIO = asyncio.__file__.rsplit("/", 1)[0] + "/"
