"""The pictograms of nodes and messages, which come from Lucide (https://lucide.dev/icons)."""

from __future__ import annotations

from collections.abc import Mapping
from functools import cache
from xml.etree import ElementTree

from lucide import IconDoesNotExist
from lucide.jinja import lucide

from labkit.errors import LabkitError

SERVER = "server"
CLIENT = "user"
CUT = "scissors"
# A node's state can replace its own pictogram by one of these. The player has the same names.
BY_LOOK = {"leader": "crown", "down": "zap", "paused": "pause"}


@cache
def pictogram_path(name: str) -> str:
    """Return a pictogram as one SVG path, which is stroked within a square of 24 pixels.

    A recording thus holds no markup that its player would have to trust.

    Raises:
        LabkitError: Lucide has no such icon.
    """
    try:
        icon = ElementTree.fromstring(str(lucide(name)))
    except IconDoesNotExist:
        raise LabkitError(
            f"there is no pictogram {name!r}; choose a name from https://lucide.dev/icons, such "
            "as 'database' or 'smartphone'"
        ) from None
    return "".join(_path_of(element.tag, element.attrib) for element in icon)


def _path_of(tag: str, attributes: Mapping[str, str]) -> str:
    def number(name: str) -> float:
        return float(attributes.get(name, 0))

    match tag:
        case "line":
            return f"M{number('x1'):g} {number('y1'):g}L{number('x2'):g} {number('y2'):g}"
        case "polyline":
            return f"M{attributes['points']}"
        case "polygon":
            return f"M{attributes['points']}z"
        case "circle" | "ellipse":
            across = number("r") or number("rx")
            down = number("r") or number("ry")
            arc = f"a{across:g} {down:g} 0 1 0"
            start = f"M{number('cx') - across:g} {number('cy'):g}"
            return f"{start}{arc} {2 * across:g} 0{arc} {-2 * across:g} 0"
        case "rect":
            radius = number("rx") or number("ry")
            return _rectangle(number("x"), number("y"), number("width"), number("height"), radius)
    # A path that begins with a relative move must not continue from the end of the one before.
    return f"M0 0{attributes['d']}" if attributes["d"].startswith("m") else attributes["d"]


def _rectangle(x: float, y: float, width: float, height: float, radius: float) -> str:
    across = width - 2 * radius
    down = height - 2 * radius
    arc = f"a{radius:g} {radius:g} 0 0 1"
    return (
        f"M{x + radius:g} {y:g}h{across:g}{arc} {radius:g} {radius:g}v{down:g}"
        f"{arc} {-radius:g} {radius:g}h{-across:g}{arc} {-radius:g} {-radius:g}v{-down:g}"
        f"{arc} {radius:g} {-radius:g}z"
    )
