"""Reads a trace as a sequence of steps, client calls and faults.

A trace is a flat list of events. When a node handles a message, the trace has a "deliver" event,
then one event for each message sent, timer set and disk write, and finally a "state" event if an
attribute changed. `read_steps` groups such a run of events into one `Step`, and links each step to
the message that caused it and to the messages that it sent.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator
from functools import cache, partial
from typing import Any

import msgspec

from labkit.checkers.runs.names import mention
from labkit.engine.data.changes import Form, NodeState, read, updated
from labkit.engine.data.definition import MAPPINGS
from labkit.engine.data.given_names import judged_name, written_name
from labkit.engine.data.kinds import (
    EFFECT_KINDS,
    MESSAGE_KINDS,
    SENDING_KINDS,
    SIDE_EFFECT_KINDS,
    EventKind,
)
from labkit.engine.data.large.lazy import joined
from labkit.engine.data.values import plain
from labkit.engine.trace.state import Event
from labkit.engine.trace.trace import WIDTH, Trace

_encode = msgspec.msgpack.Encoder().encode

# The kinds of event that begin a step, each with the step's `cause`.
_CAUSES: dict[EventKind, str] = {"start": "boot", "deliver": "message", "timer": "timer"}
# The events that are yielded with their envelope. A "wait" keeps its reason.
_MESSAGE_EVENTS = MESSAGE_KINDS - {"wait"}


def encoded_size(value: Any) -> int:
    """Return the size in bytes of plain data or a message, when it is encoded as MessagePack."""
    return len(_encode(plain(value)))


class Fields(dict[str, Any]):
    """A node's public attributes or a message's fields, with the values that they held.

    A missing name reads as None. But if a rule reads a name that the whole program does not have,
    that is an error. `get` reads a name without this check.

    Example:
        >>> from labkit.checkers import Fields
        >>> state = Fields(term=3)
        >>> state["term"], state["leader"]
        (3, None)
    """

    def __missing__(self, name: str) -> Any:
        return None


class Attributes(Fields):
    """A node's public attributes. A name that is missing is checked."""

    def __missing__(self, name: str) -> Any:
        mention("attribute", name)


class ExactAttributes(NodeState, Attributes):
    """`Attributes` that are not plain data. Those are read faster, since they are never opaque."""


class MessageFields(Fields):
    """A message's fields. A name that is missing is checked."""

    def __missing__(self, name: str) -> Any:
        mention("field", name)


class Envelope(msgspec.Struct, eq=False):
    """A message in the network.

    `envelope["term"]` is a field of the message, or None if it has no such field.
    In a rule, it is an error if none of the program's messages has the field.

    Attributes:
        kind: The name of the message's class. In a lab, a subclass of a given message has the
            given name here.
        sender: The sender's id.
        receiver: The receiver's id.
        time: When the message was sent, in virtual seconds.
        seq: The sequence number of the event that sent the message.
        message: The message as the trace holds it, which may be a dict.
        step: The step that sent the message, or None for a client's request.
        id: The message's number in the trace's events. A duplicate has a number of its own.
        original: If this is a duplicate, the envelope that the network copied.
        request: If this is the reply to a `call` or to a client, the envelope of that request.
        delivered: When the message arrived, or None if it has not arrived so far.
        dropped: Why the message was lost, such as "loss", "partition", "cut" or "down". Empty if it
            has not been lost so far.
        due: When the message was to arrive, as planned at the time of sending.
        uncorrupted: The message as it was sent, if the network has altered it since.
        form: The form in which it gives its fields, as in `Trace.form`.

    Example:
        >>> from labkit import Cluster, Message, Node, on
        >>> from labkit.checkers import Past
        >>> class Ping(Message):
        ...     round: int
        >>> class Pinger(Node):
        ...     def start(self):
        ...         self.broadcast(Ping(round=1))
        ...     @on(Ping)
        ...     def ping(self, msg, sender):
        ...         pass
        >>> cluster = Cluster(Pinger, size=2)
        >>> _ = cluster.run(1.0)
        >>> (envelope,) = Past.of(cluster.trace).sent("n1")
        >>> envelope.kind, envelope.receiver, envelope["round"]
        ('Ping', 'n2', 1)
    """

    kind: str
    sender: str
    receiver: str
    time: float
    seq: int
    message: Any
    step: Step | None = None
    id: int | None = None
    original: Envelope | None = None
    request: Envelope | None = None
    delivered: float | None = None
    dropped: str = ""
    due: float | None = None
    uncorrupted: Any = None
    form: Form = "own"

    def __getitem__(self, name: str) -> Any:
        message = self.message
        value = message.get(name) if isinstance(message, dict) else getattr(message, name, None)
        if value is None:
            mention("field", name)
        return plain(value) if self.form == "plain" else value

    def __repr__(self) -> str:
        return f"<{self.sender} -> {self.receiver} at {self.time:.3f} s: {self.message!r}>"

    def contains(self, value: Any) -> bool:
        """Return whether a field, item or key of the message, at any depth, equals `value`."""
        return _contains(plain(self.message), plain(value))

    @property
    def written_name(self) -> str:
        """The name of the message's class as the learner wrote it, for a sentence or a picture."""
        return written_name(self.message)

    @property
    def fields(self) -> Fields:
        """All fields, with the class name under "$"."""
        return message_fields(self.message, self.form)

    @property
    def size(self) -> int:
        """The size of the encoded message, in bytes."""
        return encoded_size(self.message)

    @property
    def cause(self) -> Envelope | None:
        """The message that its sender was handling when it sent this one, if any."""
        return None if self.step is None else self.step.message


def _contains(data: Any, value: Any) -> bool:
    if data == value:
        return True
    if isinstance(data, MAPPINGS):
        return any(key == value or _contains(item, value) for key, item in data.items())
    if isinstance(data, list):
        return any(_contains(item, value) for item in data)
    return False


class Step(msgspec.Struct, eq=False):
    """The atomic reaction of one node to one event.

    The trace does not record wakeups. So a wakeup is read as part of the preceding step if that
    step is at the same node and the same instant, and changed no attribute.

    Attributes:
        node: The node's id.
        time: The virtual time, in seconds.
        first: The sequence number of the step's first event.
        seq: The sequence number of the step's last event.
        cause: "boot", "message", "timer", or "wakeup" (the end of a sleep or of a call's timeout).
        before: The public attributes before the step. For a boot, those at the last crash.
        after: The public attributes after the step.
        message: The message that was delivered, if any.
        timer: The name of the timer's method, if a timer fired.
        changed: The new values of the attributes that changed. A deleted one has None.
        sent: The messages that the node sent.
        written: The step's durable writes, by key. None means that the key was deleted.
        notes: The texts that the node passed to `self.note`.
        error: The data of the step's "error" event, if an exception ended it.
        interrupted: Whether the node crashed during the step. It may have sent and written, but
            `after` lacks its changes. A step that changed no attribute and is followed by a crash
            at the same instant also counts as interrupted.

    Example:
        >>> from labkit import Cluster, Node
        >>> from labkit.checkers import Past
        >>> class Ticker(Node):
        ...     def start(self):
        ...         self.ticks = 0
        ...         self.after(0.5, self.tick)
        ...     def tick(self):
        ...         self.ticks += 1
        >>> cluster = Cluster(Ticker, size=1)
        >>> _ = cluster.run(1.0)
        >>> step = Past.of(cluster.trace).steps("n1")[-1]
        >>> step.timer, step.before["ticks"], step.after["ticks"]
        ('tick', 0, 1)
    """

    node: str
    time: float
    first: int
    seq: int
    cause: str
    before: Fields
    after: Fields
    message: Envelope | None = None
    timer: str = ""
    changed: dict[str, Any] = {}
    sent: list[Envelope] = []
    written: dict[str, Any] = {}
    notes: list[str] = []
    error: dict[str, str] | None = None
    interrupted: bool = False

    def __repr__(self) -> str:
        trigger = self.message or self.timer or self.cause
        return f"<Step of {self.node} at {self.time:.3f} s: {trigger}>"


class Call(msgspec.Struct, eq=False):
    """A request of a client (see `Cluster.client`), and its outcome so far.

    Attributes:
        client: The client's id.
        node: The id of the node that it asked.
        kind: The name of the request's class.
        request: The request's fields.
        time: When the request was made, in virtual seconds.
        seq: The sequence number of that event.
        ended: When it was answered or timed out, or None while it is pending.
        end_seq: The sequence number of that event.
        reply: The reply's fields, with its class name under "$". None while the request is
            pending, and after a timeout.
        question: The envelope that carries the request, once it is sent.
        answer: The envelope that carried the reply.

    Example:
        >>> from labkit import Cluster, Message, Node, on
        >>> from labkit.checkers import Past
        >>> class Echo(Message):
        ...     text: str
        >>> class Server(Node):
        ...     @on(Echo)
        ...     def echo(self, msg, sender):
        ...         return msg
        >>> cluster = Cluster(Server, size=1)
        >>> _ = cluster.client("c1").call("n1", Echo("hello"))
        >>> (call,) = Past.of(cluster.trace).calls
        >>> call.client, call.kind, call.reply["text"]
        ('c1', 'Echo', 'hello')
    """

    client: str
    node: str
    kind: str
    request: Fields
    time: float
    seq: int
    ended: float | None = None
    end_seq: int | None = None
    reply: Fields | None = None
    question: Envelope | None = None
    answer: Envelope | None = None

    def ended_before(self, other: Call) -> bool:
        """Return whether this call was answered or timed out before another one began.

        Times cannot tell, because the next call often begins at the instant at which one ends.
        """
        return self.end_seq is not None and self.end_seq < other.seq


def kind_of(message: Any) -> str:
    """Return the judged name of a message in a trace, where it may be an object or a dict."""
    return message.get("$", "") if isinstance(message, dict) else judged_name(type(message))


def message_fields(message: Any, form: Form) -> Fields:
    """Return the fields of a message in a trace, with its class name under "$"."""
    if form == "plain":
        return MessageFields(plain(message))
    if isinstance(message, dict):
        return MessageFields(message)
    return MessageFields({"$": kind_of(message), **msgspec.structs.asdict(message)})


def read_steps(trace: Trace, form: Form | None = None) -> Iterator[Step | Event]:
    """Yield the steps of the nodes, and all other events in between, in order.

    A yielded event that concerns a message, such as "drop", has the `Envelope` as its `data`. Sends
    and deliveries are yielded only for clients, because those of nodes belong to their steps.

    Args:
        trace: The trace.
        form: The form of the values. By default it is the one for rules, `Trace.form`.
    """
    return StepReader(trace, form or trace.form).read()


# `Event._make`, but without a call of Python code, which takes twice as long.
_new_event: Callable[[tuple[Any, ...]], Event] = partial(tuple.__new__, Event)


class StepReader:
    """Reads a trace that may still grow, as `read_steps` does."""

    def __init__(self, trace: Trace, form: Form):
        self._trace = trace
        self._form = form
        self._attributes_class = Attributes if form == "plain" else ExactAttributes
        self._events_read = 0
        self._envelopes: dict[int | None, Envelope] = {}  # by message id
        self._judged_name: Callable[[type], str] = cache(judged_name)
        # Each node's attributes after its last step.
        self._attributes: dict[str, Fields] = defaultdict(self._attributes_class)

    def forget(self, envelope: Envelope) -> None:
        """Free a message that has arrived or was lost, and its links to everything before it."""
        self._envelopes.pop(envelope.id, None)
        envelope.step = None
        envelope.request = None

    def _unread_chunks(self) -> Iterator[tuple[int, list[Any]]]:
        for first_seq, values in self._trace.raw(self._events_read, exact=self._form != "plain"):
            start = self._events_read
            unread = values[(start - first_seq) * WIDTH :] if start > first_seq else values
            self._events_read += len(unread) // WIDTH
            yield start, unread

    # The loop runs for every event of every run that is checked. It stays in one function, and
    # creates `Event` objects only for what it yields, because a call for each would slow it down.
    def read(self) -> Iterator[Step | Event]:  # noqa: C901
        """Yield the steps and events since the last call."""
        nodes = frozenset(self._trace.nodes)
        envelopes = self._envelopes
        attributes = self._attributes
        causes = self._trace.causes.messages
        form = self._form
        name_of = self._judged_name

        kind: EventKind
        step: Step | None = None  # the step being read
        has_state = False  # whether its "state" event has been read; then only timers are set
        side_effects: list[Event] = []  # the network and disk events to yield after that step

        for first_seq, values in self._unread_chunks():
            # `values` is flat. This cuts it into one tuple for each event.
            records = zip(*[iter(values)] * WIDTH, strict=True)
            for seq, record in enumerate(records, first_seq):
                time, kind, node, peer, message_id, due, data = record

                # End the current step, unless this event belongs to it or occurs in its middle.
                if step is not None:
                    same_node_and_time = node == step.node and time == step.time
                    may_follow = kind == "set" if has_state else kind in EFFECT_KINDS
                    if not (same_node_and_time and may_follow):
                        if kind == "damage" and data["how"] == "rotten":
                            if same_node_and_time:
                                # Rot is recorded during a boot, but the node already sees it.
                                yield Event(seq, *record)
                                continue
                        elif kind in SIDE_EFFECT_KINDS and time == step.time and not has_state:
                            side_effects.append(self._attach_envelope(_new_event((seq, *record))))
                            continue

                        step.interrupted = same_node_and_time and kind == "crash" and not has_state
                        yield step
                        step = None
                        if side_effects:
                            yield from side_effects
                            side_effects.clear()

                # Begin a new step, unless this is a fault, or a client's or the network's event.
                if step is None:
                    if node not in nodes or not (kind in EFFECT_KINDS or kind in _CAUSES):
                        yield self._attach_envelope(_new_event((seq, *record)))
                        continue
                    cause = _CAUSES.get(kind, "wakeup")
                    attributes_before = attributes[node]
                    step = Step(
                        node,
                        time,
                        seq,
                        seq,
                        cause,
                        before=attributes_before,
                        after=attributes_before,
                    )
                    has_state = False

                # Add the event to the step.
                if kind == "set":  # A frequent event, which adds nothing.
                    continue
                if kind == "send":
                    envelope = Envelope(
                        kind_of(data) if isinstance(data, dict) else name_of(type(data)),
                        node,
                        peer,
                        time,
                        seq,
                        message=data,
                        step=step,
                        id=message_id,
                        due=due,
                        form=form,
                    )
                    if message_id in causes:
                        envelope.request = envelopes.get(causes[message_id])
                    envelopes[message_id] = envelope
                    step.sent.append(envelope)
                elif kind == "deliver":
                    step.message = envelopes.get(message_id) or _unknown_envelope(
                        Event(seq, *record)
                    )
                    step.message.delivered = time
                elif kind == "state":
                    after = updated(self._attributes_class, step.after, data, form)
                    attributes[node] = step.after = after
                    step.changed = data if form == "plain" else read(data, form)
                    has_state = True
                elif kind == "timer":
                    step.timer = data
                elif kind == "disk":
                    written = data if form == "plain" else read(data, form)
                    step.written = joined(dict, step.written, written)
                elif kind == "start":
                    step.after = self._attributes_class()
                elif kind == "note":
                    step.notes.append(data)
                else:
                    if kind == "error":
                        step.error = data
                    continue
                step.seq = seq

        if step is not None:
            yield step
            yield from side_effects

    def _attach_envelope(self, event: Event) -> Event:
        """If an event concerns a message, update its envelope and make that the event's `data`."""
        kind = event.kind
        if kind not in _MESSAGE_EVENTS:
            return event

        envelopes = self._envelopes
        if kind == "send":
            envelopes[event.id] = _new_envelope(event, self._form)
        elif kind == "duplicate":
            original_id = self._trace.causes.messages.get(event.id)
            source = envelopes.get(original_id) or _new_envelope(event, self._form)
            envelopes[event.id] = msgspec.structs.replace(
                source,
                id=event.id,
                original=source.original or source,
                delivered=None,
                dropped="",
                due=event.due,
            )
        elif event.id not in envelopes:
            envelopes[event.id] = _unknown_envelope(event)
        elif kind == "deliver":
            envelopes[event.id].delivered = event.time
        elif kind == "drop":
            envelopes[event.id].dropped = event.data
        elif kind in SENDING_KINDS:  # The network has altered the message.
            envelopes[event.id].uncorrupted = envelopes[event.id].message
            envelopes[event.id].message = event.data
        return _new_event((*event[:-1], envelopes[event.id]))


def _new_envelope(event: Event, form: Form) -> Envelope:
    """Return the envelope for a "send" or "duplicate" event."""
    return Envelope(
        kind=kind_of(event.data),
        sender=str(event.node),
        receiver=str(event.peer),
        time=event.time,
        seq=event.seq,
        message=event.data,
        id=event.id,
        due=event.due,
        form=form,
    )


def _unknown_envelope(event: Event) -> Envelope:
    """Return an empty envelope for a message sent before the trace, or by another OS process."""
    return Envelope(
        kind="",
        sender=str(event.peer),
        receiver=str(event.node),
        time=event.time,
        seq=event.seq,
        message={},
        id=event.id,
    )
