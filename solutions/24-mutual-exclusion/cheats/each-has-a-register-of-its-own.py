# loses = ["register"]


class Replica(Server):
    """Each has its own value, and tells the others."""

    def start(self):
        self.value = None

    @on(Update)
    def update(self, msg, sender):
        self.value = msg.value

    @on(Read)
    def read(self, msg, sender):
        return Value(self.value)

    @on(Write)
    def write(self, msg, sender):
        self.value = msg.value
        self.broadcast(Update((0, ""), msg.value))
        return Written()
