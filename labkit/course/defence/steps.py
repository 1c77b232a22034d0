"""What the nodes of a run did, each time that a message arrived or a timer fired."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from labkit.cluster import Cluster
from labkit.course.defence.visible_state import LONG, OVER, call_answered, pending_timers
from labkit.engine.descriptions import brief
from labkit.engine.trace import Event
from labkit.message import Message

WORDS = 5  # different texts of one name at most, if they are words such as a role; else they are data
BEGINS = frozenset({"start", "deliver", "timer", "crash"})  # kinds of events that begin something else


@dataclass(frozen=True)
class Did:
    """What a node did at once: the kinds of messages that it sent, and the attributes that changed."""

    sent: tuple[str, ...] = ()
    changed: tuple[str, ...] = ()
    failed: bool = False

    def __str__(self) -> str:
        if self.failed:
            return "raises an error"
        said = {"sends": ", ".join(self.sent), "changes": ", ".join(self.changed)}
        return "; ".join(f"{verb} {what}" for verb, what in said.items() if what) or "sends nothing and changes nothing"


@dataclass(frozen=True)
class Reaction:
    """A message that arrived at a node, or a timer that fired there, and what the node did."""

    run: Cluster
    seq: int
    node: str
    cause: str  # what kind of thing happened, in a few words
    happens: str  # what happened, in a sentence
    did: Did
    data: frozenset[str]  # names of attributes and fields that hold data, not words


def data_in(runs: Iterable[Cluster]) -> frozenset[str]:
    """The names of attributes and of messages' fields whose texts are data: what customers ask and are told, and
    whatever takes more values than a word such as a role."""
    texts: dict[str, set[str]] = {}
    clients: set[str] = set()
    for run in runs:
        for event in run.trace.select("invoke", "ok"):
            clients |= {name for name, value in _fields(event.data).items() if isinstance(value, str)}
        for event in run.trace.select("send", "state"):
            named = event.data if event.kind == "state" else _fields(event.data)
            for name, value in named.items():
                if isinstance(value, str):
                    texts.setdefault(name, set()).add(value)
    return frozenset(name for name, found in texts.items() if name in clients or len(found) > WORDS)


def reactions(run: Cluster, names: Collection[str], data: frozenset[str]) -> Iterator[Reaction]:
    """All reactions of the nodes whose classes have these names, in order. data: see `data_in`."""
    sent: dict[int | None, Any] = {}
    cause: Event | None = None
    effects: list[Event] = []
    for event in run.trace:
        if event.kind in ("send", "duplicate", "corrupt"):
            sent[event.id] = event.data
        if cause is not None and (event.kind in BEGINS or event.time != cause.time):
            if event.kind != "crash" or event.time != cause.time or event.data == "error":
                yield _reaction(run, cause, sent, effects, data)
            cause = None
        if event.kind in ("deliver", "timer") and _is_one_of(run, event.node, names):
            cause, effects = event, []
        elif cause is not None and event.node == cause.node:
            effects.append(event)


def _is_one_of(run: Cluster, node: str | None, names: Collection[str]) -> bool:
    return node in run.programs and run.programs[node].__name__ in names


def _reaction(
    run: Cluster, event: Event, messages: dict[int | None, Any], effects: Sequence[Event], data: frozenset[str]
) -> Reaction:
    node = str(event.node)
    if event.kind == "timer":
        cause, happens = f"the timer `{event.data}`", f"The timer `{event.data}` of {node} fires now."
    else:
        message = messages[event.id]
        cause = f"the message `{_name(message, data)}`"
        happens = f"`{brief(message, LONG)}` from {event.peer} arrives at {node} now."
    return Reaction(run, event.seq, node, cause, happens, _did(effects, data), data)


def _did(effects: Sequence[Event], data: frozenset[str]) -> Did:
    sent = {_name(event.data, data) for event in effects if event.kind == "send"}
    changed = {name for event in effects if event.kind == "state" for name in event.data}
    failed = any(event.kind == "error" for event in effects)
    return Did(failed=True) if failed else Did(tuple(sorted(sent)), tuple(sorted(changed)))


def _name(message: Any, data: frozenset[str]) -> str:
    """The kind of a message, with the fields that are words: `Vote(granted=True)`."""
    fields = {name: value for name, value in _fields(message).items() if name not in data and _is_word(value)}
    words = ", ".join(f"{name}={value!r}" for name, value in fields.items())
    return f"{type(message).__name__}({words})" if words else type(message).__name__


def _fields(message: Any) -> dict[str, Any]:
    return {name: getattr(message, name) for name in message.__struct_fields__} if isinstance(message, Message) else {}


def _is_word(value: Any) -> bool:
    """Whether a value is one of a few: yes, no, or a word such as a role. Names such as n1 are none."""
    return isinstance(value, bool) or (isinstance(value, str) and value.isalpha())


def cues(one: Reaction) -> tuple[Any, ...]:
    """What suggests an answer even to a stranger: a message with a higher number than the node's, one that names its
    receiver, or a Get inside a Request."""
    trace = one.run.trace
    if trace[one.seq].kind == "timer":
        return ()
    fields, state = _fields(trace.message(trace[one.seq])), trace.after(one.seq).state[one.node]
    own = {name.rpartition(".")[2]: value for name, value in state.items()}
    numbers = [(value, own[name]) for name, value in fields.items() if type(value) is type(own.get(name)) is int]
    named = [name for name, value in fields.items() if value == one.node]
    return *((new > old) - (new < old) for new, old in numbers), *named, *_enclosed(fields)


def _enclosed(fields: dict[str, Any]) -> Iterator[str]:
    for value in fields.values():
        if isinstance(value, Message):
            yield type(value).__name__
            yield from _enclosed(_fields(value))


def just_before(one: Reaction) -> Cluster:
    """The run once more, up to what happens to the node."""
    return one.run.fork(at=one.seq - 1)


def take_step(one: Reaction, again: Cluster) -> Did:
    """Let it happen, in a run that stands `just_before`. Returns what the node does."""
    again.advance(one.run.trace[one.seq].time, lambda: len(again.trace) > one.seq)
    return _did([effect for effect in again.trace[one.seq + 1 :] if effect.node == one.node], one.data)


def is_clear(one: Reaction, again: Cluster) -> bool:
    """Whether the learner can tell which code runs next, in a run that stands `just_before`. They can't if two timers
    have the same name; and an answer that comes too late never reaches their program."""
    if len(again.trace) != one.seq:
        return False  # it belongs to a longer step
    event = one.run.trace[one.seq]
    if event.kind == "timer":
        return [name for _, name in pending_timers(again, one.node)].count(event.data) == 1
    return call_answered(again, one.node, event.id) != OVER
