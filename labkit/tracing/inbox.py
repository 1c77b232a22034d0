"""Links a message that `receive` returns to the earlier step in which it arrived."""

from __future__ import annotations

from collections import deque

from labkit.engine.runtime.process import Process
from labkit.message import Message
from labkit.tracing.recording import Read
from labkit.tracing.texts import text_of


class Inbox:
    """The messages that wait in the inbox of one process, each with the step of its arrival."""

    def __init__(self, process: Process):
        self._process = process
        self._arrivals: deque[tuple[tuple[Message, str], int]] = deque()

    def update(self, step: int) -> list[Read]:
        """Catch up after a step, and return a read of each waiting message that it has taken."""
        inbox = self._process.inbox
        arrivals = self._arrivals
        reads = []
        while arrivals and not (inbox and inbox[0] is arrivals[0][0]):
            (message, sender), arrival = arrivals.popleft()
            reads.append(
                Read(name="inbox", value=f"{text_of(message)} from {sender}", writer=arrival)
            )
        if len(inbox) > len(arrivals):  # At most one message arrives in a step.
            arrivals.append((inbox[-1], step))
        return reads
