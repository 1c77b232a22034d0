"""The given cells of load-balancer.ipynb. `labkit release` generates this file."""

# Run this cell: it defines the messages, the servers and the clients. Click here to read them.
import math
from collections import deque

from labkit import Cluster, Message, Node, on


class Order(Message):  # from a client to a balancer, and from a balancer to a server
    number: int
    customer: str = ""  # the client whose basket it concerns; "" if any server will do


class Done(Message):  # from a server to the balancer, and from the balancer to the client
    number: int


class Failed(Message):  # from a server to the balancer: the order failed
    number: int


class Busy(Message):  # from the balancer to the client: the order is rejected because of overload
    number: int


class Servers(Message):  # from an operator to the balancers: the new list of servers
    ids: list[str]


class Today(Message):
    # from an operator: orders per second, clients with baskets, the busiest client's share
    rate: float
    regulars: int = 0
    star: float = 0.0


class Pace(Message):  # from an operator to a server: multiply the service time by this factor
    times: float


def room(open, n):
    """Return how many orders one server may have, including the next.

    The limit is twice the average, when `open` orders are open at n servers, and at least 3.
    """
    return max(3, math.ceil(2 * (open + 1) / n))


class Server(Node):
    """Processes one order at a time, in 0.02 to 0.18 s.

    While its disk is full, every order fails immediately.
    """

    drawn = {"show": []}  # the pictures draw its queue instead

    def start(self):
        self.queue = 0
        self.active = 0
        self._waiting = deque()
        self._times = 1.0

    @on(Pace)
    def pace(self, msg, sender):
        if sender not in self.peers:  # only an operator may change this
            self._times = msg.times

    @on(Order)
    def order(self, msg, sender):
        try:
            self.disk["order"] = msg.number
        except OSError:
            return Failed(number=msg.number)
        later = self.later()
        self._waiting.append((msg.number, later))
        self.work()
        return later

    def work(self):
        if self._waiting and not self.active:
            self.active = 1
            seconds = self.random.uniform(0.02, 0.18) * self._times
            number, later = self._waiting.popleft()
            self.after(seconds, self.finish, number, later)
        self.queue = len(self._waiting)

    def finish(self, number, later):
        self.active = 0
        self.answer(later, Done(number=number))
        self.work()


class Crowd(Node):
    """Sends orders at random times, without waiting for replies.

    Also relays the operator's `Servers` messages.
    """

    drawn = {"show": []}  # the pictures leave out its attributes

    def start(self):
        self.asked = 0
        self.done = 0
        self.refused = 0
        self._today = Today(rate=0.0)
        self._day = 0  # counts the Today messages, so that timers of an earlier rate are ignored
        self._balancers = [id for id in self.peers if id.startswith("b")]

    @on(Today)
    def today(self, msg, sender):
        if sender not in self.peers:  # only an operator may change this
            self._today = msg
            self._day += 1
            self.schedule(self._day)

    @on(Servers)
    def news(self, msg, sender):
        if sender not in self.peers:
            for balancer in self._balancers:
                self.send(balancer, msg)

    def schedule(self, day):
        if self._today.rate and day == self._day:
            self.after(self.random.expovariate(self._today.rate), self.arrive, day)

    def arrive(self, day):
        if day == self._day:
            self.asked += 1
            customer = ""
            if self._today.regulars:
                customer = f"customer {self.random.randrange(self._today.regulars)}"
            if self.random.random() < self._today.star:
                customer = "star"
            balancer = self.random.choice(self._balancers)
            self.send(balancer, Order(number=self.asked, customer=customer))
            self.schedule(day)

    @on(Done)
    def is_done(self, msg, sender):
        self.done += 1

    @on(Busy, Failed)
    def is_refused(self, msg, sender):
        self.refused += 1
