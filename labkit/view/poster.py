"""A static picture of one moment: the cluster as SVG, and the nodes' state as a table.

It needs no JavaScript. The SVG is inside an <img>, because JupyterLab keeps that in an untrusted
notebook.
"""

from __future__ import annotations

import base64
import math
from collections import defaultdict
from collections.abc import Sequence
from itertools import combinations, cycle
from string import ascii_uppercase
from typing import Any, NamedTuple

from markupsafe import Markup

from labkit.display import SVG_STYLE, ink, markup
from labkit.engine.trace.descriptions import brief
from labkit.view.cited import drawn_values, lines_at
from labkit.view.layout import Place, positions
from labkit.view.scene import DrawnFlight, Scene, SceneNode

# Sizes in pixels.
WIDTH = 560
HEIGHT = 350
MIN_RADIUS = 7.0
MAX_RADIUS = 28.0
MIN_RADIUS_FOR_DETAILS = 19  # a smaller node has no room for its term and its status
GROUP_MARGIN = 14  # between a node and the outline of its side of a partition
GRID_MARGIN = 15
LINE_HEIGHT = 13  # of the text below a node
LETTER_WIDTH = 6  # of that text, on average

CIRCLE_SCALE = 1.4  # of the circle around a node that is cut off, relative to the node
GAP_STEP_DEGREES = 10  # between the directions in which a gap between two sides is looked for

# Beyond these numbers the picture would be too crowded to read.
MAX_NAMED_NODES = 150  # with more, each node is a dot in a grid
MAX_IMPLICIT_LINKS = 130  # with more, the links of a fully connected cluster are not drawn
MAX_FLIGHTS = 120

MAX_TABLE_COLUMNS = 10
MAX_TABLE_ROWS = 60
# A long table shows its first rows and folds the others away, unless they are only a few.
UNFOLDED_ROWS = 10
MIN_FOLDED_ROWS = 5

# The paths are drawn for a node of `MAX_RADIUS`.
CROWN = "M-13 0L-15 -11L-6.5 -5L0 -14L6.5 -5L15 -11L13 0Z"

_POSTER = """
<div class="labkit-poster">
  <p><b>{{ title }}</b> · {{ sentence }}</p>
  {% if mark and mark.kind == "violation" %}
    <p class="alarm"><b>Violated at {{ "%.3f" % mark.time }} s:</b> {{ mark.label }}</p>
  {% endif %}
  {% if picture %}
    <img alt="{{ title }}: {{ sentence }}" width="{{ width }}" \
      src="data:image/svg+xml;base64,{{ picture }}">
  {% endif %}
  {{ table }}
  {{ note|safe }}
</div>
"""

_SVG = """
<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {{ width }} {{ height }}" role="img" \
    aria-label="{{ title }}: {{ sentence }}" font-family="system-ui, sans-serif">
  <title>{{ title }}</title>
  <desc>{{ sentence }}</desc>
  {{ style|safe }}
  <rect width="{{ width }}" height="{{ height }}" rx="8" {{ ink(fill="page")|safe }}/>
  {{ background|safe }}
  {% for flight, shapes in flights %}
    <g>
      <title>{{ flight.name }} from {{ flight.source }} to {{ flight.target }}</title>
      {{ shapes|safe }}
    </g>
  {% endfor %}
  {% for node in nodes %}
    <g data-node="{{ node.id }}" transform="translate({{ "%.1f %.1f" % node.place }})">
      {{ node.shapes|safe }}
      {% for label in node.labels %}
        <text text-anchor="middle" {{ label.attributes|safe }}>{{ label.text }}</text>
      {% endfor %}
    </g>
  {% endfor %}
</svg>
"""

_TABLE = """
{% macro table(nodes, omitted) %}
  <table>
    <thead>
      <tr>{% for name in ["node", "role"] + names %}<th scope="col">{{ name }}</th>{% endfor %}</tr>
    </thead>
    <tbody>
      {% for node in nodes %}
        <tr>
          <th scope="row">{{ node.id }}</th>
          <td>{{ node.status }}</td>
          {% for name in names %}
            <td{% if name in node.changed %} class="changed"{% endif %}>
              {{ cell_text(node.attributes.get(name)) }}
            </td>
          {% endfor %}
        </tr>
      {% endfor %}
      {% if omitted %}
        <tr><td colspan="{{ 2 + names|length }}">and {{ omitted }} more nodes</td></tr>
      {% endif %}
    </tbody>
  </table>
{% endmacro %}
{{ table(unfolded, 0) }}
{% if folded %}
  <details>
    <summary>and {{ folded|length + omitted }} more nodes</summary>
    {{ table(folded, omitted) }}
  </details>
{% endif %}
"""


class _Label(NamedTuple):
    """A text at a node, with the SVG attributes that place and style it."""

    text: str
    attributes: str


def poster(
    document: dict[str, Any], scene: Scene, note: str = "", *, with_image: bool = True
) -> str:
    """Return a moment as HTML: a sentence, the picture and the table, followed by `note`.

    The note is HTML, and is not escaped. Unless `with_image` is true, the picture is left out.
    """
    picture = ""
    if with_image:
        picture = base64.b64encode(poster_svg(document, scene).encode()).decode()
    html = markup(
        _POSTER,
        title=_title(document),
        sentence=scene.sentence(),
        mark=scene.mark,
        width=WIDTH,
        picture=picture,
        table=state_table(scene),
        note=note,
    )
    return str(html)


def poster_svg(document: dict[str, Any], scene: Scene) -> str:
    """Draw the cluster at a moment, with its description as the picture's text."""
    places = _pixel_places(document)
    radius = _node_radius(list(places.values()))
    values = drawn_values(document)

    def labels(node: SceneNode) -> list[_Label]:
        if len(places) > MAX_NAMED_NODES:
            return []
        lines = lines_at(values, node.id, scene.count)
        lines = [brief(line, _letters_that_fit(node.id, places)) for line in lines]
        return _node_labels(node, radius, lines)

    nodes = [
        {
            "id": node.id,
            "place": places[node.id],
            "shapes": _node_shapes(node, radius),
            "labels": labels(node),
        }
        for node in scene.nodes
    ]
    # Clients have no place in the picture.
    flights = [
        flight for flight in scene.flights if flight.source in places and flight.target in places
    ]
    svg = markup(
        _SVG,
        width=WIDTH,
        height=HEIGHT,
        title=_title(document),
        sentence=scene.sentence(),
        background=_partition_shapes(scene, places, radius) + _link_shapes(document, scene, places),
        flights=[
            (flight, _flight_shapes(flight, places, radius)) for flight in flights[:MAX_FLIGHTS]
        ],
        nodes=nodes,
        style=SVG_STYLE,
        ink=ink,
    )
    return str(svg)


def state_table(scene: Scene) -> Markup:
    """Return every node's public state as an HTML table, and mark what changed in this step."""
    nodes = scene.nodes[:MAX_TABLE_ROWS]
    fold_at = UNFOLDED_ROWS if len(nodes) >= UNFOLDED_ROWS + MIN_FOLDED_ROWS else len(nodes)
    return markup(
        _TABLE,
        names=attribute_columns(nodes)[:MAX_TABLE_COLUMNS],
        unfolded=nodes[:fold_at],
        folded=nodes[fold_at:],
        omitted=len(scene.nodes) - len(nodes),
        cell_text=cell_text,
    )


def attribute_columns(nodes: Sequence[SceneNode]) -> list[str]:
    """Return the attributes for a table: "term" first, and without "role", which has a column."""
    names = dict.fromkeys(name for node in nodes for name in node.attributes if name != "role")
    return sorted(names, key=lambda name: name != "term")


def cell_text(value: Any, length: int = 24) -> str:
    """Format a value for a table, shortened to about `length` characters."""
    return "—" if value is None else brief(value, length)


def _title(document: dict[str, Any]) -> str:
    return document.get("title") or "Cluster"


def _pixel_places(document: dict[str, Any]) -> dict[str, Place]:
    """Return the centre of each node, in pixels."""
    nodes = document["nodes"]
    if len(nodes) > MAX_NAMED_NODES:
        return _grid_places(nodes)
    unit_places = document.get("positions") or positions(
        nodes, document.get("edges"), document["events"]
    )
    # The margins leave room for a node with its labels. A few nodes are stretched less, so that
    # they still look like a circle.
    half_height = HEIGHT / 2 - 58
    max_aspect_ratio = 1.45 if len(nodes) <= 8 else 2
    half_width = min(WIDTH / 2 - 60, half_height * max_aspect_ratio)
    centre_y = HEIGHT / 2
    if "debugger" in document:
        centre_y -= LINE_HEIGHT  # to make room for the values below the lowest nodes
    return {
        node: (WIDTH / 2 + x * half_width, centre_y + y * half_height)
        for node, (x, y) in zip(nodes, unit_places, strict=True)
    }


def _grid_places(nodes: list[str]) -> dict[str, Place]:
    """Place the nodes row by row, in square cells that fill the picture."""
    width = WIDTH - 2 * GRID_MARGIN
    height = HEIGHT - 2 * GRID_MARGIN
    columns = math.ceil(math.sqrt(len(nodes) * width / height))
    rows = math.ceil(len(nodes) / columns)
    cell_size = min(width / columns, height / rows)

    places = {}
    for index, node in enumerate(nodes):
        row, column = divmod(index, columns)
        x = GRID_MARGIN + cell_size * (column + 0.5)
        y = GRID_MARGIN + cell_size * (row + 0.5)
        places[node] = (x, y)
    return places


def _node_radius(places: list[Place]) -> float:
    """Return a radius that leaves some space between the closest two nodes."""
    if len(places) > MAX_NAMED_NODES:
        return math.dist(places[0], places[1]) / 2.8
    min_distance = min((math.dist(*pair) for pair in combinations(places, 2)), default=math.inf)
    return max(MIN_RADIUS, min(MAX_RADIUS, min_distance / 2.6))


def _letters_that_fit(node: str, places: dict[str, Place]) -> int:
    """Return how long a line below a node may be without meeting an edge or a neighbour's line."""
    x, y = places[node]
    widths = [2 * x, 2 * (WIDTH - x)]
    for other, (other_x, other_y) in places.items():
        if other != node and abs(other_y - y) < 3 * LINE_HEIGHT:
            widths.append(abs(other_x - x))
    return max(1, int(min(widths) / LETTER_WIDTH))


# The functions named `..._shapes` format only numbers and constants, so they need no escaping.


def _link_shapes(document: dict[str, Any], scene: Scene, places: dict[str, Place]) -> str:
    """Draw a line for each link. One that crosses a partition is dotted."""
    if len(scene.nodes) > MAX_NAMED_NODES:
        return ""
    edges = document.get("edges")
    if not edges:
        edges = list(combinations([node.id for node in scene.nodes], 2))
        if len(edges) > MAX_IMPLICIT_LINKS:
            return ""

    lines = []
    for source, target in edges:
        x1, y1 = places[source]
        x2, y2 = places[target]
        ends = f'x1="{x1:.0f}" y1="{y1:.0f}" x2="{x2:.0f}" y2="{y2:.0f}"'
        is_severed = _are_separated(scene.groups or [], source, target)
        dash = ' stroke-dasharray="1 6"' if is_severed else ""
        lines.append(f'<line {ends} {ink(stroke="line")} opacity="0.6"{dash}/>')
    return "".join(lines)


def _are_separated(groups: Sequence[Sequence[str]], a: str, b: str) -> bool:
    """Return whether a partition lies between two nodes. A node in no group reaches all."""
    sides_of_a = {index for index, group in enumerate(groups) if a in group}
    sides_of_b = {index for index, group in enumerate(groups) if b in group}
    return bool(sides_of_a and sides_of_b) and sides_of_a.isdisjoint(sides_of_b)


def _partition_shapes(scene: Scene, places: dict[str, Place], radius: float) -> str:
    """Outline each side of a partition, unless an outline would take in another side's node."""
    sides = [[places[node] for node in group if node in places] for group in scene.groups or []]
    sides = [side for side in sides if side]
    margin = radius + GROUP_MARGIN
    clearance = margin + radius / 2  # a node that an outline only grazes is seen to be outside
    # A shared node counts too: unlike the player's outlines, one of these would hide the other.
    if any(_gap(first, second) < clearance for first, second in combinations(sides, 2)):
        return _intermingled_shapes(sides, radius)
    colours = cycle(("fault", "muted"))
    return "".join(_outline_shapes(side, margin, next(colours)) for side in sides)


def _intermingled_shapes(sides: list[list[Place]], radius: float) -> str:
    """Circle the nodes outside the largest side, and letter all nodes if there is room."""
    letters: dict[Place, str] = defaultdict(str)
    for side, letter in zip(sides, cycle(ascii_uppercase)):
        for centre in side:
            letters[centre] += letter

    margin = radius * CIRCLE_SCALE
    largest_side = max(sides, key=len)
    centres = [centre for centre in letters if centre not in largest_side]
    shapes = [_outline_shapes([centre], margin, "fault") for centre in centres]
    if radius >= MIN_RADIUS_FOR_DETAILS and len(sides) <= len(ascii_uppercase):
        shapes += [_side_label(letters[centre], centre, margin) for centre in letters]
    return "".join(shapes)


def _gap(first: list[Place], second: list[Place]) -> float:
    """Return the width of the widest straight strip between two sets of points, approximately.

    It is negative if no line separates them.
    """
    gaps = []
    for degrees in range(0, 360, GAP_STEP_DEGREES):
        across_x = math.cos(math.radians(degrees))
        across_y = math.sin(math.radians(degrees))
        end_of_first = max(x * across_x + y * across_y for x, y in first)
        start_of_second = min(x * across_x + y * across_y for x, y in second)
        gaps.append(start_of_second - end_of_first)
    return max(gaps)


def _side_label(letters: str, centre: Place, margin: float) -> str:
    """Write the letters of a node's sides on the upper right of its outline."""
    x, y = centre
    offset = margin / math.sqrt(2)
    font = _font(y=y - offset + 4, size=12, weight=700)
    halo = f'paint-order="stroke" stroke-width="6" {ink(fill="text", stroke="page")}'
    return f'<text x="{x + offset:.0f}" {font} {halo}>{letters}</text>'


def _outline_shapes(points: list[Place], margin: float, colour: str) -> str:
    """Draw a rounded outline around some points.

    The polygon through the points is drawn with a thick stroke, and then again with a slightly
    thinner stroke in the page's colour. What remains of the first is the outline.
    """
    centre_x = sum(x for x, _ in points) / len(points)
    centre_y = sum(y for _, y in points) / len(points)
    corners = sorted(points, key=lambda point: math.atan2(point[1] - centre_y, point[0] - centre_x))
    path = "L".join(f"{x:.0f} {y:.0f}" for x, y in corners)
    polygon = f'd="M{path}Z" stroke-linejoin="round" stroke-linecap="round"'
    outer_style = f'stroke-width="{2 * margin:.0f}" opacity="0.5" {ink(stroke=colour, fill="page")}'
    inner_style = f'stroke-width="{2 * margin - 4:.0f}" {ink(stroke="page", fill="page")}'
    return f"<path {polygon} {outer_style}/><path {polygon} {inner_style}/>"


def _flight_shapes(flight: DrawnFlight, places: dict[str, Place], radius: float) -> str:
    """Draw a message as a dot with a tail."""
    x1, y1 = places[flight.source]
    x2, y2 = places[flight.target]
    length = math.dist((x1, y1), (x2, y2)) or 1.0
    direction_x = (x2 - x1) / length
    direction_y = (y2 - y1) / length

    clearance = radius + 6  # the flight begins and ends outside the nodes
    distance = clearance + (length - 2 * clearance) * flight.progress
    sideways_offset = 4  # messages in opposite directions pass each other
    x = x1 + direction_x * distance - direction_y * sideways_offset
    y = y1 + direction_y * distance + direction_x * sideways_offset

    tail = f"M{x:.1f} {y:.1f}l{-18 * direction_x:.1f} {-18 * direction_y:.1f}"
    return (
        f'<path d="{tail}" {ink(stroke="muted")} stroke-width="2"/>'
        f'<circle cx="{x:.1f}" cy="{y:.1f}" r="5.5" {ink(fill="muted")}/>'
    )


def _node_shapes(node: SceneNode, radius: float) -> str:
    """Draw a node around the origin: a circle, with a crown if it leads or a cross if it's down."""
    if node.look == "leader":
        style = ink(fill="muted" if node.paused else "blue")
    elif node.look == "candidate":
        style = f'{ink(stroke="amber")} fill="none" stroke-width="3.5" stroke-dasharray="6 4"'
    elif node.look == "member":
        style = f'{ink(stroke="muted")} fill="none" stroke-width="1.6"'
    else:
        style = f'{ink(stroke="line")} fill="none" stroke-dasharray="3 4"'
    shapes = f'<circle r="{radius:.1f}" {ink(fill="page")}/><circle r="{radius:.1f}" {style}/>'

    if node.look == "leader":
        transform = f"translate(0 {-radius - 2:.1f}) scale({radius / MAX_RADIUS + 0.1:.2f})"
        shapes += f'<path d="{CROWN}" transform="{transform}" {ink(fill="blue")}/>'
    elif node.look == "down":
        arm = f"{radius * 0.72:.1f}"
        cross = f"M-{arm} -{arm}L{arm} {arm}M{arm} -{arm}L-{arm} {arm}"
        shapes += f'<path d="{cross}" {ink(stroke="muted")} stroke-width="2" opacity="0.6"/>'
    return shapes


def _node_labels(node: SceneNode, radius: float, value_lines: list[str]) -> list[_Label]:
    """Return a node's id and term, inside it if they fit, and its status and values below it."""
    is_small = radius < MIN_RADIUS_FOR_DETAILS
    character_width = 6 if is_small else 8.4
    id_fits = len(node.id) * character_width < 2 * radius
    shows_term = node.up and node.term is not None and not is_small
    colour = {"leader": "on-blue", "down": "muted", "new": "muted"}.get(node.look, "text")

    labels = []
    if id_fits:
        font = _font(y=-2 if shows_term else 4, size=10 if is_small else 14, weight=650)
        labels.append(_Label(node.id, f"{font} {ink(fill=colour)}"))
    if shows_term:
        font = _font(y=13 if id_fits else 4, size=10.5)
        labels.append(_Label(f"term {node.term}", f"{font} {ink(fill=colour)}"))

    texts_below = [] if id_fits else [brief(node.id, 18)]
    if not is_small and (node.role or node.paused or node.look == "down"):
        texts_below.append(node.status)
    lines = [" · ".join(texts_below)] if texts_below else []
    if not is_small:
        lines += value_lines
    # A halo keeps the text legible where it crosses the outline of a group.
    halo = f'paint-order="stroke" stroke-width="4" {ink(fill="muted", stroke="page")}'
    for index, line in enumerate(lines):
        y = radius + 17 + LINE_HEIGHT * index
        labels.append(_Label(line, f"{_font(y=y, size=11)} {halo}"))
    return labels


def _font(*, y: float, size: float, weight: int = 400) -> str:
    return f'y="{y:.0f}" font-size="{size}" font-weight="{weight}"'
