"""`system_model`: prints a lab's assumptions and rules, from the data that drives its runs."""

from __future__ import annotations

from html import escape

from labkit.authoring import Part, Rule
from labkit.authoring.labs import load
from labkit.catalog import CourseError
from labkit.display import STYLE, Card


def system_model(name: str) -> Card:
    """Show the system model of the lab `name`, and the rules that a program must keep in it.

    Raises `CourseError` if there is no such lab, or it declares no model.
    """
    exercise = load(name)
    if exercise.model is None:
        raise CourseError(f"{name} declares no system model. Its notebook states the assumptions.")
    checks = [
        check for part in exercise.parts if isinstance(part, Part) for check in part.properties
    ]
    rules = list(
        dict.fromkeys((rule.title, rule.statement) for rule in checks if isinstance(rule, Rule))
    )
    model = exercise.model.describe()
    assumed = "".join(f"<li>{escape(line)}</li>" for line in model)
    required = "".join(
        f"<li><strong>{escape(title)}.</strong> {escape(statement)}</li>"
        for title, statement in rules
    )
    html = (
        f'<div class="labkit-result"><style>{STYLE}</style><h4>System model</h4><ul>{assumed}</ul>'
        f"<details><summary>The {len(rules)} rules that are checked</summary><ul>{required}</ul></details></div>"
    )
    lines = [
        "System model",
        *(f"- {line}" for line in model),
        "Rules",
        *(f"- {a}. {b}" for a, b in rules),
    ]
    return Card(html, "\n".join(lines))
