"""Diagnoses runs that exceed their budget: endless loops, multiplying timers, message storms."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable
from dataclasses import replace

from labkit.checkers import Envelope, Evidence, Past, Rule, Violation, cite, first_violation
from labkit.checkers.runs.steps import kind_of
from labkit.cluster import Cluster
from labkit.engine.data.given_names import written_name
from labkit.engine.data.tracebacks import definition_of, enclosing_loops, label_of, stack_in
from labkit.engine.trace.descriptions import count_of, describe
from labkit.engine.trace.trace import Event, Trace

PROPERTY = "Bounded work"  # the title of the rule that a run violates by exceeding its budget
ENDLESS = "endless"  # the value of `Run.ended` for a run that was aborted

# The default budget of a part's run. The busiest correct answer takes about 5,000 steps.
MAX_STEPS = 50_000
MAX_STEPS_PER_INSTANT = 2_000
MAX_CPU_SECONDS_PER_STEP = 1.0  # in every judge, and more on a slow machine

# A timer is blamed if this many copies of it are pending on one node, or fire at one instant.
TIMER_THRESHOLD = 10
# A message storm is reported at its 100th message, so that the replay need not show all of it.
STORM_THRESHOLD = 100
# Messages are blamed only if there are more than this many for each step of the run.
MIN_STORM_SHARE = 0.02


def safety_violation(
    cluster: Cluster, properties: Iterable[Callable[[Trace], Violation | None]]
) -> Violation | None:
    """Return the earliest safety violation in an aborted run, which may be why it did not end."""
    trace = cluster.trace
    rules = [rule for rule in properties if isinstance(rule, Rule) and rule.kind == "safety"]
    first_error = next(trace.select("error"), None)
    end_seq = len(trace) if first_error is None else first_error.seq
    return first_violation(trace, rules, before=end_seq)


def runaway(cluster: Cluster, steps: int) -> Violation:
    """Return a violation that names the loop, timer or message that exhausted a run's budget."""
    violation = (
        _endless_loop(cluster)
        or _multiplying_timer(cluster)
        or _timer_without_delay(cluster)
        or _busy_waiting(cluster)
        or _message_storm(cluster.trace)
    )
    if cluster.endless or cluster.loop.steps_taken < steps:
        return violation
    # In a large cluster even a correct program can get here, and the author must learn why.
    budget = f"the run used up the {steps:,} steps that the check allows"
    statement = "A run takes at most as many steps as the check's author allows with `steps=`."
    return replace(violation, message=f"{violation.message}, and {budget}", statement=statement)


def _endless_loop(cluster: Cluster) -> Violation | None:
    """Detect a step that never ended."""
    if not cluster.endless:
        return None
    event = list(cluster.trace.select("error"))[-1]
    # One stack does not show which of several nested loops is the endless one.
    loops = enclosing_loops(stack_in(event.data))
    place = ", or ".join(map(str, loops)) or event.data["where"]
    message = (
        f"{event.node} is stuck in an endless loop ({place}). While it runs, no "
        "message arrives and no time passes, so whatever it is waiting for can never happen: "
        "`await` something in the loop, or return and continue when a message arrives"
    )
    return _violation_at(
        event, message, evidence=[cite(event, f"{event.node} never finishes this step")]
    )


def _multiplying_timer(cluster: Cluster) -> Violation | None:
    """Detect a timer that is set again and again while its earlier copies are still pending."""
    # For each node, the events that set its pending timers, by the timers' ids.
    pending_timers: dict[str, dict[int | None, Event]] = defaultdict(dict)
    for event in cluster.trace.select("set", "cancel", "timer", "start"):
        node = str(event.node)
        timers = pending_timers[node]
        if event.kind == "start":
            timers.clear()
        elif event.kind in ("cancel", "timer"):
            timers.pop(event.id, None)
        else:
            name = str(event.data)
            timers[event.id] = event
            copies = [setting for setting in timers.values() if setting.data == event.data]
            if len(copies) >= TIMER_THRESHOLD:
                timer = _describe_timer(cluster, node, name)
                message = f"{node} has {len(copies)} timers {timer} running at once"
                hint = (
                    "Each `self.every` or `self.after` sets another timer, and the old ones keep "
                    "running. Should this code run again at all? If so, cancel the old timer first"
                )
                evidence = [
                    cite(event, f"{node} sets the timer {name} once more"),
                    cite(copies[0], f"{node} sets the timer {name}, which is still running"),
                ]
                return _violation_at(event, message, evidence, hint)
    return None


def _timer_without_delay(cluster: Cluster) -> Violation | None:
    """Detect a timer that keeps setting itself with a delay of 0."""
    firings = list(cluster.trace.select("timer"))
    if not firings:
        return None
    last_firing = firings[-1]
    recent_firings = [event for event in firings if event.node == last_firing.node][
        -TIMER_THRESHOLD:
    ]
    repeats = [
        event
        for event in recent_firings
        if event.time == last_firing.time and event.data == last_firing.data
    ]
    if len(repeats) < TIMER_THRESHOLD:
        return None

    node = str(last_firing.node)
    message = (
        f"{node} sets the timer {_describe_timer(cluster, node, str(last_firing.data))} repeatedly "
        "with a delay of 0, so time never advances: use a positive delay"
    )
    evidence = [
        cite(last_firing, f"{node}'s timer {last_firing.data} fires again at the same instant"),
        cite(repeats[-2], f"{node}'s timer {last_firing.data} fires"),
    ]
    return _violation_at(last_firing, message, evidence)


def _violation_at(event: Event, text: str, evidence: list[Evidence], hint: str = "") -> Violation:
    violation = Violation(text, (str(event.node),), hint, evidence=evidence, property=PROPERTY)
    return replace(violation, seq=event.seq, time=event.time)


def _describe_timer(cluster: Cluster, node: str, name: str) -> str:
    """Return a timer's name, with the line of its method if that is known."""
    definition = definition_of(getattr(cluster.programs[node], name, None))
    if definition is None:
        return f"`{name}`"
    return f"`{name}` (line {definition.line} of {label_of(definition.file)})"


def _busy_waiting(cluster: Cluster) -> Violation | None:
    """Detect a run in which the messages account for only a small share of the steps."""
    trace = cluster.trace
    send_count = sum(1 for _ in trace.select("send"))
    if send_count > MIN_STORM_SHARE * cluster.loop.steps_taken:
        return None
    if violation := _frequent_timer(cluster):
        return violation
    last_event = trace[len(trace) - 1]  # The trace does not record the end of a sleep.
    return Violation(
        property=PROPERTY,
        message=(
            f"the nodes wake up again and again, but send {count_of(send_count, 'message')} "
            f"within {trace.now:.2f} s"
        ),
        hint="Does a loop `sleep` for a very short time? Let it sleep for longer",
        seq=last_event.seq,
        time=trace.now,
        evidence=[cite(last_event, describe(last_event, trace))],
    )


def _frequent_timer(cluster: Cluster) -> Violation | None:
    """Name the timer that has fired most often, if timers account for most of the steps."""
    firings = list(cluster.trace.select("timer"))
    if 2 * len(firings) <= cluster.loop.steps_taken:
        return None
    counts = Counter((str(event.node), str(event.data)) for event in firings)
    (node, name), count = counts.most_common(1)[0]
    own_firings = [event for event in firings if (event.node, event.data) == (node, name)]
    event = own_firings[:STORM_THRESHOLD][-1]
    message = (
        f"{node}'s timer {_describe_timer(cluster, node, name)} fired {count:,} times within "
        f"{cluster.trace.now:.2f} s"
    )
    evidence = [cite(event, f"{node}'s timer {name} fires")]
    return _violation_at(event, message, evidence, "Give it a longer delay, or cancel it when idle")


def _message_storm(trace: Trace) -> Violation:
    """Blame the class of message that one node has sent most often."""
    send_counts = Counter((str(event.node), kind_of(event.data)) for event in trace.select("send"))
    (node, kind), send_count = send_counts.most_common(1)[0]
    sends = [event for event in trace.select("send", node=node) if kind_of(event.data) == kind]
    event = sends[:STORM_THRESHOLD][-1]
    name = written_name(event.data)
    message = f"{node} sent {send_count:,} {name} messages within {trace.now:.2f} s"
    shown_sends = sends[:STORM_THRESHOLD]
    evidence = [
        cite(send, f"{node} sends its {name} number {number}, to {send.peer}")
        for number, send in enumerate(shown_sends, start=1)
    ]
    hint = _storm_hint(Past.of(trace, until=event.seq).sent(node, kind))
    return _violation_at(event, message, evidence[::-1][:2], hint)


def _storm_hint(sends: list[Envelope]) -> str:
    """Say what made a node send most of these messages, if it was one thing."""
    # The sender's own earlier message led to the one that it was handling.
    echoes = [
        sent
        for sent in sends
        if sent.cause and sent.cause.cause and sent.cause.cause.sender == sent.sender
    ]
    if 2 * len(echoes) > len(sends):
        return "Each reply triggers another message, which gets another reply"
    step_count = len({sent.step for sent in sends})
    if len(sends) >= STORM_THRESHOLD and step_count == 1:
        return "One step sends them all. A loop that sends needs `await self.sleep(...)`"
    return ""
