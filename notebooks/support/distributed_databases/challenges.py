"""The challenges of the unit "Distributed databases": clocks that reverse two writes."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from labkit import Cluster, Node
from labkit.authoring import Attempt, Challenge, Goal, Highlight, Parameter
from labkit.view.director import Focus, Label, NarratedStep

from .animations import SWAP_PICTOGRAMS, SWAP_STEPS, caption_version, draw_versions, tag_versions
from .clocks import EPSILONS, SWAP_TIME, Ann
from .evenings import LATENCY

# The clocks' errors, in milliseconds. In each table, one clock alone cannot reverse the order.
ERRORS_WITHIN_BOUNDS = {"a": (-30, 0, 30), "b": (-20, 0, 20)}
LARGE_ERRORS = dict.fromkeys(EPSILONS, (-100, -50, 0, 50, 100))
SWAP_SECONDS = 0.6  # enough for two round trips and two of the longest waits
TICK_SECONDS = 0.01  # the last digit of a timestamp
# Enough for a swap with both waits. The ticks end, because a rematch waits for an idle cluster.
TICK_COUNT = 38
SPEED = 0.03  # a swap takes three seconds on screen, and about ten if the groups wait

Errors = Mapping[str, tuple[int, ...]]


def _showing_its_clock(program: Any) -> type[Node]:
    """Return a variant of a node class that publishes its clock's reading during the swap."""

    class Ticking(program):
        def start(self) -> Any:
            self.after(SWAP_TIME - LATENCY, self.show_clock, TICK_COUNT)
            return super().start()

        def show_clock(self, ticks_left: int) -> None:
            self.clock_reading = round(self.now, 2)
            if ticks_left:
                self.after(TICK_SECONDS, self.show_clock, ticks_left - 1)

    Ticking.__name__ = program.__name__
    return Ticking


def _two_clocks(shard: type[Node], error_a: int, error_b: int) -> Cluster:
    """Return two groups just before Ann changes seats."""
    group = _showing_its_clock(shard)
    nodes = {"a": group, "b": group, "Ann": _showing_its_clock(Ann)}
    cluster = Cluster(nodes=nodes, latency=LATENCY)
    cluster.clock("a", offset=error_a / 1000)
    cluster.clock("b", offset=error_b / 1000)
    cluster.run(SWAP_TIME - LATENCY / 2)
    return cluster


def _clock_settings(errors: Errors) -> tuple[Parameter, ...]:
    return tuple(
        Parameter(f"error_{group}", f"{group} is ahead by (ms)", values, default=0, at=group)
        for group, values in errors.items()
    )


def _has_swapped(cluster: Cluster) -> bool:
    return len(cluster.nodes["Ann"].timestamps) == 2


def _describe_timestamps(cluster: Cluster) -> str:
    first, second = cluster.nodes["Ann"].timestamps
    return (
        f"The return of seat A has the timestamp {first:.2f}, and the purchase of B {second:.2f}."
    )


def order_reversed(cluster: Cluster, error_a: int, error_b: int) -> str | None:
    """Describe how Ann's second transaction has got the smaller timestamp, if it has."""
    timestamps = cluster.nodes["Ann"].timestamps
    if timestamps == sorted(timestamps):
        return None
    if abs(error_b) / 1000 > EPSILONS["b"]:
        return (
            f"{_describe_timestamps(cluster)} Clock b was wrong by {abs(error_b)} ms, outside its "
            f"bound of {1000 * EPSILONS['b']:.0f} ms, and nobody noticed."
        )
    verdict = f"{_describe_timestamps(cluster)} The records have them in the wrong order."
    if error_a > error_b:
        return f"{verdict} Clock a is {error_a - error_b} ms ahead of clock b."
    return verdict


def _highlight_timestamps(cluster: Cluster) -> list[Highlight]:
    steps = zip(SWAP_STEPS, cluster.nodes["Ann"].timestamps, strict=True)
    return [Highlight("Ann", f"{step}: {timestamp:.2f}") for step, timestamp in steps]


def _why_in_order(cluster: Cluster, error_a: int, error_b: int) -> str:
    if not _has_swapped(cluster):
        return (
            "Ann gets no confirmation from a group that runs this notebook's timestamp method. "
            "Get that to work, and then run this cell again."
        )
    lead = error_a - error_b
    if lead > 0:
        cause = f"Clock a is {lead} ms ahead of clock b, which is not enough."
    elif lead < 0:
        cause = f"Clock b is {-lead} ms ahead of clock a, so the purchase looks even later."
    else:
        cause = "The two clocks agree."
    return f"{_describe_timestamps(cluster)} {cause}"


def describe_swap(cluster: Cluster) -> str:
    if not _has_swapped(cluster):
        return "Ann is still waiting for a confirmation, so there is no order to reverse yet."
    request = next(cluster.trace.select("deliver", node="a"))
    reply = next(cluster.trace.select("send", node="a"))
    wait_ms = 1000 * (reply.time - request.time)
    return f"Group a took {wait_ms:.0f} ms to confirm. {_describe_timestamps(cluster)}"


def _prompt(cluster: Cluster) -> str | None:
    if cluster.now >= SWAP_TIME:
        return None
    return "Ann is about to return seat A, and then to buy seat B. Set the two clocks."


def _pull_the_clocks_apart(errors: Errors) -> Callable[[Attempt], None]:
    def solve(attempt: Attempt) -> None:
        error_a = max(errors["a"])
        error_b = min(errors["b"])
        attempt.set("error_a", error_a)
        attempt.set("error_b", error_b)
        attempt.say(f"Put a's clock {error_a} ms ahead, and b's clock {-error_b} ms behind.")
        attempt.finish()

    return solve


def _reversal(text: str, hint: str, errors: Errors) -> Goal:
    return Goal(
        text,
        reached=order_reversed,
        highlights=_highlight_timestamps,
        hint=hint,
        solution=_pull_the_clocks_apart(errors),
        turn=_prompt,
        is_lost=_has_swapped,
        why_lost=_why_in_order,
    )


def _watch(node: str, state: Mapping[str, Any]) -> Label:
    if "clock_reading" not in state:
        return "", None
    reading = f"{state['clock_reading']:.2f} s"
    if node == "Ann":
        return f"true time: {reading}", None
    if state.get("locked_since"):
        return f"clock: {reading}, locked", "amber"
    return f"clock: {reading}", None


def _caption_wait(step: NarratedStep) -> str | None:
    if not step.changed["locked_since"]:
        return None
    return f"At {step.time:.2f} s, group {step.node} locks its seat, and begins to wait."


_FOCUS = Focus(
    title="Do the records show what happened first?",
    columns=("a", "Ann", "b"),
    pictograms=SWAP_PICTOGRAMS,
    watch=_watch,
    draw=draw_versions,
    messages=tag_versions,
    says={"versions": caption_version, "locked_since": _caption_wait},
)

CHALLENGES = (
    Challenge(
        name="rewrite history",
        cluster=lambda error_a, error_b, find: _two_clocks(find("Shard"), error_a, error_b),
        goals=(
            _reversal(
                "Make the timestamps say that Ann bought seat B before she returned seat A.",
                "How much true time passes between the two? The clocks must differ by more.",
                ERRORS_WITHIN_BOUNDS,
            ),
        ),
        parameters=_clock_settings(ERRORS_WITHIN_BOUNDS),
        focus=_FOCUS,
        speed=SPEED,
        horizon=SWAP_SECONDS,
        preview=lambda attempt: attempt.run(until=_has_swapped),
    ),
    Challenge(
        name="fool TrueTime",
        cluster=lambda error_a, error_b, find: _two_clocks(find("OrderedShard"), error_a, error_b),
        goals=(
            _reversal(
                "Reverse the timestamps of Ann's two transactions, although the groups wait.",
                "Group a allows for an error of 100 ms, and group b for only 20 ms.",
                LARGE_ERRORS,
            ),
        ),
        parameters=_clock_settings(LARGE_ERRORS),
        focus=_FOCUS,
        speed=SPEED,
        horizon=SWAP_SECONDS,
    ),
)
