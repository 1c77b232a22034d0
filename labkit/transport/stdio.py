"""A node on stdin and stdout, in Maelstrom's protocol of one JSON message in each line.

The node's class is the one that runs in a simulated cluster. The first message, `init`, tells it
its id and its peers; then it starts. A handler that returns a Message answers the request, with
`in_reply_to`; `self.call` makes requests of the node's own, also of services such as lin-kv. An
answer of type `error` raises RemoteError in the call, and a handler that returns an `Error` sends
one. A request that no handler takes is answered with error 10 (not supported), one whose fields do
not fit with error 12 (malformed request).

What the node prints goes to stderr, because stdout belongs to the protocol. See
`labkit.transport.maelstrom_codec` for the form of a message.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import os
import sys
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import IO

from labkit.engine.data.handlers import by_base, handled
from labkit.engine.runtime.arguments import CALLS_PER_BOOT
from labkit.errors import LabkitError, MessageError
from labkit.message import Error, Message
from labkit.node import Node
from labkit.transport.files import FileStore
from labkit.transport.host import Host, RealTime
from labkit.transport.loading import load
from labkit.transport.maelstrom_codec import Body, BodyCodec

# Maelstrom's error codes.
NOT_SUPPORTED = 10
MALFORMED = 12


def serve(program: str, data: Path | None = None) -> int:
    """Run a node on stdin and stdout until stdin ends.

    Args:
        program: The node's class, as "module:Class" or "file.py:Class".
        data: A folder with a subfolder for each node's disk. Without it, the disk is in memory.

    Returns:
        The exit status.

    Raises:
        LabkitError: There is no such class, or the disk cannot be used.
    """
    out = sys.stdout.buffer
    sys.stdout = sys.stderr
    try:
        return asyncio.run(_serve(load(program, Node), data, sys.stdin.fileno(), out))
    finally:
        sys.stdout = sys.__stdout__


async def _serve(program: type[Node], data: Path | None, file: int, out: IO[bytes]) -> int:
    loop = asyncio.get_running_loop()
    exit_status: asyncio.Future[int] = loop.create_future()

    def end(result: int | LabkitError) -> None:
        if exit_status.done():
            return
        if isinstance(result, LabkitError):
            exit_status.set_exception(result)
        else:
            exit_status.set_result(result)

    node = _StdioNode(program, data, out, end)

    def read_input() -> None:
        with contextlib.suppress(RuntimeError):  # the node has ended, and its loop is closed
            for line in _read_lines(file):
                loop.call_soon_threadsafe(node.receive_line, line)
            loop.call_soon_threadsafe(node.end, 0)

    threading.Thread(target=read_input, daemon=True).start()
    try:
        return await exit_status
    finally:
        node.close()


def _read_lines(file: int) -> Iterator[bytes]:
    """Yield the lines of a file descriptor that are not empty.

    This avoids Python's buffered files: a daemon thread that is reading one holds its lock, which
    makes the interpreter fail when it exits.
    """
    incomplete_line = b""
    while data := os.read(file, 1 << 16):
        *lines, incomplete_line = (incomplete_line + data).split(b"\n")
        yield from (line for line in lines if line.strip())
    if incomplete_line.strip():
        yield incomplete_line


class _StdioNode:
    """Connects a node's host to the lines of input and output."""

    def __init__(
        self,
        program: type[Node],
        data: Path | None,
        out: IO[bytes],
        end: Callable[[int | LabkitError], None],
    ):
        self.program = program
        self.data = data
        self.out = out
        self.end = end
        self.time = RealTime(asyncio.get_running_loop())
        self.codec = BodyCodec(program)
        self.host: Host | None = None
        self.store: FileStore | None = None
        self._early_messages: list[tuple[str, Body]] = []  # (sender, body) of each early message
        # A process numbers its calls from a huge multiple of `CALLS_PER_BOOT`. That base is
        # subtracted from an outgoing `msg_id`, and added to an incoming `in_reply_to`.
        self._call_base = 0

    def receive_line(self, line: bytes) -> None:
        """Handle one line of the input."""
        try:
            message = json.loads(line)
            sender = message["src"]
            body = message["body"]
            kind = body["type"]
        except (ValueError, KeyError, TypeError):
            _warn(f"this line is not a message: {line[:300]!r}")
            return
        if kind == "init":
            try:
                self._handle_init(sender, body)
            except LabkitError as error:
                self.end(error)
        elif self.host is None:
            self._early_messages.append((sender, body))
        else:
            self._deliver(sender, body)

    def close(self) -> None:
        """Close the node's disk."""
        if self.store is not None:
            self.store.close()

    def _handle_init(self, sender: str, body: Body) -> None:
        if self.host is None:
            self._boot(body["node_id"], body["node_ids"])
        if self.host is None or self.host.process is None:
            return  # the node has failed in its `start`
        self._write(sender, {"type": "init_ok", "in_reply_to": body.get("msg_id")})
        early_messages = self._early_messages
        self._early_messages = []
        for early_sender, early_body in early_messages:
            self._deliver(early_sender, early_body)

    def _boot(self, id: str, node_ids: list[str]) -> None:
        peers = tuple(sorted(node for node in node_ids if node != id))
        if self.data is not None:
            self.store = FileStore(self.data / id, id)
        self.host = Host(
            self.program,
            id,
            peers,
            self._transmit,
            time=self.time,
            reaches=lambda to: True,  # `init` does not list the clients and services
            store=self.store,
            failed=lambda error: self.end(1),
        )
        self.time.go()
        self.host.boot()

    def _deliver(self, sender: str, body: Body) -> None:
        """Deliver a message to the node, or reply with an error if it cannot take it."""
        assert self.host is not None
        call = body.get("msg_id")
        reply = body.get("in_reply_to")
        if reply is None and not self._has_handler(body):
            why = f"{self.program.__name__} has no handler for {body['type']}"
            self._refuse(sender, call, NOT_SUPPORTED, why)
            return
        try:
            message = self.codec.decode(body)
        except MessageError as error:
            self._refuse(sender, call, MALFORMED, str(error))
            return
        if reply is not None:
            reply += self._call_base
        self.host.deliver(message, sender, call, reply)
        self.time.turn()

    def _has_handler(self, body: Body) -> bool:
        handled_classes = handled(self.program)
        # A node without handlers takes every message with `self.receive()`.
        if not handled_classes or Message in handled_classes:
            return True
        kind = self.codec.kind(body)
        return kind is not None and (kind in handled_classes or bool(by_base(self.program, kind)))

    def _refuse(self, sender: str, call: int | None, code: int, why: str) -> None:
        _warn(f"refused a message from {sender}: {why}")
        if call is not None:
            error = self.codec.encode(Error(code=code, text=why))
            self._write(sender, error | {"in_reply_to": call})

    def _transmit(
        self, to: str, message: Message, call: int | None, reply: int | None, id: int
    ) -> None:
        body = self.codec.encode(message)
        if call is not None:
            body["msg_id"] = call % CALLS_PER_BOOT
            self._call_base = call - body["msg_id"]
        if reply is not None:
            body["in_reply_to"] = reply
        self._write(to, body)

    def _write(self, to: str, body: Body) -> None:
        assert self.host is not None
        line = json.dumps({"src": self.host.id, "dest": to, "body": body})
        try:
            self.out.write(line.encode() + b"\n")
            self.out.flush()
        except BrokenPipeError:
            self.end(0)  # nobody reads the output any more


def _warn(text: str) -> None:
    print(f"labkit: {text}", file=sys.stderr, flush=True)
