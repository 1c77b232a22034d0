"""ABD: an atomic register on a majority of servers, without a leader (Attiya, Bar-Noy and Dolev
1995).
"""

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
