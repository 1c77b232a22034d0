# The server keeps a checkpoint and a short journal. The client has no coroutines, and uses a new
# range of numbers after each boot.
from copy import deepcopy


class Store:
    def __init__(self):
        self.values = {}
        self.sessions = {}  # client -> {"floor": number, "replies": [[number, answer], ...]}

    def apply(self, request):
        session = self.sessions.setdefault(request.client, {"floor": 0, "replies": []})
        session["floor"] = max(session["floor"], request.done)
        session["replies"] = [
            [number, answer] for number, answer in session["replies"] if number > session["floor"]
        ]
        if request.number <= session["floor"]:
            return None
        for number, answer in session["replies"]:
            if number == request.number:
                return Reply(number=number, answer=answer)
        command = request.command
        answer = self.values.get(command.key, "")
        if not isinstance(command, Get):
            answer = command.value if isinstance(command, Put) else answer + command.value
            self.values[command.key] = answer
        session["replies"].append([request.number, answer])
        return Reply(number=request.number, answer=answer)


class Server(Node):
    def start(self):
        self.store = Store()
        vars(self.store).update(deepcopy(self.disk.get("checkpoint", {})))
        self._journal = list(self.disk.get("journal", []))
        # A request that the checkpoint already includes is a duplicate, and has no effect.
        for request in self._journal:
            self.store.apply(request)

    @on(Request)
    def request(self, msg, sender):
        if len(self._journal) >= 3:
            self.disk["checkpoint"] = deepcopy(vars(self.store))
            self._journal = []
        self._journal = [*self._journal, msg]
        self.disk["journal"] = self._journal
        return self.store.apply(msg)


class Client(Node):
    def start(self):
        self.disk["life"] = self.disk.get("life", -1) + 1
        self._last_number = self.disk["life"] * 10**9
        self._pending = {}  # number -> the command, and the deferred reply to its user

    def server(self):
        return "server"

    @on(Get, Put, Append)
    def ask(self, msg, user):
        self._last_number += 1
        later = self.later()
        self._pending[self._last_number] = (msg, later)
        self.transmit(self._last_number)
        return later

    def transmit(self, number):
        if number in self._pending:
            command, _ = self._pending[number]
            done = min(self._pending) - 1
            request = Request(client=self.id, number=number, command=command, done=done)
            self.send(self.server(), request)
            self.after(0.2, self.transmit, number)

    @on(Reply)
    def replied(self, msg, sender):
        if msg.number in self._pending:
            _, later = self._pending.pop(msg.number)
            self.answer(later, msg)


class StoreNode(Node):
    def start(self):
        self.store = Store()

    @on(Request)
    def request(self, msg, sender):
        return self.store.apply(msg)
