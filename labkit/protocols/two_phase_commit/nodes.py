"""Two-phase commit with presumed abort, recovery and cooperative termination.

Jim Gray, "Notes on Data Base Operating Systems", 1978; Philip Bernstein, Vassos Hadzilacos and
Nathan Goodman, "Concurrency Control and Recovery in Database Systems", 1987, section 7.4 (the
protocol, cooperative termination and recovery); C. Mohan, Bruce Lindsay and Ron Obermarck,
"Transaction Management in the R* Distributed Database Management System", TODS 1986, section 3
(presumed abort).

Limitations: while the coordinator is down, no transaction can begin, and participants that have
voted Yes may have to wait for it with their keys locked. A node that loses its disk loses its log.
"""

from labkit import Message, Node, on


class Transact(Message):
    """A client's transaction: either every participant writes this value to this key, or none."""

    key: str
    value: str


class Outcome(Message):
    """The answer to the client: "commit" or "abort"."""

    result: str


class VoteRequest(Message):
    """First phase: asks a participant whether it can commit (VOTE-REQ)."""

    transaction: int
    key: str
    value: str


class Vote(Message):
    """A participant's vote. After voting Yes, it is uncertain until it learns the decision."""

    transaction: int
    yes: bool


class Decision(Message):
    """Second phase: what was decided, "commit" or "abort"."""

    transaction: int
    decision: str


class Acknowledged(Message):
    """A participant has the decision to commit on stable storage, and will not ask for it."""

    transaction: int


class DecisionRequest(Message):
    """An uncertain participant asks the coordinator and the other participants (DECISION-REQ)."""

    transaction: int


class Coordinator(Node):
    """The transaction manager. All its peers are participants."""

    drawn = {"protocol": "two_phase_commit", "show": ["log"]}
    TIMEOUT = 0.3  # seconds to wait for votes
    RESEND = 0.1  # seconds between two attempts to tell a decision to commit

    def start(self):
        """Recovery: resend each logged commit to the participants that have not acknowledged it.

        A transaction without a log record is presumed aborted (R*, section 3.1).
        """
        self.log = self.disk.get("log", {})  # transaction -> "commit", or "end" once acknowledged
        self.last = self.disk.get("last", 0)  # the number of the latest transaction
        self.votes = {}  # transaction -> the participants that have voted Yes so far
        self.unacknowledged = {}  # transaction -> the participants that may not know it committed
        self.decision = {}  # transaction -> "commit" or "abort"
        self._waiting = {}  # transaction -> the deferred reply to its client
        for transaction, record in self.log.items():
            self.decision[transaction] = "commit"
            if record == "commit":
                self.unacknowledged[transaction] = set(self.peers)
        self.every(self.RESEND, self.tell_again)

    def write_log(self, transaction, record):
        """Force a record of the distributed transaction log to stable storage."""
        self.log = self.log | {transaction: record}
        self.disk["log"] = self.log

    @on(Transact)
    def begin(self, msg, sender):
        """First phase: ask all participants for their votes.

        A transaction's number is never used again.
        """
        self.last = self.disk["last"] = self.last + 1
        transaction = self.last
        self.votes = self.votes | {transaction: set()}
        self._waiting[transaction] = later = self.later()
        self.broadcast(VoteRequest(transaction=transaction, key=msg.key, value=msg.value))
        self.after(self.TIMEOUT, self.give_up, transaction)
        return later

    @on(Vote)
    def vote(self, msg, sender):
        """Second phase: all Yes means commit, one No means abort (BHG, section 7.4)."""
        if msg.transaction not in self.votes:
            return
        if not msg.yes:
            self.decide(msg.transaction, "abort")
            return
        self.votes = self.votes | {msg.transaction: self.votes[msg.transaction] | {sender}}
        if self.all_voted_yes(msg.transaction):
            self.decide(msg.transaction, "commit")

    def all_voted_yes(self, transaction):
        """Whether every participant has voted yes on `transaction`."""
        return len(self.votes[transaction]) == len(self.peers)

    def give_up(self, transaction):
        """Timeout action: abort `transaction` if votes are still missing."""
        if transaction in self.votes:
            self.decide(transaction, "abort")

    def decide(self, transaction, decision):
        """Announce the `decision` on `transaction`.

        A commit is logged first; an abort need not be logged.
        """
        self.votes = {other: votes for other, votes in self.votes.items() if other != transaction}
        if decision == "commit":
            self.write_log(transaction, "commit")
            self.unacknowledged = self.unacknowledged | {transaction: set(self.peers)}
        self.decision = self.decision | {transaction: decision}
        self.broadcast(Decision(transaction=transaction, decision=decision))
        if transaction in self._waiting:
            self.answer(self._waiting.pop(transaction), Outcome(result=decision))

    @on(Acknowledged)
    def acknowledged(self, msg, sender):
        """Once all participants have acknowledged, none will ask about this transaction again."""
        if msg.transaction in self.unacknowledged:
            remaining = self.unacknowledged[msg.transaction] - {sender}
            self.unacknowledged = self.unacknowledged | {msg.transaction: remaining}
            if not remaining:
                del self.unacknowledged[msg.transaction]
                self.write_log(msg.transaction, "end")

    def tell_again(self):
        """Retransmit each decision to commit until it is acknowledged."""
        for transaction, participants in self.unacknowledged.items():
            for participant in sorted(participants):
                self.send(participant, Decision(transaction=transaction, decision="commit"))

    @on(DecisionRequest)
    def decision_request(self, msg, sender):
        """Reply with the decision.

        A transaction that is neither logged nor in progress is presumed aborted.
        """
        if msg.transaction in self.votes:
            return None
        decision = "commit" if msg.transaction in self.log else "abort"
        return Decision(transaction=msg.transaction, decision=decision)


class Participant(Node):
    """A resource manager.

    It votes No if another transaction that is not decided yet writes the same key.
    """

    drawn = {"protocol": "two_phase_commit", "show": ["log", "store"]}
    ASK = (0.1, 0.3)  # the range of seconds that it waits before each request for a decision

    def start(self):
        """Recover, and ask for the decision on each uncertain transaction (BHG, section 7.4)."""
        self.log = self.disk.get("log", {})  # transaction -> "yes", "commit" or "abort"
        self.writes = self.disk.get("writes", {})  # transaction -> the key and the value to write
        self.store = self.disk.get("store", {})
        self.decision = {
            transaction: record for transaction, record in self.log.items() if record != "yes"
        }
        for transaction in self.uncertain():
            self.after(self.random.uniform(*self.ASK), self.ask, transaction)

    def uncertain(self):
        """The transactions for which it has voted Yes without knowing the decision.

        It can neither commit nor abort them by itself, and their keys stay locked.
        """
        return [transaction for transaction, record in self.log.items() if record == "yes"]

    def write_log(self, transaction, record):
        """Force a record of the distributed transaction log to stable storage."""
        self.log = self.log | {transaction: record}
        self.disk["log"] = self.log

    @on(VoteRequest)
    def vote_request(self, msg, sender):
        """First phase: vote, after putting the write and a Yes on stable storage.

        A participant that votes No has decided to abort.
        """
        record = self.log.get(msg.transaction)
        if record is None:
            record = "yes" if self.can_commit(msg) else "abort"
            if record == "yes":
                self.writes = self.writes | {msg.transaction: [msg.key, msg.value]}
                self.disk["writes"] = self.writes
                self.after(self.random.uniform(*self.ASK), self.ask, msg.transaction)
                self.write_log(msg.transaction, "yes")
            else:
                self.decide(msg.transaction, "abort")
        return Vote(transaction=msg.transaction, yes=record != "abort")

    def can_commit(self, msg):
        """Whether no other transaction holds the lock on the key."""
        return all(self.writes[other][0] != msg.key for other in self.uncertain())

    @on(Decision)
    def decided(self, msg, sender):
        """Second phase: do what was decided, and acknowledge a commit."""
        if self.log.get(msg.transaction) in (None, "yes"):
            self.decide(msg.transaction, msg.decision)
        if msg.decision == "commit":
            self.send(self.coordinator(), Acknowledged(transaction=msg.transaction))

    def decide(self, transaction, decision):
        """Carry out the `decision` on `transaction`.

        The writes precede the log record, so that a crash between the two makes recovery repeat
        them rather than lose them.
        """
        if decision == "commit":
            key, value = self.writes[transaction]
            self.store = self.disk["store"] = self.store | {key: value}
        self.write_log(transaction, decision)
        self.decision = self.decision | {transaction: decision}

    def coordinator(self):
        """The id of the coordinator: the first node."""
        return min([self.id, *self.peers], key=lambda id: (len(id), id))

    def ask(self, transaction):
        """Timeout action: ask all nodes for the decision, for as long as it is uncertain.

        This is the cooperative termination protocol. If only uncertain participants are reachable,
        all of them are blocked.
        """
        if self.log.get(transaction) == "yes":
            self.broadcast(DecisionRequest(transaction=transaction))
            self.after(self.random.uniform(*self.ASK), self.ask, transaction)

    @on(DecisionRequest)
    def decision_request(self, msg, sender):
        """Cooperative termination: a participant that knows the decision reports it.

        One that has not voted yet aborts unilaterally, and reports that. An uncertain one cannot
        help.
        """
        if msg.transaction not in self.log:
            self.decide(msg.transaction, "abort")
        if msg.transaction in self.decision:
            return Decision(transaction=msg.transaction, decision=self.decision[msg.transaction])
        return None
