"""Clients with timeouts, retries with backoff and jitter, and a retry budget.

Marc Brooker, "Exponential Backoff And Jitter", AWS Architecture Blog, 2015 (full jitter); Alejandro
Forero Cuervo, "Handling Overload", chapter 21 of "Site Reliability Engineering", O'Reilly 2016
(retry budgets); Nathan Bronson, Abutalib Aghayev, Aleksey Charapko and Timothy Zhu, "Metastable
Failures in Distributed Systems", HotOS 2021 (what retries do to a system that was overloaded for a
moment).
"""

from labkit import on
from labkit.protocols.load_balancing.nodes.balancing import Busy, Crowd, Response


class Impatient(Crowd):
    """Clients that retry after a timeout.

    `served` counts the replies that arrived while a client was still waiting.
    """

    TIMEOUT = 1.0  # seconds to wait for an answer
    RETRIES = 3  # how often to retry before giving up
    BACKOFF = 0.0  # retry number n waits a random time of up to BACKOFF * 2 ** n seconds
    BUDGET = None  # the retries that each first attempt earns, or None for no limit
    BURST = 10.0  # the most retries that can be saved up

    def start(self):
        super().start()
        self.sent = self.gave_up = 0
        self._retries_left = self.BURST  # the retries that the budget still allows
        self._open_attempts = {}  # request number -> the request, its attempt and its timer

    def ask(self, request):
        """Make the first attempt, which adds a fraction of a retry to the budget."""
        if self.BUDGET is not None:
            self._retries_left = min(self._retries_left + self.BUDGET, self.BURST)
        self.attempt(request, 0)

    def attempt(self, request, attempt):
        self.sent += 1
        timer = self.after(self.TIMEOUT, self.no_answer, request, attempt)
        self._open_attempts[request.number] = (request, attempt, timer)
        self.send(self.BALANCER, request)

    def no_answer(self, request, attempt):
        """Retry after a timeout or a refusal, unless the retries or the budget are used up."""
        self._open_attempts.pop(request.number, None)
        if attempt >= self.RETRIES or not self.may_retry():
            self._sent_at.pop(request.number, None)
            self.gave_up += 1
            return
        pause = self.random.uniform(0.0, self.BACKOFF * 2**attempt)
        self.after(pause, self.attempt, request, attempt + 1)

    def may_retry(self):
        if self.BUDGET is None:
            return True
        if self._retries_left < 1:
            return False
        self._retries_left -= 1
        return True

    @on(Response)
    def response(self, msg, sender):
        """Count a response, unless its client has given up or is waiting to retry."""
        if msg.number in self._open_attempts:
            _, _, timer = self._open_attempts.pop(msg.number)
            timer.cancel()
            super().response(msg, sender)

    @on(Busy)
    def busy(self, msg, sender):
        """Treat a refusal as a failed attempt, without waiting for the timeout."""
        if msg.number in self._open_attempts:
            request, attempt, timer = self._open_attempts.pop(msg.number)
            timer.cancel()
            self.no_answer(request, attempt)
