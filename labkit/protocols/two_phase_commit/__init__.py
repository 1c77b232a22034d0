"""Two-phase commit with presumed abort, recovery and cooperative termination."""

from labkit.protocols.two_phase_commit.nodes import (
    Acknowledged,
    Coordinator,
    Decision,
    DecisionRequest,
    Outcome,
    Participant,
    Transact,
    Vote,
    VoteRequest,
)
