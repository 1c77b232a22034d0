"""A learner's choice among the plans of a course, and the buttons with which they make it."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from labkit.catalog import Course, CoursePlan
from labkit.catalog.course import WHOLE_COURSE, WHOLE_COURSE_TITLE
from labkit.catalog.schedule import describe_workload
from labkit.course.notebook import progress
from labkit.display import Card, markup
from labkit.view.question import Question, QuestionPanel

_PLANS_HTML = """
<p><strong>{{ heading }}</strong></p>
<ul>
  {% for plan in plans %}
    <li><strong>{{ plan.title }}</strong> ({{ workload(plan) }}). {{ plan.summary }}</li>
  {% endfor %}
</ul>
"""


def choose_plan(course: Course, name: str) -> str:
    """Remember the learner's plan.

    Returns:
        A warning if the choice cannot be stored, and otherwise "".

    Raises:
        CourseError: There is no such plan.
    """
    if name != WHOLE_COURSE:
        course.plan(name)
    return progress.save(progress.ChosenPlan(name, name=progress.PLAN_RECORD))


def chosen_plan(course: Course) -> CoursePlan | None:
    """Return the plan that the learner chose, or else began with. None is the whole course."""
    name = progress.plan_name(course)
    if name == WHOLE_COURSE:
        return None
    return next((plan for plan in course.plans if plan.name == name), course.default_plan)


def describe_plans(course: Course, heading: str) -> str:
    """Return HTML that lists the choices, with their hours."""
    html = markup(
        _PLANS_HTML,
        heading=heading,
        plans=_choices(course),
        workload=lambda plan: describe_workload(course.following(plan)),
    )
    return str(html)


def _choices(course: Course) -> list[CoursePlan]:
    everything = CoursePlan(
        name=WHOLE_COURSE,
        title=WHOLE_COURSE_TITLE,
        summary="",
        units=course.units,
        labs=course.labs,
    )
    return [*course.plans, everything]


class PlanChooser:
    """Shows the chosen plan's map in the current cell, and below it a button for each plan.

    Args:
        course: The course.
        draw_map: Draws the map of the plan that is chosen at that moment.
        loop: The kernel's main loop.
    """

    def __init__(
        self, course: Course, draw_map: Callable[[], Card], loop: asyncio.AbstractEventLoop
    ):
        self._course = course
        self._draw_map = draw_map
        self._names_by_title = {plan.title: plan.name for plan in _choices(course)}
        self._panel = QuestionPanel(loop, self._on_click, self._show, full_screen=False)
        self._show()

    def _on_click(self, title: str) -> None:
        self._show(warning=choose_plan(self._course, self._names_by_title[title]))

    def _show(self, warning: str = "") -> None:
        plan = chosen_plan(self._course)
        title = plan.title if plan else WHOLE_COURSE_TITLE
        heading = f"Your plan is “{title}”. You can change it, and keep your progress."
        calls = " or ".join(f'overview("{name}")' for name in self._names_by_title.values())
        advice = f"To choose a plan without the buttons, run {calls}."
        question = Question(
            html=describe_plans(self._course, warning or heading),
            options=list(self._names_by_title),
            static=Card(str(markup("<p>{{ advice }}</p>", advice=advice)), advice),
        )
        self._panel.show([self._draw_map()], question)
