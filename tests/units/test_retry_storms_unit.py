"""The problems of the unit on retry storms."""

import pytest

from labkit import Cluster
from tests.harness.audit import in_audit
from tests.harness.plays import NEXT, play, presses
from tests.harness.units import judge, passes, rejection, rematch, solved

pytestmark = pytest.mark.usefixtures("slow")


@pytest.mark.parametrize(
    ("settings", "recovers"),
    [
        ({"RATE": 4.0, "RETRIES": 2}, False),
        ({"RATE": 4.0, "RETRIES": 1}, True),
        ({"RATE": 4.0, "RETRIES": 2, "BACKOFF": 1.0}, False),
        ({"RATE": 7.0, "BUDGET": 0.25}, True),
        ({"RATE": 9.0, "BUDGET": 0.25}, False),
    ],
)
def test_problem_1_the_service_recovers_if_the_attempts_fit_its_capacity(settings, recovers):
    names = solved("retry-storms")
    apps = type("Apps", (names["Apps"],), settings)
    _, _, successes = names["outage"](apps, seconds=150, pause=8)
    assert (successes[-1] > successes[-30]) == recovers


@pytest.mark.parametrize(
    ("settings", "backlog", "recovery"),
    [
        ({"RETRIES": 2}, 81, 70),
        ({"RETRIES": 3}, 102, None),
        ({"RETRIES": 2, "BUDGET": 0.1, "BURST": 1.1}, 33, 3.5),
    ],
)
def test_the_worked_problem_gives_the_backlog_and_the_time_to_recover(settings, backlog, recovery):
    names = solved("retry-storms")
    steady = {"between": lambda self: 1 / 3, "work": lambda self: 0.1}
    apps = type("Apps", (names["Apps"],), steady | settings)
    nodes = {"apps": apps, "server": names["TicketServer"]}
    cluster = Cluster(nodes=nodes, latency=0.001, trace=False)
    cluster.run(0)
    cluster.send("server", "server", names["Pause"](seconds=10))
    cluster.run(10)
    assert cluster.nodes["server"].queue == pytest.approx(backlog, abs=4)

    cluster.run(until=lambda _: cluster.nodes["apps"].served or cluster.now > 100, limit=100)
    if recovery is None:
        assert not cluster.nodes["apps"].served
    else:
        sent_at = cluster.now - apps.TIMEOUT  # the first reply in time is only just in time
        assert sent_at - 10 == pytest.approx(recovery, rel=0.1)


def admit(customers):
    return ("set", "admitted", customers)


@pytest.mark.parametrize(
    ("name", "goal", "moves", "reason"),
    [
        ("start a storm", 0, [], "never paused"),
        ("start a storm", 0, presses("Pause for 0.5 s"), "in time again"),
        ("start a storm", 0, presses("Pause for 1 s"), "in time again"),
        ("end the storm", 0, [admit(3)], "3 × 4 = 12"),
        ("end the storm", 0, [admit(0)], "you admit 0 of 6"),
        ("end the storm", 0, [admit(0), NEXT, admit(6)], "more with 36 still in the queue"),
        ("end the storm", 0, [admit(2), *4 * [NEXT], admit(6)], "more with 19 still in the queue"),
        ("end the storm", 0, presses("Empty the queue (once)"), "retries filled it again"),
        ("end the storm", 0, [], "6 × 4 = 24"),
        ("end the storm", 1, [("set", "retries", 1)], "6 × 2 = 12"),
        ("end the storm", 1, [("set", "retries", 2)], "6 × 3 = 18"),
    ],
)
def test_a_wrong_attempt_is_told_why_it_failed(name, goal, moves, reason):
    assert reason in play("retry-storms", name, goal, moves).loss.reason


def test_a_fix_that_stops_only_the_recorded_attack_is_rejected():
    code = """
def next_request(waiting, now):
    if len(waiting) < 40:
        waiting[:] = [request for request in waiting if now + request.work <= request.deadline]
    return waiting.pop(0) if waiting else None
"""
    assert not rematch("retry-storms", "shed load", code).still_works
    assert "after a pause of 4 s" in rejection("retry-storms", "shed load", code)


def test_dropping_only_expired_requests_does_not_end_the_storm():
    code = """
def next_request(waiting, now):
    waiting[:] = [request for request in waiting if request.deadline > now]
    return waiting.pop(0) if waiting else None
"""
    assert rematch("retry-storms", "shed load", code).still_works


PAUSE = "def pause(retry, random): return {}"
FULL_JITTER = "random.uniform(0, min(10, 0.5 * 2**retry))"
SHED = """
def next_request(waiting, now):
    waiting[:] = [request for request in waiting if now + {work} <= request.deadline]
    return waiting.pop({index}) if waiting else None
"""
KEEPS_THE_NEWEST = """
def next_request(waiting, now):
    del waiting[:-{}]
    return waiting.pop(0)
"""
LUCKY_ANSWERS = [
    ("jitter", PAUSE.format("random.uniform(0, 0.5 if retry < 8 else retry - 4)"), "outage of"),
    ("jitter", PAUSE.format("random.uniform(0, 0.4) + (60 if retry == 15 else 0)"), "outage of"),
    ("shed load", SHED.format(work=0.1, index=0), "Another server needs"),
    ("shed load", KEEPS_THE_NEWEST.format(5), "wait for 0.3 s"),
    in_audit("shed load", SHED.format(work="request.work + 0.001", index=0), "Another server"),
    in_audit("shed load", KEEPS_THE_NEWEST.format(3), "wait for 0.3 s"),
    in_audit("shed load", SHED.format(work="min(1, request.work)", index=0), "Another server"),
    in_audit("jitter", PAUSE.format("random.uniform(0, 1 + 2 * retry.bit_length())"), "too late"),
    in_audit("jitter", PAUSE.format("random.uniform(0, min(20.1, 2**retry / 2))"), "too late"),
    in_audit("jitter", PAUSE.format(f"60 if retry == 100 else {FULL_JITTER}"), "pause(100, "),
    in_audit("jitter", PAUSE.format(f"60 if retry > 400 else {FULL_JITTER}"), "pause(500, "),
]
OTHER_STYLES = [
    ("jitter", PAUSE.format("random.uniform(0, min(19, 0.3 * 2**retry))")),
    in_audit("jitter", PAUSE.format("random.uniform(0, min(10, 0.3 * 3**retry))")),
    ("shed load", SHED.format(work="request.work", index=-1)),
    ("shed load", SHED.format(work="2 * request.work", index=0)),
]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("step", "code", "expected"), LUCKY_ANSWERS, ids=lambda value: value[-30:])
def test_an_answer_that_fits_only_the_storys_data_is_rejected(step, code, expected):
    assert expected in rejection("retry-storms", step, code)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("step", "code"), OTHER_STYLES, ids=lambda value: value[-30:])
def test_a_correct_answer_in_another_style_passes(step, code):
    card = judge("retry-storms", step, code)
    assert passes(card), card.text


GROWS_SLOWLY = """
def pause(retry, random):
    return random.uniform(0, 1 + 1.5 * retry**0.5)
"""


@pytest.mark.usefixtures("slow")
def test_pauses_that_grow_slowly_need_a_limit_too():
    verdict = rejection("retry-storms", "jitter", GROWS_SLOWLY)
    assert "connects too late" in verdict
