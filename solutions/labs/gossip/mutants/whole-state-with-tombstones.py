# loses.lean = ["Traffic", "history"]
"""State-based: each change is sent to all, and the whole state goes to one peer after another."""


class State(Message):
    added: list[tuple[int, str, int]]  # element, origin, number
    removed: list[tuple[int, str, int]]


class Replica(Node):
    def start(self):
        self._added = {tag for tag, removed in self.disk.items()}
        self._removed = {tag for tag, removed in self.disk.items() if removed}
        self.turn = self.random.randrange(len(self.peers))
        self.every(0.25, self.gossip)

    def merge(self, added, removed):
        for tag in sorted(set(removed) - self._removed):
            self.disk[tag] = True
        self._removed.update(removed)
        for tag in sorted(set(added) - self._added - self._removed):
            self.disk[tag] = False
        self._added.update(added, removed)

    def change(self, added, removed):
        self.merge(added, removed)
        self.broadcast(State(added, removed))

    def gossip(self):
        self.turn = (self.turn + 1) % len(self.peers)
        self.send(self.peers[self.turn], State(sorted(self._added), sorted(self._removed)))

    @on(Add)
    def add(self, msg, sender):
        self.change([(msg.element, self.id, len(self._added))], [])
        return AddOk()

    @on(Remove)
    def remove(self, msg, sender):
        self.change([], sorted(tag for tag in self._added if tag[0] == msg.element))
        return RemoveOk()

    @on(Read)
    def read(self, msg, sender):
        return ReadOk(sorted({tag[0] for tag in self._added - self._removed}))

    @on(State)
    def receive_state(self, msg, sender):
        self.merge(msg.added, msg.removed)
