"""Creates requests in the learner's message classes, which a lab cannot import."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import msgspec

from labkit.cluster import Cluster
from labkit.engine.handlers import handled
from labkit.errors import LabkitError
from labkit.message import Message

_made: dict[tuple[str, ...], type[Message]] = {}


class RequestMismatch(LabkitError):
    """The learner's class for a request needs a field that the lab's clients do not send."""


class StandIn(Message):
    """The base of the grader's untyped copies of the learner's message classes."""


def request(cluster: Cluster, name: str, /, **fields: Any) -> Message:
    """Create a message of the learner's class `name`, which a lab cannot import.

    If the nodes of `cluster` know no such class with these `fields`, one is generated. Raises
    `RequestMismatch` if the class has more fields without defaults.
    """
    known = (
        kind
        for program in dict.fromkeys(cluster.programs.values())
        for kind in _known(program, name)
    )
    fitting = [kind for kind in known if fields.keys() <= {*kind.__struct_fields__}]
    if fitting:
        kind = min(fitting, key=lambda kind: len(kind.__struct_fields__))
        values = msgspec.to_builtins(fields) if issubclass(kind, StandIn) else fields
        try:
            return kind(**values)  # type: ignore[no-any-return]
        except TypeError:
            added = ", ".join(field for field in kind.__struct_fields__ if field not in fields)
            raise RequestMismatch(
                f"the lab's clients send {name} without the fields you added ({added}): give each "
                "a default, as in `hops: int = 0`"
            ) from None
    key = (name, *fields)
    if key not in _made:
        declared = [(field, Any) for field in fields]
        made: Any = msgspec.defstruct(
            name, declared, bases=(Message,), module="__main__", frozen=True
        )
        _made[key] = made
    return _made[key](**msgspec.to_builtins(fields))


def _known(program: type, name: str) -> Iterator[Any]:
    """The message classes with this name that a node class handles, or that are globals of its
    methods.
    """
    yield from (kind for kind in handled(program) if kind.__name__ == name)
    for method in (method for base in program.__mro__ for method in vars(base).values()):
        kind = getattr(method, "__globals__", {}).get(name)
        if isinstance(kind, type) and issubclass(kind, Message):
            yield kind
