class Leads(Message):  # a server to a client: this one leads, as far as I know
    server: str | None


class Server(Node):
    """Refuses what it can't do, and waits at the index that Raft has given it."""

    def start(self):
        self.store = Store()
        self.asked = {}
        self.raft = self.part("raft", Log, peers=SERVERS, server=self)

    @on(Request)
    def request(self, msg, sender):
        index = self.raft.propose(msg)
        self.send(sender, Leads(server=self.raft.leader))
        if index is None:
            return None
        self.asked[index] = msg, self.later()
        return self.asked[index][1]

    def apply(self, index, request):
        reply = self.store.apply(request)
        wanted, later = self.asked.pop(index, (None, None))
        if wanted == request and reply is not None:
            self.answer(later, reply)


class Clerk(Client):
    """Goes on to the next server after half a second without an answer, even if the last one says
    that it leads.
    """

    def start(self):
        super().start()
        self.place = 0
        self.oldest = None
        self.since = 0.0
        self.silent = None

    def server(self):
        if min(self.waiting) != self.oldest:
            self.oldest, self.since, self.silent = min(self.waiting), self.now, None
        elif self.now > self.since + 0.5:
            self.silent = SERVERS[self.place]
            self.turn_to(self.place + 1)
        return SERVERS[self.place]

    def turn_to(self, place):
        self.place, self.since = place % 5, self.now

    @on(Leads)
    def leads(self, msg, sender):
        if sender == SERVERS[self.place] != msg.server:
            self.turn_to(
                self.place + 1 if msg.server in (None, self.silent) else SERVERS.index(msg.server)
            )
            self.silent = None if msg.server == self.silent else self.silent
