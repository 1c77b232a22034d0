"""Places the nodes in the picture: by their topology, in tiers by who talks to whom, or else on
rings.
"""

import math
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Sequence
from itertools import combinations, pairwise
from typing import Any

Place = tuple[float, float]
READ = 2_000  # events that tell who talks to whom
COLUMN = 7  # nodes in a column, at most
WIDE = 1.2  # columns that a circle takes


def positions(
    nodes: Sequence[str], edges: list[list[str]] | None, events: dict[str, list[Any]] | None = None
) -> list[Place]:
    """A place for each node, in order, in the square from -1 to 1.

    `events`: the first of a run, as columns.
    """
    places = (
        _by_links(list(nodes), edges)
        if edges
        else _groups(nodes) or (_tiers(nodes, events) if events else None)
    )
    return places or _rings(len(nodes))


def _groups(nodes: Sequence[str]) -> list[Place] | None:
    """A row for each group of servers, where names tell them apart: a1, a2, a3, b1, b2, b3.

    None if they don't.

    Next to three groups or more, a few single nodes, such as their controller, stand in a column at
    the left.
    """
    groups: dict[str, list[str]] = defaultdict(list)
    for id in nodes:
        groups[id.rstrip("0123456789")].append(id)
    rows = [group for group in groups.values() if len(group) >= 3]
    rest = [id for group in groups.values() if len(group) < 3 for id in group]
    if len(rows) < (3 if rest else 2) or len(rest) > COLUMN:
        return None
    places: dict[str, Place] = {
        id: (-1.0, round((2 * row + 1) / len(rest) - 1, 4)) for row, id in enumerate(rest)
    }
    left = -0.3 if rest else -1
    lower = 0.3 / len(rows)  # every second node, so that one sees what the first says to the third
    for row, group in enumerate(rows):
        for place, id in enumerate(group):
            down = (2 - lower) * row / (len(rows) - 1) - 1 + lower * (place % 2)
            places[id] = (left + (1 - left) * place / (len(group) - 1), round(down, 4))
    return [places[id] for id in nodes]


def _tiers(nodes: Sequence[str], events: dict[str, list[Any]]) -> list[Place] | None:
    """Customers, balancer, servers: columns from left to right, by who talks to whom.

    None if all nodes are alike.
    """
    kinds = _kinds(nodes, events)
    talks: dict[Any, set[Any]] = defaultdict(set)
    asked = set()  # the kinds that clients talk to
    for kind, sender, receiver in zip(
        events["kind"][:READ], events["node"], events["peer"], strict=False
    ):
        if (
            kind == "send"
            and sender in kinds
            and receiver in kinds
            and kinds[sender] != kinds[receiver]
        ):
            talks[kinds[sender]].add(kinds[receiver])
            talks[kinds[receiver]].add(kinds[sender])
        elif kind == "invoke" and receiver in kinds:
            asked.add(kinds[receiver])
    if len(talks) < 2:
        return None
    size = defaultdict(int, {kind: list(kinds.values()).count(kind) for kind in talks})
    tier = dict.fromkeys(
        asked & talks.keys() or [min(talks, key=lambda kind: (len(talks[kind]), size[kind]))], 0
    )
    frontier = list(tier)
    while frontier:
        reached = sorted({peer for kind in frontier for peer in talks[kind]} - tier.keys())
        tier |= dict.fromkeys(reached, tier[frontier[0]] + 1)
        frontier = reached
    columns: dict[float, list[str]] = defaultdict(list)
    for id in nodes:
        columns[tier.get(kinds[id], 0)].append(id)
    if len(columns) < 2:
        return None
    within = {
        tier.get(kinds[sender], 0)
        for kind, sender, receiver in zip(
            events["kind"][:READ], events["node"], events["peer"], strict=False
        )
        if kind == "send" and sender in kinds and kinds[sender] == kinds.get(receiver)
    }
    return _columns(
        nodes,
        [columns[number] for number in sorted(columns)],
        [n in within for n in sorted(columns)],
    )


def _kinds(nodes: Sequence[str], events: dict[str, list[Any]]) -> dict[str, tuple[str, ...]]:
    """Of each node the names of its first public attributes: the same for nodes that run the same
    program.
    """
    kinds: dict[str, tuple[str, ...]] = dict.fromkeys(nodes, ())
    for kind, id, data in zip(events["kind"][:READ], events["node"], events["data"], strict=False):
        if kind == "state" and id in kinds and not kinds[id]:
            kinds[id] = tuple(sorted(data))
    return kinds


def _columns(nodes: Sequence[str], columns: list[list[str]], circles: list[bool]) -> list[Place]:
    """Places in columns; a long one becomes several.

    `circles`: of which columns the nodes talk to each other, so that they stand around a circle
    instead, and one sees what they say.
    """
    places: dict[str, Place] = {}
    x = 0.0
    for column, circle in zip(columns, circles, strict=True):
        if circle and 3 <= len(column) <= 2 * COLUMN:
            for id, (across, down) in zip(column, _circle(len(column)), strict=True):
                places[id] = (x + WIDE * (across + 1) / 2, down)
            x += WIDE + 1
            continue
        parts = -(-len(column) // COLUMN)
        for part in (column[start::parts] for start in range(parts)):
            reach = 0.0 if len(part) == 1 else 0.62 if len(part) == 2 else 1.0
            for row, id in enumerate(part):
                places[id] = (x, reach * (2 * row / max(1, len(part) - 1) - 1))
            x += 1
    far = max(x for x, _ in places.values())
    return [(round(2 * places[id][0] / far - 1, 4), round(places[id][1], 4)) for id in nodes]


def _rings(count: int) -> list[Place]:
    if count == 1:
        return [(0.0, 0.0)]
    if count == 2:
        return [(-0.75, 0.0), (0.75, 0.0)]
    rings = 1 if count <= 16 else 2 if count <= 36 else 3
    radii = [1.0 - 0.36 * ring for ring in range(rings)]
    places: list[Place] = []
    left = count
    for index, radius in enumerate(radii):
        share = left if index == rings - 1 else round(left * radius / sum(radii[index:]))
        places += [
            (round(radius * x, 4), round(radius * y, 4))
            for x, y in _circle(share, turn=0.5 * (index % 2))
        ]
        left -= share
    return places


def _circle(count: int, turn: float = 0.0) -> list[Place]:
    """Clockwise from the top.

    Many nodes keep equal distances on the ellipse that a wide picture makes of it.
    """
    if count <= 8:
        circle = [
            (math.sin(2 * math.pi * i / count), -math.cos(2 * math.pi * i / count))
            for i in range(count)
        ]
        lowest = max(y for _, y in circle)
        return [(round(x, 4), round(2 * (y + 1) / (lowest + 1) - 1, 4)) for x, y in circle]
    steps = 720
    stretch = 1.8
    angles = [2 * math.pi * i / steps for i in range(steps + 1)]
    along = [0.0]
    for a, b in pairwise(angles):
        along.append(
            along[-1] + math.hypot(stretch * (math.sin(b) - math.sin(a)), math.cos(b) - math.cos(a))
        )
    places = []
    for place in range(count):
        angle = angles[bisect_left(along, along[-1] * (place + turn) / count)]
        places.append((round(math.sin(angle), 4), round(-math.cos(angle), 4)))
    return places


def _by_links(nodes: list[str], edges: list[list[str]]) -> list[Place] | None:
    """Stress majorisation (Gansner, Koren and North 2004): distances in the picture follow the
    number of hops.
    """
    count = len(nodes)
    if not 3 <= count <= 60:
        return None
    index = {id: i for i, id in enumerate(nodes)}
    near: list[set[int]] = [set() for _ in nodes]
    for a, b in edges:
        near[index[a]].add(index[b])
        near[index[b]].add(index[a])
    if all(len(peers) == count - 1 for peers in near):
        return None
    ring = _ring(near)
    if ring is not None:
        circle = _circle(count)
        return [circle[ring.index(node)] for node in range(count)]
    hops = [_hops(near, start) for start in range(count)]
    far = max(max(row) for row in hops)
    places = [
        (r * math.cos(2.4 * i), r * math.sin(2.4 * i))
        for i in range(count)
        for r in [math.sqrt((i + 1) / count)]
    ]
    for _ in range(150):
        for i in range(count):
            x = y = weights = 0.0
            for j in range(count):
                if i == j:
                    continue
                goal = hops[i][j] * 2 / far
                weight = 1 / goal**2
                dx = places[i][0] - places[j][0]
                dy = places[i][1] - places[j][1]
                distance = math.hypot(dx, dy) or 1e-9
                x += weight * (places[j][0] + goal * dx / distance)
                y += weight * (places[j][1] + goal * dy / distance)
                weights += weight
            places[i] = (x / weights, y / weights)
    return _fill_square(places)


def _hops(near: list[set[int]], start: int) -> list[int]:
    """How many links away each node is; a node that cannot be reached is a little farther than the
    farthest.
    """
    found = {start: 0}
    frontier = [start]
    while frontier:
        reached = sorted({peer for node in frontier for peer in near[node]} - found.keys())
        found |= dict.fromkeys(reached, found[frontier[0]] + 1)
        frontier = reached
    beyond = max(found.values()) + 2
    return [found.get(node, beyond) for node in range(len(near))]


def _ring(near: list[set[int]]) -> list[int] | None:
    """The nodes in order, if their links make one ring."""
    if any(len(peers) != 2 for peers in near):
        return None
    order = [0, min(near[0])]
    while len(order) < len(near):
        following = near[order[-1]] - {order[-2]}
        if following == {0}:
            return None
        order += following
    return order


def _fill_square(places: list[Place]) -> list[Place]:
    """Turned so that the picture is wider than high, and stretched to the square."""
    cx, cy = (sum(place[axis] for place in places) / len(places) for axis in (0, 1))
    a, b = max(combinations(places, 2), key=lambda pair: math.dist(*pair))
    turn = -math.atan2(b[1] - a[1], b[0] - a[0])
    cos = math.cos(turn)
    sin = math.sin(turn)
    turned = [((x - cx) * cos - (y - cy) * sin, (x - cx) * sin + (y - cy) * cos) for x, y in places]
    spans = []
    for axis in (0, 1):
        low = min(place[axis] for place in turned)
        high = max(place[axis] for place in turned)
        spans.append((low, (high - low) or 1.0))
    return [
        tuple(round(2 * (place[k] - spans[k][0]) / spans[k][1] - 1, 4) for k in (0, 1))
        for place in turned
    ]  # type: ignore[misc]
