"""Checks for the tasks of the unit "Introduction to distributed systems".

The tasks: retransmitting a rumour, waiting with a timeout, and knowing when to stop.
"""

from __future__ import annotations

import random
from collections.abc import Callable
from typing import Any

from labkit import Cluster, Trace
from labkit.authoring import (
    Part,
    Past,
    Repair,
    Rule,
    Scenario,
    Seeded,
    Step,
    StepCheck,
    Violation,
    cite,
    cite_stall,
    cite_traffic,
    count_of,
)
from labkit.view.director import join_names

from .challenges import describe_village

ONE_HOUR = 3600.0  # seconds: longer than any reasonable timeout
YEAR = 365 * 86_400.0  # seconds
MAX_ROUND_TRIP = 0.05  # seconds, with the default latency
SLOW_REPLIES = 5  # runs in which Bob's answer is late, but still in time
SPREAD_TIME = 5.0  # seconds in which the rumour must spread through a connected village
SETTLE_TIME = 7.0  # seconds in which a connected village must fall silent
SILENCE = 20.0  # the seconds after that, in which no message may be sent
# Longer than `SETTLE_TIME`, so that no fixed number of repetitions suits all runs.
OUTAGES = (12.0, 100.0)
MANY_ATTEMPTS = 1100  # The longest outage outlasts a villager who gives up after a thousand.
VILLAGE_SIZES = (8, 3, 5, 5)


def spread(s: Scenario) -> None:
    """Run a village that loses most messages, or in which a villager is cut off or restarts."""
    trouble = s.draw(
        trouble=("restart",) + ("loss",) * 5 + ("heavy loss",) * 4 + ("outage", "detour") * 2
    )
    s.cluster.link(loss=0.9 if trouble == "heavy loss" else 0.6)
    if trouble == "outage":
        s.isolate(s.random.choice(s.nodes()))
        s.wait(1.0, up_to=4.0)
        s.cluster.heal()
    elif trouble == "restart":
        s.wait(2 * SPREAD_TIME)  # By then, everybody knows that everybody has heard the rumour.
        s.restart(s.others("n1")[0])
    elif trouble == "detour":
        # Only one neighbour, who has known the rumour for a long time, can tell the hermit.
        hermit, neighbour, *_ = s.others("n1")
        _cut_off(s, [hermit], _affordable_outage(s))
        for villager in s.others(hermit, neighbour):
            s.cluster.link(hermit, villager, cut=True)
    # With heavy loss, a small village has too few routes to be sure of the usual time.
    s.wait(SPREAD_TIME * (3 if trouble == "heavy loss" else 1))


def _affordable_outage(s: Scenario) -> float:
    """Return a long outage for a small village, because all chatterboxes talk throughout it."""
    return max(OUTAGES) if len(s.nodes()) == min(VILLAGE_SIZES) else min(OUTAGES)


def _pause_for_a_year(s: Scenario) -> None:
    """Outlast any deadline. The pause saves simulating a year of repetitions."""
    s.pause(*s.nodes(), seconds=YEAR)
    s.wait(1.0)  # The overdue timers expire.


def _cut_off(s: Scenario, hermits: list[str], seconds: float) -> None:
    """Isolate some villagers for a time. The longest outage lasts for many attempts and a year."""
    end = s.now + seconds
    s.isolate(*hermits)
    other_side = s.others(*hermits) if "n1" in hermits else hermits
    link = ("n1", other_side[0])
    for _ in range(MANY_ATTEMPTS if seconds == max(OUTAGES) else 0):
        attempt = s.sends(where=lambda sent: (sent.sender, sent.receiver) == link)
        if not s.wait_until(attempt, SETTLE_TIME, may_time_out="n1 need not keep sending"):
            break
    s.wait(max(0.0, end - s.now))
    if seconds == max(OUTAGES):
        _pause_for_a_year(s)
    s.cluster.heal()


def spread_and_settle(s: Scenario) -> None:
    """Run a village with 30% message loss, in which up to two villagers are cut off for long."""
    s.cluster.link(loss=0.3)
    hermit_count, has_begun = s.draw(hermit_count=(1, 0, 2), has_begun=(False, True))
    if has_begun:
        s.wait(0.1, up_to=0.15)  # The first copies are on their way, or have just arrived.
    if hermit_count:
        _cut_off(s, s.others()[:hermit_count], s.draw(outage=OUTAGES))
    s.wait(SETTLE_TIME)
    breaks_silence = s.sends()
    s.wait(SILENCE)
    if not breaks_silence():
        _pause_for_a_year(s)  # A villager may have set a timer for much later.


everybody_hears = Rule(
    "Dissemination", "Every node eventually hears the rumour from another node.", "liveness"
)


@everybody_hears.on_change("heard")
def _heard_without_message(past: Past, step: Step) -> Violation | None:
    if step.after["heard"] and step.node != "n1" and not past.received(step.node):
        return Violation(
            f"{step.node} knows the rumour without having received it",
            [step.node],
            diagnosis="untold",
            evidence=[cite(step, f"{step.node} sets heard", attribute="heard")],
        )
    return None


@everybody_hears.on_end
def _find_uninformed_nodes(past: Past) -> Violation | None:
    uninformed_nodes = [node for node in past.nodes if not past.state[node]["heard"]]
    if not uninformed_nodes:
        return None
    for node in uninformed_nodes:
        if copies := past.received(node, "Rumour", since=past.boots(node)[-1].time):
            text = f"{node} has received the rumour, but its `heard` is not True at the end"
            return Violation(text, [node], diagnosis="unset", evidence=cite_stall(past, copies[0]))
    first_boot, *restarts = past.boots(uninformed_nodes[0])
    if restarts and past.received(first_boot.node, "Rumour"):
        text = f"{first_boot.node} forgot the rumour when it restarted, and never heard it again"
        hint = "A villager who has known the rumour may need it again, so keep repeating it"
        evidence = [cite(restarts[-1], f"{first_boot.node} starts again, with an empty memory")]
        return Violation(text, [first_boot.node], hint, "forgotten", evidence=evidence)
    attempts = past.sent(to=uninformed_nodes[0])
    evidence = cite_stall(past, attempts[-1] if attempts else "n1")
    hint = ""
    if attempts and all(attempt.dropped for attempt in attempts):
        hint = "Messages get lost, so a node that knows the rumour must keep repeating it"
    return Violation(
        f"{join_names(uninformed_nodes)} never heard the rumour",
        uninformed_nodes,
        hint,
        evidence=evidence,
    )


falls_silent = Rule("Silence", "Once everyone has heard the rumour, the messages stop.", "liveness")


@falls_silent.on_end
def _find_talkers(past: Past) -> Violation | None:
    late_messages = past.sent(since=past.now - SILENCE)
    if not late_messages:
        return None
    last = late_messages[-1]
    text = (
        f"Everyone has heard the rumour, but at {last.time:.1f} s {last.sender} still sends "
        f"{last.kind} to {last.receiver}"
    )
    evidence = cite_traffic(late_messages)
    # What becomes of a copy that arrives shows why its sender does not stop.
    evidence += cite_stall(past, last.sender, kind=last.kind, to=last.receiver)
    return Violation(text, [last.sender, last.receiver], evidence=evidence)


def report_silence(trace: Trace) -> str:
    messages = Past.of(trace).sent()
    return (
        f"In a test with {len(trace.nodes)} villagers, all heard the rumour, and fell silent after "
        f"{messages[-1].time:.1f} s and {count_of(len(messages), 'message')}. A message that "
        "confirms another is called an acknowledgement."
    )


def report_spread(trace: Trace) -> str:
    """Report how long the rumour took to spread, and how many messages were sent."""
    past = Past.of(trace)
    heard_at = [step.time for step in past.steps() if step.changed.get("heard")]
    sent_at = [message.time for message in past.sent()]
    summary = (
        f"In a test with {len(past.nodes)} villagers, all heard the rumour within "
        f"{heard_at[-1]:.1f} s. They sent {len(sent_at):,} messages in five seconds"
    )
    if sent_at[-1] < trace.now - 1:
        return f"{summary}, and then stopped. How did they know that everyone had heard it?"
    return f"{summary}, and they are still retransmitting. How could they know when to stop?"


def _ada_beliefs(
    find: Callable[[str], Any],
    inject_fault: Callable[[Cluster], Any],
    seconds: float = ONE_HOUR,
) -> list[tuple[float, str]]:
    """Run Ada and Bob, and return each value of Ada's `thinks` with the time when it was set."""
    cluster = Cluster(nodes={"ada": find("Ada"), "bob": find("Bob")}, seed=1)
    inject_fault(cluster)
    cluster.run(seconds)

    errors = list(cluster.trace.select("error"))
    assert not errors, f"Ada stopped with an error: {errors[0].data['error']}"
    states = cluster.trace.select("state", node="ada")
    return [(event.time, event.data["thinks"]) for event in states if "thinks" in event.data]


def _check_late_answer(find: Callable[[str], Any], timeout: float, delay: float) -> None:
    """Check that Ada believes an answer that takes `delay` seconds, which is still in time."""
    timed_beliefs = _ada_beliefs(
        find, lambda cluster: cluster.link(latency=delay / 2), seconds=timeout * 3 + 1
    )
    beliefs = [belief for _, belief in timed_beliefs]
    assert "dead" not in beliefs and beliefs[-1] == "alive", (
        f"Bob's answer arrives after {delay:.2f} s, which is within Ada's timeout of {timeout:g} "
        f"s. But she thinks {', then '.join(map(repr, beliefs[:4]))}"
    )
    relieved_at = next(time for time, belief in timed_beliefs if belief == "alive")
    assert relieved_at <= delay + MAX_ROUND_TRIP, (
        f'Bob\'s answer arrives after {delay:.2f} s, but Ada thinks "alive" only after '
        f"{relieved_at:.2f} s. Set self.thinks as soon as the answer arrives"
    )


def check_timeout(find: Callable[[str], Any], rng: random.Random) -> str:
    """Check that Ada gives up on a crashed Bob, and show that a slow Bob looks the same to her."""
    timed_beliefs = _ada_beliefs(find, lambda cluster: None)
    assert all(time >= MAX_ROUND_TRIP for time, belief in timed_beliefs if belief == "dead"), (
        'Ada thinks "dead" before even a healthy Bob is sure to have replied. A question and its '
        f"answer take up to {MAX_ROUND_TRIP} s"
    )
    beliefs = [belief for _, belief in timed_beliefs]
    final_belief = beliefs[-1] if beliefs else "nothing"
    assert not ("dead" in beliefs and "alive" in beliefs), (
        f"Bob is running, but Ada thinks {', then '.join(map(repr, beliefs[:4]))}. What should "
        "her timer do if she already has his answer?"
    )
    assert final_belief == "alive", (
        f"Bob is running, but in the end Ada thinks {final_belief!r}. Does a handler with "
        '`@on(Answer)` set self.thinks to "alive"?'
    )

    after_crash = _ada_beliefs(find, lambda cluster: cluster.crash("bob"))
    gave_up_at = [time for time, belief in after_crash if belief == "dead"]
    assert gave_up_at, (
        'An hour after Bob crashed, Ada still does not think "dead". Does a timer set self.thinks?'
    )
    timeout = gave_up_at[0]
    beliefs = [belief for _, belief in after_crash]
    assert "alive" not in beliefs and beliefs[-1] == "dead", (
        f"Bob has crashed, but Ada thinks {', then '.join(map(repr, beliefs[:4]))}"
    )

    shares = sorted(rng.uniform(0.0, 0.98) for _ in range(SLOW_REPLIES - 1))
    for share in (*shares, 0.98):
        _check_late_answer(find, timeout, delay=share * timeout)

    # Bob is made just slow enough to miss the timeout.
    with_slow_bob = _ada_beliefs(
        find, lambda cluster: cluster.slow("bob", timeout * 1.02), seconds=timeout * 3 + 1
    )
    answered_at = [time for time, belief in with_slow_bob if belief == "alive" and time > timeout]
    if answered_at:
        reply = f"his reply arrived after {answered_at[0]:.2f} s"
    else:
        reply = "she gave up on him too"
    return (
        f"Ada gives up on Bob after {timeout:g} s. In a second run, Bob was only slow, and "
        f"{reply}. Until her timeout expired, the two runs looked identical to Ada. Would a longer "
        "timeout help?"
    )


STEPS = (
    StepCheck(
        "rumour",
        ("Chatterbox",),
        Part(
            "rumour",
            "Every node hears the rumour",
            points=1,
            scenario=spread,
            rules=(everybody_hears,),
            size=VILLAGE_SIZES,
        ),
        report_spread,
        seeds=range(1, 15),
        repairs=Repair(
            "stop the rumour", replaces={"Villager": "Chatterbox"}, outcome=describe_village
        ),
    ),
    StepCheck("patience", ("Ada",), Seeded(check_timeout)),
    StepCheck(
        "peace and quiet",
        ("Considerate",),
        Part(
            "quiet",
            "Every node hears the rumour, and then all are silent",
            points=1,
            scenario=spread_and_settle,
            rules=(everybody_hears, falls_silent),
            size=VILLAGE_SIZES,
            steps=200_000,  # for villagers who repeat themselves very often during an outage
        ),
        report_silence,
        seeds=range(1, 10),
        shrinking=0,  # there are at most two faults, and a chatty run is expensive to repeat
    ),
)
