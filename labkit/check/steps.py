"""Reads a trace as a sequence of steps, client calls and faults, and links each step to the event
that caused it.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import msgspec

from labkit.engine.state import Event
from labkit.engine.trace import WIDTH, Trace
from labkit.engine.values import plain

_encode = msgspec.msgpack.Encoder().encode
_EFFECTS = frozenset({"send", "set", "cancel", "disk", "state", "note", "error"})
_CAUSES = {"start": "boot", "deliver": "message", "timer": "timer"}


def encoded_size(value: Any) -> int:
    """The size in bytes of `value`, which is plain data or a message, when encoded as MessagePack."""
    return len(_encode(plain(value)))


class Fields(dict[str, Any]):
    """A node's public attributes or a message's fields, as plain (JSON) data.

    A missing name reads as None.
    """

    def __missing__(self, name: str) -> Any:
        return None


class Envelope(msgspec.Struct, eq=False):
    """A message in the network.

    `envelope["term"]` is a field as plain data, or None if there is no such field.

    kind: the name of its class. time, seq: when it was sent. step: the step that sent it; None for
    a client's request. original: the envelope that the network copied, if this is a duplicate.
    delivered: when it arrived, if it has so far. dropped: why it was lost ("loss", "partition",
    "cut", "down", ...), if it has been so far.
    """

    kind: str
    sender: str
    receiver: str
    time: float
    seq: int
    message: Any
    step: Step | None = None
    original: Envelope | None = None
    delivered: float | None = None
    dropped: str = ""

    def __getitem__(self, name: str) -> Any:
        message = self.message
        return plain(message.get(name) if type(message) is dict else getattr(message, name, None))

    def __repr__(self) -> str:
        return f"<{self.sender} -> {self.receiver} at {self.time:.3f} s: {self.message!r}>"

    @property
    def fields(self) -> Fields:
        """All fields, with the class name under "$"."""
        return Fields(plain(self.message))

    @property
    def size(self) -> int:
        """Its size in bytes."""
        return encoded_size(self.message)

    @property
    def cause(self) -> Envelope | None:
        """The message that its sender was handling when it sent this one, if any."""
        return None if self.step is None else self.step.message


class Step(msgspec.Struct, eq=False):
    """The atomic reaction of one node to one event, at the virtual `time`, in the events from
    `first` to `seq`.

    cause: "boot", "message", "timer", or "wakeup" (the end of a sleep or of a call's timeout). The
    trace does not record wakeups, so one that directly follows a step that changed no attribute, at
    the same node and the same instant, is read as part of that step. message, timer: the delivered
    message, or the name of the timer's method. before, after: the public attributes. For a boot,
    `before` holds those at the last crash. changed: the new values. sent, written, notes: its
    messages, its durable writes (None: deleted), and the texts of `self.note`. interrupted: the
    node crashed during the step. It may have sent and written, but `after` lacks its changes. A
    step that changed no attribute and is followed by a crash at the same instant also counts as
    interrupted.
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
    interrupted: bool = False

    def __repr__(self) -> str:
        return (
            f"<Step of {self.node} at {self.time:.3f} s: "
            f"{self.message or self.timer or self.cause}>"
        )


class Call(msgspec.Struct, eq=False):
    """A request of a client (`cluster.client`) to `node`, and its outcome so far.

    kind: the request's class name. time, seq: when it was made. ended, end_seq: when it was
    answered or timed out. reply: the answer, with its class name under "$"; None while it is
    pending and after a timeout. answer: the envelope that carried the reply.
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
    answer: Envelope | None = None


def kind_of(message: Any) -> str:
    """The class name of a message in a trace."""
    return message.get("$", "") if type(message) is dict else type(message).__name__


def read_steps(trace: Trace) -> Iterator[Step | Event]:
    """Yield the steps of the nodes, and all other events in between, in order.

    A "send", "duplicate", "deliver", "drop" or "retime" event that is yielded holds its `Envelope`
    as `data`. Sends and deliveries are yielded only for clients; those of nodes belong to their
    steps.
    """
    nodes = frozenset(trace.nodes)
    envelopes: dict[int, Envelope] = {}
    shown = dict.fromkeys(nodes, Fields())
    step: Step | None = None
    # whether the step has shown its state; what network and disk did in it
    closed = False
    later: list[Event] = []
    for first, values in trace.raw():
        for seq, (time, kind, node, peer, id, due, data) in enumerate(
            zip(*[iter(values)] * WIDTH, strict=True), first
        ):
            if step is not None:
                same = node == step.node and time == step.time
                if not (same and kind in _EFFECTS and (not closed or kind == "set")):
                    mishap = kind in ("drop", "duplicate", "corrupt") or (
                        kind == "damage" and data["how"] != "rotten"
                    )
                    if mishap and time == step.time and not closed:
                        later.append(
                            _of_network(
                                Event(seq, time, kind, node, peer, id, due, data), envelopes
                            )
                        )
                        continue
                    # it precedes the boot that has begun
                    if kind == "damage" and same and data["how"] == "rotten":
                        yield Event(seq, time, kind, node, peer, id, due, data)
                        continue
                    step.interrupted = same and kind == "crash" and not closed
                    yield step
                    step = None
                    if later:
                        yield from later
                        later.clear()
            if step is None:
                if node not in nodes or not (kind in _EFFECTS or kind in _CAUSES):
                    yield _of_network(Event(seq, time, kind, node, peer, id, due, data), envelopes)
                    continue
                step = Step(
                    node, time, seq, seq, _CAUSES.get(kind, "wakeup"), shown[node], shown[node]
                )
                closed = False
            if kind == "send":
                envelopes[id] = envelope = Envelope(
                    kind_of(data), node, peer, time, seq, data, step
                )
                step.sent.append(envelope)
            elif kind == "deliver":
                step.message = envelope = envelopes.get(id) or Envelope(
                    "", peer, node, time, seq, {}
                )
                envelope.delivered = time
            elif kind == "state":
                shown[node] = step.after = Fields(step.after)
                step.after.update(data)
                step.changed = data
                closed = True
            elif kind == "timer":
                step.timer = data
            elif kind == "disk":
                step.written.update(data)
            elif kind == "start":
                step.after = Fields()
            elif kind == "note":
                step.notes.append(data)
            else:
                continue
            step.seq = seq
    if step is not None:
        yield step
        yield from later


def _of_network(event: Event, envelopes: dict[Any, Envelope]) -> Event:
    """Record what an event outside the nodes does to a message, and put the message's envelope into
    the event.
    """
    seq, time, kind, node, peer, id, _, data = event
    if kind == "send":
        envelopes[id] = Envelope(kind_of(data), str(node), str(peer), time, seq, data)
    elif kind == "duplicate":
        link = (
            one
            for one in reversed(envelopes.values())
            if one.sender == node and one.receiver == peer
        )
        in_flight = (one for one in link if one.delivered is None and not one.dropped)
        same = (
            one for one in in_flight if one.message == data or plain(one.message) == plain(data)
        )
        copied = next(same, None) or Envelope(kind_of(data), str(node), str(peer), time, seq, data)
        envelopes[id] = msgspec.structs.replace(
            copied, original=copied.original or copied, delivered=None, dropped=""
        )
    elif kind not in ("deliver", "drop", "corrupt", "retime"):
        return event
    elif id not in envelopes:  # it was sent before the trace began, or by another process
        envelopes[id] = Envelope("", str(peer), str(node), time, seq, {})
    elif kind == "deliver":
        envelopes[id].delivered = time
    elif kind == "drop":
        envelopes[id].dropped = data
    elif kind == "corrupt":
        envelopes[id].message = data
    return event._replace(data=envelopes[id])
