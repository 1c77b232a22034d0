"""The given parts of the model of Kafka's replication, for the unit "Final project".

The model has one partition, and two brokers that must both have a record before it is acknowledged.
It leaves out that Kafka can remove a lagging follower from its set of in-sync replicas.
"""

import asyncio
import contextlib

from labkit import Message, Node, on

BROKERS = ("b1", "b2")
HEARTBEAT_INTERVAL = 0.1
SESSION_TIMEOUT = 0.25  # the controller suspects a broker that has missed two heartbeats
RETRY_TIMEOUT = 0.1  # twice the longest round trip on a healthy link


class Record(Message):
    epoch: int  # the epoch in which a leader appended it
    value: str


class Produce(Message):
    """A client's request to append a value."""

    value: str


class Stored(Message):
    """The acknowledgement of a Produce."""


class Heartbeat(Message):
    epoch: int


class Assignment(Message):
    epoch: int
    leader: str


class Controller(Node):
    """Appoints the leader of each epoch. It stands for a replicated service, and never crashes."""

    def start(self):
        self.epoch = 1
        self.leader = BROKERS[0]
        self._leader_heard_at = self.now

    @on(Heartbeat)
    def heartbeat(self, msg, sender):
        is_leader_silent = self.now - self._leader_heard_at > SESSION_TIMEOUT
        if sender != self.leader and is_leader_silent:
            self.epoch += 1
            self.leader = sender
        if sender == self.leader:
            self._leader_heard_at = self.now
        if msg.epoch < self.epoch:
            self.send(sender, Assignment(epoch=self.epoch, leader=self.leader))


class BaseBroker(Node):
    """A broker without replication. A subclass adds `truncate`, `fetch` and their handlers."""

    FETCH_PAUSE = 0.05  # between a reply and the follower's next request

    def start(self):
        self.log, self.watermark = self.disk.get("log", ([], 0))
        self.epoch, self.leader = self.disk.get("assignment", (1, BROKERS[0]))
        self._following = None
        self.take_role()
        self.every(HEARTBEAT_INTERVAL, self.send_heartbeat)

    def save(self):
        """Write the log and the high watermark to the disk, atomically."""
        self.disk["log"] = (self.log, self.watermark)

    def send_heartbeat(self):
        self.send("controller", Heartbeat(epoch=self.epoch))

    @on(Assignment)
    def assignment(self, msg, sender):
        if msg.epoch > self.epoch:
            self.epoch = msg.epoch
            self.leader = msg.leader
            self.disk["assignment"] = (self.epoch, self.leader)
            self.take_role()

    def take_role(self):
        """Abandon the work of the previous epoch, and begin to lead or to follow."""
        self._unacknowledged = {}  # a record's offset -> its client's pending reply
        if self._following is not None:
            self._following.cancel()
        if self.leader == self.id:
            self.role = "leader"
        else:
            self.role = "follower"
            self._following = asyncio.create_task(self.follow())

    # The leader

    def leads(self, epoch):
        """Whether this broker is in that epoch, and is its leader."""
        return self.role == "leader" and self.epoch == epoch

    @on(Produce)
    def produce(self, msg, sender):
        if self.role != "leader":
            return None
        later = self.later()
        self._unacknowledged[len(self.log)] = later
        self.log.append(Record(epoch=self.epoch, value=msg.value))
        self.save()
        return later

    def commit(self, count):
        """Raise the high watermark to `count`, and acknowledge the records below it."""
        if count > self.watermark:
            self.watermark = count
            self.save()
        for offset in list(self._unacknowledged):
            if offset < count:
                self.answer(self._unacknowledged.pop(offset), Stored())

    # The follower

    async def follow(self):
        await self.truncate()
        while True:
            await self.fetch()
            await self.sleep(self.FETCH_PAUSE)

    async def ask_leader(self, request):
        """Send a request to the leader until it replies, and return the reply."""
        while True:
            with contextlib.suppress(TimeoutError):
                return await self.call(self.leader, request, timeout=RETRY_TIMEOUT)


def kafka(broker):
    """Return the class of each node, for a given class of broker."""
    return dict.fromkeys(BROKERS, broker) | {"controller": Controller}
