"""The tasks, guarantees and problems of the unit on failure detection."""

import pytest

from labkit import Cluster, Message, Node, on
from tests.harness.audit import in_audit
from tests.harness.units import judge, passes, rejection, solved, violations
from notebooks.support.failure_detection import diagrams

UNIT = "failure-detection"
OTHER_TIMEOUT = """
class Listener(Listener):
    @on(AllWell)
    def hear(self, msg, sender):
        self.alarm = False
        self.silence.reset({})
"""
WAITS_FOR_FIRST_HEARTBEAT = """
class Listener(Listener):
    def start(self):
        self.alarm = False
        self.silence = self.after(10_000, self.worry)
"""


@pytest.mark.parametrize(
    ("verdict", "expected"),
    [
        ("reports[-1].missing", "a later one was heard"),
        ("any(report.missing for report in reports)", "a later one was heard"),
        ("max(reports, key=lambda r: (r.time, r.number, r.missing)).missing", "heartbeat 7"),
        ("max(reports, key=lambda r: r.number).missing", "nobody has heard a later one"),
        ("max(reports, key=lambda r: (r.number, r.time, r.missing)).missing", "nobody has heard"),
    ],
)
def test_a_wrong_order_of_reports_is_rejected(verdict, expected):
    code = f"def is_missing(reports): return {verdict}"
    assert expected in rejection(UNIT, "whom to believe", code)


@pytest.mark.usefixtures("slow")
def test_a_shorter_timeout_is_rejected():
    assert "after 13 s of silence" in rejection(UNIT, "silence", OTHER_TIMEOUT.format(13))


@pytest.mark.usefixtures("slow")
def test_the_step_and_the_search_catch_a_guard_that_needs_a_first_heartbeat():
    assert "no alarm" in rejection(UNIT, "silence", WAITS_FOR_FIRST_HEARTBEAT)
    assert "not missed" in violations(UNIT, WAITS_FOR_FIRST_HEARTBEAT)


@pytest.mark.parametrize(("losses", "gap"), [(0, 11.8), (2, 31.8)])
@pytest.mark.parametrize("margin", [-0.01, 0.01])
def test_the_longest_gap_and_the_latest_alarm_are_as_calculated(losses, gap, margin):
    names = solved(UNIT, OTHER_TIMEOUT.format(gap + margin))
    sea = Cluster(nodes={"boat": names["Beacon"], "guard": names["Listener"]}, latency=0.2)
    sea.run(15.0)
    sea.link(loss=1.0)
    sea.advance(16.0 + 10 * losses)
    sea.link(loss=0.0, latency=2.0)
    sea.run(4.001)
    sea.crash("boat")
    crashed_at = sea.now
    sea.run(60.0)

    alarms = [event.time for event in sea.trace.select("state") if event.data.get("alarm")]
    *false_alarms, true_alarm = alarms
    assert bool(false_alarms) == (margin < 0)
    assert true_alarm - crashed_at == pytest.approx(gap + 2, abs=0.02)


DIRECT = ("n2", "n1")
INDIRECT = [(helper, "n2", helper, "n1") for helper in ("n3", "n4", "n5")]


class Probe(Message):
    """A ping or its acknowledgement, with the members that it has yet to visit."""

    route: tuple[str, ...]


def suspicion_rate(routes, *, count, is_link_cut=False):
    """Return the share of n1's probes of n2 that fail on every route, at a loss of 10%."""

    class Member(Node):
        async def start(self):
            self.suspicions = 0
            if self.id == "n1":
                for _ in range(count):
                    await self.probe()

        async def probe(self):
            self.is_acknowledged = False
            for route in routes:
                self.send(route[0], Probe(route[1:]))
                await self.sleep(1.0)
                if self.is_acknowledged:
                    return
            self.suspicions += 1

        @on(Probe)
        def forward(self, msg, sender):
            if msg.route:
                self.send(msg.route[0], Probe(msg.route[1:]))
            else:
                self.is_acknowledged = True

    cluster = Cluster(Member, size=5, seed=1, latency=0.1, trace=False)
    cluster.link(loss=0.1)
    if is_link_cut:
        cluster.link("n1", "n2", cut=True)
    cluster.run(count * len(routes) + 1)
    return cluster.nodes["n1"].suspicions / count


@pytest.mark.usefixtures("slow")
def test_probes_fail_as_often_as_calculated():
    assert suspicion_rate([DIRECT], count=2000) == pytest.approx(0.19, rel=0.15)
    assert suspicion_rate([DIRECT, *INDIRECT], count=30_000) == pytest.approx(0.0077, rel=0.15)


def test_only_indirect_probes_get_around_a_broken_link():
    assert suspicion_rate([DIRECT] * 4, count=200, is_link_cut=True) == 1
    assert suspicion_rate([DIRECT, *INDIRECT], count=200, is_link_cut=True) < 0.1


def test_the_drawn_detector_errs_once_and_then_waits_twice_as_long():
    trace = diagrams.run_heartbeats()
    arrivals = [event.time for event in trace.select("deliver")]
    mistaken, corrected, detected = diagrams.changes_of_opinion(trace)
    assert mistaken == pytest.approx(arrivals[1] + 1.5)
    assert corrected == arrivals[2]
    assert detected == pytest.approx(arrivals[-1] + 3.0)


ALARM_RUNS_OUT = """
class Listener(Listener):
    def worry(self):
        self.alarm = True
        self.after(100, setattr, self, "alarm", False)
"""
INTERPOLATES = """
import statistics

def patience(waits):
    return 1.1 * statistics.quantiles(waits, n=1000)[-1]
"""
POLLS_THE_CLOCK = """
class Listener(Node):
    async def start(self):
        self.heard_at = 0
        while True:
            self.alarm = self.now - self.heard_at > 20
            await self.sleep(1)

    @on(AllWell)
    def hear(self, msg, sender):
        self.heard_at = self.now
"""
READS_THE_LAST_FIFTY = """
def is_missing(reports):
    recent = reports[-50:]
    newest = max(report.number for report in recent)
    return any(report.missing for report in recent if report.number == newest)
"""
SAMPLES_THE_EVENING = """
def patience(waits, model_answer=patience):
    return 1.1 * model_answer(waits[-15_000:])
"""
WAITS_TEN_MINUTES_AT_MOST = """
def patience(waits, model_answer=patience):
    return min(model_answer(waits), 600)
"""
ALARM_RUNS_OUT_AFTER_A_DAY = """
class Listener(Listener):
    def start(self):
        super().start()
        self.ending = self.after(1e12, setattr, self, "alarm", False)

    def worry(self):
        self.alarm = True
        self.ending.reset(86_400)
"""
IGNORES_A_QUICK_HEARTBEAT = """
class Listener(Listener):
    heard_at = -10

    def hear(self, msg, sender):
        if self.now - self.heard_at > 5:
            self.heard_at = self.now
            super().hear(msg, sender)
"""
POLLS_FOR_AN_HOUR = """
class Listener(Node):
    async def start(self):
        self.heard_at = 0
        for _ in range(3600):
            self.alarm = self.now - self.heard_at > 20
            await self.sleep(1)

    @on(AllWell)
    def hear(self, msg, sender):
        self.heard_at = self.now
"""
DISCARDS_OLD_REPORTS = """
def is_missing(reports, model_answer=is_missing):
    now = max(report.time for report in reports)
    return model_answer([report for report in reports if report.time > now - 86_400])
"""
PACKS_THE_NUMBER = """
def is_missing(reports):
    return max((report.number % 2**32, report.missing) for report in reports)[1]
"""


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code", "expected"),
    [
        in_audit(
            "timeout",
            "def patience(waits): return 4.7 * sum(waits) / len(waits)",
            "your timeout is",
        ),
        ("timeout", "def patience(waits): return sorted(waits)[-20]", "your timeout is"),
        (
            "timeout",
            "def patience(waits): return int(sorted(waits)[-len(waits) // 1000]) + 1",
            "delays a rescue",
        ),
        ("silence", OTHER_TIMEOUT.format(22), "no alarm"),
        ("silence", ALARM_RUNS_OUT, "The alarm stops"),
        (
            "whom to believe",
            "def is_missing(rs): return max((str(r.number), r.missing) for r in rs)[1]",
            "heartbeat",
        ),
        (
            "whom to believe",
            "def is_missing(rs): return max((r.number, r.missing) for r in rs[-3:])[1]",
            "instead of",
        ),
        ("whom to believe", READS_THE_LAST_FIFTY, "a list of 150 reports"),
        in_audit("timeout", SAMPLES_THE_EVENING, "too late"),
        in_audit("timeout", WAITS_TEN_MINUTES_AT_MOST, "too late"),
        in_audit("silence", ALARM_RUNS_OUT_AFTER_A_DAY, "The alarm stops"),
        in_audit("silence", IGNORES_A_QUICK_HEARTBEAT, "The alarm goes off"),
        in_audit("silence", POLLS_FOR_AN_HOUR, "no alarm"),
        in_audit("whom to believe", DISCARDS_OLD_REPORTS, "instead of"),
        in_audit("whom to believe", PACKS_THE_NUMBER, "instead of"),
    ],
    ids=lambda value: "code" if "\n" in value else value,
)
def test_an_answer_that_suits_only_the_storys_data_is_rejected(step, code, expected):
    assert expected in rejection(UNIT, step, code)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code"),
    [
        ("timeout", INTERPOLATES),
        ("silence", POLLS_THE_CLOCK),
        in_audit(
            "whom to believe",
            "def is_missing(rs): return max((r.number, r.missing) for r in rs)[1]",
        ),
    ],
    ids=lambda value: "code" if "\n" in value else value,
)
def test_a_correct_answer_in_another_style_passes(step, code):
    card = judge(UNIT, step, code)
    assert passes(card), card.text


POLLS_OFTEN = """
class Listener(Node):
    async def start(self):
        self._heard = self.now
        while True:
            self.alarm = self.now - self._heard >= 20
            await self.sleep(0.01)

    @on(AllWell)
    def hear(self, msg, sender):
        self._heard = self.now
"""


@pytest.mark.audit
@pytest.mark.usefixtures("slow")
def test_a_guard_may_poll_a_hundred_times_a_second():
    card = judge("failure-detection", "silence", POLLS_OFTEN)
    assert passes(card), card.text
