"""A list, dict or set in the body of a node's class belongs to each boot."""

import threading
from collections import defaultdict, deque
from dataclasses import dataclass

import pytest

from labkit import Cluster, Message, Node, on

EVERYONE = []
NOTHING = object()


class Add(Message):
    n: int


@dataclass
class Slot:
    values: list


def add_to_n1(program):
    cluster = Cluster(program, size=2)
    cluster.client("c1").invoke("n1", Add(1))
    cluster.run(0.5)
    return cluster


@pytest.mark.parametrize(
    ("make", "change"),
    [
        (list, lambda value: value.append(1)),
        (set, lambda value: value.add(1)),
        (deque, lambda value: value.append(1)),
        (lambda: defaultdict(lambda: 0), lambda value: value[1]),
        (lambda: {"a": [[]]}, lambda value: value["a"][0].append(1)),
        (lambda: [Slot([])], lambda value: value[0].values.append(1)),
    ],
)
@pytest.mark.parametrize("name", ["data", "_data", "DATA"])
def test_a_change_stays_with_its_boot(make, change, name):
    class Mixin:
        pass

    setattr(Mixin, name, make())

    class Store(Mixin, Node):
        @on(Add)
        def add(self, msg, sender):
            change(getattr(self, name))

    changed = make()
    change(changed)
    cluster = add_to_n1(Store)
    assert [getattr(node, name) for node in cluster.nodes.values()] == [changed, make()]
    assert getattr(Store, name) == make()
    cluster.restart("n1")
    assert getattr(cluster.nodes["n1"], name) == make()


def test_rules_see_each_nodes_copy_and_constants_stay_out_of_the_trace():
    class Store(Node):
        drawn = {"watch": "data"}
        PORTS = [1, 2]
        data = []

        @on(Add)
        def add(self, msg, sender):
            self.data.append(self.PORTS[0])

    trace = add_to_n1(Store).trace
    assert trace.at(0.5).state == {"n1": {"data": [1]}, "n2": {"data": []}}
    assert trace.at(0.5).shown == {"n1": {}, "n2": {}}


def test_an_augmented_assignment_makes_the_copy_an_attribute():
    class Store(Node):
        data = []

        @on(Add)
        def add(self, msg, sender):
            self.data += [msg.n]

    assert add_to_n1(Store).trace.at(0.5).shown == {"n1": {"data": [1]}, "n2": {}}


def test_the_class_and_self_lead_to_the_same_copy():
    def size_of_store():
        return len(Store.data)

    class Store(Node):
        data = []

        @on(Add)
        def add(self, msg, sender):
            self.data.append(msg.n)
            Store.data = [*Store.data, 2]
            self.sizes = size_of_store(), len(self.data)

    cluster = add_to_n1(Store)
    assert cluster.nodes["n1"].sizes == (2, 2)
    assert [cluster.nodes["n1"].data, cluster.nodes["n2"].data, Store.data] == [[1, 2], [], []]


def test_a_part_has_its_boots_copy():
    class Counter(Node):
        boots = []

        def start(self):
            self.boots.append(self.id)

    class Server(Node):
        def start(self):
            self.counter = self.part("counter", Counter)

    cluster = Cluster(Server, size=2)
    cluster.run(0.1)
    assert [node.counter.boots for node in cluster.nodes.values()] == [["n1"], ["n2"]]


def test_globals_stay_shared_and_keep_their_identity():
    class Logger(Node):
        everyone = EVERYONE
        events = []
        slots = [NOTHING]
        locks = [threading.Lock()]

        def start(self):
            self.everyone.append(self.id)
            Logger.events.append(self.slots[0] is NOTHING and len(self.locks))

    Cluster(Logger, size=2).run(0.1)
    assert (EVERYONE[-2:], Logger.events) == (["n1", "n2"], [1, 1])


@pytest.mark.parametrize(
    ("statement", "is_copied"),
    [
        ("self.found = 1 in self.table", False),
        ("self.found = self.table[0][0] + len(self.table[0])", False),
        ("self.found = [item for item in self.table[0]]", False),
        ("self.found = self.random.choice(self.table[0])", False),
        ("row = self.table[0]; row.append(1)", True),
        ("[row.clear() for row in self.table]", True),
        ("self.table[0][0] += 1", True),
        ("del self.table[0][:]", True),
        ("self.random.shuffle(self.table)", True),
        ("self.table[0 if self.peers else -1].append(1)", True),
    ],
)
def test_a_collection_that_is_only_read_is_not_copied(statement, is_copied):
    namespace = {"Node": Node}
    exec(f"class Store(Node):\n table = [[1]]\n def start(self): {statement}", namespace)
    cluster = Cluster(namespace["Store"], size=1)
    cluster.run(0.1)
    assert ("table" in vars(cluster.nodes["n1"])) == is_copied
    assert namespace["Store"].table == [[1]]
