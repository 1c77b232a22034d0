# loses = ["quiet", "restarts"]


class Replica(Node):
    """All replicas agree, because none of them ever changes."""

    def start(self):
        self.largest = 0

    @on(Add, Largest)
    def learn(self, msg, sender):
        pass
