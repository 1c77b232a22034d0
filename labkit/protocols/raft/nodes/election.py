"""Raft: leader election.

Diego Ongaro and John Ousterhout, "In Search of an Understandable Consensus Algorithm (Extended
Version)", 2014. Section 5.2 and Figure 2; one method for each rule. The log and its replication
(5.3, and the restriction on who may be elected, 5.4) are not part of this file.
"""

from labkit import Message, Node, on


class RequestVote(Message):
    """A candidate asks for a vote (Figure 2, RequestVote RPC, arguments)."""

    term: int
    candidate: str


class Vote(Message):
    """The answer to a request for a vote (Figure 2, RequestVote RPC, results)."""

    term: int
    granted: bool


class AppendEntries(Message):
    """A leader's heartbeat: a request without entries (Figure 2, AppendEntries RPC, arguments)."""

    term: int
    leader: str


class Appended(Message):
    """The answer to a heartbeat (Figure 2, AppendEntries RPC, results)."""

    term: int
    success: bool


class RaftElection(Node):
    """A server of a Raft cluster. It is a follower, a candidate or the leader of its term."""

    drawn = {"protocol": "raft", "show": []}

    # In seconds. Each timeout is drawn anew, so that split votes are rare (sections 5.2 and 9.3).
    ELECTION_TIMEOUT = (0.150, 0.300)
    # In seconds. Several heartbeats fit into the shortest election timeout (section 5.6).
    HEARTBEAT = 0.050

    def start(self):
        """Boot as a follower, with the term and the vote from stable storage (section 5.2)."""
        self.role = "follower"
        self.term = self.disk.get("term", 0)
        self.voted_for = self.disk.get("voted_for")
        self.votes = set()
        self.election_timer = self.after(self.election_timeout(), self.start_election)
        self.heartbeat_timer = None

    def election_timeout(self):
        """Section 5.2: "election timeouts are chosen randomly from a fixed interval"."""
        return self.random.uniform(*self.ELECTION_TIMEOUT)

    # --- Rules for all servers

    def enter_term(self, term, voted_for=None):
        """Set `term` and `voted_for`.

        Figure 2: both are on stable storage before any reply is sent.
        """
        self.term = term
        self.voted_for = voted_for
        self.disk["term"] = term
        self.disk["voted_for"] = voted_for

    def observe_term(self, term):
        """Step down if a message has a higher term.

        Figure 2: "If RPC request or response contains term T > currentTerm: set currentTerm = T,
        convert to follower".
        """
        if term > self.term:
            self.enter_term(term)
            self.become_follower()

    def become_follower(self):
        """Step down, because another server is or may be the leader."""
        self.role = "follower"
        self.votes = set()
        if self.heartbeat_timer is not None:
            self.heartbeat_timer.cancel()
            self.heartbeat_timer = None
        if not self.election_timer.pending:
            self.election_timer.reset(self.election_timeout())

    # --- Candidates

    def start_election(self):
        """Begin a new term, vote for itself, and ask all others for their votes (section 5.2)."""
        self.enter_term(self.term + 1, voted_for=self.id)
        self.role = "candidate"
        self.votes = {self.id}
        self.election_timer.reset(self.election_timeout())
        self.broadcast(self.vote_request())
        self.count_votes()

    def vote_request(self):
        """The arguments of this candidate's RequestVote RPC."""
        return RequestVote(term=self.term, candidate=self.id)

    @on(RequestVote)
    def request_vote(self, msg, sender):
        """Grant the vote, unless another candidate has it in this term (Figure 2, RequestVote)."""
        self.observe_term(msg.term)
        granted = msg.term == self.term and self.voted_for in (None, msg.candidate)
        if granted:
            self.enter_term(self.term, voted_for=msg.candidate)
            self.election_timer.reset(self.election_timeout())
        return Vote(term=self.term, granted=granted)

    @on(Vote)
    def vote(self, msg, sender):
        """A vote counts in the term in which it was asked for, and in no other."""
        self.observe_term(msg.term)
        if self.role == "candidate" and msg.term == self.term and msg.granted:
            self.votes = self.votes | {sender}
            self.count_votes()

    def count_votes(self):
        """Figure 2: "If votes received from majority of servers: become leader"."""
        if self.role == "candidate" and self.is_majority(self.votes):
            self.become_leader()

    def is_majority(self, servers):
        """Whether `servers` are more than half of the cluster."""
        return len(servers) > (len(self.peers) + 1) / 2

    # --- The leader

    def become_leader(self):
        """Section 5.2: send heartbeats at once and then periodically, to prevent new elections."""
        self.role = "leader"
        self.election_timer.cancel()
        self.send_heartbeats()
        self.heartbeat_timer = self.every(self.HEARTBEAT, self.send_heartbeats)

    def send_heartbeats(self):
        """Send an empty AppendEntries to each server (Figure 2, rules for leaders)."""
        self.broadcast(AppendEntries(term=self.term, leader=self.id))

    @on(AppendEntries)
    def append_entries(self, msg, sender):
        """Figure 2, AppendEntries, receiver."""
        followed = self.follow(msg)
        return Appended(term=self.term, success=followed)

    def follow(self, msg):
        """Accept a request's sender as the leader, unless its term is old (rule 1).

        Returns whether the sender was accepted.
        """
        self.observe_term(msg.term)
        if msg.term < self.term:
            return False
        self.become_follower()
        self.election_timer.reset(self.election_timeout())
        return True

    @on(Appended)
    def appended(self, msg, sender):
        """The answer to a heartbeat may tell a leader that its term is over."""
        self.observe_term(msg.term)
