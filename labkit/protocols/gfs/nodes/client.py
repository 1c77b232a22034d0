"""What links a program to the Google File System: the client code of sections 2.3 and 3.

A client asks the master where a chunk is, and speaks to the chunk servers itself. These functions
are programs of clients: they yield pauses and requests (receiver, message, timeout). `Files` runs
them for a notebook's cell.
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
    """The answer, or None if there was none."""
    operation = yield to, request, timeout
    return operation.reply if operation.outcome == "ok" else None


def insist(to: str, request: Message, *answers: type[Message]) -> Program:
    """Ask until there is an answer of one of these types, or something doesn't exist."""
    while True:
        answer = yield from ask(to, request)
        if isinstance(answer, answers):
            return answer
        if isinstance(answer, Error) and answer.code == ABSENT:
            raise FileNotFoundError(answer.text)
        yield PAUSE


class Application:
    """A program that uses files. `id` is its client's."""

    def __init__(self, id: str):
        self.id = id
        self._numbers = count(1)

    def write(self, name: str, text: str) -> Program:
        """Create or replace the file `name` with `text`.

        As in a record append, no line spans two chunks.
        """
        yield from insist(MASTER, Delete(name), Done)
        yield from insist(MASTER, Create(name), Done)
        for index, piece in enumerate(pieces(text)):
            yield from self.mutate(name, index, piece, 0)

    def append(self, name: str, record: str) -> Program:
        """Append `record` to the file `name` at least once, even concurrently.

        Returns the chunk and the offset.
        """
        yield from insist(MASTER, Create(name), Done)
        return (yield from self.mutate(name, -1, record, None))

    def mutate(self, name: str, index: int, data: str, offset: int | None) -> Program:
        """Write `data` at `offset` (None: append) in chunk `index` of `name`: Figure 2, retried
        until it succeeds.
        """
        while True:
            chunk = yield from insist(MASTER, Locate(name, index, write=True), Chunk)
            primary, *others = chunk.servers
            id = f"{self.id}.{next(self._numbers)}"
            if (yield from ask(primary, Push(id, data, others))) == Done():
                answer = yield from ask(primary, Write(chunk.handle, chunk.version, id, offset))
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
                chunk = yield from insist(MASTER, Locate(name, len(texts)), Chunk)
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


def pieces(text: str) -> list[str]:
    """Split a text into pieces that each fit into a chunk."""
    found = [""]
    for line in text.splitlines(keepends=True):
        for start in range(0, len(line), CHUNK):
            part = line[start : start + CHUNK]
            if len(found[-1]) + len(part) > CHUNK:
                found.append("")
            found[-1] += part
    return found


class Files:
    """The files of `cluster`, accessed by the client `id`.

    Each method runs the cluster until it is done.
    """

    def __init__(self, cluster: Cluster, id: str = "c1"):
        self.cluster = cluster
        self.client = cluster.client(id)
        self.application = Application(id)

    def run(self, program: Program) -> Any:
        """Run the cluster until this program of a client has ended; returns what it returns."""
        result: Any = None
        try:
            while True:
                wish = program.send(result)
                if isinstance(wish, tuple):
                    to, request, timeout = wish
                    result = self.client.invoke(to, request, timeout=timeout)
                    self.cluster.run(
                        until=lambda _: result.outcome != "pending", limit=2 * timeout + 1
                    )  # noqa: B023
                else:
                    self.cluster.run(wish)
                    result = None
        except StopIteration as end:
            return end.value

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
            return _Written(self, name)
        raise ValueError(
            f'invalid mode {mode!r}: open a file with "r" or "w", or add a record with append'
        )


class _Written(io.StringIO):
    def __init__(self, files: Files, name: str):
        super().__init__()
        self._files = files
        self._name = name

    def close(self) -> None:
        if not self.closed:
            self._files.write(self._name, self.getvalue())
        super().close()
