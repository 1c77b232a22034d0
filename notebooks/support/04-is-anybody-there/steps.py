"""What learners write in the unit "Is anybody there?": how long to wait, and how to notice that nothing comes."""

from __future__ import annotations

import random
from collections.abc import Callable, Iterator
from typing import Any

from labkit import Cluster, Event, Trace, latency
from labkit.authoring import Part, StepCheck
from labkit.check import Violation

RADIOS = {
    "on a calm day": latency.Exponential(mean=1.0),
    "in a storm": latency.Exponential(mean=3.0),
    "by satellite": latency.Exponential(mean=1.5, floor=1.0),
}
ANSWERS = 20_000  # of a day


def waits(radio: latency.Exponential, seed: int) -> list[float]:
    """How long the answers of one day took, in seconds: the way there and the way back."""
    way = radio.sampler(random.Random(seed).random)
    return [way() + way() for _ in range(ANSWERS)]


def patience(find: Callable[[str], Any]) -> str:
    """From the waits of one day: a time that about one answer in a thousand takes longer than on the next."""
    chosen = {}
    for where, radio in RADIOS.items():
        seconds = find("patience")(waits(radio, 1))
        assert isinstance(seconds, int | float), f"patience(waits) returned {seconds!r}: return a number of seconds."
        today = sorted(waits(radio, 2))
        late = sum(wait > seconds for wait in today) * 1000 / ANSWERS
        enough = today[int(0.999 * ANSWERS)]
        said = f"{where[0].upper()}{where[1:]} you wait {seconds:.1f} s"
        assert late <= 2, f"{said}, and {late:.0f} answers in a thousand come later than that, though all is well."
        assert seconds <= 1.25 * enough, f"{said}. {enough:.1f} s would do, and somebody may be in the water."
        chosen[where] = f"{seconds:.1f} s {where}"
    return f"You wait {', '.join(chosen.values())}: one healthy answer in a thousand comes too late."


EVERY, LONGEST, SILENCE = 10.0, 2.0, 20.0  # seconds: between two calls, of a call's way, and until the alarm
GRACE = 2.0  # seconds more, for those who look at the clock once a second


def capsize(cluster: Cluster) -> None:
    """She sails, capsizes, and a minute later calls again."""
    cluster.run(60 + random.Random(cluster.seed).uniform(0, EVERY))
    cluster.crash("boat")
    cluster.run(60)
    cluster.restart("boat")
    cluster.run(30)


def alarms(trace: Trace) -> Iterator[tuple[Event, bool]]:
    """When the alarm of the coast guard goes off, and when it stops."""
    sounding = False
    for event in trace.select("state", node="guard"):
        if "alarm" in event.data and bool(event.data["alarm"]) is not sounding:
            sounding = not sounding
            yield event, sounding


def has_alarm(trace: Trace) -> Violation | None:
    if any("alarm" in event.data for event in trace.select("state", node="guard")):
        return None
    what = "The coast guard has no alarm. Set self.alarm = False in start"
    return Violation.at_end(trace, "There is an alarm", what, "guard")


def no_false_alarm(trace: Trace) -> Violation | None:
    """While she calls, all is quiet."""
    sank = next((event.time for event in trace.select("crash", node="boat")), trace.now)
    for event, sounding in alarms(trace):
        if sounding and event.time < sank:
            what = f"The alarm goes off at {event.time:.0f} s, and she is well"
            hint = "Each call from the boat starts the 20 seconds anew. Does an old timer still run?"
            return Violation.at(event, "No false alarm", what, "guard", hint=hint)
    return None


def noticed(trace: Trace) -> Violation | None:
    """Once she has capsized, the alarm goes off in time."""
    sank = next((event.time for event in trace.select("crash", node="boat")), None)
    soon = SILENCE + LONGEST + GRACE
    if sank is None or sank < EVERY + LONGEST or trace.now < sank + soon:
        return None
    if any(sounding and event.time <= sank + soon for event, sounding in alarms(trace)):
        return None
    what = (
        f"She capsized at {sank:.0f} s, and {soon:.0f} s later there is no alarm. When nothing arrives, no "
        "handler runs: what else could go off?"
    )
    return Violation.at_end(trace, "She is missed", what, "guard")


def calmed(trace: Trace) -> Violation | None:
    """When she calls again, the alarm stops."""
    back = [event.time for event in trace.select("start", node="boat")][1:]
    if not back or trace.now < back[0] + EVERY + LONGEST + GRACE:
        return None
    stable_from = back[0] + EVERY + LONGEST + GRACE
    sounding = [sounds for event, sounds in alarms(trace) if event.time <= stable_from][-1:]
    if sounding != [True]:
        return None
    what = f"She has been sailing again since {back[0]:.0f} s, and has called, and the alarm still sounds"
    return Violation.at_end(trace, "The alarm stops", what, "guard")


def missed(trace: Trace) -> str:
    sank = next(event.time for event in trace.select("crash", node="boat"))
    (heard, _), (stopped, _) = list(alarms(trace))[:2]
    trace.mark(heard.seq, "The coast guard has heard nothing for 20 s", "bookmark")
    return (
        f"She capsized at {sank:.0f} s, and the alarm went off {heard.time - sank:.0f} s later. "
        f"At {stopped.time:.0f} s she called again, and it stopped."
    )


STEPS = (
    StepCheck("timeout", ("patience",), patience),
    StepCheck(
        "silence",
        ("Listener",),
        Part(
            "silence", "Somebody notices when she falls silent", 1, capsize,
            (has_alarm, no_false_alarm, noticed, calmed), roles={"boat": "Beacon", "guard": "Listener"},
            latency=(0.2, LONGEST),
        ),
        missed,
    ),
)  # fmt: skip
