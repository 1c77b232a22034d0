"""The lab failure-detector: how all-to-all heartbeats score, and that failures are reproducible."""

import pytest

from labkit import Cluster
from tests.harness.suites import lab_suite

DETECTOR = lab_suite("failure-detector")

HEARTBEATS = '''
class Detector(Node):
    """Chandra and Toueg's detector: all-to-all heartbeats, and longer timeouts after mistakes."""

    TIMEOUT, GROWTH = 0.7, 2.0

    def start(self):
        self.suspects = set()
        self._timeouts = dict.fromkeys(self.peers, self.TIMEOUT)
        self._timers = {peer: self.after(self.TIMEOUT, self.late, peer) for peer in self.peers}
        self.say()
        self.every(0.5, self.say)

    def say(self):
        self.broadcast(Heartbeat())

    def late(self, peer):
        self.suspects = self.suspects | {peer}

    @on(Heartbeat)
    def heard(self, msg, peer):
        if peer in self.suspects:
            self.suspects = self.suspects - {peer}
            self._timeouts[peer] *= self.GROWTH
        self._timers[peer].reset(self._timeouts[peer])
'''


def judge_part(source, part, seeds=3, shrinking=1_000):
    (result,) = DETECTOR.judge(source, range(seeds), {part}, shrinking=shrinking).parts
    return result


@pytest.mark.usefixtures("slow")
def test_adaptive_heartbeats_detect_crashes_but_fail_on_load_and_cut_links():
    assert judge_part(HEARTBEATS, "dead").passed and judge_part(HEARTBEATS, "slow").passed
    few = judge_part(HEARTBEATS, "few", seeds=1)
    link = judge_part(HEARTBEATS, "link", seeds=1)
    assert few.points == 0 and "full marks up to" in few.message
    assert link.points == 0 and link.cause == ("Mistake duration", "others-trust")


@pytest.mark.usefixtures("slow")
def test_short_fixed_timeout_violates_the_mistake_rate():
    result = judge_part(HEARTBEATS.replace("0.7, 2.0", "0.7, 1.0"), "slow", seeds=1)
    assert result.points == 0 and result.cause == ("Mistake rate", "repeated")


@pytest.mark.usefixtures("slow")
def test_long_fixed_timeout_loses_points():
    slow_and_sure = HEARTBEATS.replace("0.7, 2.0", "3.5, 1.0")
    assert not judge_part(slow_and_sure, "slow").passed
    assert 0 <= judge_part(slow_and_sure, "dead").points < 1


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("start", "diagnosis"),
    [
        ("pass", "missing"),
        ("self.suspects = set()", "unnoticed"),
        ("self.suspects = set(self.peers)", "at-boot"),
        ("self.suspects = {self.id}", "itself"),
        ("self.suspects = 'n2'", "wrong-type"),
    ],
)
def test_trivial_detector_scores_zero(start, diagnosis):
    source = f"class Detector(Node):\n    def start(self):\n        {start}\n"
    result = DETECTOR.judge(source, range(1), shrinking=1_000)
    assert result.score == 0
    assert result.parts[0].cause[1] == diagnosis


@pytest.mark.usefixtures("slow")
def test_exported_test_reproduces_the_violation():
    mutant = DETECTOR.wrong("asks-nobody-else")
    counterexample = judge_part(mutant, "link", seeds=1, shrinking=20_000).counterexample
    with pytest.raises(AssertionError) as raised:
        exec(counterexample.test, DETECTOR.namespace(mutant))
    assert counterexample.violation.message in str(raised.value)
    exec(counterexample.test, DETECTOR.namespace(DETECTOR.solution))  # without the bug it passes


@pytest.mark.usefixtures("slow")
def test_ordering_reports_by_timestamp_fails_only_because_clocks_differ(monkeypatch):
    mutant = DETECTOR.wrong("orders-reports-by-timestamp")
    violation = judge_part(mutant, "dead", seeds=8).counterexample.violation
    assert "Does it compare readings of different clocks?" in violation.hint

    monkeypatch.setattr(Cluster, "clock", lambda *args, **settings: None)
    assert judge_part(mutant, "dead", seeds=8).passed and judge_part(mutant, "back").passed


def test_a_detector_without_timestamps_gets_no_hint_about_clocks():
    result = judge_part(DETECTOR.wrong("waits-for-no-silence"), "dead", seeds=1, shrinking=0)
    assert "clock" not in result.counterexample.violation.hint


@pytest.mark.usefixtures("slow")
def test_the_mistake_rate_costs_each_part_whose_own_runs_exceed_it():
    def lost_parts(source):
        result = DETECTOR.judge(source, range(1), ["slow", "link"])
        return [part.name for part in result.failed_parts]

    asks_nobody = DETECTOR.wrong("asks-nobody-else")
    assert lost_parts(asks_nobody) == ["link"]
    assert lost_parts(asks_nobody.replace("self.timeout = round_trip", "pass")) == ["slow", "link"]
