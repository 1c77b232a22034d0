"""The lab load-balancer: its parts are independent, and its counterexamples are reproducible."""

import pytest

from labkit.course import check
from tests.harness.courses import notebook
from tests.harness.suites import lab_suite

pytestmark = pytest.mark.usefixtures("slow")

BALANCER = lab_suite("load-balancer")
TWO_CHOICES = """def choose(self, msg, without=None):
        if not msg.customer:
            return min(self.random.sample(self.servers, 2), key=self.open.get)
        return self.choose_by_name(msg, without)

    def choose_by_name(self, msg, without=None):"""


def judged(source, part, seeds=1, shrinking=2_000):
    return BALANCER.judge(source, range(seeds), [part], shrinking=shrinking).parts[0]


def test_spread_passes_without_sticky_routing():
    assert judged(BALANCER.wrong("a-basket-anywhere"), "spread").passed


def test_two_random_choices_score_higher_than_round_robin_on_tail_latency():
    two = BALANCER.solution.replace("def choose(self, msg, without=None):", TWO_CHOICES)
    assert (
        judged(BALANCER.wrong("takes-turns"), "tail", seeds=3).points
        < judged(two, "tail", seeds=3).points
    )


def test_the_starter_is_first_shown_that_one_server_does_all_the_work():
    result = BALANCER.exercise.stage(1).evaluate(BALANCER.build(BALANCER.stub), shrinking=0)
    assert result.failed_parts[0].cause == ("Even load", "pile")


def test_an_order_that_waits_at_a_healthy_server_is_not_blamed_on_missing_retries():
    (storm,) = BALANCER.judge(BALANCER.stub, [2], ["storm"]).parts  # anonymous orders, s1 is slow
    assert storm.cause == ("Progress", "long-queue")


def test_a_late_reply_to_an_earlier_call_does_not_make_a_refusal_needless():
    coroutine = BALANCER.correct["correct/coroutine"]
    may_retry_at_the_same_server = coroutine.replace(" if id not in tried)", ")")
    assert may_retry_at_the_same_server != coroutine
    assert judged(may_retry_at_the_same_server, "storm", seeds=3).passed


def test_an_exported_test_reproduces_the_violation():
    counterexample = judged(BALANCER.wrong("no-bound"), "sticky", shrinking=4_000).counterexample
    with pytest.raises(AssertionError) as raised:
        exec(counterexample.test, BALANCER.namespace(BALANCER.wrong("no-bound")))
    assert counterexample.violation.message in str(raised.value)
    exec(counterexample.test, BALANCER.namespace(BALANCER.solution))  # without the bug it passes


def test_check_takes_the_classes_from_the_notebook():
    namespace = {"check": check}
    exec(BALANCER.given, namespace)
    exec(BALANCER.solution, namespace)
    exec("result = check('load-balancer', part='spread', seed=3)", namespace)
    assert namespace["result"].score == namespace["result"].max > 0


def test_check_uses_the_given_servers_even_if_the_notebook_replaces_them():
    with notebook() as session:
        for cell in (BALANCER.given, "class Server(Server):\n    start = None", BALANCER.solution):
            session.run(cell)
        session.run("class Balancer(Balancer):\n    kind = Server\nfrom labkit.course import check")
        assert session.run("check('load-balancer', part='spread', seeds=1)").parts[0].passed
