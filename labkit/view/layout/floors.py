"""Where the cards stand: in columns, on a ring, or, if there are too many, as discs or dots."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from itertools import combinations
from typing import NamedTuple

from labkit.view.layout import cards, graphs, pictograms, seating
from labkit.view.layout.cards import FORMS, Contents, Form, Interior
from labkit.view.layout.cast import MAX_NAMED_NODES, Cast, Demand
from labkit.view.layout.plan import NAME_SIZE, SMALL_SIZE, Card, Floor, Place, Plan, Shape
from labkit.view.layout.seating import Groups, Party
from labkit.view.layout.text import text_width


class Space(NamedTuple):
    """The room for a floor, and the least width of the corridor that its links cross."""

    width: int
    height: int
    corridor: int

    @property
    def comfortable_height(self) -> int:
        return round(COMFORTABLE_SHARE * self.height)


# Each of these fits its place when it is shrunk to `MIN_SCALE`.
WIDE = Space(width=1120, height=330, corridor=230)  # a cell of a notebook
NARROW = Space(width=340, height=580, corridor=64)  # a phone
SPACES = (
    WIDE,
    Space(width=925, height=330, corridor=170),  # beside a prediction or the file browser
    Space(width=750, height=330, corridor=120),  # the debugger, or a page of the book
    Space(width=708, height=330, corridor=105),  # between a prediction and the file browser
    Space(width=520, height=330, corridor=90),  # beside the inspector
    NARROW,
)

MARGIN = 8  # around the floor, for the outlines of partitions
# Gaps fill a floor only up to this share of its height, since a frame may have rows of buttons.
COMFORTABLE_SHARE = 0.88
MIN_CARD_GAP = 5
MAX_CARD_GAP = 30
SHARE_STEP = 8  # the precision with which columns share a width
# Cards are arranged at both widths to find a column's least width. At the first, a name and its
# status take two lines, which can make the narrowest form too high.
SQUEEZED_WIDTHS = (cards.MIN_CARD_WIDTH, 220)
HEADING_HEIGHT = 20  # of a group's title
UNGROUPED_HEADING = "others"  # without it, cards below a group would seem to belong to that group
MAX_STRETCH = 190  # of one corridor; on a longer link, the cards would seem unrelated
# Every card has room for a status like this, which any node can get.
COMMON_STATUS_WIDTH = 74
# The highest and lowest cards of a ring stand further in, by this share of the corridor.
RING_INSET = 0.4
# The links of a ring bend inwards, or they would graze the emblems between their ends.
MAX_STRAIGHT_RING_SIZE = 5
BEND_PER_NODE = 0.15
MAX_BEND = 0.5

MAX_LARGE_DISCS = 12  # these have a status below their names
DISC_RADII = {MAX_LARGE_DISCS: 22, 30: 17, MAX_NAMED_NODES: 13}  # by the most discs
MAX_DISC_TEXT_WIDTH = 130
MAX_DOT_RADIUS = 9
DOT_SHARE = 0.36  # a dot's radius, relative to the distance between two
MAX_SILENT_NODES = 9  # among more, no links are drawn until somebody speaks
MAX_LINKS = 70  # a denser mesh is drawn without its links

MAX_CLIENT_CARDS = 12  # more would leave the nodes no room for what they hold
CROWD_HEIGHT = 270
CROWD_PITCH = 16  # the greatest distance between two of its dots
CROWD_ASPECT_RATIO = 12  # it is about this many times as high as wide


def make_plan(
    cast: Cast,
    *,
    groups: Groups,
    columns: Sequence[str] = (),
    is_ring: bool = False,
    emblems: Mapping[str, str] | None = None,
) -> Plan:
    """Lay out a picture. The options are those of `Focus`, whose `pictograms` are the `emblems`."""
    floors: list[Floor] = []
    for space in SPACES:
        floor = _floor(cast, groups, space, columns=columns, is_ring=is_ring)
        # A renderer would never choose a floor that is no narrower than the one before.
        if not floors or floor["width"] < floors[-1]["width"]:
            floors.append(floor)

    emblem_by_id = dict.fromkeys(cast.clients, pictograms.CLIENT)
    for patterns, name in (emblems or {}).items():
        emblem_by_id |= dict.fromkeys(seating.matching(patterns, cast.ids), name)
    names = {pictograms.SERVER, *pictograms.BY_LOOK.values(), *emblem_by_id.values()}
    return Plan(
        floors=floors,
        links=[list(link) for link in sorted(_links(cast) | cast.cut_links)],
        clients=list(cast.clients),
        emblems=emblem_by_id,
        pictograms={
            name: pictograms.pictogram_path(name) for name in sorted(names | cast.pictograms)
        },
    )


def _links(cast: Cast) -> set[tuple[str, str]]:
    """Return the pairs that are drawn with a link, each in alphabetical order."""
    links = cast.contacts | {(min(edge), max(edge)) for edge in cast.edges or []}
    if len(links) > MAX_LINKS + len(cast.edges or []) or len(cast.nodes) > MAX_NAMED_NODES:
        return set()
    if cast.edges is not None or len(cast.nodes) > MAX_SILENT_NODES:
        return links

    mesh = set(combinations(sorted(cast.nodes), 2))
    if not links:  # Until anybody has spoken, the nodes must not seem cut off from each other.
        return mesh
    if mesh & links:
        return links
    # Only clients have spoken. Their requests will probably travel on to the other nodes.
    contacted = {id for link in links for id in link}
    return links | {pair for pair in mesh if len(contacted.intersection(pair)) == 1}


def _floor(
    cast: Cast, groups: Groups, space: Space, *, columns: Sequence[str], is_ring: bool
) -> Floor:
    """Return the most detailed floor for which there is room."""
    ring_order = graphs.ring_order(cast.nodes, cast.edges)
    has_topology = ring_order is None and not graphs.is_complete(cast.nodes, cast.edges)
    holds_something = any(cast.demands[id] for id in cast.ids)
    follows_topology = has_topology and not (columns or is_ring or holds_something)
    if follows_topology and graphs.MIN_NODES <= len(cast.ids) <= MAX_NAMED_NODES:
        return _discs(cast, cast.ids, space, is_ring=False)
    if not cast.ids or len(cast.nodes) > MAX_NAMED_NODES:
        return _dots(cast.ids, space)
    if len(cast.clients) > MAX_CLIENT_CARDS and (floor := _beside_a_crowd(cast, groups, space)):
        return floor
    if len(cast.ids) > MAX_NAMED_NODES:
        return _dots(cast.ids, space)

    circle = [*cast.clients, *(ring_order or cast.nodes)]
    parties = None
    if columns:
        parties = seating.authors_columns(cast, columns)
    elif not (is_ring or ring_order):
        parties = seating.default_columns(cast, groups)

    if space is NARROW:
        single_column = [id for party in parties or [circle] for id in party]
        floor = _columns(cast, [single_column], groups, space)
    else:
        floor = _columns(cast, parties, groups, space) if parties else None
        floor = floor or _ring(cast, circle, space)
    return floor or _discs(cast, circle, space, is_ring=True)


def _beside_a_crowd(cast: Cast, groups: Groups, space: Space) -> Floor | None:
    """Give the nodes one column of cards, and put their many clients opposite it, as dots."""
    row_count = math.isqrt(CROWD_ASPECT_RATIO * len(cast.clients))
    pitch = min(CROWD_PITCH, CROWD_HEIGHT // row_count)
    crowd_width = pitch * math.ceil(len(cast.clients) / row_count)
    floor = _columns(
        cast, [cast.nodes], groups, space._replace(corridor=space.corridor + crowd_width)
    )
    if floor is None:
        return None

    extra_height = max(0, row_count * pitch + 2 * MARGIN - floor["height"])
    floor["height"] += extra_height
    for card in floor["cards"].values():
        card["column"] = 1
        card["y"] += extra_height // 2
    top = (floor["height"] - row_count * pitch) / 2
    dot = Shape(radius=max(1, round(DOT_SHARE * pitch)), box=None, name=None, status=None, rooms=[])
    for index, id in enumerate(cast.clients):
        file, row = divmod(index, row_count)
        centre = (MARGIN + (file + 0.5) * pitch, top + (row + 0.5) * pitch)
        floor["cards"][id] = _card(floor, dot, centre, drift=0) | {"facing": 1}
    return floor


@dataclass
class _Column:
    """Cards of one form and one width, each in the middle of its row. The headings are by id."""

    form: Form
    interiors: dict[str, Interior]
    headings: dict[str, str]
    row_heights: list[int] = field(init=False)

    def __post_init__(self) -> None:
        interiors = self.interiors.values()
        self.row_heights = [cards.card_height(interior, self.form) for interior in interiors]

    @property
    def width(self) -> int:
        widths = [cards.card_width(interior, self.form) for interior in self.interiors.values()]
        heading_widths = [
            text_width(heading, SMALL_SIZE, bold=True) + cards.PADDING + self.form.radius
            for heading in self.headings.values()
        ]
        return max(widths + heading_widths)

    def height(self, gap: int = MIN_CARD_GAP) -> int:
        gaps = gap * (len(self.row_heights) - 1)
        return sum(self.row_heights) + gaps + HEADING_HEIGHT * len(self.headings)

    def gap(self, height: int, max_gap: int) -> int:
        """Return the gap at which the cards fill a height, as far as `max_gap` allows."""
        gap = (height - self.height(gap=0)) // max(1, len(self.interiors) - 1)
        return min(max(gap, MIN_CARD_GAP), max_gap)

    def centres(self, floor_height: int, gap: int) -> dict[str, int]:
        """Return the y of each emblem, with the column halfway up a floor."""
        centres = {}
        top = (floor_height - self.height(gap)) / 2
        for id, height in zip(self.interiors, self.row_heights, strict=True):
            top += HEADING_HEIGHT if id in self.headings else 0
            centres[id] = math.ceil(top + height / 2)
            top += height + gap
        return centres


def _kind(cast: Cast, id: str) -> tuple[str, tuple[str, ...] | None]:
    return seating.family(id), cast.programs.get(id)


def _contents(cast: Cast, id: str, column: Party) -> Contents:
    """Return what a card holds. It has the same room as its peers, so that their slots line up.

    A column that holds nothing throughout a finished run leaves that room to the other columns.
    """
    own_slots = cast.demands[id].keys()
    kin = [other for other in cast.nodes if _kind(cast, other) == _kind(cast, id)]
    neighbours = [other for other in column if cast.demands[other].keys() == own_slots]
    may_hold_something = cast.is_live or any(cast.demands[other] for other in column)
    holders = [*kin, *neighbours] if may_hold_something else []
    demands: dict[str, Demand] = {}
    for peer in holders:
        for slot, demand in cast.demands[peer].items():
            if slot in own_slots or not slot.startswith("moves"):
                demands[slot] = demand | demands.get(slot, Demand())
    peers = [id, *kin, *neighbours]
    return Contents(
        name_width=max(text_width(peer, NAME_SIZE, bold=True) for peer in peers) + 2,
        status_width=max(COMMON_STATUS_WIDTH, *(cast.status_widths[peer] for peer in peers)),
        demands=tuple(sorted(demands.items(), key=_rank_in_card)),
    )


def _rank_in_card(slot_and_demand: tuple[str, Demand]) -> int:
    """Votes come and go, so they follow the other elements. The learner's moves are last."""
    kind, _ = slot_and_demand[0].split()
    return {"tally": 1, "moves": 2}.get(kind, 0)


def _candidates(
    cast: Cast, ids: Party, groups: Groups, max_width: int, max_height: int
) -> list[_Column]:
    """Return a column in each form that is low enough."""
    titles = {id: title for title, members in groups.items() for id in members}
    headings = {
        id: titles.get(id, UNGROUPED_HEADING)
        for previous, id in zip(["", *ids], ids, strict=False)
        if titles.get(id) != titles.get(previous)
    }
    contents = {id: _contents(cast, id, ids) for id in ids}
    columns = [
        _Column(form, {id: cards.arrange(contents[id], form, max_width) for id in ids}, headings)
        for form in FORMS
    ]
    return [column for column in columns if column.height() <= max_height]


def _fit_column(
    cast: Cast, ids: Party, groups: Groups, max_width: int, max_height: int
) -> _Column | None:
    """Return the column in the form that leaves out least, or None if none is low enough."""

    def shortcomings(column: _Column) -> tuple[int, float]:
        loss = sum(interior.loss for interior in column.interiors.values())
        return max(0, column.width - max_width), round(loss, 2)

    candidates = _candidates(cast, ids, groups, max_width, max_height)
    return min(candidates, key=shortcomings, default=None)


def _fit_columns(
    cast: Cast, parties: list[Party], groups: Groups, width: int, height: int
) -> list[_Column] | None:
    """Share a width evenly among columns, except where one needs more or has no use for it."""
    limits = []
    for party in parties:
        widest = _fit_column(cast, party, groups, width, height)
        if widest is None:
            return None
        squeezed = [
            column
            for max_width in SQUEEZED_WIDTHS
            for column in _candidates(cast, party, groups, max_width, height)
        ]
        complete = [column.width for column in squeezed if column.form.max_elements is None]
        limits.append((min([widest.width, *complete]), widest.width))
    if sum(least for least, _ in limits) > width:  # some elements must go
        limits = [(0, most) for _, most in limits]

    for even_share in range(width, -SHARE_STEP, -SHARE_STEP):
        shares = [min(max(even_share, least), most) for least, most in limits]
        if sum(shares) <= width:
            break
    columns = (
        _fit_column(cast, party, groups, share, height)
        for party, share in zip(parties, shares, strict=True)
    )
    fitted_columns = [column for column in columns if column is not None]
    return fitted_columns if len(fitted_columns) == len(parties) else None


def _level_rows(columns: list[_Column], max_height: int) -> None:
    """Give columns with equally many cards the same rows, so that links between them are level."""
    for column in columns:
        own_heights = column.row_heights
        peers = [other.row_heights for other in columns if len(other.interiors) == len(own_heights)]
        shared_heights = [max(row) for row in zip(*peers, strict=True)]
        if column.height() + sum(shared_heights) - sum(own_heights) <= max_height:
            column.row_heights = shared_heights


def _columns(cast: Cast, parties: list[Party], groups: Groups, space: Space) -> Floor | None:
    corridor_count = max(1, len(parties) - 1)
    # Two corridors are each a little narrower than a single one.
    corridor = space.corridor if corridor_count == 1 else space.corridor * 2 // 3
    cards_width = space.width - 2 * MARGIN - corridor_count * corridor
    max_height = space.height - 2 * MARGIN
    columns = _fit_columns(cast, parties, groups, cards_width, max_height)
    if columns is None:
        return None

    _level_rows(columns, max_height)
    gaps = [column.gap(space.comfortable_height - 2 * MARGIN, MAX_CARD_GAP) for column in columns]
    heights = [column.height(gap) for column, gap in zip(columns, gaps, strict=True)]
    floor = _empty_floor(bend=None, height=max(heights) + 2 * MARGIN)
    floor["stretch"] = 0 if space is NARROW else MAX_STRETCH * corridor_count
    left = MARGIN if len(columns) > 1 else MARGIN + corridor
    for index, (column, gap) in enumerate(zip(columns, gaps, strict=True)):
        facing = 1 if index == 0 and len(columns) > 1 else -1
        x = left + column.width if facing > 0 else left
        drift = index / corridor_count if len(columns) > 1 else 1.0
        centres = column.centres(floor["height"], gap)
        for id, y in centres.items():
            shape = cards.shape_of(column.interiors[id], column.form, column.width, facing)
            card = _card(floor, shape, (x, y), drift)
            card |= {"column": index, "facing": facing, "heading": column.headings.get(id, "")}
            floor["cards"][id] = card
        if index == 1:
            floor["lane"] = _lane(column, centres, gap)
        left += column.width + corridor
    floor["width"] = left - corridor + MARGIN
    return floor


def _lane(column: _Column, centres: Mapping[str, int], gap: int) -> int:
    """Return a y at which links can pass a column: in the gap above its middle card."""
    id = list(centres)[len(centres) // 2]
    top = centres[id] - cards.card_height(column.interiors[id], column.form) // 2
    top -= HEADING_HEIGHT if id in column.headings else 0
    return top - gap // 2 if len(centres) > 1 else max(MARGIN // 2, top - MAX_CARD_GAP)


def _ring(cast: Cast, ids: Party, space: Space) -> Floor | None:
    """Put emblems on a ring, clockwise from the upper left, with their cards pointing outwards."""
    if len(ids) == 1:
        return _columns(cast, [ids], {}, space._replace(corridor=2 * MARGIN + FORMS[0].radius))
    right_count = math.ceil(len(ids) / 2)
    sides = [[ids[0], *reversed(ids[1 + right_count :])], ids[1 : 1 + right_count]]
    if len(ids) == 2:
        return _columns(cast, sides, {}, space)

    corridor = space.corridor * 3 // 2
    max_height = space.height - 2 * MARGIN
    max_width = (space.width - 2 * MARGIN - corridor) // 2
    left, right = (_fit_column(cast, side, {}, max_width, max_height) for side in sides)
    if left is None or right is None:
        return None
    columns = [left, right]
    full_height = max(space.comfortable_height - 2 * MARGIN, *map(_Column.height, columns))
    floor = _empty_floor(bend=_ring_bend(len(ids)), height=full_height + 2 * MARGIN)
    floor["width"] = sum(column.width for column in columns) + corridor + 2 * MARGIN
    floor["stretch"] = MAX_STRETCH
    for index, column in enumerate(columns):
        facing = -1 if index else 1
        # The shorter side of an odd ring stands opposite the gaps of the longer one.
        height = full_height if len(sides[index]) == right_count else full_height * 4 // 5
        gap = column.gap(height, max_gap=height)
        outer_x = MARGIN + column.width if facing > 0 else floor["width"] - MARGIN - column.width
        for id, y in column.centres(floor["height"], gap).items():
            inset = RING_INSET * (2 * y / floor["height"] - 1) ** 2
            shape = cards.shape_of(column.interiors[id], column.form, column.width, facing)
            drift = inset if facing > 0 else 1 - inset
            card = _card(floor, shape, (outer_x + facing * inset * corridor, y), drift)
            floor["cards"][id] = card | {"column": index, "facing": facing}
    return floor


def _ring_bend(size: int) -> float:
    return round(min(MAX_BEND, BEND_PER_NODE * max(0, size - MAX_STRAIGHT_RING_SIZE)), 2)


def _discs(cast: Cast, ids: Party, space: Space, *, is_ring: bool) -> Floor:
    """Put emblems with their names on a ring, or else in the shape of the topology."""
    has_status = len(ids) <= MAX_LARGE_DISCS
    radius = next(radius for count, radius in DISC_RADII.items() if len(ids) <= count)
    text_widths = [text_width(id, NAME_SIZE, bold=True) + 2 for id in ids]
    if has_status:
        text_widths += [COMMON_STATUS_WIDTH, *(cast.status_widths[id] for id in ids)]
    width = min(MAX_DISC_TEXT_WIDTH, space.width // 5, max(text_widths))
    text_height = cards.LINE_HEIGHT * (2 if has_status else 1)
    # From an emblem's centre to that of its texts, if they stand beside it or below it.
    reach = radius + MARGIN + width // 2
    rise = radius + MARGIN + text_height // 2

    floor = _empty_floor(bend=_ring_bend(len(ids)) if is_ring else 0, height=space.height)
    floor["width"] = space.width * 3 // 4 if space is WIDE else space.width
    floor["stretch"] = MAX_STRETCH
    left = reach + width // 2
    top = rise + text_height // 2 if is_ring else radius + MARGIN
    across = floor["width"] - 2 * left
    down = space.height - 2 * top
    if is_ring:
        places = dict(zip(ids, graphs.on_ellipse(len(ids), across / down), strict=True))
    else:
        places = graphs.places(ids, [*(cast.edges or []), *sorted(cast.contacts)])
        if down > across:
            places = {id: (y, x) for id, (x, y) in places.items()}
    centres = {id: (left + x * across, top + y * down) for id, (x, y) in places.items()}

    # A name keeps away from the other emblems, from the links, and from the names before it.
    taken = [*centres.values(), *(_middle(centres[a], centres[b]) for a, b in cast.edges or [])]
    for id, (x, y) in centres.items():
        offsets = [(0, rise), (0, -rise), (reach, 0), (-reach, 0)]
        if is_ring:  # only outwards
            outwards = (x - floor["width"] / 2, y - space.height / 2)
            offsets = [(dx, dy) for dx, dy in offsets if dx * outwards[0] + dy * outwards[1] > 0]
        else:
            offsets = [
                (dx, dy) for dx, dy in offsets if rise / 2 < y + dy < space.height - rise / 2
            ]
        name_x, text_y = _roomiest((x, y), offsets, taken)
        taken.append((x + name_x, y + text_y))
        name_y = text_y - (text_height - cards.LINE_HEIGHT) // 2
        shape = Shape(
            radius=radius,
            box=None,
            name=[name_x, name_y, width],
            status=[name_x, name_y + cards.LINE_HEIGHT, width] if has_status else None,
            rooms=[],
        )
        floor["cards"][id] = _card(floor, shape, (x, y), drift=places[id][0])
    return floor


def _middle(first: Place, second: Place) -> Place:
    return (first[0] + second[0]) / 2, (first[1] + second[1]) / 2


def _roomiest(centre: Place, offsets: list[tuple[int, int]], taken: list[Place]) -> tuple[int, int]:
    """Return the offset from a centre that leads furthest from all other places that are taken."""

    def clearance(offset: tuple[int, int]) -> int:
        place = (centre[0] + offset[0], centre[1] + offset[1])
        return round(min(math.dist(place, other) for other in taken if other != centre))

    return max(offsets, key=clearance)


def _dots(ids: Party, space: Space) -> Floor:
    """Put the nodes into a grid of about the shape of the space."""
    width = space.width - 2 * MARGIN
    height = space.height - 2 * MARGIN
    column_count = max(1, math.ceil(math.sqrt(len(ids) * width / height)))
    row_count = max(1, math.ceil(len(ids) / column_count))
    pitch = min(width / column_count, height / row_count)
    radius = max(1, min(MAX_DOT_RADIUS, round(DOT_SHARE * pitch)))
    shape = Shape(radius=radius, box=None, name=None, status=None, rooms=[])

    floor = _empty_floor(bend=0, height=round(row_count * pitch) + 2 * MARGIN)
    floor["width"] = round(column_count * pitch) + 2 * MARGIN
    for index, id in enumerate(ids):
        row, column = divmod(index, column_count)
        centre = (MARGIN + (column + 0.5) * pitch, MARGIN + (row + 0.5) * pitch)
        floor["cards"][id] = _card(floor, shape, centre, drift=0)
    return floor


def _empty_floor(*, bend: float | None, height: int) -> Floor:
    return Floor(bend=bend, width=0, height=height, stretch=0, lane=0, shapes=[], cards={})


def _card(floor: Floor, shape: Shape, centre: Place, drift: float) -> Card:
    """Return a card for a floor, and add its shape unless the floor has an equal one."""
    if shape not in floor["shapes"]:
        floor["shapes"].append(shape)
    x, y = centre
    return Card(
        x=round(x),
        y=round(y),
        drift=round(drift, 2),
        column=0,
        facing=0,
        shape=floor["shapes"].index(shape),
        heading="",
    )
