"""Runs a load test: starts the service and the load generator, and kills and restarts servers."""

from __future__ import annotations

import time
from collections.abc import Sequence
from typing import Any

from labkit.authoring.load import Event, GetEvents, StartLoad
from labkit.check.history import History
from labkit.course.load_testing.result import LoadResult
from labkit.course.load_testing.service import LOAD, Service
from labkit.errors import LabkitError, NodeDown

# by default: how long, requests a second, and until a dead server is back
SECONDS = 20.0
RATE = 20.0
BACK = 3.0
LOOKS = 0.2  # seconds between two fetches of the clients' history


class LoadTest:
    """A context manager that runs a service under load.

    Call `step` repeatedly until `over` is true.

    seconds, rate, back, planned_kills: as in `load_test`, which calls the last one `kill`. fsync:
    whether servers wait for each write to reach the disk; surviving `kill -9` does not need that,
    and all of them share one disk here.
    """

    def __init__(
        self,
        service: Service,
        *,
        seconds: float = SECONDS,
        rate: float = RATE,
        planned_kills: Sequence[tuple[str, float]] | None = None,
        back: float = BACK,
        fsync: bool = False,
    ):
        if not (0 < rate <= 10_000 and 0 < seconds <= 3600 and back >= 0):
            raise LabkitError(
                "a load test can run for at most 3600 seconds, at up to 10000 requests per second"
            )
        self.service = service
        self.seconds = seconds
        self.rate = rate
        self.back = back
        self.fsync = fsync
        victims = service.load.victims
        step = seconds / (len(victims) + 0.5)
        planned = (
            [(who, (place + 0.5) * step) for place, who in enumerate(victims)]
            if planned_kills is None
            else planned_kills
        )
        for who, _ in planned:
            if who not in service.load.servers and not (who == "leader" and service.load.role):
                able = [*service.load.servers, *(["leader"] if service.load.role else [])]
                raise LabkitError(
                    f"{who!r} cannot be killed in {service.name}: choose one of {', '.join(able)}"
                )
        self.planned_kills = sorted(planned, key=lambda strike: strike[1])
        self.asked: list[Event] = []  # the history of the clients
        self.struck: list[Event] = []  # and what was done to the servers
        self.over = False
        self._dead: dict[str, float] = {}  # server: when it died
        self._starting: set[str] = set()
        self._looked = 0.0

    def __enter__(self) -> LoadTest:
        self.processes = self.service.processes(self.fsync)
        self.processes.__enter__()
        try:
            self._load = self.processes.connect(LOAD)
            self._wait_for_leader()
            self._load.send(StartLoad(self.rate, self.seconds))
            self._zero = time.monotonic()
        except BaseException:
            self.processes.close()
            raise
        return self

    def __exit__(self, *error: object) -> None:
        self._load.close()
        self.processes.close()

    @property
    def now(self) -> float:
        """Seconds since the first request."""
        return time.monotonic() - self._zero

    @property
    def leader(self) -> str | None:
        """The first server that considers itself the leader, or None."""
        return next(
            (id for id in self.service.load.servers if self.processes.watched(id) == "leader"), None
        )

    def kill(self, who: str) -> None:
        """Kill -9 a server, or the leader if there is one. It is started again later."""
        server = self.leader if who == "leader" else who
        if server is not None and self.processes.runs(server):
            leads = server == self.leader
            self.processes.kill(server)
            self._note("kill", server, leads)

    def step(self) -> None:
        """Carry out the kills and restarts that are due, and fetch the clients' new events."""
        for id in self.service.load.servers:
            if id not in self._dead and not self.processes.runs(id):
                self._note("kill", id, False)  # somebody else did that
            elif (
                id in self._dead
                and self.now >= self._dead[id] + self.back
                and id not in self._starting
            ):
                self.processes.start(id)
                self._starting.add(id)
            elif id in self._starting and self.processes.listens(id):
                self._note("start", id, False)
        while (
            self.planned_kills
            and self.now >= self.planned_kills[0][1]
            and (self.planned_kills[0][0] != "leader" or self.leader)
        ):
            self.kill(self.planned_kills.pop(0)[0])
        if self.now >= self._looked + LOOKS:
            self._looked = self.now
            self._look()

    def result(self) -> LoadResult:
        """The result so far."""
        # those of one time stay in order
        events = sorted([*self.asked, *self.struck], key=lambda event: event["time"])
        return LoadResult(
            self.service.name,
            History(events, independent=False),
            self.rate,
            self.seconds,
            self.service.load.model,
        )

    def _note(self, f: str, id: str, leads: bool) -> None:
        if f == "kill":
            self._dead[id] = self.now
        else:
            del self._dead[id]
        self._starting.discard(id)
        event: dict[str, Any] = {
            "process": "nemesis",
            "type": "info",
            "f": f,
            "value": id,
            "time": self.now,
        }
        self.struck.append(event | ({"role": "leader"} if leads else {}))

    def _look(self) -> None:
        try:
            seen = self._load.call(GetEvents(len(self.asked)), timeout=2.0)
        except TimeoutError:
            return  # a busy computer; the next look gets it
        except NodeDown:
            raise LabkitError(
                f"the load generator has exited:\n{self.processes.said(LOAD)}"
            ) from None
        self.asked += seen.events
        self.over = seen.over

    def _wait_for_leader(self) -> None:
        end = time.monotonic() + 30.0
        while self.service.load.role and self.leader is None:
            if time.monotonic() > end:
                raise LabkitError(
                    f"{self.service.name} has no leader after 30 s, so it cannot serve requests"
                )
            time.sleep(0.05)
