"""Raft: log replication, persistence and client sessions, on top of `election`.

Diego Ongaro and John Ousterhout, "In Search of an Understandable Consensus Algorithm (Extended
Version)", 2014. Sections 5.3 (log replication), 5.4 (safety) and 8 (clients), Figures 2 and 8; one
method for each rule. Client sessions are in `labkit.protocols.sessions`. Later layers add log
compaction (7), membership changes (6) and fast reads (8).

Limitations: without a connected majority, clients wait. A server that loses its disk may vote
twice, or lack entries that it has acknowledged.
"""

from labkit import Message, on
from labkit.protocols.raft.nodes import election as raft
from labkit.protocols.raft.nodes.election import Vote
from labkit.protocols.sessions import Append, Cas, Command, Done, Get, Put, Refused, execute_once


class Entry(Message):
    """A log entry (section 5.3).

    Attributes:
        term: The term in which the leader received the command.
        command: A command for the key-value store, or a string or list for another state machine.
            It is None in the entry with which a leader begins its term (section 8).
        client: The client that sent the command.
        members: In place of a command, a new configuration of the cluster (section 6).
    """

    term: int
    command: Command | str | list | None = None
    client: str = ""
    members: list[list[str]] | None = None


class RequestVote(raft.RequestVote):
    """A request for a vote, with the end of the candidate's log (Figure 2, RequestVote RPC)."""

    last_log_index: int
    last_log_term: int


class AppendEntries(raft.AppendEntries):
    """Entries to store, and the entry that precedes them (Figure 2, AppendEntries RPC, arguments).

    The leader numbers its messages from 1 in each term, and the answer repeats that `number`.
    """

    prev_log_index: int
    prev_log_term: int
    entries: list[Entry]
    leader_commit: int
    number: int = 0


class Appended(raft.Appended):
    """A follower's answer (Figure 2, AppendEntries RPC, results; section 5.3, last paragraphs).

    Attributes:
        match_index: After a success, the index up to which the follower's log matches the leader's.
            After a refusal, the highest index up to which it might match.
        number: The number of the request, or 0 if the request was from an earlier term.
    """

    match_index: int
    number: int = 0


class RaftLog(raft.RaftElection):
    """A server of a Raft cluster that replicates a key-value store.

    Indexes count from 1, as in the paper.
    """

    drawn = {"show": ["log"]}
    BATCH = 100  # the most entries in one message
    APPEND_ENTRIES: type[AppendEntries] = AppendEntries  # it declares what an entry may hold

    def start(self):
        """Load the log from stable storage.

        The commit index is volatile, and is learned again (Figure 2, State).
        """
        self.commit_index = 0
        self.last_applied = 0
        self.store = {}
        self.sessions = {}
        self.leader = None
        self._waiting = {}  # index -> the deferred reply, sent when that entry is applied
        self.load()
        super().start()

    def load(self):
        """Load the log from stable storage."""
        self.log = self.disk.get("log", [])

    # --- The log

    def last_log_index(self):
        """The index of the last entry, counted from 1; 0 if the log is empty."""
        return len(self.log)

    def place(self, index):
        """The position in the list `log` of the entry with this `index`."""
        return index - 1

    def term_at(self, index):
        """The term of the entry at `index`; 0 for index 0."""
        return self.log[self.place(index)].term if index else 0

    def save_log(self, log):
        """Figure 2: the log is on stable storage before any answer leaves."""
        self.log = log
        self.disk["log"] = log

    # --- Elections: who may lead (section 5.4.1)

    def enter_term(self, term, voted_for=None):
        """Set `term` and `voted_for`.

        Thesis, section 6.2: the leader is forgotten "when the term changes", or else servers could
        redirect a client to each other forever.
        """
        if term != self.term:
            self.leader = None
        super().enter_term(term, voted_for)

    def vote_request(self):
        """The request for votes tells how far the candidate's log reaches."""
        last = self.last_log_index()
        return RequestVote(
            term=self.term, candidate=self.id, last_log_index=last, last_log_term=self.term_at(last)
        )

    @on(RequestVote)
    def request_vote(self, msg, sender):
        """Refuse a candidate whose log is behind.

        Section 5.4.1: "the voter denies its vote if its own log is more up-to-date than that of
        the candidate".
        """
        self.observe_term(msg.term)
        if not self.is_up_to_date(msg):
            return Vote(term=self.term, granted=False)
        return super().request_vote(msg, sender)

    def is_up_to_date(self, msg):
        """Whether a candidate's log is at least as up-to-date as this one (section 5.4.1).

        The log with the later last term is more up-to-date. If the terms are equal, the longer is.
        """
        last_index = self.last_log_index()
        return (msg.last_log_term, msg.last_log_index) >= (self.term_at(last_index), last_index)

    def become_leader(self):
        """Initialize the leader's volatile state (Figure 2), and append a first entry.

        Entries of earlier terms can be committed only together with one of this term (section 8).
        """
        self.leader = self.id
        self.next_index = dict.fromkeys(self.peers, self.last_log_index() + 1)
        self.match_index = dict.fromkeys(self.peers, 0)
        self._last_sent = 0  # the number of the last message sent in this term
        # For each follower, the number of the message whose entries it has not yet answered.
        self._unanswered = {}
        self.save_log([*self.log, self.first_entry()])
        super().become_leader()
        self.advance_commit_index()

    def first_entry(self):
        """A leader's first entry holds no command."""
        return Entry(term=self.term)

    def become_follower(self):
        """A deposed leader can no longer report the outcome of pending commands to its clients."""
        self._waiting = {}
        super().become_follower()

    # --- Clients (section 8)

    @on(Get, Put, Append, Cas)
    def command(self, msg, sender):
        """Section 5.3: append the command to the log, and answer when it was applied.

        Reads go through the log too: a leader that was deposed without knowing it must not answer
        from its own store.
        """
        if self.role != "leader":
            return Refused(leader=self.leader)
        return self.append_entry(Entry(term=self.term, command=msg, client=sender))

    def append_entry(self, entry, later=None):
        """Append and replicate `entry`.

        Returns the deferred reply (`later`, or a new one), sent once it is applied.
        """
        self.save_log([*self.log, entry])
        later = later or self.later()
        self._waiting[self.last_log_index()] = later
        for peer in self.peers:
            self.replicate(peer)
        self.advance_commit_index()
        return later

    # --- Log replication (section 5.3)

    def send_heartbeats(self):
        for peer in self.peers:
            self.send_heartbeat(peer)

    def send_heartbeat(self, peer):
        """Send `peer` the entries that it is known to lack, or an empty AppendEntries."""
        if not self.replicate(peer):
            self.send_entries(peer, [])

    def replicate(self, peer):
        """Send a follower the entries that it lacks, and return whether there were any.

        Figure 2, leaders: "If last log index >= nextIndex for a follower: send AppendEntries RPC
        with log entries starting at nextIndex". Until the follower has answered, it gets only
        heartbeats, so that one that is down is not sent the log repeatedly.
        """
        first = self.place(self.next_index[peer])
        if peer in self._unanswered or first == len(self.log):
            return False
        self.send_entries(peer, self.log[first : first + self.BATCH])
        self._unanswered[peer] = self._last_sent
        return True

    def send_entries(self, peer, entries):
        """Figure 2, AppendEntries RPC, arguments: send `entries` to `peer`."""
        self._last_sent += 1
        prev_index = self.next_index[peer] - 1
        request = self.APPEND_ENTRIES(
            term=self.term,
            leader=self.id,
            prev_log_index=prev_index,
            prev_log_term=self.term_at(prev_index),
            entries=entries,
            leader_commit=self.commit_index,
            number=self._last_sent,
        )
        self.send(peer, request)

    def follow(self, msg):
        """Section 8: AppendEntries identifies the leader, to which clients are redirected."""
        followed = super().follow(msg)
        if followed:
            self.leader = msg.leader
        return followed

    @on(AppendEntries)
    def append_entries(self, msg, sender):
        """Figure 2, AppendEntries RPC, receiver, rules 1 to 5."""
        if not self.follow(msg):  # rule 1
            return self.refuse_stale()
        success = self.matches(msg.prev_log_index, msg.prev_log_term)  # rule 2
        if success:
            self.store_entries(msg.prev_log_index, msg.entries)  # rules 3 and 4
            match_index = msg.prev_log_index + len(msg.entries)
            self.commit(min(msg.leader_commit, match_index))  # rule 5
        else:
            match_index = self.before_conflict(msg.prev_log_index)
        return Appended(term=self.term, success=success, match_index=match_index, number=msg.number)

    def refuse_stale(self):
        """Return the answer to a request from an earlier term (rule 1).

        It does not repeat the request's number. The sender may lead again by now, and would take
        that for an answer to a request of its new term.
        """
        return Appended(term=self.term, success=False, match_index=0, number=0)

    def matches(self, index, term):
        """Whether the log contains an entry with this index and term (rule 2)."""
        return self.last_log_index() >= index and self.term_at(index) == term

    def before_conflict(self, index):
        """Return the last index before the term of the conflicting entry at `index`.

        So the leader can "bypass all of the conflicting entries in that term" (section 5.3).
        Committed entries never conflict.
        """
        if index > self.last_log_index():
            return self.last_log_index()
        term = self.term_at(index)
        while index > self.commit_index and self.term_at(index) == term:
            index -= 1
        return index

    def store_entries(self, prev, entries):
        """Store the entries that follow index `prev`, replacing any that conflict (rules 3 and 4).

        Matching entries stay, because a delayed message must not shorten the log.
        """
        for offset, entry in enumerate(entries):
            index = prev + 1 + offset
            if index > self.last_log_index() or self.term_at(index) != entry.term:
                self.save_log([*self.log[: self.place(index)], *entries[offset:]])
                return

    @on(Appended)
    def appended(self, msg, sender):
        """Advance nextIndex and matchIndex, or after a refusal go back and retry (Figure 2)."""
        self.observe_term(msg.term)
        if not self.is_current(msg):
            return
        if msg.number >= self._unanswered.get(sender, 0):
            self._unanswered.pop(sender, None)
        if msg.success:
            self.match_index[sender] = max(self.match_index[sender], msg.match_index)
            self.next_index[sender] = self.match_index[sender] + 1
            self.advance_commit_index()
        else:
            retry_index = min(self.next_index[sender] - 1, msg.match_index + 1)
            self.next_index[sender] = max(self.match_index[sender] + 1, retry_index)
        self.replicate(sender)

    def is_current(self, answer):
        """Whether this server leads, and `answer` is to a request of its current term."""
        return self.role == "leader" and answer.term == self.term and answer.number > 0

    # --- Commitment (section 5.4.2)

    def advance_commit_index(self):
        """Commit as much of the log as a majority has.

        Figure 2, leaders: "If there exists an N such that N > commitIndex, a majority of
        matchIndex[i] >= N, and log[N].term == currentTerm: set commitIndex = N".
        """
        for n in sorted({self.last_log_index(), *self.match_index.values()}, reverse=True):
            if n > self.commit_index and self.may_commit(n):
                self.commit(n)
                return

    def may_commit(self, n):
        """Whether the entry at index `n` is of this term and on a majority.

        Entries of earlier terms are never committed by counting their replicas (Figure 8).
        """
        return self.term_at(n) == self.term and self.is_majority(self.holders(n))

    def holders(self, n):
        """The servers that are known to have the log up to index `n`."""
        return {self.id} | {peer for peer, match in self.match_index.items() if match >= n}

    def commit(self, index):
        """Commit all entries up to `index`.

        Figure 2, all servers: "If commitIndex > lastApplied: increment lastApplied, apply
        log[lastApplied] to state machine".
        """
        self.commit_index = max(self.commit_index, index)
        while self.last_applied < self.commit_index:
            self.last_applied += 1
            entry = self.log[self.place(self.last_applied)]
            answer = Done() if entry.command is None else self.apply_entry(entry)
            if self.last_applied in self._waiting:
                self.answer(self._waiting.pop(self.last_applied), answer)

    def apply_entry(self, entry):
        """Apply the command of `entry` to the state machine, at most once (thesis, section 6.3)."""
        return execute_once(self.store, self.sessions, entry.client, entry.command)
