"""Three banks that each break one rule of the snapshot, for the unit "A picture of everything at once"."""

from labkit.protocols.chandy_lamport import Branch, Marker


class NoChannels(Branch):
    """Records the tills, and not the money that is under way."""

    def receive_transfer(self, msg, sender):
        self.money += msg.amount


class LateMarkers(Branch):
    """Sends its markers 20 ms after it has recorded its till."""

    def record(self, snapshot):
        self.recorded = self.recorded | {snapshot: self.money}
        self.channels = self.channels | {snapshot: {peer: [] for peer in self.peers}}
        self._open[snapshot] = set(self.peers)
        for peer in self.peers:
            self.after(0.020, self.mark, peer, snapshot)

    def mark(self, peer, snapshot):
        self.send(peer, Marker(number=self.number(peer), snapshot=snapshot))


class Overtaking(Branch):
    """Takes messages as they come, not in the order in which they were sent."""

    def in_order(self, msg, sender):
        return [msg]
