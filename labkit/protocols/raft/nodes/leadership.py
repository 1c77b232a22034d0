"""Raft: elections that do not disrupt a working leader, on top of `snapshots`.

Diego Ongaro, "Consensus: Bridging Theory and Practice", PhD thesis, Stanford 2014. A server asks
before it begins a new term (pre-vote, section 9.6), and does not vote while it hears from a leader
(4.2.3). A leader without a majority steps down (6.2).
"""

from labkit import Message, on
from labkit.protocols.raft.nodes import log as raft_log
from labkit.protocols.raft.nodes import snapshots
from labkit.protocols.raft.nodes.election import Vote


class RequestPreVote(raft_log.RequestVote):
    """Asks whether a server would grant its vote in a term that has not begun yet (section 9.6)."""


class PreVote(Message):
    """Says whether the server would grant its vote, and in which term."""

    term: int
    granted: bool


class RequestVote(raft_log.RequestVote):
    """A request for a vote. If it is `permitted`, it may disrupt a leader (section 4.2.3)."""

    permitted: bool = False


class RaftWithPreVote(snapshots.RaftWithSnapshots):
    """A server with pre-vote, which ignores candidates while it hears from a leader."""

    def start(self):
        """Boot as if a leader had just been heard, because that may have been so before a crash."""
        self._pre_votes = set()
        self._is_permitted = False  # whether this server's candidacy may disrupt a leader
        self._responders = set()  # the followers that have answered since the last quorum check
        self.quorum_timer = None
        self.leader_timer = self.after(self.ELECTION_TIMEOUT[0], self.miss_leader)
        super().start()

    # --- A working leader is not disrupted (section 4.2.3)

    def follow(self, msg):
        """After hearing from a current leader, refuse votes for the minimum election timeout."""
        followed = super().follow(msg)
        if followed:
            self._pre_votes = set()
            self.leader_timer.reset(self.ELECTION_TIMEOUT[0])
        return followed

    def miss_leader(self):
        """The leader is silent. Clients are no longer sent to it."""
        if self.role != "leader":
            self.leader = None

    def has_leader(self):
        """Whether this server is the leader, or has heard from one recently."""
        return self.role == "leader" or self.leader_timer.pending

    @on(RequestVote)
    def request_vote(self, msg, sender):
        """Ignore a candidate while there is a leader.

        Section 4.2.3: "if a server receives a RequestVote request within the minimum election
        timeout of hearing from a current leader, it does not update its term or grant its vote".
        """
        if self.has_leader() and not msg.permitted:
            return Vote(term=self.term, granted=False)
        return super().request_vote(msg, sender)

    def vote_request(self):
        last_index = self.last_log_index()
        return RequestVote(
            term=self.term,
            candidate=self.id,
            last_log_index=last_index,
            last_log_term=self.term_at(last_index),
            permitted=self._is_permitted,
        )

    # --- Pre-vote (section 9.6)

    def start_election(self):
        """Ask for pre-votes before the election itself.

        Section 9.6: "a candidate only increments its term if it first learns from a majority of
        the cluster that they would be willing to grant the candidate their votes".
        """
        self.leader = None
        self.election_timer.reset(self.election_timeout())
        self._pre_votes = {self.id}
        term = self.term + 1
        last = self.last_log_index()
        self.broadcast(
            RequestPreVote(
                term=term, candidate=self.id, last_log_index=last, last_log_term=self.term_at(last)
            )
        )
        self.count_pre_votes()

    @on(RequestPreVote)
    def request_pre_vote(self, msg, sender):
        """Say whether this server would vote, without changing its term or its vote.

        Section 9.6: the answer is yes "if the candidate's log is sufficiently up-to-date, and the
        voters have not received heartbeats from a valid leader".
        """
        granted = msg.term > self.term and not self.has_leader() and self.is_up_to_date(msg)
        return PreVote(term=msg.term if granted else self.term, granted=granted)

    @on(PreVote)
    def pre_vote(self, msg, sender):
        """Count a pre-vote for the next term. A refusal may reveal a newer term."""
        if not msg.granted:
            self.observe_term(msg.term)
        elif msg.term == self.term + 1 and self._pre_votes:
            self._pre_votes.add(sender)
            self.count_pre_votes()

    def count_pre_votes(self):
        """Start the election once a majority has granted its pre-vote."""
        if self.is_majority(self._pre_votes):
            self.stand()

    def stand(self, permitted=False):
        """Start the election itself (section 5.2 of the paper).

        If it is `permitted`, servers vote even if they have just booted or heard from a leader.
        That shortens a cluster's first election, but is unsafe while a leader has a lease.
        """
        self._pre_votes = set()
        self._is_permitted = permitted
        super().start_election()

    # --- A leader without a majority steps down (section 6.2)

    def become_leader(self):
        """Start checking for a quorum."""
        super().become_leader()
        # Pre-votes for the next term may still arrive, and must not start an election now.
        self._pre_votes = set()
        self._responders = set()
        self.quorum_timer = self.every(self.ELECTION_TIMEOUT[1], self.check_quorum)

    def become_follower(self):
        if self.quorum_timer is not None:
            self.quorum_timer.cancel()
            self.quorum_timer = None
        super().become_follower()

    def check_quorum(self):
        """Step down unless a majority has answered since the last check.

        Section 6.2: "a leader in Raft steps down if an election timeout elapses without a
        successful round of heartbeats to a majority of its cluster".
        """
        responders = self._responders
        self._responders = set()
        if not self.is_majority(responders | {self.id}):
            self.leader = None
            self.become_follower()

    def appended(self, msg, sender):
        super().appended(msg, sender)
        if self.is_current(msg):
            self._responders.add(sender)
