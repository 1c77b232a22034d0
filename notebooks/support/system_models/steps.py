"""Checks for the tasks of the unit "System models and consensus".

The tasks: two generals who tolerate two captures, and two crashes that defeat flooding.
"""

from __future__ import annotations

import random
from collections.abc import Callable
from dataclasses import replace
from itertools import islice
from typing import Any

from labkit import Cluster, LabkitError, Trace
from labkit.authoring import Past, Repair, Seeded, StepCheck
from labkit.view.director import join_names

from .ambush import describe_night
from .animations import (
    COUNCIL_FOCUS,
    EARLIEST_HOUR,
    FIRST_ROUND,
    deciders,
    describe_decisions,
    have_all_decided,
)
from .valley import MAX_CAPTURES, Valley, attackers, describe_dawn, messengers

Find = Callable[[str], Any]
MAX_MESSENGERS = 30  # so that trying every pair takes less than a second
# The seconds that a crossing takes in the valleys after the story's: any time up to a second.
OTHER_CROSSINGS = ((0.01, 0.05), (0.3, 0.5), (0.99, 1.0), (0.01, 1.0), (0.01, 1.0))
NIGHTS_PER_OTHER_VALLEY = 60  # enough for every pair of ten messengers
MAX_CRASHES = 2
LATENCY = 0.05
ROUNDS = 2
DECISION_TIMEOUT = 60.0  # seconds: the learner may have added rounds


def check_generals(find: Find, rng: random.Random) -> str:
    """Check the three requirements in the story's valley, and then with other crossing times."""
    valley = Valley(find("CleverAnn"), find("CleverBob"))
    try:
        run_count = _check_valley(valley, max_nights=None)
        # Every protocol has such a run. This raises if the generals share a variable instead.
        valley.counterexample()
        for crossing in OTHER_CROSSINGS:
            other_valley = replace(valley, seed=rng.randrange(10**6), crossing=crossing)
            run_count += _check_valley(other_valley, NIGHTS_PER_OTHER_VALLEY)
    except LabkitError as error:
        raise AssertionError(str(error)) from None
    return (
        f"Your generals agree in {run_count} runs with up to {MAX_CAPTURES} captures, and with "
        "fast and slow messengers."
    )


def _check_valley(valley: Valley, max_nights: int | None) -> int:
    """Try the ways to capture up to two messengers, and return how many were tried."""
    pace = "A crossing takes {:g} to {:g} s in this run".format(*valley.crossing)
    peaceful_night = valley.night()
    assert len(attackers(peaceful_night)) == 2, (
        f"{describe_dawn(peaceful_night)}, although no messenger is captured. {pace}"
    )
    silent_night = valley.blockade(valley.ambush)
    assert not attackers(silent_night), (
        f"{describe_dawn(silent_night)}, although no messenger arrives"
    )
    _check_messenger_count(silent_night, "No messenger arrives in this run")

    run_count = 0
    for night in islice(valley.ambushes(MAX_CAPTURES), max_nights):
        run_count += 1
        _check_messenger_count(night, pace)
        assert len(attackers(night)) != 1, (
            f"{describe_dawn(night)} if the enemy captures {_describe_captures(night)}. {pace}",
            night.trace,
        )
    return run_count


def _check_messenger_count(night: Cluster, setting: str) -> None:
    sent_count = len(messengers(night))
    assert sent_count <= MAX_MESSENGERS, (
        f"Your generals send {sent_count} messengers in one night, but have {MAX_MESSENGERS}. "
        f"{setting}"
    )


def _describe_captures(night: Cluster) -> str:
    captures = [
        f"messenger {number} ({sent.sender.title()}'s {sent.kind}, sent at {sent.time:.1f} s)"
        for number, sent in enumerate(messengers(night), 1)
        if sent.dropped
    ]
    return join_names(captures)


def check_sabotage(find: Find) -> tuple[str, Trace]:
    """Check that two crashes, and nothing else, make the surviving generals disagree."""
    flooding = find("Flooding")
    sabotaged = Cluster(flooding, size=4, seed=1, latency=LATENCY)
    find("sabotage")(sabotaged)
    faults = list(sabotaged.faults)
    for fault in faults:
        assert fault.action == "crash", f"Only crashes are allowed, but you used `{fault.action}`"
    assert len(faults) <= MAX_CRASHES, f"You may crash {MAX_CRASHES} generals, not {len(faults)}"

    # Only the faults are repeated, so that assigning to a node achieves nothing.
    cluster = Cluster(flooding, size=4, seed=1, latency=LATENCY, faults=sabotaged.faults)
    cluster.run(until=have_all_decided, limit=DECISION_TIMEOUT)
    assert have_all_decided(cluster), (
        f"A survivor has not decided after {DECISION_TIMEOUT:.0f} s. Have you changed `Flooding`?"
    )
    decisions = describe_decisions(cluster)
    assert flooding.ROUNDS == ROUNDS, (
        f"With `ROUNDS = {flooding.ROUNDS}`, {decisions} For this task, set it back to {ROUNDS}."
    )
    assert len(deciders(cluster)) > 1, f"They agree: {decisions} {_describe_spread(cluster)}"

    crashes = list(cluster.trace.select("crash"))
    assert len(crashes) == MAX_CRASHES, (
        f"They disagree with fewer than {MAX_CRASHES} crashes. Have you changed `Flooding`?"
    )
    return f"You have split them: {decisions} {_describe_spread(cluster)}", cluster.trace


def _describe_spread(cluster: Cluster) -> str:
    """Say when each general learned of the earliest hour, which is n1's proposal."""
    past = Past.of(cluster.trace)
    hour = EARLIEST_HOUR
    arrivals = [
        f"{step.node} at {step.time:.2f} s"
        for step in past.steps()
        if step.message and hour in step.after["known"] and hour not in step.before["known"]
    ]
    return f"The proposal {hour} reached {join_names(arrivals or ['nobody'])}."


SABOTAGE_FOCUS = replace(
    COUNCIL_FOCUS,
    title="Are two rounds enough for two crashes?",
    outcome=(
        "No: the survivors choose different hours.",
        f"Only one of them has heard of 5. {FIRST_ROUND}",
    ),
)
STEPS = (
    StepCheck(
        "two generals",
        ("CleverAnn", "CleverBob"),
        Seeded(check_generals),
        repairs=Repair(
            "attack alone",
            replaces={"Ann": "CleverAnn", "Bob": "CleverBob"},
            outcome=describe_night,
        ),
    ),
    StepCheck("one crash too many", ("sabotage",), check_sabotage, focus=SABOTAGE_FOCUS),
)
