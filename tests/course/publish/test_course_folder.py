"""Violation, reading, creating and extending a course's folder, and the errors for bad input."""

import re
from pathlib import Path

import pytest

from labkit.authoring.variants import patched
from labkit.catalog import Course, CourseError, current_course, read_course, use_course
from labkit.catalog.schedule import describe_deadline
from labkit.course import load, step
from labkit.course.files.versions import mark_version
from tests.harness.courses import labkit, notebook, replace_in, snapshot
from tests.harness.suites import COURSE

LAB = '[[labs]]\nname = "a"\n'


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("[[labs]\n", "not valid TOML: .*line 1"),
        (LAB + "pionts = 3", "lab 'a' has an unknown key 'pionts'. Did you mean 'points'"),
        (LAB + 'points = "ten"', "lab 'a': expected `float`, got `str` for `points`"),
        (LAB + "points = -1", "lab 'a': expected `float` > 0.0 for `points`"),
        (LAB + 'released = "no"', "expected `bool`, got `str` for `released`"),
        (LAB + "due = 23:59:00", "lab 'a': `due` is not a date. Write"),
        (LAB + 'due = "2027-03-01T23:59:00Z"', "Write `due` without quotation marks"),
        (LAB + "due = 1 March", "not valid TOML: .*line 3.*as in `due = 2027"),
        (LAB + 'title = "A"', "lab 'a' has the key 'title'.* Move it to the top"),
        ("late_share = 0.8", "unknown key 'late_share'"),
        ("[[labs]]", "lab 1: missing required field `name`. Add it"),
        (LAB + 'unit = "b"', "belongs to the unit 'b', which is not listed"),
        ('[labs]\nname = "a"', "expected `array`, got `object` for `labs`"),
        (LAB + LAB, "the lab 'a' is listed twice"),
        (LAB + 'builds_on = ["a"]', "builds on 'a', which is not listed before it"),
        (LAB.replace('"a"', '"../a"'), "not a valid lab name"),
        (
            'units = [{name = "a", needs = ["b"]}, {name = "b"}]',
            "unit 'a' needs 'b', which is not listed before it",
        ),
    ],
)
def test_a_broken_course_file_gets_one_message_with_the_file_and_the_problem(
    text, problem, tmp_path: Path
) -> None:
    (tmp_path / "course.toml").write_text(text)
    result = labkit("release", "--course", tmp_path)
    assert result.exit_code == 2 and len(result.output.splitlines()) == 1
    assert str(tmp_path / "course.toml") in result.output and re.search(problem, result.output)


@pytest.mark.usefixtures("slow")
def test_the_course_is_found_from_the_working_directory_or_the_notebook(
    course: Course, tmp_path, monkeypatch
) -> None:
    monkeypatch.delenv("LABKIT_COURSE")
    monkeypatch.chdir(course.lab("first").folder)
    assert current_course() == course
    monkeypatch.chdir(tmp_path)
    for call in (load, step):
        with pytest.raises(CourseError, match=r"is not inside a course.*course\.toml.*--course"):
            call("first")
    monkeypatch.setenv("JPY_SESSION_NAME", str(course.lab("first").notebook))
    assert current_course() == course


def test_the_error_for_an_unknown_lab_suggests_a_similar_name(course: Course) -> None:
    with pytest.raises(CourseError, match=r"has no lab 'frist'\. Did you mean 'first'"):
        load("frist")


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("\nimport nothing_of_the_kind", r"checks\.py, line 2: ModuleNotFoundError"),
        ("def (", r"checks\.py, line 1: SyntaxError"),
        ("from .rules import x", r"rules\.py, line 1: ZeroDivisionError"),
        ("raise SystemExit", r"checks\.py, line 1: SystemExit"),
        ("exercises = 1", r"checks\.py does not define `exercise`"),
    ],
)
def test_a_lab_that_fails_to_import_is_reported_and_does_not_break_others(
    text, problem, course: Course
) -> None:
    broken = course.lab("first").folder.with_name("broken")
    broken.mkdir()
    (broken / "checks.py").write_text(text)
    (broken / "rules.py").write_text("1 / 0")
    course.file.write_text(course.file.read_text() + '[[labs]]\nname = "broken"\n')
    result = labkit("audit", "broken")
    assert (
        result.exit_code == 3
        and re.search(problem, result.output)
        and "Traceback" not in result.output
    )
    assert labkit("audit", "first", "--seeds", 1).exit_code == 0


@pytest.mark.usefixtures("slow")
def test_the_audit_names_the_line_at_which_a_scenario_raises(
    course: Course, tmp_path: Path
) -> None:
    replace_in(course.lab("first").folder / "checks.py", "s.wait(1.0)", "s.wiat(1.0)")
    use_course(COURSE.root)  # so that the edited file is imported anew
    assert re.search(
        r"wiat.*checks\.py, line \d+", labkit("audit", "--course", course.root, "--seeds", 1).output
    )


@pytest.mark.usefixtures("slow")
def test_switching_courses_reimports_a_lab_of_the_same_name(course: Course, tmp_path: Path) -> None:
    assert labkit("course", "new", tmp_path / "copy", "--from", course.root).exit_code == 0
    use_course(course.root)
    assert load("first").title == "The largest number"
    replace_in(
        read_course(tmp_path / "copy").lab("first").folder / "checks.py",
        "The largest number",
        "Another",
    )
    use_course(tmp_path / "copy")
    assert load("first").title == "Another"


@pytest.mark.usefixtures("slow")
def test_the_points_in_the_course_file_scale_the_parts(course: Course) -> None:
    before = mark_version("first")
    replace_in(course.file, "\nreleased = false", "\npoints = 33.33")
    assert [part.points for part in load("first").parts] == [25, 8.33]
    assert mark_version("first") == before  # so that nothing is regraded
    with notebook() as session:
        session.run_cells(course.lab("first").solved, "given", "solution")
        assert session.run("check('first')").score == 33.33


def test_the_version_of_a_lab_changes_with_any_file_that_it_needs(course: Course) -> None:
    replace_in(course.file, "include = []", 'include = ["exercises/first/limits.csv"]')
    before = mark_version("first")
    (course.lab("first").folder / "my_try.py").write_text("LIMIT = 1")
    assert mark_version("first") == before
    (course.lab("first").folder / "limits.csv").write_text("1")
    assert mark_version("first") != before


@pytest.mark.usefixtures("slow")
def test_a_copy_of_a_course_has_its_solutions_but_no_learners_work(
    course: Course, tmp_path: Path
) -> None:
    replace_in(course.lab("first").notebook, "# YOUR CODE HERE", "mine = 1")
    assert labkit("course", "new", tmp_path / "copy", "--from", course.root).exit_code == 0
    assert "mine = 1" not in current_course().lab("first").notebook.read_text()
    assert labkit("release", "--check").exit_code == 0
    assert labkit("audit", "--seeds", 2).exit_code == 0


@pytest.mark.usefixtures("slow")
def test_new_courses_and_labs_never_overwrite_a_file(course: Course) -> None:
    (course.root / "exercises" / "second").mkdir()
    before = snapshot(course.root)
    for arguments in (
        ["course", "new", course.root],
        ["course", "new", course.root, "--from", course.root],
        ["lab", "new", "first"],
        ["lab", "new", "second"],
        ["lab", "new", "third", "--unit", "missing"],
        ["lab", "new", "Not a name"],
        ["lab", "new", "../outside"],
    ):
        assert labkit(*arguments).exit_code == 2, arguments
    assert snapshot(course.root) == before


def test_a_hunk_applies_at_the_match_nearest_to_its_stated_line() -> None:
    diff = "--- a\n+++ b\n@@ -3,2 +3,2 @@\n x\n-y\n+z\n"
    assert patched("x\ny\nnew\nx\ny\n", diff) == "x\ny\nnew\nx\nz\n"


def test_a_diff_that_no_longer_matches_is_reported(course: Course) -> None:
    mutants = course.lab("first").solved.parent / "mutants"
    mutants.mkdir()
    (mutants / "stale.diff").write_text("--- solution\n+++ variant\n@@ -12,2 +12,1 @@\n a\n-b\n")
    result = labkit("audit")
    assert (
        result.exit_code == 3 and "stale.diff: the hunk at line 12 does not match" in result.output
    )


@pytest.mark.parametrize(
    ("due", "shown"), [("2027-03-01", "2027."), ("2027-03-01T23:59:00", "2027, 23:59.")]
)
def test_a_due_date_is_shown_as_it_was_written(due: str, shown: str, tmp_path: Path) -> None:
    lab = read_course(tmp_path, f"{LAB}due = {due}").lab("a")
    assert describe_deadline(lab.due) == f"The work is due on Mon 1 Mar {shown}"
