class Server(Node):
    """A coroutine for each request. Whoever doesn't lead asks the leader, as a client would."""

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
        for _ in range(30):
            await self.sleep(0.01)
            if (msg.client, msg.number) in self.replies:
                return self.replies.pop((msg.client, msg.number))

    def apply(self, index, request):
        reply = self.store.apply(request)
        if reply is not None and self.raft.role == "leader":
            self.replies[request.client, request.number] = reply


class Clerk(Client):
    """Any server will do."""

    def server(self):
        return self.random.choice(SERVERS)
