"""The wire format of a connection: length-prefixed frames that contain greetings and messages.

A frame is a big-endian length of four bytes, followed by that many bytes of MessagePack. The first
frame in each direction is a greeting (`Hello`, `Welcome`). All others are packets, `[id, call,
reply, message]`:

- `id` is the sender's number for this message.
- `call` is its number for a call that awaits an answer, or nil.
- `reply` is the number of the call that this message answers, or nil.
- `message` is a map with the name of its class under "$". If the class's declaration could not
  restore its values, such as a tuple in a field of type `Any`, it is `[name, fields]` instead, with
  the fields in the form of `storage_codec`.

Nothing in a frame can run code: it is decoded to the classes that the program declares, or refused.
"""

from __future__ import annotations

import struct
from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import lru_cache, partial
from typing import Any, Union

import msgspec

from labkit.engine.data.definition import SETS
from labkit.engine.data.hints import class_of, parts_of
from labkit.engine.data.part_messages import kind_for
from labkit.engine.data.records import cached_by_class
from labkit.engine.data.sending import another, as_declared, survives_encoding
from labkit.engine.runtime.process import Process
from labkit.errors import LabkitError
from labkit.message import Message
from labkit.transport import storage_codec

VERSION = 1
MAX_FRAME = 16 << 20  # the most bytes in one packet; `send` limits a message to less
MAX_GREETING = 1 << 10  # the most bytes in the first frame, which anybody can send

Packet = tuple[int, int | None, int | None, Any]  # id, call, reply, message

_LENGTH_PREFIX = struct.Struct(">I")
_encode = msgspec.msgpack.Encoder().encode
_decode_packet_header = msgspec.msgpack.Decoder(
    tuple[int, int | None, int | None, msgspec.Raw]
).decode


class FrameError(LabkitError):
    """The received bytes do not follow labkit's protocol, so the connection is closed."""


class Unreadable(LabkitError):
    """A packet whose message this program cannot read.

    The packet is dropped; the connection stays.
    """

    def __init__(self, id: int, why: str):
        super().__init__(why)
        self.id = id


class Hello(msgspec.Struct, array_like=True, tag="labkit-hello"):
    """The first frame of the side that connects: who it is, and whom it wants ("" for anyone)."""

    version: int
    id: str
    to: str


class Welcome(msgspec.Struct, array_like=True, tag="labkit-welcome"):
    """The answer to `Hello`: who answers, and why it refuses the connection, if it does."""

    version: int
    id: str
    refused: str


def framed(body: bytes) -> bytes:
    """Return the frame with this body."""
    return _LENGTH_PREFIX.pack(len(body)) + body


def greeting(message: Hello | Welcome) -> bytes:
    """Return a greeting as a frame."""
    return framed(_encode(message))


def read_greeting(body: bytes, kind: type[Any]) -> Any:
    """Decode the first frame. Raises FrameError unless it is a greeting of this version."""
    try:
        message = msgspec.msgpack.decode(body, type=kind)
    except msgspec.MsgspecError, RecursionError, ValueError:
        raise FrameError(
            "the other end does not speak labkit's protocol (its first frame is not a handshake)"
        ) from None
    if message.version != VERSION:
        raise FrameError(
            f"the other end speaks version {message.version} of the protocol, this labkit {VERSION}"
        )
    return message


class Splitter:
    """Cuts a stream of bytes into the bodies of frames.

    `limit` may be raised between two frames.
    """

    def __init__(self, limit: int):
        self.limit = limit
        self._incomplete_frame = bytearray()  # the beginning of the next frame

    def split(self, data: bytes) -> Iterator[bytes]:
        """Yield the bodies of the frames that `data` completes.

        Raises:
            FrameError: A frame is above the limit.
        """
        buffer: bytes | bytearray = data
        if self._incomplete_frame:
            self._incomplete_frame += data
            if self._needs_more():
                return  # early, so that a large frame is not copied for every piece of it
            buffer = self._incomplete_frame

        start = 0
        size = len(buffer)
        while size - start >= _LENGTH_PREFIX.size:
            (length,) = _LENGTH_PREFIX.unpack_from(buffer, start)
            if length > self.limit:
                raise FrameError(
                    f"received a frame of {length:,} bytes, but the limit is {self.limit:,} (the "
                    "message is too large, or the peer does not speak labkit's protocol)"
                )
            body_start = start + _LENGTH_PREFIX.size
            end = body_start + length
            if end > size:
                break
            start = end
            yield bytes(buffer[body_start:end])
        self._incomplete_frame = bytearray(buffer[start:])

    def _needs_more(self) -> bool:
        """Whether the buffered frame is within the limit, and still incomplete."""
        received_bytes = len(self._incomplete_frame) - _LENGTH_PREFIX.size
        if received_bytes < 0:
            return True
        (length,) = _LENGTH_PREFIX.unpack_from(self._incomplete_frame)
        return bool(received_bytes < length <= self.limit)


class Codec:
    """Encodes and decodes the packets of one program, finding message classes by their names.

    If several classes have the same name, the one that the node handles is used. Next comes the
    newest in the first of `modules` that has one, and then the newest anywhere. In a notebook, that
    is the one whose cell ran last.
    """

    def __init__(self, handled: Iterable[type[Message]], *modules: str):
        self.modules = modules
        self._classes_by_tag: dict[str, type[Message]] = {}
        for kind in handled:
            other = self._classes_by_tag.setdefault(_tag(kind), kind)
            if other is not kind:
                raise LabkitError(
                    f"two message classes named {_tag(kind)} are handled, from {other.__module__} "
                    f"and {kind.__module__}: on a network they cannot be told apart; rename one "
                    "of them"
                )
        self._decode_known_packet = self._make_decoder()
        self._known_class = lru_cache(maxsize=1024)(self._find_class)

    def encode(self, id: int, call: int | None, reply: int | None, message: Message) -> bytes:
        """Return a packet as a frame. `Node.send` has checked that the message can be encoded."""
        if survives_encoding(message):
            return framed(_encode((id, call, reply, message)))
        fields = storage_codec.pack(msgspec.structs.asdict(message), _module_and_name)
        return framed(_encode((id, call, reply, [_tag(type(message)), fields])))

    def decode(self, body: bytes, receiver: Process | None = None) -> Packet:
        """Return the packet in a frame. A message for a part gets the `receiver`'s class.

        Raises:
            FrameError: The frame holds no packet.
            Unreadable: The class of its message is unknown here, or has other fields.
        """
        try:
            packet: Packet = self._decode_known_packet(body)
        except Exception:
            packet = self._decode_slowly(body, receiver)
        if not _declares_set(type(packet[-1])):
            return packet
        # A copy has its sets in the order that they have in a simulation.
        id, call, reply, message = packet
        return id, call, reply, another(message)

    def _make_decoder(self) -> Any:
        """Return a function that decodes packets with messages of the known classes in one pass."""
        kinds = tuple(filter(_has_decoder, self._classes_by_tag.values()))
        union = Union[kinds] if kinds else msgspec.UnsetType  # noqa: UP007
        return msgspec.msgpack.Decoder(tuple[int, int | None, int | None, union]).decode  # type: ignore[valid-type]

    def _decode_slowly(self, body: bytes, receiver: Process | None) -> Packet:
        """Decode a packet step by step, to learn a new message class or to say what is wrong."""
        try:
            id, call, reply, raw = _decode_packet_header(body)
            data = msgspec.msgpack.decode(raw)
        except Exception as error:
            raise FrameError(f"received a frame that is not a valid packet: {error}") from None
        match data:
            case {"$": str(tag)}:
                packed_fields = None
            case [str(tag), list(packed_fields)]:
                pass
            case _:
                raise FrameError("received a packet without a message")

        kind = self._classes_by_tag.get(tag) or self._find_message_class(tag, receiver)
        if kind is None:
            raise Unreadable(
                id, f"unknown message type {tag!r:.100}: no such Message is declared here"
            )
        try:
            if packed_fields is None:
                message = msgspec.msgpack.decode(raw, type=kind)
            else:
                fields = storage_codec.unpack(packed_fields, partial(self._known_class, kind))
                message = as_declared(kind, fields)
        except Exception as error:
            raise Unreadable(
                id, f"the message does not match this node's declaration of {tag}: {error}"
            ) from None

        if tag not in self._classes_by_tag:
            self._classes_by_tag[tag] = kind
            self._decode_known_packet = self._make_decoder()
        return id, call, reply, message

    def _find_class(self, carrier: type[Message], module: str, name: str) -> Any:
        """Find the class of a value in a message. A stranger must not choose one of a library."""
        for kind in map(class_of, parts_of(carrier)):
            if storage_codec.is_data_class(kind) and _module_and_name(kind) == (module, name):
                return kind

        own_modules = [carrier.__module__, *self.modules]
        if module in own_modules:
            own_modules.insert(0, module)
        for own_module in own_modules:  # The sender may know the program under another name.
            with suppress(LabkitError):
                kind = storage_codec.declared_class(own_module, name)
                if kind.__qualname__ == name:
                    return kind

        if kind := self._find_message_class(name):
            return kind
        raise LabkitError(f"the program neither declares nor imports the class {name!r:.100}")

    def _find_message_class(
        self, tag: str, receiver: Process | None = None
    ) -> type[Message] | None:
        """Find a message class by its name, which may include a part, as in "raft.Vote"."""
        part, _, name = tag.rpartition(".")
        candidates = [kind for kind in storage_codec.all_subclasses(Message) if _tag(kind) == name]
        if part:
            modules = receiver.parts.message_modules(part) if receiver else set()
            if of_part := [kind for kind in candidates if kind.__module__ in modules]:
                return kind_for(of_part[-1], part)
            kind = self._classes_by_tag.get(name) or self._find_message_class(name)
            return kind and kind_for(kind, part)
        for module in self.modules:
            in_module = [kind for kind in candidates if kind.__module__ == module]
            if in_module:
                return in_module[-1]
        return candidates[-1] if candidates else None


def modules_of(program: type) -> list[str]:
    """Return the modules of a node class and of its base classes, nearest first."""
    return [base.__module__ for base in program.__mro__]


def _module_and_name(kind: type) -> tuple[str, str]:
    return kind.__module__, kind.__qualname__


@cached_by_class
def _declares_set(kind: type) -> bool:
    return any(class_of(part) in SETS for part in parts_of(kind))


def _has_decoder(kind: type[Message]) -> bool:
    try:
        msgspec.msgpack.Decoder(kind)
    except TypeError:  # It declares an enum of booleans, for example.
        return False
    return True


def _tag(kind: type[Message]) -> str:
    return str(kind.__struct_config__.tag)
