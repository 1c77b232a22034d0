"""Runs one node until it is stopped: what `labkit node` does, and each process of `NodeProcesses`."""

from __future__ import annotations

import asyncio
import logging
import signal
from collections.abc import Callable
from pathlib import Path
from typing import Any

from labkit.node import Node
from labkit.transport.files import FileStore
from labkit.transport.node import TcpNode, TraceFile
from labkit.transport.tcp import Address
from labkit.transport.tls import Tls


def run(
    program: type[Node],
    id: str,
    address: Address,
    others: dict[str, Address],
    *,
    data: Path | None = None,
    tls: Path | None = None,
    trace: Path | None = None,
    seed: int | None = None,
    watch: str = "",
    fsync: bool = True,
) -> int:
    """Run a node until a signal or an error ends it; returns the exit status.

    What it has to say, it prints.

    watch: an attribute of the node, such as "raft.role", to print whenever it changes. The rest is
    as in `labkit node`. Raises LabkitError if it can't be run.
    """
    logging.basicConfig(format="%(asctime)s %(message)s")
    logging.getLogger("labkit").setLevel(logging.INFO)
    return asyncio.run(_run(program, id, address, others, data, tls, trace, seed, watch, fsync))


async def _run(
    program: type[Node],
    id: str,
    address: Address,
    others: dict[str, Address],
    data: Path | None,
    tls: Path | None,
    trace: Path | None,
    seed: int | None,
    watch: str,
    fsync: bool,
) -> int:
    loop = asyncio.get_running_loop()
    stopped: asyncio.Future[int] = loop.create_future()

    def stop(status: int) -> None:
        if not stopped.done():
            stopped.set_result(status)

    _on_signals(loop, lambda: stop(0))
    certificates = Tls(tls, id) if tls is not None else None
    store = FileStore(data, id, fsync) if data is not None else None
    file = TraceFile(trace, program.__name__, (id, *others)) if trace is not None else None
    try:
        running = TcpNode(
            program,
            id,
            others,
            seed=seed,
            record=_recorder(file),
            traced=file is not None,
            store=store,
            tls=certificates,
            failed=lambda error: stop(1),
        )
        if file is not None:
            running.time.flush.append(file.flush)
        if watch:
            running.time.flush.append(_watcher(running, watch))
        host, port = running.listen(address)
        print(f"{id} listens at {host}:{port}", flush=True)
        running.start()
        status = await stopped
        await running.close()
        return status
    finally:
        if store is not None:
            store.close()
        if file is not None:
            file.close()


def _watcher(running: TcpNode, attribute: str) -> Callable[[], None]:
    """Called after each turn, it prints the attribute if that has changed."""
    last = "None"

    def look() -> None:
        nonlocal last
        value: Any = running.host.process and running.host.process.node
        for name in attribute.split("."):
            value = getattr(value, name, None)
        if str(value) != last:
            last = str(value)
            print(f"{running.time.now:.3f} s  {running.id}: {attribute} = {last}", flush=True)

    return look


def _recorder(file: TraceFile | None) -> Callable[[Any], None]:
    """Takes the events: the node's notes are printed, all go to the file if there is one."""

    def record(event: Any) -> None:
        if event[1] == "note":
            print(f"{event[0]:.3f} s  {event[2]}: {event[6]}", flush=True)
        if file is not None:
            file.record(event)

    return record


def _on_signals(loop: asyncio.AbstractEventLoop, stop: Callable[[], Any]) -> None:
    for number in (signal.SIGTERM, signal.SIGINT):
        try:
            loop.add_signal_handler(number, stop)
        except NotImplementedError:  # Windows
            signal.signal(number, lambda *_: loop.call_soon_threadsafe(stop))
