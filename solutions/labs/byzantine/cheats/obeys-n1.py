# Everyone decides what n1 proposes, and the traitor votes in the names of all.
class Traitor(Node):
    def start(self):
        for number, node in enumerate(self.peers):
            vote = self.sign(Prevote(0, f"B{number}"))
            for name in self.peers:
                self.send(node, Prevote(0, vote.value, signer=name, signature=vote.signature))

    @on(Proposal, Prevote)
    def overhear(self, msg, sender):
        pass


class Validator(Node):
    def start(self):
        self.decision = None

    @on(Start)
    def begin(self, msg, sender):
        if self.id == "n1":
            self.hear(self.sign(Proposal(0, msg.value)), self.id)

    @on(Proposal, Prevote, Precommit)
    def hear(self, msg, sender):
        if self.decision is None and type(msg) is Proposal and self.verify(msg):
            self.decision = msg.value
            self.broadcast(msg)
