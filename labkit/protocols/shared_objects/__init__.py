"""Register constructions, and consensus from shared objects (Herlihy 1991)."""

from labkit.protocols.shared_objects.nodes.consensus_objects import (
    FromCompareAndSwap,
    FromFetchAndAdd,
    FromQueue,
    FromSwap,
    FromTestAndSet,
)
from labkit.protocols.shared_objects.nodes.register_constructions import AtomicForMany, AtomicForOne, RegularBit
