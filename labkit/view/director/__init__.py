"""The director turns a trace into a story: what happens, in sentences, at a pace at which one can follow.

It reads a run step by step and asks narrators what to say. They are found in the `captions.py` of each
reference protocol and of the current course's units and labs; `DefaultNarrator` speaks for all other programs.
The cut decides what is told, and how long it stays on the screen. Captions, chapters, pace and steps all read the same
beats.
"""

from labkit.view.director.caption import (
    ASIDE,
    DETAIL,
    HEADLINE,
    STEP,
    Caption,
    Narrator,
    RunState,
    SendRecord,
    Step,
    aside,
)
from labkit.view.director.stories import Director, narrators, story, told
from labkit.view.director.templates import Words, duration, say, short

__all__ = [
    "ASIDE",
    "DETAIL",
    "HEADLINE",
    "STEP",
    "Caption",
    "Director",
    "Narrator",
    "RunState",
    "SendRecord",
    "Step",
    "Words",
    "aside",
    "duration",
    "narrators",
    "say",
    "short",
    "story",
    "told",
]
