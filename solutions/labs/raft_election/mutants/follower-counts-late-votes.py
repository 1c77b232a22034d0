# loses.votes = ["Elected by a majority", "stale-vote"]
# An answer to stage 1. A late vote makes a follower lead a term in which it never stood.
class Raft(Node):
    def start(self):
        """Called at boot, and again after every restart."""
        self.role = "follower"
        self.voted_for = None
        self.votes = 0
        self.term = 0
        self.election_timer = self.after(self.timeout(), self.stand)
        self.heartbeats = self.every(0.050, self.heartbeat)

    def timeout(self):
        return self.random.uniform(0.150, 0.300)

    def heartbeat(self):
        if self.role == "leader":
            self.broadcast(AppendEntries(term=self.term, leader=self.id))

    def stand(self):
        """The election timeout expired: become a candidate, and request votes."""
        self.term += 1
        self.role = "candidate"
        self.voted_for = self.id
        self.votes = 1
        self.election_timer.reset(self.timeout())
        self.broadcast(RequestVote(term=self.term, candidate=self.id))

    @on(RequestVote)
    def request_vote(self, msg, sender):
        """A candidate requests this server's vote."""
        if msg.term > self.term:
            self.term = msg.term
            self.role = "follower"
            self.voted_for = None
        if self.voted_for is None:
            self.voted_for = msg.candidate
            return Vote(term=self.term, granted=True)
        return Vote(term=self.term, granted=False)

    @on(Vote)
    def vote(self, msg, sender):
        """A reply to RequestVote. A candidate with a majority becomes leader."""
        if msg.granted:
            self.votes += 1
        if self.votes > (len(self.peers) + 1) / 2:
            self.role = "leader"

    @on(AppendEntries)
    def append_entries(self, msg, sender):
        """A heartbeat, from the leader of this term or of an old one."""
        return Appended(term=self.term, success=True)

    @on(Appended)
    def appended(self, msg, sender):
        """The reply to a heartbeat."""
        # Stage 3: the reply has no effect.
