# loses.shares = ["Configurations", "wrong-servers"]
# loses.one = ["Configurations", "wrong-servers"]
# loses.moves = ["Configurations", "wrong-servers"]
# loses.stalled = ["Configurations", "wrong-servers"]
# loses.large = ["Configurations", "wrong-servers"]
# loses.lost = ["Configurations", "wrong-number"]
# loses.returns = ["Configurations", "wrong-servers"]
# loses.crashes = ["Configurations", "wrong-servers"]
# loses.controller = ["Configurations", "wrong-servers"]


class Controller(Node):
    """It has a disk, and never leaves."""

    def start(self):
        self.number = 0

    @on(Join, Leave, Move, GetConfig)
    def config(self, msg, sender):
        return Config(number=1, servers=["n1"], owners=["n1"] * SHARDS)

    @on(Request)
    def request(self, msg, sender):
        self.store = Store()
        vars(self.store).update(self.disk.get("store", {}))
        reply = self.store.apply(msg)
        self.disk["store"] = vars(self.store)
        return reply


class Server(Node):
    pass


class Clerk(Client):
    def server(self):
        return "controller"
