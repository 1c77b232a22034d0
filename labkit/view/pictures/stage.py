"""Draws the cluster as the player does: nodes, links, panels, partitions and messages."""

from __future__ import annotations

import math
from functools import partial
from itertools import combinations

from labkit.view.director import short
from labkit.view.layout import Place
from labkit.view.pictures import svg
from labkit.view.pictures.floor_plan import FloorPlan, Planner, Size, unit_places, zoom_to_fit
from labkit.view.pictures.footage import Appearance, Connectivity, Footage, Journey, evenly, family
from labkit.view.pictures.panels import Panel
from labkit.view.pictures.partitions import partition_shapes
from labkit.view.pictures.shot import Shot, arriving, visible
from labkit.view.pictures.svg import Box, Drawing

# Beyond these numbers the picture would be too crowded to read.
MAX_DETAILED_NODES = 14  # with more, a node has only its name and its colour
MAX_NAMED_NODES = 50  # with more, each node is a dot in a grid
MAX_PANELS = 10
MAX_LINKS = 66
MAX_TRAILS = 4
MAX_PLAIN_LABELS = 24  # among more messages, only those with a tag have a text

NODE_HEIGHT = 56
SMALL_NODE_HEIGHT = 28
NAME_SIZE = 15
DETAIL_SIZE = 11
LINE_HEIGHT = 13
MAX_DETAIL_WIDTH = 84  # a longer status has several lines
MESSAGE_HEIGHT = 20
DOT_RADIUS = 5
MIN_ZOOM = 0.88  # the picture grows in height rather than make its text smaller than this
LOSS_SECONDS = 1.2  # for which a lost message stays
# Where on its way a message rests if its place is taken.
RESTING_SHARES = (0.5, 0.3, 0.7, 0.1, 0.9)
WAITING_SHARE = 0.6  # of its way, where a message that is held back waits
RELEASE_SECONDS = 0.4  # for the rest of its way
POINTER_LENGTH = 11  # of the arrow that shows the direction of a message at rest
CROWN = "m-10 0l-2-9l7 4l5-7l5 7l7-4l-2 9z"


def links_of(footage: Footage) -> list[tuple[str, str]]:
    """Return the links of the topology, and those that messages use."""
    pairs = list(footage.contacts)
    pairs += footage.data.get("edges") or []
    # One silent node is a spare. Several only have not spoken yet, and must not seem cut off.
    silent_nodes = set(footage.nodes).difference(*pairs)
    has_structure = footage.data.get("edges") or footage.story.get("groups")
    if len(silent_nodes) > 1 and not has_structure and len(footage.nodes) <= MAX_DETAILED_NODES:
        pairs += combinations(footage.nodes, 2)
    links = sorted({(min(pair), max(pair)) for pair in pairs if pair[0] != pair[1]})
    return links if len(links) <= MAX_LINKS else []


class Stage:
    """The picture of a cluster during a shot, in a room whose height it may exceed."""

    def __init__(self, footage: Footage, shot: Shot, room: Size):
        self._footage = footage
        self._shot = shot
        self._room = room
        self._ids = [*footage.nodes, *footage.clients]
        self._links = links_of(footage)
        panels = {id: Panel(footage, id, shot) for id in self._ids}
        self._panels = {id: panel for id, panel in panels.items() if panel.height}
        if len(self._panels) > MAX_PANELS:
            self._panels = {}
        self._plan = self._grid_plan() if len(self._ids) > MAX_NAMED_NODES else self._best_plan()

    def draw(self) -> Drawing:
        plan = self._plan
        shapes = self._shot.show(self._footage.network, self._network)
        shapes += "".join(_frame(title, box) for title, box in plan.frames.items())
        messages, trails = self._messages()
        shapes += trails
        shapes += "".join(self._panel(id) for id in plan.panels)
        for id, box in plan.nodes.items():
            node = self._shot.show(self._footage.appearances[id], partial(self._node, id))
            place = f"translate({svg.point(box.centre)})"
            shapes += svg.tag("g", node, data_node=id, transform=place)
        shapes += messages

        width, height = self._room
        bounds = plan.bounds
        height = max(height, bounds.height * min(MIN_ZOOM, width / bounds.width))
        zoom = zoom_to_fit(bounds, (width, height))
        x, y = bounds.centre
        origin = svg.point((width / 2 - zoom * x, height / 2 - zoom * y))
        transform = f"translate({origin})scale({zoom:.2f})"
        return Drawing(svg.tag("g", shapes, transform=transform), height)

    def _grid_plan(self) -> FloorPlan:
        width, height = self._room
        columns = math.ceil(math.sqrt(len(self._ids) * width / height))
        pitch = width // columns
        diameter = pitch * 2 // 3
        nodes = {}
        for index, id in enumerate(self._ids):
            row, column = divmod(index, columns)
            nodes[id] = Box.at((column * pitch, row * pitch), diameter, diameter)
        return FloorPlan(nodes, panels={}, frames={})

    def _best_plan(self) -> FloorPlan:
        sizes: dict[str, Size] = {}  # nodes of one family look alike
        for id in self._ids:
            width, height = self._node_size(id)
            widest, highest = sizes.get(family(id), (0, 0))
            sizes[family(id)] = (max(width, widest), max(height, highest))
        planner = Planner(
            places=unit_places(self._footage),
            node_sizes={id: sizes[family(id)] for id in self._ids},
            panel_sizes={id: (panel.width, panel.height) for id, panel in self._panels.items()},
            links=self._links,
            groups=self._footage.story.get("groups", {}),
            room=self._room,
        )
        return planner.best_plan()

    def _node_size(self, id: str) -> Size:
        if len(self._ids) > MAX_DETAILED_NODES:
            return max(SMALL_NODE_HEIGHT, svg.chip_width(short(id))), SMALL_NODE_HEIGHT
        versions = [_details(look) for look in self._shot.values(self._footage.appearances[id])]
        widths = [svg.text_width(line, DETAIL_SIZE) for details in versions for line in details]
        widths.append(svg.text_width(short(id), NAME_SIZE, bold=True))
        line_count = 1 + max(map(len, versions))
        padding = 10 + 4 * line_count  # outer lines reach further into the rounded corners
        height = max(NODE_HEIGHT, line_count * LINE_HEIGHT + padding)
        return max(height, max(widths) + padding), height

    def _node(self, id: str, appearance: Appearance) -> list[str]:
        if appearance.look == "absent":
            return []
        size = self._plan.nodes[id]
        box = Box.at((0, 0), size.width, size.height)
        rounding = 10 if id in self._footage.clients else box.height / 2
        shape = svg.rectangle(box, rx=rounding, **_node_style(appearance))
        if appearance.look == "leader":
            shape += svg.tag("path", d=f"M{svg.point((0, box.top - 1))}{CROWN}", fill="blue")
        elif appearance.look == "down":
            shape += svg.cross((box.right - 6, box.top + 6))

        if len(self._ids) <= MAX_DETAILED_NODES:
            details = _details(appearance)
            top = -len(details) * LINE_HEIGHT / 2
            shape += svg.text(short(id), (0, top - 1), size=NAME_SIZE, bold=True)
            for index, line in enumerate(details, start=1):
                shape += svg.text(line, (0, top + index * LINE_HEIGHT + 1), size=DETAIL_SIZE)
        elif len(self._ids) <= MAX_NAMED_NODES:
            shape += svg.text(short(id), (0, 0))
        return [shape]

    def _panel(self, id: str) -> str:
        box = self._plan.panels[id]
        x, y = self._plan.nodes[id].centre
        shapes = self._panels[id].draw(owner=(x - box.left, y - box.top))
        return svg.moved(shapes, (box.left, box.top))

    def _network(self, network: Connectivity) -> list[str]:
        """Draw the partition and the links."""
        nodes = self._plan.nodes
        whole: list[tuple[Place, Place]] = []
        severed: list[tuple[Place, Place]] = []
        for source, target in self._links:
            links = severed if network.blocks(source, target) else whole
            links.append((nodes[source].centre, nodes[target].centre))
        has_letters = len(nodes) <= MAX_DETAILED_NODES
        shapes = partition_shapes(network.sides, nodes, has_letters=has_letters)
        shapes += svg.lines(whole, stroke="edge", stroke_width=2.5)
        return [shapes + svg.lines(severed, stroke="red", stroke_dasharray="2 6")]

    def _messages(self) -> tuple[str, str]:
        """Draw the messages, and the trails that remain if none with a text is left."""
        shot = self._shot
        journeys = [
            journey
            for journey in self._footage.journeys
            if journey.start <= shot.end and journey.end > shot.start
            if journey.source != journey.target
        ]
        taken = [*self._plan.nodes.values(), *self._plan.panels.values()]
        needs_tag = len(journeys) > MAX_PLAIN_LABELS or bool(self._footage.authors_tags)
        shapes = ""
        labelled = []
        for journey in evenly(journeys, shot.detail):
            words, colour = self._footage.label(journey)
            if needs_tag and journey.send.id not in self._footage.tags:
                words = ""
            if words:
                labelled.append(journey)
            shapes += self._message(journey, words, colour, taken)
        if any(journey.end > shot.end for journey in labelled):
            return shapes, ""
        return shapes, visible(self._trails(labelled, taken), shot.clock(shot.end.time))

    def _trails(self, journeys: list[Journey], taken: list[Box]) -> str:
        """Draw the last messages as arrows, so that a run that has fallen silent shows them."""
        latest = {(journey.source, journey.target): journey for journey in journeys}
        arrows = labels = ""
        for journey in sorted(latest.values(), key=lambda journey: journey.end)[-MAX_TRAILS:]:
            words, colour = self._footage.label(journey)
            start, end = self._route(journey, _message_box("").grown(2))
            end = self._uncovered_end(start, svg.between(start, end, journey.reach))
            if self._passes_behind_a_node(journey, start, end):
                continue
            places = [svg.between(start, end, share) for share in RESTING_SHARES]
            tip = Box.at(end, POINTER_LENGTH, POINTER_LENGTH)
            box = svg.claim(places, _message_box(words).width, MESSAGE_HEIGHT, [*taken, tip])
            if box is None:
                continue
            taken.append(box)
            labels += svg.chip(words, box, colour, rx=10)
            if journey.is_lost:
                arrows += svg.lines([(start, end)], stroke=colour or "muted") + svg.cross(end)
            else:
                arrows += svg.arrow(start, end, colour or "muted")
        return arrows + labels

    def _passes_behind_a_node(self, journey: Journey, start: Place, end: Place) -> bool:
        """Return whether an arrow would seem to come from a node that has no part in it."""
        ends = (journey.source, journey.target)
        others = [box for id, box in self._plan.nodes.items() if id not in ends]
        places = (svg.between(start, end, percent / 100) for percent in range(0, 100, 2))
        return any(box.overlaps(Box.at(place, 0, 0)) for place in places for box in others)

    def _uncovered_end(self, start: Place, end: Place) -> Place:
        """Shorten an arrow until no panel hides its head."""
        for percent in range(100, 0, -2):
            place = svg.between(start, end, percent / 100)
            head = Box.at(place, POINTER_LENGTH, POINTER_LENGTH)
            if not any(map(head.overlaps, self._plan.panels.values())):
                return place
        return end

    def _message(self, journey: Journey, words: str, colour: str | None, taken: list[Box]) -> str:
        """Draw a message on its way. One that is still there at the end is added to `taken`."""
        shot = self._shot
        box = _message_box(words)
        route = self._route(journey, box)
        since, halt = map(shot.clock, journey.flight)
        arrival = shot.clock(journey.end.time)
        first_place = svg.between(*route, _progress(journey, shot.start.time))
        last_place = halting_place = svg.between(*route, _progress(journey, shot.end.time))

        dot = svg.tag("circle", r=DOT_RADIUS, fill=colour or "muted")
        shape = svg.chip(words, box, colour, rx=10, stroke_width=1.5) if words else dot
        until = arrival
        if journey.end > shot.end:
            until = math.inf
            places = [last_place, *(svg.between(*route, share) for share in RESTING_SHARES)]
            room = box.grown(POINTER_LENGTH / 2) if words else box
            if free_box := svg.claim(places, room.width, room.height, taken):
                last_place = halting_place = free_box.centre
                pointer = _pointer(route, box, colour) if words else ""
                shape = visible(pointer, halt) + shape
            elif free_box := svg.claim(places, DOT_RADIUS, DOT_RADIUS, taken):
                last_place = halting_place = free_box.centre
                shape = visible(shape, 0, halt) + visible(dot, halt)
            else:
                until = halt  # it would cover a text
        elif journey.is_lost:
            until += LOSS_SECONDS
            shape = visible(shape, 0, arrival) + visible(_lost_message(words, box), arrival)
        elif halt < arrival:
            last_place = route[1]
            release = max(halt, arrival - RELEASE_SECONDS)
            shape = arriving(shape, _offset(halting_place, last_place), release, arrival)

        shape = arriving(shape, _offset(first_place, halting_place), since, halt)
        appearance = 0 if journey.start.time < shot.start.time else since
        return visible(svg.moved(shape, last_place), appearance, until)

    def _route(self, journey: Journey, message: Box) -> tuple[Place, Place]:
        """Return where a message begins and ends: beside the nodes, on the right of the link."""
        source = self._plan.nodes[journey.source]
        target = self._plan.nodes[journey.target]
        length = math.dist(source.centre, target.centre) or 1
        dx = (target.centre[0] - source.centre[0]) / length
        dy = (target.centre[1] - source.centre[1]) / length
        # Messages in opposite directions pass each other.
        offset = (dx**2 * message.height + dy**2 * message.width) / 2

        def beside(node: Box, direction: int) -> Place:
            across = dx / (node.width + message.width)
            down = dy / (node.height + message.height)
            touching_distance = 0.5 / (math.hypot(across, down) or 1)
            # A fifth of even the shortest link is left for the motion.
            distance = direction * min(touching_distance, 0.4 * length)
            x, y = node.centre
            return x + dx * distance - dy * offset, y + dy * distance + dx * offset

        return beside(source, 1), beside(target, -1)


def _node_style(appearance: Appearance) -> dict[str, object]:
    """Return the SVG attributes of a node's outline."""
    if not appearance.is_running:
        return {"fill": "edge", "stroke": "muted", "stroke_dasharray": "3 3"}
    if appearance.colour is None:
        return {"fill": "raised", "stroke": "muted", "stroke_width": 1.5}
    return {
        "fill": f"pale {appearance.colour}",
        "stroke": appearance.colour,
        "stroke_width": 2.5,
        "stroke_dasharray": "6 3" if appearance.look == "candidate" else None,
    }


def _details(appearance: Appearance) -> list[str]:
    details = appearance.details
    return [line for detail in details for line in svg.wrap(detail, MAX_DETAIL_WIDTH, DETAIL_SIZE)]


def _progress(journey: Journey, time: float) -> float:
    """Return the share of its way that a message has flown, up to where it first halts."""
    start, halt = journey.flight
    reach = WAITING_SHARE if halt < journey.end.time else journey.reach
    if time <= start:
        return 0
    return reach if time >= halt else reach * (time - start) / (halt - start)


def _offset(place: Place, origin: Place) -> str:
    return f"translate({round(place[0] - origin[0])}px,{round(place[1] - origin[1])}px)"


def _pointer(route: tuple[Place, Place], message: Box, colour: str | None) -> str:
    (x1, y1), (x2, y2) = route
    across = (x2 - x1) / (message.right + POINTER_LENGTH)
    down = (y2 - y1) / (message.bottom + POINTER_LENGTH)
    scale = max(abs(across), abs(down)) or 1
    return svg.arrow((0, 0), ((x2 - x1) / scale, (y2 - y1) / scale), colour or "muted")


def _message_box(words: str) -> Box:
    return Box.at((0, 0), svg.chip_width(words) + 6, MESSAGE_HEIGHT)


def _lost_message(words: str, box: Box) -> str:
    if not words:
        return svg.cross((0, 0))
    label = svg.chip(words, box, "red", rx=10, stroke_dasharray="3 2")
    return label + svg.cross((box.right, box.top))


def _frame(title: str, box: Box) -> str:
    width = svg.text_width(title, bold=True) + 10
    label = Box.at((box.left + 12 + width / 2, box.top), width, 14)
    shapes = svg.rectangle(box, rx=12, fill="none", stroke="line")
    shapes += svg.rectangle(label, fill="page")
    return shapes + svg.text(title, label.centre, bold=True, colour="muted")
