"""One store in five designs.

Each key holds a list: `Append` adds an item to it, and `Get` returns it.
"""

from labkit import Message, Node, on
from labkit.protocols.abd import Register, Update
from labkit.protocols.crdt import ORSet
from labkit.protocols.raft import InstallSnapshot, Raft, Snapshot
from labkit.protocols.sessions import Append, Done, Get, Refused, Value

from .choice import Choice

HEARTBEATS = 3  # per timeout
FUTURE = 10**7  # a term, an epoch or a version that no honest server reaches


class Server(Node):
    """A replica. `choice` and `group`, the servers of its shard, are set on a subclass for each
    run.
    """

    choice: Choice
    group: tuple[str, ...]

    @property
    def peers(self):
        return tuple(server for server in self.group if server != self.id)

    def broadcast(self, msg):
        for peer in self.peers:
            self.send(peer, msg)

    def items(self, key: str) -> list[str]:
        """The items under this key that this server has, whether or not it may show them yet."""
        raise NotImplementedError

    @classmethod
    def forgery(cls, key: str, item: str) -> Message:
        """A replication message that makes its receiver store an item that no client has written."""
        raise NotImplementedError


class Ship(Message):
    """From the primary: the (key, item) entries of its log from position `start` on.

    It is also the heartbeat.
    """

    epoch: int
    start: int
    entries: list[tuple[str, str]]


class Shipped(Message):
    """From a backup: how much of the log it has."""

    epoch: int
    length: int


class PrimaryBackup(Server):
    """Log shipping, with failover by timeout alone.

    The primary of epoch e is replica e modulo their number.

    The next replica in line takes over after one timeout of silence, the one after it after two,
    and so on. Nobody votes, so two servers are enough, and a partition can leave a primary on each
    side. The higher epoch then wins, and the other side discards its log.
    """

    def start(self):
        self.epoch = 0
        self.role = "backup"
        self.writes = 0
        self._log = []
        self._lists = {}
        self._waiting = []
        self._failover = self.after(self.rank() * self.choice.timeout, self.take_over)
        self.every(self.choice.timeout / HEARTBEATS, self.heartbeat)

    def rank(self):
        return (self.group.index(self.id) - self.epoch) % len(self.group)

    def items(self, key):
        return list(self._lists.get(key, ()))

    @classmethod
    def forgery(cls, key, item):
        return Ship(epoch=FUTURE, start=0, entries=[(key, item)])

    def take_over(self):
        self.epoch = self.epoch + self.rank()
        self.role = "primary"
        self._has = dict.fromkeys(self.peers, 0)
        self._busy = set()
        self.heartbeat()

    def extend(self, entries):
        for key, item in entries:
            self._log.append((key, item))
            self._lists.setdefault(key, []).append(item)
        self.writes = len(self._log)

    @on(Get, Append)
    def request(self, msg, sender):
        if isinstance(msg, Get) and (self.role == "primary" or self.choice.local_reads):
            return Value(value=self.items(msg.key))
        if self.role != "primary":
            return Refused(leader=self.group[self.epoch % len(self.group)])
        if msg.value not in self.items(msg.key):  # else it is a retry
            self.extend([(msg.key, msg.value)])
        self._waiting.append((len(self._log), later := self.later()))
        self.replicate()
        return later

    def heartbeat(self):
        for peer in self.peers if self.role == "primary" else ():
            self.ship(peer)

    def ship(self, peer):
        self._busy.add(peer)
        self.send(
            peer,
            Ship(epoch=self.epoch, start=self._has[peer], entries=self._log[self._has[peer] :]),
        )

    def replicate(self):
        """Send each idle backup what it lacks, and acknowledge the writes that a write quorum has."""
        for peer in self.peers:
            if peer not in self._busy and self._has[peer] < len(self._log):
                self.ship(peer)
        safe = sorted([len(self._log), *self._has.values()])[-self.choice.write_quorum]
        while self._waiting and self._waiting[0][0] <= safe:
            self.answer(self._waiting.pop(0)[1], Done())

    @on(Ship)
    def follow(self, msg, sender):
        if msg.epoch < self.epoch:
            return None
        if msg.epoch > self.epoch:
            self.epoch = msg.epoch
            self.role = "backup"
            self._log = []
            self._lists = {}
            self._waiting = []
        self.extend(msg.entries[len(self._log) - msg.start :])
        self._failover.reset(self.rank() * self.choice.timeout)
        return Shipped(epoch=self.epoch, length=len(self._log))

    @on(Shipped)
    def shipped(self, msg, sender):
        if self.role == "primary" and msg.epoch == self.epoch:
            self._has[sender] = msg.length
            self._busy.discard(sender)
            self.replicate()


class RaftServer(Raft, Server):
    """The reference Raft, in which the first replica stands for election at once."""

    def start(self):
        timeout = self.choice.timeout
        self.ELECTION_TIMEOUT = (timeout, 2 * timeout)
        self.HEARTBEAT = timeout / HEARTBEATS
        super().start()
        if self.id == self.group[0]:
            self.stand(permitted=True)

    def items(self, key):
        commands = (entry.command for entry in self.log[self.place(self.last_applied + 1) :])
        return self.store.get(key, []) + [
            one.value for one in commands if isinstance(one, Append) and one.key == key
        ]

    @classmethod
    def forgery(cls, key, item):
        snapshot = Snapshot(last_index=FUTURE, last_term=FUTURE, store={key: [item]})
        return InstallSnapshot(term=FUTURE, leader=cls.group[0], snapshot=snapshot, number=1)

    def command(self, msg, sender):
        if isinstance(msg, Get) and self.choice.local_reads:
            return Value(value=self.store.get(msg.key))
        return super().command(msg, sender)


class QuorumServer(Register, Server):
    """The reference ABD register with quorums of any size.

    A register cannot append, so the server that a client contacts reads the list from a read
    quorum, and writes the longer list to a write quorum.
    """

    RESEND = 0  # the clients retry

    def items(self, key):
        return (self.stored(key)[1] or "").split()

    @classmethod
    def forgery(cls, key, item):
        return Update(operation=0, key=key, tag=(FUTURE, ""), value=item)

    @on(Get, Append)
    def request(self, msg, sender):
        return (
            self.query(msg.key, "read", None)
            if isinstance(msg, Get)
            else self.query(msg.key, "write", msg.value)
        )

    def go_on(self, number):
        writing = self.pending[number]["phase"] == "update"
        self._quorum = self.choice.write_quorum if writing else self.choice.read_quorum
        super().go_on(number)

    def majority(self):
        return self._quorum

    def update(self, number, tag, value):
        operation = self.pending[number]
        if operation["kind"] == "write":
            value = " ".join(dict.fromkeys([*(self.latest(operation)[1] or "").split(), value]))
        super().update(number, tag, value)

    def complete(self, number):
        operation = self.pending.pop(number)
        reply = (
            Value(value=(operation["value"] or "").split())
            if operation["kind"] == "read"
            else Done()
        )
        self.answer(self._waiting.pop(number), reply)


class Merge(Message):
    """Sets, or parts of them, for the receiver to merge into its own, by key."""

    sets: dict[str, ORSet]


class CrdtServer(Server):
    """An observed-remove set for each key.

    A replica acknowledges a write at once, and sends the others what is new. Every second it also
    sends its whole state, which repairs what a partition has dropped.
    """

    ANTI_ENTROPY = 1.0  # seconds

    def start(self):
        self._sets = {}
        self.writes = 0
        self.every(self.ANTI_ENTROPY, self.anti_entropy)

    def anti_entropy(self):
        self.broadcast(Merge(sets=self._sets))

    def items(self, key):
        return self._sets.get(key, ORSet()).value()

    @classmethod
    def forgery(cls, key, item):
        return Merge(sets={key: ORSet().add("attacker", item)})

    @on(Get)
    def read(self, msg, sender):
        return Value(value=self.items(msg.key))

    @on(Append)
    def add(self, msg, sender):
        before = self._sets.get(msg.key, ORSet())
        new = {
            tag: item
            for tag, item in before.add(self.id, msg.value).added.items()
            if tag not in before.added
        }
        delta = Merge(sets={msg.key: ORSet(added=new)})
        self.merge(delta, self.id)
        self.broadcast(delta)
        return Done()

    @on(Merge)
    def merge(self, msg, sender):
        for key, theirs in msg.sets.items():
            ours = self._sets.get(key, ORSet())
            self._sets[key] = ours.merge(theirs)
            self.writes += len(self._sets[key].added) - len(ours.added)


DESIGNS: dict[str, type[Server]] = {
    "primary-backup": PrimaryBackup,
    "raft": RaftServer,
    "quorums": QuorumServer,
    "sharded-raft": RaftServer,
    "crdt": CrdtServer,
}
