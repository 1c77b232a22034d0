"""The challenges of the unit "Mutual exclusion in shared memory".

The learner chooses the schedule.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from itertools import pairwise, permutations
from typing import Any

from labkit import Cluster
from labkit.authoring import Attempt, Challenge, Goal, Highlight, Loss, Move, Parameter, Past
from labkit.shared_memory import CRITICAL, MEMORY, TRYING
from labkit.shared_memory.picture import tag_access
from labkit.view.director import Element, Focus, Item, Label, Records

from .animations import phase_label
from .stepping import (
    COLUMNS,
    PICTOGRAMS,
    STEP_ACTIONS,
    ask_for_step,
    button_of,
    caption_step,
    describe_process,
    draw_steps,
    follow,
    has_finished,
    highlight_last_read,
    is_between_steps,
    processes,
    stepped,
)

# --- The tills

COIN = "coin"
MAX_COINS = 4  # two for each till


def shop(find: Callable[[str], Any], coins: int) -> Cluster:
    """Return two of the notebook's tills, each with this many coins to pay in."""
    return stepped(find("Till"), rounds=coins)


def _balances(cluster: Cluster) -> list[int]:
    return [event.data["x"] for event in cluster.trace.select("state", node=MEMORY)]


def coin_has_vanished(cluster: Cluster) -> str | None:
    if all(map(has_finished, processes(cluster))) and cluster.nodes[MEMORY].x == 1:
        return "Two coins were paid in, and x is 1. Both tills read 0, so both wrote 1."
    return None


def balance_has_fallen(cluster: Cluster) -> str | None:
    for before, after in pairwise(_balances(cluster)):
        if after < before:
            return f"Paying in a coin took x from {before} to {after}: a till wrote an old sum."
    return None


def _highlight_lost_coins(cluster: Cluster) -> list[Highlight]:
    """Mark the coins that x lacks, and the outdated read on which the last write rests."""
    requests = Past.of(cluster.trace).received(MEMORY)
    writes = [request for request in requests if request["args"]]
    lost_count = len(writes) - cluster.nodes[MEMORY].x
    lost_coins = [Highlight(MEMORY, COIN, is_lost=True)] * lost_count
    return [*lost_coins, highlight_last_read(cluster.nodes[writes[-1].sender])]


def _race_is_over(cluster: Cluster) -> bool:
    """Return whether one till has finished, and the other holds no value that it read before."""
    tills = processes(cluster)
    is_write_due = any(len(till.taken_steps) % 2 for till in tills)  # each read has its write
    return any(map(has_finished, tills)) and not is_write_due and is_between_steps(cluster)


def _can_fall(balance: int, tills: list[tuple[int, int]]) -> bool:
    """Search all schedules. A till is its number of steps left, and the value that it last read."""
    for (steps_left, value), other in permutations(tills):
        if steps_left % 2:  # Its next step is a write.
            if value + 1 < balance or _can_fall(value + 1, [(steps_left - 1, value), other]):
                return True
        elif steps_left and _can_fall(balance, [(steps_left - 1, balance), other]):
            return True
    return False


def _balance_is_safe(cluster: Cluster, coins: int) -> bool:
    tills = []
    for till in processes(cluster):
        values = [int(result) for _, result in till.taken_steps if result.isdigit()]
        steps_left = max(0, 2 * coins - len(till.taken_steps))
        tills.append((steps_left, values[-1] if values else 0))
    return is_between_steps(cluster) and not _can_fall(cluster.nodes[MEMORY].x, tills)


def _explain_kept_coin(cluster: Cluster, moves: Sequence[Move]) -> Loss:
    writer = next(cluster.trace.select("send")).node
    reason = f"{writer} wrote 1 before the other till had read x, so its coin is safe."
    return Loss(reason, rewind_to=moves[1].time)


def _explain_rising_balance(cluster: Cluster) -> Loss:
    balances = " → ".join(map(str, _balances(cluster)))
    reason = f"x went {balances}, and no till can now fall two coins behind it before writing."
    return Loss(reason, rewind_to=0.0)


def _read_twice_before_writing(attempt: Attempt) -> None:
    attempt.say("Let both tills read before either writes.")
    follow(attempt, [0, 1, 0, 1])


def _let_one_till_wait(attempt: Attempt) -> None:
    attempt.say("p0 reads 0, and then waits while p1 pays in both coins.")
    follow(attempt, [0, 1, 1, 1, 1, 0])


def _till_label(node: str, state: Mapping[str, Any]) -> Label:
    if node == MEMORY:
        return "", None
    return "till" if state["next"] else "done", None


def _draw_till(node: str, state: Mapping[str, Any]) -> list[Element]:
    if node != MEMORY:
        return draw_steps(node, state)
    coins = [Item(COIN, colour="tint1")] * state["x"]
    return [Records(coins, title=f"x = {state['x']}", stacked=True, capacity=MAX_COINS)]


LOSE_A_COIN = Challenge(
    name="lose a coin",
    cluster=shop,
    goals=(
        Goal(
            "Each till pays in one coin. Order their steps so that a coin disappears.",
            reached=coin_has_vanished,
            highlights=_highlight_lost_coins,
            hint="A till adds 1 to the value that it has read, however long ago that was.",
            solution=_read_twice_before_writing,
            settings={"coins": 1},
            turn=ask_for_step,
            is_lost=_race_is_over,
            why_lost=_explain_kept_coin,
        ),
        Goal(
            "Now each till pays in two coins. Make the balance go down.",
            reached=balance_has_fallen,
            highlights=_highlight_lost_coins,
            hint="How much can happen between one till's read and its write?",
            solution=_let_one_till_wait,
            settings={"coins": 2},
            turn=ask_for_step,
            is_lost=_balance_is_safe,
            why_lost=_explain_rising_balance,
        ),
    ),
    actions=STEP_ACTIONS,
    parameters=(Parameter("coins", "Coins for each till", values=(1, 2), default=1),),
    focus=Focus(
        title="Do two coins always add up to two?",
        columns=COLUMNS,
        pictograms={"p*": "store", MEMORY: "piggy-bank"},
        watch=_till_label,
        draw=_draw_till,
        messages=tag_access,
        says={"taken_steps": caption_step},
    ),
    speed=1.0,
    preview=lambda attempt: follow(attempt, [0, 0, 1, 1]),
)


# --- The sign on the door


def door(find: Callable[[str], Any]) -> Cluster:
    """Return two processes that each want the notebook's lock once."""
    return stepped(find("Sign"))


def both_are_inside(cluster: Cluster) -> str | None:
    if not all(process.phase == CRITICAL for process in processes(cluster)):
        return None
    verdict = "p0 and p1 are both in the critical section."
    # In a rematch, the learner's lock may fail for another reason.
    accesses = [request for request in Past.of(cluster.trace).received(MEMORY) if request["name"]]
    readers = {access.sender for access in accesses[:2] if access["op"] == "read"}
    if len(readers) == len(processes(cluster)):
        return f"{verdict} Each read the memory before the other had written to it."
    return verdict


def _is_spinning(process: Any) -> bool:
    """Return whether a process is about to repeat the step that it has just taken."""
    if not process.taken_steps:
        return False
    last_step, _ = process.taken_steps[-1]
    return bool(process.next == last_step)


def _obstacle(cluster: Cluster) -> str | None:
    """Say what keeps the processes from meeting in the critical section, if anything does."""
    first, second = processes(cluster)
    for process, other in ((first, second), (second, first)):
        if process.phase not in (TRYING, CRITICAL):
            return f"{process.id} has left the critical section before {other.id} got in."
        if process.phase == CRITICAL and _is_spinning(other):
            step, result = other.taken_steps[-1]
            return f"{process.id} is inside, and {other.id} waits: its {step} returned {result}."
    return None


def _explain_exclusion(cluster: Cluster, moves: Sequence[Move]) -> Loss:
    changes = cluster.trace.select("state")
    entry = next(event for event in changes if event.data.get("phase") == CRITICAL)
    button = button_of(str(entry.node))
    step_times = [move.time for move in moves if button in move.args and move.time < entry.time]
    return Loss(str(_obstacle(cluster)), rewind_to=max(step_times, default=None))


def describe_door(cluster: Cluster) -> str:
    situations = {TRYING: "is still outside", CRITICAL: "is inside"}
    if all(map(has_finished, processes(cluster))):
        return "Both processes have finished, and were never inside together."
    return " ".join(
        describe_process(process, situations.get(process.phase, "is out again"))
        for process in processes(cluster)
    )


def _look_together(attempt: Attempt) -> None:
    attempt.say("Let both read the sign before either changes it.")
    follow(attempt, [0, 1, 0, 1])


def _door_label(node: str, state: Mapping[str, Any]) -> Label:
    if state.get("phase") == CRITICAL:
        return "in the critical section", "blue"
    return phase_label(node, state)


PAST_THE_SIGN = Challenge(
    name="past the sign",
    cluster=door,
    goals=(
        Goal(
            "Get both processes into the critical section at the same time.",
            reached=both_are_inside,
            highlights=lambda cluster: map(highlight_last_read, processes(cluster)),
            hint="Looking at the sign and changing it are two steps.",
            solution=_look_together,
            turn=ask_for_step,
            is_lost=lambda cluster: _obstacle(cluster) is not None,
            why_lost=_explain_exclusion,
        ),
    ),
    actions=STEP_ACTIONS,
    focus=Focus(
        title="Does a sign on the door keep the other process out?",
        columns=COLUMNS,
        pictograms=PICTOGRAMS,
        watch=_door_label,
        draw=draw_steps,
        messages=tag_access,
        says={"taken_steps": caption_step},
    ),
    speed=1.0,
)

CHALLENGES = (LOSE_A_COIN, PAST_THE_SIGN)
