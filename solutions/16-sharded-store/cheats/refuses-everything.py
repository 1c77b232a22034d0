# loses = ["one", "moves", "together", "everything"]


class Server(Node):
    """Sorry, somebody was quicker."""

    def start(self):
        self.owns = []

    @on(Transact)
    def transact(self, msg, sender):
        return Outcome(committed=False, answers=[])
