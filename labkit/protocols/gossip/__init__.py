"""Epidemic dissemination by anti-entropy (Demers and others 1987)."""

from labkit.protocols.gossip.nodes import Ask, Gossip, Pull, Rumours
