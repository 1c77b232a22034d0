# loses = ["spread", "heal", "relay", "remove", "conflict", "restart"]


ELEMENTS = set()


class Replica(Node):
    def start(self):
        if self.now == 0:
            ELEMENTS.clear()

    @on(Add, Remove)
    def update(self, msg, sender):
        (ELEMENTS.add if isinstance(msg, Add) else ELEMENTS.discard)(msg.element)
        return AddOk() if isinstance(msg, Add) else RemoveOk()

    @on(Read)
    def read(self, msg, sender):
        return ReadOk(sorted(ELEMENTS))
