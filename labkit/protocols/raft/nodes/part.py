"""Raft as a part of another node, which supplies the state machine."""

from labkit.protocols.raft.nodes.log import Entry, RaftLog


class RaftPart(RaftLog):
    """A replicated log whose commands are strings or lists. Subclass it, and override `apply`."""

    def propose(self, command):
        """Append a command to the log.

        Returns its index, or None if this server is not the leader.
        """
        if self.role != "leader":
            return None
        self.append_entry(Entry(term=self.term, command=command))
        return self.last_log_index()

    def apply_entry(self, entry):
        self.apply(self.last_applied, entry.command)

    def apply(self, index, command):
        """Apply a committed command. Override this.

        Every server calls it in the order of the indexes, and from the start after a restart.
        """
