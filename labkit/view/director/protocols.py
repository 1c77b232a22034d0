"""The option `protocol`, which names the stock narrators that may speak for a run.

Names of attributes and messages cannot tell protocols apart: a ring election and the bully
algorithm both have a `leader` and an `Election`. So a class, a view, a lab or a task must say it.
"""

from collections.abc import Iterable
from typing import Any

from labkit.catalog.plugins import PROTOCOL_NAMES
from labkit.cluster.drawn import EXPECTED_VALUES, as_names, is_valid
from labkit.engine.trace.trace import Trace
from labkit.errors import LabkitError
from labkit.view.director.templates import short


def check_protocol(value: Any) -> None:
    """Raise `LabkitError` unless a value is the name of a known protocol, or a list of them."""
    if not is_valid("protocol", value):
        raise LabkitError(f"protocol={value!r}: it must be {EXPECTED_VALUES['protocol']}")
    if problem := unknown_protocol(as_names(value)):
        raise LabkitError(problem)


def protocols_of(trace: Trace) -> list[str]:
    """Return the protocols that a run's classes, or its lab or task, have named."""
    values = (drawn.get("protocol", ()) for drawn in trace.drawn.values())
    # A file may come from a later release, which allows other values.
    valid_values = (value for value in values if is_valid("protocol", value))
    return list(dict.fromkeys(name for value in valid_values for name in as_names(value)))


def unknown_protocol(names: Iterable[str]) -> str:
    """Say which of these names is the first unknown one, and list the known ones; or return ""."""
    for name in names:
        if name not in PROTOCOL_NAMES:
            return (
                f"labkit has no captions for a protocol {short(name)!r}. Leave `protocol` out for "
                f"the default captions, or choose from {', '.join(PROTOCOL_NAMES)}."
            )
    return ""
