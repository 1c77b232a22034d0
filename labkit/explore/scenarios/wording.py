"""The words in which a system model describes itself."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

# A class whose name ends in one of these words reads well as a noun: "two chunk servers". Any other
# name may not, so it is left as it is: "two Paxos nodes".
ROLE_NOUNS = frozenset(
    {"balancer", "broker", "cache", "clerk", "client", "controller", "coordinator", "database"}
    | {"master", "participant", "replica", "server", "service", "store", "validator", "worker"}
)
_NUMBER_WORDS = ("no", "one", "two", "three", "four", "five", "six", "seven", "eight", "nine")


@dataclass(frozen=True, kw_only=True)
class Assumptions:
    """What a system model's text says beyond its clusters and faults, paragraph by paragraph.

    Format these sentences from the constants that the scenarios use. A lab's rules have statements
    of their own, so do not repeat them here.

    Attributes:
        cluster: Follows the sentence on the cluster's size.
        nodes: Follows the faults of nodes and disks.
        network: Follows the faults of links.
        clocks: Follows the faults of clocks.
        durations: How long a fault may last. By default, a lab whose model leaves that open says
            that a fault may outlast any timeout. Pass "" if another sentence sets a bound.
        workload: What the clients may do.
        requirements: When the guarantees must hold, and what the scenarios wait for.
        adversary: The parameters of the search, which a program should not rely on. A lab's text
            folds them away.

    Example:
        >>> from labkit.explore import Assumptions, SystemModel
        >>> model = SystemModel(assumptions=Assumptions(workload="Values are unique."))
        >>> model.paragraphs()["Workload"]
        'Values are unique.'
    """

    cluster: str = ""
    nodes: str = ""
    network: str = ""
    clocks: str = ""
    durations: str | None = None
    workload: str = ""
    requirements: str = ""
    adversary: tuple[str, ...] = ()


def number_word(number: int) -> str:
    """Spell out a small number."""
    return _NUMBER_WORDS[number] if number < len(_NUMBER_WORDS) else str(number)


def join_words(words: Sequence[str], conjunction: str) -> str:
    """Join words as in "a, b or c"."""
    if len(words) == 1:
        return words[0]
    return f"{', '.join(words[:-1])} {conjunction} {words[-1]}"


def noun_for(class_name: str) -> str:
    """Return what to call a node of a class, which may be "". Its plural ends in "s"."""
    words = re.sub(r"(?<=[a-z])(?=[A-Z])", " ", class_name).lower().split()
    if words and words[-1] in ROLE_NOUNS:
        return " ".join(words)
    return f"{class_name} node".strip()


def describe_latency(latency: Any) -> str:
    """Return a number, a pair of bounds or a distribution of virtual seconds in words."""
    if isinstance(latency, int | float):
        return f"{latency * 1000:g} ms"
    if not isinstance(latency, tuple):
        return f"a time drawn from {latency!r}"
    low, high = latency
    return describe_latency(low) if low == high else f"{low * 1000:g} to {high * 1000:g} ms"


def describe_layouts(clusters: Sequence[int | Mapping[str, str]]) -> str:
    """Say how many nodes of each class there are, as in "one server and two or three clients"."""
    layout_counts = [_count_by_class(layout) for layout in clusters]
    class_names = dict.fromkeys(name for count_by_class in layout_counts for name in count_by_class)

    phrases = []
    for name in class_names:
        node_counts = sorted({count_by_class[name] for count_by_class in layout_counts})
        plural = "" if node_counts[-1] == 1 else "s"
        phrases.append(f"{_describe_counts(node_counts)} {noun_for(name)}{plural}")
    return join_words(phrases, "and")


def _describe_counts(counts: list[int]) -> str:
    """Return ascending numbers as in "three to five" or "three or five"."""
    is_small = counts[-1] < len(_NUMBER_WORDS)
    words = [number_word(count) if is_small else str(count) for count in counts]
    has_gaps = counts[-1] - counts[0] >= len(counts)
    if counts[0] == 0 and not has_gaps:
        return f"up to {words[-1]}"
    if len(counts) > 2 and not has_gaps:
        return f"{words[0]} to {words[-1]}"
    return join_words(words, "or")


def _count_by_class(layout: int | Mapping[str, str]) -> Counter[str]:
    """Count a layout's nodes by class name. The name is "" if the layout is only a number."""
    if isinstance(layout, int):
        return Counter({"": layout})
    return Counter(layout.values())
