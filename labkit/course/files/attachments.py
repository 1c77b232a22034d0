"""The images that are pasted into a text cell, which Jupyter stores as the cell's attachments."""

import base64
import re
from typing import Any
from urllib.parse import quote

from labkit.catalog import cells


def text_with_images(cell: Any) -> str:
    """Return a cell's text with its images inlined, so that it can be shown without the cell."""
    text = cells.source_of(cell)
    for name, bundle in cell.get("attachments", {}).items():
        for mime_type, lines in bundle.items():
            data = "".join(lines)
            if "<" in data:  # Some editors store SVG as text.
                data = base64.b64encode(data.encode()).decode()
            text = _reference(name).sub(f"data:{mime_type};base64,{''.join(data.split())}", text)
    return text


def drop_unused_images(cell: Any) -> None:
    """Remove the images that a cell's text does not show.

    An editor may keep an image whose text was deleted, or moved into the cell of an answer.
    """
    for name in list(cell.get("attachments", {})):
        if not _reference(name).search(cells.source_of(cell)):
            del cell["attachments"][name]


def _reference(name: str) -> re.Pattern[str]:
    """Match the address of an attachment, in which any character may be percent-encoded."""
    characters = [f"(?:{re.escape(each)}|{re.escape(quote(each))})" for each in name]
    return re.compile(rf"attachment:{''.join(characters)}(?![\w.%-])")
