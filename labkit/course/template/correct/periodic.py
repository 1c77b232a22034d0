class Replica(Node):
    """Sends its number to the others ten times a second."""

    def start(self):
        self.largest = self.disk.get("largest", 0)
        self.every(0.1, lambda: self.broadcast(Largest(number=self.largest)))

    @on(Add, Largest)
    def learn(self, msg, sender):
        self.largest = self.disk["largest"] = max(self.largest, msg.number)
