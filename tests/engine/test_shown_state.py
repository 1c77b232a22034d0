"""What a node shows after each step: its public attributes that changed, as the trace has them."""

import numpy as np
import pytest

from labkit import Cluster, Message, Node, on
from tests.engine.doubler import kinds


class Next(Message):
    step: int


def changes(*values):
    """What the trace tells of an attribute that takes these values, one after the other, in
    handlers of messages.
    """

    class Changing(Node):
        def start(self):
            self.value = None
            for step in range(len(values)):
                self.after(step, self.send, self.id, Next(step=step))

        @on(Next)
        def next(self, msg, sender):
            self.value = values[msg.step]

    cluster = Cluster(Changing, size=1)
    cluster.run(len(values) + 1.0)
    assert not kinds(cluster, "error")
    return [event.data["value"] for event in kinds(cluster, "state")[1:]]


def test_an_array_may_become_a_number_and_a_number_an_array():
    assert changes(np.array([1, 2]), 5, np.array([5, 5]), np.array([5, 5]), "x") == [
        [1, 2],
        5,
        [5, 5],
        "x",
    ]


def test_what_stays_equal_is_not_shown_again():
    assert changes(1, 1, True, 1.0, 2, [2], [2], 2) == [1, 2, [2], 2]


def test_a_node_without_attributes_is_shown_once():
    class Bare(Node):
        def start(self):
            self.after(1.0, self.note, "still here")

    cluster = Cluster(Bare, size=1)
    cluster.run(2.0)
    assert [event.data for event in kinds(cluster, "state")] == [{}]


@pytest.mark.parametrize("name", ["id", "peers", "random", "now", "disk"])
def test_a_node_cannot_assign_what_labkit_gives_it(name, capsys):
    class Confused(Node):
        def start(self):
            setattr(self, name, "mine")

    cluster = Cluster(Confused, size=1)
    cluster.run(0)
    assert not cluster.up("n1")
    assert f"property '{name}'" in capsys.readouterr().err


def test_an_async_generator_that_a_node_lets_go_of_ends_in_that_node():
    class Reader(Node):
        async def start(self):
            self._lines = self.lines()
            await anext(self._lines)
            self.after(1.0, self.stop_reading)

        async def lines(self):
            try:
                yield "one"
                yield "two"
            finally:
                self.ended_at = self.now

        def stop_reading(self):
            self._lines = None

    cluster = Cluster(Reader, size=2)
    cluster.run(2.0)
    assert [cluster.nodes[id].ended_at for id in cluster.ids] == [1.0, 1.0]


def test_an_object_is_shown_by_its_attributes_as_they_change():
    class Store:
        def __init__(self):
            self.data = {}
            self._cache = {}

    class Keeper(Node):
        def start(self):
            self.store = Store()
            self.after(1.0, self.store.data.update, {"x": [1]})

    cluster = Cluster(Keeper, size=1)
    cluster.run(2.0)
    assert [event.data for event in kinds(cluster, "state")] == [
        {"store.data": {}},
        {"store.data": {"x": [1]}},
    ]
