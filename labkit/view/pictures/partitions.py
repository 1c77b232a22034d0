"""Shows which nodes share a side of a partition."""

from __future__ import annotations

import math
from collections import defaultdict
from itertools import combinations, cycle
from string import ascii_uppercase

from labkit.view.layout import Place
from labkit.view.pictures import svg
from labkit.view.pictures.svg import Box

MARGIN = 7  # between a node and the outline of its side
MAX_OUTLINED_SIDES = 12  # every pair of them is searched for a gap
GAP_STEP_DEGREES = 10  # between the directions in which a gap between two sides is looked for


def partition_shapes(groups: list[list[str]], nodes: dict[str, Box], *, has_letters: bool) -> str:
    """Outline each side, unless an outline would take in another side's node."""
    sides = [[nodes[id] for id in group if id in nodes] for group in groups]
    sides = [side for side in sides if side]
    clearance = max(box.height for box in nodes.values()) + MARGIN
    gaps = (_gap(first, second) for first, second in combinations(sides, 2))
    if len(sides) > MAX_OUTLINED_SIDES or any(gap < clearance for gap in gaps):
        return _intermingled_shapes(sides, has_letters)
    return "".join(_outline(side) for side in sides)


def _intermingled_shapes(sides: list[list[Box]], has_letters: bool) -> str:
    """Circle the nodes outside the largest side, and give all nodes the letters of their sides."""
    letters: dict[Box, str] = defaultdict(str)
    for side, letter in zip(sides, cycle(ascii_uppercase)):
        for box in side:
            letters[box] += letter
    largest_side = max((set(side) for side in sides), key=len)
    shapes = [_outline([box]) for box in letters if box not in largest_side]
    if has_letters:
        shapes += [
            svg.text(letters[box], (box.left, box.top), bold=True, anchor="end") for box in letters
        ]
    return "".join(shapes)


def _cores(side: list[Box]) -> list[Place]:
    """Return the centres of the two round ends of each node."""
    return [
        (x, box.centre[1])
        for box in side
        for x in (box.left + box.height / 2, box.right - box.height / 2)
    ]


def _gap(first: list[Box], second: list[Box]) -> float:
    """Return about the width of the widest strip between two sides, negative if there is none."""
    gaps = []
    for degrees in range(0, 360, GAP_STEP_DEGREES):
        across_x = math.cos(math.radians(degrees))
        across_y = math.sin(math.radians(degrees))
        end_of_first = max(x * across_x + y * across_y for x, y in _cores(first))
        start_of_second = min(x * across_x + y * across_y for x, y in _cores(second))
        gaps.append(start_of_second - end_of_first)
    return max(gaps)


def _outline(side: list[Box]) -> str:
    """Draw a rounded outline around some nodes.

    The polygon through them is drawn with a thick stroke, and then again with a slightly thinner
    stroke in the page's colour. What remains of the first is the outline.
    """
    x, y = Box.around(side).centre
    corners = sorted(_cores(side), key=lambda corner: math.atan2(corner[1] - y, corner[0] - x))
    path = f"M{'L'.join(map(svg.point, corners))}Z"
    width = max(box.height for box in side) + 2 * MARGIN
    outer = svg.tag("path", d=path, stroke="red", stroke_width=width + 3)
    inner = svg.tag("path", d=path, stroke="page", stroke_width=width)
    return svg.tag("g", outer + inner, fill="page", stroke_linejoin="round", stroke_linecap="round")
