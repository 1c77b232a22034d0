"""Partitions between real servers, without root: TCP proxies hold back the bytes that cross one.

A server advertises one address to all its peers, so it has one proxy. The proxy asks the operating
system which node owns the other end of a connection, and needs to know nothing about the protocol.
"""

from __future__ import annotations

import asyncio
import os
import random
import socket
import sys
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

import psutil

from labkit.testbed.engines.base import LOOPBACK, EngineError
from labkit.testbed.supervisor.processes import SupervisedProcesses

PORTS = range(20_000, 32_000)  # below the ports that the system gives to outgoing connections
BUFFER_BYTES = 65536

Link = tuple[int, int]  # one end of a connection: its own port, and the other end's


class ProxyNetwork:
    """The ports and proxies of a cluster, and its current partition."""

    def __init__(self, processes: SupervisedProcesses):
        self._processes = processes
        self._ports = iter(random.sample(PORTS, len(PORTS)))
        self._groups: list[list[str]] = []
        self._partition_changed = asyncio.Event()
        self._tasks: set[asyncio.Task[None] | None] = set()

    def port(self) -> int:
        """Return a free port that this cluster has not used yet."""
        for port in self._ports:
            with suppress(OSError), socket.create_server((LOOPBACK, port)):
                return port
        raise EngineError(
            f"No port from {PORTS[0]} to {PORTS[-1]} is free. End the programs that use them."
        )

    def partition(self, groups: list[list[str]]) -> None:
        """Let bytes pass only within these groups, or everywhere if there are none."""
        self._groups = groups
        self._partition_changed.set()
        self._partition_changed = asyncio.Event()

    def _is_blocked(self, source: str, target: str) -> bool:
        if not self._groups:
            return False
        return not any(source in group and target in group for group in self._groups)

    def verify(self) -> None:
        """Raise EngineError if a connection crosses the partition without a proxy."""
        socket_table = _socket_table()
        owners: dict[Link, str] = {}
        for id in list(self._processes.running):
            for process in self._processes.family(id):
                owners |= dict.fromkeys(_links_of_process(process.pid, socket_table), id)

        for (port, peer_port), id in owners.items():
            peer = owners.get((peer_port, port))
            if peer is not None and self._is_blocked(id, peer):
                raise EngineError(
                    f"The partition leaks: {id} (port {port}) is connected to {peer} "
                    f"(port {peer_port}) without a proxy. The adapter must make each server "
                    "advertise the port of its `machine.proxy`."
                )

    def _find_owner(self, link: Link) -> str | None:
        """Return the node that has this end of a connection, if any."""
        socket_table = _socket_table()
        running = self._processes.running

        def owns_link(processes: list[Any]) -> bool:
            return any(
                link in _links_of_process(process.pid, socket_table) for process in processes
            )

        for id in list(running):
            if owns_link(running[id]):
                return id
        # Listing descendants is slow, and a slow answer makes Sentinel suspect healthy servers. So
        # they are searched only if none of the servers themselves has the connection.
        for id in list(running):
            if owns_link(self._processes.family(id)):
                return id
        return None

    async def proxy(self, id: str, port: int) -> int:
        """Start a proxy for a port of the node `id`, and return the proxy's port."""
        proxy_port = self.port()

        async def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            task = asyncio.current_task()
            self._tasks.add(task)  # the event loop keeps only weak references to tasks
            with closing(writer), suppress(OSError, asyncio.CancelledError):
                address = writer.get_extra_info("peername")  # None if the peer has hung up
                source = self._find_owner((address[1], proxy_port)) if address else None
                if source is not None:  # connections from outside the cluster are closed
                    await self._wait_until_connected(source, id)
                    server_reader, server_writer = await asyncio.open_connection(LOOPBACK, port)
                    await asyncio.gather(
                        self._forward(source, id, reader, server_writer),
                        self._forward(id, source, server_reader, writer),
                    )
            self._tasks.discard(task)

        await asyncio.start_server(accept, LOOPBACK, proxy_port)
        return proxy_port

    async def _wait_until_connected(self, source: str, target: str) -> None:
        while self._is_blocked(source, target):
            await self._partition_changed.wait()

    async def _forward(
        self, source: str, target: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        """Copy one direction of a connection.

        During a partition the bytes are delayed and not lost, as in TCP. Closing is delayed too.
        """
        with closing(writer):
            with suppress(OSError):
                while data := await reader.read(BUFFER_BYTES):
                    await self._wait_until_connected(source, target)
                    writer.write(data)
                    await writer.drain()
            await self._wait_until_connected(source, target)


def _socket_table() -> dict[str, Link]:
    """On Linux, return all TCP sockets by the name that their file descriptors link to.

    psutil would read this table again for every process.
    """
    if sys.platform != "linux":
        return {}
    socket_table = {}
    for line in Path("/proc/net/tcp").read_text(encoding="utf-8").splitlines()[1:]:
        fields = line.split()
        local_address, remote_address = fields[1:3]
        inode = fields[9]
        if inode != "0":
            socket_table[f"socket:[{inode}]"] = (_port_of(local_address), _port_of(remote_address))
    return socket_table


def _port_of(address: str) -> int:
    """Return the port of an address in /proc/net/tcp, such as "0100007F:4E20"."""
    return int(address.partition(":")[2], 16)


def _links_of_process(pid: int, socket_table: dict[str, Link]) -> set[Link]:
    """Return the ends of connections that a process has."""
    links = set()
    with suppress(OSError, psutil.Error):  # the process has ended
        if sys.platform != "linux":
            connections = psutil.Process(pid).net_connections("tcp4")
            return {(end.laddr.port, end.raddr.port) for end in connections if end.raddr}
        for descriptor in os.listdir(f"/proc/{pid}/fd"):
            with suppress(OSError, KeyError):  # it was closed meanwhile, or is not a TCP socket
                links.add(socket_table[os.readlink(f"/proc/{pid}/fd/{descriptor}")])
    return links
