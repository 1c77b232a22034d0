"""The diagrams of the unit "Transactions and isolation": Ann's transfer and Bob's sum."""

from __future__ import annotations

from labkit import Cluster, Message, Node, on
from labkit.view.figures import event_diagram, message_name, use_style

from .transactions import Begin, Commit, ReadRow, Row, Snapshot

LATENCY = 0.01
MARGIN = LATENCY / 2
POLL_INTERVAL = LATENCY / 4
SAVINGS = {"holiday": 10, "bicycle": 10}
LANES = {"ann": "Ann", "database": "database", "bob": "Bob"}


class Get(Message):
    """Reads a row, under a shared lock."""

    row: str


class Add(Message):
    """Adds an amount to a row, under an exclusive lock."""

    row: str
    amount: int


class Release(Message):
    """Ends a transaction, and releases its locks."""


class Ok(Message):
    """The reply to a request that has no result."""


class LockingDatabase(Node):
    """Strict two-phase locking. Each client runs one transaction."""

    def start(self):
        self.rows = dict(SAVINGS)
        self.locks = []  # of (row, holder, is exclusive)

    async def acquire(self, row, client, *, exclusive):
        while any(
            locked_row == row and holder != client and (exclusive or is_exclusive)
            for locked_row, holder, is_exclusive in self.locks
        ):
            await self.sleep(POLL_INTERVAL)
        self.locks.append((row, client, exclusive))

    @on(Get)
    async def get(self, msg, sender):
        await self.acquire(msg.row, sender, exclusive=False)
        return Row(str(self.rows[msg.row]))

    @on(Add)
    async def add(self, msg, sender):
        await self.acquire(msg.row, sender, exclusive=True)
        self.rows[msg.row] += msg.amount
        return Ok()

    @on(Release)
    def release(self, msg, sender):
        self.locks = [lock for lock in self.locks if lock[1] != sender]
        return Ok()


class VersionedDatabase(Node):
    """Keeps every snapshot. It validates nothing, because the diagram has only one writer."""

    def start(self):
        self.snapshots = [{row: str(euros) for row, euros in SAVINGS.items()}]

    @on(Begin)
    def begin(self, msg, sender):
        return Snapshot(len(self.snapshots) - 1)

    @on(ReadRow)
    def read_row(self, msg, sender):
        return Row(self.snapshots[msg.snapshot][msg.row])

    @on(Commit)
    def commit(self, msg, sender):
        self.snapshots.append(self.snapshots[-1] | msg.writes)
        return Ok()


def _client(delay: float, *requests: Message) -> type[Node]:
    """Return a client that waits, and then makes these requests one after another."""

    class Client(Node):
        async def start(self):
            await self.sleep(delay)
            for request in requests:
                await self.call("database", request, timeout=None)

    return Client


def _name(event) -> str:
    match event.data:
        case Get(row=row) | ReadRow(row=row):
            return f"read {row}"
        case Add(row=row, amount=amount):
            return f"{row} {amount:+}"
        case Row(value=value):
            return value
        case Snapshot(number=number):
            return f"snapshot {number}"
        case Release() | Commit():
            return "commit"
    return message_name(event).lower()


def _run(**nodes: type[Node]):
    cluster = Cluster(nodes=nodes, latency=LATENCY)
    cluster.run(20 * LATENCY)
    return cluster.trace


def two_phase_locking() -> None:
    """Draw a read that waits for a writer's lock."""
    trace = _run(
        database=LockingDatabase,
        ann=_client(0.0, Add("holiday", -1), Add("bicycle", 1), Release()),
        bob=_client(LATENCY / 2, Get("holiday"), Get("bicycle"), Release()),
    )
    first_write, _, commit = (
        event for event in trace.select("deliver", node="database") if event.peer == "ann"
    )
    first_read = next(trace.select("send", node="bob"))
    first_value, _, last_reply = trace.select("deliver", node="bob")
    use_style()
    event_diagram(
        trace,
        name=_name,
        lanes=LANES,
        spans=[("bob", first_read.time, first_value.time, "waits for the lock")],
        phases={"Ann has locked the holiday": (first_write.time, commit.time)},
        since=-MARGIN,
        until=last_reply.time + MARGIN,
        height=4.2,
    )


def snapshot_isolation() -> None:
    """Draw a commit between two reads of one snapshot."""
    transfer = Commit(snapshot=0, writes={"holiday": "9", "bicycle": "11"})
    trace = _run(
        database=VersionedDatabase,
        ann=_client(LATENCY, Begin(), transfer),
        bob=_client(0.0, Begin(), ReadRow(0, "holiday"), ReadRow(0, "bicycle")),
    )
    *_, commit = trace.select("send", node="ann")
    *_, last_value = trace.select("deliver", node="bob")
    use_style()
    event_diagram(
        trace,
        name=_name,
        lanes=LANES,
        notes=[
            ("ann", commit.time, "writes holiday = 9, bicycle = 11"),
            ("bob", last_value.time, "counts 20"),
        ],
        since=-MARGIN,
        until=last_value.time + MARGIN,
        height=4.2,
    )
