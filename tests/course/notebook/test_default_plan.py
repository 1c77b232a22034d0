"""A new learner gets the first plan, and one who began under the former default keeps that."""

import os
from itertools import pairwise
from pathlib import Path

import pytest

from labkit.catalog import Course, CourseError, read_course, use_course
from labkit.course import reset_progress
from labkit.course.notebook import notices, progress
from labkit.course.notebook.plans import choose_plan, chosen_plan
from labkit.course.publish.text import CourseText
from tests.harness.courses import notebook
from tests.harness.suites import COURSE, REPOSITORY

SAMPLES = REPOSITORY / "tests" / "stored" / "samples" / "progress"
# One record of every kind of work, as earlier releases have stored it.
WORK = [
    file
    for file in sorted(SAMPLES.iterdir())
    if not file.name.startswith(("ChosenPlan", "Notices"))
]
PLANS = """
[[plans]]
name = "{}"
weeks = [{{labs = ["first"]}}]
[[plans]]
name = "{}"
weeks = [{{labs = ["first"]}}]
"""


def followed_plan(course: Course = COURSE) -> str:
    return chosen_plan(course).name


def store_earlier(file: Path) -> None:
    folder = Path(os.environ[progress.FOLDER_VARIABLE])
    folder.mkdir(parents=True, exist_ok=True)
    (folder / file.name).write_bytes(file.read_bytes())


def with_plans(course: Course, plans: str) -> Course:
    without_plans, *_ = course.file.read_text().split("[[plans]]")
    course.file.write_text(without_plans + plans)
    return use_course(course.root)


def next_labels(name: str) -> list[str]:
    owner = next(entry for entry in COURSE.entries if entry.package.endswith(name))
    *items, _start_page = CourseText(COURSE).of_cell("{{next}}", owner).splitlines()
    return [item.removeprefix("- ").partition(":")[0] for item in items]


@pytest.mark.parametrize("file", WORK, ids=lambda file: file.stem)
def test_any_earlier_work_keeps_the_survey(file: Path) -> None:
    store_earlier(file)
    assert followed_plan() == "survey"
    progress.save(progress.Answer("yes", name="Why?"))
    assert followed_plan() == "survey"


@pytest.mark.parametrize(
    "record",
    [
        progress.PassedStep(name="retry"),
        progress.Answer("yes", name="Why?"),
        progress.TriedChallenge(name="two leaders"),
        progress.PartScore(1, "digest", "version", name="rpc", key="store"),
    ],
    ids=lambda record: type(record).__name__,
)
def test_a_new_learner_keeps_the_introduction_after_the_first_work(record: progress.Record) -> None:
    notices.keep(["Changed: unit clocks."], problems=[])
    assert followed_plan() == "introduction"
    progress.save(record)
    assert followed_plan() == "introduction"


@pytest.mark.usefixtures("slow")
def test_the_first_check_of_a_lab_records_the_default(course: Course) -> None:
    course = with_plans(course, PLANS.format("new", "old") + "former_default = true")
    with notebook() as session:
        session.run_cells(course.lab("first").solved, "given", "solution")
        assert session.run("check('first')").score > 0
    assert progress.load_all(progress.PartScore) and followed_plan(course) == "new"


def test_a_reset_changes_no_plan() -> None:
    store_earlier(next(SAMPLES.glob("Answer-*")))
    reset_progress("all")
    assert not progress.load_all(progress.Answer) and followed_plan() == "survey"


def test_a_choice_before_the_first_work_stands() -> None:
    choose_plan(COURSE, "labs")
    progress.save(progress.PassedStep(name="retry"))
    assert followed_plan() == "labs"


def test_a_plan_that_could_not_be_written_is_stored_with_the_next_work() -> None:
    folder = Path(os.environ[progress.FOLDER_VARIABLE])
    folder.parent.mkdir(parents=True, exist_ok=True)
    folder.write_text("in the way")
    assert "not being saved" in progress.save(progress.PassedStep(name="retry"))
    assert followed_plan() == "introduction"
    folder.unlink()
    progress.save(progress.PassedStep(name="frames"))
    (file,) = folder.glob("ChosenPlan-*")
    assert b'"introduction"' in file.read_bytes()


def test_without_a_former_default_a_learner_follows_whichever_plan_is_first(course: Course) -> None:
    with_plans(course, PLANS.format("long", "short"))
    progress.save(progress.PassedStep(name="task"))
    assert followed_plan(with_plans(course, PLANS.format("short", "long"))) == "short"


def test_only_one_plan_can_be_the_former_default() -> None:
    plans = PLANS.format("a", "b").replace("weeks", "former_default = true\nweeks")
    with pytest.raises(CourseError, match="'b' is the second one with `former_default`"):
        read_course(Path(), 'labs = [{name = "first"}]' + plans)


def test_the_links_to_what_is_next_name_the_plan_where_the_two_differ() -> None:
    introduction = "(next in the plan “Short introduction”)"
    survey = "(next in the plan “Survey of the field”)"
    assert next_labels("remote_calls") == ["Lab", "Unit 3"]
    assert next_labels("sockets") == [f"Unit 5 {introduction}", f"Unit 4 {survey}"]
    assert next_labels("load_balancer")[0] == "The plan “Short introduction” ends here."


def test_the_first_links_lead_through_the_introduction_in_its_order() -> None:
    order = COURSE.following(COURSE.plan("introduction")).working_order
    text = CourseText(COURSE)
    entries_by_package = {entry.package: entry for entry in COURSE.entries}
    for entry, following in pairwise(order):
        first_item, *_ = text.of_cell("{{next}}", entries_by_package[entry.package]).splitlines()
        assert following.notebook.name in first_item, entry.name
