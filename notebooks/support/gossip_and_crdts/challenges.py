"""The opening of the unit "Gossip and CRDTs": three doors that count visitors on their own."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from labkit import Cluster
from labkit.authoring import Action, Attempt, Challenge, Goal, Highlight, Loss, Move
from labkit.view.director import Element, Focus, Item, Label, Records, SendRecord, Tag

from .animations import DOOR_PICTOGRAMS, VISITORS

LATENCY = (0.6, 0.9)  # most of a round, so that there is nearly always a message to watch
SPEED = 0.4  # a message is on the screen for about two seconds


def museum(find: Callable[[str], Any]) -> Cluster:
    """Return three of the notebook's doors, before the first visitor."""
    visitor = find("Visitor")()

    class Watched(find("Door")):  # type: ignore[misc]
        """Also shows how many visitors have really entered here."""

        def start(self) -> None:
            super().start()
            self.entered = 0

        def admit(self) -> None:
            self.entered += 1
            self.enter(visitor, self.id)

    cluster = Cluster(nodes=dict.fromkeys(VISITORS, Watched), seed=3, latency=LATENCY)
    cluster.run(0.5)  # A visitor at time 0 would tie with the initial state.
    return cluster


def _entering(name: str) -> Action:
    def admit(cluster: Cluster) -> None:
        door = cluster.nodes[name]
        door.after(0, door.admit)

    return Action(f"Enter by the {name} door", admit, at=name, text="Enter")


def _count_inside(cluster: Cluster) -> int:
    return sum(door.entered for door in cluster.nodes.values())


def wrong_total_is_agreed(cluster: Cluster) -> str | None:
    inside = _count_inside(cluster)
    total = cluster.nodes["north"].visitors
    if not _doors_agree(cluster) or total == inside:
        return None
    return (
        f"{inside} visitors are inside, and all three doors say {total}. One door counted before "
        "it had heard from another, and a door keeps only one of two totals."
    )


def _are_newest_totals_tied(cluster: Cluster) -> bool:
    """Return whether different totals have the newest time, so that none gives way."""
    doors = cluster.nodes.values()
    newest_time = max(door.state["time"] for door in doors)
    return len({door.visitors for door in doors if door.state["time"] == newest_time}) > 1


def _is_gossip_over(cluster: Cluster, moves: Sequence[Move]) -> bool:
    if not moves or moves[-1].time == cluster.now:
        return False
    return _doors_agree(cluster) or _are_newest_totals_tied(cluster)


def _why_no_wrong_total(cluster: Cluster) -> Loss | str:
    inside = _count_inside(cluster)
    if not inside:
        return "Nobody has entered, so the doors are right to say 0."
    if _are_newest_totals_tied(cluster):
        return (
            "Two doors counted different totals at the same moment. Neither is newer, so they "
            "will never agree."
        )
    if not _doors_agree(cluster):
        return Loss("By chance, the newest total has not reached every door yet.", is_bad_luck=True)
    if inside == 1:
        return "Only one visitor has entered, and every door has heard of that one."
    return (
        f"Each door knew of all earlier visitors when it counted a new one, so {inside} is right."
    )


def _prompt(cluster: Cluster, moves: Sequence[Move]) -> str | None:
    if not moves:
        return "The museum is empty."
    if moves[-1].time < cluster.now:
        return None
    return f"Visitor {len(moves)} has entered. Let another one in, or let the doors gossip."


def _tint(count: int) -> str | None:
    return f"tint{count % 4 + 1}" if count else None


def _total_text(count: int) -> str:
    return f"total: {count}"


def _highlight_totals(cluster: Cluster) -> list[Highlight]:
    return [Highlight(id, _total_text(door.visitors)) for id, door in cluster.nodes.items()]


def _watch(node: str, state: Mapping[str, Any]) -> Label:
    return f"{state['entered']} entered here", None


def _draw(node: str, state: Mapping[str, Any]) -> list[Element]:
    total = Item(_total_text(state["visitors"]), colour=_tint(state["visitors"]))
    return [Records([total], capacity=1)]


def _tag(flight: SendRecord) -> Tag:
    count = flight.message["state"]["count"]
    return Tag(str(count), colour=_tint(count))


def _doors_agree(cluster: Cluster) -> bool:
    return len({door.visitors for door in cluster.nodes.values()}) == 1


def _admit_two_far_apart(attempt: Attempt) -> None:
    for name in ("north", "east"):
        attempt.press(f"Enter by the {name} door")
        attempt.run(until=_doors_agree)


def _admit_two_close_together(attempt: Attempt) -> None:
    attempt.say("A second visitor enters by the east door before it has heard of the first.")
    for name in ("north", "east"):
        attempt.press(f"Enter by the {name} door")
        attempt.run(0.2)
    attempt.finish()


CHALLENGES = (
    Challenge(
        name="three doors",
        cluster=museum,
        goals=(
            Goal(
                "Make the doors agree on a wrong total.",
                reached=wrong_total_is_agreed,
                hint="Let a visitor in by a door that has not yet heard of the previous one.",
                solution=_admit_two_close_together,
                highlights=_highlight_totals,
                turn=_prompt,
                is_lost=_is_gossip_over,
                why_lost=_why_no_wrong_total,
            ),
        ),
        actions=tuple(map(_entering, VISITORS)),
        focus=Focus(
            title="Can you make the doors agree on a wrong total?",
            ring=True,
            pictograms=DOOR_PICTOGRAMS,
            watch=_watch,
            draw=_draw,
            messages=_tag,
            says={
                "entered": "A visitor enters by the {node} door, which now counts {visitors}.",
                "visitors": "The {node} door hears from {sender}, and now counts {visitors}.",
            },
        ),
        status=lambda cluster: f"Visitors inside: {_count_inside(cluster)}",
        speed=SPEED,
        horizon=10.0,  # rounds enough for three doors to agree
        preview=_admit_two_far_apart,
    ),
)
