"""The client library of the Google File System (sections 2.3 and 3).

A client asks the master where a chunk is, and then talks to the chunk servers directly. Each
operation is a generator, so that a lab can interleave many of them. It yields either a pause in
seconds or a request `(receiver, message, timeout)`, and is sent the finished operation. `Files`
runs these generators for a notebook's cell.
"""

from __future__ import annotations

import io
from collections.abc import Generator
from itertools import count
from typing import Any

from labkit import Cluster, Error, Message
from labkit.protocols.gfs.nodes.mapreduce import COORDINATOR, Result, Run
from labkit.protocols.gfs.nodes.messages import (
    ABSENT,
    CHUNK,
    MASTER,
    PAD,
    Chunk,
    Create,
    Data,
    Delete,
    Done,
    Full,
    Locate,
    Push,
    Read,
    Write,
    Written,
)

Program = Generator[Any, Any, Any]
PAUSE = 0.05  # seconds, before a client tries again


def ask(to: str, request: Message, timeout: float = 0.5) -> Program:
    """Send one request. Return the reply, even an `Error`, or None after `timeout` seconds."""
    operation = yield to, request, timeout
    return operation.reply if operation.outcome == "ok" else None


def ask_until(to: str, request: Message, reply_type: type[Message]) -> Program:
    """Repeat a request until the reply has the given type, and return that reply."""
    while True:
        answer = yield from ask(to, request)
        if isinstance(answer, reply_type):
            return answer
        if isinstance(answer, Error) and answer.code == ABSENT:
            raise FileNotFoundError(answer.text)
        yield PAUSE


class Application:
    """The file operations of the client `id`, as generators."""

    def __init__(self, id: str):
        self.id = id
        self._data_ids = count(1)

    def write(self, name: str, text: str) -> Program:
        """Create or replace the file `name` with `text`.

        As in a record append, no line spans two chunks.
        """
        yield from ask_until(MASTER, Delete(name), Done)
        yield from ask_until(MASTER, Create(name), Done)
        for index, piece in enumerate(split_into_chunks(text)):
            yield from self.mutate(name, index, piece, 0)

    def append(self, name: str, record: str) -> Program:
        """Append `record` to the file `name` at least once, even concurrently.

        Returns the chunk and the offset.
        """
        yield from ask_until(MASTER, Create(name), Done)
        return (yield from self.mutate(name, -1, record, None))

    def mutate(self, name: str, index: int, data: str, offset: int | None) -> Program:
        """Write to a chunk as in Figure 2, retrying until it succeeds.

        Args:
            name: The file.
            index: The chunk's position in the file, or -1 for the last chunk.
            data: The text to write.
            offset: Where to write in the chunk, or None for a record append.

        Returns:
            The index of the chunk and the offset at which the data was written.
        """
        while True:
            chunk = yield from ask_until(MASTER, Locate(name, index, write=True), Chunk)
            primary, *secondaries = chunk.servers
            data_id = f"{self.id}.{next(self._data_ids)}"
            push_reply = yield from ask(primary, Push(data_id, data, secondaries))
            if push_reply == Done():
                answer = yield from ask(
                    primary, Write(chunk.handle, chunk.version, data_id, offset)
                )
                if isinstance(answer, Written):
                    return chunk.index, answer.offset
                if isinstance(answer, Full):
                    index = chunk.index + 1
                    continue
            yield PAUSE

    def read(self, name: str) -> Program:
        """The text of the file `name`, including any padding. Raises FileNotFoundError."""
        texts: list[str] = []
        while True:
            try:
                chunk = yield from ask_until(MASTER, Locate(name, len(texts)), Chunk)
            except FileNotFoundError as error:
                if not texts and "no file" in str(error):
                    raise
                return "".join(texts)
            for server in chunk.servers:
                answer = yield from ask(server, Read(chunk.handle, chunk.version))
                if isinstance(answer, Data):
                    texts.append(answer.text)
                    break
            else:
                yield PAUSE


def split_into_chunks(text: str) -> list[str]:
    """Split a text into pieces that each fit into a chunk, between lines where possible."""
    chunks = [""]
    for line in text.splitlines(keepends=True):
        for start in range(0, len(line), CHUNK):
            part = line[start : start + CHUNK]
            if len(chunks[-1]) + len(part) > CHUNK:
                chunks.append("")
            chunks[-1] += part
    return chunks


class Files:
    """The files of `cluster`, accessed by the client `id`.

    Each method runs the cluster until it is done.
    """

    def __init__(self, cluster: Cluster, id: str = "c1"):
        self.cluster = cluster
        self.client = cluster.client(id)
        self.application = Application(id)

    def run(self, program: Program) -> Any:
        """Run the cluster until a client's generator has ended, and return its result."""
        operation = None
        try:
            while True:
                action = program.send(operation)
                if isinstance(action, tuple):
                    operation = self._perform(*action)
                else:
                    self.cluster.run(action)
                    operation = None
        except StopIteration as stop:
            return stop.value

    def _perform(self, to: str, request: Message, timeout: float) -> Any:
        operation = self.client.invoke(to, request, timeout=timeout)
        # The timeout ends the operation, so any limit well above it will do.
        self.cluster.run(until=lambda _: operation.outcome != "pending", limit=2 * timeout + 1)
        return operation

    def write(self, name: str, text: str) -> None:
        """Create or replace the file `name` with `text`."""
        self.run(self.application.write(name, text))

    def append(self, name: str, record: str) -> tuple[int, int]:
        """Append `record` to the file `name`, at least once.

        Returns the chunk's index and the offset.
        """
        return self.run(self.application.append(name, record))  # type: ignore[no-any-return]

    def read(self, name: str) -> str:
        """The text of the file `name`, without padding. Raises FileNotFoundError."""
        return self.run(self.application.read(name)).replace(PAD, "")  # type: ignore[no-any-return]

    def mapreduce(self, name: str, seconds: float = 30.0) -> dict[str, Any]:
        """Run the workers' job on the file `name`.

        Returns the results by key. Raises TimeoutError after `seconds`.
        """
        answer = self.run(ask(COORDINATOR, Run(name), seconds))
        if not isinstance(answer, Result):
            raise TimeoutError(f"the servers have no result after {seconds:g} s")
        return answer.found

    def open(self, name: str, mode: str = "r") -> io.StringIO:
        """Open the file `name` in `mode` "r" or "w"; a write takes effect on closing.

        Raises ValueError otherwise.
        """
        if mode == "r":
            return io.StringIO(self.read(name))
        if mode == "w":
            return _WritableFile(self, name)
        raise ValueError(
            f'invalid mode {mode!r}: open a file with "r" or "w", or add a record with append'
        )


class _WritableFile(io.StringIO):
    """A buffer that replaces the contents of a file when it is closed."""

    def __init__(self, files: Files, name: str):
        super().__init__()
        self._files = files
        self._name = name

    def close(self) -> None:
        if not self.closed:
            self._files.write(self._name, self.getvalue())
        super().close()
