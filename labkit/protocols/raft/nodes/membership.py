"""Raft: changes of the cluster's membership, on top of `leadership`.

Diego Ongaro, "Consensus: Bridging Theory and Practice", PhD thesis, Stanford 2014, chapter 4: one
server at a time (sections 4.1 and 4.2, Figure 4.1), or any change at once by joint consensus (4.3,
and section 6 of the paper).

In the thesis, a leader may change the members as soon as it leads. That can lose committed entries,
as Ongaro told the list raft-dev in 2015 ("bug in single-server membership changes"): a leader must
first commit an entry of its own term.
"""

from msgspec.structs import replace

from labkit import Message, UnknownNode, on
from labkit.protocols.raft.nodes import leadership
from labkit.protocols.raft.nodes.log import Entry
from labkit.protocols.sessions import Done, Refused


class AddServer(Message):
    """An administrator's request to add a server (Figure 4.1).

    The answer is `Done`, with `result=False` if the change failed, or `Refused` from a server that
    is not the leader.
    """

    server: str


class RemoveServer(Message):
    """Like `AddServer`, but removes the server."""

    server: str


class ChangeMembers(Message):
    """Like `AddServer`, but for an arbitrary change: it lists the new members (section 4.3)."""

    members: list[str]


class RaftWithMembership(leadership.RaftWithPreVote):
    """A server whose cluster may change.

    `members` is a list with one group of servers. During a change by joint consensus it has two,
    the old and the new one, and a quorum then needs a majority of each.
    """

    ROUNDS = 10  # the most rounds in which a new server may catch up (section 4.2.1)

    def start(self):
        self.joining = []  # new servers that are catching up, and do not vote yet
        self._next_members = None  # the next value of `members`, while new servers catch up
        self._change_reply = None  # the deferred reply to the request for the change
        self.round_timer = None
        super().start()

    # --- The configuration (section 4.1)

    @property
    def peers(self):
        """The other members and the servers that are catching up, rather than the initial peers."""
        servers = {server for group in self.members for server in group}.union(self.joining)
        return tuple(sorted(servers - {self.id}))

    def is_member(self, server):
        """Whether `server` is in the current configuration, or in either half of a joint one."""
        return any(server in group for group in self.members)

    def broadcast(self, msg):
        for peer in self.peers:
            self.send(peer, msg)

    def is_majority(self, servers):
        """Whether `servers` are a quorum.

        Section 4.3: agreement "requires separate majorities from both the old and new
        configurations". A server that is not a member does not count, not even for itself (4.2.2).
        """
        return all(2 * len(set(group) & set(servers)) > len(group) for group in self.members)

    def load(self):
        self.members = []
        super().load()
        self.members_index, self.members = self.configuration(self.last_log_index())

    def save_log(self, log):
        """Save the log, and adopt its latest configuration, even if uncommitted (section 4.1)."""
        super().save_log(log)
        self.members_index, self.members = self.configuration(self.last_log_index())

    def configuration(self, until):
        """The index and the members of the latest configuration up to index `until`.

        The initial configuration consists of the servers that were started together.
        """
        for index in range(until, self.discarded, -1):
            if members := self.log[self.place(index)].members:
                return index, members
        return self.discarded, self._snapshot.members or [sorted([self.id, *super().peers])]

    def snapshot(self):
        """Section 5.1: a snapshot has "the latest configuration as of that index"."""
        return replace(super().snapshot(), members=self.configuration(self.last_applied)[1])

    def first_entry(self):
        """Begin an empty log with the configuration, so new servers learn it (section 4.4)."""
        is_empty = self.last_log_index() == 0
        return Entry(term=self.term, members=self.members if is_empty else None)

    def is_up_to_date(self, msg):
        """Also refuse a non-member with an empty log.

        Such a server is waiting to be added, and must not found a cluster of its own.
        """
        is_newcomer = not self.is_member(msg.candidate) and msg.last_log_index == 0
        return super().is_up_to_date(msg) and not is_newcomer

    def start_election(self):
        """Stand for election, unless this server's removal is committed.

        Until then, a server that was removed "should still start new elections, as it might still
        be needed" (section 4.2.2).
        """
        if self.members_index > self.commit_index or self.is_member(self.id):
            super().start_election()
        else:
            self.election_timer.reset(self.election_timeout())

    # --- Changes (Figure 4.1)

    @on(AddServer, RemoveServer, ChangeMembers)
    def change_members(self, msg, sender):
        """One change at a time, and never to an empty cluster.

        A request that changes nothing is confirmed by a no-op entry: the latest configuration may
        be uncommitted (section 4.1), or this leader deposed without knowing it.
        """
        if self.role != "leader":
            return Refused(leader=self.leader)
        current_group = self.members[-1]
        match msg:
            case AddServer(server):
                change = [sorted({*current_group, server})]
            case RemoveServer(server):
                change = [[member for member in current_group if member != server]]
            case ChangeMembers(members):
                change = [current_group, sorted(set(members))]
        if change[-1] == current_group and len(self.members) == 1:
            return self.append_entry(Entry(term=self.term))
        if self._next_members is not None or len(self.members) > 1 or not change[-1]:
            return Done(result=False)
        return self.begin_change(change)

    def begin_change(self, change):
        """Begin `change`.

        Section 4.2.1: a new server "joins the cluster as a non-voting member" to catch up.
        """
        old_servers = (*self.members[-1], self.id)
        self.joining = [server for server in change[-1] if server not in old_servers]
        self._next_members = change
        self._change_reply = self.later()
        self._round_count = 0
        try:
            for server in self.joining:
                self.next_index[server] = self.last_log_index() + 1
                self.match_index[server] = 0
                self.send_heartbeat(server)
        except UnknownNode:
            self.end_catching_up()
            return Done(result=False)
        self.begin_round()
        self.proceed()
        return self._change_reply

    def begin_round(self):
        """Begin a round in which new servers catch up.

        Section 4.2.1: "Each round replicates all the log entries present in the leader's log at
        the start of the round".
        """
        self._round_count += 1
        self._target_index = self.last_log_index()
        self._start_progress = [self.match_index[server] for server in self.joining]
        self.round_timer = self.after(self.ELECTION_TIMEOUT[1], self.end_round)

    def end_round(self):
        """Begin another round, because this one has taken longer than an election timeout.

        The change fails if the new servers make no progress, or after `ROUNDS` rounds.
        """
        progress = [self.match_index[server] for server in self.joining]
        if self._round_count < self.ROUNDS and progress != self._start_progress:
            self.begin_round()
        else:
            self.end_catching_up()
            self.answer(self._change_reply, Done(result=False))

    def end_catching_up(self):
        """Stop replicating to non-voting servers."""
        self.joining = []
        self._next_members = None
        if self.round_timer is not None:
            self.round_timer.cancel()

    def appended(self, msg, sender):
        super().appended(msg, sender)
        if self.role == "leader":
            self.proceed()

    def proceed(self):
        """Take the next step of a change, as soon as it is possible."""
        if not self.may_change():
            return
        if self._next_members is not None:
            if all(self.match_index[server] >= self._target_index for server in self.joining):
                self.adopt(self._next_members)
        elif len(self.members) == 2:
            # Section 4.3: the joint configuration is committed, so the new one takes over.
            self.adopt(self.members[1:])
        elif self.id not in self.members[0]:  # section 4.2.2: a leader that was removed steps down
            self.leader = None
            self.become_follower()

    def may_change(self):
        """Whether the configuration may change now.

        Section 4.1: no change begins "until the previous change's entry has committed". The fix of
        2015 adds that an entry of this leader's own term must have committed too.
        """
        previous_change_committed = self.members_index <= self.commit_index
        return previous_change_committed and self.term_at(self.commit_index) == self.term

    def adopt(self, members):
        """Switch to `members`.

        Section 4.1: the leader "appends the new configuration as an entry in its log and replicates
        that entry using the normal Raft mechanism".
        """
        self.end_catching_up()
        # The request is answered when the final configuration commits, not the joint one.
        reply = self._change_reply if len(members) == 1 else None
        self.append_entry(Entry(term=self.term, members=members), reply)

    def become_leader(self):
        self._next_members = self._change_reply = None
        super().become_leader()

    def become_follower(self):
        if self._next_members is not None:
            self.end_catching_up()
        super().become_follower()
