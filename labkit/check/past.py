"""`Past`: what has happened in a run so far. Rules and diagnoses read a trace through it."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from itertools import combinations
from typing import Any, NamedTuple

from labkit.check.stability import FAULTS, StablePeriod
from labkit.check.steps import Call, Envelope, Fields, Step, encoded_size, kind_of, read_steps
from labkit.engine import signatures
from labkit.engine.state import ClusterState, Event
from labkit.engine.trace import Trace
from labkit.engine.values import plain


class Deadline(NamedTuple):
    """A check that a rule has deferred by `seconds`.

    clock: "real" time; "stable" time, whose count restarts with each stable period; or "this
    period", at whose end the check is discarded.
    """

    seconds: float
    check: Callable[[], Any]
    clock: str


class Past:
    """A run up to and including the current step.

    `Past.of(trace)` reads a whole run. Times are virtual seconds.

    nodes: the ids of all nodes. now, seq: the current time and event. state: node to public
    attributes; a node that is down keeps its last ones. disk: node to durable contents. up: running
    node to the time of its boot. crashed: node to the time of its last crash. calls: all client
    requests, oldest first. faults: the events of faults and repairs, oldest first. byzantine: the
    nodes that have a twin, and those twins. memory: the scratch space of the rule that is being
    checked. shared: what a rule has derived for the rules after it, by name.
    """

    def __init__(self, trace: Trace):
        self.trace = trace
        self.nodes = trace.nodes
        self.now = 0.0
        self.seq = 0
        self.state: dict[str, Fields] = {node: Fields() for node in trace.nodes}
        self.disk: dict[str, dict[str, Any]] = {node: {} for node in trace.nodes}
        self.up: dict[str, float] = {}
        self.crashed: dict[str, float] = {}
        self.calls: list[Call] = []
        self.faults: list[Event] = []
        self.byzantine: set[str] = set()
        self.memory: Any = None
        self.shared: dict[str, Any] = {}
        self.period = StablePeriod(trace.nodes)
        self.deferred: list[Deadline] = []  # by the current handler
        self._membership = ClusterState()
        self._steps: list[Step] = []
        self._steps_of: dict[str | None, list[Step]] = defaultdict(list)
        self._pending: dict[str | None, Call] = {}
        self._last: dict[str | None, Envelope] = {}  # delivered to each client

    @classmethod
    def of(cls, trace: Trace) -> Past:
        """The past at the end of `trace`."""
        past = cls(trace)
        for item in read_steps(trace):
            past.take_step(item) if isinstance(item, Step) else past.take_event(item)
        past.now = trace.now
        return past

    # --- queries: each returns a list, oldest first, and costs time in proportion to the steps
    # since `since`

    def steps(self, node: str | None = None, since: float = 0.0) -> list[Step]:
        """The steps of one node, or of all, from the time `since` on."""
        steps = self._steps if node is None else self._steps_of[node]
        start = len(steps) if since > 0 else 0
        while start and steps[start - 1].time >= since:
            start -= 1
        return steps[start:]

    def sent(
        self,
        node: str | None = None,
        kind: str | None = None,
        to: str | None = None,
        since: float = 0.0,
    ) -> list[Envelope]:
        """The messages of the class `kind` that `node` has sent `to` a node `since` a time.

        None matches anything.
        """
        found = (message for step in self.steps(node, since) for message in step.sent)
        return [
            message
            for message in found
            if kind in (None, message.kind) and to in (None, message.receiver)
        ]

    def received(
        self,
        node: str | None = None,
        kind: str | None = None,
        sender: str | None = None,
        since: float = 0.0,
    ) -> list[Envelope]:
        """The messages of the class `kind` that `node` has received from `sender` `since` a time.

        None: any.
        """
        found = (step.message for step in self.steps(node, since) if step.message is not None)
        return [
            message
            for message in found
            if kind in (None, message.kind) and sender in (None, message.sender)
        ]

    def boots(self, node: str | None = None, since: float = 0.0) -> list[Step]:
        """The steps in which `node` (None: any) booted, from the time `since` on."""
        return [step for step in self.steps(node, since) if step.cause == "boot"]

    def disk_size(self, node: str) -> int:
        """The bytes on a node's disk, keys included."""
        return encoded_size(self.disk[node])

    def verify(self, fields: Mapping[str, Any]) -> bool:
        """Whether the `Signed` message with these `fields`, given as plain data, has a valid
        signature.
        """
        made = signatures.signature(
            self.trace.seed, fields.get("signer", ""), signatures.digest(fields)
        )
        return fields.get("signature") == made

    # --- the network now

    @property
    def members(self) -> tuple[str, ...]:
        """The nodes, except those that `cluster.add` has yet to add or that `cluster.remove` has
        removed.
        """
        return self.trace.members(self._membership)

    @property
    def stable_for(self) -> float:
        """How long the current stable period (see `StablePeriod`) has lasted; 0 if the network is
        not stable.
        """
        return 0.0 if self.period.since is None else self.now - self.period.since

    def connected(self, *nodes: str) -> bool:
        """Whether these nodes are all running, and no partition separates two of them."""
        return all(node in self.up for node in nodes) and all(
            self._reach(*pair) for pair in combinations(nodes, 2)
        )

    def majority(self, nodes: Collection[str] | None = None) -> list[str]:
        """The running nodes among `nodes` (by default all) that form a majority of them, are
        connected to each other and are partitioned from the rest.

        Empty if there are none.
        """
        nodes = self.nodes if nodes is None else nodes
        running = [node for node in nodes if node in self.up]
        sides = [[other for other in running if self._reach(node, other)] for node in running]
        return next(
            (
                side
                for side in sides
                if 2 * len(side) > len(nodes) and sides.count(side) == len(side)
            ),
            [],
        )

    def _reach(self, a: str, b: str) -> bool:
        groups = [group for group in self.period.groups if a in group or b in group]
        return any(a in group and b in group for group in groups) or not {a, b} <= {*_flat(groups)}

    # --- deferred checks

    def after(self, seconds: float, check: Callable[[], Any]) -> None:
        """Call `check()` in `seconds`, if the run lasts that long.

        It returns a `Finding` or None.
        """
        self.deferred.append(Deadline(seconds, check, "real"))

    def when_stable(self, seconds: float, check: Callable[[], Any]) -> None:
        """Call `check()` as soon as the network has been stable for `seconds` without interruption,
        counted from now at the earliest.

        It returns a `Finding` or None.
        """
        self.deferred.append(Deadline(seconds, check, "stable"))

    # --- reading

    def take_step(self, step: Step) -> bool:
        """Advance by a step. Returns whether it ends the current stable period."""
        node = step.node
        self.now = step.time
        self.seq = step.seq
        self.state[node] = step.after
        self._steps.append(step)
        self._steps_of[node].append(step)
        if step.written:
            self.disk[node] = {
                key: value
                for key, value in (self.disk[node] | step.written).items()
                if value is not None
            }
        if step.cause == "boot":
            self.up[node] = step.time
        elif self.period.late and step.message in self.period.late:
            self.period.late.remove(step.message)
        else:
            return False
        self.period.disturb(step.time)
        return True

    def take_event(self, event: Event) -> bool:
        """Advance by an event that is not part of a step.

        Returns whether it ends the current stable period.
        """
        kind = event.kind
        node = str(event.node)
        self.now, self.seq = event.time, max(self.seq, event.seq)
        if kind == "invoke":
            call = Call(
                node,
                str(event.peer),
                kind_of(event.data),
                Fields(plain(event.data)),
                event.time,
                event.seq,
            )
            self.calls.append(call)
            self._pending[node] = call
        elif kind in ("ok", "info") and (ended := self._pending.get(node)):
            ended.ended = event.time
            ended.end_seq = event.seq
            if kind == "ok":
                ended.reply = Fields(plain(event.data))
                ended.answer = self._last.get(node)
        elif kind == "deliver":
            self._last[node] = event.data
        elif kind in FAULTS:
            self.faults.append(event)
            if kind == "crash":
                self.up.pop(node, None)
                self.crashed[node] = event.time
            elif kind in ("add", "remove"):
                self._membership.apply(event)
                self.byzantine |= {node, str(event.peer)} if event.id else set()
            elif kind == "damage":
                self.disk[node] = {
                    k: v for k, v in (self.disk[node] | event.data["disk"]).items() if v is not None
                }
        return self.period.apply(event)

    def last_call(self, client: str) -> Call:
        """A client's most recent request. Raises KeyError if it has made none."""
        return self._pending[client]


def _flat(groups: Iterable[list[str]]) -> Iterator[str]:
    return (node for group in groups for node in group)
