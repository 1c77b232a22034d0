"""Challenges in which the learner is the scheduler: each button lets one process take a step."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster
from labkit.authoring import Action, Attempt, Highlight
from labkit.shared_memory import CRITICAL, MEMORY, run_together, stepped_by_hand
from labkit.shared_memory.picture import draw_memory
from labkit.view.director import Element, Item, NarratedStep, Records

PROCESSES = ("p0", "p1")
COLUMNS = ("p0", "memory", "p1")
PICTOGRAMS = {"p*": "cpu", "memory": "memory-stick"}
LATENCY = 0.4  # on screen, a step then takes less than a second
SHOWN_STEPS = 4  # of each process: as many as a till takes for two coins


def stepped(program: Any, rounds: int = 1) -> Cluster:
    """Return two processes of a program and their memory. No step is taken until it is allowed."""
    cluster = run_together(stepped_by_hand(program), len(PROCESSES), rounds=rounds, latency=LATENCY)
    cluster.run(3 * LATENCY)  # enough for a lock's processes to leave their remainder sections
    return cluster


def processes(cluster: Cluster) -> list[Any]:
    return [cluster.nodes[id] for id in PROCESSES]


def has_finished(process: Any) -> bool:
    return not process.next


def is_between_steps(cluster: Cluster) -> bool:
    return all(process.can_step() or has_finished(process) for process in processes(cluster))


def ask_for_step(cluster: Cluster) -> str | None:
    """Return the prompt, unless a step is under way or none is left."""
    if not is_between_steps(cluster) or all(map(has_finished, processes(cluster))):
        return None
    for process in processes(cluster):
        if has_finished(process):
            return f"{process.id} has finished. Only the other process can take a step."
    return "Which process takes the next step?"


def button_of(id: str) -> str:
    return f"Step {id}"


def _step_action(id: str) -> Action:
    return Action(
        button_of(id),
        do=lambda cluster: cluster.nodes[id].take_step(),
        enabled=lambda cluster: cluster.up(id) and cluster.nodes[id].can_step(),
        at=id,
        text="Step",
    )


STEP_ACTIONS = tuple(_step_action(id) for id in PROCESSES)


def follow(attempt: Attempt, schedule: list[int]) -> None:
    """Take the steps of a schedule, one after the other."""
    for number in schedule:
        attempt.press(button_of(PROCESSES[number]))
        attempt.run(until=is_between_steps)


def _describe_step(step: str, result: str) -> str:
    return f"{step} → {result}" if result else step


def describe_process(process: Any, situation: str) -> str:
    """Return a sentence about a process's situation and its last step, if it has taken one."""
    if not process.taken_steps:
        return f"{process.id} {situation}."
    return f"{process.id} {situation} after {_describe_step(*process.taken_steps[-1])}."


def highlight_last_read(process: Any) -> Highlight:
    """Mark a process, and the last of its steps that has returned a value."""
    reads = [_describe_step(step, result) for step, result in process.taken_steps if result]
    return Highlight(process.id, reads[-1] if reads else None)


def draw_steps(node: str, state: Mapping[str, Any]) -> list[Element]:
    """Draw the shared objects at the memory, and a process's steps up to its next one."""
    if node == MEMORY:
        return draw_memory(node, state)
    steps = [Item(_describe_step(*step)) for step in state["taken_steps"]]
    if state["next"]:
        next_step = "leave" if state["next"] == CRITICAL else state["next"]
        steps.append(Item(next_step, colour="amber", tentative=True))
    return [Records(steps[-SHOWN_STEPS:], title="steps", stacked=True, capacity=SHOWN_STEPS)]


def caption_step(step: NarratedStep) -> str:
    return f"{step.node}: {_describe_step(*step.changed['taken_steps'][-1])}"
