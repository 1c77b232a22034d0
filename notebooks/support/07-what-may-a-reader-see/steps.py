"""What learners write in the unit "What may a reader see?": a copy that doesn't answer with less than its reader knows,
and copies that agree in the end."""

from __future__ import annotations

import random
from typing import Any

from labkit import Cluster, Trace
from labkit.authoring import Part, StepCheck, request
from labkit.check import Violation

CITIES = ("paris", "tokyo")
SOON = 1.0  # seconds in which a city answers who knows nothing that it doesn't
LONGEST = 9.0  # seconds that a copy takes from one city to the other


def hop(cluster: Cluster) -> None:
    """Ann changes a note in Paris, and looks in Tokyo. Bob, who has seen nothing, looks there too."""
    rng = random.Random(cluster.seed)
    cluster.link("paris", "tokyo", latency=rng.uniform(3.0, LONGEST))
    cluster.run(0.1)
    ann, bob = cluster.client("Ann"), cluster.client("Bob")
    written = ann.invoke("paris", request(cluster, "Write", key="dinner", value="pizza"), timeout=None)
    cluster.run(0.5)
    since = getattr(written.reply, "time", 0.0)
    if written.reply is not None:
        ann.invoke("tokyo", request(cluster, "Read", key="dinner", since=since), timeout=None)
    bob.invoke("tokyo", request(cluster, "Read", key="dinner", since=0.0), timeout=None)
    cluster.run(LONGEST + 2 * SOON)


def reads(trace: Trace) -> list[tuple[Any, Any]]:
    """Every read of a client, with its answer, or None."""
    answers = {(event.node, event.id): event for event in trace.select("ok")}
    asked = [event for event in trace.select("invoke") if type(event.data).__name__ == "Read"]
    return [(event, answers.get((event.node, event.id))) for event in asked]


def never_older(trace: Trace) -> Violation | None:
    """Nobody is shown less than they know of."""
    written = {event.node for event in trace.select("invoke") if type(event.data).__name__ == "Write"}
    for asked, answer in reads(trace):
        knows = asked.node in written and answer is not None
        if knows and getattr(answer.data, "time", 0.0) < asked.data.since:
            shown = getattr(answer.data, "value", answer.data)
            what = (
                f"{asked.node} had written pizza, and Tokyo says {shown!r}. It has not heard of the pizza yet, but "
                "msg.since tells it that there is something newer"
            )
            return Violation.at(answer, "Read your writes", what, str(asked.node))
    return None


def answered(trace: Trace) -> Violation | None:
    """Whoever asks gets an answer: at once if they know nothing newer, else when the copy has come."""
    for asked, answer in reads(trace):
        patience = SOON if asked.data.since == 0 else LONGEST + SOON
        if (trace.now if answer is None else answer.time) > asked.time + patience:
            what = f"{asked.node} asked Tokyo for dinner, and had no answer {patience:.0f} s later"
            if asked.data.since == 0:
                what += ". Who has seen nothing yet need not wait"
            return Violation.at_end(trace, "Everybody gets an answer", what, str(asked.node))
    return None


def waited(trace: Trace) -> str:
    asked, answer = next(pair for pair in reads(trace) if pair[0].node == "Ann")
    seconds = answer.time - asked.time
    return f"Ann reads {answer.data.value}. She waited {seconds:.1f} s for it; Bob had his answer at once."


def quarrel(cluster: Cluster) -> None:
    """Ann in Paris and Bob in Tokyo write at nearly the same time, and then nobody does."""
    rng = random.Random(cluster.seed)
    cluster.link("paris", "tokyo", latency=rng.uniform(2.0, LONGEST))
    cluster.run(0.1)
    ann, bob = ("Ann", "paris", "pizza"), ("Bob", "tokyo", "sushi")
    for name, city, dinner in (ann, bob) if cluster.seed % 2 else (bob, ann):
        cluster.client(name).invoke(city, request(cluster, "Write", key="dinner", value=dinner), timeout=None)
        cluster.run(rng.uniform(0.1, 1.0))
    cluster.run(2 * LONGEST)


def dinners(trace: Trace) -> dict[str, Any]:
    """What each city says in the end."""
    state = trace.after(len(trace) - 1).state
    return {city: (state.get(city, {}).get("notes") or {}).get("dinner", "nothing") for city in CITIES}


def agree(trace: Trace) -> Violation | None:
    """Once the writing stops, both cities come to say the same: what was written last."""
    written = [event for event in trace.select("invoke") if type(event.data).__name__ == "Write"]
    if not written or trace.now < written[-1].time + LONGEST + SOON:
        return None
    said, last = dinners(trace), written[-1].data.value
    if said["paris"] != said["tokyo"]:
        what = f"After {trace.now:.0f} s Paris says {said['paris']}, and Tokyo {said['tokyo']}"
        return Violation.at_end(trace, "The cities agree", what, *CITIES)
    if said["paris"] != last:
        what = f"Both cities say {said['paris']}, but {last} was written later. Look at the notes' time"
        return Violation.at_end(trace, "The last note counts", what, *CITIES)
    return None


def agreed(trace: Trace) -> str:
    dinner = dinners(trace)["paris"]
    other = "Ann" if dinner == "sushi" else "Bob"
    return f"Both cities say {dinner} now. What {other} wrote is gone, and nobody has told {other}."


STEPS = (
    StepCheck(
        "fresh",
        ("Patient",),
        Part(
            "fresh", "Ann reads what she wrote", 1, hop, (never_older, answered),
            roles={"paris": "Patient", "tokyo": "Patient"},
        ),
        waited,
    ),
    StepCheck(
        "agree",
        ("Agreeing",),
        Part(
            "agree", "Both cities say the same in the end", 1, quarrel, (agree,),
            roles={"paris": "Agreeing", "tokyo": "Agreeing"},
        ),
        agreed,
    ),
)  # fmt: skip
