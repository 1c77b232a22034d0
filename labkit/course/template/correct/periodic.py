class Replica(Node):
    """Sends its number to one peer at a time, in turn."""

    def start(self):
        self.largest = self.disk.get("largest", 0)
        self._turn = 0
        self.every(0.05, self.tell)

    def tell(self):
        self._turn += 1
        peer = self.peers[self._turn % len(self.peers)]
        self.send(peer, Largest(number=self.largest))

    @on(Add, Largest)
    def learn(self, msg, sender):
        self.largest = max(self.largest, msg.number)
        self.disk["largest"] = self.largest
