"""One height of Tendermint: consensus on one value among 3f + 1 nodes, of which f may be Byzantine
(Buchman, Kwon and Milosevic 2018).
"""

from labkit.protocols.tendermint.nodes import Precommit, Prevote, Proposal, Start, Tendermint
