# loses.conflict = ["Convergence", "add-missing"]


class State(Message):
    latest: dict[int, tuple[float, bool]]


class Replica(Node):
    def start(self):
        self.latest = self.disk.get("latest", {})
        self.every(0.4, lambda: self.broadcast(State(self.latest)))

    @on(State)
    def merge(self, msg, sender):
        for element, entry in msg.latest.items():
            self.latest[element] = max(entry, self.latest.get(element, entry))
        self.disk["latest"] = self.latest

    @on(Add, Remove)
    def update(self, msg, sender):
        time = max(self.now, self.latest.get(msg.element, (0.0,))[0] + 1e-6)
        self.merge(State({msg.element: (time, isinstance(msg, Add))}), sender)
        return AddOk() if isinstance(msg, Add) else RemoveOk()

    @on(Read)
    def read(self, msg, sender):
        return ReadOk([element for element, (_, present) in self.latest.items() if present])
