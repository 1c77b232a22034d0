"""Consensus from shared objects (Herlihy 1991)."""

from labkit.protocols.shared_objects.nodes import FromTestAndSet
