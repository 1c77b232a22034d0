"""Raft: reads that spare the log, on top of `membership`.

Diego Ongaro, "Consensus: Bridging Theory and Practice", PhD thesis, Stanford 2014, section 6.4;
section 8 of the paper. A leader answers reads from its own store, after it has asked a majority
whether it still leads: once for all reads that wait. With leases it doesn't even ask, but then it
has to trust the clocks (`RaftWithLeases`).
"""

from typing import Any, NamedTuple

from labkit.protocols.raft.nodes import membership
from labkit.protocols.sessions import Get, Refused, execute


class Read(NamedTuple):
    """A read that waits: for an answer to a message after number `asked`, and until entry
    `read_index` is applied.
    """

    asked: int
    read_index: int
    query: Get
    later: Any


class Raft(membership.RaftWithMembership):
    """A server whose leader answers reads without an entry in the log."""

    def start(self):
        self._reads = []
        super().start()

    def become_leader(self):
        """Step 1 of section 6.4: a leader knows what is committed once an entry of its own term is."""
        self._own_index = self.last_log_index() + 1
        self._answered = {}  # follower: the number of the latest message that it has answered
        super().become_leader()

    def become_follower(self):
        """A read changes nothing, so it can safely be refused."""
        reads = self._reads
        self._reads = []
        for read in reads:
            self.answer(read.later, Refused())
        super().become_follower()

    def command(self, msg, sender):
        if isinstance(msg, Get) and self.role == "leader" and self.successor is None:
            return self.read(msg)
        return super().command(msg, sender)

    def read(self, query):
        """Steps 2 and 3 for `query`: record the readIndex, and exchange heartbeats with a majority.

        Reads that arrive meanwhile wait for the next round.
        """
        index = max(self.commit_index, self._own_index)
        later = self.later()
        self._reads.append(Read(self._number, index, query, later))
        if len(self._reads) == 1:
            self.send_heartbeats()
        self.answer_reads()
        return later

    def answer_reads(self):
        """Steps 4 and 5: once the state machine has reached the *readIndex*, it may answer."""
        reads = self._reads
        self._reads = []
        for read in reads:
            if self.last_applied >= read.read_index and self.leads_since(read.asked):
                self.answer(read.later, execute(self.store, read.query))
            else:
                self._reads.append(read)
        if 0 < len(self._reads) < len(reads):
            self.send_heartbeats()

    def leads_since(self, number):
        """Whether a majority has answered a message sent after message `number`, which confirms the
        leadership.
        """
        return self.is_majority(
            {self.id} | {peer for peer, latest in self._answered.items() if latest > number}
        )

    def appended(self, msg, sender):
        super().appended(msg, sender)
        if self.is_current(msg):
            self._answered[sender] = max(msg.number, self._answered.get(sender, 0))
            self.answer_reads()


class RaftWithLeases(Raft):
    """A server whose leader answers reads at once, as long as a majority has heard from it within
    an election timeout: until that is over, they elect nobody else (section 6.4.1).

    This is safe only if no clock gains on another by more than `DRIFT`, and no clock is set while
    the servers run.
    """

    DRIFT = 1.25

    def become_leader(self):
        self._sent_at = {}  # number of a message: when it was sent, by this server's clock
        self._heard_at = {}  # follower: when the latest message was sent that it has answered
        super().become_leader()

    def read(self, query):
        if self.has_lease() and self.last_applied >= self._own_index:
            return execute(self.store, query)
        return super().read(query)

    def has_lease(self):
        """Section 6.4.1: it lasts until "start + election timeout / clock drift bound", and ends
        when leadership is handed over.
        """
        start = self.now - self.ELECTION_TIMEOUT[0] / self.DRIFT
        hearing = {peer for peer, sent in self._heard_at.items() if sent > start}
        return not self._handed_over and self.is_majority({self.id} | hearing)

    def send_heartbeats(self):
        start = self.now - self.ELECTION_TIMEOUT[0]
        self._sent_at = {number: sent for number, sent in self._sent_at.items() if sent > start}
        super().send_heartbeats()

    def send_entries(self, peer, entries):
        super().send_entries(peer, entries)
        self._sent_at[self._number] = self.now

    def appended(self, msg, sender):
        if self.is_current(msg) and msg.number in self._sent_at:
            self._heard_at[sender] = max(
                self._sent_at[msg.number], self._heard_at.get(sender, float("-inf"))
            )
        super().appended(msg, sender)
