"""How a learner's notebook stores the picture on which its unit or lab opens."""

from __future__ import annotations

import json
from contextlib import suppress
from typing import Any, NamedTuple

OPENING_ID = "opening"  # of the cell whose output is the picture
# A learner has no reference answer with which to draw a lab's picture, so its folder has a copy.
OPENING_FILE = "opening.json"


class Opening(NamedTuple):
    """The pictures of an opening.

    Attributes:
        html: The moving picture.
        text: What the opening shows, in words.
        thumbnail: The HTML of the small picture for the map of the course.
        code_digest: Identifies the code whose run they show.
    """

    html: str
    text: str
    thumbnail: str
    code_digest: str

    def as_output(self) -> dict[str, Any]:
        """Return the output of the opening cell."""
        return {
            "output_type": "display_data",
            "data": {"text/html": self.html, "text/plain": self.text},
            "metadata": {"labkit": {"thumbnail": self.thumbnail, "code_digest": self.code_digest}},
        }


def stored_opening(notebook: bytes) -> Opening | None:
    """Return a released notebook's opening, or None if it has none or its cell has been run."""
    with suppress(ValueError, LookupError, TypeError):
        cells_by_id = {cell["id"]: cell for cell in json.loads(notebook)["cells"]}
        (output,) = cells_by_id[OPENING_ID]["outputs"]
        return Opening(
            html="".join(output["data"]["text/html"]),
            text="".join(output["data"]["text/plain"]),
            **output["metadata"]["labkit"],
        )
    return None
