"""Checks for the tasks of the unit "Failure detection".

The tasks: choosing a timeout, detecting missing heartbeats, and ordering reports.
"""

from __future__ import annotations

import random
from collections import Counter
from collections.abc import Callable, Iterator
from itertools import cycle, product
from typing import Any

from labkit import Trace
from labkit.authoring import (
    Part,
    Past,
    Rule,
    Scenario,
    Seeded,
    Step,
    StepCheck,
    Violation,
    cite,
    describe_step,
)

from .animations import SILENCE_FOCUS

# How each radio draws one round-trip time, in seconds. No multiple of the mean suits them all.
RADIOS: dict[str, Callable[[random.Random], float]] = {
    "on a calm day": lambda rng: rng.gammavariate(2, 1.0),
    "in a storm": lambda rng: rng.gammavariate(2, 3.0),
    "by satellite": lambda rng: 2.0 + rng.gammavariate(2, 0.5),
    "in the harbour": lambda rng: round(rng.lognormvariate(-5.0, 1.0), 3),
    "on a steady channel": lambda rng: rng.uniform(0.8, 1.0),
    "on a crowded channel": lambda rng: rng.lognormvariate(4.0, 1.5),
    "among islands": lambda rng: rng.uniform(0.5, 1.0) * (60 if rng.random() < 0.004 else 1),
}
# The range of the number of replies in a day, for each radio in turn.
REPLY_COUNTS = ((15_000, 25_000), (4_000, 6_000), (30_000, 40_000))
# When each radio in turn has its slowest replies, so that no part of the list stands for all of it.
SQUALL_TIMES = (0.5, 0.0, 1.0, 0.2)
# The task asks for about one late reply in a thousand, and states these tolerances.
MAX_LATE_PER_THOUSAND = 2
MAX_TIMEOUT_FACTOR = 1.25
# Among the slowest replies, even a neighbour of the percentile can exceed that factor.
MIN_LATE_PER_THOUSAND = 0.5


def _bunch_slowest(waits: list[float], time_of_day: float) -> list[float]:
    """Move the slowest hundredth of the replies to one time of the day, which is from 0 to 1."""
    threshold = sorted(waits)[int(0.99 * len(waits))]
    slow = [wait for wait in waits if wait > threshold]
    others = [wait for wait in waits if wait <= threshold]
    position = int(time_of_day * len(others))
    return others[:position] + slow + others[position:]


def check_timeout(find: Callable[[str], Any], rng: random.Random) -> str:
    """Check a timeout against the times that it was chosen from, so that luck plays no part."""
    timeouts = []
    days = zip(RADIOS.items(), cycle(REPLY_COUNTS), cycle(SQUALL_TIMES))
    for (conditions, round_trip), counts, squall_time in days:
        waits = [round_trip(rng) for _ in range(rng.randint(*counts))]
        timeout = find("patience")(_bunch_slowest(waits, squall_time))
        assert isinstance(timeout, int | float), (
            f"patience(waits) returned {timeout!r}: return a number of seconds."
        )

        late_per_thousand = 1000 * sum(wait > timeout for wait in waits) / len(waits)
        ideal_timeout = sorted(waits)[int(0.999 * len(waits))]
        opening = f"{conditions.capitalize()}, your timeout is {timeout:.3g} s"
        assert late_per_thousand <= MAX_LATE_PER_THOUSAND, (
            f"{opening}, and {late_per_thousand:.1f} replies in a thousand arrive too late. "
            "Each is a false positive."
        )
        is_short = timeout <= MAX_TIMEOUT_FACTOR * ideal_timeout
        assert is_short or late_per_thousand >= MIN_LATE_PER_THOUSAND, (
            f"{opening}, which delays a rescue: {ideal_timeout:.3g} s would be enough."
        )
        timeouts.append(f"{timeout:.1f} s {conditions}")
    return (
        f"Your timeouts are {', '.join(timeouts[:3])}. On all {len(RADIOS)} radios, "
        f"at most {MAX_LATE_PER_THOUSAND} replies in a thousand arrive too late."
    )


# All in seconds.
HEARTBEAT_INTERVAL = 10.0
MAX_DELAY = 2.0
TIMEOUT = 20.0
GRACE_SECONDS = 1.01  # for solutions that poll the clock once a second
UNEVEN_DELAY = 15.0  # with which two heartbeats can arrive together
LONG_VOYAGE = 3 * 3600.0  # over a thousand heartbeats
YEAR = 365 * 86_400.0
# A long wait is not prolonged after so many steps: a guard that polls is costly to simulate.
STEPS_PER_WAIT = 6000
VOYAGES = range(1, 14)


def capsize(s: Scenario) -> None:
    """The boat capsizes and resumes her heartbeats: once, or several times for any duration."""
    if s.draw(is_long=(True,) + (False,) * (len(VOYAGES) - 1)):
        _sail_for_long(s)
        return
    accident_count = s.draw(accident_count=(8, 1, 1, 2, 3, 5))
    if accident_count == 1:
        s.wait(60, up_to=60 + HEARTBEAT_INTERVAL)
        s.crash("boat")
        s.wait(60)
        s.restart("boat")
    else:
        s.wait(0, up_to=HEARTBEAT_INTERVAL)  # She capsizes before her first heartbeat.
        for _ in range(accident_count):
            s.crash("boat")
            s.wait(s.random.choice([s.random.uniform(0, TIMEOUT), 60, 200]))
            s.restart("boat")
            s.wait(s.random.choice([1.5, 2.5, 20]) * HEARTBEAT_INTERVAL)
        s.crash("boat")
    s.wait(30)


def _sail_for_long(s: Scenario) -> None:
    """The boat sails for hours with an uneven radio, and is then missing for a year."""
    s.cluster.link(latency=(0.2, UNEVEN_DELAY))
    _wait_at_most(s, LONG_VOYAGE)
    s.crash("boat")
    _wait_at_most(s, YEAR)
    s.restart("boat")
    s.wait(60)


def _wait_at_most(s: Scenario, seconds: float) -> None:
    """Double the time waited so far, until it reaches `seconds` or has become costly."""
    step_limit = s.cluster.loop.steps_taken + STEPS_PER_WAIT
    waited = 0.0
    while waited < seconds and s.cluster.loop.steps_taken < step_limit:
        extension = min(max(waited, 2 * TIMEOUT), seconds - waited)
        s.wait(extension)
        waited += extension


def _alarm_changes(past: Past) -> list[Step]:
    """Return the steps in which the coast guard's alarm starts or stops."""
    return [
        step
        for step in past.steps("guard")
        if bool(step.before["alarm"]) != bool(step.after["alarm"])
    ]


accuracy = Rule("Accuracy", "The alarm sounds only while the boat has been silent for 20 s.")


def _last_heartbeat(past: Past) -> Step | None:
    """Return the latest step in which a heartbeat has reached the coast guard."""
    steps = reversed(past.steps("guard"))
    return next((step for step in steps if step.message and step.message.kind == "AllWell"), None)


@accuracy.on_change("alarm")
def _false_alarm(past: Past, step: Step) -> Violation | None:
    heartbeat = _last_heartbeat(past)
    silence = step.time - (heartbeat.time if heartbeat else 0.0)
    if not step.after["alarm"] or silence >= TIMEOUT - GRACE_SECONDS:
        return None
    evidence = [cite(step, f"{describe_step(step)}, and the alarm goes off", attribute="alarm")]
    if heartbeat:
        evidence.append(cite(heartbeat, describe_step(heartbeat)))
    if past.crashed:
        text = f"The alarm goes off after {silence:.0f} s of silence, instead of {TIMEOUT:.0f} s"
        return Violation(text, ["guard"], diagnosis="early", evidence=evidence)

    hint = ""
    if step.timer and heartbeat:
        hint = "Each heartbeat must reset the 20-second timer. Is an old timer still running?"
    text = f"The alarm goes off at {step.time:.0f} s, but the boat is fine"
    return Violation(text, ["guard"], hint, "false-alarm", evidence=evidence)


@accuracy.on_receive("AllWell")
def _expect_alarm_to_stop(past: Past, heartbeat: Step) -> None:
    def still_sounds() -> Violation | None:
        if not past.state["guard"]["alarm"]:
            return None
        text = f"A heartbeat arrived at {heartbeat.time:.0f} s, but the alarm still sounds"
        evidence = [
            cite(heartbeat, describe_step(heartbeat)),
            past.cite("guard", "alarm", "the alarm goes off"),
        ]
        return Violation(text, ["guard"], diagnosis="never-stops", evidence=evidence)

    past.after(GRACE_SECONDS, still_sounds)


completeness = Rule(
    "Completeness", "The alarm sounds from 20 s after a heartbeat until the next one.", "liveness"
)


@completeness.on_boot
@completeness.on_receive("AllWell")
def _expect_alarm(past: Past, step: Step) -> None:
    if step.node != "guard":
        return
    heartbeat = _last_heartbeat(past)

    def stays_silent() -> Violation | None:
        if past.state["guard"]["alarm"] or _last_heartbeat(past) is not heartbeat:
            return None
        text = f"After {TIMEOUT + GRACE_SECONDS:.0f} s of silence, there is no alarm"
        if past.crashed:
            text = f"The boat capsized at {past.crashed['boat']:.0f} s. {text}"
        last_step = past.steps("guard")[-1]
        evidence = [cite(last_step, f"{describe_step(last_step)}, and does not run again in time")]
        crashes = [fault for fault in past.faults if fault.kind == "crash"]
        evidence += [cite(crash, "the boat capsizes") for crash in crashes[-1:]]
        hint = "When nothing arrives, only a timer can set self.alarm. Is one due after 20 s?"
        return Violation(text, ["guard"], "" if last_step.timer else hint, evidence=evidence)

    past.after(TIMEOUT + GRACE_SECONDS, stays_silent)


@completeness.on_change("alarm")
def _alarm_stops_by_itself(past: Past, step: Step) -> Violation | None:
    heartbeat = _last_heartbeat(past)
    silence = step.time - (heartbeat.time if heartbeat else 0.0)
    if step.after["alarm"] or not step.before["alarm"] or silence <= GRACE_SECONDS:
        return None
    text = f"The alarm stops at {step.time:.0f} s, although no new heartbeat has arrived"
    evidence = [cite(step, f"{describe_step(step)}, and the alarm stops", attribute="alarm")]
    return Violation(text, ["guard"], diagnosis="stops-early", evidence=evidence)


def report_alarm(trace: Trace) -> str:
    """Report when the alarm started and stopped."""
    past = Past.of(trace)
    capsized_at = past.crashed["boat"]
    alarm_start, alarm_stop, *_ = _alarm_changes(past)
    return (
        f"The boat capsized at {capsized_at:.0f} s, and the alarm went off "
        f"{alarm_start.time - capsized_at:.0f} s later. At {alarm_stop.time:.0f} s her heartbeats "
        "resumed, and the alarm stopped."
    )


LONGEST_QUOTED_LIST = 20
# How many lists of each length are drawn. The long ones defeat a limit on the reports considered.
LIST_COUNTS = dict.fromkeys(range(1, LONGEST_QUOTED_LIST + 1), 40) | {150: 30, 2000: 20}


def _lists_of_reports(report: Any, rng: random.Random) -> Iterator[tuple[Any, ...]]:
    """Yield all short lists about heartbeats 7 and 8, and then random ones, the shortest first."""
    possible_reports = [
        report(missing=missing, time=time, number=number)
        for missing, time, number in product((False, True), (100.0, 160.0), (7, 8))
    ]
    for length in (1, 2, 3):
        yield from product(possible_reports, repeat=length)

    for length in Counter(LIST_COUNTS).elements():
        lowest = rng.choice([1, 8, 98, rng.randint(200, 100_000), 2 ** rng.choice([8, 16, 32]) - 1])
        spread = rng.choice([1, 3, 1000, 10**6])
        clock_error = rng.choice([5000, 10**9])  # seconds
        share_missing = rng.random()
        yield tuple(
            report(
                missing=rng.random() < share_missing,
                time=float(rng.randrange(clock_error)),
                number=lowest + rng.randint(0, spread),
            )
            for _ in range(length)
        )


def check_reports(find: Callable[[str], Any], rng: random.Random) -> str:
    """Compare `is_missing` with the definition."""
    is_missing = find("is_missing")
    for reports in _lists_of_reports(find("Report"), rng):
        verdict = is_missing(list(reports))
        expected, reason = _weigh_reports(reports)
        assert verdict == expected, (
            f"For {_quote_reports(reports)} you return {verdict!r} instead of {expected}: {reason}"
        )
    return (
        "In all lists that were tried, your verdict depends neither on the order of the reports "
        "nor on anybody's clock."
    )


def _quote_reports(reports: tuple[Any, ...]) -> str:
    if len(reports) > LONGEST_QUOTED_LIST:
        return f"a list of {len(reports):,} reports,"
    return f"`{list(reports)}`"


def _weigh_reports(reports: tuple[Any, ...]) -> tuple[bool, str]:
    """Return whether the boat is missing, and why."""
    missed_after = max((report.number for report in reports if report.missing), default=None)
    if missed_after is None:
        return False, "no lookout has missed her"
    alarm = f"she was missed after heartbeat {missed_after}"
    if any(report.number > missed_after for report in reports):
        return False, f"{alarm}, but a later one was heard"
    return True, f"{alarm}, and nobody has heard a later one"


STEPS = (
    StepCheck("timeout", ("patience",), Seeded(check_timeout)),
    StepCheck(
        "silence",
        ("Listener",),
        Part(
            "silence",
            "The coast guard detects missing heartbeats",
            points=1,
            scenario=capsize,
            rules=(accuracy, completeness),
            roles={"boat": "Beacon", "guard": "Listener"},
            latency=(0.2, MAX_DELAY),
            steps=500_000,  # for a guard that looks at its watch every 10 ms
        ),
        report_alarm,
        seeds=VOYAGES,
        focus=SILENCE_FOCUS,
    ),
    StepCheck("whom to believe", ("is_missing",), Seeded(check_reports)),
)
