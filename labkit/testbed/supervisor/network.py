"""Partitions between real servers, without root: TCP proxies that hold back the bytes that would
cross one.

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

import psutil

from labkit.testbed.engines.base import LOOPBACK, EngineError
from labkit.testbed.supervisor.processes import Processes

PORTS = range(20_000, 32_000)  # below those that the system gives to outgoing connections
Link = tuple[int, int]  # one end of a connection: its own port, and the other end's


class Network:
    """The ports and proxies of a cluster, and its current partition."""

    def __init__(self, processes: Processes):
        self._processes = processes
        self._ports = iter(random.sample(PORTS, len(PORTS)))
        self._groups: list[list[str]] = []
        self._changed = asyncio.Event()
        self._tasks: set[asyncio.Task[None] | None] = set()

    def port(self) -> int:
        for port in self._ports:
            with suppress(OSError), socket.create_server((LOOPBACK, port)):
                return port
        raise EngineError(
            f"No port from {PORTS[0]} to {PORTS[-1]} is free. End the programs that use them."
        )

    def partition(self, groups: list[list[str]]) -> None:
        """Let bytes pass only within these groups, or everywhere if there are none."""
        self._groups = groups
        self._changed.set()
        self._changed = asyncio.Event()

    def _is_blocked(self, a: str, b: str) -> bool:
        return bool(self._groups) and not any(a in group and b in group for group in self._groups)

    def verify(self) -> None:
        """Raise EngineError if two nodes on different sides of the partition are connected without
        a proxy.
        """
        table = _socket_table()
        owners: dict[Link, str] = {}
        for id in list(self._processes.running):
            owners |= {
                link: id
                for process in self._processes.family(id)
                for link in _links(process.pid, table)
            }
        for (own, other), id in owners.items():
            if (other, own) in owners and self._is_blocked(id, owners[other, own]):
                raise EngineError(
                    f"The partition leaks: {id} (port {own}) is connected to {owners[other, own]} "
                    f"(port {other}) without a proxy. The adapter must make each server advertise "
                    "the port of its `machine.proxy`."
                )

    def _owner(self, link: Link) -> str | None:
        """The node that has this end of a connection.

        A slow answer makes Sentinel suspect healthy servers, so the descendants, which take long to
        list, come last.
        """
        table = _socket_table()
        running = self._processes.running
        for processes in (running.__getitem__, self._processes.family):
            for id in list(running):
                if any(link in _links(process.pid, table) for process in processes(id)):
                    return id
        return None

    async def proxy(self, id: str, port: int) -> int:
        own = self.port()

        async def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            self._tasks.add(task := asyncio.current_task())  # the loop keeps only weak references
            with closing(writer), suppress(OSError, asyncio.CancelledError):
                address = writer.get_extra_info("peername")
                # or else a stranger, or it has hung up
                if source := address and self._owner((address[1], own)):
                    await self._passage(source, id)
                    back, forth = await asyncio.open_connection(LOOPBACK, port)
                    await asyncio.gather(
                        self._pump(source, id, reader, forth), self._pump(source, id, back, writer)
                    )
            self._tasks.discard(task)

        await asyncio.start_server(accept, LOOPBACK, own)
        return own

    async def _passage(self, a: str, b: str) -> None:
        while self._is_blocked(a, b):
            await self._changed.wait()

    async def _pump(
        self, a: str, b: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        """Copy one direction.

        During a partition its bytes wait, as they do in TCP, and so does its end.
        """
        with closing(writer):
            with suppress(OSError):
                while data := await reader.read(65536):
                    await self._passage(a, b)
                    writer.write(data)
                    await writer.drain()
            await self._passage(a, b)


def _socket_table() -> dict[str, Link]:
    """On Linux, all TCP sockets by the name that a file descriptor links to. psutil would reread
    them per process.
    """
    if sys.platform != "linux":
        return {}
    rows = map(str.split, Path("/proc/net/tcp").read_text(encoding="utf-8").splitlines()[1:])
    return {
        f"socket:[{row[9]}]": (int(row[1][-4:], 16), int(row[2][-4:], 16))
        for row in rows
        if row[9] != "0"
    }


def _links(pid: int, table: dict[str, Link]) -> set[Link]:
    """The ends of connections that a process has."""
    links = set()
    with suppress(OSError, psutil.Error):  # it has ended
        if sys.platform != "linux":
            return {
                (one.laddr.port, one.raddr.port)
                for one in psutil.Process(pid).net_connections("tcp4")
                if one.raddr
            }
        for descriptor in os.listdir(f"/proc/{pid}/fd"):
            with suppress(OSError, KeyError):
                links.add(table[os.readlink(f"/proc/{pid}/fd/{descriptor}")])
    return links
