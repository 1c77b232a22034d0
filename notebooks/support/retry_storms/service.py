"""The ticket service of the unit "Retry storms".

It adds two things to the clients and the server of `labkit.protocols.load_balancing`: a reply
counts only for the attempt that asked for it, and all that the pictures show is public.
"""

from collections import deque

from labkit import Message, on
from labkit.protocols.load_balancing import Busy, Impatient, Request, Response, Server

CAPACITY = 10  # requests a second
TIMEOUT = 1.0  # seconds
# The seconds over which the sending rate is averaged. Over one second, chance alone would often
# lift the normal load above the capacity.
RATE_WINDOW = 2.0
REMEMBERED_REPLIES = 8  # as many as fit in one row of the picture


class TimedRequest(Request):
    """One attempt at a request."""

    sent_at: float
    is_retry: bool


class TimedResponse(Response):
    """The reply to the attempt that was sent at `sent_at`."""

    sent_at: float


class Pause(Message):
    """Makes the server stop working. Its operating system still queues the requests that arrive."""

    seconds: float


class Customers(Impatient):
    """All customers, in one node. They send their requests straight to the node "server"."""

    BALANCER = "server"
    TIMEOUT = TIMEOUT

    def start(self):
        super().start()
        self.retries = 0
        self.refused_retries = 0
        self.late_replies = 0
        self.were_in_time = []  # for each of the latest replies, whether it came in time
        self.sending_rate = 0.0  # attempts a second
        self.budget = None  # the retries that may still be made, or None for no limit
        self._recent_attempts = deque()  # when they were sent

    def work(self):
        """Return the seconds that a request takes."""
        return self.random.uniform(0.5, 1.5) / CAPACITY

    def attempt(self, request, attempt):
        """Send a request, marked with the time and with whether it is a retry."""
        is_retry = attempt > 0
        if is_retry:
            self.retries += 1
        if self.BUDGET is not None:
            self.budget = round(self._retries_left, 1)

        self._recent_attempts.append(self.now)
        while self._recent_attempts[0] < self.now - RATE_WINDOW:
            self._recent_attempts.popleft()
        self.sending_rate = len(self._recent_attempts) / RATE_WINDOW

        timed_request = TimedRequest(
            number=request.number, work=request.work, sent_at=self.now, is_retry=is_retry
        )
        super().attempt(timed_request, attempt)

    def may_retry(self):
        """Ask the budget for a retry, and count its refusals."""
        is_allowed = super().may_retry()
        if not is_allowed:
            self.refused_retries += 1
        return is_allowed

    @on(Response)
    def response(self, msg, sender):
        """Accept a reply, unless its attempt has timed out."""
        is_in_time = self.now < msg.sent_at + self.TIMEOUT
        self.were_in_time = [*self.were_in_time, is_in_time][-REMEMBERED_REPLIES:]
        if is_in_time:
            super().response(msg, sender)
        else:
            self.late_replies += 1


class TicketServer(Server):
    """Serves one request at a time, in order of arrival, and can be paused."""

    # If set, a request that finds this many waiting is dropped without a reply.
    BACKLOG: int | None = None

    def start(self):
        super().start()
        self.line = []  # for each waiting request: when it was sent, and whether it is a retry
        self.pause = None  # its start and its end, while it lasts
        self.is_too_late = False  # whether the request in service had timed out in the queue

    @on(Request)
    def request(self, msg, sender):
        """Queue a request, if there is room."""
        if self.ROOM is not None and self.queue >= self.ROOM:
            return Busy(number=msg.number)
        if self.BACKLOG is None or self.queue < self.BACKLOG:
            self._waiting_line.append((msg, sender))
            self.line.append((round(msg.sent_at, 2), msg.is_retry))
            self.work()
        return None

    def work(self):
        """Start on the next request, unless the server is busy or paused."""
        if self._waiting_line and not self.active and self.pause is None:
            msg, sender = self._waiting_line.popleft()
            self.line.pop(0)
            self.active = 1
            self.is_too_late = self.now >= msg.sent_at + TIMEOUT
            self.after(msg.work, self.reply, msg, sender)
        self.queue = len(self._waiting_line)

    def reply(self, request, sender):
        """Answer a request, and start on the next."""
        self.active = 0
        self.done += 1
        self.send(sender, TimedResponse(number=request.number, sent_at=request.sent_at))
        self.work()

    @on(Pause)
    def begin_pause(self, msg, sender):
        """Take no request from the queue for a while."""
        self.pause = (self.now, self.now + msg.seconds)
        self.after(msg.seconds, self.end_pause)

    def end_pause(self):
        """Go back to work."""
        self.pause = None
        self.work()
