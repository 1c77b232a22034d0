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
        self._heard = None
        self._round = None
        self._willing = set()
        self._votes = set()
        self._timer = self.after(self.random.uniform(0.150, 0.300), self.ring)

    def wind(self):
        self._timer.reset(self.random.uniform(0.150, 0.300))

    def write(self, term, choice):
        self.disk["ballot"] = (term, choice)
        self.term = term
        self.choice = choice

    def observe(self, term):
        if term > self.term:
            self.write(term, None)
            if self.role == "leader":
                self.wind()
            self.role = "follower"
            self._round = None

    def enough(self, servers):
        return len(servers) > (len(self.peers) + 1) // 2

    def ring(self):
        if self.role == "leader":
            self.broadcast(AppendEntries(term=self.term, leader=self.id))
            self._timer.reset(0.050)
            return
        self.wind()
        self._round, self._willing = self.random.getrandbits(48), {self.id}
        self.broadcast(Poll(round=self._round, current=self.term))
        self.maybe_stand()

    @on(Poll)
    def poll(self, msg, sender):
        content = self.role == "leader" or (
            self._heard is not None and self.now - self._heard < 0.120
        )
        return PollAnswer(
            round=msg.round, current=self.term, willing=not content and msg.current >= self.term
        )

    @on(PollAnswer)
    def poll_answer(self, msg, sender):
        self.observe(msg.current)
        if msg.willing and msg.round == self._round:
            self._willing.add(sender)
            self.maybe_stand()

    def maybe_stand(self):
        if self.enough(self._willing):
            self.write(self.term + 1, self.id)
            self.role, self._round, self._votes = "candidate", None, {self.id}
            self.wind()
            self.broadcast(RequestVote(term=self.term, candidate=self.id))
            self.maybe_lead()

    def maybe_lead(self):
        if self.enough(self._votes):
            self.role = "leader"
            self._round = None
            self.ring()

    @on(RequestVote)
    def request_vote(self, msg, sender):
        self.observe(msg.term)
        if msg.term < self.term or self.choice not in (None, msg.candidate):
            return Vote(term=self.term, granted=False)
        self.write(self.term, msg.candidate)
        self._round = None
        self.wind()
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
            self.role, self._round, self._heard = "follower", None, self.now
            self.wind()
        return Appended(term=self.term, success=msg.term == self.term)

    @on(Appended)
    def appended(self, msg, sender):
        self.observe(msg.term)
