"""ABD: an atomic register without a leader (Attiya, Bar-Noy and Dolev 1995)."""

from labkit.protocols.abd.nodes import (
    Query,
    Read,
    Register,
    Reported,
    Stored,
    Update,
    Value,
    Write,
    Written,
)
