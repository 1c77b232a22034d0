"""Raft: log compaction, on top of the replicated log in `log`.

Section 7 of the paper; Diego Ongaro, "Consensus: Bridging Theory and Practice", PhD thesis,
Stanford 2014, chapter 5, section 5.1 and Figure 5.3. Each server takes snapshots of its own state
machine, covering just the committed entries. A snapshot travels in one message, not in the chunks
of Figure 5.3.
"""

from labkit import Message, on
from labkit.protocols.raft.nodes import log as raft_log
from labkit.protocols.raft.nodes.log import Appended
from labkit.protocols.sessions import Answer


class Snapshot(Message):
    """The store and its clients' sessions after the entry `last_index` (section 5.1)."""

    last_index: int = 0
    last_term: int = 0
    members: list[list[str]] = []  # the latest configuration as of that entry (membership.py)
    store: dict[str, str | int | list[str | int | None] | None] = {}
    sessions: dict[str, tuple[int, Answer]] = {}


class InstallSnapshot(Message):
    """To a follower that lacks entries which the leader has discarded (Figure 5.3).

    The answer is an `Appended`.
    """

    term: int
    leader: str
    snapshot: Snapshot
    number: int


class RaftWithSnapshots(raft_log.RaftLog):
    """A server whose log stays small. The first entry of `log` is the one after `discarded`."""

    # A server takes a snapshot when it has applied this many entries since the last one.
    SNAPSHOT_AFTER = 64
    # It keeps this many applied entries, so that a slightly late follower needs no snapshot.
    TRAILING = 16

    def load(self):
        """On boot, the state machine is that of the snapshot.

        The log may be older than the snapshot: a crash can come between the two writes.
        """
        self.discarded, self.discarded_term, self.log = self.disk.get("log", (0, 0, []))
        self._snapshot = self.disk.get("snapshot", Snapshot())
        self.restore()

    # --- The log, without its discarded beginning

    def last_log_index(self):
        return self.discarded + len(self.log)

    def place(self, index):
        return index - self.discarded - 1

    def term_at(self, index):
        return self.discarded_term if index == self.discarded else super().term_at(index)

    def save_log(self, log):
        """Write the log together with its starting point, so that a crash cannot separate them."""
        self.log = log
        self.disk["log"] = self.discarded, self.discarded_term, log

    def matches(self, index, term):
        """Rule 2 for `index` and `term`.

        Discarded entries always match, because they were committed.
        """
        return index < self.discarded or super().matches(index, term)

    def store_entries(self, prev, entries):
        skip_count = max(0, self.discarded - prev)  # the snapshot already covers these
        super().store_entries(prev + skip_count, entries[skip_count:])

    # --- Taking snapshots (section 5.1)

    def commit(self, index):
        super().commit(index)
        if self.last_applied - self.snapshot_index >= self.SNAPSHOT_AFTER:
            self.take_snapshot()

    def take_snapshot(self):
        """Save a snapshot, and only then truncate the log (section 5.1)."""
        self.save_snapshot(self.snapshot())
        self.discard_log(max(self.discarded, self.last_applied - self.TRAILING))

    def snapshot(self):
        """Return a snapshot of the state machine.

        Values are never changed in place, so shallow copies are enough.
        """
        last_index = self.last_applied
        return Snapshot(
            last_index=last_index,
            last_term=self.term_at(last_index),
            store=dict(self.store),
            sessions=dict(self.sessions),
        )

    def save_snapshot(self, snapshot):
        """Write a snapshot to stable storage. Its entries may be discarded only afterwards."""
        self._snapshot = self.disk["snapshot"] = snapshot
        self.snapshot_index = snapshot.last_index

    def discard_log(self, index):
        """Drop the entries up to this index."""
        term = self.term_at(index)
        kept_entries = self.log[self.place(index) + 1 :]
        self.discarded = index
        self.discarded_term = term
        self.save_log(kept_entries)

    # --- Sending and receiving snapshots (Figure 5.3)

    def replicate(self, peer):
        """Send `peer` entries or a snapshot.

        Section 5.1: "Leaders resort to sending a snapshot only when they have already discarded the
        next log entry needed".
        """
        if self.next_index[peer] > self.discarded:
            return super().replicate(peer)
        if peer in self._unanswered:
            return False
        self._last_sent += 1
        self._unanswered[peer] = self._last_sent
        request = InstallSnapshot(
            term=self.term, leader=self.id, snapshot=self._snapshot, number=self._last_sent
        )
        self.send(peer, request)
        return True

    def send_entries(self, peer, entries):
        """Send `entries` to `peer`, never referring to a discarded entry.

        A follower that is further behind refuses.
        """
        self.next_index[peer] = max(self.next_index[peer], self.discarded + 1)
        super().send_entries(peer, entries)

    @on(InstallSnapshot)
    def install_snapshot(self, msg, sender):
        """Figure 5.3, receiver.

        This deviates from the figure if the log has the snapshot's last entry. The figure then
        saves the snapshot, and keeps only the later entries. This server keeps its whole log, and
        only commits up to that entry. That is safe, because the same state follows from the log and
        the snapshot that are already on its disk. It is also simpler: a late snapshot cannot
        replace a newer one, and `commit` compacts the log as usual.
        """
        if not self.follow(msg):  # rule 1
            return self.refuse_stale()
        last = msg.snapshot.last_index
        if self.matches(last, msg.snapshot.last_term):  # in place of rules 5 and 6
            self.commit(last)
        else:
            self.save_snapshot(msg.snapshot)  # rule 5
            self.restore()
        return Appended(term=self.term, success=True, match_index=last, number=msg.number)

    def restore(self):
        """Reset the state machine to the snapshot (Figure 5.3, rules 7 and 8).

        The whole log is discarded, unless it contains the snapshot's last entry.
        """
        snapshot = self._snapshot
        if not self.matches(snapshot.last_index, snapshot.last_term):
            self.discarded = snapshot.last_index
            self.discarded_term = snapshot.last_term
            self.save_log([])
        self.store = dict(snapshot.store)
        self.sessions = dict(snapshot.sessions)
        self.snapshot_index = self.commit_index = self.last_applied = snapshot.last_index
