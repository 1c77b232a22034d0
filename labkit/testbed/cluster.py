"""`RealCluster`: real servers with the verbs of `Cluster`."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable
from contextlib import ExitStack
from typing import Any

from labkit.check import History
from labkit.errors import LabkitError, UnknownNode
from labkit.testbed.engines.base import Engine, EngineError
from labkit.testbed.machine import Machine
from labkit.testbed.recorder import RealClient, Recorder

POLL = 0.1  # seconds between two looks at the servers, and at the condition of `run`


class RealCluster:
    """A cluster of a real system on this computer.

    It is ready for clients when it has been created::

        with RealCluster(Etcd()) as cluster:
            ann = cluster.client("Ann", at="n1")
            ann.call("write", "x", 1)
            cluster.partition({"n1"})
            ann.call("read", "x")
        cluster.history()

    Its processes and files are removed by `close`, at the end of the block, or when this process
    dies. Times are real seconds, and no two runs are the same. Raises EngineError, with the fix, if
    the engine is missing or does not start.
    """

    def __init__(self, engine: Engine):
        if (missing := engine.missing()) or (folder := engine.folder()) is None:
            raise EngineError(missing)
        self.engine = engine
        self.ids = engine.ids
        self._clients: dict[str, RealClient] = {}
        self._down: set[str] = set()
        self._paused: set[str] = set()
        self._partitioned = False
        self._machine = Machine([folder / program for program in engine.programs])
        try:
            engine.start(self._machine)
        except BaseException:
            self._machine.close()
            raise
        self._recorder = Recorder()

    @property
    def now(self) -> float:
        """Seconds since the cluster was ready."""
        return self._recorder.now

    def client(self, name: str, *, at: str, timeout: float = 0.5) -> RealClient:
        """Create a client of the node `at`, which gives up on an operation after `timeout` seconds.

        name: its process in the history. Raises LabkitError if the name is taken.
        """
        if name in (*self._clients, "nemesis"):
            raise LabkitError(
                f"the name {name!r} is taken: keep the client that you have, or choose another name"
            )
        self._clients[name] = RealClient(
            name, self._check_id(at), timeout, self.engine, self._recorder
        )
        return self._clients[name]

    def leader(self) -> str | None:
        """The node that the system currently regards as its leader or primary, or None."""
        return self.engine.leader()

    def run(
        self,
        seconds: float | None = None,
        *,
        until: Callable[[RealCluster], Any] | None = None,
        limit: float = 60.0,
    ) -> bool | None:
        """Wait for `seconds`, or until `until(cluster)` is true, for at most `limit` seconds.

        Clients keep working.

        Returns whether `until` became true (None without it). Raises EngineError if a server ends
        by itself.
        """
        if (seconds is None) == (until is None):
            raise LabkitError(
                "specify how long to run: cluster.run(5.0), or cluster.run(until=predicate, "
                "limit=60)"
            )
        end = self.now + (limit if seconds is None else seconds)
        while not (until and until(self)):
            self._machine.request("check")
            if self.now >= end:
                return None if until is None else False
            time.sleep(max(0.0, min(POLL, end - self.now)))
        return True

    def partition(self, *groups: str | Iterable[str], label: str = "") -> None:
        """Split the network into `groups`: `partition({"n1"}, {"n2", "n3"})`.

        Nodes not named form one more group.

        Clients reach every group, and a new partition replaces the old one. label: its name in a
        picture of the history. Raises EngineError if a connection bypasses the proxies; `heal` and
        `close` check that again.
        """
        sides = [
            sorted(map(self._check_id, [group] if isinstance(group, str) else group))
            for group in groups
        ]
        rest = [id for id in self.ids if not any(id in side for side in sides)]
        sides = [side for side in (*sides, rest) if side]
        self._machine.request("partition", sides)
        self._partitioned = True
        self._record("partition", sides, **({"label": label} if label else {}))
        self._machine.request("verify")

    def heal(self) -> None:
        """End the partition. The bytes that it has held back are delivered."""
        if self._partitioned:
            self._machine.request("verify")
            self._record("heal", None)
            self._machine.request("partition", [])
            self._partitioned = False

    def crash(self, id: str) -> None:
        """Kill the processes of the node `id` with SIGKILL. Its files stay, including unsynced
        writes.
        """
        if self._check_id(id) not in self._down:
            self._machine.request("crash", id)
            self._record("crash", id)
            self._down.add(id)
            self._paused.discard(id)

    def restart(self, id: str) -> None:
        """Start the node `id`, without waiting until it is ready.

        If it is running, it is crashed first.
        """
        self.crash(id)
        self._machine.request("restart", id)
        self._record("restart", id)
        self._down.remove(id)

    def pause(self, id: str) -> None:
        """Stop the processes of the node `id` with SIGSTOP, like a long garbage collection."""
        if self._check_id(id) not in self._down | self._paused:
            self._machine.request("pause", id)
            self._record("pause", id)
            self._paused.add(id)

    def resume(self, id: str) -> None:
        """Resume the paused node `id`."""
        if self._check_id(id) in self._paused:
            self._record("resume", id)
            self._machine.request("resume", id)
            self._paused.remove(id)

    def mark(self, label: str) -> None:
        """Record a moment, such as a failover.

        A picture of the history shows it as a line with this label.
        """
        self._record("mark", None, label=label)

    def history(self) -> History:
        """The operations and faults so far. It is still available after `close`."""
        return History(list(self._recorder.events), independent=False)

    def stop_clients(self) -> None:
        """End the background operations of all clients, and raise the exceptions of those that had
        a bug.
        """
        with ExitStack() as stack:
            for client in self._clients.values():
                stack.callback(client.stop)

    def close(self) -> None:
        """Stop the clients, kill the servers, and delete their files."""
        try:
            self.stop_clients()
            if self._partitioned:
                self._partitioned = False
                self._machine.request("verify")
        finally:
            self._machine.close()

    def __enter__(self) -> RealCluster:
        return self

    def __exit__(self, *exception: object) -> None:
        self._partitioned &= exception[0] is None  # a second error would hide the first
        self.close()

    def _record(self, f: str, value: Any, **more: str) -> None:
        self._recorder.record(process="nemesis", type="info", f=f, value=value, **more)

    def _check_id(self, id: str) -> str:
        if id not in self.ids:
            raise UnknownNode(
                f"this cluster has no node {id!r}; its nodes are {', '.join(self.ids)}"
            )
        return id
