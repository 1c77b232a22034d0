"""The animations of the unit "Mutual exclusion in shared memory".

Each is named after the cell that shows it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster, Message, Node, on
from labkit.shared_memory import CRITICAL, REMAINDER, Execution
from labkit.view import Replay
from labkit.view.director import Label, NarratedStep, SendRecord, Tag

from .stepping import COLUMNS, PICTOGRAMS

LATENCY = 0.01
STEP_INTERVAL = 3 * LATENCY  # longer than a round trip, so that no two steps overlap


class TestAndSet(Message):
    pass


class Reset(Message):
    pass


class Value(Message):
    value: bool


class Bit(Node):
    """The memory of the spin lock."""

    def start(self) -> None:
        self.busy = False

    @on(TestAndSet)
    def test_and_set(self, msg: TestAndSet, sender: str) -> None:
        self.send(sender, Value(self.busy))
        self.busy = True

    @on(Reset)
    def reset(self, msg: Reset, sender: str) -> None:
        self.busy = False


def _spin_lock_cluster(run: Execution) -> Cluster:
    """Repeat a schedule of the spin lock, with each access taking effect when it arrives.

    In `run.cluster()` a request waits at the memory for its turn, so test-and-set would not look
    atomic.
    """

    class Spinner(Node):
        def start(self) -> None:
            self.phase = REMAINDER
            for position, process in enumerate(run.schedule, start=1):
                if self.id == f"p{process}":
                    self.after(position * STEP_INTERVAL, self.step)

        def step(self) -> None:
            if self.phase == REMAINDER:
                self.phase = "trying"
            elif self.phase == "trying":
                self.send("memory", TestAndSet())
            elif self.phase == CRITICAL:
                self.phase = "exiting"
            else:
                self.send("memory", Reset())
                self.phase = REMAINDER

        @on(Value)
        def enter_if_free(self, msg: Value, sender: str) -> None:
            if not msg.value:
                self.phase = CRITICAL

    cluster = Cluster(nodes={"p0": Spinner, "memory": Bit, "p1": Spinner}, latency=LATENCY)
    cluster.run((len(run.schedule) + 1) * STEP_INTERVAL)
    return cluster


def fair(run: Execution) -> Replay:
    """A schedule in which one process starves, up to the end of its first cycle."""
    cluster = _spin_lock_cluster(run)
    replies = list(cluster.trace.select("send", node="memory"))
    starving_process = next(event.peer for event in replies if event.data.value)

    def caption_attempt(step: NarratedStep) -> str:
        attempt = sum(event.peer == step.node and event.time <= step.time for event in replies)
        result = "finds the lock taken" if step.message["value"] else "takes the lock"
        return f"{step.node} {result} (attempt {attempt})."

    def caption_release(step: NarratedStep) -> str | None:
        if step.changed["phase"] != REMAINDER:
            return None
        return f"{step.node} releases the lock."

    return Replay(
        cluster,
        title="Does every process get a turn?",
        columns=COLUMNS,
        pictograms=PICTOGRAMS,
        watch=_label,
        draw=lambda node, state: [],  # the labels say everything
        messages=_tag,
        says={"Value": caption_attempt, "phase": caption_release},
        outcome=(f"{starving_process} is still waiting.", "This schedule can repeat forever."),
        protocol="shared_objects",
    )


def _label(node: str, state: Mapping[str, Any]) -> Label:
    if node != "memory":
        return phase_label(node, state)
    return ("busy", "blue") if state["busy"] else ("free", None)


def _tag(flight: SendRecord) -> Tag:
    if flight.name == "Value":
        return Tag(str(flight.message["value"]))
    return Tag("reset" if flight.name == "Reset" else "test_and_set")


def phase_label(node: str, state: Mapping[str, Any]) -> Label:
    labels: dict[str, Label] = {
        CRITICAL: ("inside", "blue"),
        "trying": ("trying", "amber"),
        "exiting": ("leaving", None),
        REMAINDER: ("idle", None),
    }
    return labels.get(state.get("phase", ""), ("", None))
