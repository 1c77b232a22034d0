"""`DistributedSystem`: a cluster with the vocabulary of introductory courses."""

import pytest

from labkit import Cluster, DistributedSystem, LabkitError, Message, Node


class Hello(Message):
    name: str


class Greeter(Node):
    async def start(self):
        self.greeted = []
        for neighbour in self.connections:
            self.send(neighbour, Hello(name=self.id))
        while True:
            message, _ = await self.receive()
            self.greeted.append(message.name)


def chain(**options):
    system = DistributedSystem(**options)
    a, b, c = (system.add_node(id, Greeter) for id in "abc")
    system.connect(a, b)
    system.connect(b, c)
    return system


def test_nodes_exchange_messages_with_their_connections():
    system = chain(seed=1)
    system.start()
    system.run(1.0)
    assert {id: node.connections for id, node in system.nodes.items()} == {
        "a": ("b",),
        "b": ("a", "c"),
        "c": ("b",),
    }
    assert sorted(system.nodes["b"].greeted) == ["a", "c"]
    assert system.nodes["c"].greeted == ["b"]


def test_a_node_can_be_stopped_and_started_again():
    system = chain(seed=1)
    system.start()
    system.run(1.0)
    system.stop("a")
    assert list(system.nodes) == ["b", "c"]
    system.start("a")
    system.run(1.0)
    assert system.nodes["b"].greeted[-1] == "a"
    system.stop()
    assert list(system.nodes) == []
    system.start()
    assert list(system.nodes) == ["a", "b", "c"]


def test_a_system_without_connections_equals_a_fully_linked_cluster():
    system = DistributedSystem(seed=3)
    for id in ("n1", "n2", "n3"):
        system.add_node(id, Greeter)
    system.start()
    system.run(2.0)
    cluster = Cluster(Greeter, size=3, seed=3)
    cluster.run(0)
    cluster.run(2.0)
    assert system.cluster.trace.digest() == cluster.trace.digest()


def test_a_system_takes_its_nodes_and_shows_its_cluster(monkeypatch):
    shown = []
    monkeypatch.setattr(
        "labkit.view.live.show_live",
        lambda cluster, *views, **_: shown.append((cluster.ids, views)),
    )
    system = DistributedSystem({"a": Greeter})
    system.add_node("b", Greeter)
    system.view("table")
    assert shown == [(("a", "b"), ("table",))]
    with pytest.raises(AttributeError, match="use its Cluster"):
        system.partition("a")


@pytest.mark.parametrize(
    ("do", "words"),
    [
        (lambda system: system.add_node("a", Greeter), "already has a node 'a'"),
        (lambda system: system.connect("a", "z"), "no node 'z' to connect"),
        (lambda system: system.connect("a", "a"), "cannot be connected to itself"),
        (
            lambda system: (system.start(), system.add_node("d", Greeter)),
            "has already started: add a node before",
        ),
        (
            lambda system: (system.start(), system.connect("a", "c")),
            "has already started: connect nodes before",
        ),
        (lambda system: DistributedSystem().start(), "at least one node"),
        (lambda system: system.stop("z"), "no node 'z'"),
    ],
)
def test_invalid_nodes_and_connections_are_refused(do, words):
    with pytest.raises(LabkitError, match=words):
        do(chain())
