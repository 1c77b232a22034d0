"""One height of Tendermint: Byzantine consensus (Buchman, Kwon and Milosevic 2018)."""

from labkit.protocols.tendermint.nodes import Precommit, Prevote, Proposal, Start, Tendermint
