"""The given cells of snapshot.ipynb. `labkit release` generates this file."""

# Run this cell: it defines the messages and the base class Branch. Click here to read them.
from labkit import Cluster, Message, Node, on


class Pay(Message):  # a client asks a branch to send money to another branch
    to: str
    amount: int


class Audit(Message):  # an auditor requests a snapshot
    snapshot: str  # its name, such as "n1/402", where n1 is the initiator


class Transfer(Message):  # money in flight
    number: int  # the sequence number in its channel: self.number(to)
    amount: int


class Marker(Message):  # separates the messages sent before the snapshot from those sent after it
    number: int
    snapshot: str


class Report(Message):  # a branch sends its recorded state to the initiator
    number: int
    snapshot: str
    money: int
    channels: dict[str, list[int]]  # sender -> the amounts that were in flight to this branch


class Branch(Node):
    """A branch of a bank: it sends money for clients, and starts snapshots for auditors."""

    drawn = {"show": ["balance_in"]}

    def start(self):
        self.money = 100
        # completed snapshots that this branch initiated: name -> branch -> its Report
        self.snapshots = {}
        self.local_states = {}  # for the checks: snapshot -> the local state when it was recorded
        self.balance_in = {}  # for the pictures: snapshot -> the balance when it was recorded
        self._sent = {}
        self._credited = {}

    @on(Pay)
    def pay(self, msg, sender):
        if msg.amount <= self.money:
            self.money -= msg.amount
            self.send(msg.to, Transfer(self.number(msg.to), msg.amount))

    @on(Audit)
    def audit(self, msg, sender):
        self.begin(msg.snapshot)

    def number(self, to):
        """The sequence number of the next message of any kind to `to`: 1, 2, 3, ..."""
        self._sent[to] = self._sent.get(to, 0) + 1
        return self._sent[to]

    def take(self, transfer, sender):
        """Credit a transfer to this branch."""
        self.money += transfer.amount
        self._credited[sender] = (*self._credited.get(sender, ()), transfer.number)
        self.note(f"took {transfer.amount} from {sender}, number {transfer.number}")

    def record(self, snapshot):
        """Record the local state for a snapshot. Returns the balance."""
        if snapshot in self.local_states:
            raise RuntimeError(
                f"{self.id} records {snapshot} again: only the first marker makes a branch record"
            )
        self.local_states[snapshot] = {
            "money": self.money,
            "sent": dict(self._sent),
            "taken": dict(self._credited),
        }
        self.balance_in[snapshot] = self.money
        self.note(f"recorded {snapshot} with {self.money}")
        return self.money
