"""A failure detector with heartbeats and timeouts, in which each process watches all others.

Tushar Deepak Chandra and Sam Toueg, "Unreliable Failure Detectors for Reliable Distributed
Systems", Journal of the ACM 43(2), 1996: Figure 10, in section 9.1. There, a process checks
periodically whether it has heard from each peer. Here each peer has a timer, so a timeout is exact.

With `INCREMENT` at zero the timeout is fixed, as in most real programs, and the detector is
accurate only while message delays stay below it. With a positive `INCREMENT`, each false suspicion
lengthens the timeout, and the detector is eventually perfect if delays are eventually bounded.
"""

from labkit import Message, Node, on


class Alive(Message):
    """A heartbeat: the paper's "q-is-alive"."""


class FixedTimeout(Node):
    """Suspects a peer after `TIMEOUT` seconds of silence, and trusts it again after a heartbeat."""

    drawn = {"protocol": "failure_detector", "show": []}
    INTERVAL = 0.1  # seconds between two heartbeats
    TIMEOUT = 0.25  # the initial timeout for each peer, in seconds: one lost heartbeat is tolerated
    INCREMENT = 0.0  # seconds by which a timeout grows when it has proved too short

    def start(self):
        self.suspects = set()  # the paper's output_p
        self.timeouts = dict.fromkeys(self.peers, self.TIMEOUT)  # the paper's delta_p(q)
        self._timers = {q: self.after(self.TIMEOUT, self.time_out, q) for q in self.peers}
        self.say_alive()
        self.every(self.INTERVAL, self.say_alive)

    def say_alive(self):
        """Task 1: "send p-is-alive to all"."""
        self.broadcast(Alive())

    def time_out(self, q):
        """Task 2: "p times-out on q: it now suspects q has crashed"."""
        self.suspects = self.suspects | {q}
        self.note(f"suspects {q}")

    @on(Alive)
    def receive_alive(self, msg, q):
        """Task 3: "when receive q-is-alive for some q"."""
        if q in self.suspects:
            self.repent(q)
        self._timers[q].reset(self.timeouts[q])

    def repent(self, q):
        """Withdraw a false suspicion: "p repents on q, and increases its time-out period"."""
        self.suspects = self.suspects - {q}
        self.note(f"trusts {q} again")
        if self.INCREMENT:
            self.timeouts = self.timeouts | {q: self.timeouts[q] + self.INCREMENT}
