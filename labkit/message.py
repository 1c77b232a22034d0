"""Messages: the values that nodes send to one another.

A message is frozen and is passed by value, so the receiver never shares a mutable object with the
sender. `send` rejects a message that cannot be encoded, and names the field.
"""

from __future__ import annotations

import types
import typing
from collections.abc import Callable
from typing import Any

import msgspec

from labkit.errors import MessageError

# The integers that MessagePack can encode.
MIN_INT = -(2**63)
MAX_INT = 2**64 - 1
MAX_MESSAGE_BYTES = 16_000_000  # the largest size of an encoded message
# A message with a string or bytes longer than this is encoded on sending, to check its size.
_MAX_UNCHECKED_LENGTH = 65_535

_SCALARS = (int, float, str, bytes, bool, type(None))
_encode = msgspec.msgpack.Encoder().encode


@typing.dataclass_transform(frozen_default=True, field_specifiers=(msgspec.field,))
class Message(msgspec.Struct, frozen=True, gc=False, tag_field="$", tag=True):
    """A message. Subclass it, and declare the fields with their types.

    Fields may be numbers, strings, bytes, booleans, None, lists, tuples, dicts, sets, enums and
    other messages, nested to any depth. Declare them exactly (`list[Entry]`, `tuple[int, str]`, not
    a bare `list` that holds tuples), because the receiver gets the declared type. Messages are
    immutable and compare by value.

    Example:
        >>> from labkit import Message
        >>> class Ping(Message):
        ...     n: int
        ...     note: str = ""
        >>> Ping(n=1)
        Ping(n=1, note='')
    """

    def __hash__(self) -> int:
        # msgspec's hash includes the address of the class. With that, the order of a set of
        # messages would differ between processes.
        return hash(msgspec.structs.astuple(self))


class Signed(Message, kw_only=True):
    """A message that can carry a digital signature. Subclass it, as you would `Message`.

    `Node.sign` fills in the two fields, and any node can check them with `Node.verify`, whoever
    forwarded the message. Nothing is verified automatically.

    Attributes:
        signer: The id of the node that signed. Until it is verified, this is only a claim.
        signature: The signer's signature on the class name and all other fields.

    Example:
        >>> from labkit import Cluster, Node, Signed
        >>> class Vote(Signed):
        ...     value: int
        >>> class Voter(Node):
        ...     def start(self):
        ...         vote = self.sign(Vote(value=1))
        ...         forged = Vote(value=2, signer=vote.signer, signature=vote.signature)
        ...         print(vote.signer, self.verify(vote), self.verify(forged))
        >>> Cluster(Voter, size=1).run(0)
        n1 True False
    """

    signer: str = ""
    signature: str = ""


class Error(Message):
    """An error reply. When a handler returns it, the sender's `call` raises RemoteError.

    Attributes:
        code: One of Maelstrom's codes: 10 not supported, 11 temporarily unavailable, 13 crash
            (outcome unknown), 14 abort, 20 key does not exist, 22 precondition failed, 30
            transaction conflict. Use 1000 and above for your own.
        text: An explanation for people.

    Example:
        >>> from labkit import Cluster, Error, Message, Node, on
        >>> class Get(Message):
        ...     key: str
        >>> class Store(Node):
        ...     @on(Get)
        ...     def get(self, msg, sender):
        ...         return Error(code=20, text=f"no key {msg.key}")
        >>> Cluster(Store, size=1).client("c1").call("n1", Get(key="x"))
        Traceback (most recent call last):
        labkit.errors.RemoteError: the reply was error 20: no key x
    """

    code: int
    text: str = ""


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
    return message if is_flat[kind](message) else _decoders[kind](_encode(message))


def not_a_message(kind: type) -> MessageError:
    """Return the error for an attempt to send a value of the class `kind`."""
    if issubclass(kind, type):
        return MessageError(
            "only a Message can be sent, not a class: add parentheses to create one, as in Ping()"
        )
    return MessageError(
        f"only a Message can be sent, not {kind.__name__!r}: "
        f"declare `class {kind.__name__.title()}(Message): ...` with its fields"
    )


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
            _decoders[kind] = msgspec.msgpack.Decoder(kind).decode
        except (NameError, TypeError) as error:
            raise MessageError(
                f"the declaration of {kind.__name__} cannot be used: {error}"
            ) from error

        self[kind] = _compile_flatness_test(kind, hints)
        return self[kind]


is_flat = _FlatnessTests()
# Maps a message class to its decoder. `is_flat` adds the decoder when it first sees the class.
_decoders: dict[type, Callable[[bytes], Any]] = {}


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


def _validated_copy(message: Message) -> Message:
    """Encode and decode a message. Raise MessageError unless the copy equals the original."""
    kind = type(message)
    try:
        encoded = _encode(message)
        copy = _decoders[kind](encoded)
    except Exception as error:
        raise MessageError(_explain_unsendable(message, error)) from None

    if len(encoded) > MAX_MESSAGE_BYTES:
        raise MessageError(
            f"{kind.__name__} is too large: {len(encoded):,} bytes, but a message may have at most "
            f"{MAX_MESSAGE_BYTES:,}; send the data in parts"
        )
    if copy != message:
        for field in kind.__struct_fields__:
            sent = getattr(message, field)
            received = getattr(copy, field)
            is_nan = sent != sent
            if sent != received and not is_nan:
                raise MessageError(
                    f"{kind.__name__}.{field} would arrive changed: sent {sent!r}, received "
                    f"{received!r}. Declare the field's exact type (for example list[tuple[int, "
                    "str]]), or send plain lists and dicts"
                )
    return copy


def _explain_unsendable(message: Message, error: Exception) -> str:
    """Return an error text that says which field of a message cannot be sent, and why."""
    kind = type(message)
    hints = typing.get_type_hints(kind)
    for field in kind.__struct_fields__:
        value = getattr(message, field)
        try:
            encoded = _encode(value)
        except Exception as cause:
            return (
                f"{kind.__name__}.{field} cannot be sent: {cause}. A message can contain only "
                "data: numbers, strings, lists, dicts and other messages (the field holds a "
                f"{type(value).__name__})"
            )
        try:
            msgspec.msgpack.decode(encoded, type=hints[field])
        except Exception as cause:
            return (
                f"{kind.__name__}.{field} does not match its declared type: {cause} (it holds "
                f"{value!r})"
            )
    return f"{kind.__name__} cannot be sent: {error}"
