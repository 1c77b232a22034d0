"""The tasks of the unit "Load balancing": a control for the load, and the power of two choices."""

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
GOOD = 1.6  # seconds: two choices give a mean of about 1.3, and one choice gives 5 in the long run


def _controls(widget: Any) -> Iterator[tuple[Any, str, list[Any]]]:
    """The sliders and menus in a widget: each with the attribute that a browser sets, and the
    values to try.
    """
    if hasattr(widget, "options"):
        yield widget, "index", list(range(len(widget.options)))
    elif hasattr(widget, "step") and hasattr(widget, "min"):
        yield widget, "value", [widget.min, widget.max]
    for child in getattr(widget, "children", ()):
        yield from _controls(child)


def control(find: Callable[[str], Any]) -> str:
    """Move the learner's control as a browser does, and look at what `set_load` gets."""
    loads: list[Any] = []
    widget = find("load_control")(lambda load: loads.append(load))
    controls = list(_controls(widget))
    assert controls, (
        f"load_control returned {widget!r:.60}. Return the slider, so that the next cell can "
        "display it."
    )
    slider, name, positions = controls[0]
    loads.clear()
    for position in [*positions, positions[0]]:  # it may have started at the first
        slider.set_state({name: position})
    assert loads, (
        "We moved your slider, but set_load was not called. Does the slider have an observer?"
    )
    for load in loads:
        assert isinstance(load, int | float), (
            f'set_load got {load!r:.60}, which is not a number. Observe only names="value", and pass on change["new"].'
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
    step = (high - low) * slider.step / (slider.max - slider.min) if name == "value" else 0.0
    assert step < 0.11, (
        f"Your slider moves the load in steps of {step:g}. Use steps of at most 0.1."
    )
    return f"Your control sets the load from {low:.0%} to {high:.0%}. Try it in the next cell."


def two_looks(find: Callable[[str], Any]) -> str:
    """Simulate the learner's policy, and count the servers that it asks."""
    choose = find("choose")
    looks: list[tuple[dict[int, int], int]] = []

    def counted(servers: Sequence[int], length: Callable[[int], int], random: Random) -> int:
        seen: dict[int, int] = {}
        chosen = choose(
            list(servers), lambda server: seen.setdefault(server, length(server)), random
        )
        assert isinstance(chosen, int) and 0 <= chosen < SERVERS, (
            f"choose returned {chosen!r:.60}, not a server."
        )
        assert len(seen) <= 2, (
            f"For one order, you asked {len(seen)} servers for their lengths. You may ask two."
        )
        looks.append((seen, chosen))
        return chosen

    mean, blind = (
        fmean(simulate(policy, SERVERS, LOAD, ORDERS).times) for policy in (counted, at_random)
    )
    said = (
        f"In the first two minutes, an order takes {mean:.1f} s with your policy, and {blind:.1f} "
        "s at random."
    )
    if mean > GOOD:
        used = len({chosen for _, chosen in looks})
        assert used > SERVERS / 2, f"{said} Only {used} of the {SERVERS} servers get any orders."
        for seen, chosen in looks:
            assert chosen in seen, (
                f"{said} You returned server {chosen}, without asking for its length."
            )
            least = min(seen.values())
            assert seen[chosen] == least, (
                f"{said} You chose a queue of {seen[chosen]}, and had seen one of {least}."
            )
        raise AssertionError(
            f"{said} Less than {GOOD} s is possible. Do you compare two different random servers?"
        )
    return said


STEPS = (
    StepCheck("load control", ("load_control",), control),
    StepCheck("two looks", ("choose",), two_looks),
)
