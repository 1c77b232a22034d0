"""The learner's progress: what is recorded, how it is stored, and how `overview` shows it."""

import os
import re
from concurrent.futures import ThreadPoolExecutor
from html import unescape
from pathlib import Path

import nbformat
import pytest

from labkit.catalog import Course, CourseError, use_course
from labkit.course import load, overview, reset_progress
from labkit.course.notebook import progress
from labkit.course.notebook.progress import Answer, PartScore, PassedStep
from labkit.course.publish.start_page import show_progress
from labkit.course.publish.text import START
from tests.harness.challenges import find_challenge, record_win
from tests.harness.courses import labkit, notebook, replace_in, snapshot
from tests.harness.suites import COURSE


def check_solution(course: Course, *calls: str) -> None:
    with notebook() as session:
        session.run_cells(course.lab("first").solved, "given", "solution")
        for call in calls:
            assert session.run(call).score > 0


@pytest.mark.usefixtures("slow")
def test_the_points_of_each_part_are_recorded_unless_the_runs_were_chosen(course: Course) -> None:
    check_solution(course, "check('first', seeds=1)", "check('first', part='restarts')")
    assert overview().text.startswith("Begin → Lab: The largest number")
    check_solution(course, "check('first')")
    assert "1 of 1 lab complete · 10 of 10 points" in overview().text
    reset_progress("first")
    assert "of 10 points" not in overview().text


def test_audits_and_solved_notebooks_record_nothing(
    course: Course, monkeypatch: pytest.MonkeyPatch
) -> None:
    progress.save_if_learners(PassedStep(name="task"), {})
    monkeypatch.chdir(course.root / "solutions")
    progress.save_if_learners(PassedStep(name="task"), {"_ih"})
    monkeypatch.chdir(course.root)
    monkeypatch.setenv("LABKIT_SOLVED", "1")
    progress.save_if_learners(PassedStep(name="task"), {"_ih"})
    assert not Path(os.environ["LABKIT_PROGRESS"]).exists()


@pytest.mark.usefixtures("subprocesses")
def test_progress_is_in_the_course_folder_but_not_in_git_or_a_handout(
    course: Course, tmp_path, monkeypatch
) -> None:
    monkeypatch.delenv("LABKIT_PROGRESS")
    progress.save(PassedStep(name="secret-task"))
    assert (course.root / ".progress" / ".gitignore").read_text() == "*\n"
    labkit("release", "--handout", tmp_path / "out")
    assert not any(b"secret-task" in content for content in snapshot(tmp_path / "out").values())
    replace_in(course.file, "include = []", 'include = [".progress"]')
    assert "cannot name '.progress'" in labkit("release", "--handout", tmp_path / "out").output


@pytest.mark.parametrize("damage", [b"", b"{", b"[]", b'{"name": 1}', b'{"name": "\xff"}'])
def test_a_damaged_file_loses_only_its_own_record(damage: bytes) -> None:
    progress.save(Answer("yes", name="Why?"))
    (file,) = Path(os.environ["LABKIT_PROGRESS"]).glob("Answer-*.json")
    progress.save(Answer("no", name="How?"))
    file.write_bytes(damage)
    assert [answer.given for answer in progress.load_all(Answer)] == ["no"]
    progress.save(Answer("again", name="Why?"))
    assert len(progress.load_all(Answer)) == 2


def test_concurrent_writers_lose_no_record() -> None:
    with ThreadPoolExecutor(4) as pool:
        assert not any(
            pool.map(progress.save, [PassedStep(name=str(number)) for number in range(40)])
        )
    assert len(list(Path(os.environ["LABKIT_PROGRESS"]).glob("PassedStep-*.json"))) == 40


@pytest.mark.usefixtures("slow")
def test_a_folder_that_cannot_be_written_is_reported_once(
    course: Course, monkeypatch, capsys
) -> None:
    # A path below a file cannot be written even by root, whom permissions would not stop.
    monkeypatch.setenv("LABKIT_PROGRESS", str(course.file / "progress"))
    check_solution(course, "check('first')", "check('first')")
    assert capsys.readouterr().out.count("Your progress is not being saved") == 1
    assert "10 of 10 points" in overview().text


@pytest.mark.usefixtures("slow")
def test_overview_suggests_the_first_incomplete_entry_from_the_latest_work_on() -> None:
    assert overview().text.startswith("Begin → Unit 1:")
    progress.save(PassedStep(name="retry"))
    assert overview().text.startswith("Continue → Unit 2:")
    for part in load("rpc").parts:
        progress.save(PartScore(1, "digest", "version", name="rpc", key=part.name))
    assert overview().text.startswith("Continue → Unit 3:")
    assert overview("build-a-store").text.startswith("Continue → Unit 4:")
    reset_progress(2)
    assert not progress.load_all(PassedStep) and progress.load_all(PartScore)


@pytest.mark.usefixtures("slow")
def test_overview_shows_every_won_goal_and_the_parts_of_the_course() -> None:
    goals = [goal.text for goal in find_challenge("two leaders").goals[:2]]
    for goal in goals:
        record_win("two leaders", goal)
    html = unescape(overview("all").html)
    assert "★ 2 goals won" in html and all(f"★ {goal}" in html for goal in goals)
    parts = {unit.part for unit in COURSE.units}
    assert len(parts) == 8
    assert html.count("</section>") == len(parts)


@pytest.mark.usefixtures("slow")
def test_the_start_page_stores_the_progress_without_running_the_courses_code(
    course: Course, tmp_path: Path
) -> None:
    labkit("start", tmp_path / "course" / "work", "--no-lab")
    copy = use_course(tmp_path / "course" / "work")
    (copy.lab("first").folder / "checks.py").write_text("raise SystemExit")
    progress.save(PartScore(1, "digest", "version", name="first", key="restarts"))
    show_progress(copy)
    assert "7.5 of 10 points" in (copy.root / START).read_text("utf-8")

    replace_in(course.lab("first").solved, "largest number", "greatest number")
    assert START not in labkit("start", copy.root, "--no-lab").output
    assert "greatest number" in (copy.root / START).read_text("utf-8")


@pytest.mark.usefixtures("slow")
def test_the_start_page_keeps_the_learners_cells_and_follows_new_points(course: Course) -> None:
    folder = course.root / "work"
    labkit("start", folder, "--no-lab")
    page = nbformat.read(folder / START, as_version=4)
    page.cells.insert(1, nbformat.v4.new_code_cell("my_notes = 1"))
    nbformat.write(page, folder / START)
    copy = use_course(folder)
    progress.save(PartScore(1, "digest", "version", name="first", key="restarts"))
    show_progress(copy)

    replace_in(course.file, "\nreleased = false", "\npoints = 20")
    labkit("start", folder, "--no-lab")
    text = (folder / START).read_text("utf-8")
    assert "my_notes = 1" in text and "15 of 20 points" in text


@pytest.mark.usefixtures("slow")
def test_overview_links_to_every_notebook(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(COURSE.root / "notebooks")
    links = {Path(link).resolve() for link in re.findall(r'href="(.*?)"', overview().html)}
    assert links == {entry.notebook for entry in COURSE.entries}


@pytest.mark.usefixtures("subprocesses")
def test_overview_of_a_handout_shows_only_what_it_contains(course: Course, tmp_path: Path) -> None:
    labkit("lab", "new", "second")
    course.file.write_text(course.file.read_text() + "week = 2\n")
    labkit("release", "--handout", tmp_path / "out", "--week", 1)
    use_course(tmp_path / "out")
    assert "\n1 lab\n" in overview().text and "from week 2" in overview().text


@pytest.mark.usefixtures("subprocesses")
def test_the_start_page_of_a_course_without_units_does_not_speak_of_them(course: Course) -> None:
    labkit("release")
    page = (course.root / START).read_text("utf-8")
    assert "A lab shows" in page
    assert not re.findall(r"\b(?:unit|prediction)s?\b", page, re.IGNORECASE)


def test_progress_follows_a_unit_whose_number_changes(tmp_path: Path) -> None:
    progress.save(PassedStep(name="retry"))
    (tmp_path / "course.toml").write_text('units = [{name = "remote-calls"}]')
    unit = use_course(tmp_path).unit("remote-calls")
    unit.notebook.parent.mkdir()
    unit.notebook.write_bytes(COURSE.unit("remote-calls").notebook.read_bytes())
    assert overview().text.startswith("Continue → Unit 1: Remote")


def test_resetting_an_unknown_unit_is_an_error() -> None:
    with pytest.raises(CourseError, match="no unit 77"):
        reset_progress(77)


def test_a_record_of_an_unknown_kind_or_form_does_not_affect_the_others(
    course: Course, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(progress.FOLDER_VARIABLE, str(tmp_path))
    progress.save(PartScore(1.0, "digest", "version", name="first", key="adversary"))
    page = overview().html
    (tmp_path / "Retired-0123456789abcdef.json").write_text('{"name": "first", "seed": "a"}')
    (tmp_path / "ReachedGoal-0123456789abcdef.json").write_text('{"name": "first", "key": "a"}')
    assert overview().html == page
    assert [score.share for score in progress.load_all(PartScore)] == [1.0]
