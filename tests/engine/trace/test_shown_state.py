"""The state events of a trace: the public attributes that changed in each step."""

import numpy as np
import pytest

from labkit import Cluster, Message, Node, NodeError, on
from tests.engine.doubler import kinds


class Next(Message):
    step: int


def changes(*values):
    """Return the traced changes of an attribute to which handlers assign these values in turn."""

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


def test_an_equal_value_is_recorded_again_only_if_it_has_another_type():
    assert repr(changes(1, 1, True, 1.0, [2], [2], [2.0])) == "[1, True, 1.0, [2], [2.0]]"


def test_a_node_without_attributes_has_one_state_event():
    class Bare(Node):
        def start(self):
            self.after(1.0, self.note, "still here")

    cluster = Cluster(Bare, size=1)
    cluster.run(2.0)
    assert [event.data for event in kinds(cluster, "state")] == [{}]


@pytest.mark.parametrize("name", ["id", "peers", "random", "now", "disk"])
def test_the_properties_of_node_are_read_only(name):
    class Confused(Node):
        def start(self):
            setattr(self, name, "mine")

    cluster = Cluster(Confused, size=1)
    with pytest.raises(NodeError) as raised:
        cluster.run(0)
    assert not cluster.up("n1")
    assert f"property '{name}'" in str(raised.value)


def test_an_abandoned_async_generator_is_finalized_in_its_own_node():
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


def test_an_object_is_traced_by_its_changed_attributes():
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
