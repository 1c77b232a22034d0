class Server(Node):
    """Runs a coroutine for each request. A follower relays it to the leader."""

    def start(self):
        self.store = Store()
        self.replies = {}
        self.raft = self.part("raft", Log, peers=SERVERS, server=self)

    @on(Request)
    async def request(self, msg, sender):
        if self.raft.propose(msg) is None:
            if sender in SERVERS or self.raft.leader is None:
                return None
            try:
                return await self.call(self.raft.leader, msg, timeout=0.15)
            except TimeoutError:
                return None
        # Poll for 0.3 s until the request has been applied.
        for _ in range(30):
            await self.sleep(0.01)
            if (msg.client, msg.number) in self.replies:
                return self.replies.pop((msg.client, msg.number))

    def apply(self, index, request):
        reply = self.store.apply(request)
        if reply is not None and self.raft.role == "leader":
            self.replies[request.client, request.number] = reply

    @on(TakeSnapshot)
    def take_snapshot(self, msg, sender):
        self.raft.save_snapshot(vars(self.store))

    def restore(self, state):
        self.store = Store()
        vars(self.store).update(state)


class Clerk(Client):
    """Picks a random server, because every server relays requests."""

    def server(self):
        return self.random.choice(SERVERS)
