"""`draw_history`: who wrote and read what, and which consistency models admit it."""

from __future__ import annotations

from typing import Any

from labkit.check import History
from labkit.course import sealed
from labkit.display import Card
from labkit.view.history_editor import START, HistoryEditor, still
from labkit.view.kernel import main_loop


def draw_history(history: History | str = START) -> Any:
    """Show a small history of reads and writes, to be changed by mouse, by keys or as text, with the models that admit
    it.

    history: as text, or of a run: `draw_history(History.of(cluster))`.
    """
    text = history if isinstance(history, str) else history.drawing()
    return Card(still(text), text) if sealed.solved() or main_loop() is None else HistoryEditor(text)
