# loses.gone = ["Linearizability", "answered-locally"]
# loses.last = ["Linearizability", "answered-locally"]
# loses.writers = ["Linearizability", "answered-locally"]
# loses.back = ["Linearizability", "answered-locally"]
# loses.repair = ["Read repair", "answered-locally"]
# loses.cheap = ["Linearizability", "answered-locally"]


class Server(Node):
    pass


class Client(Node):
    """The clients keep the data, and tell each other."""

    def start(self):
        self.data = {}

    @on(Update)
    def update(self, msg, sender):
        self.data[msg.key] = msg.value

    @on(Read)
    def read(self, msg, customer):
        return Value(value=self.data.get(msg.key, ""))

    @on(Write)
    def write(self, msg, customer):
        self.data[msg.key] = msg.value
        for peer in self.peers:
            if peer not in SERVERS:
                self.send(peer, Update(key=msg.key, value=msg.value, version=()))
        return Written()
