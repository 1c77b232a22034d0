"""Consistent global snapshots by markers, in a bank whose branches transfer money to each other.

K. Mani Chandy and Leslie Lamport, "Distributed Snapshots: Determining Global States of Distributed
Systems", ACM Transactions on Computer Systems 3(1), 1985, section 3. The paper assumes reliable
FIFO channels. `Fifo` restores the order of messages, but the network must not lose any. The paper
leaves open how the recorded states are collected: here each branch reports to the initiator.
Several snapshots can run at once, under different names.
"""

from labkit import Message, Node, on


class Fifo(Node):
    """A node with FIFO channels.

    Each message that it sends has a field `number`, taken from `number(to)`. `in_order(msg,
    sender)` holds back early messages and returns those that can be handled now.
    """

    def start(self):
        self._sent = {}  # receiver -> the number of the last message sent
        self._last_handled = {}  # sender -> the number of the last message handled
        self._early = {}  # sender -> number -> a message that has overtaken earlier ones

    def number(self, to):
        """The number of the next message to `to`: 1, 2, 3, ..."""
        self._sent[to] = self._sent.get(to, 0) + 1
        return self._sent[to]

    def in_order(self, msg, sender):
        """The messages that can be delivered in order now that `msg` has arrived.

        Duplicates are dropped.
        """
        early_messages = self._early.setdefault(sender, {})
        if msg.number > self._last_handled.get(sender, 0):
            early_messages[msg.number] = msg
        deliverable = []
        while (next_number := self._last_handled.get(sender, 0) + 1) in early_messages:
            deliverable.append(early_messages.pop(next_number))
            self._last_handled[sender] = next_number
        return deliverable


class Transfer(Message):
    """Money in flight from one branch to another."""

    number: int  # its position in the channel
    amount: int


class Marker(Message):
    """Separates the messages on a channel that were sent before the snapshot from later ones."""

    number: int
    snapshot: str


class Report(Message):
    """A branch's recorded state and that of its incoming channels, for the initiator."""

    number: int
    snapshot: str
    money: int
    channels: dict[str, list[int]]


class Branch(Fifo):
    """A branch of a bank.

    `snapshots` holds the completed snapshots that it initiated, with each branch's report.
    """

    drawn = {"protocol": "chandy_lamport", "show": ["recorded"]}
    OPENING = 100  # the money of each branch at the start
    PAUSE = (0.0, 0.05)  # seconds between two transfers

    def start(self):
        super().start()
        self.money = self.OPENING
        self.recorded = {}  # snapshot -> this branch's money when it recorded its state
        self.channels = {}  # snapshot -> sender -> the amounts that were in flight to this branch
        self.snapshots = {}
        self._open = {}  # snapshot -> the senders whose marker has not arrived
        self._reports = {}  # snapshot -> branch -> its report
        self.after(self.random.uniform(*self.PAUSE), self.trade)

    # --- The bank

    def trade(self):
        """A customer sends money to another branch."""
        if self.money:
            self.transfer(self.random.choice(self.peers), self.random.randint(1, self.money))
        self.after(self.random.uniform(*self.PAUSE), self.trade)

    def transfer(self, to, amount):
        """Send `amount` of this branch's money to the branch `to`."""
        self.money -= amount
        self.send(to, Transfer(number=self.number(to), amount=amount))

    @on(Transfer, Marker, Report)
    def take(self, msg, sender):
        """Handle each channel's messages in FIFO order, as the algorithm requires."""
        rules = {Transfer: self.receive_transfer, Marker: self.receive_marker, Report: self.collect}
        for message in self.in_order(msg, sender):
            rules[type(message)](message, sender)

    def receive_transfer(self, msg, sender):
        """Credit the money.

        If the channel's marker has not arrived yet, record the transfer as in flight.
        """
        self.money += msg.amount
        for snapshot, channels in self._open.items():
            if sender in channels:
                recorded = self.channels[snapshot]
                amounts = recorded | {sender: [*recorded[sender], msg.amount]}
                self.channels = self.channels | {snapshot: amounts}

    # --- The snapshot (section 3)

    def begin(self, snapshot):
        """Initiate `snapshot`, named after this node.

        Section 3.3: a process may record "its state spontaneously, without receiving markers from
        other processes".
        """
        self.record(f"{self.id} {snapshot}")

    def record(self, snapshot):
        """Record this branch's state for `snapshot`, and send markers.

        This is the Marker-Sending Rule: for each channel c directed away from p, "p sends one
        marker along c after p records its state and before p sends further messages along c".
        """
        self.recorded = self.recorded | {snapshot: self.money}
        self.channels = self.channels | {snapshot: {peer: [] for peer in self.peers}}
        self._open[snapshot] = set(self.peers)
        for peer in self.peers:
            self.send(peer, Marker(number=self.number(peer), snapshot=snapshot))

    def receive_marker(self, msg, sender):
        """Stop recording the channel on which a marker has arrived.

        This is the Marker-Receiving Rule: "if q has not recorded its state", it does so now, and
        "records the state c as the empty sequence". Otherwise the state of c is "the sequence of
        messages received along c after q's state was recorded and before q received the marker
        along c".
        """
        if msg.snapshot not in self.recorded:
            self.record(msg.snapshot)
        self._open[msg.snapshot] -= {sender}
        if not self._open[msg.snapshot]:
            self.finish(msg.snapshot)

    def finish(self, snapshot):
        """A marker has come along every channel: this branch's part of the snapshot is complete."""
        owner = snapshot.split()[0]
        number = 0 if owner == self.id else self.number(owner)
        report = Report(
            number=number,
            snapshot=snapshot,
            money=self.recorded[snapshot],
            channels=self.channels[snapshot],
        )
        if owner == self.id:
            self.collect(report, self.id)
        else:
            self.send(owner, report)

    def collect(self, report, sender):
        """The initiator assembles the snapshot from each branch's `report`."""
        reports = self._reports.setdefault(report.snapshot, {})
        reports[sender] = report
        if len(reports) == len(self.peers) + 1:
            self.snapshots = self.snapshots | {report.snapshot: dict(sorted(reports.items()))}


def total(snapshot):
    """Return all the money of a snapshot: in the branches, and in the channels between them."""
    money = 0
    for report in snapshot.values():
        money += report.money
        money += sum(sum(amounts) for amounts in report.channels.values())
    return money
