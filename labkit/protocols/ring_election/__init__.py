"""Leader election in a ring (Chang and Roberts 1979)."""

from labkit.protocols.ring_election.nodes import ChangRoberts
