"""Messages: the values that nodes send to one another.

A message is frozen and is passed by value, so the receiver never shares a mutable object with the
sender. `send` rejects a message that cannot be encoded, and names the field.
"""

from __future__ import annotations

import typing
from types import CoroutineType

import msgspec

from labkit.errors import MessageError

# The integers that MessagePack can encode.
MIN_INT = -(2**63)
MAX_INT = 2**64 - 1


@typing.dataclass_transform(frozen_default=True, field_specifiers=(msgspec.field,))
class Message(msgspec.Struct, frozen=True, gc=False, tag_field="$", tag=True):
    """A message. Subclass it, and declare the fields with their types.

    Fields may be numbers, strings, bytes, booleans, None, lists, tuples, dicts, frozendicts, sets,
    enums, dataclasses and other messages, nested to any depth. `send` checks each value against its
    declared type, such as `list[Entry]`. Where the type leaves it open, as `Any` and a bare `list`
    do, a value arrives with the types that it had. Messages are immutable and compare by value.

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


class StandIn(Message):
    """The base of the referee's untyped copies of the learner's message classes.

    A field can hold any data. The receiver, which has the real class, applies the declared types.
    """


def not_a_message(kind: type) -> MessageError:
    """Return the error for an attempt to send a value of the class `kind`."""
    if kind is CoroutineType:
        return MessageError(
            "only a Message can be sent, not a coroutine: to get its result, put `await` before "
            "the call that creates it"
        )
    if issubclass(kind, type):
        return MessageError(
            "only a Message can be sent, not a class: add parentheses to create one, as in Ping()"
        )
    return MessageError(
        f"only a Message can be sent, not {kind.__name__!r}: "
        f"declare `class {kind.__name__.title()}(Message): ...` with its fields"
    )
