# loses = ["register"]


class Replica(Server):
    """n1 has the value, and all others ask n1."""

    def start(self):
        self.value = None

    @on(Read)
    async def read(self, msg, sender):
        return Value(self.value) if self.id == "n1" else await self.call("n1", msg, timeout=None)

    @on(Write)
    async def write(self, msg, sender):
        if self.id != "n1":
            return await self.call("n1", msg, timeout=None)
        self.value = msg.value
        return Written()
