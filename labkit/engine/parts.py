"""Parts: several node programs in one process, each with its own messages, timers and disk keys.

Everything that belongs to a part is prefixed with its name: the message `log.Vote`, the attribute
`log.term`, the timer `log.tick`, the disk key `log.vote`. The network, the disk and the trace
therefore need no support for parts.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Collection, Mapping
from types import CoroutineType
from typing import TYPE_CHECKING, Any

import msgspec
from msgspec.structs import asdict

from labkit.engine import handlers
from labkit.engine.disk import Disk, split_off_part
from labkit.engine.futures import Later
from labkit.engine.values import changes
from labkit.engine.world import NodeProgram
from labkit.errors import HandlerError, RemoteError
from labkit.message import Error, Message

if TYPE_CHECKING:
    from labkit.engine.process import Process

# a class of messages, a part -> the class of the same messages for that part
_named: dict[tuple[type, str], type] = {}
_original: dict[type, tuple[type, str]] = {}  # the other way round


# --- messages


def kind_for(kind: type, part: str) -> type:
    """The class of the same messages for a part: `log.Vote` for `Vote`."""
    found = _named.get((kind, part))
    if found is None:
        name = f"{part}.{kind.__name__}"
        options: dict[str, Any] = {
            "frozen": True,
            "gc": False,
            "module": kind.__module__,
            "tag": name,
        }
        found = _named[kind, part] = msgspec.defstruct(name, [], bases=(kind,), **options)
        _original[found] = kind, part
    return found


def original(kind: type) -> tuple[type, str] | None:
    """The class of a part's messages as the programs know it, and the part; None if they are for a
    whole node.
    """
    return _original.get(kind)


def to_part(message: Any, part: str) -> Any:
    """The message with a part's name in front. (What is no message is refused when it is sent.)"""
    if not isinstance(message, Message):
        return message
    kind = _named.get((type(message), part)) or kind_for(type(message), part)
    return kind(**asdict(message))


def rename(message: Any, kind: type) -> Any:
    """The same message, of another class with the same fields."""
    return kind(**asdict(message))


def as_written(message: Any) -> Any:
    """The message without a part's name, as the programs know it."""
    found = _original.get(type(message))
    return message if found is None else found[0](**asdict(message))


# --- what a part runs on


class Parts(dict[str, "PartProcess"]):
    """The parts of one node by name. `seed` is where their random numbers come from."""

    def __init__(self, seed: str):
        super().__init__()
        self.seed = seed
        # an attribute that holds the node or one of its parts says nothing new
        self._nodes: set[int] = set()

    def add(self, part: PartProcess) -> None:
        """From now on, messages for this part are handed to it, and each step shows what changed of
        it.
        """
        self[part.path] = part
        self._nodes |= {id(part.main.node), id(part.node)}

    def changes(self, node: NodeProgram, shown: dict[str, Any]) -> dict[str, Any]:
        """The public attributes that have changed, of the whole node and of each part."""
        changed = self._changes(node, shown)
        for path, part in self.items():
            for name, value in self._changes(part.node, part.shown).items():
                changed[f"{path}.{name}"] = value
        return changed

    def _changes(self, node: NodeProgram, shown: dict[str, Any]) -> dict[str, Any]:
        try:
            differs = node.__dict__ != shown
        except Exception:  # of two arrays, say, nobody can tell
            differs = True
        return changes(node.__dict__, shown, self._nodes) if differs else {}


class PartProcess:
    """The process interface of a part.

    It delegates to the node's process, `main`, under the prefix `path`.
    """

    def __init__(
        self,
        outer: Process | PartProcess,
        name: str,
        program: type[NodeProgram],
        peers: Collection[str] | None,
    ):
        self.main: Process = outer.main
        main = self.main
        self.path: str = f"{outer.path}.{name}" if outer.path else name
        self.id = main.id
        self.identity = main.identity
        self.peers: tuple[str, ...] = (
            outer.peers if peers is None else tuple(peer for peer in peers if peer != self.identity)
        )
        self.random = random.Random(f"{main.parts.seed}/{self.path}")
        self.disk: Disk = split_off_part(outer.disk, name)
        self.clock = main.clock
        self.sleep = main.sleep
        self.note = main.note
        self._handlers = handlers.table(program)
        self.node = program.__new__(program)
        self.node._process = self
        self.node.send = self.send
        self.node.__dict__ = {}  # as for a whole node: its attributes are found faster
        self.shown: dict[str, Any] = {}  # its attributes as they were after the last step

    def send(self, to: str, message: Any) -> None:
        """Send a message to the same part of another node."""
        self.main.send(to, to_part(message, self.path))

    async def call(self, to: str, message: Any, timeout: float | None) -> Any:
        answer = as_written(await self.main.call(to, to_part(message, self.path), timeout))
        if type(answer) is Error:
            raise RemoteError(answer.code, answer.text)
        return answer

    async def receive(self) -> Any:
        raise HandlerError(
            f"the part {self.path} cannot receive(): give it a handler for each message, with @on"
        )

    def deliver(self, message: Any, sender: str) -> Any:
        """Let the part handle a message. Returns its answer."""
        message = as_written(message)
        handler = self.handler(type(message))
        if handler is None:
            raise HandlerError(handlers.why_none(type(self.node), type(message)))
        return self._answer(handler(self.node, message, sender))

    def handler(self, kind: type) -> Callable[..., Any] | None:
        return self._handlers.get(kind) or handlers.by_base(type(self.node), kind)

    def _answer(self, result: Any) -> Any:
        """What a handler returned, as the answer of this part to the same part of another node."""
        if type(result) is CoroutineType:
            return self._await(result)
        if type(result) is Later:
            result.part, result.early = self.path, to_part(result.early, self.path)
            return result
        return to_part(result, self.path)

    async def _await(self, coroutine: Any) -> Any:
        return self._answer(await coroutine)


def add_part(
    outer: Process | PartProcess,
    name: str,
    program: type[NodeProgram],
    peers: Collection[str] | None,
    given: Mapping[str, Any],
) -> Any:
    """Make a part, give it some attributes, and start it. Returns its node."""
    main = outer.main
    main.world.open_parts()
    if not (isinstance(name, str) and name.isidentifier()):
        raise HandlerError(
            f"{name!r} is not a valid name for a part: use a single word, as in self.part('log', "
            "Raft)"
        )
    part = PartProcess(outer, name, program, peers)
    if part.path in main.parts:
        raise HandlerError(
            f"{main.id} already has a part {part.path!r}: each part needs a unique name"
        )
    main.parts.add(part)
    node = part.node
    node.__init__()  # type: ignore[misc]
    for attribute, value in given.items():
        setattr(node, attribute, value)
    started = node.start()
    if type(started) is CoroutineType:
        main.tasks.create(started, None, None)
    return node
