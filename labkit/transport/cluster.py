"""A cluster of real nodes in one kernel: each with its own sockets, on this computer's loopback, in
real time.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import weakref
from collections.abc import Callable, Collection, Iterable
from typing import Any

from labkit.cluster import Cluster
from labkit.engine.envelope import Envelope
from labkit.engine.faults import Fault
from labkit.engine.handlers import handled
from labkit.engine.network import Latency, Machine, Network
from labkit.engine.trace import Trace
from labkit.errors import LabkitError
from labkit.transport.frames import Codec, Unreadable
from labkit.transport.host import RealTime
from labkit.transport.nested_loop import outer_loop_suspended
from labkit.transport.tcp import Endpoint

SLICE = 0.01  # seconds that an async cell lends to the cluster at a time
CONNECTING = 5.0  # seconds that the nodes may take to connect before the run begins

log = logging.getLogger("labkit.transport")


class TcpCluster(Cluster):
    """A `Cluster` whose messages travel over TCP, in real time.

    It has the same methods, `args` and `options`::

        with TcpCluster(Player, size=3) as cluster:
            cluster.run(5.0)                     # five real seconds

    Unlike simulated runs, its runs are not reproducible.

    Time passes only during `run`, a client's `call`, `await cluster.run_async(...)`, or while a
    live view plays. In between, all clocks stop and bytes wait in the sockets, so a slow cell
    causes no timeouts and an idle notebook uses no CPU.

    It runs its own asyncio loop in the calling thread, and suspends the kernel's loop during each
    call, so no handler runs concurrently with your code. `close()` shuts it down.

    latency: seconds that each message waits before it is sent. All settings of `link` are applied
    on top of TCP in this way. A partition drops messages but keeps the connections open.

    Raises LabkitError if the arguments are invalid, or there are too few file descriptors for the
    connections.
    """

    def __init__(self, *args: Any, latency: Latency = 0.0, **options: Any):
        self._real = asyncio.new_event_loop()
        self._error: BaseException | None = None
        self._closed = False
        try:
            super().__init__(*args, latency=latency, **options)
            network = self.network
            assert isinstance(network, TcpNetwork)
            self._tcp = network
            self._time = RealTime(self._real, self.loop)
            self._time.on_failure = self._turn_failed
            self._time.flush.append(network.flush)
            network.begin(self._time, self.programs)
            _check_descriptors(sum(len(machine.peers) for machine in network.machines.values()))
        except BaseException:
            self._real.close()
            raise
        self._close_at_exit = weakref.finalize(self, _close_quietly, self._real, network.endpoints)

    def _check_new_id(self, id: Any, expected: Collection[str] = ()) -> None:
        """Raises LabkitError for every `id` and `expected`: nodes cannot be added to a cluster over
        TCP.
        """
        raise LabkitError(
            f"{id} cannot join: over TCP, nodes cannot be added while a cluster runs; use a "
            "simulated Cluster"
        )

    def _make_network(self, seed: int, latency: Latency, trace: Trace | None) -> Network:
        return TcpNetwork(seed, latency, self.loop, trace)

    def fork(
        self,
        at: int | float | None = None,
        faults: Iterable[Fault] = (),
        *,
        title: str | None = None,
    ) -> Cluster:
        """Raises LabkitError for every `at`, `faults` and `title`: a run in real time cannot be
        replayed.
        """
        raise LabkitError(
            "runs over TCP are not deterministic, so they cannot be forked: use a simulated Cluster"
        )

    # --- running

    def advance(self, to: float, stop: Callable[[], bool] | None = None) -> None:
        """Run until `to` seconds after the start, or until `stop()` is true.

        Raises LabkitError after `close`.
        """
        if self._closed:
            raise LabkitError(
                "this cluster is closed: its trace can be read, but it cannot run; create a new one"
            )
        self.start()
        try:
            if to > self.now and not (stop is not None and stop()):
                self._drive(self._time.run(to, stop))
                self.loop.now = max(self.loop.now, self._time.now)
            if self._error is not None:
                error = self._error
                self._error = None
                raise error
        finally:
            self.trace.now = self.now
            self._notify_watchers()

    async def run_async(
        self,
        seconds: float | None = None,
        *,
        until: Callable[[Cluster], bool] | None = None,
        limit: float = 60.0,
    ) -> bool | None:
        """Like `run(seconds, until=until, limit=limit)`, but lets the kernel's other tasks run
        every 10 ms.
        """
        end = self.now + (limit if seconds is None else seconds)
        if until is None:
            while self.now < end:
                self.run(min(SLICE, end - self.now))
                await asyncio.sleep(0)
            return None
        while (
            not (true := self.run(until=until, limit=min(SLICE, max(end - self.now, 0.0))))
            and self.now < end
        ):
            await asyncio.sleep(0)
        return true

    def start(self) -> None:
        if not self.started:
            for id in self.ids:
                if self.network.machines[id].boots >= 0:
                    self._tcp.open(self.network.machines[id])
            self._drive(self._tcp.connected(CONNECTING))
        super().start()

    def _boot(self, machine: Machine) -> None:
        if machine.boots >= 0:
            self._tcp.open(machine)
        super()._boot(machine)

    def _down(self, machine: Machine, why: str) -> None:
        super()._down(machine, why)
        self._tcp.kill(machine.id)

    def _turn_failed(self, error: BaseException) -> None:
        self._error = error

    def _drive(self, coroutine: Any) -> None:
        """Run our loop until this is done, whatever loop the caller is on."""
        with outer_loop_suspended():
            task = self._real.create_task(coroutine)
            try:
                self._real.run_until_complete(task)
            except BaseException:  # Ctrl-C, or the kernel's interrupt
                if not task.done():
                    task.cancel()
                    with contextlib.suppress(asyncio.CancelledError):
                        self._real.run_until_complete(task)
                raise

    # --- the end

    def close(self) -> None:
        """Stop all nodes and close all sockets. The trace remains readable."""
        if self._closed:
            return
        self._closed = True
        for machine in self.network.machines.values():
            if machine.process is not None:
                machine.process.stop()
                machine.process = None
        with contextlib.suppress(RuntimeError):
            self._drive(self._tcp.close())
        self._close_at_exit()

    def __enter__(self) -> TcpCluster:
        return self

    def __exit__(self, *error: Any) -> None:
        self.close()


class TcpNetwork(Network):
    """The network of a `TcpCluster`: what is due to arrive in a simulation is due to leave here,
    through a socket.
    """

    def begin(self, time: RealTime, programs: dict[str, Any]) -> None:
        self._time = time
        self.programs = programs
        self.endpoints: dict[str, Endpoint] = {}
        self._codecs: dict[str, Codec] = {}

    def add(
        self,
        id: str,
        peers: tuple[str, ...],
        reach: frozenset[str] | None = None,
        is_client: bool = False,
    ) -> Machine:
        machine = super().add(id, peers, reach, is_client)
        if is_client:
            self.open(machine)
        return machine

    # --- sockets

    def open(self, machine: Machine) -> None:
        """Give a machine its socket, and connections to its peers.

        A client is on nobody's list: it only dials.
        """
        id = machine.id
        if id in self.endpoints:
            return
        program = next(iter(self.programs.values())) if machine.is_client else self.programs[id]
        self._codecs[id] = Codec(handled(program), program.__module__)
        whom = self.programs if machine.is_client else machine.peers
        known = {
            peer: where
            for peer, endpoint in self.endpoints.items()
            if peer in whom and (where := endpoint.address)
        }
        endpoint = Endpoint(
            id,
            {peer: known.get(peer, ("127.0.0.1", 0)) for peer in whom},
            received=lambda sender, bodies: self._received(machine, sender, bodies),
            dropped=lambda to, number, why: self._dropped(id, to, number, why),
            loop=self._time.real,
        )
        if not machine.is_client:
            where = endpoint.listen()
            for other in self.endpoints.values():
                if id in other.addresses:
                    other.addresses[id] = where
                    other.wake(id)
        self.endpoints[id] = endpoint
        endpoint.dial()

    def kill(self, id: str) -> None:
        """Close a machine's sockets, as the system does when a process dies."""
        endpoint = self.endpoints.pop(id, None)
        if endpoint is not None:
            endpoint.abort()

    async def connected(self, patience: float) -> None:
        """Wait until all have found all, for so many seconds at most."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(patience):
                while any(
                    queue.waits
                    for endpoint in self.endpoints.values()
                    for queue in endpoint.queues.values()
                ):
                    await asyncio.sleep(0.001)

    def flush(self) -> None:
        for endpoint in tuple(self.endpoints.values()):
            endpoint.flush()

    async def close(self) -> None:
        await asyncio.gather(*(endpoint.close() for endpoint in self.endpoints.values()))
        self.endpoints.clear()

    # --- messages

    def arrive(self, envelope: Any, admitted: bool = False) -> None:
        """What would arrive now in a simulation leaves now, through a socket; `_received` is the
        other end.
        """
        id, src, to, message, call, reply = envelope
        if admitted:
            super().arrive(envelope, admitted)
        elif to == src:
            self._time.soon(super().arrive, envelope)
        elif src in self.endpoints:
            self.endpoints[src].send(to, self._codecs[src].encode(id, call, reply, message), id)
        else:
            self.drop(Envelope._make(envelope), "down")

    def _received(self, machine: Machine, sender: str, bodies: list[bytes]) -> None:
        decode = self._codecs[machine.id].decode
        try:
            for body in bodies:
                try:
                    id, call, reply, message = decode(body)
                except Unreadable as error:
                    log.warning("%s dropped a message from %s: %s", machine.id, sender, error)
                    self._dropped(sender, machine.id, error.id, str(error))
                else:
                    self._time.soon(
                        super().arrive, Envelope(id, sender, machine.id, message, call, reply)
                    )
        finally:
            self._time.turn()

    def _dropped(self, src: str, to: str, id: int, why: str) -> None:
        self.record((self.loop.now, "drop", to, src, id, None, why))


def _check_descriptors(links: int) -> None:
    """Each link is a connection of its own in each direction, with a descriptor at both ends."""
    try:
        import resource
    except ImportError:  # Windows has no such limit
        return
    limit, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    if limit != resource.RLIM_INFINITY and 2 * links + 100 > limit:
        raise LabkitError(
            f"this cluster needs {2 * links + 100:,} open files, but the system allows {limit:,}: "
            "use fewer nodes, or a topology with fewer links"
        )


def _close_quietly(real: asyncio.AbstractEventLoop, endpoints: dict[str, Endpoint]) -> None:
    """At the end of the interpreter, or of `close`: let go of whatever is still open, and wait for
    nothing.
    """
    if real.is_closed():
        return
    for endpoint in tuple(endpoints.values()):
        endpoint.abort()
    with outer_loop_suspended():
        real.run_until_complete(_finish_tasks())
        real.close()


async def _finish_tasks() -> None:
    tasks = asyncio.all_tasks() - {asyncio.current_task()}
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)
    await asyncio.sleep(0)  # the callbacks that close sockets
