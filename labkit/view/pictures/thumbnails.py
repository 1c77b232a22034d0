"""A run in miniature: the shape of its cluster, its colours, and one of its messages."""

from __future__ import annotations

import math
from collections import defaultdict
from itertools import combinations

from labkit.view.layout import Place
from labkit.view.pictures import svg
from labkit.view.pictures.floor_plan import unit_places
from labkit.view.pictures.footage import Footage
from labkit.view.pictures.picture import Picture
from labkit.view.pictures.ring import Ring
from labkit.view.pictures.stage import links_of
from labkit.view.pictures.svg import Box

WIDTH = 120
HEIGHT = 72
MAX_BYTES = 1200  # the start page holds one for each unit
NODE_AREA = Box(16, 8, 104, 39)  # of the nodes' centres; the message is below
MIN_DIAMETER = 4
MAX_DIAMETER = 15
MIN_DISTANCE_FOR_MARKS = 27  # between two nodes
MAX_MARKS = 4  # for the records of one node
MARK_PITCH = 6


def thumbnail(footage: Footage) -> Picture:
    """Draw the end of a run. It has no background, and its colours suit any page."""
    if ring := Ring.of(footage):
        arcs = ring.arcs(ring.track.at(footage.end), radius=HEIGHT / 2 - 9)
        layers = [svg.moved("".join(arcs), (WIDTH / 2, HEIGHT / 2))]
    else:
        layers = _cluster_layers(footage)
    while True:
        document = svg.root("".join(layers), WIDTH, HEIGHT, font_family="Arial,sans-serif")
        if len(document.encode()) <= MAX_BYTES or len(layers) == 1:
            return Picture(document, footage.title)
        del layers[0]


def _cluster_layers(footage: Footage) -> list[str]:
    """Return the layers from the bottom up, which is also from the least important."""
    places = {
        id: (NODE_AREA.left + x * NODE_AREA.width, NODE_AREA.top + y * NODE_AREA.height)
        for id, (x, y) in unit_places(footage).items()
    }
    distance = min((math.dist(*pair) for pair in combinations(places.values(), 2)), default=WIDTH)
    diameter = min(MAX_DIAMETER, max(MIN_DIAMETER, round(distance) - 2))
    nodes: dict[str, list[Place]] = defaultdict(list)
    marks: dict[str, list[Place]] = defaultdict(list)
    crosses = ""
    for id, (x, y) in places.items():
        appearance = footage.appearances[id].at(footage.end)
        nodes[appearance.colour or "line"].append((x, y))
        if appearance.look == "down":
            crosses += svg.cross((x, y))
        if distance < MIN_DISTANCE_FOR_MARKS:
            continue
        elements = footage.elements[id].at(footage.end)
        items = [item for element in elements for item in element.get("items", [])][-MAX_MARKS:]
        for index, item in enumerate(items):
            place = (x + (index - (len(items) - 1) / 2) * MARK_PITCH, y + diameter / 2 + 4)
            marks[item.get("colour", "tint1")].append(place)

    links = [(places[source], places[target]) for source, target in links_of(footage)]
    return [
        "".join(svg.dots(centres, 5, colour) for colour, centres in marks.items()),
        svg.lines(links, stroke="line"),
        _message(footage),
        "".join(svg.dots(centres, diameter, colour) for colour, centres in nodes.items()) + crosses,
    ]


def _message(footage: Footage) -> str:
    """Draw the longest message that fits, which says most, and prefer one with a tag."""
    journeys = sorted(footage.journeys, key=lambda journey: -len(footage.label(journey)[0]))
    journeys.sort(key=lambda journey: journey.send.id not in footage.authors_tags)
    for journey in journeys:
        words, colour = footage.label(journey)
        width = svg.chip_width(words) + 4
        if words and width < WIDTH:
            return svg.chip(words, Box.at((WIDTH / 2, HEIGHT - 9), width, 16), colour, rx=8)
    return ""
