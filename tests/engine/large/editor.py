"""A node that edits values of every shape at random. A sandbox can run this file, too."""

import enum
from array import array
from builtins import frozendict
from collections import Counter, OrderedDict, UserDict, defaultdict, deque
from dataclasses import dataclass, field, replace
from datetime import date
from typing import Any, NamedTuple

from labkit import Message, Node


class Colour(enum.Enum):
    RED = "a"
    BLUE = 2


class Pair(NamedTuple):
    name: Any
    value: Any


class Entry(Message):
    value: Any


@dataclass
class Record:
    value: Any
    hidden: Any = field(default=0, repr=False)


@dataclass(slots=True)
class Slotted:
    value: Any


@dataclass(frozen=True)
class Frozen:
    value: Any


class Box:
    """Equals only itself."""

    def __init__(self, value):
        self.value = value
        self._private = [0]


class Stack(list):
    pass


class Name(str):
    __slots__ = ()


SCALARS = [0, 1, True, 1.0, -0.0, None, "1", "a", "é😀", 2**60, 2**70, b"a", float("inf")]
KEYS = [1, "1", "a", "$", "__proto__", (1, 2), "[1, 2]", Colour.RED, Frozen(1), None, 2.5]
HOLDERS = (Record, Slotted, Box)


def describe(value, outer=()):
    """Return a value's classes and contents as text."""
    if id(value) in outer:
        return "..."
    name = type(value).__name__.replace("Defaults", "defaultdict")
    if (parts := parts_of(value)) is None:
        return "<Name>" if type(value) is Name else repr(value)
    inner = [describe(part, (*outer, id(value))) for part in parts]
    return f"{name}({', '.join(sorted(inner) if isinstance(value, set | frozenset) else inner)})"


def parts_of(value):
    if isinstance(value, dict | frozendict):
        return [part for pair in value.items() for part in pair]
    if isinstance(value, set | frozenset | list | tuple | deque):
        return list(value)
    if isinstance(value, (*HOLDERS, Frozen, Entry)):
        return [getattr(value, name, None) for name in ("value", "hidden", "_private")]
    return [value.data] if isinstance(value, UserDict) else None


def count_boxes(value):
    """Count the distinct boxes in a value. A rule can tell one that it has twice from two."""
    visited = {}
    pending = [value]
    while pending:
        part = pending.pop()
        if id(part) not in visited:
            visited[id(part)] = part
            pending += parts_of(part) or ()
    return sum(type(part) is Box for part in visited.values())


class Shapes:
    """Makes and edits values. With `is_data`, they are those that a disk can store."""

    def __init__(self, random, length, is_data):
        self.random = random
        self.length = length
        self.is_data = is_data
        self.others = []  # the values that a new item may be

    def key(self):
        if self.random.random() < 0.15:
            return self.random.choice(KEYS)
        number = self.random.randrange(4 * self.length)
        return self.random.choice([number, f"k{number}", (number, "n1")])

    def item(self, depth=0):
        random = self.random
        if self.others and random.random() < 0.1:
            return random.choice(self.others)
        if depth > 0 and random.random() < 0.3:
            return self.value(depth - 1, random.choice([2, 2, self.length]))
        number = random.randrange(3)
        rare = [date(2020, 1, 1), Colour.BLUE, (number,), [number], {"n": number}, Record(number)]
        if not self.is_data:
            rare += [Box(number), *[Name(number)] * (random.random() < 0.02)]
        return random.choice([number, random.randrange(1000), *random.sample(SCALARS + rare, 2)])

    def value(self, depth, length):
        length = self.random.randint(length // 2, length)
        item = self.random.choice([lambda: self.item(depth), lambda: self.random.randrange(2)])
        makers = [
            *(
                lambda kind=kind: kind(item() for _ in range(length))
                for kind in (list, list, tuple, deque)
            ),
            *(
                lambda kind=kind: kind({self.key(): item() for _ in range(length)})
                for kind in (dict, dict, OrderedDict, Counter, frozendict)
            ),
            lambda: defaultdict(list, {self.key(): item() for _ in range(length)}),
            lambda: {self.key() for _ in range(length)},
            lambda: set(range(length)),
            lambda: frozenset(self.key() for _ in range(length)),
            lambda: "text😀" * 8 * length,
            *(
                lambda kind=kind: kind(self.value(depth, length))
                for kind in (Record, Slotted, Frozen, Entry)
            ),
            lambda: Pair("log", self.value(depth, length)),
        ]
        if not self.is_data:
            makers += [lambda: Box(self.value(depth, length))] * 3
            makers += [lambda: array("i", range(length))]
            makers += [lambda: Stack(range(length)), lambda: UserDict({1: [0] * length})]
        return self.random.choice(makers)()

    def edited(self, value, depth=0):
        """Return the value after an edit at any depth. It may be the same object."""
        random = self.random
        if depth > 6 or random.random() < 0.01:
            return self.value(1, self.length)
        if isinstance(value, HOLDERS):
            if random.random() < 0.2 and type(value) is not Slotted:
                setattr(value, "hidden" if type(value) is Record else "_private", self.item())
            else:
                value.value = self.edited(value.value, depth + 1)
        elif isinstance(value, Frozen):
            return replace(value, value=self.edited(value.value, depth + 1))
        elif isinstance(value, Entry):
            return Entry(self.edited(value.value, depth + 1))
        elif isinstance(value, Pair):
            return Pair(value.name, self.edited(value.value, depth + 1))
        elif isinstance(value, list | tuple | deque):
            return self.refilled(value, self.edited_list(list(value), depth))
        elif isinstance(value, dict | frozendict):
            return self.refilled(value, self.edited_dict(dict(value), depth))
        elif isinstance(value, set | frozenset):
            lost = sorted(value, key=repr)[: random.randrange(3)]
            kept = value.difference(lost)
            return self.refilled(value, [*kept, *(self.key() for _ in range(random.randrange(3)))])
        elif type(value) is str and len(value) > 9:
            at = random.randrange(len(value))
            return value[:at] + random.choice(["", "😀", "ab"]) + value[at + random.randrange(3) :]
        elif isinstance(value, array):
            value.append(1)
        elif isinstance(value, UserDict):
            value[1].append(self.item())
        else:
            return self.item(1)
        return value

    def refilled(self, value, items):
        """Give a collection other contents, in place or by building it again."""
        if isinstance(value, tuple | frozenset | frozendict) or self.random.random() < 0.3:
            return defaultdict(list, items) if type(value) is defaultdict else type(value)(items)
        value.clear()
        if isinstance(value, dict):
            for key, item in items.items():
                value[key] = item
        elif isinstance(value, set):
            value.update(items)
        else:
            value.extend(items)
        return value

    def edited_list(self, items, depth):
        random = self.random
        for _ in range(random.choice([1, 1, 2, 4])):
            at = random.randint(0, len(items))
            match random.randrange(8):
                case 0 | 1:
                    items.append(self.item(1))
                case 2:
                    items = [*items[random.randint(1, 3) :], self.item(1)]
                case 3:
                    count = random.randrange(4)
                    items[at : at + random.randrange(4)] = [self.item(1) for _ in range(count)]
                case 4:
                    items = items[1:] + items[:1]
                case _ if at < len(items):
                    items[at] = self.edited(items[at], depth + 1)
        return items

    def edited_dict(self, items, depth):
        random = self.random
        for _ in range(random.choice([1, 1, 2, 4])):
            key = random.choice(list(items)) if items else None
            match random.randrange(8) if items else 0:
                case 0 | 1:
                    items[self.key()] = self.item(1)
                case 2:
                    del items[key]
                case 3:  # It moves to the end, perhaps as a key that reads alike.
                    items[random.choice([key, str(key)])] = items.pop(key)
                case 4:
                    pairs = list(items.items())
                    pairs.insert(random.randrange(len(pairs)), (self.key(), self.item(1)))
                    items = dict(pairs)
                case _:
                    items[key] = self.edited(items[key], depth + 1)
        return items


class Part(Node):
    def start(self):
        self.log = []


class Editor(Node):
    """Edits `a`, `b`, a part's log and two keys of the disk, and notes what it then holds."""

    LENGTH = 6

    def start(self):
        self._shapes = Shapes(self.random, self.LENGTH, is_data=False)
        self._data = Shapes(self.random, self.LENGTH, is_data=True)
        self._stored = {key: self._data.value(1, self.LENGTH) for key in ("log", (1, 2))}
        self.a = self._shapes.value(2, self.LENGTH)
        self.b = self._shapes.value(2, self.LENGTH)
        self.inner = self.part("inner", Part)
        self.every(0.1, self.edit)

    def edit(self):
        random = self.random
        if random.random() < 0.1:
            self._shapes.others = [self._shapes.value(0, random.choice([2, self.LENGTH]))]
        for name in random.sample(["a", "b"], random.choice([1, 1, 2])):
            setattr(self, name, self._shapes.edited(getattr(self, name)))
        if random.random() < 0.2:
            self.inner.log = self._shapes.edited_list(self.inner.log, depth=0)
        self.note(describe([self.a, self.b, self.inner.log]))

        key = random.choice(list(self._stored))
        self._stored[key] = self._data.edited(self._stored[key])
        self.disk[key] = self._stored[key]
        if random.random() < 0.05:
            self._stored[key] = self.disk[key]
