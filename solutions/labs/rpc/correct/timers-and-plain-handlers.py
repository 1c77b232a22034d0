class Store:
    """One table for all clients, and a method for each command."""

    def __init__(self):
        self.data = {}
        self.replies = {}  # "client/number" -> answer
        self.over = {}  # client -> the highest `done` that it has sent

    def apply(self, request):
        self.over[request.client] = max(self.over.get(request.client, 0), request.done)
        for name in list(self.replies):
            client, number = name.split("/")
            if int(number) <= self.over[client]:
                del self.replies[name]
        name = f"{request.client}/{request.number}"
        if request.number > self.over[request.client]:
            if name not in self.replies:
                execute = getattr(self, type(request.command).__name__.lower())
                execute(request.command)
                self.replies[name] = self.data.get(request.command.key, "")
            return Reply(number=request.number, answer=self.replies[name])

    def get(self, command):
        pass

    def put(self, command):
        self.data[command.key] = command.value

    def append(self, command):
        self.data[command.key] = self.data.get(command.key, "") + command.value


class Server(Node):
    def start(self):
        self.store = Store()
        self.store.data, self.store.replies, self.store.over = self.disk.get("all", ({}, {}, {}))

    @on(Request)
    def request(self, msg, sender):
        reply = self.store.apply(msg)
        self.disk["all"] = (self.store.data, self.store.replies, self.store.over)
        if reply:
            self.send(sender, reply)


class Client(Node):
    """Plain handlers, and a timer for every request that has no reply yet."""

    def start(self):
        self.boot = self.disk.get("boots", 0) + 1
        self.disk["boots"] = self.boot
        self.last = self.boot * 1_000_000  # every boot has numbers of its own
        self._calls = {}  # number -> the command, the deferred reply and the retry timer

    def server(self):
        return "server"

    @on(Get, Put, Append)
    def ask(self, msg, user):
        self.last += 1
        later = self.later()
        timer = self.every(0.25, self.try_again, self.last)
        self._calls[self.last] = (msg, later, timer)
        self.try_again(self.last)
        return later

    def try_again(self, number):
        command, _, _ = self._calls[number]
        done = min(self._calls) - 1
        self.send(self.server(), Request(client=self.id, number=number, command=command, done=done))

    @on(Reply)
    def reply(self, msg, sender):
        if msg.number in self._calls:
            _, later, timer = self._calls.pop(msg.number)
            timer.cancel()
            self.answer(later, msg)


class StoreNode(Node):
    def start(self):
        self.store = Store()

    @on(Request)
    def request(self, msg, sender):
        return self.store.apply(msg)
