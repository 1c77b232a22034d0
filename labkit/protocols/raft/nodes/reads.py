"""Raft: reads that bypass the log, on top of `membership`.

Diego Ongaro, "Consensus: Bridging Theory and Practice", PhD thesis, Stanford 2014, section 6.4;
section 8 of the paper. A leader answers reads from its own store, once a majority has confirmed
that it still leads. One confirmation serves all waiting reads. `RaftWithLeases` needs no
confirmation, but has to trust the clocks.
"""

from typing import Any, NamedTuple

from labkit.protocols.raft.nodes import membership
from labkit.protocols.sessions import Get, Refused, execute


class Read(NamedTuple):
    """A pending read.

    Attributes:
        last_sent: The number of the leader's last message before the read arrived. Only answers to
            later messages confirm its leadership.
        read_index: The entry that must be applied before the read is answered.
        query: The client's request.
        later: The deferred reply.
    """

    last_sent: int
    read_index: int
    query: Get
    later: Any


class Raft(membership.RaftWithMembership):
    """A server whose leader answers reads without an entry in the log."""

    def start(self):
        self._reads = []
        super().start()

    def become_leader(self):
        """Note the term's first entry, whose commit reveals what is committed (6.4, step 1)."""
        self._own_index = self.last_log_index() + 1
        self._last_answered = {}  # follower -> the number of the latest message it has answered
        super().become_leader()

    def become_follower(self):
        """A read changes nothing, so it can safely be refused."""
        reads = self._reads
        self._reads = []
        for read in reads:
            self.answer(read.later, Refused())
        super().become_follower()

    def command(self, msg, sender):
        if isinstance(msg, Get) and self.role == "leader":
            return self.read(msg)
        return super().command(msg, sender)

    def read(self, query):
        """Steps 2 and 3 for `query`: record the readIndex, and exchange heartbeats with a majority.

        Reads that arrive meanwhile wait for the next round.
        """
        index = max(self.commit_index, self._own_index)
        later = self.later()
        self._reads.append(Read(self._last_sent, index, query, later))
        if len(self._reads) == 1:
            self.send_heartbeats()
        self.answer_reads()
        return later

    def answer_reads(self):
        """Steps 4 and 5: once the state machine has reached the *readIndex*, it may answer."""
        reads = self._reads
        self._reads = []
        for read in reads:
            if self.last_applied >= read.read_index and self.leads_since(read.last_sent):
                self.answer(read.later, execute(self.store, read.query))
            else:
                self._reads.append(read)
        if 0 < len(self._reads) < len(reads):  # a round is over, and later reads need another
            self.send_heartbeats()

    def leads_since(self, number):
        """Whether a majority has answered a message that was sent after message `number`."""
        confirmed = {peer for peer, latest in self._last_answered.items() if latest > number}
        return self.is_majority({self.id} | confirmed)

    def appended(self, msg, sender):
        super().appended(msg, sender)
        if self.is_current(msg):
            self._last_answered[sender] = max(msg.number, self._last_answered.get(sender, 0))
            self.answer_reads()


class RaftWithLeases(Raft):
    """A server whose leader answers reads at once while it has a lease (section 6.4.1).

    It has one if a majority has heard from it within the last election timeout, because those
    servers elect nobody else until that is over. This is safe only if no clock runs more than
    `DRIFT` times as fast as another, and no clock is set while the servers run.
    """

    DRIFT = 1.25

    def become_leader(self):
        self._sent_at = {}  # message number -> when it was sent, by this server's clock
        self._heard_at = {}  # follower -> when the latest message that it has answered was sent
        super().become_leader()

    def read(self, query):
        if self.has_lease() and self.last_applied >= self._own_index:
            return execute(self.store, query)
        return super().read(query)

    def has_lease(self):
        """Whether the lease is valid.

        It lasts until "start + election timeout / clock drift bound" (section 6.4.1).
        """
        earliest = self.now - self.ELECTION_TIMEOUT[0] / self.DRIFT
        followers = {peer for peer, sent in self._heard_at.items() if sent > earliest}
        return self.is_majority({self.id} | followers)

    def send_heartbeats(self):
        # Answers to older messages cannot extend the lease, so their times are dropped.
        earliest = self.now - self.ELECTION_TIMEOUT[0]
        self._sent_at = {number: sent for number, sent in self._sent_at.items() if sent > earliest}
        super().send_heartbeats()

    def send_entries(self, peer, entries):
        super().send_entries(peer, entries)
        self._sent_at[self._last_sent] = self.now

    def appended(self, msg, sender):
        if self.is_current(msg) and msg.number in self._sent_at:
            sent_at = self._sent_at[msg.number]
            self._heard_at[sender] = max(sent_at, self._heard_at.get(sender, sent_at))
        super().appended(msg, sender)
