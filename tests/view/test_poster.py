"""The static picture of a moment."""

import re

import pytest

from labkit import Cluster, Node
from labkit.display import ink
from labkit.view.poster import poster_svg
from labkit.view.scene import moment


def partitioned(size: int, *sides: list[str], newcomer: str = "") -> str:
    cluster = Cluster(Node, size=size)
    cluster.partition(*sides)
    if newcomer:
        cluster.add(newcomer)
    cluster.run(0.1)
    document = cluster.trace.document()
    return poster_svg(document, moment(document, seq=len(cluster.trace) - 1))


@pytest.mark.parametrize(
    ("size", "sides", "letters"),
    [
        (5, [["n1", "n2"]], ""),
        (5, [["n1", "n3"]], "A A B B B"),
        (7, [["n1"]], "A B B B B B B"),
        (5, [["n1", "n2", "n3"], ["n3", "n4", "n5"]], "A A AB B B"),
        (200, [["n50"]], ""),
    ],
)
def test_intermingled_sides_have_letters_if_there_is_room(size, sides, letters):
    svg = partitioned(size, *sides)
    assert " ".join(re.findall(r">([A-Z]+)</text>", svg)) == letters


def test_the_links_of_a_node_that_bridges_a_partition_are_not_dotted():
    svg = partitioned(3, ["n1", "n2"], ["n2", "n3"])
    assert svg.count('stroke-dasharray="1 6"') == 1


def test_the_links_of_a_node_that_joins_during_a_partition_are_not_dotted():
    svg = partitioned(2, ["n1"], newcomer="n3")
    assert svg.count("<line") == 3
    assert svg.count('stroke-dasharray="1 6"') == 1


@pytest.mark.parametrize(
    ("size", "sides", "circled"),
    [
        (5, [["n2", "n4", "n5"], ["n1", "n3"]], 2),
        (5, [["n1", "n3"], ["n2", "n3", "n4", "n5"]], 1),
        (200, [["n50"]], 1),
    ],
)
def test_only_the_nodes_outside_the_largest_side_are_circled(size, sides, circled):
    assert partitioned(size, *sides).count(ink(stroke="fault", fill="page")) == circled
