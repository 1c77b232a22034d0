"""A client, which sends a request to a node and waits for the reply."""

from __future__ import annotations

import asyncio
from typing import Any

from labkit.maelstrom.network import Network
from labkit.maelstrom.protocol import (
    TIMEOUT,
    Body,
    Message,
    excerpt,
    is_definite,
    is_integer,
    name_of,
)

JSON_TYPE_NAMES = {int: "an integer", list: "an array", dict: "an object", str: "a string"}


class OperationError(Exception):
    """An operation did not succeed.

    Attributes:
        code: Maelstrom's error code, if there is one.
        text: A description of the error.
        definite: Whether the operation is known not to have taken effect, now or later.
    """

    def __init__(self, code: int | None, text: str, *, definite: bool):
        super().__init__(text)
        self.code = code
        self.text = text
        self.definite = definite


class BadAnswer(Exception):
    """A reply breaks the protocol of the workload. The exception's text says how."""


class Client:
    """A client on the network, which has at most one outstanding request."""

    def __init__(self, id: str, network: Network, timeout: float):
        self.id = id
        self.network = network
        self.timeout = timeout
        self.unaddressed = 0  # The number of messages that arrived without `in_reply_to`.
        self._last_msg_id = 0
        self._pending_reply: asyncio.Future[Body] | None = None
        network.join(id, self._receive)

    def close(self) -> None:
        self.network.leave(self.id)

    async def request(self, node: str, body: Body, fields: dict[str, Any] | None = None) -> Body:
        """Send a request, and return the body of the reply.

        Args:
            node: The id of the receiver.
            body: The request, without a `msg_id`.
            fields: The fields that the reply must have, each with its type, or None for any type.

        Raises:
            OperationError: The reply is an error, or does not arrive in time.
            BadAnswer: The reply has the wrong type, or one of the fields is missing or wrong.
        """
        reply = await self._exchange(node, body)
        if reply.get("type") == "error":
            raise _error_from(reply)

        problem = _find_problem(reply, f"{body['type']}_ok", fields or {})
        if problem is not None:
            raise BadAnswer(f"{node} answered {excerpt(body)} with {excerpt(reply)}: {problem}")
        return reply

    async def _exchange(self, node: str, body: Body) -> Body:
        self._last_msg_id += 1
        self._pending_reply = asyncio.get_running_loop().create_future()
        self.network.send(self.id, node, {**body, "msg_id": self._last_msg_id})
        try:
            return await asyncio.wait_for(self._pending_reply, self.timeout)
        except TimeoutError:
            text = f"{node} did not answer within {self.timeout:g} s"
            raise OperationError(TIMEOUT, text, definite=False) from None
        finally:
            self._pending_reply = None

    def _receive(self, message: Message) -> None:
        if self._pending_reply is None:
            return
        in_reply_to = message.body.get("in_reply_to")
        if in_reply_to is None:
            self.unaddressed += 1
            return

        # In Python True equals 1, but JSON's true is not a message id.
        is_awaited = in_reply_to == self._last_msg_id and not isinstance(in_reply_to, bool)
        if is_awaited and not self._pending_reply.done():
            self._pending_reply.set_result(message.body)


def _error_from(reply: Body) -> Exception:
    """Return the exception for a reply of the type "error"."""
    code = reply.get("code")
    if not is_integer(code):
        return BadAnswer(f"the error has no integer 'code': {excerpt(reply)}")

    text = name_of(code)
    if reply.get("text"):
        text += f": {reply['text']}"
    return OperationError(code, text, definite=is_definite(code))


def _find_problem(reply: Body, expected_type: str, fields: dict[str, Any]) -> str | None:
    """Describe the first thing that is wrong with a reply, or return None."""
    if "type" not in reply:
        return f"it has no field 'type', which should be {expected_type!r}"
    if reply["type"] != expected_type:
        return f"its type is {reply['type']!r}, not {expected_type!r}"

    for field, field_type in fields.items():
        if field not in reply:
            return f"it has no field {field!r}"
        # Compare the exact type, because `isinstance` would accept a boolean as an integer.
        if field_type is not None and type(reply[field]) is not field_type:
            return f"its {field!r} is not {JSON_TYPE_NAMES[field_type]}"
    return None
