"""Multi-Paxos: a replicated log, whose i-th command is what the i-th instance of Paxos chooses.

Leslie Lamport, "Paxos Made Simple", ACM SIGACT News 32(4), 2001, section 3. Robbert van Renesse and
Deniz Altinbuken, "Paxos Made Moderately Complex", ACM Computing Surveys 47(3), 2015, has the same
in more detail. Client sessions are in `labkit.protocols.sessions`. The first paper leaves open how
servers detect the leader's failure, and how they catch up. Here the leader sends heartbeats, and a
server asks for the commands that it lacks.

Limitations: without a connected majority, clients wait. A server that loses its disk may break its
promises.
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
    """Phase 1b of all these instances: the entries known to be chosen, and others accepted."""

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
    """A rejection: the acceptor has promised the higher number `n`.

    An acceptor that ignores a request "should probably inform the proposer" (section 2.2).
    """

    n: int


class Heartbeat(Message):
    """The leader is alive, and all entries up to the index `chosen` have been chosen."""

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

    drawn = {"protocol": ["multi_paxos", "paxos"], "show": ["log"]}
    HEARTBEAT = 0.050  # seconds between two heartbeats of the leader
    # Seconds without a heartbeat after which a server tries to lead. The time is random, so that
    # two proposers rarely keep outbidding each other.
    ELECTION_TIMEOUT = (0.150, 0.300)
    BATCH = 100  # the most entries in one message

    def start(self):
        """Load the acceptor's state and the chosen entries from stable storage."""
        self.promised = self.disk.get("promised", 0)
        self.accepted = self.disk.get("accepted", {})  # index -> its highest accepted proposal
        self.log = self.disk.get("log", [])  # the entries known to be chosen, without gaps
        self.store = {}
        self.sessions = {}
        for entry in self.log:
            self.execute(entry)

        self.role = "follower"
        self.leader = None
        self.n = 0  # the number of this server's own proposals
        self.promises = {}  # acceptor -> the proposals that it reported with its promise
        self.proposals = {}  # index -> the acceptors that have accepted the leader's proposal
        self.ahead = {}  # index -> a chosen entry that lies beyond a gap in the log
        self._waiting = {}  # index -> the deferred reply to a client
        self._overdue_slots = set()  # the indexes that were already undecided at the last heartbeat
        self.timer = self.after(self.random.uniform(*self.ELECTION_TIMEOUT), self.prepare)
        self.every(self.HEARTBEAT, self.heartbeat)

    def is_majority(self, servers):
        """Whether `servers` are more than half of the cluster."""
        return 2 * len(servers) > len(self.peers) + 1

    # --- Phase 1, for all instances at once

    def next_number(self):
        """Return a proposal number above all that this server has seen.

        Section 2.5: "different proposers choose their numbers from disjoint sets of numbers".
        """
        servers = sorted([*self.peers, self.id])
        next_round = self.promised // len(servers) + 1
        return next_round * len(servers) + servers.index(self.id)

    def prepare(self):
        """Phase 1a, when no leader has been heard from.

        The server first promises its own number, which puts that number on stable storage so that
        it is never reused.
        """
        self.follow(self.next_number(), None)
        self.role = "candidate"
        self.n = self.promised
        self.promises = {self.id: list(self.accepted.values())}
        self.broadcast(Prepare(n=self.n, first=len(self.log) + 1))
        self.count_promises()

    def follow(self, n, leader):
        """Promise the number `n`, and become a follower of `leader` (None if it is unknown)."""
        if n > self.promised:
            self.promised = self.disk["promised"] = n
        if self.role == "leader":
            # A new leader may choose other commands for these slots, so no client is answered.
            self._waiting = {}
        self.role = "follower"
        self.leader = leader
        self.timer.reset(self.random.uniform(*self.ELECTION_TIMEOUT))

    @on(Prepare)
    def prepare_request(self, msg, sender):
        """Phase 1b: promise, and report what was accepted.

        An acceptor "can respond for all instances with a single reasonably short message".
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
        """Become the leader once a majority has promised.

        It proposes again whatever may have been chosen, and fills the gaps with no-ops.
        """
        if self.role != "candidate" or not self.is_majority(self.promises):
            return
        self.role = "leader"
        self.leader = self.id
        self.proposals = {}
        self.timer.cancel()

        reported = [proposal for accepted in self.promises.values() for proposal in accepted]
        highest_reported = max((proposal.index for proposal in reported), default=0)
        self.last = max(len(self.log), highest_reported)  # the last index that is in use
        for index in range(len(self.log) + 1, self.last + 1):
            accepted_here = [proposal for proposal in reported if proposal.index == index]
            self.propose(index, self.entry_to_propose(accepted_here))
        self.heartbeat()

    def entry_to_propose(self, accepted):
        """Return the entry of the highest-numbered proposal (property P2c), or else a no-op."""
        if not accepted:
            return Entry()
        return max(accepted, key=lambda proposal: proposal.n).entry

    # --- Phase 2, for each instance

    @on(Get, Put, Append, Cas)
    def command(self, msg, sender):
        """Propose a client's command for the next slot.

        "The leader can propose command 142 before it learns that its proposed command 141 has been
        chosen" (section 3).
        """
        if self.role != "leader":
            return Refused(leader=self.leader)
        self.last += 1
        reply = self.later()
        self._waiting[self.last] = reply
        self.propose(self.last, Entry(command=msg, client=sender))
        return reply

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
        """Phase 2b: accept a proposal, unless a higher number has been promised."""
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
        """Learn a slot once a majority has accepted it (section 2.3, "distinguished learner")."""
        if self.is_majority(self.proposals[index]):
            del self.proposals[index]
            self.learn(index, [self.accepted[index].entry])

    # --- Learning what was chosen

    def learn(self, first, entries):
        """Record the chosen entries from slot `first` on, and execute them up to the first gap."""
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
            index: acceptors for index, acceptors in self.proposals.items() if index > len(self.log)
        }

    def execute(self, entry):
        """Apply the command of `entry` once, unless it is a no-op."""
        if entry.command is not None:
            return execute_once(self.store, self.sessions, entry.client, entry.command)

    def heartbeat(self):
        """As the leader, announce how much is chosen, and retransmit overdue proposals.

        "When the leader fails to receive the expected response to its phase 2 messages ..., it will
        retransmit those messages".
        """
        if self.role != "leader":
            return
        self.broadcast(Heartbeat(n=self.n, chosen=len(self.log)))
        for index in self._overdue_slots & set(self.proposals):
            for peer in self.peers:
                if peer not in self.proposals[index]:
                    self.send(peer, Accept(proposal=self.accepted[index]))
        self._overdue_slots = set(self.proposals)

    @on(Heartbeat)
    def heard(self, msg, sender):
        """Learn the chosen entries that were accepted from this leader, and request any others."""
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
    def send_chosen(self, msg, sender):
        """Send chosen entries to a server that lacks them."""
        return Chosen(first=msg.first, entries=self.log[msg.first - 1 :][: self.BATCH])

    @on(Chosen)
    def receive_chosen(self, msg, sender):
        """Learn the entries that were requested with `Missing`, but only as a follower.

        A late answer may hold an entry that was chosen under a higher number. A leader would then
        report its own proposal for that index as chosen, to its client and to its followers.
        """
        if self.role == "follower":
            self.learn(msg.first, msg.entries)
