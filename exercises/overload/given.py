"""The given cells of overload.ipynb. `labkit release` generates this file."""

# Run this cell: it defines the messages, the users and the database. Click here to read them.
import asyncio

from labkit import Cluster, Message, Node, on

PATIENCE = 2.0  # seconds that a user waits


class Order(Message):
    number: int
    deadline: float  # the time at which its user gives up


class Done(Message):  # the database has processed the order
    number: int


class Busy(Message):  # the server rejects an attempt, or a client gives up on an order
    number: int


class Today(Message):  # from an operator to the crowd: orders per second
    rate: float


class Pace(Message):  # from an operator to the database: multiply the service time by this factor
    times: float


class Crowd(Node):
    """Places orders at random times, without waiting for replies."""

    def start(self):
        self.placed = 0
        self.succeeded = 0
        self._rate = 0.0
        self._deadlines = {}
        self._next = self.after(0.0, self.schedule)

    @on(Today)
    def today(self, msg, sender):
        if sender not in self.peers:  # only an operator may change this
            self._rate = msg.rate
            self._next.cancel()
            self.schedule()

    def schedule(self):
        if self._rate:
            self._next = self.after(self.random.expovariate(self._rate), self.place)

    def place(self):
        self.placed += 1
        deadline = self.now + PATIENCE
        self._deadlines[self.placed] = deadline
        client = self.random.choice([id for id in self.peers if id.startswith("client")])
        self.send(client, Order(number=self.placed, deadline=deadline))
        self.schedule()

    @on(Done, Busy)
    def reply(self, msg, sender):
        deadline = self._deadlines.pop(msg.number, 0.0)  # only the first reply counts
        if isinstance(msg, Done) and self.now <= deadline:
            self.succeeded += 1


class Database(Node):
    """Processes one order at a time, in 0.02 to 0.08 s. Its queue has no limit."""

    def start(self):
        self.queue = 0
        self._turn = asyncio.Lock()
        self._times = 1.0

    @on(Pace)
    def pace(self, msg, sender):
        if sender not in self.peers:  # only an operator may change this
            self._times = msg.times

    @on(Order)
    async def order(self, msg, sender):
        self.queue += 1
        async with self._turn:
            await self.sleep(self.random.uniform(0.02, 0.08) * self._times)
        self.queue -= 1
        return Done(number=msg.number)


class NaiveClient(Node):
    """Makes up to four attempts, without a pause. It ignores a reply that takes more than 0.5 s."""

    @on(Order)
    async def order(self, msg, sender):
        for _ in range(4):
            try:
                reply = await self.call("server", msg, timeout=0.5)
            except TimeoutError:
                continue
            if isinstance(reply, Done):
                return reply
        return Busy(number=msg.number)


class NaiveServer(Node):
    """Admits every order."""

    @on(Order)
    async def order(self, msg, sender):
        return await self.call("db", msg, timeout=None)
