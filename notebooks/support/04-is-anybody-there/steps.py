"""Checks for the tasks of the unit "Is anybody there?": choosing a timeout, and detecting missing
heartbeats.
"""

from __future__ import annotations

import random
from collections.abc import Callable
from typing import Any

from labkit import Cluster, Event, Trace, latency
from labkit.authoring import Finding, Part, Past, Rule, Step, StepCheck

RADIOS = {
    "on a calm day": latency.Exponential(mean=1.0),
    "in a storm": latency.Exponential(mean=3.0),
    "by satellite": latency.Exponential(mean=1.5, floor=1.0),
}
ANSWERS = 20_000  # replies per day


def waits(radio: latency.Exponential, seed: int) -> list[float]:
    """The round-trip times of one day, in seconds."""
    way = radio.sampler(random.Random(seed).random)
    return [way() + way() for _ in range(ANSWERS)]


def patience(find: Callable[[str], Any]) -> str:
    """Check that about one reply in a thousand exceeds the timeout that was chosen from the
    previous day's times.
    """
    chosen = {}
    for where, radio in RADIOS.items():
        seconds = find("patience")(waits(radio, 1))
        assert isinstance(seconds, int | float), (
            f"patience(waits) returned {seconds!r}: return a number of seconds."
        )
        today = sorted(waits(radio, 2))
        late = sum(wait > seconds for wait in today) * 1000 / ANSWERS
        enough = today[int(0.999 * ANSWERS)]
        said = f"{where[0].upper()}{where[1:]}, your timeout is {seconds:.1f} s"
        assert late <= 2, (
            f"{said}, and {late:.0f} replies in a thousand arrive too late. Each is a false "
            "positive."
        )
        assert seconds <= 1.25 * enough, (
            f"{said}, which delays a rescue: {enough:.1f} s would be enough."
        )
        chosen[where] = f"{seconds:.1f} s {where}"
    return (
        f"Your timeouts are {', '.join(chosen.values())}. About one reply in a thousand arrives "
        "too late."
    )


# seconds: the heartbeat interval, the longest delay, and the timeout
EVERY = 10.0
LONGEST = 2.0
SILENCE = 20.0
GRACE = 2.0  # extra seconds, for solutions that poll the clock once a second


def capsize(cluster: Cluster) -> None:
    """The boat sails, capsizes, and resumes her heartbeats a minute later."""
    cluster.run(60 + random.Random(cluster.seed).uniform(0, EVERY))
    cluster.crash("boat")
    cluster.run(60)
    cluster.restart("boat")
    cluster.run(30)


def alarms(past: Past) -> list[Step]:
    """The steps in which the coast guard's alarm starts or stops."""
    return [
        step
        for step in past.steps("guard")
        if bool(step.before["alarm"]) != bool(step.after["alarm"])
    ]


accuracy = Rule("Accuracy", "The alarm sounds only while the boat is silent.")


@accuracy.on_change("alarm")
def _false_alarm(past: Past, step: Step) -> Finding | None:
    if step.after["alarm"] and "boat" not in past.crashed:
        hint = "Each heartbeat must reset the 20-second timer. Is an old timer still running?"
        return Finding(
            f"The alarm goes off at {step.time:.0f} s, but the boat is fine",
            ["guard"],
            hint,
            "false-alarm",
        )
    return None


@accuracy.on_boot
def _sails_again(past: Past, step: Step) -> None:
    if step.node == "boat" and "boat" in past.crashed:
        text = (
            f"The boat has been sending heartbeats again since {step.time:.0f} s, but the alarm "
            "still sounds"
        )
        found = Finding(text, ["guard"], diagnosis="never-stops")
        past.after(EVERY + LONGEST + GRACE, lambda: found if past.state["guard"]["alarm"] else None)


completeness = Rule("Completeness", "The alarm goes off soon after the boat capsizes.", "liveness")


@completeness.on_fault("crash")
def _capsizes(past: Past, crash: Event) -> None:
    soon = SILENCE + LONGEST + GRACE
    text = f"The boat capsized at {crash.time:.0f} s, and {soon:.0f} s later there is no alarm"
    hint = "When nothing arrives, no message handler runs. What else could set self.alarm to True?"
    past.after(soon, lambda: None if alarms(past) else Finding(text, ["guard"], hint))


def missed(trace: Trace) -> str:
    past = Past.of(trace)
    sank, (heard, stopped, *_) = past.crashed["boat"], alarms(past)
    trace.mark(heard.seq, "The coast guard has heard nothing for 20 s", "bookmark")
    return (
        f"The boat capsized at {sank:.0f} s, and the alarm went off {heard.time - sank:.0f} s "
        f"later. At {stopped.time:.0f} s her heartbeats resumed, and the alarm stopped."
    )


STEPS = (
    StepCheck("timeout", ("patience",), patience),
    StepCheck(
        "silence",
        ("Listener",),
        Part(
            "silence",
            "The coast guard detects missing heartbeats",
            1,
            capsize,
            (accuracy, completeness),
            roles={"boat": "Beacon", "guard": "Listener"},
            latency=(0.2, LONGEST),
        ),
        missed,
    ),
)
