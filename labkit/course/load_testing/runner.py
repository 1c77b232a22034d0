"""Runs a load test: starts the service and the load generator, and kills and restarts servers."""

from __future__ import annotations

import time
from collections.abc import Sequence
from typing import NamedTuple

from labkit.authoring.load import Event, GetEvents, StartLoad
from labkit.check.history import History
from labkit.course.load_testing.result import LoadResult
from labkit.course.load_testing.service import GENERATOR_ID, Service
from labkit.errors import LabkitError, NodeDown

DEFAULT_SECONDS = 20.0
DEFAULT_RATE = 20.0  # requests per second
DEFAULT_RESTART_DELAY = 3.0  # seconds
MAX_SECONDS = 3600
MAX_RATE = 10_000

# These are in seconds.
FETCH_INTERVAL = 0.2  # between two fetches of the clients' history
FETCH_TIMEOUT = 2.0
ELECTION_TIMEOUT = 30.0  # for the first leader, counted from when all processes listen


class Kill(NamedTuple):
    """A planned kill of a server."""

    victim: str  # a server's id, or "leader"
    time: float  # seconds from the start


class LoadTest:
    """A context manager that runs a service under load. Call `step` until `over` is true.

    Args:
        service: The service and its load generator.
        seconds: How long requests are sent.
        rate: The number of requests per second.
        planned_kills: Pairs of a server's id (or "leader") and the seconds from the start. By
            default the lab's victims are killed at even intervals.
        back: The seconds until a killed server restarts.
        fsync: Whether servers wait for each write to reach the disk. Surviving `kill -9` does not
            need that, and here all servers share one disk.

    Attributes:
        client_events: The clients' history, as far as it has been fetched.
        over: Whether all requests have been answered or have timed out.
    """

    def __init__(
        self,
        service: Service,
        *,
        seconds: float = DEFAULT_SECONDS,
        rate: float = DEFAULT_RATE,
        planned_kills: Sequence[tuple[str, float]] | None = None,
        back: float = DEFAULT_RESTART_DELAY,
        fsync: bool = False,
    ):
        if not (0 < rate <= MAX_RATE and 0 < seconds <= MAX_SECONDS and back >= 0):
            raise LabkitError(
                f"a load test can run for at most {MAX_SECONDS} seconds, at up to {MAX_RATE} "
                "requests per second"
            )
        self.service = service
        self.seconds = seconds
        self.rate = rate
        self.back = back
        self.fsync = fsync
        if planned_kills is None:
            planned_kills = _default_kills(service, seconds)
        self.planned_kills = _validated_kills(service, planned_kills)

        self.client_events: list[Event] = []
        self.over = False
        self._fault_events: list[Event] = []
        self._down_since: dict[str, float] = {}
        # The servers that run again but do not listen yet.
        self._restarting_servers: set[str] = set()
        self._last_fetch_time = 0.0

    def __enter__(self) -> LoadTest:
        self.processes = self.service.processes(self.fsync)
        self.processes.__enter__()
        try:
            self._generator = self.processes.connect(GENERATOR_ID)
            self._wait_for_leader()
            self._generator.send(StartLoad(self.rate, self.seconds))
            self._start_time = time.monotonic()
        except BaseException:
            self.processes.close()
            raise
        return self

    def __exit__(self, *error: object) -> None:
        self._generator.close()
        self.processes.close()

    @property
    def now(self) -> float:
        """The seconds since the first request."""
        return time.monotonic() - self._start_time

    @property
    def leader(self) -> str | None:
        """The first server that considers itself the leader, or None."""
        for server in self.service.load.servers:
            if self.processes.watched(server) == "leader":
                return server
        return None

    def kill(self, victim: str) -> None:
        """Send SIGKILL to a server, or to the current leader for "leader". It restarts later."""
        server = self.leader if victim == "leader" else victim
        if server is not None and self.processes.runs(server):
            was_leader = server == self.leader
            self.processes.kill(server)
            self._record_kill(server, was_leader)

    def step(self) -> None:
        """Carry out the kills and restarts that are due, and fetch the clients' new events."""
        for server in self.service.load.servers:
            self._supervise(server)
        while self.planned_kills and self._is_due(self.planned_kills[0]):
            self.kill(self.planned_kills.pop(0).victim)
        if self.now >= self._last_fetch_time + FETCH_INTERVAL:
            self._last_fetch_time = self.now
            self._fetch_events()

    def result(self) -> LoadResult:
        """Return the result so far."""
        # The sort is stable, so a reply stays after its request even if their times are equal.
        events = sorted([*self.client_events, *self._fault_events], key=lambda event: event["time"])
        return LoadResult(
            service=self.service.name,
            history=History(events, independent=False),
            rate=self.rate,
            seconds=self.seconds,
            model=self.service.load.model,
        )

    def _is_due(self, kill: Kill) -> bool:
        if self.now < kill.time:
            return False
        # A kill of the leader waits until there is one.
        return kill.victim != "leader" or self.leader is not None

    def _supervise(self, server: str) -> None:
        """Notice that a server has died or is back, and restart it when its time has come."""
        if server in self._restarting_servers:
            if self.processes.listens(server):
                self._record_restart(server)
        elif server in self._down_since:
            if self.now >= self._down_since[server] + self.back:
                self.processes.start(server)
                self._restarting_servers.add(server)
        elif not self.processes.runs(server):
            self._record_kill(server, was_leader=False)  # it has crashed, or was killed by hand

    def _record_kill(self, server: str, was_leader: bool) -> None:
        self._down_since[server] = self.now
        self._restarting_servers.discard(server)
        event = self._fault_event("kill", server)
        if was_leader:
            event["role"] = "leader"
        self._fault_events.append(event)

    def _record_restart(self, server: str) -> None:
        del self._down_since[server]
        self._restarting_servers.discard(server)
        self._fault_events.append(self._fault_event("start", server))

    def _fault_event(self, action: str, server: str) -> Event:
        return {
            "process": "nemesis",
            "type": "info",
            "f": action,
            "value": server,
            "time": self.now,
        }

    def _fetch_events(self) -> None:
        try:
            reply = self._generator.call(
                GetEvents(since=len(self.client_events)), timeout=FETCH_TIMEOUT
            )
        except TimeoutError:
            return  # the computer is busy; the next fetch will get these events
        except NodeDown:
            output = self.processes.output(GENERATOR_ID)
            raise LabkitError(f"the load generator has exited:\n{output}") from None
        self.client_events += reply.events
        self.over = reply.over

    def _wait_for_leader(self) -> None:
        deadline = time.monotonic() + ELECTION_TIMEOUT
        while self.service.load.role and self.leader is None:
            if time.monotonic() > deadline:
                raise LabkitError(
                    f"{self.service.name} has no leader after {ELECTION_TIMEOUT:g} s, so it cannot "
                    "serve requests"
                )
            time.sleep(0.05)


def _default_kills(service: Service, seconds: float) -> list[Kill]:
    """Space the lab's kills evenly: half an interval before the first, a whole one after each."""
    victims = service.load.victims
    interval = seconds / (len(victims) + 0.5)
    return [Kill(victim, (index + 0.5) * interval) for index, victim in enumerate(victims)]


def _validated_kills(service: Service, kills: Sequence[tuple[str, float]]) -> list[Kill]:
    """Return the kills in order of time, or raise `LabkitError` if a victim cannot be killed."""
    allowed_victims = list(service.load.servers)
    if service.load.role:
        allowed_victims.append("leader")
    for victim, _ in kills:
        if victim not in allowed_victims:
            raise LabkitError(
                f"{victim!r} cannot be killed in {service.name}: choose one of "
                f"{', '.join(allowed_victims)}"
            )
    return sorted((Kill(*pair) for pair in kills), key=lambda kill: kill.time)
