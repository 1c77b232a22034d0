"""Places for nodes that follow a topology or an ellipse, with coordinates from 0 to 1."""

from __future__ import annotations

import math
from bisect import bisect_left
from collections.abc import Iterable, Sequence
from functools import lru_cache
from itertools import combinations, pairwise

from labkit.view.layout.plan import Place

Edges = Iterable[Sequence[str]]

# Coordinates are rounded, so that every platform makes the same plan.
DECIMALS = 4
ELLIPSE_SAMPLES = 720
MIN_NODES = 3  # fewer have no shape
STRESS_ITERATIONS = 150
GOLDEN_ANGLE = 2.4  # radians


def _neighbours(nodes: Sequence[str], edges: Edges) -> dict[str, set[str]]:
    neighbours: dict[str, set[str]] = {node: set() for node in nodes}
    for source, target in edges:
        neighbours[source].add(target)
        neighbours[target].add(source)
    return neighbours


def is_complete(nodes: Sequence[str], edges: Edges | None) -> bool:
    """Return whether every node is linked to every other, which is so if there are no `edges`."""
    if not edges:
        return True
    return all(len(peers) == len(nodes) - 1 for peers in _neighbours(nodes, edges).values())


def ring_order(nodes: Sequence[str], edges: Edges | None) -> list[str] | None:
    """Return the nodes in order around the ring, if their links form exactly one ring."""
    neighbours = _neighbours(nodes, edges or [])
    if len(nodes) <= 3 or any(len(peers) != 2 for peers in neighbours.values()):
        return None
    order = [nodes[0], min(neighbours[nodes[0]], key=nodes.index)]
    while len(order) < len(nodes):
        [next_node] = neighbours[order[-1]] - {order[-2]}
        if next_node == nodes[0]:
            return None  # the ring closes before it has visited every node
        order.append(next_node)
    return order


def on_ellipse(count: int, aspect_ratio: float) -> list[Place]:
    """Return places, clockwise from the top, that are evenly spaced once they are stretched."""
    angles = [2 * math.pi * sample / ELLIPSE_SAMPLES for sample in range(ELLIPSE_SAMPLES + 1)]
    points = [((1 + math.sin(angle)) / 2, (1 - math.cos(angle)) / 2) for angle in angles]
    arc_lengths = [0.0]  # along the ellipse, up to each point
    for (x1, y1), (x2, y2) in pairwise(points):
        arc_lengths.append(arc_lengths[-1] + math.hypot(aspect_ratio * (x2 - x1), y2 - y1))

    lengths = (arc_lengths[-1] * index / count for index in range(count))
    chosen_points = (points[bisect_left(arc_lengths, length)] for length in lengths)
    return [(round(x, DECIMALS), round(y, DECIMALS)) for x, y in chosen_points]


def places(nodes: Sequence[str], edges: Edges) -> dict[str, Place]:
    """Lay out a topology of at least `MIN_NODES` nodes. This takes quadratic time."""
    links = frozenset((min(edge), max(edge)) for edge in edges)
    return dict(_cached_places(tuple(nodes), links))


@lru_cache(maxsize=16)  # every floor of every new plan of a live run asks for the same
def _cached_places(nodes: tuple[str, ...], links: frozenset[tuple[str, str]]) -> dict[str, Place]:
    neighbours = _neighbours(nodes, links)
    hops = [_hops_from(node, neighbours) for node in nodes]
    return dict(zip(nodes, _fit_to_square(_minimize_stress(hops)), strict=True))


def _hops_from(start: str, neighbours: dict[str, set[str]]) -> list[int]:
    """Return how many links away each node is. An unreachable one is just beyond all others."""
    distances: dict[str, int] = {}
    frontier = {start}
    distance = 0
    while frontier:
        distances |= dict.fromkeys(frontier, distance)
        frontier = {other for node in frontier for other in neighbours[node]} - distances.keys()
        distance += 1
    return [distances.get(node, distance + 1) for node in neighbours]


def _minimize_stress(hops: list[list[int]]) -> list[Place]:
    """Find places whose distances are close to proportional to the numbers of hops.

    This is stress majorization (Gansner, Koren and North 2004). Each node in turn moves to the
    weighted mean of the places at which it would have the right distance from each other node.
    """
    count = len(hops)
    diameter = max(max(row) for row in hops)
    # A sunflower spiral is an even start that needs no random numbers.
    places = []
    for index in range(count):
        radius = math.sqrt((index + 1) / count)
        angle = GOLDEN_ANGLE * index
        places.append((radius * math.cos(angle), radius * math.sin(angle)))

    for _ in range(STRESS_ITERATIONS):
        for index in range(count):
            x, y = places[index]
            sum_x = sum_y = total_weight = 0.0
            for other, (other_x, other_y) in enumerate(places):
                if other == index:
                    continue
                ideal_distance = hops[index][other] * 2 / diameter
                weight = 1 / ideal_distance**2
                dx = x - other_x
                dy = y - other_y
                distance = math.hypot(dx, dy) or 1e-9
                sum_x += weight * (other_x + ideal_distance * dx / distance)
                sum_y += weight * (other_y + ideal_distance * dy / distance)
                total_weight += weight
            places[index] = (sum_x / total_weight, sum_y / total_weight)
    return places


def _fit_to_square(places: list[Place]) -> list[Place]:
    """Rotate the places so that the farthest pair is level, and stretch them to fill the square."""
    (x1, y1), (x2, y2) = max(combinations(places, 2), key=lambda pair: math.dist(*pair))
    angle = -math.atan2(y2 - y1, x2 - x1)
    cos = math.cos(angle)
    sin = math.sin(angle)
    xs = _scale_to_unit_range([x * cos - y * sin for x, y in places])
    ys = _scale_to_unit_range([x * sin + y * cos for x, y in places])
    return list(zip(xs, ys, strict=True))


def _scale_to_unit_range(values: list[float]) -> list[float]:
    """Scale values to the range from 0 to 1."""
    lowest = min(values)
    span = (max(values) - lowest) or 1.0
    return [round((value - lowest) / span, DECIMALS) for value in values]
