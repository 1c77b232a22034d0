"""One store in five designs.

Each key holds a list: `Append` adds an item to it, and `Get` returns it.
"""

from labkit import Message, Node, on
from labkit.protocols.abd import Register, Update
from labkit.protocols.crdt import ORSet
from labkit.protocols.raft import InstallSnapshot, Raft, Snapshot
from labkit.protocols.sessions import Append, Done, Get, Refused, Value

from .choice import Choice

HEARTBEATS_PER_TIMEOUT = 3
FUTURE = 10**7  # a term, an epoch or a version that no honest server reaches


class Server(Node):
    """A replica of any design.

    For each run, a subclass sets `choice`, and `group` to the servers of the replica's shard.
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
        """Return this server's items under a key, including those that it may not show yet."""
        raise NotImplementedError

    @classmethod
    def forgery(cls, key: str, item: str) -> Message:
        """Make a replication message that plants an item which no client has written."""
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

    The primary of epoch e is replica number e modulo the number of replicas.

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
        self._waiting = []  # for each unacknowledged write: (length of the log, deferred reply)
        self._failover = self.after(self.rank() * self.choice.timeout, self.take_over)
        self.every(self.choice.timeout / HEARTBEATS_PER_TIMEOUT, self.heartbeat)

    def rank(self):
        """Return this replica's place in line after the current primary."""
        return (self.group.index(self.id) - self.epoch) % len(self.group)

    def items(self, key):
        return list(self._lists.get(key, ()))

    @classmethod
    def forgery(cls, key, item):
        return Ship(epoch=FUTURE, start=0, entries=[(key, item)])

    def take_over(self):
        self.epoch = self.epoch + self.rank()
        self.role = "primary"
        self._backup_lengths = dict.fromkeys(self.peers, 0)  # the length of each backup's log
        self._busy_backups = set()  # the backups that have yet to acknowledge a Ship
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
        is_retry = msg.value in self.items(msg.key)
        if not is_retry:
            self.extend([(msg.key, msg.value)])
        later = self.later()
        self._waiting.append((len(self._log), later))
        self.replicate()
        return later

    def heartbeat(self):
        if self.role == "primary":
            for peer in self.peers:
                self.ship(peer)

    def ship(self, peer):
        self._busy_backups.add(peer)
        start = self._backup_lengths[peer]
        self.send(peer, Ship(epoch=self.epoch, start=start, entries=self._log[start:]))

    def replicate(self):
        """Send each idle backup what it lacks, and acknowledge what a write quorum has."""
        for peer in self.peers:
            if peer not in self._busy_backups and self._backup_lengths[peer] < len(self._log):
                self.ship(peer)

        lengths = sorted([len(self._log), *self._backup_lengths.values()], reverse=True)
        replicated_length = lengths[self.choice.write_quorum - 1]
        while self._waiting:
            needed_length, later = self._waiting[0]
            if needed_length > replicated_length:
                break
            self._waiting.pop(0)
            self.answer(later, Done())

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
        already_stored = len(self._log) - msg.start
        self.extend(msg.entries[already_stored:])
        self._failover.reset(self.rank() * self.choice.timeout)
        return Shipped(epoch=self.epoch, length=len(self._log))

    @on(Shipped)
    def shipped(self, msg, sender):
        if self.role == "primary" and msg.epoch == self.epoch:
            self._backup_lengths[sender] = msg.length
            self._busy_backups.discard(sender)
            self.replicate()


class RaftServer(Raft, Server):
    """The reference Raft, in which the first replica stands for election at once."""

    def start(self):
        timeout = self.choice.timeout
        self.ELECTION_TIMEOUT = (timeout, 2 * timeout)
        self.HEARTBEAT = timeout / HEARTBEATS_PER_TIMEOUT
        super().start()
        if self.id == self.group[0]:
            self.stand(permitted=True)

    def items(self, key):
        items = list(self.store.get(key, []))
        for entry in self.log[self.place(self.last_applied + 1) :]:  # not applied yet
            if isinstance(entry.command, Append) and entry.command.key == key:
                items.append(entry.command.value)
        return items

    @classmethod
    def forgery(cls, key, item):
        snapshot = Snapshot(last_index=FUTURE, last_term=FUTURE, store={key: [item]})
        return InstallSnapshot(term=FUTURE, leader=cls.group[0], snapshot=snapshot, number=1)

    def command(self, msg, sender):
        if isinstance(msg, Get) and self.choice.local_reads:
            return Value(value=self.store.get(msg.key))
        return super().command(msg, sender)


def _split(value: str | None) -> list[str]:
    """Decode a list from a register, which holds the items separated by spaces."""
    return (value or "").split()


class QuorumServer(Register, Server):
    """The reference ABD register with quorums of any size.

    A register cannot append, so the server that a client contacts reads the list from a read
    quorum, and writes the longer list to a write quorum.
    """

    RESEND = 0  # the clients retry

    def items(self, key):
        _, value = self.stored(key)
        return _split(value)

    @classmethod
    def forgery(cls, key, item):
        return Update(operation=0, key=key, tag=(FUTURE, ""), value=item)

    @on(Get, Append)
    def request(self, msg, sender):
        if isinstance(msg, Get):
            return self.query(msg.key, "read", None)
        return self.query(msg.key, "write", msg.value)

    def advance(self, number):
        writing = self.pending[number]["phase"] == "update"
        self._quorum = self.choice.write_quorum if writing else self.choice.read_quorum
        super().advance(number)

    def majority(self):
        return self._quorum

    def update(self, number, tag, value):
        operation = self.pending[number]
        if operation["kind"] == "write":
            _, latest = self.latest(operation)
            items = _split(latest)
            if value not in items:  # a retry must not append it twice
                items.append(value)
            value = " ".join(items)
        super().update(number, tag, value)

    def complete(self, number):
        operation = self.pending.pop(number)
        is_read = operation["kind"] == "read"
        reply = Value(value=_split(operation["value"])) if is_read else Done()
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
        after = before.add(self.id, msg.value)
        new_items = {tag: item for tag, item in after.added.items() if tag not in before.added}
        delta = Merge(sets={msg.key: ORSet(added=new_items)})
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
