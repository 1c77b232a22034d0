"""A conflict-free replicated set, and replicas that gossip it (Shapiro and others 2011)."""

from labkit.protocols.crdt.nodes import Add, ORSet, Read, Remove, SetReplica, State, Value
