"""State-based conflict-free replicated data types (Shapiro and others 2011), and replicas that
gossip them.
"""

from labkit.protocols.crdt.nodes import (
    Add,
    Assign,
    CounterReplica,
    Increment,
    LWWMap,
    MapReplica,
    ORSet,
    PNCounter,
    Read,
    Remove,
    Replica,
    SetReplica,
    State,
    Value,
)
