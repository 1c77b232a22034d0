# loses.retries = ["Progress", "not-sent"]
# loses.once = ["Progress", "not-sent"]
# loses.order = ["Progress", "not-sent"]


class Server(Node):
    """Does what it is asked, as often as it is asked."""

    def start(self):
        self.data = self.disk.get("data", {})

    @on(Request)
    def request(self, msg, sender):
        old = self.data.get(msg.command.key, "")
        command = msg.command
        if type(command) is not Get:
            self.data[command.key] = command.value if type(command) is Put else old + command.value
            self.disk["data"] = self.data
        return Reply(number=msg.number, answer=self.data.get(command.key, ""))


class Client(Node):
    """Asks once, and only when the bad times are over."""

    def start(self):
        self.number = 0

    @on(Get, Put, Append)
    async def ask(self, msg, user):
        self.number += 1
        request = Request(client=self.id, number=self.number, command=msg)
        await self.sleep(max(0.0, 10.1 - self.now))
        return await self.call("server", request, timeout=None)


class StoreNode(Server):
    pass
