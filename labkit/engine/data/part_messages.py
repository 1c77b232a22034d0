"""The messages between the parts of nodes, whose classes carry the part's name: `log.Vote`."""

from typing import Any, NamedTuple

import msgspec
from msgspec.structs import asdict

from labkit.engine.data.given_names import judged_name, set_judged_name
from labkit.message import Message


class MessageOrigin(NamedTuple):
    """What a prefixed message class stands for: `log.Vote` is `Vote` in the part "log"."""

    kind: type
    part: str


_prefixed_kinds: dict[tuple[type, str], type] = {}
_origins: dict[type, MessageOrigin] = {}  # the inverse of `_prefixed_kinds`


def kind_for(kind: type, part: str) -> type:
    """Return the subclass of a message class that travels between parts: `log.Vote` for `Vote`."""
    prefixed_kind = _prefixed_kinds.get((kind, part))
    if prefixed_kind is None:
        name = f"{part}.{kind.__name__}"
        prefixed_kind = msgspec.defstruct(
            name, [], bases=(kind,), frozen=True, gc=False, module=kind.__module__, tag=name
        )
        set_judged_name(prefixed_kind, f"{part}.{judged_name(kind)}")
        _prefixed_kinds[kind, part] = prefixed_kind
        _origins[prefixed_kind] = MessageOrigin(kind, part)
    return prefixed_kind


def origin(kind: type) -> MessageOrigin | None:
    """Reverse `kind_for`. Return None for a message class that is not addressed to a part."""
    return _origins.get(kind)


def to_part(message: Any, part: str) -> Any:
    """Return the message addressed to a part.

    Anything but a message is returned unchanged, so that `send` reports the mistake.
    """
    if not isinstance(message, Message):
        return message
    kind = _prefixed_kinds.get((type(message), part)) or kind_for(type(message), part)
    return kind(**asdict(message))


def without_part(message: Any) -> Any:
    """Reverse `to_part`: return the message with the class that its sender used."""
    message_origin = _origins.get(type(message))
    if message_origin is None:
        return message
    return message_origin.kind(**asdict(message))
