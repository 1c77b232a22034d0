"""A cluster whose nodes run in sandboxed processes, while the clock, network, disks and clients
stay in the referee.

Each of the student's nodes is a `RemoteProcess`, which forwards every event to `labkit.grade.child`
and applies the returned effects through the same engine calls as a local node. The trace therefore
equals that of a notebook run with the same seed, and a submission can only send messages, set
timers, write its own disk and publish its own state.
"""

import copy
import enum
import types
from collections.abc import Mapping
from contextlib import suppress
from functools import partial
from typing import Any

import msgspec

from labkit.authoring.requests import StandIn
from labkit.cluster import Cluster
from labkit.engine.gate import Gate
from labkit.engine.network import Machine, Network
from labkit.engine.parts import kind_for
from labkit.engine.process import MidStepCrash
from labkit.engine.watchdog import EndlessLoop
from labkit.engine.world import ProcessHandle
from labkit.grade import given, wire
from labkit.grade.processes import Child
from labkit.message import Message
from labkit.node import Node, on

CLASS_LIMIT = 500  # kinds of message and of enum in one submission


def builder(child: Child) -> "Builder":
    """The cluster factory (`Build`) for the submission behind `child`."""
    return Builder(child)


class Builder:
    """Makes clusters whose nodes run in the sandboxed processes of `child`; those that the exercise
    gives run here.
    """

    def __init__(self, child: Child):
        self._child = child
        self._mirrors = Mirrors()
        # of the last cluster: when a new one is built, they end
        self._processes: list[RemoteProcess] = []
        self._messages = _stand_ins(child.messages)

    def __call__(self, *, nodes: Mapping[str, str] | None = None, **options: Any) -> Cluster:
        self._child.new_run()
        for process in self._processes:
            process.end()
        self._processes = processes = []
        child = self._child
        names = set((nodes or {}).values())
        here = given.programs(child.given, sorted(names - set(child.nodes)))

        def launch(cluster: Cluster, machine: Machine, seed: str) -> ProcessHandle:
            name = cluster.programs[machine.id].__name__
            if name in here:
                return given.GivenProcess(
                    child.given, partial(child.fail, "tampered"), cluster, machine, seed
                )
            process = RemoteProcess(
                self._child, name, cluster.network, machine, seed, self._mirrors
            )
            processes.append(process)
            return process

        if nodes is None:
            return Cluster(self._named(self._child.nodes[0]), launch=launch, **options)
        programs = {id: here.get(name) or self._named(name) for id, name in nodes.items()}
        return Cluster(nodes=programs, launch=launch, **options)

    def _named(self, name: str) -> type[Node]:
        """A class that stands for one of the submission's: it has its name, and tells `request`
        about its messages.
        """
        handlers = (
            {"handle": on(*self._messages)(lambda self, msg, sender: None)}
            if self._messages
            else {}
        )
        return type(name, (Node,), handlers)


def _stand_ins(messages: Mapping[str, wire.Declaration]) -> list[Any]:
    """Classes with the names, fields and defaults of the submission's messages, from which clients
    make requests.
    """
    made = []
    for name, declared in list(messages.items())[:CLASS_LIMIT]:
        defaults = {
            field: msgspec.field(default_factory=partial(copy.deepcopy, value))
            for field, value in declared.defaults.items()
        }
        fields = [(field, Any, defaults.get(field, msgspec.NODEFAULT)) for field in declared.fields]
        # no node could send such a message either
        with suppress(wire.WireError, TypeError, ValueError):
            wire.check_names(name, *declared.fields)
            made.append(
                msgspec.defstruct(
                    name, fields, bases=(StandIn,), module="__main__", frozen=True, kw_only=True
                )
            )
    return made


class RemoteProcess:
    """One boot of one node, run in a process of the sandbox.

    `node` shows its public attributes, as last recorded.
    """

    def __init__(
        self,
        child: Child,
        program: str,
        network: Network,
        machine: Machine,
        seed: str,
        mirrors: "Mirrors",
    ):
        self.id = machine.id
        self.alive = True
        self.traceback = ""
        self.node = types.SimpleNamespace(id=machine.identity)
        self._child = child
        self._network = network
        self._machine = machine
        self._mirrors = mirrors
        nodes = [
            id
            for id, other in network.machines.items()
            if not other.is_client and other.identity == id
        ]
        self._known = set(nodes)  # the machines that it was told of, or must not be told of: twins
        self.gate: Gate | None = None
        self._clock = (0.0, 1.0)
        self._full = False
        self._seq = 0
        self._timers: dict[int, float] = {}  # pending timer -> when it is due
        self._answered: set[int] = set()  # calls that were answered
        self._lists: dict[str, list[Any]] = {}  # as it wrote them last
        # a node gets what is written down of a message, and that was copied on its way here
        network.copies = False
        self._send = network.sender(self, copies=False)
        self._channel = child.start(len(nodes) + len(network.twins))
        reach = None if machine.reach is None else sorted(machine.reach)
        stored = wire.pack(machine.store.durable)
        boot = wire.Boot(
            machine.identity,
            program,
            list(machine.peers),
            nodes,
            reach,
            seed,
            stored,
            network.traced,
        )
        boot.hurry = child.looped
        boot.broken = wire.pack(machine.store.broken) if machine.store.broken else None
        self._first: bytes = wire.encode(boot) + b"\n"

    # -- events

    def boot(self) -> None:
        self._tell(wire.Event(self._seq, self._network.now))

    def deliver(
        self, message: Any, sender: str, call: int | None = None, reply: int | None = None
    ) -> None:
        if reply is not None:
            self._answered.add(reply)
        packed = wire.pack(message)
        self._tell(wire.Event(self._seq, self._network.now, None, packed, sender, call, reply))

    def _woken(self, wake: wire.Wake) -> None:
        """What it asked to be woken for is due, unless that no longer matters: then it would do
        nothing.
        """
        if not self.alive or self.awaits(self._woken, wake, wake.due) is False:
            return
        if self.gate is not None and self.gate.holds(self._woken, wake):
            return
        if wake.call is not None and wake.call in self._answered:
            return
        self._tell(wire.Event(self._seq, self._network.now, wake.number))

    def awaits(self, callback: Any, argument: Any, due: float) -> bool | None:
        return None if argument.timer is None else self._timers.get(argument.timer) == due

    def late(self, callback: Any, argument: Any, due: float) -> None:
        callback(argument)

    def stop(self) -> None:
        self.alive = False
        self._channel.kill()

    def end(self) -> None:
        """Close the channel, because the run is over."""
        self._channel.close()

    def _tell(self, event: wire.Event) -> None:
        """Let the node live through an event, and carry out what came of it."""
        machine = self._machine
        network = self._network
        clock = (machine.clock.offset, machine.clock.rate)
        if clock != self._clock:
            self._clock = event.clock = clock
        if machine.store.full != self._full:
            self._full = event.full = machine.store.full
        if len(network.machines) != len(self._known):
            new = [other for id, other in network.machines.items() if id not in self._known]
            event.machines = [
                (other.id, other.is_client) for other in new if other.identity == other.id
            ] or None
            self._known.update(network.machines)
        line = self._first + wire.encode(event) + b"\n"
        self._first = b""
        said = self._channel.exchange(line, self.id)
        try:
            answer = self._final_answer(wire.decode_answer(said))
            if answer.seq != self._seq:
                raise wire.WireError(f"it answered event {answer.seq} when asked about {self._seq}")
            if len(answer.effects) > wire.EFFECT_LIMIT:
                raise wire.WireError(f"{len(answer.effects):,} effects of one event")
            self._seq += 1
            for effect in answer.effects:
                self._apply(effect)
        except MidStepCrash:
            pass  # a crash in the middle of the step: the rest of it never was
        except (wire.WireError, msgspec.MsgspecError, RecursionError) as error:
            raise self._child.fail("tampered", f"{self.id} broke the protocol: {error}") from None
        if answer.printed:
            self._child.keep_printed(f"{self.id} at {network.now:.3f} s: {answer.printed}")

    def _final_answer(self, answer: wire.Answer) -> wire.Answer:
        """Sign and verify for the node until it has finished its step."""
        for _ in range(wire.EFFECT_LIMIT):
            if (asked := answer.question) is None:
                return answer
            if asked.claim is None:
                reply: str | bool = self._network.sign(self, asked.digest)
            else:
                reply = self._network.verify(asked.claim[0], asked.digest, asked.claim[1])
            answer = wire.decode_answer(self._channel.exchange(wire.encode(reply) + b"\n", self.id))
        raise wire.WireError(f"more than {wire.EFFECT_LIMIT:,} signatures in one event")

    # -- effects

    def _apply(self, effect: wire.Effect) -> None:
        if not self.alive:
            raise wire.WireError("an effect after its end")
        _CARRY_OUT[type(effect)](self, effect)

    def _record(self, kind: str, id: int | None, due: float | None, data: Any) -> None:
        self._network.record((self._network.now, kind, self.id, None, id, due, data))

    def _sent(self, effect: wire.Send) -> None:
        to = effect.to
        target = self._network.machines.get(to)
        reach = self._machine.reach
        if (
            target is None
            or target.identity != to
            or (reach is not None and to not in reach and not target.is_client)
        ):
            raise wire.WireError(f"a message to {to!r}")
        message = wire.unpack(effect.message, self._mirrors)
        if not isinstance(message, Message):
            raise wire.WireError("a message that is none")
        self._send(to, message, effect.call, effect.reply)

    def _wakes(self, effect: wire.Wake) -> None:
        if not effect.due >= self._network.now:
            raise wire.WireError(f"a timer for {effect.due}, which is past")
        self._network.wake(effect.due, self._woken, effect)

    def _shows(self, effect: wire.State) -> None:
        record = self._network.record if self.gate is None else self.gate.show
        record((self._network.now, "state", self.id, None, None, None, effect.data))
        vars(self.node).update(effect.data)

    def _sets(self, effect: wire.Set) -> None:
        self._timers[effect.id] = effect.due
        self._record("set", effect.id, effect.due, effect.name)

    def _cancels(self, effect: wire.Cancel) -> None:
        self._timers.pop(effect.id, None)
        self._record("cancel", effect.id, None, None)

    def _fires(self, effect: wire.Fired) -> None:
        self._timers.pop(effect.id, None)
        self._record("timer", effect.id, None, effect.name)

    def _notes(self, effect: wire.Note) -> None:
        self._record("note", None, None, effect.text)

    def _errs(self, effect: wire.Error) -> None:
        self._child.looped |= effect.error.startswith(EndlessLoop.__name__)
        self._record("error", None, None, {"error": effect.error, "where": effect.where})

    def _stores(self, effect: wire.Store) -> None:
        key = wire.unpack(effect.key, self._mirrors)
        value = wire.unpack(effect.value, self._mirrors)
        if type(key) is str and type(value) is list:
            value = self._lists[key] = self._lists.get(key, [])[: effect.kept] + value
        self._network.store(self, key, value, effect.deleted)  # type: ignore[arg-type]

    def _syncs(self, effect: wire.Sync) -> None:
        self._network.sync(self)  # type: ignore[arg-type]

    def _fails(self, effect: wire.Failed) -> None:
        self.alive, self.traceback = False, self._child.confine_traceback(effect.traceback)
        self._channel.kill()
        self._network.failed(self, RuntimeError("an error in a node, elsewhere"))  # type: ignore[arg-type]


_CARRY_OUT: dict[type, Any] = {
    wire.Send: RemoteProcess._sent,
    wire.Wake: RemoteProcess._wakes,
    wire.State: RemoteProcess._shows,
    wire.Set: RemoteProcess._sets,
    wire.Cancel: RemoteProcess._cancels,
    wire.Fired: RemoteProcess._fires,
    wire.Note: RemoteProcess._notes,
    wire.Error: RemoteProcess._errs,
    wire.Store: RemoteProcess._stores,
    wire.Sync: RemoteProcess._syncs,
    wire.Failed: RemoteProcess._fails,
}


class Mirrors(wire.Makers):
    """Generates classes with the names and fields of a submission's own, so that its values are
    traced identically.
    """

    def __init__(self) -> None:
        self._made: dict[Any, Any] = {}

    def _once(self, key: Any, make: Any) -> Any:
        if key not in self._made:
            if len(self._made) >= CLASS_LIMIT:
                raise wire.WireError(f"more than {CLASS_LIMIT} kinds of value")
            self._made[key] = make()
        return self._made[key]

    def message(self, name: str, fields: dict[str, Any]) -> Any:
        part, _, plain = name.rpartition(".")
        kind = self._struct(plain, fields, (Message,))
        return (kind_for(kind, part) if part else kind)(**fields)

    def data(self, name: str, fields: dict[str, Any]) -> Any:
        return self._struct(name, fields, ())(**fields)

    def _struct(self, name: str, fields: dict[str, Any], bases: tuple[type, ...]) -> Any:
        def make() -> type:
            wire.check_names(name, *fields)
            return msgspec.defstruct(
                name, [(field, Any) for field in fields], bases=bases or None, frozen=True
            )

        return self._once((name, bases, *fields), make)

    def enum(self, name: str, member: str, value: Any) -> Any:
        if type(value) not in (int, str, float):
            raise wire.WireError(f"an enum of a {type(value).__name__}")
        made = self._once((name, member, value), lambda: enum.Enum(name, {member: value}))
        return made[member]
