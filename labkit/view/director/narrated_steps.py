"""Turns the steps of a run into what narrators get, and leaves out those that none wants."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Callable, Iterator
from heapq import heappop, heappush
from typing import Any

from labkit.checkers.runs.steps import Envelope, Step, StepReader
from labkit.engine.data.given_names import written_name
from labkit.engine.data.kinds import TRANSIT_KINDS, EventKind
from labkit.engine.trace.trace import Event, Trace
from labkit.view.director.caption import NarratedKind, NarratedStep, RunState, SendRecord
from labkit.view.layout.you import is_yours
from labkit.view.parts import inner, inner_message, inner_state

# The `NarratedStep.kind` for each `Step.cause`.
_KIND_BY_CAUSE: dict[str, NarratedKind] = {
    "boot": "start",
    "message": "deliver",
    "timer": "timer",
    "wakeup": "own",
}
# These events are bookkeeping. The envelopes show their effects.
_IGNORED_KINDS = TRANSIT_KINDS - {"drop"}


class Arrivals:
    """The arrival time and the class of each delivered message, and when messages were sent."""

    def __init__(self) -> None:
        self.times: list[float] = []
        self.types: list[Any] = []
        self.send_times: list[float] = []
        # The previous result of `between`, its start time, and the index at which it stopped.
        self._counts_by_type: Counter[Any] = Counter()
        self._counted_from: float | None = None
        self._next_index = 0

    def between(self, start: float, end: float) -> Counter[Any]:
        """Count the arrivals of each class in a period.

        If only `end` has grown since the last call, this continues the previous count.
        """
        if start != self._counted_from:
            self._counts_by_type = Counter()
            self._counted_from = start
            self._next_index = bisect_left(self.times, start)
        stop = bisect_left(self.times, end, self._next_index)
        self._counts_by_type.update(self.types[self._next_index : stop])
        self._next_index = stop
        return self._counts_by_type

    def has_send_between(self, start: float, end: float) -> bool:
        """Return whether a message was sent after `start` and before `end`."""
        return bisect_right(self.send_times, start) < bisect_left(self.send_times, end)

    def forget(self, end: float) -> None:
        """Discard the sends and the arrivals before `end`."""
        del self.send_times[: bisect_left(self.send_times, end)]
        stop = bisect_left(self.times, end)
        del self.times[:stop]
        del self.types[:stop]
        self._counted_from = None


class Losses:
    """Turns dropped messages into steps of the kind "drop" at their sender.

    In such a step, `sent` holds the lost messages and `data` is the reason. Messages of one class
    that a node loses at the same instant, for the same reason, form one step.

    Attributes:
        count: The number of dropped messages so far.
    """

    def __init__(self) -> None:
        self.count = 0
        # A heap of the time at which a loss is seen, the message's id, and the key of its group.
        self._pending_losses: list[tuple[float, int, tuple[Any, ...]]] = []
        self._groups: dict[tuple[Any, ...], list[tuple[float, SendRecord]]] = {}

    def add(self, flight: SendRecord, time: float, reason: str) -> None:
        """Record that a message was dropped at a virtual time."""
        self.count += 1
        seen_at = time
        if time == flight.time and flight.due:
            # The player draws a message that is dropped when it is sent for half of its way.
            seen_at = (time + flight.due) / 2
        key = (flight.sender, reason, time, written_name(flight.data))
        self._groups.setdefault(key, []).append((seen_at, flight))
        heappush(self._pending_losses, (seen_at, flight.id, key))

    def until(self, time: float) -> Iterator[NarratedStep]:
        """Yield the remaining steps up to a time. Each happens when its last loss is seen."""
        while self._pending_losses and self._pending_losses[0][0] <= time:
            seen_at, message_id, key = heappop(self._pending_losses)
            last_of_group = max((when, flight.id) for when, flight in self._groups[key])
            if (seen_at, message_id) != last_of_group:
                continue
            sender, reason, *_ = key
            yield NarratedStep(
                time=seen_at,
                kind="drop",
                node=sender,
                flight=None,
                data=reason,
                before={},
                changed={},
                sent=[flight for _, flight in self._groups.pop(key)],
                notes=(),
            )


class NarratedSteps:
    """Yields each relevant step of a growing trace once, and keeps a `RunState` up to date.

    A step is relevant if it changes a public attribute, makes a note, is a fault or a client
    operation, or involves a message for which `is_wanted` is true. `is_wanted` is called once for
    each class of message, with the class and its first message. `on_send` is called for every
    message, whether its step is relevant or not, with the number of that step's last event.
    `on_write` is called likewise after every step that changes only the disk, with its node.
    """

    def __init__(
        self,
        trace: Trace,
        run: RunState,
        is_wanted: Callable[[Any, SendRecord], bool],
        on_send: Callable[[SendRecord, int], None] | None = None,
        on_write: Callable[[str, int], None] | None = None,
    ):
        self.arrivals = Arrivals()
        self.losses = Losses()
        self._trace = trace
        self._reader = StepReader(trace, "plain")
        self._run = run
        self._is_wanted = is_wanted
        self._on_send = on_send
        self._on_write = on_write
        self._wanted_by_type: dict[Any, bool] = {}
        self._parts = {node: drawn["part"] for node, drawn in run.drawn.items() if "part" in drawn}

    def steps(self) -> Iterator[NarratedStep]:
        """Yield the steps since the last call.

        Whenever a step is yielded, the `RunState` is the state right after that step.
        """
        for first, *responses in self._groups():
            if isinstance(first, Step):
                step = self._narrate_step(first, responses)
            else:
                step = self._narrate_event(first, responses)
            last_seq = (responses[-1] if responses else first).seq
            if step is not None:
                yield step._replace(seq=last_seq)
            for part in (first, *responses):
                is_write_only = isinstance(part, Step) and part.written and not part.changed
                if is_write_only and part.node and self._on_write:
                    self._on_write(part.node, last_seq)
                if isinstance(part, Step) and part.error is not None:
                    yield _bare_step(part.time, "error", part.node, part.error)._replace(
                        seq=last_seq
                    )

    def _groups(self) -> Iterator[list[Step | Event]]:
        """Yield each step or event together with the node's further responses at that instant."""
        group: list[Step | Event] = []
        for happening in self._reader.read():
            if isinstance(happening, Step):
                is_response = happening.cause == "wakeup"
            elif happening.kind in _IGNORED_KINDS:
                continue
            elif happening.kind == "drop":
                self._add_loss(happening)
                continue
            else:
                # A client sends after its "invoke", and has its "ok" after a delivery.
                is_response = happening.kind in ("send", "ok")

            if group and not (is_response and _is_same_moment(happening, group[0])):
                yield group
                group = []
            group.append(happening)
        if group:
            yield group

    def _narrate_step(self, step: Step, responses: list[Step | Event]) -> NarratedStep | None:
        data: Any = None
        boot = None
        if step.cause == "boot":
            self._run.started.add(step.node)
            self._run.state[step.node] = {}
            boot = self._trace[step.first]
            data = boot.id  # how often the node has started
        elif step.cause == "timer":
            data = inner(step.timer, self._parts.get(step.node))
        head = _bare_step(step.time, _KIND_BY_CAUSE[step.cause], step.node, data)
        head = head._replace(event=boot)
        return self._complete(head, step.message, [step, *responses], step.cause == "boot")

    def _narrate_event(self, event: Event, responses: list[Step | Event]) -> NarratedStep | None:
        node: Any = event.node  # None for a fault of the network
        if event.kind in ("send", "invoke"):
            self._run.clients.add(node)
        if event.kind == "send":
            return self._complete(_bare_step(event.time, "own", node), None, [event, *responses])
        if event.kind == "deliver":
            head = _bare_step(event.time, "deliver", node)
            return self._complete(head, event.data, responses)

        head = event_as_step(event)
        if event.kind == "crash":
            head = head._replace(before=self._run.state.pop(node, {}))
        elif event.kind == "damage":
            self._apply_writes(node, event.data["disk"])
        self._apply_membership_event(event.kind, node)
        return self._complete(head, None, responses, is_relevant=True)

    def _complete(
        self,
        head: NarratedStep,
        message: Envelope | None,
        responses: list[Step | Event],
        is_relevant: bool = False,
    ) -> NarratedStep | None:
        """Add the arrived message and the responses to a step. Return None if it is irrelevant."""
        if message is not None and _was_sent_earlier(message):
            message = None
        if message is not None:
            is_relevant = self._add_arrival(message, head.time)

        before = dict(head.before)
        changed: dict[str, Any] = {}
        sent: list[Envelope] = []
        notes: list[str] = []
        for response in responses:
            if isinstance(response, Step):
                sent += response.sent
                notes += response.notes
                self._apply_writes(head.node, response.written)
                if response.changed:
                    self._apply_state(head.node, response.changed, before, changed)
            elif response.kind == "send":
                sent.append(response.data)
            else:
                head = head._replace(kind=response.kind, data=response.data)
                is_relevant = True

        if sent:
            self._add_sends(sent, head.time, responses[-1].seq)

        # This is a list, and not a generator, so that the narrators see every new class.
        are_wanted = [self._wants(envelope) for envelope in sent]
        if not (is_relevant or changed or notes or any(are_wanted)):
            return None
        return head._replace(
            flight=None if message is None else self._send_record(message, message.message),
            before=before,
            changed=changed,
            sent=[self._send_record(envelope, _as_sent(envelope)) for envelope in sent],
            notes=notes,
            has_failed=any(isinstance(part, Step) and part.error for part in responses),
        )

    def _wants(self, envelope: Envelope) -> bool:
        message_type = _type_of(envelope)
        if message_type not in self._wanted_by_type:
            record = self._send_record(envelope, _as_sent(envelope))
            self._wanted_by_type[message_type] = self._is_wanted(message_type, record)
        return self._wanted_by_type[message_type]

    def _add_sends(self, sent: list[Envelope], time: float, last_seq: int) -> None:
        self.arrivals.send_times.append(time)
        if self._on_send is not None:
            for envelope in sent:
                self._on_send(self._send_record(envelope, _as_sent(envelope)), last_seq)

    def _add_arrival(self, envelope: Envelope, time: float) -> bool:
        """Record that a message has arrived, and return whether it is wanted or the reader's."""
        self._reader.forget(envelope)  # A live run may go on for millions of messages.
        message_type = _type_of(envelope)
        self._run.heard[envelope.receiver, envelope.sender] = time
        self.arrivals.times.append(time)
        self.arrivals.types.append(message_type)
        is_readers = is_yours(envelope.sender) or is_yours(envelope.receiver)
        return is_readers or self._wanted_by_type.get(message_type, False)

    def _add_loss(self, drop: Event) -> None:
        envelope = drop.data
        self._reader.forget(envelope)
        if not _was_sent_earlier(envelope):
            record = self._send_record(envelope, envelope.message)
            self.losses.add(record, drop.time, envelope.dropped)

    def _apply_state(
        self, node: str, values: dict[str, Any], before: dict[str, Any], changed: dict[str, Any]
    ) -> None:
        """Assign values to a node's attributes, and record that in `before` and `changed`."""
        state = self._run.state.setdefault(node, {})
        for name, value in inner_state(values, self._parts.get(node)).items():
            if name not in before:
                before[name] = state.get(name)
            changed[name] = value
            state[name] = value

    def _apply_writes(self, node: str, values: dict[str, Any]) -> None:
        if values:
            self._run.disk.setdefault(node, {}).update(inner_state(values, self._parts.get(node)))

    def _apply_membership_event(self, kind: EventKind, node: str) -> None:
        """Update the run's state if a node joins or leaves. Other kinds have no effect."""
        if kind == "add":
            self._run.nodes = (*self._run.nodes, node)
        elif kind == "remove":
            self._run.nodes = tuple(other for other in self._run.nodes if other != node)

    def _send_record(self, envelope: Envelope, message: Any) -> SendRecord:
        assert envelope.id is not None
        return SendRecord(
            id=envelope.id,
            time=envelope.time,
            sender=envelope.sender,
            receiver=envelope.receiver,
            due=envelope.due,
            data=inner_message(message, self._parts.get(envelope.sender)),
        )


def event_as_step(event: Event) -> NarratedStep:
    """Return a fault or a client's operation as a step, without the node's responses."""
    node: Any = event.node  # None for a fault of the network
    data = (event.peer, event.data) if event.kind == "invoke" else event.data
    return _bare_step(event.time, event.kind, node, data)._replace(event=event)


def _bare_step(time: float, kind: NarratedKind, node: str, data: Any = None) -> NarratedStep:
    """Return a step in which no message arrives, and the node does nothing."""
    return NarratedStep(
        time=time,
        kind=kind,
        node=node,
        flight=None,
        data=data,
        before={},
        changed={},
        sent=(),
        notes=(),
    )


def _is_same_moment(happening: Step | Event, other: Step | Event) -> bool:
    return happening.time == other.time and happening.node == other.node


def _was_sent_earlier(envelope: Envelope) -> bool:
    """Return whether a message was sent before the trace begins, so that it is unknown."""
    return not envelope.kind and not envelope.message


def _type_of(envelope: Envelope) -> Any:
    """Return a message's class, or its name if the trace holds the message as a dict."""
    message = envelope.message
    return written_name(message) if isinstance(message, dict) else type(message)


def _as_sent(envelope: Envelope) -> Any:
    return envelope.message if envelope.uncorrupted is None else envelope.uncorrupted
