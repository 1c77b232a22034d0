"""Vector clocks: timestamps that capture the happened-before relation."""

from labkit.protocols.vector_clocks.nodes import at_most, before, concurrent
