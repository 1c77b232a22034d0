"""Single-decree Paxos: consensus on one value (Lamport 2001)."""

from labkit.protocols.paxos.nodes import Accept, Accepted, Chosen, Paxos, Prepare, Promise, Propose
