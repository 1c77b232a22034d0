"""What narrators see, a step at a time, and what they say of it: beats."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, ClassVar, NamedTuple

from labkit.engine.values import plain
from labkit.view.director.templates import Words

ASIDE, DETAIL, STEP, HEADLINE = 0, 1, 2, 3  # weights; an aside has no caption, it only says what its messages say


@dataclass(slots=True)
class Caption:
    """One sentence of a story. `words` and `why` are a template and its values (see `words.say`).

    `nodes` are those that it is about, the main one first. `labels` are messages that matter, by id, with what each
    says. A beat begins when it happens, or at `since` if that is given: when the message left that brings it about.
    `chapter` says which chapter it belongs to, and begins it unless it is open; `title` is what to call that chapter
    now that its outcome is known.
    """

    words: Words
    why: Words = ()
    nodes: Sequence[str] = ()
    weight: int = STEP
    kind: str = "step"
    labels: dict[int, str] = field(default_factory=dict)
    since: float | None = None
    chapter: Words = ()
    title: Words = ()
    many: str = ""  # the template where several nodes do the same at the same instant: it takes their names as a list
    key: str = ""  # of what counts as the same when it is told again; the template, if none is given


def aside(labels: dict[int, str], since: float | None = None, summary: Words = ()) -> list[Caption]:
    """What messages say, for the beat that is on the screen meanwhile: it gets no sentence of its own. `since`: when
    the message left that has arrived now, if one ought to see it fly. `summary`: how things stand now, for the caption
    where many such steps are shown together."""
    return [Caption(summary or ("",), weight=ASIDE, labels=labels, since=since)]


class InFlight(NamedTuple):
    """A message on its way."""

    id: int
    time: float  # when it was sent
    sender: str
    receiver: str
    due: float | None  # when it will arrive, if nothing comes between
    data: Any

    @property
    def message(self) -> dict[str, Any]:
        """The message as JSON data, with its class name under "$"."""
        data = plain(self.data)
        return {"$": "message"} | data if isinstance(data, dict) else {"$": "message", "value": data}

    @property
    def name(self) -> str:
        """The class of the message."""
        return str(self.data.get("$", "message") if isinstance(self.data, dict) else type(self.data).__name__)


class Step(NamedTuple):
    """One cause, and what a node did about it at that instant."""

    time: float
    kind: str  # of the event that caused it: "deliver", "timer", "start", "crash", "invoke", ...
    node: str
    flight: InFlight | None  # the message that arrived
    data: Any  # of the event
    before: Mapping[str, Any]  # the public attributes that changed, as they were
    changed: Mapping[str, Any]  # and as they are now
    sent: Sequence[InFlight]
    notes: Sequence[str]


class RunState:
    """The cluster as it stands after the latest step, for narrators to look at."""

    def __init__(self, nodes: Iterable[str], drawn: Mapping[str, Mapping[str, Any]]):
        self.nodes = tuple(nodes)
        self.drawn = drawn  # by node, what its class says of the names of its attributes
        self.time = 0.0
        self.state: dict[str, dict[str, Any]] = {}  # of each running node, its public attributes
        self.heard: dict[tuple[str, str], float] = {}  # when a node last heard from another: heard["n1", "n2"]


class Narrator:
    """Tells what happens in one kind of protocol. Subclass it in the `captions.py` of a protocol, a unit or a lab.

    It recognises a program by its public attributes: `names` lists, for each thing that it wants to know of a node, the
    names under which programs have it, and `needs` says which of them a node must have. A program with other names says
    so: `drawn = {"term": "era"}`.
    """

    names: ClassVar[dict[str, tuple[str, ...]]] = {}
    needs: ClassVar[tuple[str, ...]] = ()
    minor: ClassVar[tuple[str, ...]] = ()  # attributes that need no words when they change

    def __init__(self, run: RunState):
        self.run = run
        self.known: set[str] = set()  # the nodes that turned out to be of this kind; the director keeps it

    @property
    def members(self) -> list[str]:
        """The nodes of this kind. Others may run beside them, such as clients."""
        return [node for node in self.run.nodes if node in self.known]

    @property
    def majority(self) -> int:
        """How many of them are one."""
        return len(self.members) // 2 + 1

    def members_for(self, node: str) -> list[str]:
        """The members that a node knows of, if it keeps a list of them, or lists with the latest last; else all nodes
        of this kind."""
        listed = self.get(node, "members")
        if not listed or not isinstance(listed, list):
            return self.members
        return listed[-1] if isinstance(listed[-1], list) else listed

    def majority_for(self, node: str) -> int:
        return len(self.members_for(node)) // 2 + 1

    def knows(self, node: str, attributes: Mapping[str, Any]) -> bool:
        """Whether a node with these public attributes is of this kind."""
        return all(self.name(node, what, attributes) is not None for what in self.needs)

    def name(self, node: str, what: str, attributes: Mapping[str, Any]) -> str | None:
        """Under which name a node has something."""
        own = self.run.drawn.get(node)
        if own and what in own:
            return str(own[what]) if own[what] in attributes else None
        for name in self.names[what]:
            if name in attributes:
                return name
        return None

    def get(self, node: str, what: str, attributes: Mapping[str, Any] | None = None) -> Any:
        """What a node has: `self.get("n1", "term")`; None if it has no such attribute, or is down."""
        if attributes is None:
            attributes = self.run.state.get(node, {})
        name = self.name(node, what, attributes)
        return None if name is None else attributes[name]

    def change(self, step: Step, what: str) -> tuple[Any, Any] | None:
        """What a step made of something that a node has, from what to what; None if it stayed the same."""
        name = self.name(step.node, what, step.changed)
        if name is None or step.before.get(name) == step.changed[name]:
            return None
        return step.before.get(name), step.changed[name]

    def tell(self, step: Step) -> Iterable[Caption] | None:
        """What to say of a step. None: it is not mine, and others may say something; no beats: it is mine, and does not
        matter."""
        return None

    def wants(self, message: Mapping[str, Any]) -> bool:
        """Whether to be told when a message of this class is sent, and when it arrives, even if no public attribute
        changes. It is asked once for each class."""
        return False

    def votes(self) -> dict[str, tuple[list[str], int]]:
        """The ballots that are open now: for each node that collects votes, whose it has, and how many it needs."""
        return {}

    def carried(self, node: str) -> dict[str, Any] | None:
        """How to draw the state of a node: `self.shows(node, "log", of="log", upto="commit")`. The kinds are "log",
        "queue", "cells", "fill" and "text"."""
        return None

    def shows(self, node: str, kind: str, **what: str) -> dict[str, Any] | None:
        """A way to draw what a node has, with the names that it has for it; None if it lacks the first."""
        state = self.run.state.get(node, {})
        names = {key: self.name(node, thing, state) for key, thing in what.items()}
        return {"kind": kind} | {key: name for key, name in names.items() if name} if names["of"] else None

    def name_of(self, message: Mapping[str, Any]) -> str | None:
        """What to call messages of this class where they only repeat themselves: "heartbeats"; "" not to name them."""
        return None
