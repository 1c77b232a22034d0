"""Renders the state that a learner needs to predict a step: attributes, timers and messages in flight."""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Iterator, Sequence
from html import escape
from itertools import accumulate
from typing import Any

from labkit.cluster import Cluster
from labkit.engine.descriptions import brief, describe
from labkit.engine.message_faults import in_flight
from labkit.engine.process import Process
from labkit.engine.timers import Timer
from labkit.engine.values import ObjectState, object_state, plain
from labkit.node import Node

LONG, SHORT = 700, 200  # characters of a value: of one node, and of several nodes
DISK = 40  # the same, of what is on the disks of several nodes
LATELY = 40  # messages
TIMERS = "timers"
OVER = " The `call` that it answers is over."
OPAQUE = re.compile(" at 0x|<Task ")  # what says nothing to a reader
STYLE = "overflow:auto;max-height:32em;font-size:12.5px;margin:.4em 0"
CELL = "padding:1px 10px 1px 0;text-align:left;vertical-align:top"


def state_shown(cluster: Cluster, nodes: Sequence[str], disk: bool) -> str:
    """The state of these nodes as an HTML table. disk: also show disk entries that no attribute holds."""
    columns = {id: _known(cluster, id, disk) for id in nodes}
    names = dict.fromkeys(name for known in columns.values() for name in known)
    head = "".join(f'<th style="{CELL}">{escape(id)}</th>' for id in nodes)
    rows = [f'<tr><td style="{CELL}">at {cluster.now:.3f} s</td>{head}</tr>']
    for name in names:
        length = LONG
        if len(nodes) > 1 and name != TIMERS:
            length = DISK if name.startswith("disk[") else SHORT
        cells = [_brief(known[name], length) if name in known else "" for known in columns.values()]
        row = "".join(f'<td style="{CELL};{_room(cell)}">{escape(cell)}</td>' for cell in cells)
        rows.append(f'<tr><th style="{CELL}">{escape(name)}</th>{row}</tr>')
    more = _under_way(cluster) if len(nodes) > 1 else "".join(_lately(cluster, id, disk) for id in nodes)
    return f'<div style="{STYLE}" tabindex="0"><table>{"".join(rows)}</table></div>{_waiting(cluster, nodes)}{more}'


def _room(text: str) -> str:
    """A long text gets a column in which it can be read, even if the table has to scroll then."""
    return f"overflow-wrap:anywhere;min-width:{min(len(text), 28)}ch"


def _known(cluster: Cluster, id: str, disk: bool) -> dict[str, Any]:
    node = cluster.nodes[id]
    known = {
        name: shown
        for name, value in _attributes(cluster, id)
        if name != "_process"
        and not isinstance(value, Timer | Node)
        and not OPAQUE.search(repr(shown := _opened(value)))
    }
    if disk:
        held = [*known.values(), *map(object_state, vars(node).values())]
        known |= {f"disk[{key!r}]": value for key, value in node.disk.items() if value not in held}
    timers = ", ".join(f"{name} in {1000 * (due - cluster.now):.0f} ms" for due, name in pending_timers(cluster, id))
    return known | ({TIMERS: timers} if timers else {})


def _brief(value: Any, length: int) -> str:
    """A value in one line. Of a long list, such as a log, the end: that is where it grows."""
    text = brief(value, length)
    if length in (SHORT, DISK) or not isinstance(value, list) or not text.endswith("…"):
        return text
    fits = sum(size <= length for size in accumulate(len(repr(item)) + 2 for item in reversed(value)))
    return f"{len(value)} items, the last of them: {brief(value[-max(fits, 1) :], length)}"


def _attributes(cluster: Cluster, id: str) -> Iterator[tuple[str, Any]]:
    """The attributes of a node, of its parts, and of objects that they keep: "raft.log", "store.data"."""
    process = cluster.network.machines[id].process
    parts = process.parts if isinstance(process, Process) and process.parts else {}
    for before, node in {"": cluster.nodes[id], **{f"{path}.": part.node for path, part in parts.items()}}.items():
        for name, value in vars(node).items():
            if type(object_state(value)) is ObjectState and not isinstance(value, Node):
                yield from ((f"{before}{name}.{inner}", item) for inner, item in vars(value).items())
            else:
                yield before + name, value


def _opened(value: Any, depth: int = 3) -> Any:
    """A value in which plain objects, such as a store, show what they hold."""
    if depth and isinstance(value, dict):
        return {key: _opened(one, depth - 1) for key, one in value.items()}
    if depth and type(value).__repr__ is object.__repr__ and hasattr(value, "__dict__"):
        return {"$": type(value).__name__} | _opened(vars(value), depth - 1)
    return value


def pending_timers(cluster: Cluster, id: str) -> list[tuple[float, str]]:
    """A node's pending timers as (due time, name), the earliest first."""
    pending: dict[int | None, tuple[float, str]] = {}
    for event in cluster.trace.select("set", "cancel", "timer", "start", node=id):
        if event.kind == "set" and event.due is not None:
            pending[event.id] = (event.due, event.data)
        elif event.kind == "start":
            pending.clear()
        else:
            pending.pop(event.id, None)
    return sorted(pending.values())


def timer_arguments(cluster: Cluster, id: str, timer: int | None) -> str:
    """A sentence that gives the arguments of a pending timer; "" if it has none."""
    process = cluster.network.machines[id].process
    for _, _, fire, one in cluster.loop.heap:
        if isinstance(one, Timer) and one.id == timer and one.args and getattr(fire, "__self__", None) is process:
            said = ", ".join("…" if OPAQUE.search(repr(value)) else brief(plain(value), SHORT) for value in one.args)
            return f" It calls `{one.name}({said})`."
    return ""


def call_answered(cluster: Cluster, id: str, message: int | None) -> str:
    """A sentence on whether the call that this in-flight message answers still waits; "" if it is not a reply."""
    process = cluster.network.machines[id].process
    call = next((one.envelope.reply for one in in_flight(cluster.network) if one.id == message), None)
    if call is None or not isinstance(process, Process):
        return ""
    since = process.called_at(call)
    if since is None:
        return OVER
    return f" It answers the `call` of {1000 * (cluster.now - since):.0f} ms ago, which still waits."


def _lately(cluster: Cluster, id: str, disk: bool) -> str:
    """What a node has heard and said, if that matters: a coroutine that waits knows more than the attributes say, and
    what is on a disk that isn't shown depends on what came last."""
    process = cluster.network.machines[id].process
    if not isinstance(process, Process) or (disk and process.idle):
        return ""
    last = deque(cluster.trace.select("deliver", "send", node=id), maxlen=LATELY)
    said = "".join(
        f"<li>{1000 * (one.time - cluster.now):.0f} ms: {escape(describe(one, cluster.trace))}</li>" for one in last
    )
    return f"<details><summary>What {id} has heard and said lately</summary><ul>{said}</ul></details>"


def _waiting(cluster: Cluster, nodes: Sequence[str]) -> str:
    """The clients that wait for an answer; of one node, if only that is shown."""
    waits = [
        f"<li>{one.client} waits for {one.to}'s answer to {escape(brief(one.request, LONG))}</li>"
        for one in cluster.history
        if one.outcome == "pending" and (len(nodes) > 1 or one.to in nodes)
    ]
    return f"<ul>{''.join(waits)}</ul>" if waits else ""


def _under_way(cluster: Cluster) -> str:
    """The messages on their way, folded."""
    flying = [
        f"<li>{one.sender} → {one.receiver}: {escape(brief(one.envelope.message, LONG))}</li>"
        for one in in_flight(cluster.network)
    ]
    head = f"{len(flying)} message{'s' * (len(flying) != 1)} on the way"
    return f"<details><summary>{head}</summary><ul>{''.join(flying)}</ul></details>" if flying else ""
