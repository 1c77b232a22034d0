"""A lock service with leases and fencing tokens, and workers that update a set under the lock.

Cary Gray and David Cheriton, "Leases: An Efficient Fault-Tolerant Mechanism for Distributed File
Cache Consistency", SOSP 1989 (leases, and what clocks they need: section 5); Mike Burrows, "The
Chubby Lock Service for Loosely-Coupled Distributed Systems", OSDI 2006, section 2.4 (sequencers,
here called fencing tokens, as Martin Kleppmann does in "How to do distributed locking", 2016).

A lease expires by itself, so a holder that has crashed blocks nobody for long. But a holder that
was paused may continue after its lease has expired, without knowing it. So each grant carries a
higher token than all earlier ones, and the storage rejects tokens below the highest it has seen.
The storage is not part of this module. It is any node that answers `Fetch` and `Store`.

Limitations: a lease must outlast the three round trips that a worker needs to get the lock, read
and write. Otherwise nothing is ever written. The lock server and the storage are single points of
failure: while one of them is down, all workers wait, and its state is lost if its disk is.
"""

from labkit import Message, Node, on

LEASE = 0.3  # seconds, by the holder's clock
# The lock server waits this many times the lease, because its clock may be fast and the holder's
# clock slow.
MARGIN = 1.3
# Each boot of a worker numbers its requests from its own multiple of this, so that a late reply to
# an earlier boot is never taken for a current one.
REQUESTS_PER_BOOT = 1_000_000


class Add(Message):
    """A client asks a worker to add an element to the set."""

    value: str


class Read(Message):
    """A client asks a worker for the whole set."""


class Added(Message):
    """The answer to an Add."""


class Refused(Message):
    """The request had no effect: the worker is busy, or did not get the lock in time."""


class Members(Message):
    """The answer to a Read."""

    value: list[str]


class Acquire(Message):
    """A worker requests the lock.

    `request` numbers its attempts; a retransmission has the same number.
    """

    request: int


class Granted(Message):
    """The lock is the worker's for LEASE seconds, counted from when it sent this request."""

    request: int
    token: int


class Release(Message):
    """The worker that holds the lock under this token gives it back."""

    token: int


class Fetch(Message):
    """Read the set, with a fencing token if a write will follow.

    `request` numbers the worker's requests.
    """

    request: int
    token: int | None = None


class Fetched(Message):
    """The stored value, in reply to `Fetch`."""

    request: int
    token: int | None
    value: list[str]


class Store(Message):
    """Write the set, under a token."""

    token: int
    value: list[str]


class Stored(Message):
    """The write with this fencing token was accepted."""

    token: int


class LockServer(Node):
    """Grants the lock to one worker at a time, until it is released or the lease is over."""

    drawn = {"protocol": "lease_lock", "show": ["holder", "token"]}

    def start(self):
        """Load the last token from stable storage, so that none is issued twice.

        A lease granted before a crash may still be valid, so wait until it has expired (Gray and
        Cheriton, section 2).
        """
        self.token = self.disk.get("token", 0)
        self.holder = "unknown" if self.token else None
        self.requests = {}  # worker -> its last request that was granted
        self.lease_timer = self.after(LEASE * MARGIN, self.expire)

    @on(Acquire)
    def acquire(self, msg, sender):
        """Grant the lock if it is free.

        The holder may ask again. It repeats its request if the grant was lost, and gets the same
        grant. It sends a new request if its lease has expired.
        """
        last_request = self.requests.get(sender, 0)
        if self.holder not in (None, sender):
            return None
        if msg.request < last_request or (msg.request == last_request and self.holder is None):
            return None  # an old request that arrived late
        if msg.request > last_request:
            self.token = self.disk["token"] = self.token + 1
            self.holder = sender
            self.requests[sender] = msg.request
            self.lease_timer.reset(LEASE * MARGIN)
        return Granted(request=msg.request, token=self.token)

    @on(Release)
    def release(self, msg, sender):
        """Free the lock, unless the token is old: a late release must not end a newer lease."""
        if msg.token == self.token:
            self.holder = None

    def expire(self):
        """The lease has expired, so the lock is free."""
        self.holder = None


class Worker(Node):
    """Adds an element to the set by reading the set and writing it back, under the lock.

    The node with the lowest id must be the lock server, and the next one the storage.
    """

    drawn = {"protocol": "lease_lock", "show": ["holding", "token"]}
    RESEND = 0.1  # seconds between two retransmissions
    ACQUIRE_TIMEOUT = 0.6  # seconds to wait for the lock before the client is refused

    def start(self):
        self.disk["boots"] = self.disk.get("boots", 0) + 1
        self.request = REQUESTS_PER_BOOT * self.disk["boots"]  # the number of the latest request
        self.attempt = None  # the number of the latest request for the lock
        self.wish = None  # the element to add
        self.holding = False
        self.token = None
        self.writing = None  # the set that it has asked the storage to write
        self.lease_timer = None
        self.patience_timer = None
        self._add_reply = None  # the deferred reply to the client's `Add`
        self._read_replies = {}  # request number -> the deferred reply to a client's `Read`
        self.every(self.RESEND, self.resend)

    def lock_server(self):
        """The id of the lock server: the first node."""
        return sorted([self.id, *self.peers])[0]

    def storage(self):
        """The id of the storage server: the second node."""
        return sorted([self.id, *self.peers])[1]

    @on(Add)
    def add(self, msg, sender):
        """Begin a client's read-modify-write by requesting the lock.

        Refuse it if another is in progress.
        """
        if self.wish is not None:
            return Refused()
        self.wish = msg.value
        self._add_reply = self.later()
        self.patience_timer = self.after(self.ACQUIRE_TIMEOUT, self.give_up)
        self.acquire()
        return self._add_reply

    @on(Read)
    def read(self, msg, sender):
        """A read needs no lock: the storage server returns the current set."""
        self.request += 1
        self._read_replies[self.request] = later = self.later()
        self.send(self.storage(), Fetch(request=self.request))
        return later

    def acquire(self):
        """Request the lock.

        The lease is counted from now, because the lock server cannot have started counting earlier.
        A timer measures it, because the clock may jump meanwhile.
        """
        self.request += 1
        self.attempt = self.request
        self.lease_timer = self.after(LEASE, self.end_attempt)
        self.send(self.lock_server(), Acquire(request=self.attempt))

    @on(Granted)
    def granted(self, msg, sender):
        """Take the lock, and read the set.

        A grant for an earlier request is ignored, because its lease began earlier.
        """
        if self.wish is None or msg.request != self.attempt or not self.lease_timer.pending:
            return
        self.holding = True
        self.token = msg.token
        self.send(self.storage(), Fetch(request=self.request, token=self.token))

    @on(Fetched)
    def fetched(self, msg, sender):
        """Answer a plain read, or write back the modified value while holding the lock."""
        if msg.token is None:
            if msg.request in self._read_replies:
                self.answer(self._read_replies.pop(msg.request), Members(value=msg.value))
        elif self.holding and msg.token == self.token and self.writing is None:
            other_elements = [element for element in msg.value if element != self.wish]
            self.writing = [*other_elements, self.wish]
            self.send(self.storage(), Store(token=self.token, value=self.writing))

    @on(Stored)
    def stored(self, msg, sender):
        """Answer the client and release the lock, now that the write has succeeded."""
        if self.writing is not None and msg.token == self.token:
            self.answer(self._add_reply, Added())
            self.send(self.lock_server(), Release(token=self.token))
            self.forget()

    def resend(self):
        """Retransmit the request that has not been answered yet."""
        for request in self._read_replies:
            self.send(self.storage(), Fetch(request=request))
        if self.wish is None:
            return
        if not self.holding:
            self.send(self.lock_server(), Acquire(request=self.attempt))
        elif self.writing is None:
            self.send(self.storage(), Fetch(request=self.request, token=self.token))
        else:
            self.send(self.storage(), Store(token=self.token, value=self.writing))

    def end_attempt(self):
        """The lease period has ended. If the lock was not granted in time, request a new lease."""
        if self.holding:
            self.lease_over()
        if self.wish is not None and not self.holding:
            self.acquire()

    def lease_over(self):
        """Stop using the lock, because another worker may hold it now.

        If a write was under way, its outcome is unknown, so the client gets no answer.
        """
        if self.writing is not None:
            self.forget()
        self.holding = False
        self.token = None

    def give_up(self):
        """Refuse the client's request if the lock was not granted in time."""
        if self.wish is not None and not self.holding:
            self.answer(self._add_reply, Refused())
            self.forget()

    def forget(self):
        """Clear the state and the timers of the current request."""
        self.wish = self.writing = self.token = self._add_reply = None
        self.holding = False
        for timer in (self.lease_timer, self.patience_timer):
            timer.cancel()
