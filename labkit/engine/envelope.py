"""The envelope: a message in transit, with its addresses."""

from __future__ import annotations

from typing import Any, NamedTuple


class Envelope(NamedTuple):
    """A message in transit from `sender` to `receiver`.

    For speed, the heap of a fault-free run holds bare tuples of the same six values;
    `Envelope._make` names them.
    """

    # unique within a run; 0 in an exhaustive search, where equal messages are interchangeable
    id: int
    sender: str
    receiver: str
    message: Any
    call: int | None = None  # the sender's number for a call that awaits an answer
    reply: int | None = None  # the number of the call that this message answers

    def carrying(self, message: Any) -> Envelope:
        """The same envelope with another message."""
        return Envelope(self.id, self.sender, self.receiver, message, self.call, self.reply)
