"""Vector clocks: timestamps that capture the happened-before relation."""

from labkit.protocols.vector_clocks.nodes import (
    Process,
    Stamped,
    at_most,
    before,
    concurrent,
    supremum,
)
