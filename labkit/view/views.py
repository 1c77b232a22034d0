"""The views by name: which there are, which are shown when nothing is asked for, and how much room
each takes.
"""

from __future__ import annotations

import difflib
import re
from collections.abc import Iterable
from functools import cache
from typing import Any

from labkit.errors import LabkitError
from labkit.view import assets

GAP = 8  # pixels between two views
FRAME = 140  # pixels of the header, of Play and the chapters, and of the buttons below them
CAPTION = 115  # pixels of the sentence where there is no picture beside it
LEGEND = 26  # pixels of the signs of messages, below other views than the cluster
COMPACT = {"compact": 400, "minimal": 320}  # pixels of a whole page with one of the small layouts


def chosen_layout(layout: str) -> str:
    """The name of a layout. Raises LabkitError if there is no such layout."""
    if layout not in ("full", *COMPACT):
        raise LabkitError(
            f"there is no layout {layout!r}; the layouts are full, {', '.join(COMPACT)}"
        )
    return layout


def names() -> tuple[str, ...]:
    """The views there are."""
    return assets.views()


@cache
def usual() -> tuple[str, ...]:
    """The views that are shown by default."""
    listed = re.search(r"USUAL = \[(.*?)\]", assets.source("views.js"))
    assert listed is not None
    return tuple(re.findall(r"\w+", listed[1]))


def chosen(asked: Iterable[str] | None) -> list[str]:
    """The views to show, in the order asked for; the usual ones if none is.

    Raises LabkitError for a name that no view has, and for one asked for twice.
    """
    if isinstance(asked, str):
        asked = (asked,)
    views = list(asked or usual())
    for place, name in enumerate(views):
        if name not in names():
            near = difflib.get_close_matches(str(name), names(), n=1)
            guess = f" Did you mean {near[0]!r}?" if near else ""
            raise LabkitError(
                f"there is no view {name!r}.{guess} The views are {', '.join(names())}"
            )
        if name in views[:place]:
            raise LabkitError(f"the view {name!r} is requested twice; each view is shown once")
    return views


@cache
def _room(name: str) -> dict[str, int]:
    """The pixels that a view takes, as its file says."""
    said = re.search(r"^  height: \{(.*)\},$", assets.source(f"views/{name}.js"), re.MULTILINE)
    assert said is not None, f"views/{name}.js does not declare its height on a line of its own"
    return {key: int(value) for key, value in re.findall(r"(\w+): (\d+)", said[1])}


def height(views: list[str], document: dict[str, Any]) -> int:
    """The pixels that a page with these views needs for this run, about."""
    events = document["events"]
    clients = {
        node for kind, node in zip(events["kind"], events["node"], strict=True) if kind == "invoke"
    }
    rooms = []
    for room in map(_room, views):
        wanted = (
            room["base"]
            + room.get("node", 0) * len(document["nodes"])
            + room.get("client", 0) * len(clients)
        )
        rooms.append(min(wanted, room.get("most", wanted)))
    if "cluster" not in views:
        rooms.append(CAPTION)
    if views != ["cluster"]:
        rooms.append(LEGEND)
    return FRAME + sum(rooms) + GAP * (len(rooms) - 1)
