# loses.once = ["Linearizability", "number-reused"]
# loses.order = ["Linearizability", "number-reused"]
# loses.crash = ["Linearizability", "number-reused"]
# loses.memory = ["Linearizability", "number-reused"]


class Server(Node):
    """No numbers: a request that looks like one before is taken for it."""

    def start(self):
        self.data = {}

    @on(Request)
    def request(self, msg, sender):
        old = self.data.get(msg.command.key, "")
        command = msg.command
        if type(command) is Put:
            self.data[command.key] = command.value
        elif type(command) is Append and command.value not in old:
            self.data[command.key] = old + command.value
        return Reply(number=msg.number, answer=self.data.get(command.key, ""))


class Client(Node):
    @on(Get, Put, Append)
    async def ask(self, msg, user):
        while True:
            try:
                return await self.call(
                    "server", Request(client=self.id, number=1, command=msg), timeout=0.2
                )
            except TimeoutError:
                pass


class StoreNode(Server):
    pass
