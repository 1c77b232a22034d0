# Pre-vote (Ongaro 2014, section 9.6), with two messages of its own.
class Poll(Message):
    round: int
    current: int


class PollAnswer(Message):
    round: int
    current: int
    willing: bool


class Raft(Node):
    def start(self):
        self.term, self.choice = self.disk.get("ballot", (0, None))
        self.role = "follower"
        self._heard = None  # when it last heard from a leader
        self._round = None  # identifies the poll in progress
        self._willing = set()  # the servers that would vote for it
        self._votes = set()
        self._timer = self.after(self.random.uniform(0.150, 0.300), self.ring)

    def reset_timer(self):
        self._timer.reset(self.random.uniform(0.150, 0.300))

    def persist(self, term, choice):
        self.disk["ballot"] = (term, choice)
        self.term = term
        self.choice = choice

    def observe(self, term):
        if term > self.term:
            self.persist(term, None)
            if self.role == "leader":
                self.reset_timer()
            self.role = "follower"
            self._round = None

    def is_majority(self, servers):
        return len(servers) > (len(self.peers) + 1) // 2

    def ring(self):
        """The timer has expired: a leader sends heartbeats, and any other server starts a poll."""
        if self.role == "leader":
            self.broadcast(AppendEntries(term=self.term, leader=self.id))
            self._timer.reset(0.050)
            return
        self.reset_timer()
        self._round = self.random.getrandbits(48)
        self._willing = {self.id}
        self.broadcast(Poll(round=self._round, current=self.term))
        self.maybe_stand()

    @on(Poll)
    def poll(self, msg, sender):
        heard_recently = self._heard is not None and self.now - self._heard < 0.120
        has_leader = self.role == "leader" or heard_recently
        willing = not has_leader and msg.current >= self.term
        return PollAnswer(round=msg.round, current=self.term, willing=willing)

    @on(PollAnswer)
    def poll_answer(self, msg, sender):
        self.observe(msg.current)
        if msg.willing and msg.round == self._round:
            self._willing.add(sender)
            self.maybe_stand()

    def maybe_stand(self):
        if self.is_majority(self._willing):
            self.persist(self.term + 1, self.id)
            self.role = "candidate"
            self._round = None
            self._votes = {self.id}
            self.reset_timer()
            self.broadcast(RequestVote(term=self.term, candidate=self.id))
            self.maybe_lead()

    def maybe_lead(self):
        if self.is_majority(self._votes):
            self.role = "leader"
            self._round = None
            self.ring()

    @on(RequestVote)
    def request_vote(self, msg, sender):
        self.observe(msg.term)
        if msg.term < self.term or self.choice not in (None, msg.candidate):
            return Vote(term=self.term, granted=False)
        self.persist(self.term, msg.candidate)
        self._round = None
        self.reset_timer()
        return Vote(term=self.term, granted=True)

    @on(Vote)
    def vote(self, msg, sender):
        self.observe(msg.term)
        if msg.granted and msg.term == self.term and self.role == "candidate":
            self._votes.add(sender)
            self.maybe_lead()

    @on(AppendEntries)
    def heartbeat(self, msg, sender):
        self.observe(msg.term)
        if msg.term == self.term:
            self.role = "follower"
            self._round = None
            self._heard = self.now
            self.reset_timer()
        return Appended(term=self.term, success=msg.term == self.term)

    @on(Appended)
    def appended(self, msg, sender):
        self.observe(msg.term)
