"""Election in a ring of one direction: the highest number comes home.

Ernest Chang and Rosemary Roberts, "An Improved Algorithm for Decentralized Extrema-Finding in
Circular Configurations of Processes", Communications of the ACM 22(5), 1979. The paper assumes a
ring that loses nothing and of which no process fails during the election. If all begin at once,
numbers travel n·H(n) steps on average over all orders of the ring, and n(n+1)/2 at worst; n more
tell everybody who was elected.
"""

from labkit import Message, Node, on


class Election(Message):
    """Somebody with this number stands."""

    number: int


class Elected(Message):
    """This number was elected."""

    number: int


class ChangRoberts(Node):
    """A process of the ring, which runs through the nodes in the order of their ids.

    It uses only its own number and its successor, `right`. NUMBERS holds the distinct numbers of
    n1, n2, ...; by default they are 1, 2, ...
    """

    NUMBERS = ()
    WAIT = 0.0  # seconds until it stands by itself; None: only when another does
    drawn = {"label": "number"}

    def start(self):
        around = sorted((self.id, *self.peers), key=lambda id: (len(id), id))
        here = around.index(self.id)
        self.right = around[(here + 1) % len(around)]
        place = int(self.id[1:])
        self.number = self.NUMBERS[place - 1] if self.NUMBERS else place
        # the leader's number
        self.role = "follower"
        self.leader = None
        self.participant = False
        if self.WAIT is not None:
            self.after(self.WAIT, self.stand)

    def stand(self):
        """A process that wants an election sends its own number around."""
        if not self.participant:
            self.participant = True
            self.role = "candidate"
            self.send(self.right, Election(number=self.number))

    @on(Election)
    def election(self, msg, sender):
        """A higher number is passed on, a lower one is not (its sender stands in vain; but I
        stand); and whose own number comes home has the highest.
        """
        if msg.number > self.number:
            self.participant = True
            self.role = "follower"
            self.send(self.right, msg)
        elif msg.number < self.number:
            self.stand()
        else:
            self.role, self.leader = "leader", self.number
            self.send(self.right, Elected(number=self.number))

    @on(Elected)
    def elected(self, msg, sender):
        """The news goes round once."""
        self.participant = False
        if msg.number != self.number:
            self.role = "follower"
            self.leader = msg.number
            self.send(self.right, msg)
