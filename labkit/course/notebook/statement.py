"""`system_model`: prints a lab's assumptions and rules, from the data that drives its runs."""

from __future__ import annotations

import sys

from labkit.authoring import Exercise, Part, Rule
from labkit.authoring.labs import load
from labkit.catalog import CourseError
from labkit.course.program.unrun_edits import record_run_times
from labkit.display import STYLE, Card, markup

_SYSTEM_MODEL_HTML = """
<div class="labkit-result">
  <style>{{ style|safe }}</style>
  <h4>System model</h4>
  <ul>{% for assumption in assumptions %}<li>{{ assumption }}</li>{% endfor %}</ul>
  <details>
    <summary>The {{ rules|length }} rules that are checked</summary>
    <ul>
      {% for title, statement in rules %}
        <li><strong>{{ title }}.</strong> {{ statement }}</li>
      {% endfor %}
    </ul>
  </details>
</div>
"""


def system_model(name: str) -> Card:
    """Show a lab's system model, and the rules that a program must keep in it.

    Args:
        name: The lab's name.

    Raises:
        CourseError: There is no such lab, or it declares no model.
    """
    # This is a lab's first cell, so `check` will know when each cell of the answer ran.
    record_run_times(sys._getframe(1).f_globals)
    exercise = load(name)
    if exercise.model is None:
        raise CourseError(f"{name} declares no system model. Its notebook states the assumptions.")
    assumptions = exercise.model.describe()
    rules = _distinct_rules(exercise)

    html = markup(_SYSTEM_MODEL_HTML, style=STYLE, assumptions=assumptions, rules=rules)
    lines = [
        "System model",
        *(f"- {assumption}" for assumption in assumptions),
        "Rules",
        *(f"- {title}. {statement}" for title, statement in rules),
    ]
    return Card(str(html), "\n".join(lines))


def _distinct_rules(exercise: Exercise) -> list[tuple[str, str]]:
    """Return the title and the statement of each rule that any part checks."""
    parts = [part for part in exercise.parts if isinstance(part, Part)]
    rules = [check for part in parts for check in part.rules if isinstance(check, Rule)]
    return list(dict.fromkeys((rule.title, rule.statement) for rule in rules))
