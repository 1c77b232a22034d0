"""The director turns a trace into a story: timed captions, grouped into chapters.

It reads a run step by step and asks the narrators for captions. They are found in the `captions.py`
of each protocol that the run names, and of the current course's units and labs. `DefaultNarrator`
covers all other programs. docs/captions.md explains how to write one.

`holdings` chooses what a card shows by default, and `tables` lines that up across the replicas. To
add a kind of element, follow `Gauge` through these files of `labkit/view/`:

- `director/elements.py` and `director/drawing_rows.py` describe it.
- `layout/inventory.py` and `layout/cards.py` measure it.
- `frontend/data/drawings.js` reads it, with a type from `frontend/types.d.ts`.
- `frontend/picture/elements.js` draws it in the player, and `pictures/panels.py` as SVG.
"""

from labkit.catalog.plugins import CaptionWarning
from labkit.engine.data.values import plain
from labkit.engine.trace.descriptions import join_names
from labkit.view.director.caption import (
    DETAIL,
    HEADLINE,
    LABELS_ONLY,
    STEP,
    Caption,
    NarratedStep,
    Narrator,
    RunState,
    SendRecord,
    labels_only,
    spellings,
)
from labkit.view.director.elements import (
    Chart,
    Countdown,
    Element,
    Gauge,
    Item,
    Log,
    Queue,
    Records,
    Series,
    Tag,
    Tally,
)
from labkit.view.director.focus import Focus, Label
from labkit.view.director.narrator_set import narrators
from labkit.view.director.stories import Director, story, transcript
from labkit.view.director.templates import Phrase, duration, say, short, write_operator
from labkit.view.director.value_items import cell_records, log_records, term_of

__all__ = [
    "DETAIL",
    "HEADLINE",
    "LABELS_ONLY",
    "STEP",
    "Caption",
    "CaptionWarning",
    "Chart",
    "Countdown",
    "Director",
    "Element",
    "Focus",
    "Gauge",
    "Item",
    "Label",
    "Log",
    "NarratedStep",
    "Narrator",
    "Phrase",
    "Queue",
    "Records",
    "RunState",
    "SendRecord",
    "Series",
    "Tag",
    "Tally",
    "cell_records",
    "duration",
    "join_names",
    "labels_only",
    "log_records",
    "narrators",
    "plain",
    "say",
    "short",
    "spellings",
    "story",
    "term_of",
    "transcript",
    "write_operator",
]
