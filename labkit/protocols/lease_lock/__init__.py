"""A lock service with leases and fencing tokens (Gray and Cheriton 1989; Burrows 2006)."""

from labkit.protocols.lease_lock.nodes import (
    LEASE,
    MARGIN,
    Acquire,
    Add,
    Added,
    Fetch,
    Fetched,
    Granted,
    LockServer,
    Members,
    Read,
    Refused,
    Release,
    Store,
    Stored,
    Worker,
)
