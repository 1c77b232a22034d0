"""Passing messages by value: what `send` accepts, and what the receiver gets.

A message is copied as its class declares (`declarations`). The simulated network, a sandboxed node
and a lab's given node all receive messages from this module, so they all observe the same values.
"""

from __future__ import annotations

import types
import typing
from collections.abc import Callable
from typing import Any

import msgspec

from labkit.engine.data import conformance, declarations, values
from labkit.engine.data.definition import IN_WORDS, SCALARS, SENTINEL_ADVICE, Sentinel
from labkit.engine.data.hints import parts_of
from labkit.engine.data.losses import first_loss, is_complete
from labkit.engine.data.snapshots import is_same
from labkit.errors import LabkitError, MessageError
from labkit.message import MAX_INT, MIN_INT, Message, StandIn, not_a_message

MAX_MESSAGE_BYTES = 16_000_000  # the largest size of an encoded message
# A message with a string or bytes longer than this is encoded on sending, to check its size.
_MAX_UNCHECKED_LENGTH = 65_535

_encode = msgspec.msgpack.Encoder().encode
_encode_any_data = msgspec.msgpack.Encoder(enc_hook=values.plain).encode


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
    return _copiers[kind](message) if decode is None else decode(_encode(message))


def size(message: Any) -> int:
    """Return the number of bytes that a message takes on a simulated link.

    Raises:
        OverflowError: The message contains an integer of more than 64 bits.
    """
    return len(_encode_any_data(message))


def survives_encoding(message: Message) -> bool:
    """Return whether decoding a valid message as its class restores all its values and types.

    It does not restore a tuple in a field of type `Any`, for example.
    """
    kind = type(message)
    if is_flat[kind](message) or _decoders[kind] is not None:
        return True
    try:
        decoded = msgspec.msgpack.decode(_encode(message), type=kind)
    except TypeError, msgspec.MsgspecError:
        return False
    # A member of an `IntEnum` equals its number, but prints differently. `is_same` is much slower.
    return (decoded == message and repr(decoded) == repr(message)) or is_same(decoded, message)


def as_declared(kind: type[Message], fields: dict[str, Any]) -> Any:
    """Return the message of class `kind` that arrives if these fields are sent.

    Fields that the class does not declare are dropped.

    Raises:
        msgspec.ValidationError: The fields do not fit the class.
    """
    declared_fields = {name: fields[name] for name in kind.__struct_fields__ if name in fields}
    try:
        sent = kind(**declared_fields)
        try:
            message = another(sent)
        except msgspec.ValidationError as error:
            raise MessageError(_explain_unsendable(sent, error)) from None
        size(message)  # This refuses an integer that is too large.
    except (LabkitError, OverflowError, TypeError, msgspec.DecodeError) as error:
        raise msgspec.ValidationError(str(error)) from None
    return message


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
            if issubclass(kind, StandIn):  # No code is generated from a submission's field names.
                _decoders[kind] = None
                _copiers[kind] = values.copy
            else:
                _prepare_copying(kind)
        except (NameError, RecursionError, TypeError) as error:
            raise MessageError(
                f"the declaration of {kind.__name__} cannot be used: {error}"
            ) from error

        self[kind] = _compile_flatness_test(kind, hints)
        return self[kind]


is_flat = _FlatnessTests()
# `is_flat` fills these two. A class with a loose type has a copier, and None as its decoder.
_decoders: dict[type, Callable[[bytes], Any] | None] = {}
_copiers: dict[type, declarations.Copier] = {}
_conformance_tests: dict[type, Callable[[Any], bool] | None] = {}


def _prepare_copying(kind: type[Message]) -> None:
    for part in parts_of(kind):
        if type(part) is Sentinel:
            raise TypeError(f"it names the sentinel {part.__name__}, {SENTINEL_ADVICE}")
    if declarations.is_loose(kind):
        _decoders[kind] = None
        _copiers[kind] = declarations.copier(kind)
    else:
        _decoders[kind] = declarations.decoder(kind)
    _conformance_tests[kind] = conformance.compile_test(kind)


def _compile_flatness_test(kind: type[Message], hints: dict[str, Any]) -> Callable[[Any], bool]:
    """Generate the flatness test of a message class.

    The test runs for every message that is sent, so it is compiled to one expression without loops.
    For a class with the field `note: bytes`, that is::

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
    if scalar is str:  # Other text may have a lone surrogate, which cannot be encoded.
        return f"len({field_source}) <= {_MAX_UNCHECKED_LENGTH} and {field_source}.isascii()"
    if scalar is bytes:
        return f"len({field_source}) <= {_MAX_UNCHECKED_LENGTH}"
    return None


def _allowed_scalars(hint: Any) -> tuple[type, ...]:
    """Return the scalar types that a type hint allows, or () if it also allows anything else."""
    if isinstance(hint, type) and hint in SCALARS:
        return (hint,)
    if typing.get_origin(hint) in (typing.Union, types.UnionType):
        alternatives = [_allowed_scalars(member) for member in typing.get_args(hint)]
        if all(alternatives):
            return tuple(scalar for alternative in alternatives for scalar in alternative)
    return ()


def _validated_copy(message: Message) -> Any:
    """Copy a message. Raise MessageError unless the copy equals the original."""
    kind = type(message)
    decode = _decoders[kind]
    if decode is None and isinstance(message, StandIn):
        return _copiers[kind](message)
    try:
        if decode is None:
            copy = _copiers[kind](message)
            encoded = _encode_any_data(copy)
        else:
            encoded = _encode(message)
            copy = decode(encoded)
        conforms = _conformance_tests[kind]
        is_intact = copy == message and (conforms is None or conforms(message))
        loss = None if is_intact else _explain_loss(message, copy)
    except Exception as error:
        raise MessageError(_explain_unsendable(message, error)) from None

    if len(encoded) > MAX_MESSAGE_BYTES:
        raise MessageError(
            f"{kind.__name__} is too large: {len(encoded):,} bytes, but a message may have at most "
            f"{MAX_MESSAGE_BYTES:,}; send the data in parts"
        )
    if loss is not None:
        raise MessageError(loss)
    return copy


def _explain_loss(message: Message, copy: Message) -> str | None:
    """Say what the copy of a message has lost, if anything. Raise LabkitError unless it is data."""
    for field in message.__struct_fields__:
        sent = getattr(message, field)
        received = getattr(copy, field)
        if is_complete(sent, received):
            continue
        values.copy(sent)  # msgspec also encodes some values that are not data.
        loss = first_loss(sent, received, field)
        if loss is None:
            continue
        name = f"{type(message).__name__}.{field}"
        if loss.owner is not None:
            return f"{name} cannot be sent: {loss.explain()}"
        return (
            f"{name} would arrive changed: sent {sent!r}, received {received!r}. Convert the value "
            "to the type that the field declares, or declare the type that the value has"
        )
    return None


def _explain_unsendable(message: Message, error: Exception) -> str:
    """Return an error text that says which field of a message cannot be sent, and why."""
    kind = type(message)
    hints = typing.get_type_hints(kind)
    for field in kind.__struct_fields__:
        value = getattr(message, field)
        try:
            size(values.copy(value, where=field))
        except LabkitError as cause:
            return f"{kind.__name__}.{field} cannot be sent: {cause}"
        except Exception as cause:
            return (
                f"{kind.__name__}.{field} cannot be sent: {cause} (the field holds a "
                f"{type(value).__name__}). A message can hold {IN_WORDS}, with integers of up to "
                "64 bits"
            )
        try:
            declarations.copier(hints[field])(value)
        except Exception as cause:
            problem = str(cause)
            # If `__post_init__` has refused a value, its own words are the best explanation.
            if isinstance(cause, msgspec.ValidationError) and cause.__cause__ is None:
                problem = declarations.explain_mismatch(hints[field], value, where=field)
            advice = ""
            if isinstance(value, dict) and type(value) is not dict:
                advice = f". A {type(value).__name__} arrives as a dict, so declare it as one"
            return (
                f"{kind.__name__}.{field} does not match its declared type: {problem} (it holds "
                f"{value!r}){advice}"
            )
    return f"{kind.__name__} cannot be sent: {error}"
