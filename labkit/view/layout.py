"""Places the nodes in the picture: by their links, their names, who talks to whom, or on rings."""

import math
from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from itertools import combinations, pairwise
from typing import Any, TypeVar

from labkit.engine.data.kinds import EventKind

Place = tuple[float, float]
# The names of a node's first public attributes. Nodes that run the same program share them.
Program = tuple[str, ...]
Vertex = TypeVar("Vertex")

# Who talks to whom is read from the first events only, so that the layout of a live run settles.
LAYOUT_EVENTS = 2_000
# Coordinates are rounded to keep the document small.
DECIMALS = 4

MIN_GROUP_SIZE = 3  # fewer nodes with the same prefix do not get a row
MAX_COLUMN_SIZE = 7
CIRCLE_WIDTH = 1.2  # of a tier that is drawn as a circle, in columns

# The sizes up to which a cluster fits on one ring or on two, and the distance between rings.
MAX_NODES_ON_ONE_RING = 16
MAX_NODES_ON_TWO_RINGS = 36
RING_SPACING = 0.36
# More nodes than this are spaced for the ellipse that a wide picture makes of the circle.
MAX_POLYGON_SIZE = 8
ELLIPSE_ASPECT_RATIO = 1.8
ELLIPSE_SAMPLES = 720

# An iteration of stress majorization takes quadratic time, so large graphs are drawn as rings.
MAX_STRESS_NODES = 60
STRESS_ITERATIONS = 150
GOLDEN_ANGLE = 2.4  # radians


def positions(
    nodes: Sequence[str],
    edges: list[list[str]] | None,
    events: dict[str, list[Any]] | None = None,
    groups: Mapping[str, Sequence[str]] | None = None,
) -> list[Place]:
    """Return a place for each node, in order, with coordinates from -1 to 1.

    Args:
        nodes: The nodes' ids.
        edges: The links, or None if the cluster is fully connected.
        events: The run's events as columns. Only the first `LAYOUT_EVENTS` are read.
        groups: The nodes that must stay together, by the title of their frame.
    """
    places = None
    if groups:
        places = _place_groups(nodes, [list(members) for members in groups.values()])
    elif edges:
        places = _place_by_links(nodes, edges)
    elif named_groups := _groups_by_prefix(nodes):
        places = _place_in_rows(nodes, list(named_groups.values()))
    elif events:
        places = _place_by_traffic(nodes, events)
    return places or _place_on_rings(len(nodes))


def _rounded_place(x: float, y: float) -> Place:
    return round(x, DECIMALS), round(y, DECIMALS)


def frames_by_name(nodes: Sequence[str]) -> dict[str, list[str]]:
    """Return the groups that get a frame although the author has named none, by their titles.

    There are none unless several are named by a letter. A word, as in phone1, and the usual n only
    say what kind of node it is.
    """
    groups = _groups_by_prefix(nodes)
    letters = [prefix for prefix in groups if len(prefix) == 1 and prefix != "n"]
    if len(letters) < 2:
        return {}
    return {f"group {prefix}": members for prefix, members in groups.items()}


def _groups_by_prefix(nodes: Sequence[str]) -> dict[str, list[str]]:
    """Return the groups that names such as a1, a2, a3, b1, b2, b3 show.

    Next to three groups or more there may be a few other nodes, such as their controller.
    The result is empty if the names do not fit this pattern.
    """
    nodes_by_prefix: dict[str, list[str]] = defaultdict(list)
    for node in nodes:
        nodes_by_prefix[node.rstrip("0123456789")].append(node)
    groups = {
        prefix: members
        for prefix, members in nodes_by_prefix.items()
        if len(members) >= MIN_GROUP_SIZE
    }
    ungrouped = _ungrouped(nodes, groups.values())
    min_groups = 3 if ungrouped else 2
    if len(groups) < min_groups or len(ungrouped) > MAX_COLUMN_SIZE:
        return {}
    return groups


def _ungrouped(nodes: Sequence[str], groups: Iterable[list[str]]) -> list[str]:
    grouped = {node for members in groups for node in members}
    return [node for node in nodes if node not in grouped]


def _place_groups(nodes: Sequence[str], groups: list[list[str]]) -> list[Place] | None:
    """Place an author's groups side by side, or in rows if they are too wide for that."""
    if len(groups) > 2 and any(len(members) >= MIN_GROUP_SIZE for members in groups):
        return _place_in_rows(nodes, groups)
    tiers = list(groups)
    if ungrouped := _ungrouped(nodes, groups):
        # Between two groups, their links to the other nodes cross neither frame.
        tiers.insert(1 if len(groups) == 2 else 0, ungrouped)
    if len(tiers) == 1:
        return None
    circular_tiers = {tier for tier, members in enumerate(tiers) if members in groups}
    return _place_in_columns(nodes, dict(enumerate(tiers)), circular_tiers)


def _place_in_rows(nodes: Sequence[str], groups: list[list[str]]) -> list[Place]:
    """Give each group a row. The other nodes stand in a column on the left."""
    ungrouped = _ungrouped(nodes, groups)
    places: dict[str, Place] = {}
    for row, node in enumerate(ungrouped):
        places[node] = _rounded_place(-1.0, (2 * row + 1) / len(ungrouped) - 1)

    left = -0.3 if ungrouped else -1
    # Every second node stands lower, so that it does not hide the messages between its neighbours.
    stagger = 0.3 / len(groups)
    for row, members in enumerate(groups):
        top = (2 - stagger) * row / (len(groups) - 1) - 1
        for column, node in enumerate(members):
            x = left + (1 - left) * column / max(1, len(members) - 1)
            y = top + stagger if column % 2 else top
            places[node] = (x, round(y, DECIMALS))
    return [places[node] for node in nodes]


def _place_by_traffic(nodes: Sequence[str], events: dict[str, list[Any]]) -> list[Place] | None:
    """Arrange the nodes in tiers from left to right, such as customers, balancer and servers.

    A program's tier is its distance from the first tier, in the graph of which programs talk to
    each other. The result is None if there is only one tier.
    """
    programs = _program_by_node(nodes, events)
    partners: dict[Program, set[Program]] = defaultdict(set)
    called_by_clients = set()
    talking_among_themselves = set()
    rows = zip(events["kind"][:LAYOUT_EVENTS], events["node"], events["peer"], strict=False)
    kind: EventKind
    for kind, sender, receiver in rows:
        if kind == "invoke" and receiver in programs:
            called_by_clients.add(programs[receiver])
        elif kind == "send" and sender in programs and receiver in programs:
            if programs[sender] == programs[receiver]:
                talking_among_themselves.add(programs[sender])
            else:
                partners[programs[sender]].add(programs[receiver])
                partners[programs[receiver]].add(programs[sender])
    if len(partners) < 2:
        return None

    first_tier = called_by_clients & partners.keys()
    if not first_tier:
        # Start at an end of the chain: with the fewest partners, and then with the fewest nodes.
        sizes = Counter(programs.values())
        first_tier = {min(partners, key=lambda program: (len(partners[program]), sizes[program]))}
    tier_of = _distances(partners, first_tier)

    tiers: dict[int, list[str]] = defaultdict(list)
    for node in nodes:
        tiers[tier_of.get(programs[node], 0)].append(node)
    if len(tiers) < 2:
        return None
    circular_tiers = {tier_of.get(program, 0) for program in talking_among_themselves}
    return _place_in_columns(nodes, tiers, circular_tiers)


def _program_by_node(nodes: Sequence[str], events: dict[str, list[Any]]) -> dict[str, Program]:
    programs: dict[str, Program] = dict.fromkeys(nodes, ())
    rows = zip(events["kind"][:LAYOUT_EVENTS], events["node"], events["data"], strict=False)
    kind: EventKind
    for kind, node, attributes in rows:
        if kind == "state" and node in programs and not programs[node]:
            programs[node] = tuple(sorted(attributes))
    return programs


def _distances(
    neighbours: Mapping[Vertex, set[Vertex]], sources: Iterable[Vertex]
) -> dict[Vertex, int]:
    """Return how many edges each reachable vertex is from a source, by breadth-first search."""
    distances: dict[Vertex, int] = {}
    frontier = set(sources)
    distance = 0
    while frontier:
        distances |= dict.fromkeys(frontier, distance)
        frontier = {other for vertex in frontier for other in neighbours[vertex]} - distances.keys()
        distance += 1
    return distances


def _place_in_columns(
    nodes: Sequence[str], tiers: dict[int, list[str]], circular_tiers: set[int]
) -> list[Place]:
    """Give each tier a column, or several if it is large.

    The nodes of a circular tier talk to each other. They stand around a circle instead, so that
    their messages can be seen.
    """
    places: dict[str, Place] = {}
    left = 0.0
    for tier, members in sorted(tiers.items()):
        if tier in circular_tiers and 3 <= len(members) <= 2 * MAX_COLUMN_SIZE:
            for node, (x, y) in zip(members, _place_on_circle(len(members)), strict=True):
                places[node] = (left + CIRCLE_WIDTH * (x + 1) / 2, y)
            left += CIRCLE_WIDTH + 1
            continue
        column_count = math.ceil(len(members) / MAX_COLUMN_SIZE)
        for column_index in range(column_count):
            column = members[column_index::column_count]
            for node, y in zip(column, column_heights(len(column)), strict=True):
                places[node] = (left, y)
            left += 1

    width = max(x for x, _ in places.values())
    return [_rounded_place(2 * places[node][0] / width - 1, places[node][1]) for node in nodes]


def column_heights(count: int) -> list[float]:
    """Return the y coordinates of the nodes in a column."""
    if count == 1:
        return [0.0]
    if count == 2:
        return [-0.62, 0.62]  # at the edges of the picture, two nodes would look unrelated
    return [2 * row / (count - 1) - 1 for row in range(count)]


def _place_on_rings(count: int) -> list[Place]:
    """Place nodes on up to three concentric rings, in proportion to their circumferences."""
    if count == 1:
        return [(0.0, 0.0)]
    if count == 2:
        return [(-0.75, 0.0), (0.75, 0.0)]
    if count <= MAX_NODES_ON_ONE_RING:
        ring_count = 1
    elif count <= MAX_NODES_ON_TWO_RINGS:
        ring_count = 2
    else:
        ring_count = 3

    radii = [1.0 - RING_SPACING * ring for ring in range(ring_count)]
    places: list[Place] = []
    for ring, radius in enumerate(radii):
        unplaced_count = count - len(places)
        share = round(unplaced_count * radius / sum(radii[ring:]))
        offset = 0.5 if ring % 2 else 0.0  # stagger neighbouring rings
        places += [
            _rounded_place(radius * x, radius * y) for x, y in _place_on_circle(share, offset)
        ]
    return places


def _place_on_circle(count: int, offset: float = 0.0) -> list[Place]:
    """Place nodes clockwise from the top. On an ellipse, `offset` turns them by part of a step."""
    if count > MAX_POLYGON_SIZE:
        return _place_on_ellipse(count, offset)
    angles = [2 * math.pi * index / count for index in range(count)]
    corners = [(math.sin(angle), -math.cos(angle)) for angle in angles]
    # A polygon with an odd number of corners is stretched down to the bottom of the picture.
    bottom = max(y for _, y in corners)
    return [_rounded_place(x, 2 * (y + 1) / (bottom + 1) - 1) for x, y in corners]


def _place_on_ellipse(count: int, offset: float) -> list[Place]:
    """Place nodes on the unit circle so that they are evenly spaced once it is stretched."""
    angles = [2 * math.pi * sample / ELLIPSE_SAMPLES for sample in range(ELLIPSE_SAMPLES + 1)]
    arc_lengths = [0.0]  # along the ellipse, up to each angle
    for start, end in pairwise(angles):
        dx = ELLIPSE_ASPECT_RATIO * (math.sin(end) - math.sin(start))
        dy = math.cos(end) - math.cos(start)
        arc_lengths.append(arc_lengths[-1] + math.hypot(dx, dy))

    circumference = arc_lengths[-1]
    places = []
    for index in range(count):
        angle = angles[bisect_left(arc_lengths, circumference * (index + offset) / count)]
        places.append(_rounded_place(math.sin(angle), -math.cos(angle)))
    return places


def _place_by_links(nodes: Sequence[str], edges: list[list[str]]) -> list[Place] | None:
    """Lay out a topology. The result is None if it is tiny, too large or fully connected."""
    count = len(nodes)
    if not 3 <= count <= MAX_STRESS_NODES:
        return None
    index_of = {node: index for index, node in enumerate(nodes)}
    neighbours: dict[int, set[int]] = {index: set() for index in range(count)}
    for source, target in edges:
        neighbours[index_of[source]].add(index_of[target])
        neighbours[index_of[target]].add(index_of[source])
    if all(len(peers) == count - 1 for peers in neighbours.values()):
        return None

    ring = _ring_order(neighbours)
    if ring is not None:
        circle = _place_on_circle(count)
        return [circle[ring.index(index)] for index in range(count)]
    hops = [_hops_from(index, neighbours) for index in range(count)]
    return _fit_to_square(_minimize_stress(hops))


def _ring_order(neighbours: dict[int, set[int]]) -> list[int] | None:
    """Return the nodes in order around the ring, if their links form exactly one ring."""
    if any(len(peers) != 2 for peers in neighbours.values()):
        return None
    order = [0, min(neighbours[0])]
    while len(order) < len(neighbours):
        [next_node] = neighbours[order[-1]] - {order[-2]}
        if next_node == 0:
            return None  # the ring closes before it has visited every node
        order.append(next_node)
    return order


def _hops_from(start: int, neighbours: dict[int, set[int]]) -> list[int]:
    """Return how many links away each node is. An unreachable one is just beyond all others."""
    distances = _distances(neighbours, [start])
    unreachable_hops = max(distances.values()) + 2
    return [distances.get(index, unreachable_hops) for index in neighbours]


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
    return [_rounded_place(x, y) for x, y in zip(xs, ys, strict=True)]


def _scale_to_unit_range(values: list[float]) -> list[float]:
    """Scale values to the range from -1 to 1."""
    lowest = min(values)
    span = (max(values) - lowest) or 1.0
    return [2 * (value - lowest) / span - 1 for value in values]
