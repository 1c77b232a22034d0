"""Clients for scenarios: several at a time, each a little program that asks, waits for the answer, and asks again.

A program is a generator. It yields a pause in seconds, or a request `(node, message, timeout)`, and gets back the
`Operation` once it has an outcome.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Generator
from typing import Any

from labkit import Cluster, Operation
from labkit.check.meaning import refused
from labkit.engine.faults import Fault
from labkit.engine.trace import Event
from labkit.message import Message

Program = Generator[float | tuple[str, Message, float], Operation | None, None]
STEP = 0.01  # seconds between two looks at the clients, if not told otherwise


def drive(
    cluster: Cluster,
    programs: dict[str, Program],
    seconds: float,
    step: Callable[[], Any] | None = None,
    every: float = STEP,
) -> None:
    """Run the cluster for so many virtual seconds with these clients, by name, and look at them `every` so often. Then
    `step()` is called, too; it may end the run by returning True."""
    end, waiting = cluster.now + seconds, dict.fromkeys(programs, 0.0)
    asked: dict[str, Operation] = {}
    while (now := cluster.now) < end:
        for name in list(programs):
            operation = asked.get(name)
            if now < waiting[name] or (operation is not None and operation.outcome == "pending"):
                continue
            try:
                wish = programs[name].send(asked.pop(name, None))
            except StopIteration:
                del programs[name]
                continue
            finally:
                now = cluster.now  # a program may run the cluster itself
            if isinstance(wish, tuple):
                to, request, timeout = wish
                asked[name] = cluster.client(name).invoke(to, request, timeout=timeout)
            else:
                waiting[name] = cluster.now + wish
        if step is not None and step() is True:
            return
        cluster.advance(min(end, cluster.now + every))


def until_sent(
    cluster: Cluster, kind: str, seconds: float, fits: Callable[[Event], bool] = lambda event: True
) -> Event | None:
    """Run until a message of this kind is sent that `fits`, so that a fault can be aimed at that moment. Returns the
    event; None if there was none in so many seconds."""
    seen, found = len(cluster.trace), list[Event]()

    def sent() -> bool:
        nonlocal seen
        new, seen = cluster.trace[seen:], len(cluster.trace)
        found.extend(one for one in new if one.kind == "send" and type(one.data).__name__ == kind and fits(one))
        return bool(found)

    cluster.advance(cluster.now + seconds, sent)
    return found[0] if found else None


def plan(cluster: Cluster, delay: float, action: str, *args: Any, **options: Any) -> None:
    """Schedule a fault for so many seconds from now. In a run whose faults are all given, it is among them already."""
    if not cluster.scripted:
        cluster.inject([Fault(cluster.now + delay, action, *args, **options)])


def client_random(cluster: Cluster, name: str) -> random.Random:
    """A client's own random numbers."""
    return random.Random(f"{cluster.seed}/{name}")


def answered(operation: Operation | None) -> bool:
    """Whether a request was answered with something else than a refusal."""
    return operation is not None and operation.outcome == "ok" and not refused(operation.reply)
