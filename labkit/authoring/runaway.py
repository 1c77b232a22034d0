"""Diagnoses runs that exceed their budget: endless loops, timers that multiply, and message storms."""

from __future__ import annotations

import ast
import linecache
import re
from collections import Counter
from collections.abc import Callable, Iterable

from labkit.check import Rule, Violation, first_violation
from labkit.cluster import Cluster
from labkit.engine.trace import Trace

ENDLESS = "endless"  # why such a run ended
STEPS = 50_000  # of a run; the busiest right answer takes 5,000
STILL = 2_000  # of them at one instant
SECONDS = 0.5  # of processor time, for one step of one node
MANY = 10  # timers of one name that run at once on a node
PROPERTY = "Bounded work"


def safety_violation(
    cluster: Cluster, properties: Iterable[Callable[[Trace], Violation | None]]
) -> Violation | None:
    """The earliest safety violation in an aborted run, which may be why it did not end."""
    trace = cluster.trace
    rules = [rule for rule in properties if isinstance(rule, Rule) and rule.kind == "safety"]
    return first_violation(
        trace, rules, before=next((event.seq for event in trace.select("error")), len(trace))
    )


def runaway(cluster: Cluster) -> Violation:
    """The violation that names the loop, timer or message at fault in a run that exceeded its
    budget.
    """
    trace = cluster.trace
    if spent := cluster.endless:
        event = list(trace.select("error"))[-1]
        what = (
            f"{event.node} is stuck in an endless loop{loop_in(spent)}. While it runs, no message "
            "arrives and no time passes, so whatever it is waiting for can never happen: `await` "
            "something in the loop, or return and continue when a message arrives"
        )
        return Violation(PROPERTY, what, event.seq, event.time, (str(event.node),))
    return _timers(cluster) or _messages(trace)


def loop_in(spent: str) -> str:
    """Locate the loop in a traceback, as in " (line 31, in stand: `while True:`)"."""
    frames = re.findall(r'File "(.*)", line (\d+), in (\w+)', spent)
    for file, line, function in frames:
        source = linecache.getlines(file)
        try:
            loops = [
                node
                for node in ast.walk(ast.parse("".join(source)))
                if isinstance(node, ast.While | ast.For)
            ]
        except SyntaxError:
            continue
        around = [loop for loop in loops if loop.lineno <= int(line) <= (loop.end_lineno or 0)]
        if around:
            first = min(around, key=lambda loop: (isinstance(loop, ast.For), loop.lineno))
            return f" (line {first.lineno}, in {function}: `{source[first.lineno - 1].strip()}`)"
    return f" (in {frames[-1][2]})" if frames else ""


def _timers(cluster: Cluster) -> Violation | None:
    """Timers that are set again and again, and never cancelled."""
    running: dict[tuple[str, str], set[int]] = {}
    names: dict[tuple[str, int], str] = {}
    for event in cluster.trace.select("set", "cancel", "timer", "start"):
        node = str(event.node)
        id = event.id or 0
        if event.kind == "start":
            running = {key: ids for key, ids in running.items() if key[0] != node}
        elif event.kind == "set":
            names[node, id] = name = str(event.data)
            ids = running.setdefault((node, name), set())
            ids.add(id)
            if len(ids) >= MANY:
                what = (
                    f"{node} has {len(ids)} timers `{name}`{_line(cluster, node, name)} running "
                    "at once"
                )
                hint = (
                    "Each `self.every` or `self.after` sets another timer, and the old ones keep "
                    "running. Set it once, or cancel the old one first"
                )
                return Violation(PROPERTY, what, event.seq, event.time, (node,), hint=hint)
        else:  # it fired, or was cancelled
            running.get((node, names.get((node, id), "")), set()).discard(id)
    return _standstill(cluster)


def _standstill(cluster: Cluster) -> Violation | None:
    """A timer that sets itself again with no delay."""
    *_, last = [None, *cluster.trace.select("timer")]
    if last is None:
        return None
    fired = list(cluster.trace.select("timer", node=last.node))[-MANY:]
    if len(fired) < MANY or any(
        (event.time, event.data) != (last.time, last.data) for event in fired
    ):
        return None
    node = str(last.node)
    name = str(last.data)
    what = (
        f"{node} sets the timer `{name}`{_line(cluster, node, name)} repeatedly with a delay of "
        "0, so time never advances: use a positive delay"
    )
    return Violation(PROPERTY, what, last.seq, last.time, (node,))


def _line(cluster: Cluster, node: str, name: str) -> str:
    code = getattr(getattr(cluster.programs[node], name, None), "__code__", None)
    return f" (line {code.co_firstlineno})" if code else ""


def _messages(trace: Trace) -> Violation:
    """The message that is sent most, at the moment when there are too many."""
    sent = Counter((str(event.node), type(event.data).__name__) for event in trace.select("send"))
    if not sent:
        return Violation(
            PROPERTY,
            "the cluster runs endlessly without sending any messages",
            len(trace) - 1,
            trace.now,
        )
    (node, kind), times = sent.most_common(1)[0]
    many = [
        event for event in trace.select("send", node=node) if type(event.data).__name__ == kind
    ][: 10 * MANY]
    what = f"{node} sent {times:,} {kind} messages within {trace.now:.2f} s"
    hint = (
        "Does each reply trigger another message? Does a loop send messages without `await "
        "self.sleep(...)`?"
    )
    return Violation(PROPERTY, what, many[-1].seq, many[-1].time, (node,), hint=hint)
