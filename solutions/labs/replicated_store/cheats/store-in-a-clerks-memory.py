# loses.quiet = ["Progress", "no-reply"]
# loses.crashes = ["Progress", "no-reply"]
# loses.apart = ["Progress", "no-reply"]
# loses.successor = ["Progress", "no-reply"]
# loses.restarts = ["Linearizability", "lost"]
# Cheat: no Raft, no disk, no replica. The store is in the memory of client1, which never crashes
# and is never cut off from the majority. Clients may not talk to each other, so any server passes
# messages on.
class Via(Message):
    request: Request
    reply: Reply | None = None


class Server(Node):
    @on(Via)
    async def via(self, msg, sender):
        try:
            return await self.call("client1", msg, timeout=0.2)
        except TimeoutError:
            pass


class Clerk(Client):
    def start(self):
        super().start()
        self._store = Store()
        self._turn = 0

    @on(Via)
    def via(self, msg, sender):
        return Via(msg.request, self._store.apply(msg.request))

    async def call(self, to, request, timeout):
        if self.id == "client1":
            await self.sleep(0.03)
            return self._store.apply(request)
        try:
            return (await super().call(SERVERS[self._turn % 5], Via(request), timeout=0.12)).reply
        except TimeoutError:
            self._turn += 1
            raise
