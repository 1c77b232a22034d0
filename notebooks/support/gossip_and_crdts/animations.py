"""The runs and the animations of the unit "Gossip and CRDTs"."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster, Message, Node, on
from labkit.protocols.crdt import Add, Remove, SetReplica, Value
from labkit.view import Replay
from labkit.view.director import (
    Element,
    Gauge,
    Item,
    Label,
    NarratedStep,
    Records,
    SendRecord,
    Tag,
    join_names,
    short,
)

VISITORS = {"north": 4, "east": 3, "south": 2}
MAX_TAG_LENGTH = 30  # the state of the model answer fits, and a learner's may be much longer
DOOR_PICTOGRAMS = {"*": "door-open"}


def morning(door: type[Node], visitor: Message) -> Cluster:
    """Visitors enter while the doors are cut off from each other.

    Then the network heals, until the doors agree.
    """
    # The latency varies, so that the merges of a round happen one after the other.
    museum = Cluster(nodes=dict.fromkeys(VISITORS, door), seed=3, latency=(0.02, 0.05))
    museum.partition(*({name} for name in VISITORS))
    museum.run(0.05)
    for name, number in VISITORS.items():
        for _ in range(number):
            museum.send(name, name, visitor)
            museum.run(0.06)
    museum.heal()
    museum.run(until=lambda museum: counts(museum) != "they disagree", limit=10.0)
    return museum


def counts(museum: Cluster) -> str:
    """Return what the doors say, as an option of the prediction."""
    totals = {door.visitors for door in museum.nodes.values()}
    return f"all say {totals.pop()}" if len(totals) == 1 else "they disagree"


def doors(museum: Cluster) -> Replay:
    """Three counts are merged after a partition."""
    visitor_total = sum(VISITORS.values())

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        return "", "green" if state["visitors"] == visitor_total else "red"

    def draw(node: str, state: Mapping[str, Any]) -> list[Element]:
        unit = f"of {visitor_total} who came"
        return [
            Gauge(state["visitors"], maximum=visitor_total, title="counts", unit=unit),
            Records(_entries(state["state"])),
        ]

    def tag(flight: SendRecord) -> Tag | None:
        if "state" not in flight.message:
            return None
        return Tag(short(", ".join(_entries(flight.message["state"])), MAX_TAG_LENGTH))

    def caption_merge(step: NarratedStep) -> str:
        before = step.before["visitors"]
        after = step.changed["visitors"]
        return f"{step.node.title()} hears from {step.sender}, and goes from {before} to {after}."

    outcome = (
        f"{visitor_total} visitors have entered. After the doors have gossiped, {counts(museum)}."
    )
    title = "Does every visitor count?"
    return Replay(
        museum,
        title=title,
        ring=True,
        pictograms=DOOR_PICTOGRAMS,
        watch=watch,
        draw=draw,
        messages=tag,
        says={"visitors": caption_merge},
        start=0.99,
        outcome=outcome,
    )


def _entries(door_state: Mapping[str, float]) -> list[str]:
    return [f"{key} {round(value, 2)}" for key, value in sorted(door_state.items())]


class Items(Message):
    items: list[int | str]


class UnionPhone(Node):
    """A replica of a plain set, which merges by union."""

    ROUND = 0.1

    def start(self) -> None:
        self.value: list[Any] = []
        self.removed: list[Any] = []  # only for the picture: the merge does not use it
        self.every(self.ROUND, lambda: self.broadcast(Items(self.value)))

    @on(Add)
    def add(self, msg: Add, sender: str) -> None:
        self.value = sorted({*self.value, msg.element})

    @on(Remove)
    def remove(self, msg: Remove, sender: str) -> None:
        self.value = [item for item in self.value if item != msg.element]
        self.removed.append(msg.element)

    @on(Items)
    def merge(self, msg: Items, sender: str) -> None:
        self.value = sorted({*self.value, *msg.items})


class TaggingPhone(SetReplica):
    """A replica of an observed-remove set.

    Its owner's requests are messages to itself, and so are the replies.
    """

    @on(Value)
    def ignore(self, msg: Value, sender: str) -> None:
        pass


def shopping(phone: type[Node], *updates: tuple[str, str, str]) -> Cluster:
    """Both phones list milk and eggs.

    The updates (phone, "add" or "remove", item) happen during a partition.
    """
    phones = Cluster(nodes={"ann": phone, "bob": phone}, seed=1, latency=(0.005, 0.01))

    def update(name: str, verb: str, item: str) -> None:
        request = Add(item) if verb == "add" else Remove(item)
        phones.send(name, name, request)
        phones.run(0.015)

    phones.run(0.01)
    update("ann", "add", "milk")
    update("ann", "add", "eggs")
    phones.run(0.09)
    phones.partition({"ann"}, {"bob"})
    for name, verb, item in updates:
        update(name, verb, item)
    phones.heal()
    phones.run(0.11)
    return phones


def lists(phones: Cluster, title: str) -> Replay:
    """Two lists change during a partition, and are merged.

    An observed-remove set is shown with its live tags and its tombstones.
    """

    def changed(step: NarratedStep) -> str:
        name = step.node.title()
        item = step.message.get("element")
        if item is None:
            return f"{name}'s phone merges {step.sender.title()}'s list."
        is_add = step.message["$"] == "Add"
        if "payload" not in step.changed:  # a plain set has no tags
            return f"{name} adds {item}." if is_add else f"{name} removes {item}."

        field = "added" if is_add else "removed"
        old_tags = step.before["payload"][field]
        tags = join_names([tag for tag in step.changed["payload"][field] if tag not in old_tags])
        if is_add:
            return f"{name} adds {item}, with the new tag {tags}."
        return f"{name} removes {item}: a tombstone for {tags}."

    anns_list, bobs_list = [
        f"{name.title()}'s list: {', '.join(phone.value) or 'nothing'}."
        for name, phone in phones.nodes.items()
    ]
    says = {"payload": changed, "value": changed}
    start = next(phones.trace.select("partition")).time + 0.001
    return Replay(
        phones,
        title=title,
        pictograms={"*": "smartphone"},
        watch=lambda node, state: ("", None),
        draw=_draw_list,
        messages=_tag_list,
        says=says,
        start=start,
        outcome=(bobs_list, anns_list),
    )


def _draw_list(node: str, state: Mapping[str, Any]) -> list[Element]:
    if "payload" not in state:
        items = [
            Item(f"{item} (was removed)", colour="red") if item in state["removed"] else Item(item)
            for item in state["value"]
        ]
        return [Records(items, title="list", stacked=True)]

    live_items = []
    tombstones = []
    for tag, item in sorted(state["payload"]["added"].items()):
        if tag in state["payload"]["removed"]:
            tombstones.append(f"✕ {item}, tag {tag}")
        else:
            live_items.append(f"{item}, tag {tag}")
    return [
        Records(live_items, title="list", stacked=True),
        Records(tombstones, title="tombstones", stacked=True),
    ]


def _tag_list(flight: SendRecord) -> Tag | None:
    if flight.name == "Items":
        return Tag(", ".join(flight.message["items"]))
    if flight.name == "State":
        return Tag("tags and tombstones")
    return None


def spread(guide: type[Node], rumour: Message, size: int) -> Replay:
    """A rumour spreads from one guide to all, round by round."""
    guides = Cluster(guide, size=size, seed=2, latency=0.6)
    guides.run(0.01)
    guides.send("n1", "n1", rumour)
    guides.run(until=lambda guides: all(guide.news for guide in guides.nodes.values()), limit=30.0)

    def count_informed(time: float) -> int:
        return sum(bool(state["news"]) for state in guides.trace.at(time).state.values())

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        return ("knows", "green") if state.get("news") else ("", None)

    # A round's messages arrive at one instant. Its caption belongs to the last guide that learns.
    last_to_learn = {
        event.time: event.node for event in guides.trace.select("state") if event.data.get("news")
    }

    def caption_round(step: NarratedStep) -> str | None:
        if step.node != last_to_learn[step.time]:
            return None
        return f"Round {int(step.time)}: {count_informed(step.time)} of {size} guides know."

    sent_count = sum(event.time >= 1 for event in guides.trace.select("send"))
    outcome = (
        f"{count_informed(guides.now)} of {size} know after {int(guides.now)} rounds.",
        f"That took {sent_count} messages.",
    )
    title = "How many rounds until every guide knows?"
    return Replay(
        guides,
        title=title,
        ring=True,
        pictograms={"*": "user"},
        watch=watch,
        messages=lambda flight: Tag(colour="green") if flight.name == "Rumour" else None,
        says={"news": caption_round},
        start=0.95,
        outcome=outcome,
    )
