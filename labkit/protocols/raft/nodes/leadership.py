"""Raft: elections that do not disturb a leader that works, on top of `snapshots`.

Diego Ongaro, "Consensus: Bridging Theory and Practice", PhD thesis, Stanford 2014: servers ask
before they begin a new term (pre-vote, section 9.6), nobody votes who hears a leader (4.2.3), a
leader without a majority steps down (6.2), and it can hand over to another (3.10).
"""

from labkit import Message, on
from labkit.protocols.raft.nodes import log as raft_log
from labkit.protocols.raft.nodes import snapshots
from labkit.protocols.raft.nodes.election import Vote
from labkit.protocols.sessions import Done, Refused


class RequestPreVote(raft_log.RequestVote):
    """Asks whether a server would grant its vote in a term that has not begun yet (section 9.6)."""


class PreVote(Message):
    """The answer to `RequestPreVote`: whether the server would grant its vote, and in which term."""

    term: int
    granted: bool


class RequestVote(raft_log.RequestVote):
    """With the flag of section 4.2.3: "I have permission to disrupt the leader - it told me to!"."""

    permitted: bool = False


class TransferLeadership(Message):
    """An administrator's request to make `to` the leader.

    The answer is `Done`, or `Refused` from a non-leader.
    """

    to: str


class TimeoutNow(Message):
    """From the leader to its successor: start an election, without waiting for a timeout (section
    3.10).
    """

    term: int


class RaftWithPreVote(snapshots.RaftWithSnapshots):
    """A server that asks before it begins a new term, and believes in a leader that it has just
    heard from.
    """

    def start(self):
        """A server may have heard from a leader just before it crashed, so it boots as if it had."""
        self.successor = None  # whom this leader hands over to
        self._pre_votes = set()
        self._permitted = False  # to disrupt the leader, by itself
        self._heard = set()  # who has answered the leader since it last checked
        self._handover = None
        self.quorum_timer = self.handover_timer = None
        self.leader_timer = self.after(self.ELECTION_TIMEOUT[0], self.miss_leader)
        super().start()

    # --- a leader that works is left in peace (section 4.2.3)

    def follow(self, msg):
        """After hearing from a current leader, refuse votes for the minimum election timeout."""
        followed = super().follow(msg)
        if followed:
            self._pre_votes = set()
            self.leader_timer.reset(self.ELECTION_TIMEOUT[0])
            self.end_transfer(done=msg.leader == self.successor)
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
        """Section 4.2.3: "if a server receives a RequestVote request within the minimum election
        timeout of hearing from a current leader, it does not update its term or grant its vote".
        """
        if self.has_leader() and not msg.permitted:
            return Vote(term=self.term, granted=False)
        return super().request_vote(msg, sender)

    def vote_request(self):
        last = self.last_log_index()
        return RequestVote(
            term=self.term,
            candidate=self.id,
            last_log_index=last,
            last_log_term=self.term_at(last),
            permitted=self._permitted,
        )

    # --- pre-vote (section 9.6)

    def start_election(self):
        """Section 9.6: "a candidate only increments its term if it first learns from a majority of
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
        """Neither the term nor the vote changes: this is a question.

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

        permitted: the leader has asked for it.
        """
        self._pre_votes = set()
        self._permitted = permitted
        super().start_election()

    # --- a leader without a majority steps down (section 6.2)

    def become_leader(self):
        """Pre-votes for the next term may still be on their way: a leader doesn't stand against
        itself.
        """
        super().become_leader()
        self._pre_votes = set()
        self._heard = set()
        self._handed_over = False
        self.quorum_timer = self.every(self.ELECTION_TIMEOUT[1], self.check_quorum)

    def become_follower(self):
        if self.quorum_timer is not None:
            self.quorum_timer.cancel()
            self.quorum_timer = None
        super().become_follower()

    def check_quorum(self):
        """Section 6.2: "a leader in Raft steps down if an election timeout elapses without a
        successful round of heartbeats to a majority of its cluster".
        """
        heard = self._heard
        self._heard = set()
        if not self.is_majority(heard | {self.id}):
            self.leader = None
            self.become_follower()

    def appended(self, msg, sender):
        super().appended(msg, sender)
        if self.is_current(msg):
            self._heard.add(sender)
            self.hand_over()

    # --- leadership transfer (section 3.10)

    @on(TransferLeadership)
    def transfer_leadership(self, msg, sender):
        """Steps 1 and 2: take no new requests, and let the successor catch up."""
        if self.role != "leader":
            return Refused(leader=self.leader)
        if msg.to not in self.peers or self.successor is not None:
            return Done(result=msg.to == self.id)
        self.successor, self._handover = msg.to, self.later()
        self.handover_timer = self.after(self.ELECTION_TIMEOUT[1], self.end_transfer)
        self.hand_over()
        return self._handover

    def hand_over(self):
        """Step 3: once the successor has the whole log, tell it to start an election."""
        if self.successor is not None and self.match_index[self.successor] == self.last_log_index():
            self._handed_over = True
            self.send(self.successor, TimeoutNow(term=self.term))

    @on(TimeoutNow)
    def timeout_now(self, msg, sender):
        """Leadership transfer: start an election at once, at the leader's request."""
        if msg.term == self.term and self.role == "follower":
            self.stand(permitted=True)

    def end_transfer(self, done=False):
        """End a leadership transfer, and tell the client whether it is `done`.

        It is aborted if it has not completed "after about an election timeout".
        """
        if self.successor is not None:
            self.handover_timer.cancel()
            self.answer(self._handover, Done(result=done))
            self.successor = self._handover = None

    def command(self, msg, sender):
        """While a leader hands over, it sends its clients to the successor."""
        if self.successor is not None:
            return Refused(leader=self.successor)
        return super().command(msg, sender)
