"""Schedules of the exhaustive search: replayable sequences of choices.

A schedule says which message arrives next, which timer fires and which node crashes, but not when.
On replay, a message arrives at its turn, and a timer fires at its due time, or late if that has
passed.
"""

from __future__ import annotations

import json
import random
from collections.abc import Collection, Iterable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from labkit.engine.envelope import Envelope
from labkit.engine.loop import VirtualLoop
from labkit.engine.process import CALLS_PER_BOOT
from labkit.engine.trace import Trace
from labkit.engine.values import plain
from labkit.errors import LabkitError
from labkit.explore.harness import PACE, Harness, NodeSpec, NotSearched

if TYPE_CHECKING:
    from labkit.cluster import Cluster
    from labkit.explore.script import Clients

ACTIONS = ("start", "invoke", "deliver", "duplicate", "lose", "timer", "crash", "restart")


@dataclass(frozen=True)
class Choice:
    """One step of a schedule.

    do: "deliver" (a message from `peer` arrives at `node`), "duplicate" (it arrives, and a copy
    stays in flight), "lose", "timer", "crash", "restart", "invoke" (the client `node` sends its
    next request to `peer`), or "start", which precedes all others and fixes the node's random draws
    at its first boot. what: the message as plain data, or the name of the timer's method. draws:
    the node's random draws in this step. which: the index among equal messages or timers, from 0;
    for a crash, how many unsynced writes survive. until: crash the node within the step, after
    ("send", 2), its second send, or ("disk", 1), its first durable write.
    """

    do: str
    node: str
    peer: str | None = None
    what: Any = None
    which: int = 0
    draws: tuple[int, ...] = ()
    until: tuple[str, int] | None = None

    def __post_init__(self) -> None:
        if self.do not in ACTIONS:
            raise LabkitError(
                f"unknown schedule action {self.do!r}; the actions are {', '.join(ACTIONS)}"
            )

    def __repr__(self) -> str:
        parts = [repr(self.do), repr(self.node)]
        parts += [repr(self.peer), repr(self.what)] if self.peer is not None else []
        parts += [f"what={self.what!r}"] if self.peer is None and self.what is not None else []
        rest = {"which": self.which, "draws": self.draws, "until": self.until}
        return f"Choice({', '.join(parts + [f'{name}={value!r}' for name, value in rest.items() if value])})"


class Schedule(list[Choice]):
    """An ordered list of `choices`, which prints as Python source.

    Raises LabkitError for any other item.
    """

    def __init__(self, choices: Iterable[Choice] = ()):
        super().__init__(choices)
        for choice in self:
            if not isinstance(choice, Choice):
                raise LabkitError(
                    f"{choice!r} is not a choice: pass a list such as [Choice('crash', 'n1')]"
                )

    def __repr__(self) -> str:
        return (
            f"Schedule([\n{''.join(f'    {choice!r},{chr(10)}' for choice in self)}])"
            if self
            else "Schedule()"
        )

    __str__ = __repr__

    def to_json(self) -> str:
        """The schedule as JSON text: a list with an object for each choice."""
        return json.dumps(
            [{k: v for k, v in vars(choice).items() if v or k in ("do", "node")} for choice in self]
        )

    def follow(self, cluster: Cluster, asked: Clients) -> Trace:
        """Execute the nodes of `cluster` under this schedule and return the trace; the cluster
        itself does not run.

        asked: each client's requests. Raises LabkitError, naming the choice, if the program can no
        longer make it.
        """
        arrivals = {event.id: event.time for event in self.trace(cluster, asked).select("deliver")}
        # now it is known when each message is going to arrive
        return _Run(cluster, asked, arrivals).follow(self)

    def trace(self, cluster: Cluster, asked: Clients) -> Trace:
        """Like `follow(cluster, asked)` but twice as fast, because send events do not record their
        arrival times.
        """
        return _Run(cluster, asked, {}).follow(self)


def members(cluster: Cluster) -> list[NodeSpec]:
    """The nodes of a cluster, and who has a link to whom."""
    if cluster.network.twins:
        raise NotSearched("twins cannot be searched exhaustively: use a randomized strategy")
    found = []
    for id, program in cluster.programs.items():
        edges = cluster.trace.edges
        reach = (
            None
            if edges is None
            else frozenset(other for edge in edges if id in edge for other in edge)
        )
        peers = tuple(
            peer for peer in cluster.ids if peer != id and (reach is None or peer in reach)
        )
        found.append(NodeSpec(id, program, peers, reach, cluster.seed))
    return found


class _Run:
    """Runs all nodes, each in a harness, and records what happens.

    `arrivals`: when each message is going to arrive.
    """

    def __init__(self, cluster: Cluster, asked: Clients, arrivals: dict[int | None, float]):
        self.asked = asked
        self.arrivals = arrivals
        self.trace = Trace(
            title=cluster.title, seed=cluster.seed, nodes=cluster.ids, edges=cluster.trace.edges
        )
        self.trace.drawn = cluster.trace.drawn
        self.loop = VirtualLoop()  # type: ignore[abstract]
        self.draws: list[int] = []  # of this choice, not drawn yet
        self.in_flight: list[Envelope] = []
        self.messages = 0
        self.invoked = dict.fromkeys(asked, 0)
        self.harnesses = {
            member.id: Harness(
                member, asked, self.loop, self.generator, clock=True, record=self.record
            )
            for member in members(cluster)
        }

    def follow(self, schedule: Iterable[Choice]) -> Trace:
        drawn = {choice.node: choice.draws for choice in schedule if choice.do == "start"}
        with self.loop.running():
            for id in self.harnesses:
                self.make(Choice("start", id, draws=drawn.get(id, ())), 0.0)
            for number, choice in enumerate(schedule, 1):
                if choice.do != "start":
                    try:
                        self.make(choice, self.trace.now + PACE)
                    except _Impossible as why:
                        raise LabkitError(
                            f"choice {number} of the schedule, {choice}: {why}"
                        ) from None
        return self.trace

    def make(self, choice: Choice, now: float) -> None:
        """Make one choice."""
        self.draws[:] = choice.draws
        harness = self.harnesses.get(choice.node)
        if choice.do == "invoke":
            self.at(now)
            self.invoke(choice)
        elif choice.do in ("deliver", "duplicate", "lose"):
            self.at(now)
            self.arrive(choice, harness)
        elif harness is None:
            raise _Impossible("there is no such node")
        elif choice.do in ("start", "restart"):
            self.at(now)
            self.trace.record((now, "start", choice.node, None, harness.boots + 1, None, None))
            harness.boot(choice.until)
        elif harness.process is None:
            raise _Impossible("the node is down")
        elif choice.do == "crash":
            self.at(now)
            harness.crash(choice.which)
        else:
            same = [
                which for which, alarm in enumerate(harness.alarms) if alarm.name == choice.what
            ]
            which = _one_of(same, choice.which, "timer")
            self.at(max(now, harness.alarms[which].planned))
            harness.fire(which, choice.until)

    def at(self, now: float) -> None:
        self.trace.now = now
        for harness in self.harnesses.values():
            harness.run_time = now

    def invoke(self, choice: Choice) -> None:
        number = self.invoked.get(choice.node, 0)
        to, message = (*self.asked.get(choice.node, ()), ("nobody", None))[number]
        if (to, plain(message)) != (choice.peer, choice.what):
            raise _Impossible("this is not the client's next request")
        self.invoked[choice.node] = number + 1
        self.trace.record((self.trace.now, "invoke", choice.node, to, number + 1, None, message))
        self.send(Envelope(0, choice.node, to, message, CALLS_PER_BOOT + number + 1))

    def arrive(self, choice: Choice, harness: Harness | None) -> None:
        """Let a message arrive, once or twice, or never."""
        like = {
            (one.call or 0, one.reply or 0): one
            for one in reversed(self.in_flight)
            if (one.sender, one.receiver) == (choice.peer, choice.node)
            and plain(one.message) == choice.what
        }
        one = like[_one_of(sorted(like), choice.which, "message in flight")]
        (id, _, to, message, _, reply), now = one, self.trace.now
        if choice.do == "duplicate":
            self.messages = id = self.messages + 1
            self.trace.record((now, "duplicate", one.sender, to, id, now, message))
        else:
            self.in_flight.remove(one)
        if choice.do == "lose":
            self.trace.record((now, "drop", to, one.sender, id, None, "loss"))
            return
        self.trace.record((now, "deliver", to, one.sender, id, None, None))
        if harness is None:
            assert reply is not None
            self.trace.record((now, "ok", to, one.sender, reply - CALLS_PER_BOOT, None, message))
        elif harness.process is None:
            raise _Impossible("the node is down")
        else:
            harness.deliver(one, choice.until)

    # --- what the nodes do

    def generator(self, seed: str) -> random.Random:
        return _ScriptedRandom(seed, self.draws)

    def record(self, event: Any) -> None:
        if event[1] == "send":
            self.send(self.harnesses[event[2]].sent[-1])
        else:
            self.trace.record(event)

    def send(self, sent: Envelope) -> None:
        self.messages = id = self.messages + 1
        self.in_flight.append(sent._replace(id=id))
        self.trace.record(
            (
                self.trace.now,
                "send",
                sent.sender,
                sent.receiver,
                id,
                self.arrivals.get(id),
                sent.message,
            )
        )


class _ScriptedRandom(random.Random):
    """The random numbers of a seed, except that draws from a few values come out as told."""

    def __init__(self, seed: str, told: list[int]):
        super().__init__(seed)
        self._told = told

    def _randbelow(self, n: int) -> int:
        return min(self._told.pop(0), n - 1) if self._told else super()._randbelow(n)  # type: ignore[misc,no-any-return]


class _Impossible(Exception):
    """The program cannot make a choice."""


def _one_of(found: Collection[Any], which: int, what: str) -> Any:
    if which >= len(found):
        raise _Impossible(f"there is no such {what}")
    return list(found)[which]
