"""The reference answer, made by `labkit release` from load-balancer.ipynb. Change it there."""

from collections import deque

from labkit import Cluster, Message, Node, on


class Order(Message):  # a customer to a balancer, and a balancer to a server
    number: int
    customer: str = ""  # whose basket it is about; "": no basket, any server will do


class Done(Message):  # a server to the balancer, and the balancer to the customer
    number: int


class Failed(Message):  # a server to the balancer: it could not do it
    number: int


class Busy(Message):  # the balancer to the customer: it will not be done, there is too much to do
    number: int


class Servers(Message):  # an operator to the balancers: these are the servers from now on
    ids: list[str]


class Today(Message):  # an operator to the crowd: customers a second, how many have baskets, the star's share
    rate: float
    regulars: int = 0
    star: float = 0.0


class Pace(Message):  # an operator to a server: each order takes you so many times as long from now on
    times: float


def room(open, n):
    """How many orders a server may have, the next one included, when `open` are open at n servers."""
    return max(3, -(-2 * (open + 1) // n))  # ceil(2 * (open + 1) / n), twice the average; and at least 3


class Server(Node):
    """Does one order after the other, each in 0.02 to 0.18 s; fails them all at once while its disk is full."""

    drawn = {"badge": "queue"}

    def start(self):
        self.queue, self.active = 0, 0
        self._line, self._times = deque(), 1.0

    @on(Pace)
    def pace(self, msg, sender):
        self._times = msg.times

    @on(Order)
    def order(self, msg, sender):
        try:
            self.disk["order"] = msg.number
        except OSError:
            return Failed(number=msg.number)
        later = self.later()
        self._line.append((msg.number, later))
        self.work()
        return later

    def work(self):
        if self._line and not self.active:
            self.active = 1
            self.after(self.random.uniform(0.02, 0.18) * self._times, self.finish, *self._line.popleft())
        self.queue = len(self._line)

    def finish(self, number, later):
        self.active = 0
        self.answer(later, Done(number=number))
        self.work()


class Crowd(Node):
    """Customers come at random, whether or not those before them are served. An operator's news goes through here."""

    def start(self):
        self.asked = self.done = self.refused = 0
        self._today, self._day = Today(rate=0.0), 0
        self._balancers = [id for id in self.peers if id.startswith("b")]

    @on(Today)
    def today(self, msg, sender):
        self._today, self._day = msg, self._day + 1
        self.next(self._day)

    @on(Servers)
    def news(self, msg, sender):
        for balancer in self._balancers:
            self.send(balancer, msg)

    def next(self, day):
        if self._today.rate and day == self._day:
            self.after(self.random.expovariate(self._today.rate), self.arrive, day)

    def arrive(self, day):
        if day == self._day:
            self.asked += 1
            customer = f"customer {self.random.randrange(self._today.regulars)}" if self._today.regulars else ""
            if self.random.random() < self._today.star:
                customer = "star"
            self.send(self.random.choice(self._balancers), Order(number=self.asked, customer=customer))
            self.next(day)

    @on(Done)
    def is_done(self, msg, sender):
        self.done += 1

    @on(Busy, Failed)
    def is_refused(self, msg, sender):
        self.refused += 1

GIVEN = frozenset(globals())  # the rest is the solution's own


import hashlib


class Balancer(Node):
    def start(self):
        """Called at boot."""
        self.servers = [id for id in self.peers if id.startswith("s")]
        self.open = dict.fromkeys(self.servers, 0)  # orders that each server has from you and has not answered
        self.out = []  # servers that are left out for a while
        self._failures = dict.fromkeys(self.servers, 0)  # in a row
        self._given = {}  # number -> order, whom to answer, server, timer
        self.servers_are(self.servers)

    PATIENCE = 1.0  # seconds without an answer, after which another server is asked
    FALL = 3  # failures in a row, after which a server is left out
    OUT = 1.0  # seconds that it is left out, before it is tried again
    ROOM = 5  # open orders at a server without a basket: with more, the last one would wait too long
    PLACES = 100  # of each server on the circle

    @on(Servers)
    def servers_change(self, msg, sender):
        """From now on these are the servers."""
        self.servers_are(msg.ids)

    @on(Order)
    def order(self, msg, sender):
        """A customer's order. Returns Done or Busy, or a promise of it: `self.later()`."""
        server = self.choose(msg)
        if server is None:
            return Busy(number=msg.number)
        later = self.later()
        self.give(msg, later, server)
        return later

    @on(Done)
    def done(self, msg, sender):
        """A server has done an order."""
        given = self.settle(msg.number, sender, well=True)
        if given is not None:
            self.answer(given[1], msg)

    @on(Failed)
    def failed(self, msg, sender):
        """A server could not do it."""
        given = self.settle(msg.number, sender, well=False)
        if given is not None:
            self.give(given[0], given[1], self.choose(given[0], without=sender) or sender)

    def no_answer(self, number, server):
        given = self.settle(number, server, well=False)
        if given is not None:
            self.give(given[0], given[1], self.choose(given[0], without=server) or server)

    def give(self, msg, later, server):
        self.open[server] += 1
        self._given[msg.number] = (msg, later, server, self.after(self.PATIENCE, self.no_answer, msg.number, server))
        self.send(server, msg)

    def settle(self, number, server, well):
        """A server has answered, or has not for too long. Returns whose order it was, if it was still that server's."""
        given = self._given.get(number)
        if given is None or given[2] != server:
            return None
        del self._given[number]
        given[3].cancel()
        self.open[server] -= 1
        self._failures[server] = 0 if well else self._failures[server] + 1
        if self._failures[server] >= self.FALL and server not in self.out:
            self.out = [*self.out, server]
            self.after(self.OUT, self.try_again, server)
        return given

    def try_again(self, server):
        """On trial: one more failure, and it is out again."""
        self.out = [id for id in self.out if id != server]
        self._failures[server] = self.FALL - 1

    # --- choosing

    def choose(self, msg, without=None):
        able = [id for id in self.servers if id not in self.out and id != without] or self.servers
        if msg.customer:
            total = sum(self.open[id] for id in self.servers)
            at = self.position(msg.customer)
            walk = [id for place, id in self._circle if place >= at] + [id for _, id in self._circle]
            full = room(total, len(self.servers))
            return next((id for id in walk if id in able and self.open[id] < full), None)
        if without is None and all(self.open[id] >= self.ROOM for id in able):  # a new order
            able = [id for id in self.servers if self.open[id] < self.ROOM]  # better one that is left out than none
        fewest = min((self.open[id] for id in able), default=None)
        return self.random.choice([id for id in able if self.open[id] == fewest]) if able else None

    def servers_are(self, ids):
        self.servers = list(ids)
        self._circle = sorted((self.position(f"{id}/{n}"), id) for id in ids for n in range(self.PLACES))

    def position(self, name):
        """Not `hash(name)`: that differs from one Python process to the next."""
        return int.from_bytes(hashlib.sha256(name.encode()).digest()[:4])

