"""Raft: log replication, persistence and client sessions, on top of `election`.

Diego Ongaro and John Ousterhout, "In Search of an Understandable Consensus Algorithm (Extended
Version)", 2014. Sections 5.3 (log replication), 5.4 (safety) and 8 (clients), Figures 2 and 8; one
method for each rule. Client sessions are in `labkit.protocols.sessions`. Later layers add log
compaction (7), membership changes (6) and fast reads (8).

Limitations: without a majority that can talk, clients wait; and a server that loses its disk may
vote twice, or lack what it has acknowledged.
"""

from labkit import Message, on
from labkit.protocols.raft.nodes import election as raft
from labkit.protocols.raft.nodes.election import Vote
from labkit.protocols.sessions import Append, Cas, Command, Done, Get, Put, Refused, execute_once


class Entry(Message):
    """A log entry: a command for the state machine, its client, and the term in which the leader
    received it (5.3).
    """

    term: int
    # None begins a term (section 8); str, list: other state machines
    command: Command | str | list | None = None
    client: str = ""
    # in place of a command: who belongs to the cluster now (section 6)
    members: list[list[str]] | None = None


class RequestVote(raft.RequestVote):
    """Now the candidate also tells how far its log reaches (Figure 2, RequestVote RPC, arguments)."""

    last_log_index: int
    last_log_term: int


class AppendEntries(raft.AppendEntries):
    """Entries to store, and the one that comes before them (Figure 2, AppendEntries RPC,
    arguments).

    `number`: the leader counts its messages from 1 in each term, and the answer repeats it.
    """

    prev_log_index: int
    prev_log_term: int
    entries: list[Entry]
    leader_commit: int
    number: int = 0


class Appended(raft.Appended):
    """`match_index`: up to where the follower's log is known to be the leader's; of a refusal, up
    to where it may be (Figure 2, AppendEntries RPC, results; section 5.3, last paragraphs).

    `number`: that of the request, or 0 if the request was from an earlier term.
    """

    match_index: int
    number: int = 0


class RaftLog(raft.RaftElection):
    """A server of a Raft cluster that replicates a key-value store.

    Indexes count from 1, as in the paper.
    """

    BATCH = 100  # entries in one message, at most

    def start(self):
        """Load the log from stable storage.

        The commit index is volatile, and is learned again (Figure 2, State).
        """
        self.commit_index = 0
        self.last_applied = 0
        self.store = {}
        self.sessions = {}
        self.leader = None
        self._waiting = {}  # index: the client's answer, to be given when this entry is applied
        self.load()
        super().start()

    def load(self):
        """Load the log from stable storage."""
        self.log = self.disk.get("log", [])

    # --- the log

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

    # --- elections: who may lead (section 5.4.1)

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
        """Section 5.4.1: "the voter denies its vote if its own log is more up-to-date than that of
        the candidate".
        """
        self.observe_term(msg.term)
        if not self.is_up_to_date(msg):
            return Vote(term=self.term, granted=False)
        return super().request_vote(msg, sender)

    def is_up_to_date(self, msg):
        """Section 5.4.1: the log with the later last term is more up-to-date; of two that end with
        the same term, the longer.
        """
        last = self.last_log_index()
        return (msg.last_log_term, msg.last_log_index) >= (self.term_at(last), last)

    def become_leader(self):
        """Figure 2, volatile state on leaders; section 8: begin the term with an entry of one's
        own, since only that lets the entries of earlier terms be committed.
        """
        self.leader = self.id
        self.next_index = dict.fromkeys(self.peers, self.last_log_index() + 1)
        self.match_index = dict.fromkeys(self.peers, 0)
        self._number = 0
        # follower: the number of the message with the entries that it was sent last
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

    # --- clients (section 8)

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
        self._waiting[self.last_log_index()] = later = later or self.later()
        for peer in self.peers:
            self.replicate(peer)
        self.advance_commit_index()
        return later

    # --- log replication (section 5.3)

    def send_heartbeats(self):
        for peer in self.peers:
            self.send_heartbeat(peer)

    def send_heartbeat(self, peer):
        """Send `peer` the entries that it is known to lack, or an empty AppendEntries."""
        if not self.replicate(peer):
            self.send_entries(peer, [])

    def replicate(self, peer):
        """Figure 2, leaders: "If last log index >= nextIndex for a follower: send AppendEntries RPC
        with log entries starting at nextIndex". Until `peer` has answered, it gets only heartbeats,
        so that a follower that is down is not sent the log repeatedly.

        Returns whether anything was sent.
        """
        first = self.place(self.next_index[peer])
        if peer in self._unanswered or first == len(self.log):
            return False
        self.send_entries(peer, self.log[first : first + self.BATCH])
        self._unanswered[peer] = self._number
        return True

    def send_entries(self, peer, entries):
        """Figure 2, AppendEntries RPC, arguments: send `entries` to `peer`."""
        self._number += 1
        prev = self.next_index[peer] - 1
        self.send(
            peer,
            AppendEntries(
                term=self.term,
                leader=self.id,
                prev_log_index=prev,
                prev_log_term=self.term_at(prev),
                entries=entries,
                leader_commit=self.commit_index,
                number=self._number,
            ),
        )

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
        """Rule 1: the answer to a request from an earlier term tells the current term, and repeats
        nothing of the request.

        Its sender may lead again by now, and would take it for an answer to a request of this term.
        """
        return Appended(term=self.term, success=False, match_index=0, number=0)

    def matches(self, index, term):
        """Rule 2: whether the log contains an entry at `index` (prevLogIndex) with this `term`
        (prevLogTerm).
        """
        return self.last_log_index() >= index and self.term_at(index) == term

    def before_conflict(self, index):
        """The last index before the conflicting term at `index`, so that the leader can "bypass all
        of the conflicting entries in that term" (section 5.3).

        Committed entries never conflict.
        """
        if index > self.last_log_index():
            return self.last_log_index()
        term = self.term_at(index)
        while index > self.commit_index and self.term_at(index) == term:
            index -= 1
        return index

    def store_entries(self, prev, entries):
        """Rules 3 and 4, for the `entries` after index `prev`: delete a conflicting entry and all
        that follow it, and append the new ones.

        Matching entries stay, because a delayed message must not shorten the log.
        """
        for number, entry in enumerate(entries):
            index = prev + 1 + number
            if index > self.last_log_index() or self.term_at(index) != entry.term:
                self.save_log([*self.log[: self.place(index)], *entries[number:]])
                return

    @on(Appended)
    def appended(self, msg, sender):
        """Figure 2, leaders: on success, update nextIndex and matchIndex; on failure, go back and
        try again.
        """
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
            back = min(self.next_index[sender] - 1, msg.match_index + 1)
            self.next_index[sender] = max(self.match_index[sender] + 1, back)
        self.replicate(sender)

    def is_current(self, answer):
        """Whether this server leads, and this is the answer to a request that it sent in its
        current term.
        """
        return self.role == "leader" and answer.term == self.term and answer.number > 0

    # --- commitment (section 5.4.2)

    def advance_commit_index(self):
        """Figure 2, leaders: "If there exists an N such that N > commitIndex, a majority of
        matchIndex[i] >= N, and log[N].term == currentTerm: set commitIndex = N".
        """
        for n in sorted({self.last_log_index(), *self.match_index.values()}, reverse=True):
            if n > self.commit_index and self.may_commit(n):
                self.commit(n)
                return

    def may_commit(self, n):
        """Entries of earlier terms are committed along with one of this term, never by counting
        (Figure 8).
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
