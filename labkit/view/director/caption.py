"""The narrator interface: the steps that a narrator reads, and the captions that it returns."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, ClassVar, NamedTuple

from labkit.engine.values import plain
from labkit.view.director.templates import Phrase

# weights of captions, in order of importance
LABELS_ONLY = 0
DETAIL = 1
STEP = 2
HEADLINE = 3


@dataclass(slots=True)
class Caption:
    """One sentence of the animation (`words`), with an optional reason (`why`).

    Each is a `Phrase`; see `say`.

    nodes: the nodes that it is about, the main one first. labels: text for important messages, by
    message id. since: when it begins, if before its step, such as when the causing message was
    sent. chapter: the chapter that it belongs to, which it begins unless that is already open.
    title: a new name for that chapter, now that the outcome is known. weight: its importance, such
    as `HEADLINE`. kind: its category, such as "step". many: the template for several nodes that do
    the same at once, which takes a list of ids. key: captions with the same key are repetitions.
    """

    words: Phrase
    why: Phrase = ()
    nodes: Sequence[str] = ()
    weight: int = STEP
    kind: str = "step"
    labels: dict[int, str] = field(default_factory=dict)
    since: float | None = None
    chapter: Phrase = ()
    title: Phrase = ()
    # the template for several nodes that do the same at the same instant; it takes a list of ids
    many: str = ""
    key: str = ""  # captions with the same key count as repetitions; by default the template


def labels_only(
    labels: dict[int, str], since: float | None = None, summary: Phrase = ()
) -> list[Caption]:
    """Put `labels` on messages, by id, without a sentence.

    since: when the message that just arrived was sent, if its flight should be visible. summary:
    the current situation, shown when many such steps are summarized.
    """
    return [Caption(summary or ("",), weight=LABELS_ONLY, labels=labels, since=since)]


class SendRecord(NamedTuple):
    """What the trace records about the sending of a message."""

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
        return (
            {"$": "message"} | data if isinstance(data, dict) else {"$": "message", "value": data}
        )

    @property
    def name(self) -> str:
        """The class of the message."""
        return str(
            self.data.get("$", "message")
            if isinstance(self.data, dict)
            else type(self.data).__name__
        )


class Step(NamedTuple):
    """One event at a node, and everything that the node did in response at that instant."""

    time: float
    kind: str  # of the event that caused it: "deliver", "timer", "start", "crash", "invoke", ...
    node: str
    flight: SendRecord | None  # the message that arrived
    data: Any  # of the event
    before: Mapping[str, Any]  # the public attributes that changed, as they were
    changed: Mapping[str, Any]  # and as they are now
    sent: Sequence[SendRecord]
    notes: Sequence[str]

    @property
    def message(self) -> dict[str, Any]:
        """The message that arrived, as JSON data; empty if none did."""
        return self.flight.message if self.flight else {}

    @property
    def sender(self) -> str:
        """The sender of the message that arrived; empty if none did."""
        return self.flight.sender if self.flight else ""


class RunState:
    """The state of a cluster's `nodes` after the latest step.

    drawn: the `drawn` attribute of each node's class.
    """

    def __init__(self, nodes: Iterable[str], drawn: Mapping[str, Mapping[str, Any]]):
        self.nodes = tuple(nodes)
        self.drawn = drawn  # by node, what its class says of the names of its attributes
        self.time = 0.0
        self.state: dict[str, dict[str, Any]] = {}  # of each running node, its public attributes
        # when a node last heard from another: heard["n1", "n2"]
        self.heard: dict[tuple[str, str], float] = {}


class Narrator:
    """Writes the captions for one kind of protocol.

    Subclass it in the `captions.py` of a protocol, a unit or a lab.

    It reads the state of the cluster from `run`, and recognizes a node by its public attributes.
    `names` maps each item that it reads to the attribute names that programs use for it, and
    `needs` lists the items that a node must have. A program can supply its own name with `drawn =
    {"term": "era"}`. `types` and `fields` rule out programs that use the same names for something
    else.
    """

    names: ClassVar[dict[str, tuple[str, ...]]] = {}
    needs: ClassVar[tuple[str, ...]] = ()
    # by item, such as `list[str] | None`; a node with another value is ignored
    types: ClassVar[dict[str, Any]] = {}
    # by message class; a run in which it lacks one is ignored
    fields: ClassVar[dict[str, tuple[str, ...]]] = {}
    minor: ClassVar[tuple[str, ...]] = ()  # attributes whose changes get no default caption

    def __init__(self, run: RunState):
        self.run = run
        self.known: set[str] = set()  # the nodes that it recognizes; the director updates this
        self.ignored: set[str] = set()  # the nodes that `types` has ruled out; likewise

    @property
    def members(self) -> list[str]:
        """The nodes of this kind. Others may run beside them, such as clients."""
        return [node for node in self.run.nodes if node in self.known]

    @property
    def majority(self) -> int:
        """The size of a majority of the members."""
        return len(self.members) // 2 + 1

    def members_for(self, node: str) -> list[str]:
        """The members according to a node: its own list (the last, if it has several), or else
        `members`.
        """
        listed = self.get(node, "members")
        if not listed or not isinstance(listed, list):
            return self.members
        return listed[-1] if isinstance(listed[-1], list) else listed

    def majority_for(self, node: str) -> int:
        """The size of a majority of `members_for(node)`."""
        return len(self.members_for(node)) // 2 + 1

    def knows(self, node: str, attributes: Mapping[str, Any]) -> bool:
        """Whether a node with these public attributes is of this kind."""
        return all(self.name(node, what, attributes) is not None for what in self.needs)

    def name(self, node: str, what: str, attributes: Mapping[str, Any]) -> str | None:
        """The name under which `node` keeps the item `what` among its `attributes`, or None if
        there is none.
        """
        own = self.run.drawn.get(node)
        if own and what in own:
            return str(own[what]) if own[what] in attributes else None
        for name in self.names[what]:
            if name in attributes:
                return name
        return None

    def get(self, node: str, what: str, attributes: Mapping[str, Any] | None = None) -> Any:
        """The item `what` of `node` or in these `attributes`, as in `self.get("n1", "term")`; None
        if unavailable.
        """
        if node in self.ignored:
            return None
        if attributes is None:
            attributes = self.run.state.get(node, {})
        name = self.name(node, what, attributes)
        return None if name is None else attributes[name]

    def change(self, step: Step, what: str) -> tuple[Any, Any] | None:
        """The values of the item `what` before and after `step`, or None if the step did not change
        it.
        """
        name = self.name(step.node, what, step.changed)
        if name is None or step.node in self.ignored or step.before.get(name) == step.changed[name]:
            return None
        if name != self.name(step.node, what, self.run.state.get(step.node, step.changed)):
            # another attribute holds this item, and this one only has one of its usual names
            return None
        return step.before.get(name), step.changed[name]

    def tell(self, step: Step) -> Iterable[Caption] | None:
        """The captions for a step.

        None leaves the step to other narrators; an empty list suppresses the default.
        """
        return None

    def wants(self, message: Mapping[str, Any]) -> bool:
        """Whether `tell` should also see steps that only send or receive this class of message.

        Asked once a class.
        """
        return False

    def votes(self) -> dict[str, tuple[list[str], int]]:
        """The open votes: for each node that collects votes, the voters so far and the number that
        it needs.
        """
        return {}

    def carried(self, node: str) -> dict[str, Any] | None:
        """How to draw the state of a node: `self.shows(node, "log", of="log", upto="commit")`.

        The kinds are "log", "queue", "cells", "fill" and "text".
        """
        return None

    def shows(self, node: str, kind: str, **what: str) -> dict[str, Any] | None:
        """A result for `carried`: a `kind` of drawing of the items `what`.

        None if `node` lacks the item `of`.
        """
        state = self.run.state.get(node, {})
        names = {key: self.name(node, thing, state) for key, thing in what.items()}
        return (
            {"kind": kind} | {key: name for key, name in names.items() if name}
            if names["of"]
            else None
        )

    def name_of(self, message: Mapping[str, Any]) -> str | None:
        """The name for this class of message in summaries, such as "heartbeats"; "" to omit it,
        None if unknown.
        """
        return None
