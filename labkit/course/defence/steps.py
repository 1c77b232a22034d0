"""Splits a run into steps: a message delivery or a timer, together with its immediate effects."""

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
class Effects:
    """The effects of a step: the kinds of message sent and the attributes changed, or that it raised an error."""

    sent: tuple[str, ...] = ()
    changed: tuple[str, ...] = ()
    failed: bool = False

    def __str__(self) -> str:
        if self.failed:
            return "raises an error"
        said = {"sends": ", ".join(self.sent), "changes": ", ".join(self.changed)}
        return "; ".join(f"{verb} {what}" for verb, what in said.items() if what) or "sends nothing and changes nothing"


@dataclass(frozen=True)
class Step:
    """One step of a node: the delivery or timer event `seq` of `run`, and its effects."""

    run: Cluster
    seq: int
    node: str
    cause: str  # what kind of thing happened, in a few words
    happens: str  # what happened, in a sentence
    effects: Effects
    data: frozenset[str]  # names of attributes and fields that hold data, not words


def data_in(runs: Iterable[Cluster]) -> frozenset[str]:
    """The names of string attributes and fields that hold data, as opposed to a few symbols such as roles: those in
    clients' requests and replies, and those with more than `WORDS` values."""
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


def steps(run: Cluster, names: Collection[str], data: frozenset[str]) -> Iterator[Step]:
    """The steps of the nodes whose classes have these names, in order. data: see `data_in`."""
    sent: dict[int | None, Any] = {}
    cause: Event | None = None
    effects: list[Event] = []
    for event in run.trace:
        if event.kind in ("send", "duplicate", "corrupt"):
            sent[event.id] = event.data
        if cause is not None and (event.kind in BEGINS or event.time != cause.time):
            if event.kind != "crash" or event.time != cause.time or event.data == "error":
                yield _step(run, cause, sent, effects, data)
            cause = None
        if event.kind in ("deliver", "timer") and _is_one_of(run, event.node, names):
            cause, effects = event, []
        elif cause is not None and event.node == cause.node:
            effects.append(event)


def _is_one_of(run: Cluster, node: str | None, names: Collection[str]) -> bool:
    return node in run.programs and run.programs[node].__name__ in names


def _step(
    run: Cluster, event: Event, messages: dict[int | None, Any], effects: Sequence[Event], data: frozenset[str]
) -> Step:
    node = str(event.node)
    if event.kind == "timer":
        cause, happens = f"the timer `{event.data}`", f"The timer `{event.data}` of {node} fires now."
    else:
        message = messages[event.id]
        cause = f"the message `{_name(message, data)}`"
        happens = f"`{brief(message, LONG)}` from {event.peer} arrives at {node} now."
    return Step(run, event.seq, node, cause, happens, _effects(effects, data), data)


def _effects(effects: Sequence[Event], data: frozenset[str]) -> Effects:
    sent = {_name(event.data, data) for event in effects if event.kind == "send"}
    changed = {name for event in effects if event.kind == "state" for name in event.data}
    failed = any(event.kind == "error" for event in effects)
    return Effects(failed=True) if failed else Effects(tuple(sorted(sent)), tuple(sorted(changed)))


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


def cues(one: Step) -> tuple[Any, ...]:
    """The features of a step's message that suggest the answer without the code: how its numbers compare with the
    node's, the fields that name the receiver, and the kinds of nested message."""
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


def just_before(one: Step) -> Cluster:
    """A fork of the run that stops just before this step."""
    return one.run.fork(at=one.seq - 1)


def take_step(one: Step, again: Cluster) -> Effects:
    """Execute the step in `again`, a fork from `just_before`, and return its effects."""
    again.advance(one.run.trace[one.seq].time, lambda: len(again.trace) > one.seq)
    return _effects([effect for effect in again.trace[one.seq + 1 :] if effect.node == one.node], one.data)


def is_clear(one: Step, again: Cluster) -> bool:
    """Whether the learner can tell which code runs next in `again`, a fork from `just_before`. That is not so if two
    pending timers have the same name, or the message answers a call that is over."""
    if len(again.trace) != one.seq:
        return False  # it belongs to a longer step
    event = one.run.trace[one.seq]
    if event.kind == "timer":
        return [name for _, name in pending_timers(again, one.node)].count(event.data) == 1
    return call_answered(again, one.node, event.id) != OVER
