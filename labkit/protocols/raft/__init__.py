"""Raft (Ongaro and Ousterhout 2014; Ongaro 2014).

`Raft` is the complete server, with elections, log replication, snapshots, pre-vote, membership
changes, and reads that bypass the log. It is built in layers, each a module in `nodes` that extends
the one before: `RaftElection`, `RaftLog`, `RaftWithSnapshots`, `RaftWithPreVote`,
`RaftWithMembership`, `Raft`. `RaftWithLeases` serves reads under a lease, and `RaftPart` replicates
a state machine of your own.

Clients send `Get`, `Put`, `Append` and `Cas` from `labkit.protocols.sessions`. An operator sends
`AddServer`, `RemoveServer` and `ChangeMembers`. A server that does not lead answers
`Refused(leader=...)`.

These attributes of a server are public: `role`, `term`, `leader`, `log` (its first entry is the one
after index `discarded`), `commit_index`, `last_applied`, `store`, `sessions`, and `members` (groups
of ids: one, or two during a joint change).
"""

from labkit.protocols.raft.nodes.election import RaftElection, Vote
from labkit.protocols.raft.nodes.leadership import (
    PreVote,
    RaftWithPreVote,
    RequestPreVote,
    RequestVote,
)
from labkit.protocols.raft.nodes.log import Appended, AppendEntries, Entry, RaftLog
from labkit.protocols.raft.nodes.membership import AddServer, ChangeMembers, RemoveServer
from labkit.protocols.raft.nodes.part import RaftPart
from labkit.protocols.raft.nodes.reads import Raft, RaftWithLeases
from labkit.protocols.raft.nodes.snapshots import InstallSnapshot, Snapshot
