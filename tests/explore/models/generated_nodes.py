"""Generated programs that keep what they have heard where a search might overlook it.

A program is a *memory*, which says where the values are kept, and a handler of random actions. Its
only public attribute is `out`. So if a search merges two states that it should not, the later
values of `out` show that.
"""

import collections
import contextvars
import dataclasses
import functools
import inspect
import random

from labkit import Message, Node, on

VALUES = (1, 2, 3)
DELAYS = (0.1, 0.2, 0.3)


class Value(Message):
    """Only a value that `spreads` causes further messages and timers, so every run ends."""

    value: int
    spreads: bool = False


class Ask(Message):
    pass


class Program(Node):
    """The base of the generated programs, in which n2 gets two values in either order."""

    NODES = ()
    ACTIONS = ()

    def start(self):
        self.clear()
        self._count = 0
        self.show()
        self._timer = self.after(0.2 if self.id == "n2" else float("inf"), self.show)
        if self.id == "n1":
            self.send("n2", Value(1, spreads=True))
        if self.id == "n3" or (self.id == "n1" and "n3" not in self.NODES):
            self.send("n2", Value(2))

    def clear(self):
        """Set up the memory, unless it is on the disk."""

    def remember(self, value):
        self.put(value)
        self._count += 1

    def recall(self):
        return 100 * self._count + self.get()

    def show(self):
        self.out = self.recall()

    @on(Ask)
    def asked(self, msg, sender):
        return Value(self.recall())

    @on(Value)
    def heard(self, msg, sender):
        # A plain handler lets the search merge states, which is what the tests are about.
        if any(inspect.iscoroutinefunction(action) for action in self.ACTIONS):
            return self.act_and_wait(msg)
        for action in self.ACTIONS:
            action(self, msg)
        return None

    async def act_and_wait(self, msg):
        for action in self.ACTIONS:
            if waiting := action(self, msg):
                await waiting


# --- memories


class InPrivateAttribute(Program):
    def clear(self):
        self._memory = 0

    def put(self, value):
        self._memory = (2 * self._memory + value) % 5

    def get(self):
        return self._memory


class InSlot(InPrivateAttribute):
    __slots__ = ("_memory",)


class InType(InPrivateAttribute):
    """Keeps one of several equal numbers."""

    def put(self, value):
        self._memory = (0, False, 0.0, -0.0)[value]

    def get(self):
        return len(repr(self._memory))


class InClosure(Program):
    def clear(self):
        self._memory = int

    def put(self, value):
        earlier_value = self._memory()
        self._memory = lambda: (2 * earlier_value + value) % 5

    def get(self):
        return self._memory()


class InPartial(InClosure):
    def put(self, value):
        self._memory = functools.partial(abs, value)


class InKeywordDefault(InClosure):
    def put(self, value):
        self._memory = lambda *, result=value: result


class InChoiceOfMethod(InClosure):
    """Keeps one of two methods that have the same `__name__`."""

    odd = lambda self: 1  # noqa: E731
    even = lambda self: 2  # noqa: E731

    def put(self, value):
        self._memory = self.odd if value % 2 else self.even


def _latest_value(value=0):
    while True:
        value = (yield value) or value


class InGenerator(Program):
    def clear(self):
        self._memory = _latest_value()
        next(self._memory)

    def put(self, value):
        self._memory.send(value)

    def get(self):
        return self._memory.send(0)


@dataclasses.dataclass
class Box:
    items: collections.deque


class InObject(Program):
    def clear(self):
        self._memory = Box(collections.deque([0], maxlen=2))

    def put(self, value):
        self._memory.items.append(value)

    def get(self):
        return self._memory.items[0]


class InAliasing(Program):
    def clear(self):
        self._first = []
        self._second = []

    def put(self, value):
        self._second = self._first if value % 2 else []

    def get(self):
        return int(self._first is self._second)


_VARIABLE = contextvars.ContextVar("variable", default=0)


class InContextVariable(Program):
    def put(self, value):
        _VARIABLE.set(value)

    def get(self):
        return _VARIABLE.get()


class InOrderOfDict(Program):
    def clear(self):
        self._memory = {}

    def put(self, value):
        self._memory[value] = 1

    def get(self):
        return next(iter(self._memory), 0)


class InOrderOfOrderedDict(InOrderOfDict):
    def clear(self):
        self._memory = collections.OrderedDict()


class InOrderOfDefaultDict(InOrderOfDict):
    def clear(self):
        self._memory = collections.defaultdict(int)


class InOrderOfCounter(InOrderOfDict):
    def clear(self):
        self._memory = collections.Counter()


class InOrderOfDisk(InOrderOfDict):
    def clear(self):
        self._memory = self.disk


class InOrderOfSet(InOrderOfDict):
    def clear(self):
        self._memory = set()

    def put(self, value):
        self._memory.add(8 * value)  # Multiples of 8 collide in the table of a small set.


class OnDisk(Program):
    def put(self, value):
        self.disk["a"] = self.disk.get("a", 0) + value
        self.disk["b"] = value

    def get(self):
        return self.disk.get("a", 0) + 16 * self.disk.get("b", 0)


class InUnsyncedWrites(OnDisk):
    def clear(self):
        self.disk.autosync = False

    def put(self, value):
        self.disk["a"] = value
        self.disk["b"] = value
        if value == 1:
            self.disk.sync()


MEMORIES = (
    InPrivateAttribute, InSlot, InType, InClosure, InPartial, InKeywordDefault, InChoiceOfMethod,
    InGenerator, InObject, InAliasing, InContextVariable, InOrderOfDict, InOrderOfOrderedDict,
    InOrderOfDefaultDict, InOrderOfCounter, InOrderOfDisk, InOrderOfSet, OnDisk, InUnsyncedWrites,
)  # fmt: skip


# --- actions, each with a `value` and a `delay` that are drawn once


def remember(node, msg, value, delay):
    node.remember(msg.value)


def remember_either(node, msg, value, delay):
    node.remember(node.random.choice([msg.value, value]))


def show(node, msg, value, delay):
    node.show()


def sync(node, msg, value, delay):
    node.disk.sync()


def cancel_timer(node, msg, value, delay):
    if msg.value == value:
        node._timer.cancel()


def reset_timer(node, msg, value, delay):
    if msg.spreads:
        node._timer.reset(delay)


def broadcast(node, msg, value, delay):
    if msg.spreads:
        node.broadcast(Value(value))


def send_to_itself(node, msg, value, delay):
    if msg.spreads:
        node.send(node.id, Value(value))


def remember_later(node, msg, value, delay):
    if msg.spreads:
        node.after(delay, lambda: node.remember(value))


def remember_at_random_time(node, msg, value, delay):
    if msg.spreads:
        node.after(node.random.uniform(0.05, 0.25), node.remember, value)


async def show_after_sleep(node, msg, value, delay):
    if msg.spreads:
        earlier_value = node.recall()
        await node.sleep(delay)
        node.out = earlier_value


async def ask_peer(node, msg, value, delay):
    if msg.spreads:
        try:
            reply = await node.call(node.peers[0], Ask(), timeout=delay)
            node.out = 1000 + reply.value
        except TimeoutError:
            node.out = -1


ACTIONS = (
    remember, remember_either, show, sync, cancel_timer, reset_timer, broadcast, send_to_itself,
    remember_later, remember_at_random_time, show_after_sleep, ask_peer,
)  # fmt: skip


def generate(memory: type[Program], nodes: list[str], rng: random.Random) -> type[Program]:
    """Return a program for these nodes, whose handler has two to four actions."""
    functions = [remember, *rng.choices(ACTIONS, k=rng.randint(1, 3))]
    rng.shuffle(functions)
    actions = [
        functools.partial(function, value=rng.choice(VALUES), delay=rng.choice(DELAYS))
        for function in functions
    ]
    return type(memory.__name__, (memory,), {"ACTIONS": actions, "NODES": nodes})
