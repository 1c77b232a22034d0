"""What a run's view service said: the views, in their order, and which of them were acknowledged."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field

from labkit import Event, Trace
from labkit.check import events

SERVICE = "views"
RECENT = 200  # events


@dataclass
class ToldView:
    """A view, from the moment when somebody was told of it. boots: of each server, as the view service knew then."""

    number: int
    primary: str | None
    backup: str | None
    event: Event
    boots: dict[str, int]
    acknowledged: float | None = None  # when the primary had said that its backup has all the data

    @property
    def members(self) -> tuple[str, ...]:
        return tuple(server for server in (self.primary, self.backup) if server is not None)

    def __str__(self) -> str:
        return f"view {self.number} ({' and '.join(self.members) or 'nobody'})"


@dataclass
class ViewLog:
    """The views of a run up to some moment."""

    views: list[ToldView] = field(default_factory=list)
    boots: dict[str, int] = field(default_factory=dict)  # server: the latest boot that it has pinged from
    heard: dict[str, float] = field(default_factory=dict)  # server: when its last ping arrived
    spoke: float = 0.0  # when the view service last told anybody of a view: the next one was decided after that,
    known: dict[str, int] = field(default_factory=dict)  # and the boots that it knew then

    @property
    def last(self) -> ToldView | None:
        return self.views[-1] if self.views else None

    def restarted(self, server: str | None, view: ToldView) -> bool:
        """Whether a server has pinged from a later boot than when the view began."""
        return server is not None and self.boots.get(server, 0) > view.boots.get(server, 0)

    def follow(self, trace: Trace) -> Iterator[tuple[Event, ToldView]]:
        """Read a run. Yields each view that the view service told somebody of, as often as it did."""
        for event in events(trace, "send", "deliver"):
            message = event.data
            if event.kind == "deliver" and event.node == SERVICE and message.get("$") == "Ping":
                self._pinged(str(event.peer), message, event.time)
            elif event.kind == "send" and event.node == SERVICE and message.get("$") == "View":
                if message["number"]:
                    told = ToldView(message["number"], message["primary"], message["backup"], event, dict(self.boots))
                    yield event, told
                    if self.last is None or told.number > self.last.number:
                        self.views.append(told)
                self.spoke, self.known = event.time, dict(self.boots)

    def _pinged(self, server: str, ping: dict[str, int], time: float) -> None:
        if ping["boot"] < self.boots.get(server, 0):
            return
        self.boots[server], self.heard[server] = ping["boot"], time
        if self.last is not None and (server, ping["view"]) == (self.last.primary, self.last.number):
            self.last.acknowledged = self.last.acknowledged or time


def view_log(trace: Trace) -> ViewLog:
    """All views of a run."""
    log = ViewLog()
    for _ in log.follow(trace):
        pass
    return log


def present_view(trace: Trace) -> ToldView | None:
    """The view that a run is in, from its last events: the view service repeats it many times a second, and so does the
    primary, once it has acknowledged it."""
    told = next(_lately(trace, SERVICE, "View"), None)
    if told is None or not told.data.number:
        return None
    view, arrived = told.data, trace.now - 0.03
    pings = _lately(trace, view.primary, "Ping")
    acknowledged = next((ping.time for ping in pings if ping.time < arrived and ping.data.view == view.number), None)
    return ToldView(view.number, view.primary, view.backup, told, {}, acknowledged)


def _lately(trace: Trace, node: str, name: str) -> Iterator[Event]:
    """The messages of this name that a node has sent recently, the latest first."""
    oldest = len(trace) - RECENT
    for event in trace.backwards("send", node=node):
        if event.seq < oldest:
            return
        if type(event.data).__name__ == name:
            yield event
