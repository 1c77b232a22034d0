"""Discs in the shape of a graph, between their clients and a table of what they hold."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterator
from itertools import product

from labkit.engine.data.shortening import number_text
from labkit.engine.data.topology import Topology
from labkit.view.layout import graphs, table
from labkit.view.layout.discs import MAX_DISC_TEXT_WIDTH, MAX_LARGE_DISCS
from labkit.view.layout.fitting import Column, fit_column
from labkit.view.layout.inventory import Inventory
from labkit.view.layout.plan import (
    NAME_SIZE,
    SMALL_SIZE,
    Graph,
    Layout,
    LogKey,
    PlacedText,
    Ring,
    Shape,
)
from labkit.view.layout.spaces import MARGIN, NARROW, WIDE, Space, empty_layout, make_card
from labkit.view.layout.text import text_width, truncated

# With more than `MAX_LARGE_DISCS`, a graph gets small ones, and the height of a laptop's screen.
LARGE_RADIUS = 19
SMALL_RADIUS = 15
LARGE_GRAPH_HEIGHT = 420
MIN_AREA_PER_NODE = 7000  # in square pixels; a narrow picture grows higher to provide it
LINK_CLEARANCES = {LARGE_RADIUS: 6, SMALL_RADIUS: 2}  # Short links have no length to spare.

MAX_TABLE_SHARE = 0.58  # of the width beside the clients
TABLE_WIDTH_STEP = 80  # so that a live graph does not move whenever a value gets longer
CLIENT_RADIUS = 13
CLIENT_SIZE = 52  # the width and the height of an avatar with a name below it

TEXT_HEIGHT = 17
TEXT_GAP = 6  # from a disc, for the ring of its timer
TEXT_INSET = 30  # leaves room for texts beside the outer discs
# Where a text is tried beside its disc, and a weight along its link, the best place first.
TEXT_SIDES = (1 + 1j, 1j, -1j, 1, -1, -1 + 1j, -1 - 1j, 1 - 1j)
WEIGHT_SHARES = (0.5, 0.42, 0.58, 0.34, 0.66, 0.26, 0.74)
ONE_WAY_WEIGHT_SHARES = (0.32, 0.25, 0.39)  # if the way back has another weight
HEAD_CORNERS = (0, -9 + 4j, -9 - 4j)  # of a one-way link that points to the right

SQUARE_SIZE = 5  # the precision with which texts avoid each other
DISC_SQUARE = 1.2  # in radii: the square within a disc, which leaves its corners to the texts
# A text can still be read across a link, but not across a disc or another text.
LINK_COST = 1
COVER_COST = 10


def as_a_graph(inventory: Inventory, space: Space) -> Layout:
    """Lay out a graph. If no table fits, each disc has its status beside it."""
    is_large = len(inventory.nodes) > MAX_LARGE_DISCS
    height = max(space.height, LARGE_GRAPH_HEIGHT) if is_large else space.height
    height = max(height, MIN_AREA_PER_NODE * len(inventory.nodes) // space.width)
    layout = empty_layout(bend=0, height=height)
    layout["width"] = width = space.width
    left = _place_clients(inventory, layout)

    if space is NARROW:  # The table stands below the graph.
        if rows := _fit_rows(inventory, width - left - 2 * MARGIN):
            table_height = rows.height() + 2 * MARGIN
            height = WIDE.height
            layout["height"] = max(space.height, height + table_height)
            table_rows = table.Rows(inventory, layout, rows, left + MARGIN, table_height)
            for id, card in table_rows.place(inventory.nodes, []).items():
                layout["cards"][id] = card | {"y": card["y"] + height}
    else:
        max_width = round(MAX_TABLE_SHARE * (width - left))
        max_width = min(max_width, width - left - table.MIN_RING_WIDTH)
        if rows := _fit_rows(inventory, max_width):
            step = TABLE_WIDTH_STEP if inventory.is_live else 1
            table_width = step * math.ceil(rows.width / step)
            width -= min(max_width, table_width) + MARGIN
            layout["cards"] |= table.Rows(inventory, layout, rows, width, height).place(
                inventory.nodes, []
            )
            width -= MARGIN

    if inventory.bare_attribute:
        height -= TEXT_HEIGHT
        key = f"beside each node: {inventory.bare_attribute.replace('_', ' ')}"
        x = width - MARGIN - text_width(key, SMALL_SIZE)
        layout["log_key"] = LogKey(y=height + TEXT_HEIGHT // 2, texts={key: x}, lines="", dashes="")
    grid = _OccupancyGrid(left, width, height, radius=SMALL_RADIUS if is_large else LARGE_RADIUS)
    _place_discs(inventory, layout, grid, has_table=rows is not None)
    return layout


def _fit_rows(inventory: Inventory, width: int) -> Column | None:
    if not any(inventory.demands[id] for id in inventory.nodes):
        return None
    return table.fit_rows(inventory, width, WIDE.height - 2 * MARGIN)


def _place_clients(inventory: Inventory, layout: Layout) -> int:
    """Put the clients on the left, as small as their contents allow, and return their width."""
    if not inventory.clients:
        return 0
    height = layout["height"] - 2 * MARGIN
    needs_cards = any(
        inventory.demands[id] or inventory.status_widths[id] for id in inventory.clients
    )
    has_space = layout["width"] >= table.MAX_CLIENT_WIDTH + table.MIN_RING_WIDTH
    column = fit_column(inventory, inventory.clients, {}, table.MAX_CLIENT_WIDTH, height)
    if column and needs_cards and has_space:
        table.place_clients(layout, column)
        return MARGIN + column.width + column.form.radius

    pitch = min(CLIENT_SIZE, height / len(inventory.clients))
    name = [0, CLIENT_RADIUS + TEXT_HEIGHT * 2 // 3, CLIENT_SIZE] if pitch == CLIENT_SIZE else None
    radius = math.ceil(CLIENT_RADIUS * pitch / CLIENT_SIZE)
    shape = Shape(radius=radius, box=None, name=name, status=None, rooms=[])
    top = (layout["height"] - pitch * (len(inventory.clients) - 1)) / 2
    for row, id in enumerate(inventory.clients):
        centre = (CLIENT_SIZE / 2, top + row * pitch)
        layout["cards"][id] = make_card(layout, shape, centre, drift=0)
    return CLIENT_SIZE


def _place_discs(
    inventory: Inventory, layout: Layout, grid: _OccupancyGrid, *, has_table: bool
) -> None:
    radius = grid.radius
    name_size = NAME_SIZE if radius == LARGE_RADIUS else SMALL_SIZE
    name_widths = {id: text_width(id, name_size, bold=True) for id in inventory.nodes}
    has_long_names = max(name_widths.values()) > 2 * radius - table.NAME_PADDING
    line_count = int(has_long_names) + int(not has_table)

    inset = complex(radius + MARGIN, radius + MARGIN)
    if line_count:
        inset += complex(TEXT_INSET if layout["width"] > NARROW.width else MARGIN, TEXT_HEIGHT)
    topology = inventory.topology or Topology(nodes=tuple(inventory.nodes), edges=())
    arrows_form_ring = set(inventory.ring_of_arrows) == set(inventory.nodes)
    order = inventory.ring_of_arrows if arrows_form_ring else inventory.nodes
    offsets = graphs.places(topology, tuple(order), grid.size - 2 * inset, radius)
    centres = {id: grid.centre + offsets[id] for id in inventory.nodes}
    links = graphs.visible_links(topology)
    for start, end in links:
        grid.add_link(centres[start], centres[end])
    for centre in centres.values():
        grid.reserve([centre], DISC_SQUARE * complex(radius, radius))

    discs = {id: _rounded(centre) for id, centre in centres.items()}
    layout["ring"] = Ring(centre=_rounded(grid.centre), radius=radius, discs=discs, splits=[])
    layout["graph"] = Graph(
        clearance=LINK_CLEARANCES[radius],
        name_size=name_size,
        names={},
        weights=_weights(topology, centres, grid),
        heads=_heads(topology, centres, radius + LINK_CLEARANCES[radius]),
    )
    degrees = Counter(id for link in links for id in link)
    is_ring = all(degree == 2 for degree in degrees.values())
    for id, centre in centres.items():
        status_width = 0 if has_table else inventory.status_widths[id]
        name_width = name_widths[id] if has_long_names else 0
        width = min(MAX_DISC_TEXT_WIDTH, max(status_width, name_width))
        size = complex(width, line_count * TEXT_HEIGHT)
        x, y = _rounded(grid.claim_beside(centre, size, prefers_outside=is_ring))
        half_leading = (line_count - 1) * TEXT_HEIGHT // 2
        if has_long_names:
            name = truncated(id, width, name_size, bold=True)
            layout["graph"]["names"][id] = {"text": name, "x": x, "y": y - half_leading}
        if not has_table:  # All that remains of the node's row is its status.
            status = [x, y + half_leading, width]
            shape = Shape(radius=0, box=None, name=[0, 0, 0], status=status, rooms=[])
            layout["cards"][id] = make_card(layout, shape, (centre.real, centre.imag), drift=0)


def _weights(topology: Topology, centres: graphs.Points, grid: _OccupancyGrid) -> list[PlacedText]:
    labels = []
    for (start, end), weight in topology.weights.items():
        weight_back = topology.weights.get((end, start))
        if weight_back == weight and end < start:
            continue
        shares = WEIGHT_SHARES if weight_back in (None, weight) else ONE_WAY_WEIGHT_SHARES
        choices = [centres[start] + share * (centres[end] - centres[start]) for share in shares]
        text = number_text(weight)
        size = complex(text_width(text, SMALL_SIZE) + TEXT_GAP, TEXT_HEIGHT)
        # Its own link is in the way wherever it stands.
        grid.add_link(centres[start], centres[end], -LINK_COST)
        x, y = _rounded(grid.reserve(choices, size))
        grid.add_link(centres[start], centres[end])
        labels.append(PlacedText(text=text, x=x, y=y))
    return labels


def _heads(topology: Topology, centres: graphs.Points, distance: int) -> str:
    """Return the SVG path of a head for each one-way link, at a distance from its receiver."""
    if not topology.directed:
        return ""
    path = ""
    ways_back = {(end, start) for start, end in topology.edges}
    for start, end in sorted(set(topology.edges) - ways_back):
        heading = graphs.unit(centres[end] - centres[start])
        corners = [centres[end] + (corner - distance) * heading for corner in HEAD_CORNERS]
        path += f"M{' '.join(f'{corner.real:.1f} {corner.imag:.1f}' for corner in corners)}z"
    return path


def _rounded(point: complex) -> list[int]:
    return [round(point.real), round(point.imag)]


class _OccupancyGrid:
    """The graph's part of a layout, as a grid that records what is drawn in each square."""

    def __init__(self, left: int, right: int, height: int, radius: int):
        self.radius = radius
        self.size = complex(right - left, height)
        self.centre = left + self.size / 2
        self._costs: Counter[tuple[int, ...]] = Counter()

    def add_link(self, start: complex, end: complex, cost: int = LINK_COST) -> None:
        count = math.ceil(abs(end - start) / SQUARE_SIZE)
        for step in range(1, count):
            point = start + (end - start) * step / count
            self._costs[tuple(_rounded(point / SQUARE_SIZE))] += cost

    def reserve(self, choices: list[complex], size: complex) -> complex:
        """Occupy a box around the first of the `choices` that covers least, and return that one."""

        def squares(centre: complex) -> Iterator[tuple[int, int]]:
            left, top = _rounded((centre - size / 2) / SQUARE_SIZE)
            right, bottom = _rounded((centre + size / 2) / SQUARE_SIZE)
            return product(range(left, right + 1), range(top, bottom + 1))

        def cost(centre: complex) -> int:
            return sum(self._costs.get(square, 0) for square in squares(centre))

        best = min(choices, key=cost)
        self._costs.update(dict.fromkeys(squares(best), COVER_COST))
        return best

    def claim_beside(self, disc: complex, size: complex, *, prefers_outside: bool) -> complex:
        """Occupy a box beside a disc, and return its offset from the disc."""
        sides = list(TEXT_SIDES)
        if prefers_outside:
            offset = disc - self.centre
            outwards = complex(offset.real / self.size.real**2, offset.imag / self.size.imag**2)
            sides.sort(key=lambda side: abs(graphs.unit(side) - graphs.unit(outwards)))
        choices = []
        for side in sides:
            corner = disc + graphs.unit(side) * (self.radius + TEXT_GAP)
            centre = corner + complex(side.real * size.real, side.imag * size.imag) / 2
            choices.append(self.centre + graphs.within(centre - self.centre, self.size - size))
        return self.reserve(choices, size) - disc
