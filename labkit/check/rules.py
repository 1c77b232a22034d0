"""Rules: properties of a run, written as handlers.

Any number of rules are checked in one pass over the trace.
"""

from __future__ import annotations

import math
import sys
from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from functools import partial
from heapq import heappop, heappush
from itertools import count
from operator import itemgetter
from typing import Any, Literal, TypeVar

from labkit.check.invariants import Violation
from labkit.check.past import Deadline, Past
from labkit.check.runner import collector_paused
from labkit.check.stability import FAULTS
from labkit.check.steps import Call, Step, read_steps
from labkit.check.verdict import Verdict
from labkit.engine.trace import Trace
from labkit.errors import Undecided

Handler = TypeVar("Handler", bound=Callable[..., "Finding | None"])
# the position of a rule, and one of its handlers
Entry = tuple[int, Callable[..., "Finding | None"]]


@dataclass(frozen=True)
class Finding:
    """What a handler returns when its rule is violated.

    text: what happened, as a sentence without a final period. nodes: the nodes to highlight. hint:
    the cause if the trace shows it, and otherwise a question. diagnosis: a short identifier of that
    cause, such as "stale-vote"; mutants name it, and shrinking preserves it. at: the earlier step
    or call at which the violation occurred, if not now. verdict: the evidence of a history checker.
    """

    text: str
    nodes: Sequence[str] = ()
    hint: str = ""
    diagnosis: str = ""
    at: Step | Call | None = None
    verdict: Verdict | None = None


class Rule:
    """A named property.

    Its methods are decorators that register handlers; `rule(trace)` checks it alone::

        monotonic_terms = Rule("Monotonic terms", "A server's term never decreases.")

        @monotonic_terms.on_change("term")
        def _decreases(past, step):
            if step.after["term"] < (step.before["term"] or 0):
                return Finding(f"{step.node} went back to term {step.after['term']}", [step.node])

    A handler gets the `Past` and returns a `Finding` or None. It raises `Undecided` for a run that
    it cannot judge. The handlers of a step run after the whole step.

    title, statement: its name and what it requires, as learners see them. kind: a "safety" rule
    must hold in every run of the system model, however short; "liveness" and "cost" rules may
    depend on the scenario's clients and duration. memory: makes the value of `past.memory` for this
    rule's handlers, once per run.
    """

    def __init__(
        self,
        title: str,
        statement: str,
        kind: Literal["safety", "liveness", "cost"] = "safety",
        memory: Callable[[], Any] = dict,
    ):
        self.title = self.__name__ = title
        self.statement = statement
        self.kind = kind
        self.memory = memory
        self.__module__ = sys._getframe(1).f_globals.get("__name__", "")
        # trigger, filter, function
        self.handlers: list[tuple[str, Any, Callable[..., Finding | None]]] = []

    def __call__(self, trace: Trace) -> Violation | None:
        return first_violation(trace, [self])

    def __repr__(self) -> str:
        return f"<Rule {self.title}: {self.statement}>"

    def on_step(self, handler: Handler) -> Handler:
        """`handler(past, step)` for every step of every node.

        Prefer a narrower trigger, which is faster.
        """
        return self._on("step", ())(handler)

    def on_boot(self, handler: Handler) -> Handler:
        """`handler(past, step)` for the first step after each start or restart."""
        return self._on("boot", ())(handler)

    def on_change(self, *attributes: str) -> Callable[[Handler], Handler]:
        """`handler(past, step)` for each step that sets one of these public attributes (none: any)
        to a new value.

        A boot sets all of them.
        """
        return self._on("change", attributes)

    def on_receive(self, *kinds: str) -> Callable[[Handler], Handler]:
        """`handler(past, step)` for each step that handles a message of one of the classes `kinds`
        (none: any).
        """
        return self._on("receive", kinds)

    def on_send(self, *kinds: str) -> Callable[[Handler], Handler]:
        """`handler(past, envelope)` for each message of one of the classes `kinds` (none: any) that
        a node sends.
        """
        return self._on("send", kinds)

    def on_write(self, handler: Handler) -> Handler:
        """`handler(past, step)` for each step that writes to the disk."""
        return self._on("write", ())(handler)

    def on_request(self, *kinds: str) -> Callable[[Handler], Handler]:
        """`handler(past, call)` when a client makes a request of one of the classes `kinds` (none:
        any).
        """
        return self._on("invoke", kinds)

    def on_reply(self, *kinds: str) -> Callable[[Handler], Handler]:
        """`handler(past, call)` when a client gets the reply to a request of the classes `kinds`
        (none: any).
        """
        return self._on("ok", kinds)

    def on_fault(self, *kinds: str) -> Callable[[Handler], Handler]:
        """`handler(past, event)` for each fault or repair of these kinds (none: any), such as
        "crash" or "heal".
        """
        return self._on("fault", kinds)

    def on_stable(self, seconds: float) -> Callable[[Handler], Handler]:
        """`handler(past)` once in each stable period, when it has lasted `seconds`."""
        return self._on("stable", (seconds,))

    def on_history(self, handler: Handler) -> Handler:
        """`handler(past)` once, when the pass ends for any reason: for a checker of the clients'
        history so far.
        """
        return self._on("history", ())(handler)

    def on_end(self, handler: Handler) -> Handler:
        """`handler(past)` at the end of a run that has violated no other rule."""
        return self._on("end", ())(handler)

    def _on(self, trigger: str, keys: tuple[Any, ...]) -> Callable[[Handler], Handler]:
        def register(handler: Handler) -> Handler:
            self.handlers += [(trigger, key, handler) for key in keys or (None,)]
            return handler

        return register


@collector_paused()
def first_violation(
    trace: Trace, rules: Iterable[Rule], before: float = math.inf
) -> Violation | None:
    """The earliest violation of `rules` in `trace`, or None.

    Within a step the rules are checked in the given order, and the pass stops at the first
    violation, so a rule may rely on those before it.

    before: read only the events with smaller numbers. Raises `Undecided` if a handler does and no
    rule is violated.
    """
    return _Pass(trace, list(dict.fromkeys(rules))).run(before)


class _Pass:
    """One pass over a trace."""

    def __init__(self, trace: Trace, rules: list[Rule]):
        self.past = Past(trace)
        self.rules = rules
        self.memories = [rule.memory() for rule in rules]
        self.table: dict[str, dict[Any, list[Entry]]] = defaultdict(dict)  # by trigger and filter
        for position, rule in enumerate(rules):
            for trigger, key, handler in rule.handlers:
                self.table[trigger].setdefault(key, []).append((position, handler))
        self.order = count()
        self.due: list[tuple[float, int, int, Deadline]] = []  # a heap: time, rule, order
        self.waiting: list[tuple[int, Deadline]] = []  # for the next stable period
        self.plans: dict[Any, list[Entry]] = {}  # the handlers for each shape of step

    def run(self, before: float) -> Violation | None:
        found = self._read(before)
        complete = before == math.inf
        undecided: list[Undecided] = []
        for trigger in ("history", "end"):
            for position, handler in self._entries(trigger):
                if trigger == "history" or (found is None and complete):
                    try:
                        other = self._call(position, handler, self.past)
                    except Undecided as error:
                        undecided.append(error)
                    else:
                        found = (
                            other
                            if other is not None and (found is None or other.seq <= found.seq)
                            else found
                        )
        if undecided and found is None and complete:
            raise undecided[0]
        return found

    def _read(self, before: float) -> Violation | None:
        past = self.past
        due = self.due
        for item in read_steps(past.trace):
            if item.seq >= before:
                return None
            if due and due[0][0] < item.time and (found := self._expire(item.time)):
                return found
            if type(item) is Step:
                disturbed = past.take_step(item)
                calls = self._for_step(item)
            else:
                disturbed, calls = past.take_event(item), self._for_event(item)  # type: ignore[arg-type]
            if disturbed:
                self._new_period()
            for position, handler, argument in calls:
                if found := self._call(position, handler, past, argument):
                    return found
        found = self._expire(math.nextafter(past.trace.now, math.inf))
        past.now = past.now if found else past.trace.now
        return found

    def _entries(self, trigger: str, *keys: Any) -> list[Entry]:
        table = self.table[trigger]
        return list(dict.fromkeys(entry for key in (None, *keys) for entry in table.get(key, ())))

    def _for_step(self, step: Step) -> list[tuple[int, Any, Any]]:
        shape = (
            step.message.kind if step.message else step.cause == "boot",
            not step.written,
            *step.changed,
        )
        if (plan := self.plans.get(shape)) is None:
            plan = self._entries("step") + self._entries("boot") * (step.cause == "boot")
            plan += self._entries("receive", step.message.kind) if step.message else []
            plan += self._entries("change", *step.changed) if step.changed else []
            plan += self._entries("write") if step.written else []
            self.plans[shape] = plan = sorted(dict.fromkeys(plan), key=itemgetter(0))
        calls: list[tuple[int, Any, Any]] = [
            (position, handler, step) for position, handler in plan
        ]
        for message in step.sent:
            if (plan := self.plans.get(message.kind)) is None:
                self.plans[message.kind] = plan = self._entries("send", message.kind)
            if plan:
                calls += [(position, handler, message) for position, handler in plan]
                calls.sort(key=itemgetter(0))
        return calls

    def _for_event(self, event: Any) -> list[tuple[int, Any, Any]]:
        if event.kind in ("invoke", "ok"):
            argument: Any = self.past.last_call(event.node)
            entries = self._entries(event.kind, argument.kind)
        elif event.kind in FAULTS:
            argument = event
            entries = self._entries("fault", event.kind)
        else:
            return []
        return [
            (position, handler, argument)
            for position, handler in sorted(entries, key=itemgetter(0))
        ]

    def _call(
        self, position: int, handler: Callable[..., Finding | None], *args: Any
    ) -> Violation | None:
        past = self.past
        past.memory = self.memories[position]
        found = handler(*args)
        while past.deferred:
            self._defer(position, past.deferred.pop(0))
        if found is None:
            return None
        rule = self.rules[position]
        seq = past.seq
        time = past.now
        if (
            isinstance(found.at, Call)
            and found.at.end_seq is not None
            and found.at.ended is not None
        ):
            seq = found.at.end_seq
            time = found.at.ended
        elif found.at is not None:
            seq = found.at.seq
            time = found.at.time
        nodes = tuple(dict.fromkeys(found.nodes))
        return Violation(
            rule.title,
            found.text,
            seq,
            time,
            nodes,
            found.verdict,
            found.hint,
            found.diagnosis,
            rule.kind,
            rule.statement,
        )

    # --- deadlines

    def _defer(self, position: int, deadline: Deadline) -> None:
        if deadline.clock == "stable" and self.past.period.since is None:
            self.waiting.append((position, deadline))
        else:
            heappush(
                self.due, (self.past.now + deadline.seconds, position, next(self.order), deadline)
            )

    def _new_period(self) -> None:
        """Restart the count of every deadline that needs a stable period."""
        again = self.waiting + [
            (position, one) for _, position, _, one in sorted(self.due) if one.clock == "stable"
        ]
        self.waiting, self.due[:] = (
            [],
            sorted(entry for entry in self.due if entry[3].clock == "real"),
        )
        for position, deadline in again:
            self._defer(position, deadline)
        for seconds, entries in (
            self.table["stable"].items() if self.past.period.since is not None else ()
        ):
            for position, handler in entries:
                deadline = Deadline(seconds, partial(handler, self.past), "this period")
                heappush(self.due, (self.past.now + seconds, position, next(self.order), deadline))

    def _expire(self, time: float) -> Violation | None:
        while self.due and self.due[0][0] < time:
            self.past.now, position, _, deadline = heappop(self.due)
            if found := self._call(position, deadline.check):
                return found
        return None
