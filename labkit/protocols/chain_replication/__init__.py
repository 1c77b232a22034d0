"""Chain replication (van Renesse and Schneider 2004)."""

from labkit.protocols.chain_replication.nodes import (
    Ack,
    Alive,
    Copy,
    Master,
    Predecessor,
    Received,
    Server,
    Successor,
    Update,
)
