"""Checks for the tasks of the unit "Welcome": retransmitting a rumour, and waiting with a timeout."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from labkit import Cluster, Trace
from labkit.authoring import Finding, Part, Past, Rule, Step, StepCheck

LONG = 3600.0  # seconds: longer than any reasonable timeout


def spread(cluster: Cluster) -> None:
    """Run a village for five seconds with 60% message loss, or 90% for some seeds."""
    cluster.link(loss=0.6 if cluster.seed <= 6 else 0.9)
    cluster.run(5.0)


everybody_hears = Rule(
    "Dissemination", "Every node eventually hears the rumour from another node.", "liveness"
)


@everybody_hears.on_change("heard")
def _untold(past: Past, step: Step) -> Finding | None:
    if step.after["heard"] and step.node != "n1" and not past.received(step.node):
        return Finding(
            f"{step.node} knows the rumour without having received it",
            [step.node],
            diagnosis="untold",
        )
    return None


@everybody_hears.on_end
def _never_heard(past: Past) -> Finding | None:
    left = [node for node in past.nodes if not past.state[node]["heard"]]
    hint = "Messages get lost, so a node that knows the rumour must keep repeating it"
    return Finding(f"{' and '.join(left)} never heard the rumour", left, hint) if left else None


def spoken(trace: Trace) -> str:
    """Report how long the rumour took to spread, and how many messages were sent."""
    past = Past.of(trace)
    times = [step.time for step in past.steps() if step.changed.get("heard")]
    sent = [message.time for message in past.sent()]
    said = (
        f"All five heard the rumour within {times[-1]:.1f} s. They sent {len(sent):,} messages in "
        "five seconds"
    )
    if sent[-1] < trace.now - 1:
        return f"{said}, and then stopped. How did they know that everyone had heard it?"
    return f"{said}, and they are still retransmitting. How could they know when to stop?"


def patience(find: Callable[[str], Any]) -> str:
    """Check that Ada gives up on Bob if he has crashed, and show that a slow Bob looks the same to
    her.
    """

    def ada(trouble: Callable[[Cluster], Any], seconds: float = LONG) -> list[tuple[float, str]]:
        cluster = Cluster(nodes={"ada": find("Ada"), "bob": find("Bob")}, seed=1)
        trouble(cluster)
        cluster.run(seconds)
        error = next(cluster.trace.select("error"), None)
        assert error is None, f"Ada stopped with an error: {error and error.data['error']}"
        states = cluster.trace.select("state", node="ada")
        return [(event.time, event.data["thinks"]) for event in states if "thinks" in event.data]

    well = ada(lambda cluster: None)
    assert not well or well[-1][1] != "dead" or "alive" not in dict(well).values(), (
        'Bob replied, and Ada thought "alive". Then her timeout expired, and she changed that to "dead". Check '
        "self.thinks before you change it"
    )
    assert well and well[-1][1] == "alive", (
        f"Bob is running and has replied, but in the end Ada thinks {well[-1][1] if well else 'nothing'!r}. When his "
        'Answer arrives, set self.thinks to "alive"'
    )
    dead = [time for time, thinks in ada(lambda cluster: cluster.crash("bob")) if thinks == "dead"]
    assert dead, (
        'An hour after Bob crashed, Ada is still waiting. Set self.thinks to "dead" after a timeout'
    )
    slow = ada(lambda cluster: cluster.slow("bob", dead[0] * 1.02), dead[0] * 3 + 1)
    answered = next((time for time, thinks in slow if thinks == "alive"), None)
    came = (
        f"his reply arrived after {answered:.2f} s"
        if answered
        else "his reply was still on its way"
    )
    return (
        f"Ada gives up on Bob after {dead[0]:g} s. In a second run, Bob was only slow, and "
        f"{came}. Until her timeout expired, the two runs looked identical to Ada. Would a longer "
        "timeout help?"
    )


STEPS = (
    StepCheck(
        "rumour",
        ("Chatterbox",),
        Part("rumour", "Every node hears the rumour", 1, spread, (everybody_hears,)),
        spoken,
        seeds=range(1, 13),
    ),
    StepCheck("patience", ("Ada",), patience),
)
