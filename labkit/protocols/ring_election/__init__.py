"""Leader election in a ring."""

from labkit.protocols.ring_election.nodes.chang_roberts import ChangRoberts
from labkit.protocols.ring_election.nodes.hirschberg_sinclair import HirschbergSinclair
from labkit.protocols.ring_election.nodes.itai_rodeh import ItaiRodeh
