"""Simulated stores behind the interface of `RealCluster`, so that they take the same tests as etcd."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from labkit import Cluster, Node
from labkit.check import History
from labkit.protocols.raft import Raft, RaftLog
from labkit.protocols.sessions import Get, Put, Refused, execute
from labkit.testbed import Operation

# virtual seconds
TICK = 0.01
PAUSE = 0.1
TIMEOUT = 0.5
LONGEST = 60.0


class LocalReads(RaftLog):
    """A Raft server with a bug: as long as it believes that it leads, it answers reads from its own
    copy.
    """

    def command(self, msg: Any, sender: str) -> Any:
        if isinstance(msg, Get) and self.role == "leader":
            return execute(self.store, msg)
        return super().command(msg, sender)


@dataclass
class _Client:
    name: str
    home: str
    target: str
    operations: Iterator[tuple[Any, ...]] = field(default_factory=lambda: iter(()))
    pending: Any = None  # its request, and the event of the invocation
    ready: float = 0.0

    def start(self, operations: Iterable[tuple[Any, ...]]) -> None:
        self.operations = iter(operations)


class Simulated:
    """Three servers of the class `server`, by default labkit's Raft; clients follow their
    redirections.

    With `clerk`, and the messages `get` and `put`, it is the store of the lab replicated-store
    instead: five servers, and beside each a clerk that is on its side of every partition.
    """

    def __init__(
        self,
        server: type[Node] = Raft,
        clerk: type[Node] | None = None,
        get: Any = Get,
        put: Any = Put,
        *,
        seed: int = 1,
    ):
        self.ids = tuple(f"n{number}" for number in range(1, 6 if clerk else 4))
        self._clerks = {id: f"clerk{id[1:]}" for id in self.ids if clerk}
        clerks = dict.fromkeys(self._clerks.values(), clerk) if clerk else {}
        self.cluster = Cluster(nodes=dict.fromkeys(self.ids, server) | clerks, seed=seed)
        self._get = get
        self._put = put
        self._clients: list[_Client] = []
        self.events: list[dict[str, Any]] = []
        self.leaders: set[str] = set()  # all so far
        self.crash, self.restart, self.pause, self.resume = (
            partial(self._fault, verb) for verb in ("crash", "restart", "pause", "resume")
        )

    def client(self, name: str, *, at: str) -> _Client:
        self._clients.append(_Client(name, home := self._clerks.get(at, at), home))
        return self._clients[-1]

    def leader(self) -> str | None:
        servers = {id: self.cluster.nodes[id] for id in self.ids if self.cluster.up(id)}
        rafts: dict[str, Any] = {id: getattr(node, "raft", node) for id, node in servers.items()}
        leaders = [
            (raft.term, id) for id, raft in rafts.items() if getattr(raft, "role", None) == "leader"
        ]
        return max(leaders)[1] if leaders else None

    def partition(self, *groups: Any, label: str = "") -> None:
        sides = [
            sorted(map(self.cluster.check_id, [group] if isinstance(group, str) else group))
            for group in groups
        ]
        self.cluster.partition(
            *([*side, *filter(None, map(self._clerks.get, side))] for side in sides)
        )
        rest = [id for id in self.ids if not any(id in side for side in sides)]
        self._record_fault("partition", [side for side in (*sides, rest) if side], label)

    def heal(self) -> None:
        self._fault("heal")

    def mark(self, label: str) -> None:
        self._record_fault("mark", None, label)

    def _fault(self, verb: str, *id: str) -> None:
        getattr(self.cluster, verb)(*id)
        self._record_fault(verb, *id or [None])

    def _record_fault(self, f: str, value: Any, label: str = "") -> None:
        self._record(
            {"process": "nemesis", "type": "info", "f": f, "value": value}
            | ({"label": label} if label else {})
        )

    def _record(self, event: dict[str, Any]) -> None:
        self.events.append(event | {"time": round(self.cluster.now, 5)})

    def run(
        self,
        seconds: float | None = None,
        *,
        until: Callable[[Any], Any] | None = None,
        limit: float = 60,
    ) -> bool:
        for _ in range(round((limit if seconds is None else seconds) / TICK)):
            if until and until(self):
                return True
            if self.cluster.now > LONGEST:
                raise TimeoutError(f"a simulated test may take at most {LONGEST:g} s")
            for client in self._clients:
                self._advance(client)
            self.cluster.run(TICK)
            self.leaders.update(filter(None, [self.leader()]))
        return False

    def _advance(self, client: _Client) -> None:
        if client.pending and client.pending[0].outcome != "pending":
            (call, event), client.pending, client.ready = (
                client.pending,
                None,
                self.cluster.now + PAUSE,
            )
            if call.outcome != "ok":
                event = event | {"type": "info"}
                client.target = client.home
            elif isinstance(call.reply, Refused):
                event = event | {"type": "fail"}
                client.target = call.reply.leader or client.home
            else:
                read = getattr(call.reply, "answer", None) or getattr(call.reply, "value", None)
                event = event | {"type": "ok"} | ({"value": read} if event["f"] == "read" else {})
            self._record(event)
        elif (
            not client.pending
            and self.cluster.now >= client.ready
            and (asked := next(client.operations, None))
        ):
            f, key, value = Operation(*asked)
            request = (
                self._get(key=key)
                if f == "read"
                else self._put(key=key, value=(value := str(value)))
            )
            event = {"process": client.name, "type": "invoke", "f": f, "key": key, "value": value}
            client.pending = (
                self.cluster.client(client.name).invoke(client.target, request, timeout=TIMEOUT),
                event,
            )
            self._record(event)

    def stop_clients(self) -> None:
        for client in self._clients:
            client.start(())
        self.run(until=lambda _: not any(client.pending for client in self._clients))

    def history(self) -> History:
        return History(self.events, independent=False)
