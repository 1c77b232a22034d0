"""Clients for scenarios: several at a time, each a little program that asks, waits for the answer, and asks again.

A program is a generator. It yields a pause in seconds, or a request `(node, message, timeout)`, and gets back the
`Operation` once it has an outcome.

Customers of an exercise's cluster: they speak to the student's nodes in the student's own messages.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Generator, Iterator
from typing import Any

import msgspec

from labkit.check.semantics import refused
from labkit.client import Operation
from labkit.cluster import Cluster
from labkit.engine.faults import Fault
from labkit.engine.handlers import handled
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


_made: dict[tuple[str, ...], type[Message]] = {}


def request(cluster: Cluster, name: str, **fields: Any) -> Message:
    """A message of the class `name` that the cluster's nodes know; where nodes run elsewhere, of one like it.

    A notebook defines its messages itself, so a course cannot name their classes.
    """
    for program in dict.fromkeys(cluster.programs.values()):
        for kind in _known(program, name):
            if set(kind.__struct_fields__) == set(fields):
                return kind(**fields)
    key = (name, *fields)
    if key not in _made:
        declared = [(field, Any) for field in fields]
        made: Any = msgspec.defstruct(name, declared, bases=(Message,), module="__main__", frozen=True)
        _made[key] = made
    return _made[key](**msgspec.to_builtins(fields))


def _known(program: type, name: str) -> Iterator[Any]:
    """The classes of messages with this name that nodes handle; or, if they receive, that stand beside their code."""
    yield from (kind for kind in handled(program) if kind.__name__ == name)
    for method in vars(program).values():
        kind = getattr(method, "__globals__", {}).get(name)
        if isinstance(kind, type) and issubclass(kind, Message):
            yield kind
