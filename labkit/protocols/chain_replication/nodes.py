"""Chain replication, with a master that repairs the chain.

Robbert van Renesse and Fred Schneider, "Chain Replication for Supporting High Throughput and
Availability", OSDI 2004, section 3 (Figure 2: the chain; Figure 3: how a server in the middle is
removed). As there, servers are fail-stop: they crash, and the master notices. It does not tolerate
a crash of the master, lost messages (nothing is retransmitted), or the crash of all servers before
one has copied its data to another.

Two things differ. In the paper the tail replies to every client; here the head replies to updates,
once they are acknowledged, because a client waits for the server that it asked. And links need not
be FIFO: updates are numbered.
"""

from itertools import pairwise

from labkit import Message, Node, on
from labkit.protocols.sessions import (
    Answer,
    Append,
    Cas,
    Command,
    Get,
    Put,
    Refused,
    execute,
    execute_once,
)


class Update(Message):
    """Passed down the chain. The head numbers the updates from 1."""

    number: int
    client: str
    command: Command


class Ack(Message):
    """Passed up the chain: the tail has processed all updates up to this number."""

    number: int


class Alive(Message):
    """A server tells the master that it has not failed."""


class Predecessor(Message):
    """The master tells a server its predecessor in the chain; None if the server is the head."""

    server: str | None


class Received(Message):
    """The server answers with the number of the last update that it has received; None: it is new,
    and needs a copy.
    """

    number: int | None


class Successor(Message):
    """The master tells a server its successor (None if it is the tail), and the last update that
    that one has.
    """

    server: str | None
    number: int | None = None


class Copy(Message):
    """A server's whole state after `number` updates, sent to a new successor."""

    number: int
    store: dict[str, str | int | list[str | int | None] | None]
    sessions: dict[str, tuple[int, Answer]]


class Master(Node):
    """It detects failures, and tells servers and clients what the chain is.

    It is the first of all nodes.
    """

    PATIENCE = 0.15  # seconds without a sign of life, after which a server has failed
    # longer than a message takes: what a server is told of one chain arrives before news of the
    # next
    TICK = 0.05

    def start(self):
        self.chain = list(self.peers)
        self._heard = dict.fromkeys(self.peers, self.now)
        self.every(self.TICK, self.reconfigure)

    @on(Get, Put, Append, Cas)
    def who_serves(self, msg, sender):
        """Queries go to the tail, updates to the head."""
        return Refused(leader=self.chain[-1] if isinstance(msg, Get) else self.chain[0])

    @on(Alive)
    def alive(self, msg, sender):
        """Record a server's heartbeat."""
        self._heard[sender] = self.now

    def reconfigure(self):
        """Remove the servers that have failed, and add new ones at the end ("Extending a Chain").

        The last server is never removed: it has the only copy of the data.
        """
        alive = [server for server, time in self._heard.items() if self.now - time < self.PATIENCE]
        left = [server for server in self.chain if server in alive]
        chain = left + [server for server in alive if server not in left]
        if left and chain != self.chain:
            self.inform(self.chain, chain)
            self.chain = chain

    def inform(self, old, new):
        """Notify the servers whose neighbours differ between the `old` and the `new` chain.

        Of two live servers, the successor is told first, because its predecessor must learn which
        updates it lacks (Figure 3, message 1).
        """
        if new[0] != old[0]:
            self.send(new[0], Predecessor(server=None))
        if new[-1] != old[-1]:
            self.send(new[-1], Successor(server=None))
        links = set(pairwise(old))
        for before, after in pairwise(new):
            if (before, after) not in links:
                self.send(after, Predecessor(server=before))

    @on(Received)
    def received(self, msg, sender):
        """On message 2 of Figure 3, send message 3 to the predecessor."""
        place = self.chain.index(sender) if sender in self.chain else 0
        if place > 0:
            self.send(self.chain[place - 1], Successor(server=sender, number=msg.number))


class Server(Node):
    """A server of the chain.

    Its state is in memory only, so after a crash it rejoins as a new tail.
    """

    PING = 0.05  # seconds
    # of a server that starts again: after it, the master has removed it from the chain
    SILENCE = 0.3

    drawn = {"label": "role", "badge": "number"}

    def start(self):
        self.role = "new"  # or "head", "middle", "tail"; "head and tail" if it is alone
        self.predecessor = self.successor = None
        self.number = 0  # of the last update received
        self.store = {}
        self.sessions = {}
        # number: an update that was forwarded, and that the tail may not have processed
        self.sent = {}
        self._early = {}  # number: an update that has overtaken others
        self._waiting = {}  # number: a client of the head, and the reply that it will get
        self._silent = "started" in self.disk
        if self._silent:
            self.after(self.SILENCE, self.join)
            return
        self.disk["started"] = True
        chain = [None, *self.servers()[1:], None]
        place = chain.index(self.id)
        self.predecessor = chain[place - 1]
        self.successor = chain[place + 1]
        self.take_role()
        self.join()

    def servers(self):
        """All nodes, the master first."""
        return sorted([self.id, *self.peers], key=lambda id: (len(id), id))

    def join(self):
        """Start sending heartbeats to the master."""
        self._silent = False
        self.every(self.PING, self.ping)
        self.ping()

    def ping(self):
        """Send a heartbeat to the master."""
        self.send(self.servers()[0], Alive())

    def take_role(self):
        """Derive the role (head, middle or tail) from the neighbours."""
        ends = [
            name
            for name, other in (("head", self.predecessor), ("tail", self.successor))
            if other is None
        ]
        self.role = " and ".join(ends) or "middle"

    # --- requests

    @on(Get)
    def query(self, msg, sender):
        """The tail answers queries, alone."""
        if "tail" not in self.role:
            return Refused(leader=self.servers()[0])
        return execute(self.store, msg)

    @on(Put, Append, Cas)
    def update(self, msg, sender):
        """The head puts updates in order.

        The client gets its reply when the tail has processed the update.
        """
        if "head" not in self.role:
            return Refused(leader=self.servers()[0])
        later = self.later()
        self.number += 1
        self._waiting[self.number] = later, execute_once(self.store, self.sessions, sender, msg)
        self.forward(Update(number=self.number, client=sender, command=msg))
        return later

    @on(Update)
    def updated(self, msg, sender):
        """Updates are processed in the order of their numbers, as they would arrive over a FIFO
        link.
        """
        if sender == self.predecessor and msg.number > self.number:
            self._early[msg.number] = msg
        self.process()

    def process(self):
        """Apply and forward the received updates in sequence, up to the first gap."""
        while self.role != "new" and self.number + 1 in self._early:
            self.number += 1
            update = self._early.pop(self.number)
            execute_once(self.store, self.sessions, update.client, update.command)
            self.forward(update)

    def forward(self, update):
        """Pass `update` to the successor and keep it until it is acknowledged.

        The tail acknowledges it.
        """
        if self.successor is None:
            self.acknowledge(update.number)
        else:
            self.sent[update.number] = update
            self.send(self.successor, update)

    @on(Ack)
    def acknowledged(self, msg, sender):
        """Handle an acknowledgement from the successor."""
        self.acknowledge(msg.number)

    def acknowledge(self, number):
        """The tail has processed all updates up to `number`: discard them, and pass the
        acknowledgement back.
        """
        self.sent = {other: update for other, update in self.sent.items() if other > number}
        if self.predecessor is not None:
            self.send(self.predecessor, Ack(number=number))
        for done in [other for other in self._waiting if other <= number]:
            self.answer(*self._waiting.pop(done))

    # --- changes of the chain

    @on(Predecessor)
    def new_predecessor(self, msg, sender):
        """Without a predecessor, a server is the head.

        A new predecessor may have missed acknowledgements.
        """
        if self._silent:
            return None
        self.predecessor = msg.server
        if self.role != "new":
            self.take_role()
            self.acknowledge(min(self.sent, default=self.number + 1) - 1)
        return Received(number=None if self.role == "new" else self.number)

    @on(Successor)
    def new_successor(self, msg, sender):
        """Without a successor, a server is the tail, and what it has received is processed.

        A new successor first gets what it lacks (Figure 3, message 4).
        """
        if self._silent:
            return
        self.successor = msg.server
        if self.role == "new":
            return
        self.take_role()
        if self.successor is None:
            self.acknowledge(self.number)
        elif msg.number is None:
            self.copy()
        else:
            for number in sorted(self.sent):
                if number > msg.number:
                    self.send(self.successor, self.sent[number])

    def copy(self):
        """Transfer the whole state to a new successor."""
        self.send(
            self.successor, Copy(number=self.number, store=self.store, sessions=self.sessions)
        )

    @on(Copy)
    def take_copy(self, msg, sender):
        """A new server installs its predecessor's state, and takes its place in the chain."""
        if sender != self.predecessor or self.role != "new":
            return
        self.number = msg.number
        self.store = msg.store
        self.sessions = msg.sessions
        self.take_role()
        if self.successor is None:
            self.acknowledge(self.number)
        else:
            self.copy()
        self.process()
