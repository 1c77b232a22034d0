"""Plans: reading them, their hours, and choosing one as a learner or as an instructor."""

import re
import statistics
from collections import Counter
from dataclasses import replace
from pathlib import Path

import pytest

from labkit.catalog import Course, CourseError, CoursePlan, cells, read_course, use_course
from labkit.catalog.schedule import describe_workload, weeks_of
from labkit.course import overview
from labkit.course.notebook.overview import link_after
from labkit.course.notebook.plans import choose_plan, chosen_plan
from labkit.course.publish import handout
from labkit.course.publish.text import START, CourseText
from tests.harness.audit import sampled
from tests.harness.courses import labkit
from tests.harness.suites import COURSE

ENTRIES = """
units = [{name = "a", hours = 0.5}, {name = "b", needs = ["a"]}]
labs = [{name = "x", unit = "a", hours = [6, 9]}, {name = "y", builds_on = ["x"]}]
"""

every_stock_plan = pytest.mark.parametrize("plan", COURSE.plans, ids=lambda plan: plan.name)


def planned(weeks: str) -> Course:
    course = read_course(Path(), f'{ENTRIES}[[plans]]\nname = "p"\nweeks = [{weeks}]')
    return course.following(course.plan("p"))


def timetable(course: Course) -> list[tuple[str, range]]:
    return [(entry.package, entry.weeks) for entry in course.entries]


@pytest.mark.parametrize(
    ("weeks", "problem"),
    [
        ('{units = ["c"]}', "week 1 of the plan 'p' has the unit 'c', which the course does not"),
        ('{units = ["b", "a"]}', "the unit 'b', which needs the unit 'a'"),
        ('{labs = ["x"]}, {units = ["a"]}', "the lab 'x', which needs the unit 'a'"),
        ('{labs = ["y"]}', "the lab 'y', which needs the lab 'x'"),
        ('{units = ["a"], labs = ["x"]}, {}, {labs = ["x"]}', "already in week 1"),
        ('{unit = ["a"]}', "unknown key 'unit'"),
    ],
)
def test_a_plan_that_cannot_be_followed_is_refused(weeks: str, problem: str) -> None:
    with pytest.raises(CourseError, match=problem):
        planned(weeks)


def test_the_hours_of_a_long_lab_are_spread_over_its_weeks() -> None:
    course = planned('{units = ["a"], labs = ["x"]}, {labs = ["x"]}')
    assert describe_workload(course) == "2 weeks, 6.5 to 9.5 hours, 3.5 to 5 in the busiest week"


def test_no_total_is_claimed_if_an_estimate_is_missing() -> None:
    assert describe_workload(planned('{units = ["a", "b"]}')) == "1 week"


def test_the_introduction_has_six_weeks_of_at_most_eight_hours() -> None:
    plan = COURSE.plan("introduction")
    weeks = weeks_of(COURSE.following(plan))
    assert (len(plan.units), len(plan.labs), len(weeks)) == (12, 3, 6)
    assert all(week.hours.least >= 3 and week.hours.most <= 8 for week in weeks)


@pytest.mark.parametrize("name", ["survey", "build-a-store", "labs"])
def test_a_plan_for_a_term_has_thirteen_weeks_of_at_most_about_ten_hours(name: str) -> None:
    weeks = weeks_of(COURSE.following(COURSE.plan(name)))
    assert [week.number for week in weeks] == list(range(1, 14))
    assert all(5 <= statistics.mean(week.hours) <= 10 for week in weeks)


@every_stock_plan
def test_no_week_of_a_stock_plan_has_more_than_three_units(plan: CoursePlan) -> None:
    units_by_week = Counter(unit.week for unit in COURSE.following(plan).units)
    assert max(units_by_week.values()) <= 3


def test_the_plan_labs_has_only_the_units_that_its_labs_need() -> None:
    plan = COURSE.plan("labs")
    needed = {lab.unit for lab in plan.labs if lab.unit}
    for unit in reversed(COURSE.units):
        if unit.name in needed:
            needed.update(unit.needs)
    assert {unit.name for unit in plan.units} == needed
    assert (len(plan.units), len(plan.labs)) == (12, 9)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("name", ["introduction", "labs"])
def test_no_text_of_a_plan_of_twelve_units_refers_to_a_unit_that_it_leaves_out(name: str) -> None:
    course = COURSE.following(COURSE.plan(name))
    text = CourseText(course)
    for entry in course.entries:
        for markdown in cells.texts(entry.solved, "markdown"):
            assert "not part of this course" not in text.of_cell(markdown, entry), entry.name


def test_the_weeks_of_the_whole_course_are_balanced() -> None:
    assert all(4.5 <= statistics.mean(week.hours) <= 12 for week in weeks_of(COURSE))


@pytest.mark.usefixtures("slow")
def test_a_learners_plan_is_remembered_and_decides_what_follows_a_lab() -> None:
    overview("build-a-store")
    with pytest.raises(CourseError, match="Did you mean 'survey'"):
        overview("Survey")
    assert re.search(r"Unit 3: .* \(elective\)", overview().text)
    assert link_after(COURSE.lab("rpc"))[1].endswith("failure-detection.ipynb")

    assert "elective" not in overview("all").html.lower()
    assert link_after(COURSE.lab("rpc"))[1].endswith("sockets.ipynb")


@pytest.mark.usefixtures("slow")
def test_the_start_page_shows_the_introduction_and_then_the_electives() -> None:
    plan = COURSE.plan("introduction")
    # A lab has a tile of its own if it has no unit, or comes long after it.
    lab_tiles = len(["mapreduce", "file-system"])
    for page in (overview().html, (COURSE.root / START).read_text("utf-8")):
        assert f"Your plan, “{plan.title}”: {len(plan.units)} units" in page
        assert f"Electives add {len(COURSE.units) - len(plan.units)} units and" in page
        assert page.count(">Elective<") == len(COURSE.units) - len(plan.units) + lab_tiles
        assert page.count("Elective lab:") == len(COURSE.labs) - len(plan.labs) - lab_tiles
        above_electives, _ = page.split(">Electives<")
        shown_units = [unit.name for unit in COURSE.units if unit.notebook.name in above_electives]
        assert shown_units == [unit.name for unit in plan.units]


def test_a_learner_whose_plan_was_removed_follows_the_default() -> None:
    choose_plan(COURSE, "build-a-store")
    assert chosen_plan(replace(COURSE, plans=COURSE.plans[:2])) == COURSE.plan("introduction")
    assert chosen_plan(replace(COURSE, plans=())) is None


@pytest.mark.parametrize("self_study", [False, True])
def test_only_a_handout_for_self_study_offers_plans(self_study: bool, course: Course) -> None:
    with course.file.open("a") as file:
        file.write('[[plans]]\nname = "short"\nweeks = [{labs = ["first"]}]\n')
    files = handout.build(use_course(course.root), self_study=self_study)
    assert bool(read_course(Path(), files["course.toml"].decode()).plans) == self_study
    assert (b"choose another plan" in files[START]) == self_study


@pytest.mark.parametrize("options", [["--stock", "--plan", "tour"], ["--plan", "survey"]])
def test_an_unknown_plan_creates_nothing(options: list[str], tmp_path: Path) -> None:
    assert labkit("course", "new", tmp_path / "new", *options).exit_code == 2
    assert not (tmp_path / "new").exists()


@pytest.mark.usefixtures("subprocesses")
@pytest.mark.parametrize(
    "name", sampled((plan.name for plan in COURSE.plans), always=["introduction"])
)
def test_a_course_made_from_a_plan_can_be_handed_out(name: str, tmp_path: Path) -> None:
    plan = COURSE.plan(name)
    result = labkit("course", "new", tmp_path / "new", "--stock", "--plan", plan.name)
    assert result.exit_code == 0, result.output
    course = read_course(tmp_path / "new")
    assert timetable(course) == timetable(COURSE.following(plan))
    numbers = sorted(int(path.name[:2]) for path in course.root.glob("notebooks/*-*.ipynb"))
    assert numbers == list(range(len(plan.units) + 1))

    week = max(entry.week for entry in course.entries)
    out = tmp_path / "out"
    result = labkit("release", "--course", course.root, "--handout", out, "--week", week)
    assert result.exit_code == 0, result.output
