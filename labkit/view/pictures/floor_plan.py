"""Turns the player's positions into boxes for the nodes, their panels and their groups."""

from __future__ import annotations

import math
from dataclasses import dataclass
from itertools import combinations, product

from labkit.view.layout import Place, column_heights
from labkit.view.pictures.footage import Footage
from labkit.view.pictures.svg import Box, between, text_width

Size = tuple[float, float]

# The distances between the outermost nodes that are tried, as shares of the room.
WIDTH_SHARES = (0.4, 0.5, 0.6, 0.72, 0.85, 1.05)
HEIGHT_SHARES = (0.4, 0.5, 0.6, 0.7, 0.85, 1.05, 1.4, 1.9)
MAX_ZOOM = 1.25  # of a small cluster; beyond this its names would outweigh the title
LONG_LINK = 260  # a message has all the room that it needs on such a link
STEM_LENGTH = 10  # between a node and its panel
CLEARANCE = 4
FRAME_MARGIN = 12
# The clients stand in columns of this size, this far beside nodes that span 2 units.
CLIENTS_IN_COLUMN = 6
CLIENT_DISTANCE = 1.3
# A plan is judged by its zoom. These say how much zoom its other qualities are worth.
OVERLAP_COST = 1.0
COVERED_LINK_COST = 0.07
LONG_LINK_VALUE = 0.55
HEIGHT_VALUE = 0.1
LINK_SAMPLES = (0.2, 0.35, 0.5, 0.65, 0.8)  # where a link is tested for a panel that covers it


@dataclass
class FloorPlan:
    """The boxes of nodes and panels by the node's id, and of frames by their title."""

    nodes: dict[str, Box]
    panels: dict[str, Box]
    frames: dict[str, Box]
    cost: float = 0.0

    @property
    def bounds(self) -> Box:
        boxes = [*self.nodes.values(), *self.panels.values(), *self.frames.values()]
        return Box.around(boxes).grown(2 * CLEARANCE)  # for a crown or a frame's title


def zoom_to_fit(bounds: Box, room: Size) -> float:
    """Return the factor by which a box fills the room."""
    return min(MAX_ZOOM, room[0] / bounds.width, room[1] / bounds.height)


def unit_places(footage: Footage) -> dict[str, Place]:
    """Return the places of the nodes and clients, with coordinates from 0 to 1."""
    places = dict(zip(footage.nodes, footage.data["positions"], strict=False))
    partners: dict[str, list[Place]] = {client: [] for client in footage.clients}
    for source, target in footage.contacts:
        if source in partners and target in places:
            partners[source].append(places[target])
    # A client stands on the side of the nodes that it calls, and in their order.
    clients = sorted(partners, key=lambda client: [y for _, y in partners[client][:1]])
    on_right = [id for id in clients if min((x for x, _ in partners[id]), default=0) > 0]
    places |= _client_places(on_right, side=1)
    places |= _client_places([id for id in clients if id not in on_right], side=-1)
    xs = _normalized([x for x, _ in places.values()])
    ys = _normalized([y for _, y in places.values()])
    return dict(zip(places, zip(xs, ys, strict=True), strict=True))


def _client_places(clients: list[str], side: int) -> dict[str, Place]:
    places = {}
    column_count = math.ceil(len(clients) / CLIENTS_IN_COLUMN)
    for column in range(column_count):
        members = clients[column::column_count]
        x = side * (1 + CLIENT_DISTANCE * (1 + column / column_count))
        for client, y in zip(members, column_heights(len(members)), strict=True):
            places[client] = (x, y)
    return places


def _normalized(values: list[float]) -> list[float]:
    lowest = min(values, default=0)
    span = max(values, default=0) - lowest
    return [(value - lowest) / span if span else 0.5 for value in values]


@dataclass
class Planner:
    """Tries several spacings of the nodes, for the one that can be drawn largest in the room."""

    places: dict[str, Place]
    node_sizes: dict[str, Size]
    panel_sizes: dict[str, Size]
    links: list[tuple[str, str]]
    groups: dict[str, list[str]]
    room: Size

    def best_plan(self) -> FloorPlan:
        plans = (self.plan(*shares) for shares in product(WIDTH_SHARES, HEIGHT_SHARES))
        # Rounding lets the first of equal plans win on every platform.
        return max(plans, key=lambda plan: round(self._merit(plan), 6))

    def plan(self, width_share: float, height_share: float) -> FloorPlan:
        width = self.room[0] * width_share
        height = self.room[1] * height_share
        nodes = {
            node: Box.at((round(x * width), round(y * height)), *self.node_sizes[node])
            for node, (x, y) in self.places.items()
        }
        plan = FloorPlan(nodes, panels={}, frames={})
        link_points = [
            between(nodes[source].centre, nodes[target].centre, share)
            for source, target in self.links
            for share in LINK_SAMPLES
        ]
        for node in self.panel_sizes:
            self._add_panel(plan, node, link_points)
        for title, members in self.groups.items():
            boxes = [nodes[node] for node in members]
            boxes += [plan.panels[node] for node in members if node in plan.panels]
            frame = Box.around(boxes).grown(FRAME_MARGIN)
            title_width = text_width(title, bold=True) + 3 * FRAME_MARGIN
            plan.frames[title] = Box.at(frame.centre, max(frame.width, title_width), frame.height)
        return plan

    def _add_panel(self, plan: FloorPlan, node: str, link_points: list[Place]) -> None:
        # A panel is further from any other node than from its own.
        obstacles = [box.grown(STEM_LENGTH) for id, box in plan.nodes.items() if id != node]
        obstacles += plan.panels.values()
        bounds = plan.bounds
        middle = Box.around(plan.nodes.values()).centre
        costs = {}
        merits = {}
        for box in _places_beside(plan.nodes[node], self.panel_sizes[node], middle):
            left, top, right, bottom = box.grown(STEM_LENGTH)
            covered = sum(left < x < right and top < y < bottom for x, y in link_points)
            overlaps = sum(map(box.grown(CLEARANCE).overlaps, obstacles))
            costs[box] = OVERLAP_COST * overlaps + COVERED_LINK_COST * covered
            new_bounds = Box.around([bounds, box.grown(2 * CLEARANCE)])
            merits[box] = zoom_to_fit(new_bounds, self.room) - costs[box]
        plan.panels[node] = max(merits, key=lambda box: merits[box])
        plan.cost += costs[plan.panels[node]]

    def _merit(self, plan: FloorPlan) -> float:
        pairs = [*combinations(plan.nodes.values(), 2), *combinations(plan.frames.values(), 2)]
        for title, frame in plan.frames.items():
            boxes = [*plan.nodes.items(), *plan.panels.items()]
            pairs += [(frame, box) for node, box in boxes if node not in self.groups[title]]
        overlaps = sum(first.grown(2 * CLEARANCE).overlaps(second) for first, second in pairs)

        zoom = zoom_to_fit(plan.bounds, self.room)
        lengths = [
            min(1, math.dist(plan.nodes[source].centre, plan.nodes[target].centre) / LONG_LINK)
            for source, target in self.links
        ]
        spaciousness = LONG_LINK_VALUE * math.fsum(lengths) / max(1, len(lengths))
        spaciousness += HEIGHT_VALUE * zoom * plan.bounds.height / self.room[1]
        return zoom * (1 + spaciousness) - plan.cost - OVERLAP_COST * overlaps


def _places_beside(node: Box, size: Size, middle: Place) -> list[Box]:
    """Return where a panel can stand, first the places away from the cluster's middle."""
    width, height = size
    x, y = node.centre
    across = (node.width + width) / 2 + STEM_LENGTH
    down = (node.height + height) / 2 + STEM_LENGTH
    flush = (height - node.height) / 2  # this aligns their tops or bottoms
    centres = [(x, y + down), (x, y - down)]
    outwards = math.copysign(across, x - middle[0])
    sides = [(x + dx, y + dy) for dx in (outwards, -outwards) for dy in (0, flush, -flush)]
    if y < middle[1]:
        centres.reverse()
    centres[1:1] = sides
    return [Box.at(centre, width, height) for centre in centres]
