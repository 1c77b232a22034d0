# loses.quiet = ["Progress", "asks-the-dead"]
# loses.crashes = ["Progress", "asks-the-dead"]
# loses.apart = ["Progress", "no-raft"]
# loses.restarts = ["Progress", "asks-the-dead"]


class Hello(Message):
    pass


class Server(Node):
    """The first server that is up does everything, once it has said hello to two others."""

    @on(Request)
    async def request(self, msg, sender):
        hellos = 0
        for other in SERVERS:
            if other != self.id and hellos < 2:
                try:
                    await self.call(other, Hello(), timeout=0.06)
                    hellos += 1
                except TimeoutError:
                    pass
        self.store = Store()
        vars(self.store).update(self.disk.get("store", {}))
        reply = self.store.apply(msg)
        self.disk["store"] = vars(self.store)
        return reply if hellos == 2 else None

    @on(Hello)
    def hello(self, msg, sender):
        return Hello()


class Clerk(Client):
    def server(self):
        return "n1"
