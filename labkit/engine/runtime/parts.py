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

from labkit.engine.data import handlers
from labkit.engine.data.changes import merged, renamed
from labkit.engine.data.large.recording import Gauge
from labkit.engine.data.part_messages import to_part, without_part
from labkit.engine.data.watcher import Inherited, Watcher
from labkit.engine.runtime.disk import Disk, split_off_part
from labkit.engine.runtime.futures import Later, Mailbox
from labkit.engine.runtime.world import NodeProgram
from labkit.errors import HandlerError, RemoteError
from labkit.message import Error

if TYPE_CHECKING:
    from labkit.engine.runtime.process import Process

# Adds the copies of its class's values to a new node's attributes, and returns them by name.
Inherit = Callable[[Any], Mapping[str, Inherited] | None]


class Parts(dict[str, "PartProcess"]):
    """The parts of one node, by path. Their random number generators derive from `seed`."""

    def __init__(self, seed: str, inherit: Inherit | None = None):
        super().__init__()
        self.seed = seed
        self._inherit = inherit
        # An attribute that refers to the node or to a part is not traced, since that object's own
        # attributes already are.
        self.node_object_ids: set[int] = set()

    def watch(self, node: NodeProgram, gauge: Gauge) -> Watcher:
        """Give the new node or a new part what it inherits, and return its `Watcher`."""
        inherited = self._inherit(node) if self._inherit else None
        return Watcher(node, self.node_object_ids, gauge=gauge, inherited=inherited)

    def add(self, part: PartProcess) -> None:
        """Register a part, so that it receives its messages and its state is traced."""
        self[part.path] = part
        self.node_object_ids |= {id(part.main.node), id(part.node)}

    def message_modules(self, path: str) -> set[str]:
        """Return the modules that declare the messages which a part handles, if it exists.

        A node and its part may each have a message called `Vote`. Where only that name arrives
        from another process, these modules tell which class the part means.
        """
        if path not in self:
            return set()
        return {kind.__module__ for kind in handlers.handled(type(self[path].node))}

    def add_changes(self, changes: dict[str, Any] | None) -> dict[str, Any] | None:
        """Add the changes of each part to those of the node, as `Watcher.changes` returns them."""
        for path, part in self.items():
            part_changes = part.watcher.changes()
            if part_changes is not None:
                prefixed = renamed(part_changes, f"{path}.".__add__)
                changes = prefixed if changes is None else merged(changes, prefixed)
        return changes


class PartProcess:
    """What a part has in place of a `Process`. It delegates to the node's process.

    Attributes:
        main: The process of the whole node.
        path: The part's name, after those of the parts that contain it, as in "store.log".
        watcher: Finds the changes of the part's attributes.
    """

    def __init__(
        self,
        outer_process: Process | PartProcess,
        name: str,
        program: type[NodeProgram],
        peers: Collection[str] | None,
    ):
        main_process = outer_process.main
        self.main: Process = main_process
        self.path: str = f"{outer_process.path}.{name}" if outer_process.path else name
        self.id = main_process.id
        self.identity = main_process.identity
        self.peers: tuple[str, ...] = outer_process.peers
        if peers is not None:
            self.peers = tuple(peer for peer in peers if peer != self.identity)
        self.random = random.Random(f"{main_process.parts.seed}/{self.path}")
        self.disk: Disk = split_off_part(outer_process.disk, name)
        self.clock = main_process.clock
        self.sleep = main_process.sleep
        self.note = main_process.note
        self._handlers = handlers.table(program)
        self._inbox = Mailbox()
        self._uses_inbox = False  # until the part first calls `receive`

        self.node = program.__new__(program)
        self.node._labkit_connect(self)
        self.node.__dict__ = {}  # for faster attribute access, as in `Process`
        gauge = main_process.loop.recording_limit.gauge(self.id, part=self.path)
        self.watcher = main_process.parts.watch(self.node, gauge)

    def send(self, to: str, msg: Any) -> None:
        """Send a message to the same part of another node."""
        self.main.send(to, to_part(msg, self.path))

    async def call(self, to: str, message: Any, timeout: float | None) -> Any:
        reply = without_part(await self.main.call(to, to_part(message, self.path), timeout))
        if type(reply) is Error:
            raise RemoteError(reply.code, reply.text)
        return reply

    async def receive(self) -> Any:
        self._uses_inbox = True
        while not self._inbox:
            await self._inbox.arrival(self.main.loop)
        return self._inbox.popleft()

    def deliver(self, message: Any, sender: str) -> Any:
        """Run the part's handler for a message, and return its result."""
        own_message = without_part(message)
        handler = self.handler(type(own_message))
        if handler is None:
            raise HandlerError(self.main.why_unhandled(type(message), sender))
        return self._address_result(handler(self.node, own_message, sender))

    def handler(self, kind: type) -> Callable[..., Any] | None:
        """Return the part's handler for a message class, or None."""
        handler = self._handlers.get(kind) or handlers.by_base(type(self.node), kind)
        if handler is None and self._uses_inbox:
            return self._inbox.deliver
        return handler

    def _address_result(self, result: Any) -> Any:
        """Make the reply in a handler's result go to the same part on the sender."""
        if type(result) is CoroutineType:
            return self._address_result_later(result)
        if type(result) is Later:
            result.part = self.path
            result.early = to_part(result.early, self.path)
            return result
        return to_part(result, self.path)

    async def _address_result_later(self, coroutine: Any) -> Any:
        return self._address_result(await coroutine)


def add_part(
    outer_process: Process | PartProcess,
    name: str,
    program: type[NodeProgram],
    peers: Collection[str] | None,
    attributes: Mapping[str, Any],
) -> Any:
    """Implement `Node.part`: create a part, set its attributes, start it, and return its node."""
    main_process = outer_process.main
    main_process.world.open_parts()
    if not (isinstance(name, str) and name.isidentifier()):
        raise HandlerError(
            f"{name!r} is not a valid name for a part: use a single word, as in self.part('log', "
            "Raft)"
        )
    part = PartProcess(outer_process, name, program, peers)
    if part.path in main_process.parts:
        raise HandlerError(
            f"{main_process.id} already has a part {part.path!r}: each part needs a unique name"
        )
    main_process.parts.add(part)

    node = part.node
    node.__init__()  # type: ignore[misc]
    for attribute, value in attributes.items():
        setattr(node, attribute, value)
    result = node.start()
    if type(result) is CoroutineType:
        main_process.tasks.create(result, name=None, context=None)
    return node
