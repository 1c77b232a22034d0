"""Multi-Paxos: a replicated log, whose i-th command is what the i-th instance of Paxos chooses.

Leslie Lamport, "Paxos Made Simple", ACM SIGACT News 32(4), 2001, section 3. Robbert van Renesse and
Deniz Altinbuken, "Paxos Made Moderately Complex", ACM Computing Surveys 47(3), 2015, has the same
in more detail. Client sessions are in `labkit.protocols.sessions`. How servers notice that the
leader is gone, and how those that missed something catch up, the first paper leaves open: here
leaders send heartbeats, and whoever lacks a command asks for it.

Limitations: without a majority that can talk, clients wait; and a server that loses its disk may
break its promises.
"""

from labkit import Message, Node, on
from labkit.protocols.sessions import Append, Cas, Command, Get, Put, Refused, execute_once


class Entry(Message):
    """A command for the state machine, and its client.

    An entry without a command is a no-op that fills a gap.
    """

    command: Command | None = None
    client: str = ""


class Proposal(Message):
    """The proposal, numbered `n`, of an entry for the slot `index` of the log."""

    index: int
    n: int
    entry: Entry


class Prepare(Message):
    """Phase 1a of all instances from `first` on, in "a single reasonably short message"."""

    n: int
    first: int


class Promise(Message):
    """Phase 1b of all these instances: what this server knows to be chosen, and what else it has
    accepted.
    """

    n: int
    first: int
    chosen: list[Entry]
    accepted: list[Proposal]


class Accept(Message):
    """Phase 2a of one instance."""

    proposal: Proposal


class Accepted(Message):
    """Phase 2b of one instance."""

    n: int
    index: int


class Outbid(Message):
    """Section 2.2: an acceptor that ignores a request "should probably inform the proposer": it has
    promised `n`.
    """

    n: int


class Heartbeat(Message):
    """The leader is alive. Everything up to `chosen` is chosen."""

    n: int
    chosen: int


class Missing(Message):
    """A request for the chosen entries from the index `first` on."""

    first: int


class Chosen(Message):
    """The chosen entries from the index `first` on."""

    first: int
    entries: list[Entry]


class MultiPaxos(Node):
    """A server: proposer, acceptor and learner of every instance. Indexes count from 1."""

    HEARTBEAT = 0.050  # seconds
    PATIENCE = (0.150, 0.300)  # seconds without a leader, after which a server wants to lead
    BATCH = 100  # entries in one message, at most

    def start(self):
        """On boot: what an acceptor must remember, and what is known to be chosen, is on stable
        storage.
        """
        self.promised = self.disk.get("promised", 0)
        # index: the highest-numbered proposal accepted for it
        self.accepted = self.disk.get("accepted", {})
        self.log = self.disk.get("log", [])  # what is known to be chosen, without gaps
        self.store = {}
        self.sessions = {}
        for entry in self.log:
            self.execute(entry)
        self.role = "follower"
        self.leader = None
        self.n = 0  # the number of this server's own proposals
        self.promises = {}  # who has promised, and what they had accepted
        self.proposals = {}  # index: who has accepted the leader's proposal
        self.ahead = {}  # index: what was chosen there, beyond a gap
        self._waiting = {}
        self._overdue = set()
        self.timer = self.after(self.random.uniform(*self.PATIENCE), self.prepare)
        self.every(self.HEARTBEAT, self.heartbeat)

    def is_majority(self, servers):
        """Whether `servers` are more than half of the cluster."""
        return 2 * len(servers) > len(self.peers) + 1

    # --- phase 1, of all instances at once

    def next_number(self):
        """Section 2.5: "different proposers choose their numbers from disjoint sets of numbers"."""
        everyone = sorted([*self.peers, self.id])
        return (self.promised // len(everyone) + 1) * len(everyone) + everyone.index(self.id)

    def prepare(self):
        """Phase 1a, when no leader has been heard from.

        The server first promises its own number, which puts that number on stable storage so that
        it is never reused.
        """
        self.follow(self.next_number(), None)
        self.role, self.n = "candidate", self.promised
        self.promises = {self.id: list(self.accepted.values())}
        self.broadcast(Prepare(n=self.n, first=len(self.log) + 1))
        self.count_promises()

    def follow(self, n, leader):
        """Promise the number `n`, and become a follower of `leader` (None if it is unknown)."""
        if n > self.promised:
            self.promised = self.disk["promised"] = n
        if self.role == "leader":
            # what becomes of these commands is not this server's to say any more
            self._waiting = {}
        self.role = "follower"
        self.leader = leader
        self.timer.reset(self.random.uniform(*self.PATIENCE))

    @on(Prepare)
    def prepare_request(self, msg, sender):
        """Phase 1b: "a server (acting as acceptor) can respond for all instances with a single
        reasonably short message".
        """
        if msg.n <= self.promised:
            return Outbid(n=self.promised)
        self.follow(msg.n, None)
        chosen = self.log[msg.first - 1 :]
        accepted = list(self.accepted.values())
        return Promise(n=msg.n, first=msg.first, chosen=chosen, accepted=accepted)

    @on(Promise)
    def promise(self, msg, sender):
        """Count a promise for the current ballot, and learn the chosen entries that it reports."""
        if self.role == "candidate" and msg.n == self.n:
            self.learn(msg.first, msg.chosen)
            self.promises = self.promises | {sender: msg.accepted}
            self.count_promises()

    @on(Outbid)
    def outbid(self, msg, sender):
        """Step down on learning of a higher proposal number."""
        if msg.n > self.promised:
            self.follow(msg.n, None)

    def count_promises(self):
        """With a majority, lead: propose again whatever may have been chosen, and fill the gaps
        with no-ops.
        """
        if self.role != "candidate" or not self.is_majority(self.promises):
            return
        self.role, self.leader, self.proposals = "leader", self.id, {}
        self.timer.cancel()
        told = [proposal for accepted in self.promises.values() for proposal in accepted]
        # the last index that is in use
        self.last = max([len(self.log), *(proposal.index for proposal in told)])
        for index in range(len(self.log) + 1, self.last + 1):
            self.propose(
                index,
                self.entry_to_propose([proposal for proposal in told if proposal.index == index]),
            )
        self.heartbeat()

    def entry_to_propose(self, accepted):
        """Property P2c: the entry of the highest-numbered proposal in `accepted`, or a no-op if
        there is none.
        """
        return max(accepted, key=lambda proposal: proposal.n).entry if accepted else Entry()

    # --- phase 2, of one instance after the other

    @on(Get, Put, Append, Cas)
    def command(self, msg, sender):
        """A client's command becomes the next one. "The leader can propose command 142 before it
        learns that its proposed command 141 has been chosen".
        """
        if self.role != "leader":
            return Refused(leader=self.leader)
        self.last += 1
        self._waiting[self.last] = later = self.later()
        self.propose(self.last, Entry(command=msg, client=sender))
        return later

    def propose(self, index, entry):
        """Phase 2a: propose `entry` for the slot `index`. The leader is an acceptor, too."""
        proposal = Proposal(index=index, n=self.n, entry=entry)
        self.accept(proposal)
        self.proposals[index] = {self.id}
        self.broadcast(Accept(proposal=proposal))
        self.count_acceptors(index)

    def accept(self, proposal):
        """Accept `proposal`. It is on stable storage before any reply is sent (section 2.5)."""
        if proposal.index > len(self.log):
            self.accepted = self.accepted | {proposal.index: proposal}
            self.disk["accepted"] = self.accepted

    @on(Accept)
    def accept_request(self, msg, sender):
        """Phase 2b: "it accepts the proposal unless it has already responded to a prepare request
        having a number greater than n".
        """
        if msg.proposal.n < self.promised:
            return Outbid(n=self.promised)
        self.follow(msg.proposal.n, sender)
        self.accept(msg.proposal)
        return Accepted(n=msg.proposal.n, index=msg.proposal.index)

    @on(Accepted)
    def accepted_request(self, msg, sender):
        """Count an acceptance of the leader's current proposal."""
        if self.role == "leader" and msg.n == self.n and msg.index in self.proposals:
            self.proposals[msg.index] = self.proposals[msg.index] | {sender}
            self.count_acceptors(msg.index)

    def count_acceptors(self, index):
        """The leader, as "distinguished learner" (section 2.3), learns slot `index` once a majority
        has accepted.
        """
        if self.is_majority(self.proposals[index]):
            del self.proposals[index]
            self.learn(index, [self.accepted[index].entry])

    # --- learning what was chosen

    def learn(self, first, entries):
        """Learn the chosen `entries` from slot `first` on, and execute them in log order, up to the
        first gap.
        """
        self.ahead = self.ahead | {
            index: entry for index, entry in enumerate(entries, first) if index > len(self.log)
        }
        while len(self.log) + 1 in self.ahead:
            index = len(self.log) + 1
            self.log = [*self.log, self.ahead.pop(index)]
            answer = self.execute(self.log[-1])
            if index in self._waiting:
                self.answer(self._waiting.pop(index), answer)
        self.disk["log"] = self.log
        self.accepted = {
            index: proposal for index, proposal in self.accepted.items() if index > len(self.log)
        }
        self.disk["accepted"] = self.accepted
        self.proposals = {
            index: who for index, who in self.proposals.items() if index > len(self.log)
        }

    def execute(self, entry):
        """Apply the command of `entry` once, unless it is a no-op."""
        if entry.command is not None:
            return execute_once(self.store, self.sessions, entry.client, entry.command)

    def heartbeat(self):
        """The leader says that it is alive, and how much is chosen. "When the leader fails to
        receive the expected response to its phase 2 messages ..., it will retransmit those
        messages".
        """
        if self.role != "leader":
            return
        self.broadcast(Heartbeat(n=self.n, chosen=len(self.log)))
        for index in self._overdue & set(self.proposals):
            for peer in self.peers:
                if peer not in self.proposals[index]:
                    self.send(peer, Accept(proposal=self.accepted[index]))
        self._overdue = set(self.proposals)

    @on(Heartbeat)
    def heard(self, msg, sender):
        """On a heartbeat, learn the chosen entries that were accepted from this leader, and request
        any others.
        """
        if msg.n < self.promised:
            return Outbid(n=self.promised)
        self.follow(msg.n, sender)
        entries = []
        for index in range(len(self.log) + 1, msg.chosen + 1):
            if index not in self.accepted or self.accepted[index].n != msg.n:
                self.send(sender, Missing(first=index))
                break
            entries.append(self.accepted[index].entry)
        if entries:
            self.learn(len(self.log) + 1, entries)

    @on(Missing)
    def tell(self, msg, sender):
        """Send chosen entries to a server that lacks them."""
        return Chosen(first=msg.first, entries=self.log[msg.first - 1 :][: self.BATCH])

    @on(Chosen)
    def told(self, msg, sender):
        """Only a follower learns from others.

        A late answer may tell what was chosen under a higher number, and a leader would then report
        its own proposal for that index as chosen, to its client and to its followers.
        """
        if self.role == "follower":
            self.learn(msg.first, msg.entries)
