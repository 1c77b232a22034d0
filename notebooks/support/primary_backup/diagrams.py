"""The space-time diagrams of the unit "Primary-backup replication".

The programs do only what the drawn runs need. They have no state transfer and no deduplication.
"""

from __future__ import annotations

from labkit import Cluster, Event, Message, Node, Trace, on
from labkit.view.figures import event_diagram, message_name, use_style

CLIENT_LATENCY = 0.01
BACKUP_LATENCY = 0.03
LANES = {"client": "client", "n1": "primary", "n2": "backup"}
# Heartbeats are so rare that none falls into the drawn part of the failover.
HEARTBEAT_INTERVAL = 0.4
SILENCE = 1.0  # after which the view service replaces the primary


class Request(Message):
    pass


class Reply(Message):
    pass


class Update(Message):
    view: int


class Ack(Message):
    pass


class Heartbeat(Message):
    pass


class GetView(Message):
    pass


class View(Message):
    number: int
    primary: str
    backup: str | None


FIRST_VIEW = View(number=1, primary="n1", backup="n2")


class Server(Node):
    """A replica that waits for its backup whenever it is the primary."""

    def start(self) -> None:
        self.view = FIRST_VIEW

    @on(Request)
    async def request(self, msg: Request, sender: str) -> Reply:
        if self.view.backup:
            await self.call(self.view.backup, Update(view=self.view.number), timeout=None)
        return Reply()

    @on(Update)
    def update(self, msg: Update, sender: str) -> Ack | None:
        if msg.view == self.view.number:
            return Ack()
        self.note("refuses the old view")
        return None


class AsyncServer(Server):
    @on(Request)
    async def request(self, msg: Request, sender: str) -> Reply:
        self.send("n2", Update(view=self.view.number))
        return Reply()

    @on(Ack)
    def acknowledged(self, msg: Ack, sender: str) -> None:
        pass


class MonitoredServer(Server):
    def start(self) -> None:
        super().start()
        self.every(HEARTBEAT_INTERVAL, self.send, "views", Heartbeat())

    @on(View)
    def new_view(self, msg: View, sender: str) -> None:
        self.view = msg
        self.note("becomes the primary")


class ViewService(Node):
    def start(self) -> None:
        self.view = FIRST_VIEW
        self.silence = self.after(SILENCE, self.promote_backup)

    @on(Heartbeat)
    def heartbeat(self, msg: Heartbeat, sender: str) -> None:
        if sender == FIRST_VIEW.primary:
            self.silence.reset(SILENCE)

    def promote_backup(self) -> None:
        self.note("suspects n1")
        self.view = View(number=2, primary="n2", backup=None)
        self.send("n2", self.view)

    @on(GetView)
    def get_view(self, msg: GetView, sender: str) -> View:
        return self.view


class Client(Node):
    TIMEOUT = 0.1

    async def write(self) -> None:
        try:
            await self.call(FIRST_VIEW.primary, Request(), timeout=self.TIMEOUT)
        except TimeoutError:
            self.note("times out")
            view = await self.call("views", GetView(), timeout=None)
            await self.call(view.primary, Request(), timeout=None)


class EarlyClient(Client):
    def start(self) -> None:
        self.after(0.01, self.write)


class LateClient(Client):
    TIMEOUT = 0.035

    def start(self) -> None:
        self.after(SILENCE + 0.02, self.write)


def run_write(server: type[Server]) -> Trace:
    """Return a run of one write, in which nothing fails."""
    nodes: dict[str, type[Node]] = {"client": EarlyClient, "n1": server, "n2": server}
    cluster = Cluster(nodes=nodes, seed=1, latency=CLIENT_LATENCY)
    cluster.link("n1", "n2", latency=BACKUP_LATENCY)
    cluster.run(0.1)
    return cluster.trace


def run_failover() -> Trace:
    """Return a run in which the view service replaces a primary that is still running."""
    servers = {"n1": MonitoredServer, "n2": MonitoredServer}
    nodes = {"client": LateClient, **servers, "views": ViewService}
    cluster = Cluster(nodes=nodes, seed=1, latency=CLIENT_LATENCY)
    for node in ("views", "client", "n1"):
        cluster.link(node, "n2", latency=2 * CLIENT_LATENCY)
    cluster.link("n1", "views", cut=True)
    cluster.run(SILENCE + 0.12)
    return cluster.trace


def first_send(trace: Trace, kind: type[Message]) -> Event:
    return next(send for send in trace.select("send") if isinstance(send.data, kind))


def _first_arrival_time(trace: Trace, kind: type[Message]) -> float:
    arrivals = trace.select("deliver")
    return next(event.time for event in arrivals if isinstance(trace.message(event), kind))


def _name_with_view(send: Event) -> str:
    match send.data:
        case Update(view=number):
            return f"Update (view {number})"
        case View(number=number):
            return f"View {number}"
    return message_name(send)


def asynchronous_write() -> None:
    """Draw a write that the primary confirms before the backup has it."""
    use_style()
    trace = run_write(AsyncServer)
    confirmed = _first_arrival_time(trace, Reply)
    replicated = _first_arrival_time(trace, Update)
    at_risk = ("client", confirmed, replicated, "confirmed, but on one server only")
    event_diagram(trace, name=message_name, lanes=LANES, spans=[at_risk], height=2.7)


def synchronous_write() -> None:
    """Draw a write that the primary confirms after the backup has acknowledged it."""
    use_style()
    trace = run_write(Server)
    forwarded = first_send(trace, Update).time
    acknowledged = _first_arrival_time(trace, Ack)
    waiting = ("n1", forwarded, acknowledged, "waits for the backup")
    event_diagram(trace, name=message_name, lanes=LANES, spans=[waiting], height=2.7)


def failover() -> None:
    """Draw how a backup that has taken over stops the old primary."""
    use_style()
    trace = run_failover()
    notes = [(note.node, note.time, note.data) for note in trace.select("note")]
    event_diagram(
        trace,
        name=_name_with_view,
        lanes={"views": "view service", "client": "client", "n1": "n1", "n2": "n2"},
        notes=notes,
        since=first_send(trace, View).time - 0.008,
        height=3.8,
    )
