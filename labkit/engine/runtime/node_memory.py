"""Finds the places at which a process keeps data, for the rules that limit a node's memory."""

from __future__ import annotations

import types
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from typing import TYPE_CHECKING, Any

from labkit.engine.data.definition import SCALARS
from labkit.engine.runtime.loop import Handle
from labkit.engine.runtime.reachable_data import Surveyor, attributes_of, local_variables
from labkit.engine.runtime.timers import Timer
from labkit.engine.trace.measured_memory import Holding

if TYPE_CHECKING:
    from labkit.engine.runtime.process import Process


def holdings_of(
    process: Process, wake_ups: Iterable[Any], keys: Collection[str]
) -> tuple[Holding, ...]:
    """Measure a process between two steps.

    Args:
        process: The process.
        wake_ups: The arguments of its calls of `wake_at` that have not been made yet.
        keys: The keys of dicts to look for.
    """
    surveyor = Surveyor(keys)
    nodes = {"": process.node} | {f"{path}.": part.node for path, part in process.parts.items()}
    holdings = [
        surveyor.measure(f"the attribute `{prefix}{name}`", [value], is_attribute=True)
        for prefix, node in nodes.items()
        for name, value in sorted(_attributes_of_node(node).items())
    ]

    pending: dict[str, list[Any]] = defaultdict(list)
    for place, values in _pending_work(process, wake_ups):
        pending[place] += values
    for place in sorted(pending):
        holdings.append(surveyor.measure(place, pending[place], is_attribute=False))
    return tuple(holding for holding in holdings if holding.size or holding.keys)


def _attributes_of_node(node: Any) -> dict[str, Any]:
    """Return what `self` gives a node: its attributes, its slots, and its class's collections."""
    attributes = {}
    for cls in reversed(type(node).__mro__):
        if cls.__module__ == "labkit.node":
            continue
        for name, value in attributes_of(cls).items():
            if type(value) is types.MemberDescriptorType:
                with suppress(AttributeError):  # The slot is empty.
                    attributes[name] = value.__get__(node)
            elif type(value) not in SCALARS and not hasattr(type(value), "__get__"):
                attributes[name] = value
    return attributes | attributes_of(node)


def _pending_work(process: Process, wake_ups: Iterable[Any]) -> Iterator[tuple[str, list[Any]]]:
    for wake_up in wake_ups:
        if type(wake_up) is Timer and wake_up.pending:
            yield f"the timer `{wake_up.name}`", [wake_up]
        elif type(wake_up) is Handle and not wake_up.is_cancelled:
            yield "a callback of the event loop", [wake_up]
    for task in process.tasks.waiting:
        for function, variables in local_variables(task.get_coro()):
            yield f"a variable of the waiting coroutine `{function}`", variables
