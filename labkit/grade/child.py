"""Inside the sandbox: runs one boot of one node.

The student's class runs on the usual runtime (`labkit.engine.process`), but an `Outbox` records the
effects of each event for the referee to apply.
"""

import contextlib
import functools
import gc
import importlib
import random
import socket
import sys
import types
from asyncio import events
from collections.abc import Callable, Iterator, Mapping
from itertools import takewhile
from operator import is_
from typing import Any

import msgspec

import labkit
from labkit.engine.faulty_disk import disk_full
from labkit.engine.loop import VirtualLoop
from labkit.engine.network import Network
from labkit.engine.parts import PartProcess, kind_for
from labkit.engine.process import Clock, Process
from labkit.engine.restrictions import guarded
from labkit.engine.timers import Timer
from labkit.engine.values import SCALARS
from labkit.engine.world import Send
from labkit.grade import wire
from labkit.grade.program import (
    Code,
    Printed,
    compiled,
    declared_messages,
    load,
    load_failure,
    stop_endless_loops,
)
from labkit.message import Message, by_value
from labkit.node import Node

ABSENT = tuple(
    f"labkit.{name}"
    for name in (
        "authoring",
        "catalog",
        "check",
        "course",
        "explore",
        "grade",
        "labs",
        "protocols",
        "units",
        "view",
    )
)
COLLECT_EVERY = 5_000  # events


# -- the submission's environment


class _Absent:
    """Says why the rest of labkit cannot be imported here."""

    def find_spec(self, name: str, path: object = None, target: object = None) -> None:
        for absent in ABSENT:
            if name == absent or name.startswith(absent + "."):
                raise ImportError(
                    f"{absent} is not there when a submission is graded: a solution stands on its "
                    "own"
                )


def prepare() -> None:
    """Hide the modules that a submission may not use, and replace `check` and its like with no-ops."""
    importlib.import_module("labkit.shared_memory")  # once for all nodes
    for name in [name for name in sys.modules if name.startswith(ABSENT)]:
        del sys.modules[name]
    for absent in ABSENT:
        vars(labkit).pop(absent.partition(".")[2], None)
    sys.meta_path.insert(0, _Absent())  # type: ignore[arg-type]
    course = types.ModuleType("labkit.course")
    vars(course).update(
        dict.fromkeys(["check", "defend", "submit", "system_model"], lambda *_, **__: None)
    )
    sys.modules["labkit.course"] = labkit.course = course  # type: ignore[attr-defined]


# -- the event loop


def serve(link: socket.socket, program: wire.Program, code: Code | None) -> None:
    """Load the program, then answer events until the referee closes the connection."""
    lines = _lines(link)
    boot = wire.decode_boot(next(lines))
    sys.stdout = sys.stderr = printed = Printed()
    # whoever uses this module instead of self.random has at least the same run again
    random.seed(boot.seed)
    try:
        names = [boot.program] if boot.id else program.nodes
        nodes = load(program, names, compiled(program) if code is None else code)
    except MemoryError:
        raise
    except BaseException as error:
        if not boot.id:
            link.sendall(wire.encode(load_failure(error, program)) + b"\n")
        return
    if not boot.id:
        link.sendall(
            wire.encode(wire.Loaded(True, "", printed.take(), declared_messages())) + b"\n"
        )
        return
    seq = -1

    @functools.lru_cache(maxsize=4096)
    def ask(digest: str, claim: tuple[str, str] | None) -> Any:
        link.sendall(
            wire.encode(wire.Answer(seq, [], question=wire.Question(digest, claim))) + b"\n"
        )
        return msgspec.json.decode(next(lines))

    outbox = Outbox(boot, nodes[0], ask)
    stop_endless_loops(lambda: seq if outbox.busy else None, boot.hurry)
    with _running(outbox.loop):
        for line in lines:
            event = wire.decode_event(line)
            seq = event.seq
            outbox.step(event)
            answer = wire.Answer(
                seq=event.seq,
                effects=outbox.effects,
                printed=printed.take() if printed.text else "",
            )
            link.sendall(wire.encode(answer) + b"\n")
            if (event.seq + 1) % COLLECT_EVERY == 0:
                gc.collect()


@contextlib.contextmanager
def _running(loop: VirtualLoop) -> Iterator[None]:
    """As `loop.running()`, without its watchdog: here the referee is the one who loses patience."""
    gc.disable()
    sys.set_asyncgen_hooks(finalizer=loop.finalize)
    events._set_running_loop(loop)
    try:
        with guarded():
            yield
    finally:
        events._set_running_loop(None)


def _lines(link: socket.socket) -> Iterator[bytes]:
    """The referee's lines. It sends no event before the last one is answered."""
    rest = b""
    while True:
        data = link.recv(1 << 16)
        if not data:
            return
        rest += data
        if data.endswith(b"\n"):
            yield from rest.split(b"\n")[:-1]
            rest = b""


class _Classes(wire.Makers):
    """Finds the classes that the program defines, by name and fields: a lab and an earlier one may
    both have a Vote.

    If even their fields are the same, a part of the node gets the one that was written with it.
    """

    def __init__(self) -> None:
        self.parts: Mapping[str, PartProcess] = {}
        self._messages: dict[tuple[str, ...], Any] = {}

    def message(self, name: str, fields: dict[str, Any]) -> Any:
        kind = self._kind(name, fields)
        if SCALARS.issuperset(map(type, fields.values())):
            return kind(**fields)
        return msgspec.convert(msgspec.to_builtins(fields, builtin_types=(bytes,)), kind)

    def _kind(self, name: str, fields: dict[str, Any]) -> Any:
        key = name, *fields
        if key not in self._messages:
            part, _, plain = name.rpartition(".")
            named = [found for found in _below(Message) if found.__name__ == plain]
            fitting = [found for found in named if {*found.__struct_fields__} == {*fields}] or named
            if part in self.parts:
                module = type(self.parts[part].node).__module__
                fitting = [found for found in fitting if found.__module__ == module] or fitting
            if not fitting:  # a node of another class sent it: it is no less a message for that
                fitting = [msgspec.defstruct(plain, [*fields], bases=(Message,), frozen=True)]
            self._messages[key] = kind_for(fitting[-1], part) if part else fitting[-1]
        return self._messages[key]

    def enum(self, name: str, member: str, value: Any) -> Any:
        found = vars(sys.modules["__main__"]).get(name)
        return found[member] if found is not None else value

    def data(self, name: str, fields: dict[str, Any]) -> Any:
        return fields


def _below(kind: type[msgspec.Struct]) -> Iterator[type[msgspec.Struct]]:
    for child in kind.__subclasses__():
        yield child
        yield from _below(child)


class Outbox(Network):
    """A network for one process that records its effects, in order, instead of applying them.

    `ask` puts a `wire.Question` to the referee.
    """

    def __init__(
        self,
        boot: wire.Boot,
        program: type[Node],
        ask: Callable[[str, tuple[str, str] | None], Any],
    ):
        super().__init__(0, 0.0, VirtualLoop(), None)  # type: ignore[abstract]
        self.record = self._list
        self._ask = ask
        self.effects: list[wire.Effect] = []
        self._classes = _Classes()
        self._clock = Clock()
        self._full = False
        self.busy = False  # whether the node's code runs
        self._lists: dict[str, list[Any]] = {}  # as they were written last
        self._woken = 0
        self._waking: dict[int, tuple[Callable[[Any], Any], Any]] = {}
        # timer id -> the number and due time of its last wake
        self._timers: dict[int, tuple[int, float]] = {}
        reach = None if boot.reach is None else frozenset(boot.reach)
        for id in boot.nodes:
            self.add(id, tuple(boot.peers), reach)
        self.process = Process(
            program,
            boot.id,
            tuple(boot.peers),
            loop=self.loop,
            world=self,
            seed=boot.seed,
            # only numbers its calls; how often it has booted is for its disk to know
            boot=int(boot.seed[:7], 16),
            clock=self._clock,
            stored=wire.unpack(boot.stored, self._classes),
            traced=boot.traced,
            broken=wire.unpack(boot.broken, self._classes) or (),
        )
        self._classes.parts = self.process.parts

    def step(self, event: wire.Event) -> None:
        """Process one event, and leave its effects in `effects`."""
        self.effects = []
        self.busy = True
        self.loop.now = event.now
        if event.clock is not None:
            self._clock.offset, self._clock.rate = event.clock
        for id, is_client in event.machines or ():
            self.add(id, (), None, is_client)
        if event.full is not None:
            self._full = event.full
        if event.wake is not None:
            callback, argument = self._waking.pop(event.wake, (_nothing, None))
            if (
                isinstance(argument, Timer)
                and argument.due is not None
                and argument.due < event.now
            ):
                argument.due = event.now  # the node was paused, or slow
            callback(argument)
        elif event.message is not None:
            assert event.sender is not None
            message = wire.unpack(event.message, self._classes)
            self.process.deliver(message, event.sender, event.call, event.reply)
        else:
            self.process.boot()
        self.busy = False

    def sender(self, process: Any, copies: bool = True) -> Send:
        machines = self.machines
        src = process.id
        reach = machines[src].reach

        def send(to: str, message: Any, call: int | None = None, reply: int | None = None) -> None:
            target = machines.get(to)
            if target is None or (reach is not None and to not in reach and not target.is_client):
                raise self._unreachable(src, to)
            self.effects.append(wire.Send(to, wire.pack(by_value(message)), call, reply))

        return send

    def wake(self, due: float, callback: Callable[[Any], Any], argument: Any) -> None:
        self._woken = number = self._woken + 1
        timer = call = None
        function = getattr(callback, "__func__", None)
        if function is Process.fire:
            assert isinstance(argument, Timer)
            timer = argument.id
            last, when = self._timers.get(timer, (0, due))
            if when != due:
                self._waking.pop(last, None)  # it would find its timer set anew, and do nothing
            self._timers[timer] = number, due
        elif function is Process.expire:
            call = argument
        self._waking[number] = callback, argument
        self.effects.append(wire.Wake(due, number, timer, call))

    def _list(self, event: tuple[Any, ...]) -> None:
        _, kind, _, _, id, due, data = event
        self.effects.append(_RECORDS[kind](id, due, data))

    def sign(self, process: Any, digest: str) -> str:
        return str(self._ask(digest, None))

    def verify(self, signer: str, digest: str, signature: str) -> bool:
        return bool(self._ask(digest, (signer, signature)))

    def store(self, process: Any, key: Any, value: Any, deleted: bool) -> None:
        if self._full and not deleted:
            raise disk_full()
        kept = 0
        # a log is written as a whole each time that it grows
        if type(key) is str and type(value) is list:
            kept = sum(takewhile(bool, map(is_, self._lists.get(key, ()), value)))
            self._lists[key] = value
            value = value[kept:]
        self.effects.append(wire.Store(wire.pack(key), wire.pack(value), deleted, kept))

    def sync(self, process: Any) -> None:
        self.effects.append(wire.Sync())

    def failed(self, process: Any, error: BaseException) -> None:
        if isinstance(error, MemoryError):
            raise error
        self.effects.append(wire.Failed(process.traceback[-10_000:]))


def _nothing(argument: Any) -> None:
    """What became of a wake that no longer matters."""


_RECORDS: dict[str, Callable[[Any, Any, Any], wire.Effect]] = {
    "state": lambda id, due, data: wire.State(data),
    "set": lambda id, due, data: wire.Set(id, due, data),
    "cancel": lambda id, due, data: wire.Cancel(id),
    "timer": lambda id, due, data: wire.Fired(id, data),
    "note": lambda id, due, data: wire.Note(data),
    "error": lambda id, due, data: wire.Error(data["error"], data["where"]),
}
