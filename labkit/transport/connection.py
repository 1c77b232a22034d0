"""One TCP connection of an endpoint, and the queue of frames that wait to be sent on it."""

from __future__ import annotations

import asyncio
import socket
from collections import deque
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from labkit.errors import LabkitError
from labkit.transport.frames import MAX_FRAME, MAX_GREETING, FrameError, Splitter

if TYPE_CHECKING:
    from labkit.transport.tcp import Endpoint

CLOSE_TIMEOUT = 1.0  # seconds for which a closing connection may still send buffered data
WRITE_SIZE = 256 << 10  # small frames are joined into writes of this many bytes
# A Jupyter client keeps dialling the ports of a kernel that has ended, and a node may have got one
# of them. This is how its connections begin (ZeroMQ's RFC 23, "ZMTP").
ZEROMQ_SIGNATURE = b"\xff\x00\x00\x00"


class Refused(LabkitError):
    """The other end refuses this node, or is not the expected peer."""


class PeerConnection(asyncio.Protocol):
    """One TCP connection of an endpoint, from its greeting to its end.

    `greet(connection, frame)` checks the first frame, and returns the id at the other end.
    """

    def __init__(self, endpoint: Endpoint, greet: Callable[[PeerConnection, bytes], str]):
        self.endpoint = endpoint
        self.peer = ""  # the id at the other end, once it is known
        self.queue: Outgoing | None = None  # the queue that sends on this connection, if any
        self.transport: Any = None
        self.greeted: asyncio.Future[None] = endpoint.loop.create_future()
        self.lost: asyncio.Future[None] = endpoint.loop.create_future()
        self.close_reason = ""  # why this side has closed it, if it has
        self.is_from_zeromq = False
        self._greet = greet
        self._splitter = Splitter(MAX_GREETING)

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = transport
        self.transport.set_write_buffer_limits(high=WRITE_SIZE)
        sock = transport.get_extra_info("socket")
        if sock is not None and sock.type == socket.SOCK_STREAM:
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        self.endpoint.connections.add(self)

    def data_received(self, data: bytes) -> None:
        if self.close_reason:
            return
        bodies = self._splitter.split(data)
        try:
            if not self.peer:
                self.is_from_zeromq = data.startswith(ZEROMQ_SIGNATURE)
                first_body = next(bodies, None)
                if first_body is None:
                    return
                self.peer = self._greet(self, first_body)
                self._splitter.limit = MAX_FRAME
                self.greeted.set_result(None)
            complete_bodies = list(bodies)
            if complete_bodies:
                self.endpoint.received(self.peer, complete_bodies)
        except (FrameError, Refused) as error:
            self.close(str(error))

    def write(self, data: bytes) -> None:
        self.transport.write(data)

    def pause_writing(self) -> None:
        if self.queue is not None:
            self.queue.paused = True

    def resume_writing(self) -> None:
        if self.queue is not None:
            self.queue.paused = False
            self.queue.flush()

    def close(self, why: str) -> None:
        """Close the connection from this side, for a reason that is logged."""
        if not self.close_reason:
            self.close_reason = why
            if self.transport is not None:
                self.transport.close()
            self.endpoint.loop.call_later(CLOSE_TIMEOUT, self.abort)

    def abort(self) -> None:
        if self.transport is not None and not self.lost.done():
            self.transport.abort()

    def connection_lost(self, error: Exception | None) -> None:
        self.endpoint.connections.discard(self)
        why = self.close_reason or (str(error) if error else "the other end closed the connection")
        if self.queue is not None:
            self.queue.disconnect(self)
        if not self.lost.done():
            self.lost.set_result(None)
        if not self.greeted.done():
            self.greeted.set_exception(Refused(why))
            # Retrieving the exception keeps asyncio from logging it when nobody awaits the future.
            self.greeted.exception()
        self.endpoint.connection_ended(self, why)


class Outgoing:
    """The send queue for one peer or client, and its current connection."""

    def __init__(self, endpoint: Endpoint, peer: str):
        self._endpoint = endpoint
        self.peer = peer
        # Each frame with its message's id, which the trace needs if the frame is dropped.
        self._frames: deque[tuple[bytes, int]] = deque()
        self.size = 0  # the bytes in the queue
        self.paused = False  # true while the connection's own buffer is full
        self.connection: PeerConnection | None = None
        # Without a connection, frames are queued if one is expected soon, and dropped otherwise.
        self.expects_connection = True
        self._was_connected = False

    def put(self, frame: bytes, id: int) -> None:
        """Queue a frame. If the queue is then too long, drop its oldest frames."""
        if self.connection is None and not self.expects_connection:
            self._endpoint.dropped(self.peer, id, "down")
            return
        self._frames.append((frame, id))
        self.size += len(frame)
        while self.size > self._endpoint.queue_limit and len(self._frames) > 1:
            self._drop_oldest("queue full")

    def flush(self) -> None:
        """Write the queued frames in batches, until the connection's buffer is full."""
        frames = self._frames
        while frames and not self.paused and self.connection is not None:
            batch = []
            size = 0
            while frames and size < WRITE_SIZE:
                frame, _ = frames.popleft()
                batch.append(frame)
                size += len(frame)
            self.size -= size
            self.connection.write(b"".join(batch))

    def connect(self, connection: PeerConnection) -> None:
        self.connection = connection
        connection.queue = self
        self.expects_connection = False
        self.paused = False
        self._was_connected = True
        self.flush()

    def connection_failed(self) -> None:
        """Stop queueing for a peer that is down. One that was never up may still be starting."""
        if self._was_connected:
            self.expects_connection = False
            self._drop_all()

    def disconnect(self, connection: PeerConnection) -> None:
        if connection is self.connection:
            self.connection = None
            self._drop_all()

    def _drop_all(self) -> None:
        while self._frames:
            self._drop_oldest("down")

    def _drop_oldest(self, why: str) -> None:
        frame, id = self._frames.popleft()
        self.size -= len(frame)
        self._endpoint.dropped(self.peer, id, why)
