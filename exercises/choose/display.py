"""What the lab's notebook shows: the briefs, a choice's measurements, and their runs."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from labkit import LabkitError
from labkit.authoring import count_of
from labkit.display import STYLE, Card, markup
from labkit.view import Replay
from notebooks.support.choosing.choice import REGIONS, Choice, round_trip
from notebooks.support.choosing.experiments import lagging, simulate

from .checks import BRIEFS, SYSTEMS, chosen
from .rules import Brief, measure

CARD = '<div class="labkit-still"><style>{{ style|safe }}</style>{{ body }}</div>'
TABLE = """
    <table>
    {% for row in rows %}
        <tr>{% for cell in row %}<td>{{ cell }}</td>{% endfor %}</tr>
    {% endfor %}
    </table>
"""
BRIEF_LIST = """
    <h4>Round-trip times in milliseconds</h4>
    {{ distances }}
    {% for brief, table in briefs %}
        <h4>{{ brief.title }}: <code>{{ brief.name }}</code></h4>
        <p>{{ brief.story }}</p>
        {{ table }}
    {% endfor %}
"""
REPORT = """
    <h4>{{ title }}</h4>
    {{ table }}
    <p>Real systems that replicate this way: {{ systems }}.</p>
"""


def _table(rows: Iterable[Iterable[Any]]) -> str:
    return markup(TABLE, rows=rows)


def _card(body: str, text: str) -> Card:
    return Card(str(markup(CARD, style=STYLE, body=body)), text)


def _requirements_table(brief: Brief) -> str:
    if brief.workload.shared:
        sharing_text = "all writers append to the same lists"
    else:
        sharing_text = "each list has one writer"
    clients = f"in {', '.join(brief.workload.clients)}; {sharing_text}"
    return _table([("Clients", clients), *brief.requirements.items()])


def show_briefs() -> Card:
    """Show the round-trip times, and each brief with its workload and its requirements."""
    distances: list[list[Any]] = [["", *REGIONS]]
    for region in REGIONS:
        distances.append([region, *(round_trip(region, other) for other in REGIONS)])
    briefs = [(brief, _requirements_table(brief)) for brief in BRIEFS]
    body = markup(BRIEF_LIST, distances=_table(distances), briefs=briefs)
    return _card(body, f"The briefs: {', '.join(brief.name for brief in BRIEFS)}")


def _brief_and_choice(choices: Any, name: str) -> tuple[Brief, Choice]:
    briefs = {brief.name: brief for brief in BRIEFS}
    if name not in briefs:
        raise LabkitError(f"there is no brief {name!r}; the briefs are {', '.join(briefs)}")
    choice = chosen(choices, name)
    if choice is None:
        raise LabkitError(
            f"you have not chosen a design for {name!r} yet. Add an entry to choices, and run its "
            "cell"
        )
    return briefs[name], choice


def _nothing_to_run(reason: str) -> Card:
    return _card(markup("<p>Nothing to run: {{ reason }}.</p>", reason=reason), reason)


def report(choices: Any, name: str) -> Card:
    """Show each requirement of the brief `name` beside what was measured.

    If the choice cannot be run, show why.
    """
    try:
        brief, choice = _brief_and_choice(choices, name)
    except LabkitError as error:
        return _nothing_to_run(str(error))

    measurements = {measurement.requirement: measurement for measurement in measure(brief, choice)}
    rows = [("", "", "required", "measured, in the worst case")]
    lines = []
    for requirement, statement in brief.requirements.items():
        if measurement := measurements.get(requirement):
            mark = "✓" if measurement.met else "✗"
            result = measurement.text
            if not measurement.met:
                result += f". {measurement.hint}"
            rows.append((mark, requirement, statement, result))
            lines.append(f"{mark} {requirement}: {result}")
    body = markup(REPORT, title=brief.title, table=_table(rows), systems=SYSTEMS[choice.design])
    return _card(body, "\n".join(lines))


def watch(choices: Any, name: str) -> Replay | Card:
    """Replay the run in which the choice for the brief `name` first misses a requirement.

    If it misses none, replay the run with its longest outage. If it cannot be run, show why.
    """
    try:
        brief, choice = _brief_and_choice(choices, name)
    except LabkitError as error:
        return _nothing_to_run(str(error))

    simulated_measurements = [
        measurement for measurement in measure(brief, choice) if measurement.outcome
    ]
    if not simulated_measurements:
        reason = (
            f"this choice has {count_of(choice.servers, 'server')}, and the budget is "
            f"{brief.servers}"
        )
        return _nothing_to_run(reason)
    misses = [measurement for measurement in simulated_measurements if not measurement.met]
    outages = [
        measurement
        for measurement in simulated_measurements
        if measurement.requirement == "Availability"
    ]
    shown_measurement = (misses or outages)[0]

    outcome = shown_measurement.outcome
    assert outcome is not None
    if outcome.fault == "lag":
        cluster, _ = lagging(choice, outcome.region, trace=True)
    else:
        cluster, _ = simulate(choice, brief.workload, outcome.fault, outcome.region, trace=True)
    return Replay(
        cluster,
        title=f"What happens {outcome.situation}?",
        start=outcome.struck - 0.01,
        outcome=f"{shown_measurement.requirement}: {shown_measurement.text}.",
    )
