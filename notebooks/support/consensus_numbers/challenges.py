"""The challenge of the unit "Consensus in shared memory".

A schedule in which two processes disagree.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from labkit import Cluster
from labkit.authoring import Attempt, Challenge, Goal, Highlight, Loss, Move
from labkit.shared_memory.picture import tag_access
from labkit.view.director import Element, Focus, Item, Label, Records
from notebooks.support.shared_memory.stepping import (
    COLUMNS,
    PICTOGRAMS,
    PROCESSES,
    STEP_ACTIONS,
    ask_for_step,
    button_of,
    caption_step,
    describe_process,
    draw_steps,
    follow,
    has_finished,
    is_between_steps,
    processes,
    stepped,
)

TRACK_TINTS = {0: "tint1", 1: "tint2"}
RULE = "Each writes its proposal, reads the other's, and takes the smallest track that it has seen."


def railway(find: Callable[[str], Any]) -> Cluster:
    """Return two processes of the notebook's protocol. Each proposes its own number."""
    return stepped(find("Smallest"))


def _both_have_decided(cluster: Cluster) -> bool:
    return all(map(has_finished, processes(cluster)))


def tracks_differ(cluster: Cluster) -> str | None:
    first, second = processes(cluster)
    if not _both_have_decided(cluster) or first.result == second.result:
        return None
    return f"They disagree. {describe_tracks(cluster)}"


def _prompt(cluster: Cluster) -> str | None:
    question = ask_for_step(cluster)
    # In a rematch, the processes follow the learner's rule instead.
    is_smallest = cluster.nodes["p0"].propose.__qualname__ == "Smallest.propose"
    return f"{RULE} {question}" if question and is_smallest else question


def _must_agree(cluster: Cluster) -> bool:
    first, second = processes(cluster)
    has_kept_proposal = has_finished(second) and second.result == second.input
    return is_between_steps(cluster) and bool(first.taken_steps) and not has_kept_proposal


def _explain_agreement(cluster: Cluster, moves: Sequence[Move]) -> Loss:
    reason = "p0 wrote its 0 before p1 had looked. So p1 sees it, and both take the smaller track."
    if _both_have_decided(cluster):
        reason = describe_tracks(cluster)
    # Once the smaller proposal is announced, both processes choose it.
    step_times = [move.time for move in moves if button_of("p0") in move.args]
    return Loss(reason, rewind_to=min(step_times, default=None))


def describe_tracks(cluster: Cluster) -> str:
    sentences = []
    for process in processes(cluster):
        situation = (
            f"decides on track {process.result}" if has_finished(process) else "is undecided"
        )
        sentences.append(describe_process(process, situation))
    return " ".join(sentences)


def _let_p1_run_alone(attempt: Attempt) -> None:
    attempt.say("p1 runs alone, and sees no other proposal.")
    follow(attempt, [1, 1])
    attempt.say("p0 sees both, and takes the smaller one.")
    follow(attempt, [0, 0])


def _label(node: str, state: Mapping[str, Any]) -> Label:
    if node not in PROCESSES:
        return "", None
    return f"proposes track {PROCESSES.index(node)}", None


def _describe_decision(track: object) -> str:
    return f"decides on track {track}"


def _draw(node: str, state: Mapping[str, Any]) -> list[Element]:
    if node not in PROCESSES:
        return draw_steps(node, state)
    # A read shows only its register and its result, so that three cards fit side by side.
    steps = [(step.removesuffix(".read()"), result) for step, result in state["taken_steps"]]
    elements = draw_steps(node, {**state, "taken_steps": steps})
    if "result" in state:
        track = state["result"]
        decision = Item(_describe_decision(track), colour=TRACK_TINTS.get(track))
        elements.append(Records([decision], capacity=1))
    return elements


def _highlight_decisions(cluster: Cluster) -> list[Highlight]:
    return [Highlight(id, _describe_decision(cluster.nodes[id].result)) for id in PROCESSES]


CHALLENGES = (
    Challenge(
        name="two tracks",
        cluster=railway,
        goals=(
            Goal(
                "Order the steps so that the two processes decide on different tracks.",
                reached=tracks_differ,
                highlights=_highlight_decisions,
                hint="p0 always decides on track 0. What must p1 see to decide on track 1?",
                solution=_let_p1_run_alone,
                turn=_prompt,
                is_lost=_must_agree,
                why_lost=_explain_agreement,
            ),
        ),
        actions=STEP_ACTIONS,
        focus=Focus(
            title="Do they always decide on the same track?",
            columns=COLUMNS,
            pictograms={**PICTOGRAMS, "p*": "train-front"},
            watch=_label,
            draw=_draw,
            messages=tag_access,
            says={"taken_steps": caption_step},
        ),
        speed=1.0,
        preview=lambda attempt: follow(attempt, [0, 1, 0, 1]),
    ),
)
