"""Renders what a learner needs to predict a step: the node's attributes, disk, timers and suspended
coroutines.
"""

from __future__ import annotations

import asyncio
import linecache
import sys
from collections.abc import Iterable, Iterator
from functools import partial
from html import escape
from math import inf, nextafter
from random import Random
from types import FrameType
from typing import Any

from labkit.cluster import Cluster
from labkit.course.defence.runs import Case
from labkit.engine.descriptions import brief
from labkit.engine.message_faults import in_flight
from labkit.engine.process import Process
from labkit.engine.timers import Timer
from labkit.engine.values import ObjectState, in_order, object_state, without_addresses
from labkit.node import Node

# characters and levels of nesting of a value
LONG = 3_000
DEPTH = 6
REPEATED = 40  # characters of a value on the disk that is shown even if an attribute holds it too
BRACKETS: dict[type, str] = {list: "[{}]", tuple: "({})", set: "{{{}}}"}
CELL = "padding:1px 10px 1px 0;text-align:left;vertical-align:top;overflow-wrap:break-word"


def state_shown(case: Case) -> str:
    """The state of the node before the step, as HTML. Raises `LabkitError` if the run cannot be
    replayed.
    """
    cluster = case.run.fork(at=case.begins - 1)
    # a coroutine may wake up without an event
    cluster.advance(nextafter(case.run.trace[case.begins].time, -inf))
    process = cluster.network.machines[case.step.node].process
    nodes = programs(cluster, case.step.node)
    if not isinstance(process, Process):  # the crash was triggered by the event before it
        return recorded_state(case)
    rows = [
        (prefix + name, readable(value))
        for prefix, node in nodes.items()
        for name, value in _attributes(node)
    ]
    if case.step.cause == "boot":
        return _table(case, rows)
    held = {text for _, text in rows} | {
        readable(vars(one)) for one in vars(process.node).values() if _is_object(one)
    }
    stored = [(f"disk[{key!r}]", readable(value)) for key, value in process.disk.items()]
    rows += [(name, text) for name, text in stored if len(text) <= REPEATED or text not in held]
    rows += [("peers", readable(process.peers)), ("now (local clock)", readable(process.clock()))]
    return _table(case, [*rows, *_event(case, cluster, process), *_coroutines(process)])


def recorded_state(case: Case) -> str:
    """The public attributes before the step, as HTML. They come from the trace, so no replay is
    needed.
    """
    return _table(case, [(name, brief(value, LONG)) for name, value in case.step.before.items()])


def _table(case: Case, rows: Iterable[tuple[str, str]]) -> str:
    """A table of names and values. Rows without a value are omitted."""
    cells = (
        f'<th style="{CELL}">{escape(name)}</th><td style="{CELL};white-space:pre-line">{escape(text)}</td>'
        for name, text in rows
        if text
    )
    node = case.step.node
    when = "the crash" if case.step.cause == "boot" else "this step"
    return (
        f'<div style="overflow:auto;max-height:32em;font-size:12.5px;margin:.4em 0" tabindex="0">The state of '
        f"{escape(node)} (class {case.run.programs[node].__name__}) before {when}:"
        f"<table>{''.join(f'<tr>{row}</tr>' for row in cells)}</table></div>"
    )


def programs(cluster: Cluster, id: str) -> dict[str, Any]:
    """A node and its parts, by the prefix of their attributes; empty while it is down."""
    process = cluster.network.machines[id].process
    if not isinstance(process, Process):
        return {}
    return {"": process.node} | {f"{path}.": part.node for path, part in process.parts.items()}


def is_learners(frame: FrameType) -> bool:
    """Whether a frame runs code of a notebook or a lab, as opposed to labkit or another library."""
    module = str(frame.f_globals.get("__name__"))
    if module.startswith("labkit."):
        return module.startswith("labkit.labs.")
    return (
        module.partition(".")[0] not in sys.stdlib_module_names
        and "site-packages" not in frame.f_code.co_filename
    )


def readable(value: Any) -> str:
    """A value in one line; "" if it is a function, a node or a random number generator."""
    if callable(value) or isinstance(value, Node | Random):
        return ""
    text = _written(value, DEPTH)
    return text if len(text) <= LONG else f"{text[: LONG // 2]} … {text[-LONG // 2 :]}"


def _written(value: Any, depth: int) -> str:
    """Like `repr`, with short numbers, sorted sets, and the attributes of objects that have no
    `repr` of their own.
    """
    kind = type(value)
    inner = partial(_written, depth=depth - 1)
    if isinstance(value, Timer):
        return "<pending timer>" if value.pending else "<timer, not pending>"
    if isinstance(value, asyncio.Future):
        return f"<{'finished' if value.done() else 'pending'} {kind.__name__.lower()}>"
    if kind is float:
        return repr(round(value, 4))
    if depth and isinstance(value, dict):
        return f"{{{', '.join(f'{inner(key)}: {inner(item)}' for key, item in value.items())}}}"
    if depth and kind in BRACKETS and value:
        items = ", ".join(map(inner, in_order(value) if kind is set else value))
        return BRACKETS[kind].format(items + "," * (kind is tuple and len(value) == 1))
    if kind.__repr__ is not object.__repr__ and not callable(value):
        return without_addresses(repr(value))
    if depth and _is_object(value):
        return f"{kind.__name__}({', '.join(f'{name}={inner(item)}' for name, item in vars(value).items())})"
    return f"<{kind.__name__}>"


def _is_object(value: Any) -> bool:
    return type(object_state(value)) is ObjectState and not isinstance(value, Node)


def _attributes(node: Node) -> Iterator[tuple[str, Any]]:
    """The attributes of a node, private ones included, and those of the objects that it holds:
    "store.data".
    """
    for name, value in vars(node).items():
        if _is_object(value):
            yield from ((f"{name}.{inner}", item) for inner, item in vars(value).items())
        elif name != "_process":
            yield name, value


def _event(case: Case, cluster: Cluster, process: Process) -> Iterator[tuple[str, str]]:
    """What the trace does not say about the event: a timer's arguments, or the `call` that a
    message answers.
    """
    event = case.run.trace[case.step.first]
    if event.kind == "timer":
        timers = (
            one
            for _, _, fire, one in cluster.loop.heap
            if fire == process.fire and one.id == event.id
        )
        if (timer := next(timers, None)) and timer.args:
            yield (
                "this timer",
                f"calls {timer.name}({', '.join(readable(one) or '…' for one in timer.args)})",
            )
        return
    call = next(
        (one.envelope.reply for one in in_flight(cluster.network) if one.id == event.id), None
    )
    request = case.step.message and case.step.message.cause
    if call is not None and process.awaits_reply(call):
        yield (
            "this message",
            "is the reply to a pending "
            f"call{f' with {readable(request.message)}' if request else ''}",
        )


def _coroutines(process: Process) -> Iterator[tuple[str, str]]:
    """Each suspended coroutine of the learner: where it waits, and its local variables."""
    for task in process.tasks.waiting:
        coroutine: Any = task.get_coro()
        while frame := getattr(coroutine, "cr_frame", None):
            if is_learners(frame):
                line = linecache.getline(
                    frame.f_code.co_filename, frame.f_lineno, frame.f_globals
                ).strip()
                known = [
                    f"{name} = {text}"
                    for name, value in frame.f_locals.items()
                    if (text := readable(value))
                ]
                yield (
                    f"{frame.f_code.co_name}()",
                    f"is suspended at: {line}\n{', '.join(known)}".strip(),
                )
            coroutine = coroutine.cr_await
