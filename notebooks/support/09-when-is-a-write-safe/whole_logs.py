"""A simplified Raft for the unit "Raft: the log": the leader broadcasts its whole log 20 times a
second.

Elections follow section 5.2 of the Raft paper. Subclasses supply the commit rule and the election
restriction.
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
    log: list[Entry]  # the candidate's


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
    def start(self):
        self.role = "follower"
        self.votes = set()
        self.term, self.voted_for = self.disk.get("term", 0), self.disk.get("voted_for")
        self.log = self.disk.get("log", [])
        self.commit_index = 0  # the log is acknowledged up to this index
        self.copies = {}  # server -> its log, as far as this leader knows
        self.timer = self.after(self.patience(), self.stand)

    def patience(self):
        return self.random.uniform(0.150, 0.300)

    def enter(self, term, voted_for=None):
        """Become a follower in this term."""
        self.term = self.disk["term"] = term
        self.voted_for = self.disk["voted_for"] = voted_for
        self.role = "follower"
        self.votes = set()
        self.copies = {}
        self.wait()

    def wait(self):
        self.timer.cancel()
        self.timer = self.after(self.patience(), self.stand)

    # Elections

    def stand(self):
        self.enter(self.term + 1, self.id)
        self.role, self.votes = "candidate", {self.id}
        self.broadcast(RequestVote(term=self.term, log=self.log))

    def may_lead(self, log):
        """Whether this server may vote for a candidate with this log."""
        return True

    @on(RequestVote)
    def asked(self, msg, sender):
        if msg.term > self.term:
            self.enter(msg.term)
        if msg.term == self.term and self.voted_for in (None, sender) and self.may_lead(msg.log):
            self.enter(self.term, sender)
            return Vote(term=self.term)

    @on(Vote)
    def elected(self, msg, sender):
        if self.role == "candidate" and msg.term == self.term:
            self.votes = self.votes | {sender}
            if 2 * len(self.votes) > len(self.peers) + 1:
                self.role, self.copies = "leader", {self.id: self.log}
                self.share()

    # The log

    def keep(self, log):
        self.log = self.disk["log"] = log

    def append(self, command):
        """Put a command into the leader's log. Returns the entry."""
        entry = Entry(term=self.term, command=command)
        self.keep([*self.log, entry])
        self.copies = {**self.copies, self.id: self.log}
        return entry

    def done(self, entry):
        """Mark an entry as committed, and return the acknowledgement for its client."""
        self.commit_index = max(self.commit_index, self.log.index(entry) + 1)
        return Done()

    def share(self):
        self.timer.cancel()
        self.timer = self.after(0.050, self.share)
        self.broadcast(AppendEntries(term=self.term, entries=self.log))

    @on(AppendEntries)
    def told(self, msg, sender):
        if msg.term < self.term:
            return None
        if msg.term > self.term or self.role == "candidate":
            self.enter(msg.term, self.voted_for if msg.term == self.term else None)
        self.wait()
        # a delayed message must not shorten the log
        if self.log[: len(msg.entries)] != msg.entries:
            self.keep(msg.entries)
        return Appended(term=self.term, entries=msg.entries)

    @on(Appended)
    def confirmed(self, msg, sender):
        if (
            self.role == "leader"
            and msg.term == self.term
            and len(msg.entries) >= len(self.copies.get(sender, []))
        ):
            self.copies = {**self.copies, sender: msg.entries}


class AlmostRaft(Server):
    """Commits any entry that a majority has stored, and votes only for logs that are at least as up
    to date.
    """

    def start(self):
        super().start()
        self._waiting = []  # pairs of an entry and its client's pending reply

    def may_lead(self, log):
        return _end(log) >= _end(self.log)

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
    def confirmed(self, msg, sender):
        super().confirmed(msg, sender)
        logs = list(self.copies.values())  # empty unless this server is the leader
        most = [
            entry
            for entry in self.log
            if 2 * sum(entry in log for log in logs) > len(self.peers) + 1
        ]
        safe = [entry for entry in most if self.counts(entry)]
        final = self.log[: self.log.index(safe[-1]) + 1] if safe else []
        for entry, later in [one for one in self._waiting if one[0] in final]:
            self._waiting = [one for one in self._waiting if one[0] != entry]
            self.answer(later, self.done(entry))


class Careful(AlmostRaft):
    """Counts replicas only for entries from its own term.

    Earlier entries are committed with them (section 5.4.2).
    """

    def counts(self, entry):
        return entry.term == self.term


def _end(log):
    return (log[-1].term, len(log)) if log else (0, 0)
