"""The text and HTML representations of clusters, nodes, traces, events and states."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from functools import singledispatch
from typing import Any

from markupsafe import Markup

from labkit.cluster import Cluster
from labkit.cluster.membership import Nodes
from labkit.display import STYLE, markup
from labkit.engine.data.kinds import EventKind
from labkit.engine.data.values import plain
from labkit.engine.trace.descriptions import brief, count_of, describe, id_list, partition_text
from labkit.engine.trace.state import ClusterState, Event
from labkit.engine.trace.trace import COLUMNS, WIDTH, Trace
from labkit.node import Node
from labkit.view.replay import Replay
from labkit.view.scene import Scene, SceneNode, moment

# A picture is computed from this many events, so that it is quick however long the run is.
RECENT_EVENTS = 4_000
# These limits keep an output small.
MAX_ROWS = 40
MAX_TEXT_COLUMNS = 8
MAX_LISTED_PEERS = 8
MAX_VALUE_LENGTH = 90  # of a value that has a row to itself
MAX_TABLE_COLUMNS = 10
MAX_TABLE_ROWS = 60
# A long table shows its first rows and folds the others away, unless they are only a few.
UNFOLDED_ROWS = 10
MIN_FOLDED_ROWS = 5

# The singular and the plural for each kind of event that `_tally` counts.
_NOUNS: dict[EventKind, tuple[str, str]] = {
    "send": ("message", "messages"),
    "drop": ("lost", "lost"),
    "timer": ("timer", "timers"),
    "crash": ("crash", "crashes"),
    "error": ("error", "errors"),
    "partition": ("partition", "partitions"),
    "invoke": ("client request", "client requests"),
    "note": ("note", "notes"),
}

_CARD = """
<div class="labkit-still">
  <style>{{ style|safe }}</style>
  {% if title is not none %}<p><b>{{ title }}</b></p>{% endif %}
  {% for part in parts %}{{ part }}{% endfor %}
</div>
"""
_TABLE = """
<table>
  {% if headings %}
    <thead>
      <tr>{% for heading in headings %}<th scope="col">{{ heading }}</th>{% endfor %}</tr>
    </thead>
  {% endif %}
  <tbody>
    {% for row in rows %}
      <tr>
        <th scope="row" class="when">{{ row[0] }}</th>
        {% for cell in row[1:] %}<td>{{ cell }}</td>{% endfor %}
      </tr>
    {% endfor %}
    {% if omitted > 0 %}
      <tr><td colspan="{{ rows[0]|length }}">and {{ omitted }} more</td></tr>
    {% endif %}
  </tbody>
</table>
"""
_STATE_TABLE = """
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
_NOTE = '<div class="more">{{ text }}</div>'
_DETAILS = "<details><summary>{{ summary }}</summary>{{ content }}</details>"


def recent(trace: Trace) -> dict[str, Any]:
    """Return a trace document for the end of the run.

    In a long run, all but the last `RECENT_EVENTS` events are replaced by a few that recreate the
    state before them.
    """
    stop = len(trace)
    document = trace.header()
    if stop <= RECENT_EVENTS:
        return document | {"events": trace.columns(0, stop)}

    document.pop("marks", None)  # they refer to events by their position in the whole run
    start = stop - RECENT_EVENTS
    columns = trace.columns(start, stop)
    prefix = _recreate_state(trace, trace.after(start - 1), time=columns["time"][0])
    events = {
        name: [row[index] for row in prefix] + columns[name] for index, name in enumerate(COLUMNS)
    }
    trace.add_optional_columns(events)
    return document | {"events": events}


def _event_row(
    time: float, kind: EventKind, node: str | None, data: Any = None, id: Any = None
) -> Any:
    """Return an event's values in the order of a trace's columns."""
    return (time, kind, node, None, id, None, data)


def _recreate_state(trace: Trace, state: ClusterState, time: float) -> list[tuple[Any, ...]]:
    """Make up events at one instant that lead to the given state."""
    rows = [_event_row(time, "add", node, []) for node in trace.joined if node in state.added]
    for node in trace.members(state):
        rows.append(_event_row(time, "start", node))
        rows.append(_event_row(time, "state", node, plain(state.shown.get(node, {}))))
        if node not in state.state:
            rows.append(_event_row(time, "crash", node, "fault"))
        elif node in state.paused:
            rows.append(_event_row(time, "pause", node))
    rows += [_event_row(time, "remove", node) for node in sorted(state.removed)]
    if state.sides:
        one_way_flag = 1 if state.is_one_way else None
        rows.append(_event_row(time, "partition", None, state.sides, id=one_way_flag))
    return rows


def _current_document(cluster: Cluster) -> dict[str, Any]:
    """Return a document that ends in the cluster's current state, even if it records no trace."""
    if len(cluster.trace) or not cluster.now:
        return recent(cluster.trace)

    now = cluster.now
    trace = Trace(
        title=cluster.title, seed=cluster.seed, nodes=cluster.ids, topology=cluster.trace.topology
    )
    trace.now = now
    for node in cluster.ids:
        trace.record(_event_row(now, "start", node, id=1))
        if cluster.up(node):
            trace.record(_event_row(now, "state", node, _public_attributes(cluster.nodes[node])))
        else:
            trace.record(_event_row(now, "crash", node, "fault"))
    return trace.document()


def _public_attributes(node: Node) -> dict[str, Any]:
    return {
        name: value
        for name, value in vars(node).items()
        if not name.startswith("_") and name != "send"
    }


def _scene_of_states(states: Mapping[str, dict[str, Any]], paused: Collection[str] = ()) -> Scene:
    """Return a scene with running nodes and nothing else, which is enough for a table."""
    nodes = [
        SceneNode(id, up=True, paused=id in paused, attributes=attributes)
        for id, attributes in states.items()
    ]
    return Scene(time=0.0, count=0, nodes=nodes, flights=[], groups=None, mark=None)


def _scene_of_nodes(nodes: Nodes) -> Scene:
    return _scene_of_states({id: _public_attributes(node) for id, node in nodes.items()})


def _tally(trace: Trace) -> str:
    """Count the events of each kind, as in "12 messages, 1 crash"."""
    counts_by_kind: Counter[str] = Counter()
    for _, values in trace.raw():
        counts_by_kind.update(values[1::WIDTH])
    if not counts_by_kind:
        return "no events yet"
    parts = []
    for kind, (singular, plural) in _NOUNS.items():
        if count := counts_by_kind[kind]:
            parts.append(f"{count:,} {singular if count == 1 else plural}")
    return ", ".join(parts) or "no messages"


def _active_faults(state: ClusterState) -> list[str]:
    """Return a line for the partition and a line for the paused nodes, if there are any."""
    lines = []
    if state.sides:
        lines.append(partition_text(state.sides, is_one_way=state.is_one_way))
    if state.paused:
        lines.append(f"paused: {id_list(sorted(state.paused))}")
    return lines


@singledispatch
def text(value: Any) -> str:
    """Return the plain-text representation of a value."""
    return repr(value)


@text.register
def _cluster_text(cluster: Cluster) -> str:
    scene = moment(_current_document(cluster))
    return f"{cluster!r}\n{_text_table(scene)}"


@text.register
def _nodes_text(nodes: Nodes) -> str:
    return _text_table(_scene_of_nodes(nodes))


@text.register
def _node_text(node: Node) -> str:
    lines = [f"{type(node).__name__} {node.id}"]
    for name, value in _public_attributes(node).items():
        lines.append(f"  {name} = {_cell_text(value, MAX_VALUE_LENGTH)}")
    return "\n".join(lines)


@text.register
def _trace_text(trace: Trace) -> str:
    """Summarize a trace, with the state of every node at its end."""
    scene = moment(recent(trace))
    marks = [f"  marked at {mark['time']:.3f} s: {mark['label']}" for mark in trace.marks]
    lines = [repr(trace), f"  {_tally(trace)}", *marks, scene.sentence(), _text_table(scene)]
    return "\n".join(lines)


@text.register
def _event_text(event: Event) -> str:
    return f"event {event.seq} at {event.time:.6f} s: {describe(event)}"


@text.register
def _state_text(state: ClusterState) -> str:
    when = "before all events" if state.event is None else f"after {text(state.event)}"
    table = _text_table(_scene_of_states(state.shown or state.state, state.paused))
    return "\n".join([f"the cluster {when}", *_active_faults(state), table])


def _text_table(scene: Scene) -> str:
    """Return every node's public state in aligned columns."""
    nodes = scene.nodes[:MAX_ROWS]
    names = _attribute_columns(nodes)[:MAX_TEXT_COLUMNS]
    rows = [["node", "role", *names]]
    for node in nodes:
        values = [_cell_text(node.attributes.get(name)) for name in names]
        rows.append([node.id, node.status, *values])

    widths = [max(len(cell) for cell in column) for column in zip(*rows, strict=True)]
    lines = []
    for row in rows:
        cells = [cell.ljust(width) for cell, width in zip(row, widths, strict=True)]
        lines.append("  ".join(cells).rstrip())
    if len(scene.nodes) > MAX_ROWS:
        lines.append(f"… and {count_of(len(scene.nodes) - MAX_ROWS, 'more node')}")
    return "\n".join(lines)


@singledispatch
def html(value: Any) -> str:
    """Return the HTML representation of a value."""
    return _card(repr(value))


@html.register
def _cluster_html(cluster: Cluster) -> str:
    document = _current_document(cluster)
    replay = Replay(document, at=float(document["now"]))
    picture = replay.first_frame()
    return _card(picture.alt, picture.html(), _state_table(replay.moment))


@html.register
def _nodes_html(nodes: Nodes) -> str:
    scene = _scene_of_nodes(nodes)
    verb = "is" if len(scene.nodes) == 1 else "are"
    return _card(f"{count_of(len(scene.nodes), 'node')} {verb} running", _state_table(scene))


@html.register
def _node_html(node: Node) -> str:
    if len(node.peers) > MAX_LISTED_PEERS:
        peers = f"{len(node.peers)} peers"
    else:
        peers = f"peers {', '.join(node.peers)}"
    attributes = [
        (name, _cell_text(value, MAX_VALUE_LENGTH))
        for name, value in _public_attributes(node).items()
    ]
    parts = [_note(peers), _table(["attribute", "value"], attributes)]

    try:
        disk_rows = [
            (str(key), _cell_text(value, MAX_VALUE_LENGTH)) for key, value in node.disk.items()
        ]
    except Exception:  # the disk is broken, or the node is no longer running
        disk_rows = []
    if disk_rows:
        parts += [_note("On its disk:"), _table(["key", "value"], disk_rows)]
    return _card(f"{type(node).__name__} {node.id}", *parts)


@html.register
def _trace_html(trace: Trace) -> str:
    replay = Replay(recent(trace), at=float(trace.now))
    scene = replay.moment
    size = (
        f"{count_of(len(trace), 'event')} in {trace.now:g} s, "
        f"{count_of(len(trace.nodes), 'node')}, seed {trace.seed}"
    )
    marks = [(f"{mark['time']:.3f} s", str(mark["label"])) for mark in trace.marks]
    return _card(
        f"{trace.title or 'Trace'}: {size}",
        _note(_tally(trace)),
        replay.first_frame().html(),
        _table(["marked", ""], marks),
        markup(_DETAILS, summary=f"At the end: {scene.sentence()}", content=_state_table(scene)),
    )


@html.register
def _event_html(event: Event) -> str:
    fields = [
        (name, _cell_text(value, 120))
        for name, value in event._asdict().items()
        if value is not None
    ]
    return _card(f"At {event.time:.3f} s: {describe(event)}", _table([], fields))


@html.register
def _state_html(state: ClusterState) -> str:
    if state.event is None:
        title = "Before all events"
    else:
        title = f"After event {state.event.seq}: {describe(state.event)}"
    notes = [_note(line) for line in _active_faults(state)]
    scene = _scene_of_states(state.shown or state.state, state.paused)
    return _card(title, *notes, _state_table(scene))


def _state_table(scene: Scene) -> Markup:
    """Return every node's public state as an HTML table, and mark what changed in this step."""
    nodes = scene.nodes[:MAX_TABLE_ROWS]
    fold_at = UNFOLDED_ROWS if len(nodes) >= UNFOLDED_ROWS + MIN_FOLDED_ROWS else len(nodes)
    return markup(
        _STATE_TABLE,
        names=_attribute_columns(nodes)[:MAX_TABLE_COLUMNS],
        unfolded=nodes[:fold_at],
        folded=nodes[fold_at:],
        omitted=len(scene.nodes) - len(nodes),
        cell_text=_cell_text,
    )


def _attribute_columns(nodes: Sequence[SceneNode]) -> list[str]:
    """Return the attributes for a table: "term" first, and without "role", which has a column."""
    names = dict.fromkeys(name for node in nodes for name in node.attributes if name != "role")
    return sorted(names, key=lambda name: name != "term")


def _cell_text(value: Any, length: int = 24) -> str:
    """Format a value for a table, shortened to about `length` characters."""
    return "—" if value is None else brief(value, length)


def _table(headings: list[str], rows: Sequence[Sequence[str]]) -> Markup:
    """Return a table whose first column heads its rows, or nothing if there are no rows."""
    if not rows:
        return Markup()
    return markup(_TABLE, headings=headings, rows=rows[:MAX_ROWS], omitted=len(rows) - MAX_ROWS)


def _note(text: str) -> Markup:
    return markup(_NOTE, text=text)


def _card(title: str | None, *parts: Markup) -> str:
    return str(markup(_CARD, style=STYLE, title=title, parts=parts))
