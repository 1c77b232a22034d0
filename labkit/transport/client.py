"""A synchronous client connection to one node, for scripts, notebooks and the command line."""

from __future__ import annotations

import asyncio
import secrets
from itertools import count
from pathlib import Path
from typing import Any

from labkit.errors import LabkitError, NodeDown
from labkit.message import Message, by_value
from labkit.transport.connection import Refused
from labkit.transport.frames import Codec, Unreadable
from labkit.transport.nested_loop import outer_loop_suspended
from labkit.transport.tcp import Address, Endpoint, describe_error
from labkit.transport.tls import Tls


def connect(
    address: str | Address, *, id: str | None = None, tls: str | Path | None = None
) -> Remote:
    """Connect to the node at `address`, given as "host:port" or (host, port).

    id: the client's id; random by default. tls: the directory with its certificates, if the node
    requires TLS. Raises LabkitError if the node is unreachable or refuses the connection.
    """
    return Remote(parse_address(address) if isinstance(address, str) else address, id, tls)


class Remote:
    """A blocking client of the node at `address`.

    `id`, `tls` and the errors it raises are as for `connect`::

    with connect("127.0.0.1:7001") as node:
        node.call(Get(key="x"))
    """

    def __init__(self, address: Address, id: str | None, tls: str | Path | None):
        self.id = id or f"client-{secrets.token_hex(4)}"
        self.node = ""  # the id of the node at the other end
        self._loop = asyncio.new_event_loop()
        self._numbers = count(1)
        self._codec = Codec((), "")
        self._waiting: dict[int, asyncio.Future[Any]] = {}
        try:
            certificates = Tls(tls, self.id) if tls is not None else None
            self._endpoint = Endpoint(
                self.id, {"": address}, received=self._received, tls=certificates, loop=self._loop
            )
            self._connection = self._run(self._endpoint.connect(""))
        except (OSError, LabkitError) as error:
            self._give_up()
            hint = (
                "; if the node uses TLS, the client must too"
                if isinstance(error, Refused) and tls is None
                else ""
            )
            raise LabkitError(
                f"cannot connect to {address[0]}:{address[1]}: {describe_error(error)}{hint}"
            ) from None
        except BaseException:
            self._give_up()
            raise
        self.node = self._connection.peer

    def call(self, msg: Message, *, timeout: float = 5.0) -> Any:
        """Send the request `msg` and return the node's reply, even if that is an `Error`.

        Raises TimeoutError after `timeout` seconds, and NodeDown if the connection breaks. In both
        cases the request may or may not have taken effect.
        """
        return self._run(self._call(msg, timeout))

    def send(self, msg: Message) -> None:
        """Send `msg` without waiting for a reply. Raises NodeDown if the connection is broken."""
        self._write(next(self._numbers), None, msg)
        self._run(asyncio.sleep(0))

    def close(self) -> None:
        """Close the connection."""
        if not self._loop.is_closed():
            self._run(self._endpoint.close())
            self._loop.close()

    def _give_up(self) -> None:
        if hasattr(self, "_endpoint"):
            self._run(self._endpoint.close())
        self._loop.close()

    async def _call(self, msg: Message, timeout: float) -> Any:
        number = next(self._numbers)
        self._waiting[number] = answer = self._loop.create_future()
        self._write(number, number, msg)
        try:
            await asyncio.wait(
                [answer, self._connection.lost],
                timeout=timeout,
                return_when=asyncio.FIRST_COMPLETED,
            )
        finally:
            del self._waiting[number]
        if answer.done():
            return answer.result()
        if self._connection.lost.done():
            raise NodeDown(
                f"{self.node} disconnected before it replied; the request may or may not have "
                "taken effect"
            )
        raise TimeoutError(f"{self.node} did not answer {type(msg).__name__} within {timeout:g} s")

    def _write(self, number: int, call: int | None, msg: Message) -> None:
        if self._loop.is_closed() or self._connection.lost.done():
            raise NodeDown(f"the connection to {self.node} is closed; connect again")
        # where two types have one name, those beside the request count
        self._codec.module = type(msg).__module__
        self._connection.write(self._codec.encode(number, call, None, by_value(msg)))

    def _received(self, sender: str, bodies: list[bytes]) -> None:
        for body in bodies:
            try:
                _, _, reply, message = self._codec.decode(body)
            except Unreadable as error:
                for waiting in self._waiting.values():  # a client asks one thing at a time
                    waiting.set_exception(
                        LabkitError(f"the reply from {self.node} cannot be read: {error}")
                    )
                continue
            answer = self._waiting.get(reply or 0)
            if answer is not None and not answer.done():
                answer.set_result(message)

    def _run(self, coroutine: Any) -> Any:
        with outer_loop_suspended():
            return self._loop.run_until_complete(coroutine)

    def __enter__(self) -> Remote:
        return self

    def __exit__(self, *error: Any) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"<{self.id}, connected to {self.node}>"


def parse_address(text: str) -> Address:
    """ "host:port" as a pair. Raises LabkitError if it is something else."""
    host, _, port = text.rpartition(":")
    host = host.strip("[]")
    if not host or not port.isdecimal() or int(port) > 65535:
        raise LabkitError(f"{text!r} is not a valid address: use host:port, such as 127.0.0.1:7001")
    return host, int(port)
