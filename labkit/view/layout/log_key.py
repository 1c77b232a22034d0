"""The line below a table of logs that explains their marks."""

from __future__ import annotations

from labkit.view.layout.plan import SMALL_SIZE, LogKey
from labkit.view.layout.text import text_width

MARK_GAP = 6  # between a mark and its words
ENTRY_GAP = 18
MARK_HEIGHT = 16
CELL_WIDTH = 22


def log_key(right: int, y: int, *, has_terms: bool) -> LogKey:
    """Lay out the key from its right end, so that nothing moves when terms appear."""
    texts: dict[str, int] = {}

    def write(words: str, end: int) -> int:
        """Add words, and return where their mark ends."""
        texts[words] = end - text_width(words, SMALL_SIZE)
        return texts[words] - MARK_GAP

    radius = MARK_HEIGHT // 2
    top = y - radius
    x = write("not committed here", right) - CELL_WIDTH
    dashes = f"M{x} {top}h{CELL_WIDTH}v{MARK_HEIGHT}H{x}z"
    x = write("commit index", x - ENTRY_GAP)
    lines = f"M{x} {top}v{MARK_HEIGHT}h-1V{top}z"
    if has_terms:
        x = write("term", x - ENTRY_GAP) - radius
        half_circle = f"a{radius} {radius} 0 0 0 0"
        lines += f"M{x} {top}{half_circle} {MARK_HEIGHT}{half_circle} {-MARK_HEIGHT}"
        texts["1"] = x - text_width("1", SMALL_SIZE) // 2
    return LogKey(y=y, texts=texts, lines=lines, dashes=dashes)
