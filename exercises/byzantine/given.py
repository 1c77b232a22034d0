"""The given cells of byzantine.ipynb. `labkit release` generates this file."""

# Run this cell: it defines the messages. Click here to read them.
from labkit import Cluster, Message, Node, Signed, on

TIMEOUT = 0.1  # seconds; enough for every step once the network is timely


class Start(Message):  # a client gives a validator its own value; there is no reply
    value: str


class Proposal(Signed):
    round: int
    value: str
    valid_round: int = -1  # an earlier round in which a quorum prevoted for this value, or -1


class Prevote(Signed):
    round: int
    value: str | None  # None is "nil": a vote for no value


class Precommit(Signed):
    round: int
    value: str | None


def proposer(round: int, size: int) -> str:
    """Whose turn it is to propose, among `size` nodes."""
    return f"n{round % size + 1}"


def valid(value: str) -> bool:
    """Whether a value is a well-formed block. Every client's value is."""
    return value.startswith("B")

# Run this cell: it defines Hasty, the node that you attack. Click here to read it.
class Hasty(Node):
    drawn = {"watch": "decision"}

    def start(self):
        self.round = -1
        self.decision = None
        self._size = len(self.peers) + 1
        self._votes = {}
        self.next_round()

    def next_round(self):
        self.round = self.round + 1
        self._voted = False
        self.after(0.2, self.next_round)
        if proposer(self.round, self._size) == self.id:
            self.tell_all(Proposal(self.round, self.decision or f"B-{self.id}"))

    def tell_all(self, msg):
        for node in (self.id, *self.peers):
            self.send(node, self.sign(msg))

    @on(Proposal)
    def vote(self, msg, sender):
        in_turn = msg.round == self.round and msg.signer == proposer(msg.round, self._size)
        if in_turn and self.verify(msg) and not self._voted and self.decision in (None, msg.value):
            self._voted = True
            self.tell_all(Prevote(msg.round, msg.value))

    @on(Prevote)
    def count(self, msg, sender):
        if self.verify(msg):
            voters = self._votes.setdefault((msg.round, msg.value), set())
            voters.add(msg.signer)
            if len(voters) > self._size / 2 and self.decision is None:
                self.decision = msg.value

# Run this cell: it defines the Puppet, through which the checks lie. You need not read it.
class Script(Message):
    # each has a delay, the receivers, a class name, a false signer or "", and the fields
    lies: list[list]


class Puppet(Node):
    def start(self):
        self.character = "traitor"  # for the animation

    @on(Script)
    def obey(self, msg, sender):
        for delay, receivers, name, signer, *fields in msg.lies:
            kind = {"Proposal": Proposal, "Prevote": Prevote, "Precommit": Precommit}[name]
            signature = self.sign(kind(*fields)).signature  # invalid if the signer is false
            lie = kind(*fields, signer=signer or self.id, signature=signature)
            self.after(delay, self.tell, receivers, lie)

    def tell(self, receivers, lie):
        for node in receivers:
            self.send(node, lie)

    @on(Message)
    def ignore(self, msg, sender):
        pass
