"""Passing messages by value: what `send` accepts, and what the receiver gets.

A message is encoded, and decoded as its class declares. The simulated network, a sandboxed node and
a lab's given node all receive messages from this module, so they all observe the same values.
"""

from __future__ import annotations

import types
import typing
from collections.abc import Callable
from typing import Any

import msgspec

from labkit.engine.data import records, values
from labkit.engine.data.coroutines import not_awaited
from labkit.errors import MessageError
from labkit.message import MAX_INT, MIN_INT, Message, StandIn, not_a_message

MAX_MESSAGE_BYTES = 16_000_000  # the largest size of an encoded message
# A message with a string or bytes longer than this is encoded on sending, to check its size.
_MAX_UNCHECKED_LENGTH = 65_535

_SCALARS = (int, float, str, bytes, bool, type(None))
_encode = msgspec.msgpack.Encoder().encode


def by_value(message: Any) -> Any:
    """Validate a message and return a copy of it.

    A flat message, whose fields are all small scalars, is immutable and is returned as it is.

    Raises:
        MessageError: A field cannot be encoded or is not of its declared type. The error names it.
    """
    return message if is_flat[type(message)](message) else _validated_copy(message)


def another(message: Any) -> Any:
    """Return a copy of a message that `by_value` has validated, without validating it again."""
    kind = type(message)
    if is_flat[kind](message):
        return message
    decode = _decoders[kind]
    return values.copy(message) if decode is None else decode(_encode(message))


def as_declared(kind: type[Message], fields: dict[str, Any]) -> Any:
    """Return the message of class `kind` that arrives if these fields are sent.

    Fields that the class does not declare are dropped.

    Raises:
        msgspec.ValidationError: The fields do not fit the class.
    """
    declared_fields = {name: fields[name] for name in kind.__struct_fields__ if name in fields}
    try:
        return another(kind(**declared_fields))
    except (MessageError, OverflowError, TypeError, msgspec.DecodeError) as error:
        raise msgspec.ValidationError(str(error)) from None


class _FlatnessTests(dict[type, Callable[[Any], bool]]):
    """Maps a message class to a function that tests whether one of its messages is flat.

    A message is flat if all its fields are small scalars of their declared types. It is then valid
    and immutable, so it can be sent without being encoded or copied.
    """

    def __missing__(self, kind: type) -> Callable[[Any], bool]:
        if not issubclass(kind, Message) or kind is Message:
            raise not_a_message(kind)
        try:
            hints = typing.get_type_hints(kind)
            _decoders[kind] = None if issubclass(kind, StandIn) else _decoder(kind)
        except (NameError, TypeError) as error:
            raise MessageError(
                f"the declaration of {kind.__name__} cannot be used: {error}"
            ) from error

        self[kind] = _compile_flatness_test(kind, hints)
        return self[kind]


is_flat = _FlatnessTests()
# Maps a message class to its decoder, or a `StandIn` to None. `is_flat` fills it.
_decoders: dict[type, Callable[[bytes], Any] | None] = {}


def _decoder(kind: type[Message]) -> Callable[[bytes], Any]:
    decode = msgspec.msgpack.Decoder(kind).decode
    if not _declares_set(kind):
        return decode
    # The order of a decoded set depends on how often it has been encoded. That of a copy does not.
    return lambda encoded: values.copy(decode(encoded))


def _declares_set(kind: type[Message]) -> bool:
    """Return whether the type of a field contains a set, at any depth."""
    unvisited: list[Any] = [msgspec.inspect.type_info(kind)]
    visited: dict[int, Any] = {}  # by `id`, because a type may contain itself
    while unvisited:
        part = unvisited.pop()
        if isinstance(part, msgspec.inspect.SetType | msgspec.inspect.FrozenSetType):
            return True
        if isinstance(part, tuple):
            unvisited += part
        elif isinstance(part, msgspec.Struct) and id(part) not in visited:
            visited[id(part)] = part
            unvisited += msgspec.structs.astuple(part)
    return False


def _compile_flatness_test(kind: type[Message], hints: dict[str, Any]) -> Callable[[Any], bool]:
    """Generate the flatness test of a message class.

    The test runs for every message that is sent, so it is compiled to one expression without loops.
    For a class with the field `note: str`, that is::

        lambda message: type(message.note) is type_0 and len(message.note) <= 65535
    """
    conditions = []
    namespace: dict[str, Any] = {}
    for index, field in enumerate(kind.__struct_fields__):
        allowed_types = _allowed_scalars(hints.get(field))
        if not allowed_types:
            return lambda message: False

        field_source = f"message.{field}"
        is_union = len(allowed_types) > 1
        if is_union:
            namespace[f"types_{index}"] = allowed_types
            conditions.append(f"type({field_source}) in types_{index}")
        else:
            namespace[f"type_{index}"] = allowed_types[0]
            conditions.append(f"type({field_source}) is type_{index}")

        for scalar in allowed_types:
            if size_test := _size_condition(scalar, field_source):
                if is_union:
                    size_test = f"(type({field_source}) is not {scalar.__name__} or {size_test})"
                conditions.append(size_test)

    expression = " and ".join(conditions) or "True"
    return eval(f"lambda message: {expression}", namespace)  # type: ignore[no-any-return]


def _size_condition(scalar: type, field_source: str) -> str | None:
    """Return code that tests whether `field_source` is small, or None if its type always is."""
    if scalar is int:
        return f"{MIN_INT} <= {field_source} <= {MAX_INT}"
    if scalar in (str, bytes):
        return f"len({field_source}) <= {_MAX_UNCHECKED_LENGTH}"
    return None


def _allowed_scalars(hint: Any) -> tuple[type, ...]:
    """Return the scalar types that a type hint allows, or () if it also allows anything else."""
    if hint in _SCALARS:
        return (hint,)
    if typing.get_origin(hint) in (typing.Union, types.UnionType):
        alternatives = [_allowed_scalars(member) for member in typing.get_args(hint)]
        if all(alternatives):
            return tuple(scalar for alternative in alternatives for scalar in alternative)
    return ()


def _validated_copy(message: Message) -> Any:
    """Encode and decode a message. Raise MessageError unless the copy equals the original."""
    kind = type(message)
    decode = _decoders[kind]
    if decode is None:
        return values.copy(message)
    try:
        encoded = _encode(message)
        copy = decode(encoded)
        changed_field = None if copy == message else _changed_field(message, copy)
    except Exception as error:
        raise MessageError(_explain_unsendable(message, error)) from None

    if len(encoded) > MAX_MESSAGE_BYTES:
        raise MessageError(
            f"{kind.__name__} is too large: {len(encoded):,} bytes, but a message may have at most "
            f"{MAX_MESSAGE_BYTES:,}; send the data in parts"
        )
    if changed_field is not None:
        sent = getattr(message, changed_field)
        received = getattr(copy, changed_field)
        raise MessageError(
            f"{kind.__name__}.{changed_field} would arrive changed: sent {sent!r}, received "
            f"{received!r}. Declare the field's exact type (for example list[tuple[int, str]]), or "
            "send plain lists and dicts"
        )
    return copy


def _changed_field(sent: Message, received: Message) -> str | None:
    for field in sent.__struct_fields__:
        if not _is_unchanged(getattr(sent, field), getattr(received, field)):
            return field
    return None


def _is_unchanged(sent: Any, received: Any) -> bool:
    """Like `==`, but also true of a copy of NaN, or of a dataclass that equals only itself."""
    if sent == received:
        return True
    if isinstance(sent, dict) and isinstance(received, dict):
        return _is_unchanged(list(sent.items()), list(received.items()))
    if type(sent) is not type(received):
        return False
    if (fields := records.fields_of(sent)) is not None:
        return _is_unchanged(fields, records.fields_of(received))
    if isinstance(sent, list | tuple):
        return len(sent) == len(received) and all(map(_is_unchanged, sent, received))
    return bool(sent != sent)


def _explain_unsendable(message: Message, error: Exception) -> str:
    """Return an error text that says which field of a message cannot be sent, and why."""
    kind = type(message)
    hints = typing.get_type_hints(kind)
    for field in kind.__struct_fields__:
        value = getattr(message, field)
        if type(value) is types.CoroutineType:
            return not_awaited(value, f"{kind.__name__}.{field}")
        try:
            encoded = _encode(value)
        except Exception as cause:
            return (
                f"{kind.__name__}.{field} cannot be sent: {cause} (the field holds a "
                f"{type(value).__name__}). Convert the value to Python's own numbers of up to 64 "
                "bits, strings, lists, tuples, dicts, sets, enums, dataclasses or messages"
            )
        try:
            msgspec.msgpack.decode(encoded, type=hints[field])
        except Exception as cause:
            advice = ""
            if isinstance(value, dict) and type(value) is not dict:
                advice = f". A {type(value).__name__} arrives as a dict, so declare it as one"
            return (
                f"{kind.__name__}.{field} does not match its declared type: {cause} (it holds "
                f"{value!r}){advice}"
            )
    return f"{kind.__name__} cannot be sent: {error}"
