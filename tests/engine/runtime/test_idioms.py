"""Ordinary Python works in a node, or is refused with the cure."""

import asyncio
import enum
import random
from collections import Counter, OrderedDict, defaultdict
from dataclasses import dataclass

import pytest

from labkit import Cluster, Message, Node, NodeDown, NodeError
from labkit.engine.data.values import plain
from labkit.engine.network.corruption import alter, mix
from labkit.transport import storage_codec


class Ping(Message):
    pass


@dataclass
class Session:
    done: int = 0


def run(start, **members) -> Cluster:
    cluster = Cluster(nodes={"n1": type("Own", (Node,), {"start": start, **members}), "n2": Node})
    cluster.run(1.0)
    return cluster


def test_the_result_of_start_or_of_a_timer_is_ignored():
    def start(self):
        return self.after(0.1, asyncio.create_task(self.sleep(9)).cancel)

    assert run(start).up("n1")


def generator(self):
    yield


@pytest.mark.parametrize(
    ("start", "words"),
    [
        (lambda self: self.after(0.1, Ping), r"returned Ping\(\), but only a handler"),
        (generator, "generator contains `yield`"),
    ],
)
def test_a_result_that_shows_a_mistake_is_refused(start, words):
    with pytest.raises(NodeError, match=words):
        run(start)


def test_a_helper_can_have_any_natural_private_name():
    assert run(lambda self: self._process(self.id), _process=lambda self, item: None).up("n1")
    private_names = [name for name in vars(Node) if name[0] == "_" and name[1] != "_"]
    assert all(name.startswith("_labkit_") for name in private_names)


def test_an_overriding_send_can_call_the_original():
    class Counting(Node):
        sent = 0

        def start(self):
            self.send("n2", Ping())

        def send(self, to, msg):
            self.sent += 1
            super().send(to, msg)

    class Host(Node):
        def start(self):
            self.part("inner", Counting)

    cluster = Cluster(nodes={"n1": Counting, "n2": Node, "n3": Host})
    cluster.run(1.0)
    assert [event.node for event in cluster.trace.select("send")] == ["n1", "n3"]
    node = cluster.nodes["n1"]
    cluster.crash("n1")
    assert vars(node) == {"sent": 1}
    with pytest.raises(NodeDown):
        node.send("n2", Ping())


def test_plain_data_has_the_string_of_an_enum_or_else_its_name():
    Mixed = enum.Enum("Mixed", {"LEADER": "leader"}, type=str)
    Plain = enum.Enum("Plain", {"LEADER": "leader", "FOLLOWER": 1})
    Strings = enum.StrEnum("Strings", ["LEADER"])
    for member in (Mixed.LEADER, Plain.LEADER, Strings.LEADER):
        assert plain({member: [member]}) == {"leader": ["leader"]}
    assert plain(Plain.FOLLOWER) == "FOLLOWER"


@pytest.mark.parametrize(
    "mapping",
    [
        Counter(ann=-1, bob=0),
        OrderedDict(bob=1, ann=2),
        defaultdict(int, ann=1),
        defaultdict(Session, ann=Session()),
        defaultdict(None, ann=1),
        defaultdict(Counter, ann=Counter(bob=2)),
    ],
)
def test_a_disk_keeps_the_class_of_a_dict(mapping):
    cluster = run(lambda self: self.disk.setdefault("key", [{"nested": mapping}]))
    cluster.restart("n1")
    stored = cluster.nodes["n1"].disk["key"]
    from_file = storage_codec.unpack(storage_codec.pack(stored))
    assert repr(stored) == repr(from_file) == repr([{"nested": mapping}])


def test_a_faulty_disk_damages_a_counter_like_a_dict():
    assert alter(Counter(ann=-4), random.Random(1)) == Counter(alter({"ann": -4}, random.Random(1)))
    assert repr(mix(Counter(ann=-4), Counter(ann=-4), random.Random(1))) == "Counter({'ann': -4})"


def test_a_defaultdict_that_has_lost_its_lambda_says_so():
    def start(self):
        self.disk["next"] = defaultdict(lambda: 1, ann=2)
        assert defaultdict(lambda: 1, self.disk["next"])["bob"] == 1
        return self.disk["next"]["bob"]

    with pytest.raises(NodeError, match=r'(?s)\["next"\]\["bob"\].*KeyError.*lost its default'):
        run(start)
