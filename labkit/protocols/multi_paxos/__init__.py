"""Multi-Paxos: a replicated log made of a sequence of Paxos instances (Lamport 2001)."""

from labkit.protocols.multi_paxos.nodes import (
    Accept,
    Accepted,
    Chosen,
    Entry,
    Heartbeat,
    Missing,
    MultiPaxos,
    Outbid,
    Prepare,
    Promise,
    Proposal,
)
