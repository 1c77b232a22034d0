"""Three-phase commit: atomic commitment that does not block when the coordinator crashes."""

from labkit.protocols.three_phase_commit.nodes import (
    Abort,
    CanCommit,
    Coordinator,
    DoCommit,
    Participant,
    PreCommit,
    Ready,
    State,
    StateRequest,
    Yes,
)
