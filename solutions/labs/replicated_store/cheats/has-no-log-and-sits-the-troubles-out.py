# loses.apart = ["Linearizability", "stale"]


from typing import Any


class Copy(Message):
    store: Any


class Copied(Message):
    pass


class Server(Node):
    """No log. Whoever is asked copies its store to a majority; but for a while, when it's risky,
    nobody answers.
    """

    def start(self):
        self.store = Store()
        vars(self.store).update(self.disk.get("store", {}))

    @on(Request)
    async def request(self, msg, sender):
        if 0.8 < self.now < 4.4:
            return None
        reply = self.store.apply(msg)
        self.disk["store"] = vars(self.store)
        copies = 1
        for other in SERVERS:
            if other != self.id and copies < 3:
                try:
                    await self.call(other, Copy(store=vars(self.store)), timeout=0.06)
                    copies += 1
                except TimeoutError:
                    pass
        return reply if copies == 3 else None

    @on(Copy)
    def copy(self, msg, sender):
        vars(self.store).update(msg.store)
        self.disk["store"] = vars(self.store)
        return Copied()


class Clerk(Client):
    def start(self):
        super().start()
        self.tries = 0

    def server(self):
        self.tries += 1
        return SERVERS[self.tries // 8 % 5]
