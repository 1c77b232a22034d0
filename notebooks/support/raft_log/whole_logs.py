"""A simplified Raft for the unit "Raft: log replication".

The leader broadcasts its whole log 20 times a second. Elections follow section 5.2 of the Raft
paper. Subclasses supply the commit rule and the election restriction.
"""

from labkit import Message, Node, on


class Entry(Message):
    term: int  # the term in which the entry was created
    command: str


class Write(Message):
    """A client's request to append a command."""

    command: str


class Done(Message):
    """The acknowledgement of a Write."""


class RequestVote(Message):
    term: int
    log: list[Entry]  # the candidate's whole log


class Vote(Message):
    term: int
    granted: bool = True


class AppendEntries(Message):
    term: int
    entries: list[Entry]  # the leader's whole log


class Appended(Message):
    term: int
    entries: list[Entry]  # the entries that the follower has stored


class Server(Node):
    """A server that elects leaders and copies logs, but does not handle clients' writes."""

    drawn = {"protocol": "raft"}

    def start(self):
        self.role = "follower"
        self.votes = set()
        self.term = self.disk.get("term", 0)
        self.voted_for = self.disk.get("voted_for")
        self.log = self.disk.get("log", [])
        self.commit_index = 0  # the log is acknowledged up to this index
        self.copies = {}  # server -> its log, as far as this leader knows
        self.timer = self.after(self.election_timeout(), self.stand)

    def election_timeout(self):
        return self.random.uniform(0.150, 0.300)

    def become_follower(self, term, voted_for=None):
        """Become a follower in this term."""
        self.term = self.disk["term"] = term
        self.voted_for = self.disk["voted_for"] = voted_for
        self.role = "follower"
        self.votes = set()
        self.copies = {}
        self.reset_election_timer()

    def reset_election_timer(self):
        self.timer.cancel()
        self.timer = self.after(self.election_timeout(), self.stand)

    def is_majority(self, count):
        return 2 * count > len(self.peers) + 1

    # Elections

    def stand(self):
        """Start an election for the next term."""
        self.become_follower(self.term + 1, self.id)
        self.role = "candidate"
        self.votes = {self.id}
        self.broadcast(RequestVote(term=self.term, log=self.log))

    def may_lead(self, log):
        """Whether this server may vote for a candidate with this log."""
        return True

    @on(RequestVote)
    def on_request_vote(self, msg, sender):
        if msg.term > self.term:
            self.become_follower(msg.term)
        if msg.term == self.term and self.voted_for in (None, sender) and self.may_lead(msg.log):
            self.become_follower(self.term, sender)
            return Vote(term=self.term)

    @on(Vote)
    def on_vote(self, msg, sender):
        if self.role == "candidate" and msg.term == self.term:
            self.votes = self.votes | {sender}
            if self.is_majority(len(self.votes)):
                self.role = "leader"
                self.copies = {self.id: self.log}
                self.share()

    # The log

    def store_log(self, log):
        self.log = self.disk["log"] = log

    def append(self, command):
        """Put a command into the leader's log, and return the entry."""
        entry = Entry(term=self.term, command=command)
        self.store_log([*self.log, entry])
        self.copies = {**self.copies, self.id: self.log}
        return entry

    def done(self, entry):
        """Mark an entry as committed, and return the acknowledgement for its client."""
        self.commit_index = max(self.commit_index, self.log.index(entry) + 1)
        return Done()

    def share(self):
        """Broadcast the whole log, now and at every heartbeat."""
        self.timer.cancel()
        self.timer = self.after(0.050, self.share)
        self.broadcast(AppendEntries(term=self.term, entries=self.log))

    @on(AppendEntries)
    def on_append_entries(self, msg, sender):
        if msg.term < self.term:
            return None
        if msg.term > self.term or self.role == "candidate":
            self.become_follower(msg.term, self.voted_for if msg.term == self.term else None)
        self.reset_election_timer()
        # A delayed message must not shorten the log.
        if self.log[: len(msg.entries)] != msg.entries:
            self.store_log(msg.entries)
        return Appended(term=self.term, entries=msg.entries)

    @on(Appended)
    def on_appended(self, msg, sender):
        if self.role != "leader" or msg.term != self.term:
            return
        if len(msg.entries) >= len(self.copies.get(sender, [])):
            self.copies = {**self.copies, sender: msg.entries}


class AlmostRaft(Server):
    """A server with Raft's election restriction, which commits any entry that a majority has."""

    def start(self):
        super().start()
        self._waiting = []  # pairs of an entry and its client's pending reply

    def may_lead(self, log):
        return _recency(log) >= _recency(self.log)

    @on(Write)
    def write(self, msg, sender):
        if self.role == "leader":
            later = self.later()
            self._waiting = [*self._waiting, (self.append(msg.command), later)]
            self.share()
            return later

    def counts(self, entry):
        """Whether this entry is committed once a majority has stored it."""
        return True

    @on(Appended)
    def on_appended(self, msg, sender):
        super().on_appended(msg, sender)
        committed = self.committed_entries()
        for entry, later in self._waiting:
            if entry in committed:
                self.answer(later, self.done(entry))
        self._waiting = [(entry, later) for entry, later in self._waiting if entry not in committed]

    def committed_entries(self):
        """Return the log up to the last entry that a majority has stored and that `counts`."""
        logs = self.copies.values()  # empty unless this server is the leader
        for entry in reversed(self.log):
            holders = sum(entry in log for log in logs)
            if self.is_majority(holders) and self.counts(entry):
                return self.log[: self.log.index(entry) + 1]
        return []


class OwnTermRule(AlmostRaft):
    """Counts replicas only for entries from its own term.

    Earlier entries are committed with them (section 5.4.2).
    """

    def counts(self, entry):
        return entry.term == self.term


def _recency(log):
    """Return the last term and the length, by which Raft compares logs (section 5.4.1)."""
    return (log[-1].term, len(log)) if log else (0, 0)
