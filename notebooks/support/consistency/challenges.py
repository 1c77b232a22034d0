"""The opening of the unit "What may a reader see?": two replicas, far apart."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from labkit import Cluster
from labkit.authoring import (
    Action,
    Challenge,
    request,
)
from labkit.view.director import (
    Focus,
    NarratedStep,
)

from .animations import NotesDrawing, caption_write, no_label

DINNERS = ("sushi", "pizza", "curry", "tacos")
# The app runs in real time. The ocean leaves a person time to read before a write has crossed it.
LOCAL_LATENCY = 0.8
OCEAN_LATENCY = 6.0
WRITE = "Ann changes the dinner in Paris"
READ = "Bob reads in Tokyo"
DRAWING = NotesDrawing([("dinner", dinner) for dinner in DINNERS])


def app(find: Callable[[str], Any]) -> Cluster:
    """Return two of the notebook's replicas, once Bob has read Ann's first note."""
    cluster = Cluster(nodes=dict.fromkeys(("paris", "tokyo"), find("City")), latency=LOCAL_LATENCY)
    cluster.link("paris", "tokyo", latency=OCEAN_LATENCY)
    _write(cluster)
    cluster.run(OCEAN_LATENCY + LOCAL_LATENCY)
    _read(cluster)
    cluster.run(3 * LOCAL_LATENCY)
    return cluster


def _write(cluster: Cluster) -> None:
    ann = cluster.client("Ann")
    dinner = DINNERS[len(ann.operations) % len(DINNERS)]
    ann.invoke("paris", request(cluster, "Write", key="dinner", value=dinner), timeout=None)


def _read(cluster: Cluster) -> None:
    cluster.client("Bob").invoke("tokyo", request(cluster, "Read", key="dinner"), timeout=None)


def _is_idle(cluster: Cluster, client: str) -> bool:
    return not any(call.client == client and call.outcome == "pending" for call in cluster.history)


def _compare_last_read(cluster: Cluster) -> str:
    """Compare Bob's last read with the last write that was confirmed before it began."""
    answered = [call for call in cluster.history if call.reply]
    read = [call for call in answered if call.client == "Bob"][-1]
    writes = [call for call in answered if call.client == "Ann" and call.completed <= read.invoked]
    return f"Ann had saved {writes[-1].reply.value}, and Bob read {read.reply.value}."


def _caption_copy(step: NarratedStep) -> str:
    verb = "receives" if "notes" in step.changed else "is told"
    return f"{step.node.title()} {verb} “{step.message['value']}”."


def _change_the_dinner(attempt: Attempt) -> None:
    attempt.press(WRITE)
    attempt.run(LOCAL_LATENCY + OCEAN_LATENCY / 2)


CHALLENGES = (
    Challenge(
        name="what is for dinner",
        cluster=app,
        actions=(
            Action(WRITE, _write, enabled=lambda cluster: _is_idle(cluster, "Ann")),
            Action(READ, _read, enabled=lambda cluster: _is_idle(cluster, "Bob")),
        ),
        focus=Focus(
            title="Can Bob still read the old dinner after Ann has changed it?",
            watch=no_label,
            draw=DRAWING.draw,
            messages=DRAWING.tag,
            says={"Write": caption_write, "Note": _caption_copy},
        ),
        status=_compare_last_read,
        speed=1.0,
        preview=_change_the_dinner,
    ),
)
