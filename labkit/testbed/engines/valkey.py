"""Valkey: a primary with two asynchronous replicas, and a Sentinel beside each for failover."""

from __future__ import annotations

import json
from collections import Counter
from contextlib import closing, suppress
from dataclasses import dataclass
from typing import Any, Literal

from labkit.engine.trace.descriptions import count_of
from labkit.testbed.engines.base import LIBRARY_TIMEOUT, LOOPBACK, Engine
from labkit.testbed.machine import Machine

SERVICE = "store"  # the primary's name among the Sentinels
SENTINEL_QUORUM = 2  # a majority of the three Sentinels
WAIT_MILLISECONDS = 200  # shorter than a client's default timeout, so that WAIT answers first
# With Sentinel's default periods, an old primary would be demoted only eight seconds after a
# partition. These are in milliseconds.
SHORTER_PERIODS = ("PUBLISH-PERIOD", 300, "INFO-PERIOD", 500, "PING-PERIOD", 200)


@dataclass(kw_only=True)
class Valkey(Engine):
    """Three Valkey servers, of which n1 starts as the primary.

    Sentinel suspects a server after one second.

    The operations are "add" of a number to the set at a key, and "read" of that set. Before each
    one, a client asks its own node's Sentinel for the primary, and then goes there.

    Args:
        wait: How many replicas must confirm a write (the command WAIT). If fewer do within 0.2 s,
            its outcome is unknown.
    """

    name = "Valkey"
    programs = ("valkey-server",)
    library = "valkey"

    wait: int = 0

    def start(self, machine: Machine) -> None:
        self._password = machine.password
        self._server_ports = {id: machine.port() for id in self.ids}
        self._sentinel_ports = {id: machine.port() for id in self.ids}
        self._proxy_ports = {id: machine.proxy(id, port) for id, port in self._server_ports.items()}
        for id in self.ids:
            machine.write(f"{id}/server.conf", self._server_settings(id))
            machine.start(id, "valkey-server", f"{id}/server.conf")
        machine.wait("n1", "connect both replicas", self._is_replicating)

        # The Sentinels start only now, because they look for new replicas only every ten seconds.
        for id in self.ids:
            proxy = machine.proxy(id, self._sentinel_ports[id])
            machine.write(f"{id}/sentinel.conf", self._sentinel_settings(id, proxy))
            machine.start(id, "valkey-server", f"{id}/sentinel.conf", "--sentinel")
        for id in self.ids:
            machine.wait(id, "find the other Sentinels and the replicas", self._knows_all_peers, id)

    def _server_settings(self, id: str) -> str:
        return f"""
            bind {LOOPBACK}
            port {self._server_ports[id]}
            dir {id}
            requirepass {self._password}
            masterauth {self._password}
            appendonly yes
            repl-diskless-sync-delay 0
            replica-announce-port {self._proxy_ports[id]}
            {"" if id == "n1" else f"replicaof {LOOPBACK} {self._proxy_ports['n1']}"}
        """

    def _sentinel_settings(self, id: str, proxy: int) -> str:
        return f"""
            bind {LOOPBACK}
            port {self._sentinel_ports[id]}
            requirepass {self._password}
            sentinel announce-port {proxy}
            sentinel monitor {SERVICE} {LOOPBACK} {self._proxy_ports["n1"]} {SENTINEL_QUORUM}
            sentinel auth-pass {SERVICE} {self._password}
            sentinel down-after-milliseconds {SERVICE} 1000
            sentinel failover-timeout {SERVICE} 2000
        """

    def _is_replicating(self) -> bool:
        """Whether both replicas confirm a write to the primary."""
        with closing(self._new_client(self._server_ports["n1"])) as primary:
            primary.set("ready", 1)
            return bool(primary.wait(2, WAIT_MILLISECONDS) == 2)

    def _knows_all_peers(self, id: str) -> bool:
        """Speed up a node's Sentinel, and return whether it knows its peers and the replicas."""
        with closing(self._new_client(self._sentinel_ports[id])) as sentinel:
            sentinel.execute_command("SENTINEL", "DEBUG", *SHORTER_PERIODS)
            peers = sentinel.sentinel_sentinels(SERVICE) + sentinel.sentinel_slaves(SERVICE)
            return [peer["flags"] for peer in peers] == ["sentinel", "sentinel", "slave", "slave"]

    def _new_client(self, port: int, timeout: float = 1) -> Any:
        import valkey
        from valkey.backoff import NoBackoff
        from valkey.retry import Retry

        no_retries = Retry(NoBackoff(), 0)
        return valkey.Valkey(
            LOOPBACK, port, password=self._password, socket_timeout=timeout, retry=no_retries
        )

    def connect(self, id: str) -> _Connection:
        servers = {
            self._proxy_ports[server]: self._new_client(port, LIBRARY_TIMEOUT)
            for server, port in self._server_ports.items()
        }
        return _Connection(
            self._new_client(self._sentinel_ports[id], LIBRARY_TIMEOUT), servers, self.wait
        )

    def outcome(self, error: Exception) -> Literal["fail", "info"] | None:
        from valkey.exceptions import BusyLoadingError, ReadOnlyError, ValkeyError

        causes = (error, error.__context__)
        never_sent = any(isinstance(cause, ConnectionRefusedError) for cause in causes)
        if never_sent or isinstance(error, ReadOnlyError | BusyLoadingError):
            return "fail"
        return "info" if isinstance(error, ValkeyError | TimeoutError) else None

    def leader(self) -> str | None:
        from valkey.exceptions import ValkeyError

        votes: Counter[int] = Counter()
        for port in self._sentinel_ports.values():
            with suppress(ValkeyError), closing(self._new_client(port)) as sentinel:
                votes[_primary_port(sentinel)] += 1
        for id, proxy in self._proxy_ports.items():
            if votes[proxy] >= SENTINEL_QUORUM:
                return id
        return None


def _primary_port(sentinel: Any) -> int:
    """Return the port of the proxy by which a Sentinel knows the primary."""
    _, port = sentinel.sentinel_get_master_addr_by_name(SERVICE)
    return int(port)


class _Connection:
    """A client of one Sentinel and of every server. `servers` is keyed by their proxies' ports."""

    def __init__(self, sentinel: Any, servers: dict[int, Any], wait: int):
        self._sentinel = sentinel
        self._servers = servers
        self._required_confirmations = wait

    def _primary(self) -> Any:
        from valkey.exceptions import ValkeyError

        try:
            return self._servers[_primary_port(self._sentinel)]
        except ValkeyError as error:
            raise ConnectionRefusedError(f"the Sentinel did not name a primary: {error}") from error

    def add(self, key: str, value: int) -> None:
        # WAIT covers only the writes of its own connection, and a pipeline uses a single one.
        pipeline = self._primary().pipeline(transaction=False)
        pipeline.sadd(key, json.dumps(value))
        if not self._required_confirmations:
            pipeline.execute()
            return
        pipeline.wait(self._required_confirmations, WAIT_MILLISECONDS)
        _, confirmations = pipeline.execute()
        if confirmations < self._required_confirmations:
            raise TimeoutError(f"{count_of(confirmations, 'replica')} confirmed the write")

    def read(self, key: str, value: None) -> list[int]:
        return sorted(map(json.loads, self._primary().smembers(key)))

    def close(self) -> None:
        for client in (self._sentinel, *self._servers.values()):
            client.close()
