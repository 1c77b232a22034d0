# loses.retries = ["Linearizability", "answered-locally"]
# loses.once = ["Linearizability", "answered-locally"]
# loses.order = ["Linearizability", "answered-locally"]
# loses.crash = ["Linearizability", "answered-locally"]
# loses.memory = ["Linearizability", "answered-locally"]


class Server(Node):
    pass


class Client(Node):
    """A client that is a store itself."""

    def start(self):
        self.data = {}

    @on(Get, Put, Append)
    def ask(self, msg, user):
        old = self.data.get(msg.key, "")
        self.data[msg.key] = (
            old if type(msg) is Get else msg.value if type(msg) is Put else old + msg.value
        )
        return Reply(number=1, answer=self.data[msg.key])


class StoreNode(Server):
    pass
