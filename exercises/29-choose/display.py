"""What the lab's notebook shows: the briefs, the measurements of a choice, and the run behind a
measurement.
"""

from __future__ import annotations

from collections.abc import Iterable
from html import escape
from typing import Any

from labkit.units.choosing.choice import REGIONS, Choice, round_trip
from labkit.units.choosing.experiments import lagging, simulate

from labkit import LabkitError
from labkit.display import STYLE, Card
from labkit.view import Replay

from .checks import BRIEFS, SYSTEMS, chosen
from .rules import Brief, measure


def _table(rows: Iterable[Iterable[Any]]) -> str:
    cells = ("".join(f"<td>{escape(str(cell))}</td>" for cell in row) for row in rows)
    return f"<table>{''.join(f'<tr>{row}</tr>' for row in cells)}</table>"


def _card(html: str, text: str) -> Card:
    return Card(f'<div class="labkit-still"><style>{STYLE}</style>{html}</div>', text)


def show_briefs() -> Card:
    """The round-trip times, and each brief with its workload and its requirements."""
    distances = [
        ["", *REGIONS],
        *([one, *(round_trip(one, other) for other in REGIONS)] for one in REGIONS),
    ]
    html = f"<h4>Round-trip times in milliseconds</h4>{_table(distances)}"
    for brief in BRIEFS:
        lists = (
            "all writers append to the same lists"
            if brief.workload.shared
            else "each list has one writer"
        )
        rows = {"Clients": f"in {', '.join(brief.workload.clients)}; {lists}", **brief.requirements}
        html += (
            f"<h4>{escape(brief.title)}: "
            f"<code>{escape(brief.name)}</code></h4><p>{escape(brief.story)}</p>"
        )
        html += _table(rows.items())
    return _card(html, f"The briefs: {', '.join(brief.name for brief in BRIEFS)}")


def _find(choices: Any, name: str) -> tuple[Brief, Choice]:
    briefs = {brief.name: brief for brief in BRIEFS}
    if name not in briefs:
        raise LabkitError(f"there is no brief {name!r}; the briefs are {', '.join(briefs)}")
    if (choice := chosen(choices, name)) is None:
        raise LabkitError(
            f"you have not chosen a design for {name!r} yet. Add an entry to choices, and run its "
            "cell"
        )
    return briefs[name], choice


def _nothing(why: object) -> Card:
    return _card(f"<p>Nothing to run: {escape(str(why))}.</p>", str(why))


def report(choices: Any, name: str) -> Card:
    """Each requirement of the brief `name`, beside what was measured; or why the choice cannot be
    run.
    """
    try:
        brief, choice = _find(choices, name)
    except LabkitError as error:
        return _nothing(error)
    measured = {one.requirement: one for one in measure(brief, choice)}
    rows = [
        ("✓" if one.met else "✗", requirement, required, one.text + f". {one.hint}" * (not one.met))
        for requirement, required in brief.requirements.items()
        if (one := measured.get(requirement))
    ]
    table = _table([("", "", "required", "measured, in the worst case"), *rows])
    systems = f"<p>Real systems that replicate this way: {escape(SYSTEMS[choice.design])}.</p>"
    return _card(
        f"<h4>{escape(brief.title)}</h4>{table}{systems}",
        "\n".join(f"{a} {b}: {d}" for a, b, _, d in rows),
    )


def watch(choices: Any, name: str) -> Replay | Card:
    """The run in which the choice for the brief `name` first misses a requirement, or else that
    with its longest outage; or why the choice cannot be run.
    """
    try:
        brief, choice = _find(choices, name)
    except LabkitError as error:
        return _nothing(error)
    runs = [(one, one.outcome) for one in measure(brief, choice) if one.outcome]
    if not runs:
        return _nothing(
            f"this choice has {choice.servers} servers, and the budget is {brief.servers}"
        )
    one, outcome = min(
        runs, key=lambda pair: (pair[0].met, pair[0].met and pair[0].requirement != "Availability")
    )
    if outcome.fault == "lag":
        cluster, _ = lagging(choice, outcome.region, trace=True)
    else:
        cluster, _ = simulate(choice, brief.workload, outcome.fault, outcome.region, trace=True)
    title = f"What happens {outcome.situation}?"
    said = f"{one.requirement}: {one.text}."
    return Replay(cluster, title=title, start=outcome.struck - 0.01, outcome=said)
