"""Writes a lab's contract as Markdown: what a program may assume, and what costs it points.

The text comes from the data that drives and judges the lab's runs, so the two cannot disagree.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from labkit.authoring import Adversary, Exercise, Part, Rule
from labkit.catalog import cells
from labkit.engine.trace.descriptions import join_names

_ALL_OR_NOTHING = (
    "A part earns nothing if one of its runs violates a rule or a limit below, raises an exception "
    "in a node, or never ends. A rule applies in every part that runs your nodes, unless it names "
    "its parts. Where a rule reads an attribute, that must not be a `@property`. A part's "
    "scenario may also wait for something that this text requires. If that does not happen in "
    "time, the report says what was expected, under the name *Progress*."
)
_ADVERSARY = (
    "The last part, *adversary*, searches the system model for a run that violates a rule. It is "
    "skipped, and earns nothing, if its classes violate safety or liveness in another part."
)
_MEASURES = (
    "These parts also score a mean over their runs. Between the two values, the points fall "
    "gradually."
)


def contract(exercise: Exercise) -> str:
    """Return a lab's system model, followed by sections with its rules and its cost targets.

    Raises:
        CellError: The lab declares no system model.
    """
    if exercise.model is None:
        raise cells.CellError(
            "the lab declares no system model, so its contract cannot be generated. Give its "
            "Exercise a model or an Adversary, or state the rules in your own words."
        )
    parts = [part for part in exercise.parts if isinstance(part, Part)]
    paragraphs = [_bullets(exercise.model.describe()), "### Rules", _ALL_OR_NOTHING]
    if isinstance(exercise.parts[-1], Adversary):
        paragraphs.append(_ADVERSARY)
    for kind in ("safety", "liveness"):
        if rules := _list_of_rules(parts, kind):
            paragraphs += [f"**{kind.capitalize()}**", rules]

    costs = [*filter(None, [_list_of_rules(parts, "cost")]), *_measures(parts)]
    if costs:
        paragraphs += ["### Cost targets", *costs]
    return "\n\n".join(paragraphs)


def how_to_check(exercise: Exercise) -> str:
    """Return the paragraphs that explain `check` and `debug`."""
    first_part = next(
        (part for part in exercise.parts if isinstance(part, Part)), exercise.parts[0]
    )
    return (
        "`check` stops at the first violation of safety or liveness, and reports it with a replay "
        "of the run. A check that passes takes longest, because it makes every run: allow a few "
        f'minutes on a slow computer. `check("{exercise.name}", part="{first_part.name}")` checks '
        "a single part, and adding `seed=13` makes a single run of it.\n\n"
        "After a failure, run `debug()` in a new cell. It opens the failing run as a live cluster, "
        "which you can rewind, inspect and continue."
    )


def _bullets(items: Iterable[str]) -> str:
    return "\n".join(f"- {item}" for item in items)


def _list_of_rules(parts: Sequence[Part], kind: str) -> str:
    """List the rules of a kind. Those with the same title share an item."""
    # For each title and each of its statements, the names of the parts that check it.
    rules: dict[str, dict[str, set[str]]] = {}
    for part in parts:
        for rule in part.rules:
            if isinstance(rule, Rule) and rule.kind == kind:
                statements = rules.setdefault(rule.title, {})
                statements.setdefault(rule.statement, set()).add(part.name)

    items = []
    for title, statements in rules.items():
        sentences = [_with_scope(text, names, parts) for text, names in statements.items()]
        separator = " " if len(sentences) == 1 else "\n  - "
        items.append(separator.join([f"**{title}.**", *sentences]))
    return _bullets(items)


def _with_scope(statement: str, names: set[str], parts: Sequence[Part]) -> str:
    """Add to a statement which parts check it, or which do not if those are fewer."""
    included = [f"*{part.name}*" for part in parts if part.name in names]
    excluded = [f"*{part.name}*" for part in parts if part.name not in names]
    if not excluded:
        return statement
    if len(excluded) < len(included):
        return f"{statement} (Not in {' or '.join(excluded)}.)"
    return f"{statement} (In {join_names(included)}.)"


def _measures(parts: Sequence[Part]) -> Iterator[str]:
    """Yield an introduction and a table of the parts' measures, if there are any."""
    rows = []
    for part in parts:
        if measure := part.measure:
            full = measure.format(measure.full)
            none = measure.format(measure.none)
            rows.append(f"| {part.name} | {measure.name} | {full} | {none} |")
    if rows:
        yield _MEASURES
        header = ["| part | measure | full marks up to | no points from |", "|---|---|---|---|"]
        yield "\n".join([*header, *rows])
