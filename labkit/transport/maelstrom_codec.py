"""Converts messages to the bodies of Maelstrom's protocol, and back.

The body of a message has its class's name in snake case as its `type`, and its fields as they are::

    class EchoOk(Message):          {"type": "echo_ok", "echo": "hello"}
        echo: Any

A field whose name is a Python keyword, such as `from`, is declared as `from_`. A message that
JSON cannot hold, because a dict in it has tuples as keys, is sent as MessagePack in the single
field `$msgpack`.
"""

from __future__ import annotations

import keyword
import re
from collections.abc import Iterator
from typing import Any

import msgspec

from labkit.engine.data.handlers import handled
from labkit.engine.data.sending import survives_encoding
from labkit.errors import MessageError
from labkit.message import Message
from labkit.node import Node
from labkit.transport.frames import all_subclasses

Body = dict[str, Any]
RESERVED_FIELDS = ("type", "msg_id", "in_reply_to")
PACKED_FIELD = "$msgpack"


def snake(name: str) -> str:
    """Convert a class's name to a message type: CommitOffsetsOk becomes commit_offsets_ok."""
    return re.sub(r"(?<=[a-z0-9])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])", "_", name).lower()


class BodyCodec:
    """Encodes and decodes the messages of one program."""

    def __init__(self, program: type[Node]):
        self._program = program
        self._classes_by_type: dict[str, type[Message]] = {}  # the class of each message type
        self._wire_names_cache: dict[type[Message], dict[str, str]] = {}

    def encode(self, message: Message) -> Body:
        """Return the body of a message.

        Raises:
            MessageError: The message has a field with a name that the protocol reserves, or a
                value whose type the receiver could not restore.
        """
        kind = type(message)
        if not survives_encoding(message):
            raise MessageError(
                f"{message!r:.200} would arrive changed, because Maelstrom's JSON does not record "
                "types. Declare each field's exact type (for example list[tuple[int, str]]), and "
                "give an enum only integers or only strings as values"
            )
        wire_names = self._wire_names(kind)
        body = {"type": snake(kind.__name__)}
        try:
            fields = msgspec.to_builtins(message, str_keys=True)
        except TypeError:
            return body | {PACKED_FIELD: msgspec.to_builtins(msgspec.msgpack.encode(message))}
        return body | {wire_name: fields[name] for name, wire_name in wire_names.items()}

    def decode(self, body: Body) -> Message:
        """Return the message in a body.

        If the program has not declared its class, one is created with the fields that arrived.

        Raises:
            MessageError: The fields are not those that the class declares.
        """
        kind = self.kind(body)
        fields = {name: value for name, value in body.items() if name not in RESERVED_FIELDS}
        if kind is None:
            return _make_undeclared_message(body["type"], fields)
        field_names = {wire_name: name for name, wire_name in self._wire_names(kind).items()}
        try:
            if PACKED_FIELD in fields:
                return msgspec.msgpack.decode(
                    msgspec.convert(fields[PACKED_FIELD], bytes), type=kind
                )
            renamed_fields = {field_names.get(name, name): value for name, value in fields.items()}
            return msgspec.convert(renamed_fields, kind, str_keys=True)
        except msgspec.DecodeError as error:
            raise MessageError(
                f"{body['type']} does not match this node's declaration of {kind.__name__}: {error}"
            ) from None

    def kind(self, body: Body) -> type[Message] | None:
        """Return the class of a body's message, or None if the program has not declared it."""
        if body["type"] not in self._classes_by_type:
            self._classes_by_type = {
                snake(kind.__name__): kind for kind in self._declared_classes()
            }
        return self._classes_by_type.get(body["type"])

    def _declared_classes(self) -> Iterator[type[Message]]:
        """Yield all message classes, with the preferred ones last so that they win name clashes.

        Those that the program handles are preferred most, and then those of its own module.
        """
        every_class = list(all_subclasses(Message))
        yield from every_class
        yield from (kind for kind in every_class if kind.__module__ == self._program.__module__)
        yield from handled(self._program)

    def _wire_names(self, kind: type[Message]) -> dict[str, str]:
        """Map the name of each field of a class to its name in a body."""
        if kind not in self._wire_names_cache:
            names = {name: _unescape_keyword(name) for name in kind.__struct_encode_fields__}
            if reserved_names := [name for name in names.values() if name in RESERVED_FIELDS]:
                raise MessageError(
                    f"{kind.__name__}.{reserved_names[0]}: a message on stdin and stdout cannot "
                    "have a field of that name, because the protocol uses "
                    f"{', '.join(RESERVED_FIELDS)} itself"
                )
            self._wire_names_cache[kind] = names
        return self._wire_names_cache[kind]


def _unescape_keyword(name: str) -> str:
    """Turn a name such as `from_` into `from`, and leave any other name as it is."""
    bare_name = name.removesuffix("_")
    return bare_name if keyword.iskeyword(bare_name) else name


def _make_undeclared_message(message_type: str, fields: Body) -> Message:
    """Create a class for a message that the program has not declared, and return the message."""
    values = {}
    for name, value in fields.items():
        if name.isidentifier():
            values[f"{name}_" if keyword.iskeyword(name) else name] = value
    class_name = "".join(part.capitalize() for part in re.split(r"\W|_", message_type))
    kind: Any = msgspec.defstruct(
        class_name or "Message", [(name, Any) for name in values], bases=(Message,), frozen=True
    )
    return kind(**values)  # type: ignore[no-any-return]
