"""The rules that many labs share."""

from collections.abc import Callable

import pytest

from labkit import Cluster, Message, Node, on
from labkit.authoring.common_rules import (
    disk_limit,
    shows_attributes,
    steady_state_cost,
    traffic_limit,
)
from labkit.check import Rule, Violation
from labkit.errors import LabkitError


@pytest.mark.parametrize("make_rule", [disk_limit, traffic_limit])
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


def judge_cost(limit: float, *, crash_before_request: int | None = None) -> Violation | None:
    """Judge a run in which the metered client Pam makes two requests, which cost 1 each."""
    cluster = Cluster(Echo, size=2)
    cluster.client("ann").call("n1", Ping())
    for request in (1, 2):
        if request == crash_before_request:
            cluster.crash("n2")
        cluster.client("pam").call("n1", Ping())
    rule = steady_state_cost(
        lambda past, calls: len(calls), limit, unit="calls", clients=["pam"], requests=2
    )
    return rule(cluster.trace)


def test_a_steady_state_cost_covers_the_calls_of_its_clients() -> None:
    assert judge_cost(limit=2) is None
    violation = judge_cost(limit=1)
    assert violation is not None
    assert "need 2 calls. The limit is 1" in violation.message


def test_a_steady_state_cost_is_measured_right_after_a_fault_but_not_across_one() -> None:
    assert judge_cost(limit=1, crash_before_request=1) is not None
    assert judge_cost(limit=1, crash_before_request=2) is None


@pytest.mark.parametrize(("value", "is_int"), [(1, True), (True, False), (None, False)])
def test_a_required_attribute_must_have_its_type(value: object, is_int: bool) -> None:
    class Voter(Node):
        def start(self) -> None:
            self.term = value

    cluster = Cluster(Voter, size=1)
    cluster.run(0.1)
    assert (shows_attributes({"term": int})(cluster.trace) is None) == is_int
