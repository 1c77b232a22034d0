import asyncio


class Store:
    """A client sends one request at a time, so only the last reply to each client is saved."""

    def __init__(self):
        self.data = {}
        self.last = {}  # client -> (number, answer)

    def apply(self, request):
        number, answer = self.last.get(request.client, (0, ""))
        if request.number < number:
            return None
        if request.number > number:
            key = request.command.key
            if isinstance(request.command, Put):
                self.data[key] = request.command.value
            elif isinstance(request.command, Append):
                self.data[key] = self.data.get(key, "") + request.command.value
            answer = self.data.get(key, "")
            self.last[request.client] = (request.number, answer)
        return Reply(number=request.number, answer=answer)


class Server(Node):
    """Receives in a loop, without handlers."""

    async def start(self):
        self.store = Store()
        self.store.data, self.store.last = self.disk.get("store", ({}, {}))
        while True:
            request, sender = await self.receive()
            reply = self.store.apply(request)
            self.disk["store"] = (self.store.data, self.store.last)
            if reply is not None:
                self.send(sender, reply)


class Client(Node):
    def start(self):
        self.turn = asyncio.Lock()
        self.reply = None

    def server(self):
        return "server"

    @on(Get, Put, Append)
    async def ask(self, command, user):
        async with self.turn:
            number = self.disk.get("number", 0) + 1
            self.disk["number"] = number
            request = Request(client=self.id, number=number, command=command, done=number - 1)
            while self.reply is None or self.reply.number != number:
                self.send(self.server(), request)
                # Poll for the reply, and retry after 0.2 s.
                for _ in range(20):
                    await self.sleep(0.01)
                    if self.reply and self.reply.number == number:
                        break
            return self.reply

    @on(Reply)
    def replied(self, msg, sender):
        self.reply = msg


class StoreNode(Node):
    def start(self):
        self.store = Store()

    @on(Request)
    def request(self, msg, sender):
        return self.store.apply(msg)
