"""The rules that many labs share."""

from collections.abc import Callable

import pytest

from labkit import Cluster, Message, Node, on
from labkit.authoring.common_rules import (
    disk_limit,
    shows_attributes,
    traffic_target,
)
from labkit.check import Rule
from labkit.errors import LabkitError


@pytest.mark.parametrize("make_rule", [disk_limit, traffic_target])
def test_a_limit_that_is_a_function_needs_a_statement(make_rule: Callable[..., Rule]) -> None:
    with pytest.raises(LabkitError, match=f"{make_rule.__name__}.*statement="):
        make_rule(lambda past: 100)
    assert make_rule(lambda past: 100, statement="Not much.").statement == "Not much."


@pytest.mark.parametrize("keys", [["log"], ["term", "log"]])
def test_the_largest_key_is_named_only_among_several(keys: list[str]) -> None:
    class Writer(Node):
        def start(self) -> None:
            for key in keys:
                self.disk[key] = "x" * (200 if key == "log" else 1)

    cluster = Cluster(Writer, size=1)
    cluster.run(0.1)
    violation = disk_limit(100)(cluster.trace)
    assert violation is not None
    assert ("The largest key is 'log'" in violation.message) == (len(keys) > 1)


class Ping(Message):
    pass


class Echo(Node):
    @on(Ping)
    def ping(self, msg: Ping, sender: str) -> Ping:
        return msg


@pytest.mark.parametrize(("value", "is_int"), [(1, True), (True, False), (None, False)])
def test_a_required_attribute_must_have_its_type(value: object, is_int: bool) -> None:
    class Voter(Node):
        def start(self) -> None:
            self.term = value

    cluster = Cluster(Voter, size=1)
    cluster.run(0.1)
    assert (shows_attributes({"term": int})(cluster.trace) is None) == is_int
