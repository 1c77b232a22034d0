"""What is said about a partition is also true if it has a direction or a bridge."""

import pytest

from labkit import Cluster, Node
from labkit.view.director import say, story


def partitioned(sides: str, *, one_way: bool = False) -> Cluster:
    cluster = Cluster(Node, size=len(set(sides.split()) - {"|"}))
    cluster.run(0.1)
    cluster.partition(*map(str.split, sides.split("|")), one_way=one_way)
    cluster.run(0.1)
    return cluster


@pytest.mark.parametrize(
    ("sides", "one_way", "words", "why"),
    [
        ("n1 | n2 n3", False, "cuts n1 off from n2 and n3", "No message crosses"),
        ("n1 | n2 n3", True, "all messages from n1 to n2 and n3", "not block the other direction"),
        ("n1 n2 | n2 n3", False, "cuts n1 off from n3", "n2 can still reach every side"),
        ("n1 | n2 | n3", False, "cuts n1, n2 and n3 off from each other", "No message crosses"),
        ("n1 n4 | n2 n4 | n3 n4", False, "cuts n1, n2 and n3 off from each other", "n4 can still"),
        ("n1 | n2 | n3", True, "n1 | n2 | n3 (blocks only left to right)", "other direction"),
        ("n1 | n1 n2 | n2 n3", False, "n1 | n1 n2 | n2 n3", "share a group"),
        ("n1 n2 | n2 n3", True, "from n1 to n3", "not block the other direction"),
        ("n1 n2 n3", False, "n1 n2 n3", "share a group"),
    ],
)
def test_a_caption_says_what_still_crosses_a_partition(sides, one_way, words, why):
    captions = story(partitioned(sides, one_way=one_way).trace)["captions"]
    [caption] = [caption for caption in captions if caption.get("kind") == "fault"]
    assert words in say(caption["words"])
    assert why in say(caption["why"])


def test_the_state_has_a_bridge_on_both_sides():
    cluster = partitioned("n1 n2 | n2 n3")
    assert cluster.trace.at(cluster.now).sides == [["n1", "n2"], ["n2", "n3"]]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("one_way", [False, True])
def test_later_summaries_still_give_the_direction(one_way):
    cluster = partitioned("n1 | n2 n3", one_way=one_way)
    cluster.crash("n3")
    state = cluster.trace.at(cluster.now)
    for shown in (cluster.trace, state):
        summary = shown._repr_mimebundle_()["text/plain"]
        assert ("from n1 to n2 and n3" in summary) == one_way
