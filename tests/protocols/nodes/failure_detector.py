"""An eventually perfect failure detector (Chandra and Toueg 1996, Figure 10)."""

from labkit.protocols.failure_detector import FixedTimeout


class EventuallyPerfect(FixedTimeout):
    """Each false suspicion of a peer lengthens the timeout for that peer."""

    INCREMENT = 0.1
