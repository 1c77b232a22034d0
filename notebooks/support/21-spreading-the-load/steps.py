"""Checks for the tasks of the unit "Load balancing".

The tasks: a control for the load, and the power of two choices.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from random import Random
from statistics import fmean
from typing import Any

from labkit.authoring import StepCheck

from .queueing import at_random, simulate

SERVERS = 100
LOAD = 0.9
ORDERS = 20_000
# The mean response time to beat, in seconds. Two choices give about 1.3, and one choice gives 5 in
# the long run.
TARGET_RESPONSE_SECONDS = 1.6


def _controls(widget: Any) -> Iterator[tuple[Any, str, list[Any]]]:
    """Yield each slider or menu in a widget, the attribute that moves it, and values to try."""
    if hasattr(widget, "options"):
        yield widget, "index", list(range(len(widget.options)))
    elif hasattr(widget, "step") and hasattr(widget, "min"):
        yield widget, "value", [widget.min, widget.max]
    for child in getattr(widget, "children", ()):
        yield from _controls(child)


def check_control(find: Callable[[str], Any]) -> str:
    """Move the learner's control as a browser does, and look at what `set_load` gets."""
    loads: list[Any] = []
    widget = find("load_control")(lambda load: loads.append(load))
    controls = list(_controls(widget))
    assert controls, (
        f"load_control returned {widget!r:.60}. Return the slider, so that the next cell can "
        "display it."
    )
    slider, attribute, positions = controls[0]
    loads.clear()
    # Setting the position that it already has notifies nobody, so the first one is tried again.
    for position in [*positions, positions[0]]:
        slider.set_state({attribute: position})
    assert loads, (
        "We moved your slider, but set_load was not called. Does the slider have an observer?"
    )
    for load in loads:
        assert isinstance(load, int | float), (
            f"set_load got {load!r:.60}, which is not a number. "
            'Observe only names="value", and pass on change["new"].'
        )

    low = min(loads)
    high = max(loads)
    assert low < high, (
        f"Wherever the slider is, set_load gets {low:g}. Pass it the slider's new value."
    )
    assert high <= 2, (
        f"set_load got {high:g}, which means {high:.0%}. A load of 90% is 0.9, and the most is 2."
    )
    assert low <= 0.5 and high >= 1.1, (
        f"Your control goes from {low:g} to {high:g}. It must reach 0.5 and 1.1."
    )
    step = (high - low) * slider.step / (slider.max - slider.min) if attribute == "value" else 0.0
    assert step < 0.11, (
        f"Your slider moves the load in steps of {step:g}. Use steps of at most 0.1."
    )
    return f"Your control sets the load from {low:.0%} to {high:.0%}. Try it in the next cell."


def check_two_choices(find: Callable[[str], Any]) -> str:
    """Simulate the learner's policy, and count the servers that it asks."""
    choose = find("choose")
    decisions: list[tuple[dict[int, int], int]] = []  # the lengths that it saw, and its choice

    def recording_policy(
        servers: Sequence[int], length: Callable[[int], int], random: Random
    ) -> int:
        seen_lengths: dict[int, int] = {}

        def recording_length(server: int) -> int:
            seen_lengths[server] = length(server)
            return seen_lengths[server]

        chosen_server = choose(list(servers), recording_length, random)
        assert isinstance(chosen_server, int) and 0 <= chosen_server < SERVERS, (
            f"choose returned {chosen_server!r:.60}, not a server."
        )
        assert len(seen_lengths) <= 2, (
            f"For one order, you asked {len(seen_lengths)} servers for their lengths. "
            "You may ask two."
        )
        decisions.append((seen_lengths, chosen_server))
        return chosen_server

    mean = fmean(simulate(recording_policy, SERVERS, LOAD, ORDERS).times)
    random_mean = fmean(simulate(at_random, SERVERS, LOAD, ORDERS).times)
    summary = (
        f"In the first two minutes, an order takes {mean:.1f} s with your policy, and "
        f"{random_mean:.1f} s at random."
    )
    if mean > TARGET_RESPONSE_SECONDS:
        raise AssertionError(f"{summary} {_explain_slowness(decisions)}")
    return summary


def _explain_slowness(decisions: list[tuple[dict[int, int], int]]) -> str:
    used_server_count = len({chosen_server for _, chosen_server in decisions})
    if used_server_count <= SERVERS / 2:
        return f"Only {used_server_count} of the {SERVERS} servers get any orders."
    for seen_lengths, chosen_server in decisions:
        if chosen_server not in seen_lengths:
            return f"You returned server {chosen_server}, without asking for its length."
        shortest = min(seen_lengths.values())
        if seen_lengths[chosen_server] != shortest:
            return (
                f"You chose a queue of {seen_lengths[chosen_server]}, "
                f"and had seen one of {shortest}."
            )
    return (
        f"Less than {TARGET_RESPONSE_SECONDS} s is possible. "
        "Do you compare two different random servers?"
    )


STEPS = (
    StepCheck("load control", ("load_control",), check_control),
    StepCheck("two looks", ("choose",), check_two_choices),
)
