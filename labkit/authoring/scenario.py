"""`Scenario`: the verbs that a lab's scenarios are written with. All times are virtual seconds."""

from __future__ import annotations

import math
import random
from collections.abc import Callable, Collection, Generator, Iterable
from dataclasses import dataclass
from fnmatch import fnmatchcase
from functools import wraps
from typing import TYPE_CHECKING, Any, NamedTuple

from labkit.authoring.requests import request
from labkit.check import Envelope, Fields
from labkit.check.steps import kind_of
from labkit.client import Operation
from labkit.cluster import Cluster
from labkit.engine import faulty_disk, links
from labkit.engine.faults import Fault
from labkit.engine.trace import WIDTH
from labkit.message import Message

if TYPE_CHECKING:
    from labkit.authoring.system_model import SystemModel

Condition = Callable[[], Any]  # evaluated after every step


class Until(NamedTuple):
    """What a process yields to wait until `condition()` is true, for at most `timeout`.

    It gets back that value, or None after a timeout.
    """

    condition: Condition
    timeout: float


Process = Generator["float | Operation | Until", Any, None]


@dataclass(eq=False)
class _Waiting:
    process: Process
    due: float
    condition: Condition | None = None


def scenario(function: Callable[[Scenario], None]) -> Callable[[Cluster], None]:
    """Decorate `function(s: Scenario)` to make the function of a cluster that `Part` and `explore`
    take.
    """

    @wraps(function)
    def drive(cluster: Cluster) -> None:
        function(Scenario(cluster, function.__name__))

    return drive


class Scenario:
    """Drives one run.

    `cluster` has the faults that lack a verb here, and `random` depends on the seed and on `name`.

    A scenario must work for any program: every wait has a timeout, and it reads nodes only through
    `state`, because in the grader they run in other processes. It may be replayed with some of its
    faults omitted. `lost` holds the nodes that `repair` leaves down.

    Concurrent activities, such as clients, are processes: generators that yield a pause, an
    `Operation` to wait for (which they get back), or `Until`.
    """

    def __init__(self, cluster: Cluster, name: str):
        self.cluster = cluster
        self.name = name
        self.random = random.Random(f"{name}/{cluster.seed}")
        self.lost: set[str] = set()
        self._waiting: list[_Waiting] = []
        self._states: dict[str, Fields] = {}
        self._crashed: dict[str, float] = {}
        self._changes: list[tuple[str, dict[str, Any]]] = []
        self._sends: list[tuple[int, list[Any]]] = []  # seq, and the values of the event
        self._read = 0

    # --- observing

    @property
    def now(self) -> float:
        """The current time, in virtual seconds, like all times and durations in a scenario."""
        return self.cluster.now

    def rng(self, name: str) -> random.Random:
        """A random generator for the process `name`, independent of all others."""
        return random.Random(f"{self.name}/{self.cluster.seed}/{name}")

    def nodes(self, *patterns: str) -> list[str]:
        """The nodes whose class name or id matches one of the shell-style patterns; all nodes if
        none is given.
        """
        programs = self.cluster.programs
        return [
            id
            for id in self.cluster.ids
            if not patterns
            or any(programs[id].__name__ == one or fnmatchcase(id, one) for one in patterns)
        ]

    def running(self, *patterns: str) -> list[str]:
        """Those of `nodes(*patterns)` that are not down."""
        return [
            id for id in self.nodes(*patterns) if self.cluster.up(id) or not self.cluster.started
        ]

    def others(self, *nodes: str | None, among: Iterable[str] | None = None) -> list[str]:
        """The ids in `among` (by default all) except these `nodes`, in random order."""
        rest = [id for id in (self.cluster.ids if among is None else among) if id not in nodes]
        return self.random.sample(rest, len(rest))

    def state(self, node: str) -> Fields:
        """A node's public attributes; empty while it is down."""
        self._look()
        return self._states.get(node) or Fields()

    def last_crash(self, node: str) -> float:
        """When a node last crashed, even if it restarted at once; -inf if it never has."""
        self._look()
        return self._crashed.get(node, -math.inf)

    def leader(self, *excluded: str | None, among: Iterable[str] | None = None) -> str | None:
        """The node with `role == "leader"` and the highest `term`, other than the excluded ones;
        None if there is none.

        The attributes of a node's parts count too. among: the ids to consider; by default all.
        """
        self._look()
        leaders = [
            (term if isinstance(term := state[name.removesuffix("role") + "term"], int) else 0, id)
            for id, state in self._states.items()
            if id not in excluded and (among is None or id in among)
            for name, value in state.items()
            if value == "leader" and name.rpartition(".")[2] == "role"
        ]
        return max(leaders)[1] if leaders else None

    def sends(
        self, kind: str | None = None, where: Callable[[Envelope], Any] = lambda message: True
    ) -> Condition:
        """A condition that gives the first message of the class `kind` (None: any) that is sent
        from now on and satisfies `where`.

        The envelope has no `step`.
        """

        def match(seq: int, row: list[Any]) -> Envelope | None:
            message = Envelope(kind_of(row[6]), row[2], row[3], row[0], seq, row[6])
            return message if kind in (None, message.kind) and where(message) else None

        return self._first(self._sends, match)

    def changes(self, *attributes: str, among: Collection[str] | None = None) -> Condition:
        """A condition that gives the first node (of `among`) to set one of these `attributes`, or
        boot with it.
        """
        names = frozenset(attributes)
        return self._first(
            self._changes,
            lambda id, changed: (
                not names.isdisjoint(changed) and (among is None or id in among) and id
            ),
        )

    def _first(self, log: list[Any], match: Callable[..., Any]) -> Condition:
        self._look()
        position = len(log)
        found = None

        def condition() -> Any:
            nonlocal position, found
            self._look()
            while not found and position < len(log):
                found = match(*log[position])
                position = position + 1
            return found

        return condition

    def _look(self) -> None:
        """Read the events that are new."""
        start = self._read
        self._read = len(self.cluster.trace)
        for first, values in self.cluster.trace.raw(start) if start < self._read else ():
            for place in range(max(0, start - first) * WIDTH, len(values), WIDTH):
                kind = values[place + 1]
                if kind == "send":
                    self._sends.append((first + place // WIDTH, values[place : place + WIDTH]))
                elif kind == "state":
                    node = values[place + 2]
                    changed = values[place + 6]
                    self._states[node] = Fields(self._states.get(node, {}) | changed)
                    self._changes.append((node, changed))
                elif kind == "crash":
                    self._states.pop(values[place + 2], None)
                    self._crashed[values[place + 2]] = values[place]

    # --- running

    def wait(self, seconds: float, up_to: float | None = None) -> None:
        """Run for `seconds`, or for a random time between `seconds` and `up_to`."""
        self._run(seconds if up_to is None else self.random.uniform(seconds, up_to), None)

    def wait_until(self, condition: Condition, timeout: float) -> Any:
        """Run until `condition()` is true, and return its value; None after `timeout`."""
        return self._run(timeout, condition)

    def spawn(self, *processes: Process) -> list[Process]:
        """Start processes, which advance whenever the scenario waits. Returns them."""
        self._waiting += [_Waiting(process, self.now) for process in processes]
        return list(processes)

    def join(self, processes: Collection[Process], timeout: float) -> bool:
        """Run until these processes have ended, for at most `timeout`.

        Returns whether they have.
        """
        return bool(
            self._run(timeout, lambda: not any(one.process in processes for one in self._waiting))
        )

    def stop(self, processes: Collection[Process]) -> None:
        """End these processes. Their pending requests remain pending."""
        self._waiting = [one for one in self._waiting if one.process not in processes]

    def _run(self, seconds: float, until: Condition | None) -> Any:
        end = self.now + seconds
        self.cluster.start()
        while True:
            while self._resume():
                pass
            if until is not None and (value := until()):
                return value
            if self.now >= end:
                return None
            conditions = [one.condition for one in self._waiting if one.condition] + (
                [until] if until else []
            )
            due = min((one.due for one in self._waiting), default=end)
            self.cluster.advance(min(due, end), _any(conditions) if conditions else None)

    def _resume(self) -> bool:
        """Advance one process that is ready. Returns whether there was one."""
        now = self.now
        for one in self._waiting:
            if (value := one.condition and one.condition()) or one.due <= now:
                try:
                    wish = one.process.send(value or None)
                except StopIteration:
                    self.stop([one.process])
                else:
                    one.condition, timeout = _as_until(wish)
                    one.due = self.now + timeout
                return True
        return False

    # --- clients

    def message(self, kind: str, /, **fields: Any) -> Message:
        """A message of the learner's class `kind` with these `fields`; see `request`."""
        return request(self.cluster, kind, **fields)

    def invoke(
        self, client: str, to: str, kind: str, /, *, timeout: float = 1.0, **fields: Any
    ) -> Operation:
        """Let `client` send the request `kind` with these `fields` to the node `to`, and return at
        once.

        timeout: in virtual seconds. Raises `LabkitError` if the client has a pending request: a
        process must yield the result first.
        """
        return self.cluster.client(client).invoke(to, self.message(kind, **fields), timeout=timeout)

    def call(
        self, client: str, to: str, kind: str, /, *, timeout: float = 1.0, **fields: Any
    ) -> Operation:
        """Like `invoke(client, to, kind, timeout, **fields)`, but run until the request is answered
        or times out.
        """
        operation = self.invoke(client, to, kind, timeout=timeout, **fields)
        self.wait_until(*_as_until(operation))  # type: ignore[arg-type]
        return operation

    def idle_client(self) -> str:
        """The name of the first of the clients c1, c2, ... that has no pending request."""
        number = 1
        while (asked := self.cluster.client(f"c{number}").operations) and asked[
            -1
        ].outcome == "pending":
            number += 1
        return f"c{number}"

    # --- faults

    def crash(self, *nodes: str | None) -> None:
        """Crash these nodes.

        None is ignored, so that `s.crash(s.leader())` works for any program.
        """
        for node in filter(None, nodes):
            self.cluster.crash(node)

    def restart(self, *nodes: str | None) -> None:
        """Boot these nodes; a running one is crashed first. None is ignored."""
        for node in filter(None, nodes):
            self.cluster.restart(node)

    def crash_at(self, node: str, event: str, count: int = 1, within: float = 1.0) -> None:
        """Crash `node` in mid-step at its `count`th `event` from now, if that occurs `within` so
        many seconds.

        The event is "send", "write" (before it is durable), "disk" (after) or "deliver".
        """
        if not self.cluster.scripted:
            self.cluster.start()
            self.cluster.inject(
                [Fault(self.now + 1e-9, "crash", node, when=(event, node, count), within=within)]
            )

    def isolate(self, *nodes: str | None) -> None:
        """Partition these nodes from all others.

        This replaces the current partition. None is ignored.
        """
        if group := set(filter(None, nodes)):
            self.cluster.partition(group)

    def repair(self) -> None:
        """Undo all faults, and restart the nodes that are down and not in `lost`.

        Clocks keep their offsets.
        """
        cluster = self.cluster
        faults = list(self.cluster.faults)
        settings = {name for fault in faults if fault.action == "link" for name in fault.options}
        if settings & {"cut", "clog"} or any(fault.action == "partition" for fault in faults):
            cluster.heal()
        if reset := {
            name: links.HEALTHY[name] for name in sorted(settings - {"cut", "clog", *links.SCOPE})
        }:
            cluster.link(**reset)
        undo: dict[str, Callable[[str], None]] = {
            "pause": cluster.resume,
            "slow": lambda id: cluster.slow(id, None),
            "disk": lambda id: cluster.disk(id, **faulty_disk.HEALTHY),
            "clock": lambda id: cluster.clock(id, drift=0.0),
        }
        for action, node in dict.fromkeys(
            (fault.action, fault.args[0]) for fault in faults if fault.action in undo
        ):
            undo[action](node)
        self.restart(*(id for id in cluster.ids if not cluster.up(id) and id not in self.lost))

    def attack(self, model: SystemModel, seconds: float) -> None:
        """Inject a random mix of the model's faults for `seconds`, while the processes go on; then
        `repair`.
        """
        nemeses = (
            [] if self.cluster.scripted else self.spawn(*model.nemeses(self, self.now + seconds))
        )
        self.wait(seconds)
        self.stop(nemeses)
        self.repair()


def _as_until(wish: float | Operation | Until) -> tuple[Condition | None, float]:
    if isinstance(wish, Operation):
        return (lambda: wish.outcome != "pending" and wish), math.inf
    return wish if isinstance(wish, Until) else (None, wish)


def _any(conditions: list[Condition]) -> Callable[[], bool]:
    def holds() -> bool:
        for condition in conditions:  # noqa: SIM110  # this runs after every step, and a generator is slower
            if condition():
                return True
        return False

    return holds
