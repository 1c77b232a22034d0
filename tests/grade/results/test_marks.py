"""A mark is a function of all attempts, their times and the policy, as `labkit grade` shows it.

The judge is replaced: a notebook's only cell holds its score out of 10, or the judge's outcome.
"""

import csv
import re
import shutil
import sqlite3
import tempfile
import zipfile
from contextlib import closing, nullcontext
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from random import Random

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from labkit.catalog import current_course, use_course
from labkit.catalog.schedule import describe_deadline
from labkit.course.files.versions import mark_version
from labkit.grade.grades import STATUS_OF, Grade, GradingResult, Job, PartGrade, Submission
from labkit.grade.judging.workers import Pool
from labkit.grade.results.gradebook import Gradebook
from labkit.grade.results.marks import read_marks
from labkit.grade.submissions.roster import Roster
from tests.grade.submissions.test_collect import nb, zipped
from tests.harness.courses import labkit

DUE = "due = 2027-03-01T23:59:00-05:00"
ON_TIME = "Echo_ann_attempt_2027-03-01-23-59-00_echo.ipynb"
LATE = "Echo_ann_attempt_2027-03-02-23-00-00_echo.ipynb"
CANVAS_ON_TIME = "ann_1_11_echo.ipynb"
CANVAS_LATE = "ann_LATE_1_12_echo-1.ipynb"
MOODLE_FILE = "Ann Lee_7_assignsubmission_file/echo.ipynb"
WORKSHEET = (
    "Identifier,Full name,Email address,Status,Grade,Maximum Grade,Last modified (submission)\n"
    'Participant 7,Ann Lee,ann@uni.edu,Submitted,,10.00,"Monday, {} March 2027, 1:05 PM"'
)
CANVAS_EXPORT = (
    "Student,ID,SIS Login ID,Section,Echo (7)\n"
    '"Lee, Ann",1001,ann@uni.edu,A,\n'
    '"Li, Bo",1002,bo@uni.edu,A,\n'
)


def judge(job: Job) -> GradingResult:
    text = job.notebook["cells"][0]["source"]
    if text in STATUS_OF:
        return GradingResult(Grade(status=text, message="it went so", max=10))
    score = float(text)
    part = PartGrade("all", "All", points=score, max=10, passed=False, message="some")
    version = mark_version("echo")
    return GradingResult(
        Grade(status="wrong", score=score, max=10, ran=True, parts=[part], version=version)
    )


@pytest.fixture(autouse=True)
def here(echo_course: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    shutil.copytree(echo_course, tmp_path, dirs_exist_ok=True)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("labkit.cli.grade.open_pool", lambda *_: nullcontext(Pool(1, judge)))
    Path("class.csv").write_text("id,login,name\nann,1,Ann Lee\nbo,2,Bo Li\n")
    set_policy(0.8)


def set_policy(late_share: float | None, due: str = DUE, points: int = 10) -> None:
    rule = "" if late_share is None else f"late_share = {late_share}"
    Path("course.toml").write_text(f'{rule}\n[[labs]]\nname = "echo"\npoints = {points}\n{due}\n')
    use_course(Path.cwd())


def grade(files: dict[str, object] | None = None, *options: str, roster: str = "class.csv") -> str:
    if files:
        notebooks = {name: nb(str(score), "echo") for name, score in files.items()}
        Path("in.zip").write_bytes(zipped(notebooks))
        options = ("in.zip", "--roster", roster, *options)
    result = labkit("grade", "--scheduler", "none", *options)
    assert result.exit_code == 0, result.output
    return result.output


def refusal(*arguments: str) -> str:
    result = labkit("grade", "--scheduler", "none", *arguments)
    assert result.exit_code != 0
    return result.output


def add_rows(name: str, rows: str) -> None:
    with Path(f"grades/{name}.csv").open("a") as file:
        file.write(f"{rows}\n")


def row(index: int = 0) -> dict[str, str]:
    return list(csv.DictReader(Path("grades/grades.csv").read_text("utf-8-sig").splitlines()))[
        index
    ]


def page() -> str:
    html = Path("grades", row()["feedback"]).read_text("utf-8")
    return " ".join(re.sub("<[^>]*>", " ", html).split())


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("names", [(ON_TIME, LATE), (CANVAS_ON_TIME, CANVAS_LATE)])
@pytest.mark.parametrize(
    ("scores", "late_share", "mark", "status", "review"),
    [
        ((10, 6), None, "10", "graded", ""),
        ((6, 10), None, "10", "graded", ""),
        ((6, 10), 0.8, "8", "graded", ""),
        ((1, 5.25), 0.5, "2.63", "graded", ""),
        ((1, 3.35), 0.5, "1.68", "graded", ""),
        ((6, 10), 0, "6", "graded", ""),
        ((6, "lab error"), 0.8, "", "lab error", "earned 6"),
        ((9, "lab error"), 0.8, "9", "graded", ""),
        ((6, "does not load"), 0.8, "6", "graded", "has no score"),
        (("does not load", 10), 0, "", "unusable", "it went so"),
    ],
)
def test_the_best_attempt_after_the_rule_counts(names, scores, late_share, mark, status, review):
    set_policy(late_share)
    grade(dict(zip(names, scores, strict=True)))
    assert (row()["score"], row()["status"], row()["attempts"]) == (mark, status, "2")
    assert review in row()["review"] and bool(review) == bool(row()["review"])


@pytest.mark.usefixtures("slow")
def test_a_new_rule_date_or_extension_grades_nothing_and_lists_each_change() -> None:
    grade({ON_TIME: 6, LATE: 10})
    assert "Tue 2 Mar 2027, 23:00 UTC-05:00, late 10 × 80% = 8 Mark 8 of 10" in page()
    set_policy(0)
    said = grade()
    assert "changed: Ann Lee (ann): 8 -> 6" in said and "0 graded, 2 unchanged" in said
    assert "10 × 0% = 0 Mark 6 of 10" in page() and "changed:" not in grade()
    set_policy(0, due=DUE.replace("03-01", "03-02"))
    assert "6 -> 10" in grade()
    set_policy(0)
    add_rows("extensions", "ann,echo,2027-03-02 22:59")
    assert "10 -> 6" in grade()
    add_rows("groups", "red,ann,\nred,bo,")
    add_rows("extensions", "bo,echo,2027-03-02 23:00")
    assert "0 graded" in grade() and row(0)["score"] == row(1)["score"] == "10"


@pytest.mark.usefixtures("slow")
def test_marks_by_hand_keep_their_share_when_the_points_change() -> None:
    grade({"ann.ipynb": 9, "bo.ipynb": 8})
    add_rows("adjustments", "ann,echo,5,,\nbo,echo,-2,,\nbo,echo,add 1,,")
    grade()
    set_policy(0.8, points=20)
    said = grade()
    assert "0 graded" in said and said.count("changed:") == 1 and "10 -> 20" in said
    assert (row(0)["score"], row(1)["score"], row(0)["max"]) == ("10", "14", "20")
    assert "set to 5 of 10, which is 10 of 20" in page() and "All 18 of 20" in page()
    add_rows("adjustments", "bo,echo,-2 of 20,,")
    assert "14 -> 12 of 20" in grade()


@pytest.mark.usefixtures("slow")
def test_after_a_change_of_the_points_an_edited_row_must_name_its_total() -> None:
    grade({ON_TIME: 10})
    add_rows("adjustments", "ann,echo,7.5,,")
    grade()
    set_policy(0.8, points=20)
    grade()
    file = Path("grades/adjustments.csv")
    original = file.read_text()
    file.write_text(original.replace("7.5", "8"))
    assert "`8 of 10` or `8 of 20`" in refusal()
    file.write_text(original)
    assert "changed:" not in grade() and row()["score"] == "15"
    file.write_text(original.replace("7.5", "8 of 10"))
    assert "15 -> 16 of 20" in grade()


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("runs_between", [0, 2])
def test_after_a_change_of_the_points_a_new_row_must_name_its_total(runs_between: int) -> None:
    grade({ON_TIME: 10})
    set_policy(0.8, points=20)
    for _ in range(runs_between):
        grade()
    add_rows("adjustments", "ann,echo,0,,\nann,echo,-10%,,\nann,echo,-1 of 10,,\nann,echo,add 1,,")
    assert re.search("line 5: .*`add 1 of 10` or `add 1 of 20`", refusal())


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("due", "extension", "time", "late"),
    [
        ("01T23:59:00", "", "01 23:59:59", ""),
        ("01T23:59:00", "", "02 00:00:00", "late"),
        ("01T23:59:30", "", "01 23:59:31", "late"),
        ("01T23:59:00", "ann,echo,2027-03-04 23:59", "04 23:59:30", ""),
        ("01T23:59:00", "ann,echo,2027-03-04 23:59", "05 00:00", "late"),
    ],
)
def test_a_deadline_to_the_minute_includes_that_minute(due, extension, time, late) -> None:
    set_policy(0.8, due=f"due = 2027-03-{due}-05:00")
    grade({"ann.ipynb": 10}, "--handed-in", f"2027-03-{time}")
    add_rows("extensions", extension)
    grade()
    assert row()["late"] == late and row()["submitted"]


@pytest.mark.usefixtures("slow")
def test_a_possible_late_penalty_is_questioned_once_unless_its_reason_is_lateness() -> None:
    grade({LATE: 10})
    add_rows("adjustments", "ann,echo,-1,Style,")
    assert "late penalty" in grade() and "late penalty" not in grade()
    set_policy(0.5)
    assert "late penalty" in grade() and "late penalty" not in grade()
    add_rows("adjustments", "ann,echo,-2,A day late,")
    assert grade().count("late penalty") == grade().count("late penalty") == 1


@pytest.mark.usefixtures("slow")
def test_an_unusable_file_marked_by_hand_gets_its_reason_first_and_no_tutorial() -> None:
    assert "counts as on time" not in grade({"ann.ipynb": "unreadable"})
    add_rows("adjustments", "ann,echo,7,Graded by hand,Eve")
    grade()
    assert page().index("Graded by hand") < page().index("No answer could be read")
    assert "When a check fails" not in page() and "as on time" not in page()


def test_a_download_for_another_assignment_is_refused_before_it_is_imported() -> None:
    Path("in.zip").write_bytes(zipped({"ann.ipynb": nb("1", "rpc"), "bo.ipynb": b"damaged"}))
    assert "is for 'rpc', not for 'echo'" in refusal("in.zip", "--lab", "echo")
    with Gradebook(Path("grades")) as book:
        assert not book.attempts()


@pytest.mark.usefixtures("slow")
def test_a_long_line_of_the_summary_ends_with_an_ellipsis() -> None:
    assert "word ...\n" in grade({f"ann/{'word ' * 45}.ipynb": "does not load", "ann/b.ipynb": 5})


@pytest.mark.parametrize(("year", "has_passed"), [(2001, True), (2999, False)])
def test_students_are_told_when_the_deadline_has_passed(year: int, has_passed: bool) -> None:
    text = describe_deadline(datetime(year, 3, 1, tzinfo=UTC), late_share=0.8)
    assert ("has passed" in text) == has_passed and "keeps 80%" in text


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("title", ["unit-echo", "Week 1: rpc and echo"])
def test_a_column_that_names_another_assignment_is_never_guessed(title: str) -> None:
    with Path("course.toml").open("a") as file:
        file.write('[[units]]\nname = "echo"\npoints = 1\n')
        file.write('[[units]]\nname = "rpc"\npoints = 1\nassignment = "week-1"\n')
    use_course(Path.cwd())
    export = "Student,ID,Section,{} (71),{} (72)\n Points Possible,,,10,10\nAnn,1,A,,\n"
    Path("class.csv").write_text(export.format(title, "Lab 1: echo"))
    grade({CANVAS_ON_TIME: 10})
    assert "Lab 1: echo" in Path("grades/upload/echo-marks.csv").read_text()

    Path("class.csv").write_text(export.format(title, "Lab 1"))
    assert "--column" in labkit("grade", "in.zip", "--roster", "class.csv").output


@pytest.mark.usefixtures("slow")
def test_an_unknown_time_is_said_once_and_the_instructor_can_state_it() -> None:
    said = grade({"ann/echo.ipynb": 10, "bo/echo.ipynb": 5})
    assert said.count("is unknown") == 1 and (row()["score"], row()["review"]) == ("10", "")
    assert "time unknown" in page()
    Path("mail.ipynb").write_bytes(nb("10", "echo"))
    said = grade(None, "mail.ipynb", "--student", "ann", "--handed-in", "2027-03-02 00:01")
    assert "handed in by bo," in said and "0 graded" in said
    grade({"ann/echo.ipynb": 10})
    assert (row()["score"], row()["attempts"]) == ("8", "1")


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("due", "extension", "time", "late"),
    [
        ("2027-10-29T23:59:00+02:00", "2027-11-02 23:59", "2027-11-02T22:30Z", ""),
        ("2027-10-29T23:59:00+02:00", "2027-11-02 23:59+01:00", "2027-11-03 00:30", "late"),
        ("2027-03-26T23:59:00+01:00", "2027-03-30 23:59", "2027-03-30T22:30Z", "late"),
    ],
)
def test_an_extension_across_a_change_of_the_clocks_needs_the_zone(due, extension, time, late):
    set_policy(0.8, due=f"due = {due}")
    grade({"ann.ipynb": 10}, "--handed-in", time)
    add_rows("extensions", f"ann,echo,{extension}")
    assert "time_zone" in grade() and row()["late"] != late

    set_time_zone("Europe/Berlin")
    assert "WARNING" not in grade()
    assert (row()["late"], row()["review"]) == (late, "")


def set_time_zone(name: str) -> None:
    file = Path("course.toml")
    file.write_text(f'time_zone = "{name}"\n{file.read_text()}')
    use_course(Path.cwd())


@pytest.mark.usefixtures("slow")
def test_a_misspelt_zone_is_refused_and_a_due_date_with_the_wrong_offset_too() -> None:
    grade({ON_TIME: 10})
    set_time_zone("America/NewYork")
    assert "such as 'America/New_York'" in refusal()
    set_policy(0.8, due="due = 2027-04-01T23:59:00-05:00")
    set_time_zone("America/New_York")
    assert "is 2027-04-02T00:59:00-04:00" in refusal()
    assert "is 2027-04-02T00:59:00-04:00" in labkit("release").output


@pytest.mark.usefixtures("slow")
def test_a_time_that_was_stated_too_early_can_be_undone() -> None:
    grade({CANVAS_LATE: 10})
    Path("mail.ipynb").write_bytes(nb("10", "echo"))
    command = ("mail.ipynb", "--student", "ann", "--handed-in")
    assert "8 -> 10" in grade(None, *command, "2027-02-02 09:00")

    assert "the earliest counts" in grade(None, *command, "2027-03-02 09:00")
    listing = grade(None, "--undo")
    assert re.search(r" 2 .* echo: mail.ipynb --student ann --handed-in 2027-02-02", listing)
    said = grade(None, "--undo", "2")
    assert "10 -> 8" in said and "0 graded" in said


@pytest.mark.usefixtures("slow")
def test_undoing_a_wrong_student_leaves_neither_a_mark_nor_a_page() -> None:
    grade({ON_TIME: 6})
    Path("mail.ipynb").write_bytes(nb("10", "echo"))
    grade(None, "mail.ipynb", "--student", "bo")
    feedback = Path("grades", row(1)["feedback"])
    assert feedback.is_file()

    assert "10 -> missing" in grade(None, "--undo", "2")
    assert not feedback.exists() and Path("grades", row()["feedback"]).is_file()
    grade({"bo.ipynb": 3})
    assert (row()["score"], row(1)["score"]) == ("6", "3")


def test_a_class_list_that_is_used_again_does_not_replace_a_newer_one(tmp_path: Path) -> None:
    old, new = Roster(b"id\nann\n"), Roster(b"id\nann\nbo\n")
    with Gradebook(tmp_path / "book") as book:
        for lab, roster in (("first", old), ("second", new), ("third", old)):
            book.set_roster(lab, roster, "")
        class_list = book.class_list("fourth")
    assert class_list is not None and class_list.find("bo")


@pytest.mark.usefixtures("slow")
def test_the_roster_of_another_lms_leaves_the_ids_of_an_earlier_lab_alone() -> None:
    Path("moodle.csv").write_text(WORKSHEET.format(1))
    grade({MOODLE_FILE: 6}, roster="moodle.csv")
    upload = Path("grades/upload/echo-marks.csv").read_bytes()
    with Gradebook(Path("grades")) as book:
        book.set_roster("other", Roster(b"id,login,name\n1001,ann@uni.edu,Ann Lee\n"), "")

    assert "changed:" not in grade()
    assert Path("grades/upload/echo-marks.csv").read_bytes() == upload
    assert (row()["student"], row()["name"], row()["score"]) == ("ann@uni.edu", "Ann Lee", "6")


@pytest.mark.usefixtures("slow")
def test_a_student_stays_one_when_an_assignment_moves_between_two_lmss() -> None:
    Path("moodle.csv").write_text(WORKSHEET.format(1))
    Path("late.csv").write_text(WORKSHEET.format(2))
    Path("other.csv").write_text("id,login,name\n1001,ann@uni.edu,Ann Lee\n")
    grade({MOODLE_FILE: 6}, roster="moodle.csv")
    grade(None, "--exercise", "echo", "--roster", "other.csv")
    add_rows("adjustments", "1001,echo,add 1,,")
    grade({MOODLE_FILE: 5}, roster="late.csv")
    assert (row()["student"], row()["attempts"], row()["score"]) == ("ann@uni.edu", "2", "7")

    Path("mail.ipynb").write_bytes(nb("8", "echo"))
    assert "7 -> 9" in grade(None, "mail.ipynb", "--student", "1001")


def feedback_zip() -> list[str]:
    with zipfile.ZipFile("grades/upload/echo-feedback.zip") as archive:
        return archive.namelist()


@pytest.mark.usefixtures("slow")
def test_a_page_that_the_zip_lacks_is_named() -> None:
    Path("mail.ipynb").write_bytes(nb("10", "echo"))
    assert "feedback pages to send yourself" in grade(None, "mail.ipynb", "--student", "bo")
    said = grade({CANVAS_ON_TIME: 6})
    assert feedback_zip() == ["ann_1_11_feedback.html"]
    assert re.search(r"not in that zip.*\n +Bo Li \(bo\): .*bo\.html\n", said)
    assert re.search("Not in the zip.*Bo Li", Path("grades/review.html").read_text("utf-8"))


@pytest.mark.usefixtures("slow")
def test_the_zip_of_feedback_is_for_the_lms_of_the_roster() -> None:
    Path("moodle.csv").write_text(WORKSHEET.format(1))
    Path("canvas.csv").write_text(CANVAS_EXPORT)
    grade({MOODLE_FILE: 6}, roster="moodle.csv")
    said = grade({"libo_1002_12_echo.ipynb": 7}, roster="canvas.csv")
    assert feedback_zip() == ["libo_1002_12_feedback.html"]
    assert re.search(r"not in that zip.*\n +Lee, Ann \(1001\)", said)


@pytest.mark.usefixtures("slow")
def test_only_marks_that_had_fewer_runs_are_called_provisional(monkeypatch) -> None:
    assert "provisional" not in grade({ON_TIME: 6}, "--seeds", "1")  # A unit has no runs to limit.

    def hurried_judge(job: Job) -> GradingResult:
        return GradingResult(Grade(status="ok", score=10, max=10, provisional=bool(job.runs)))

    monkeypatch.setattr(
        "labkit.cli.grade.open_pool", lambda *_: nullcontext(Pool(1, hurried_judge))
    )
    assert "marks for echo are provisional" in grade({LATE: 10}, "--seeds", "1")
    assert "provisional" not in grade()


@pytest.mark.usefixtures("slow")
def test_a_possible_strangers_file_is_named_and_never_counts() -> None:
    grade({"ann/echo.ipynb": 5})
    grade({"ann-marie/echo.ipynb": 10})
    assert row()["score"] == "5" and "ann-marie/echo.ipynb does not count" in row()["review"]


@pytest.mark.usefixtures("slow")
def test_canvas_lateness_yields_to_an_extension_until_a_time_is_stated() -> None:
    grade({CANVAS_LATE: 10})
    add_rows("extensions", "ann,echo,2027-03-04")
    assert "8 -> 10" in grade()
    assert "10 -> 8" in grade({CANVAS_LATE: 10}, "--handed-in", "2027-03-05 09:00")


@pytest.mark.usefixtures("slow")
def test_an_old_moodle_worksheet_does_not_date_a_new_file() -> None:
    Path("old.csv").write_text(WORKSHEET.format(1))
    Path("new.csv").write_text(WORKSHEET.format(2))
    grade({MOODLE_FILE: 6}, roster="old.csv")
    assert "two versions have the same time" in grade({MOODLE_FILE: 10}, roster="old.csv")
    grade({MOODLE_FILE: 10}, roster="new.csv")
    assert (row()["score"], row()["review"]) == ("8", "")


@pytest.mark.usefixtures("slow")
def test_a_gradebook_of_version_1_keeps_its_marks_until_a_rule_is_set() -> None:
    set_policy(None, due="")
    grade({ON_TIME: 10, LATE: 6})
    grade({"bo.ipynb": 7})
    with closing(sqlite3.connect("grades/gradebook.sqlite")) as db:
        db.executescript("""
            ALTER TABLE attempts RENAME COLUMN legacy TO current;
            UPDATE attempts SET current = id > 1, submission = json_set(
                submission, '$.time', 1900000000.0, '$.late', json('false'));
            DROP TABLE labs; DROP TABLE imports; DROP TABLE origins;
            CREATE TABLE labs AS SELECT lab AS name, 1803963540 AS due, data AS roster,
                marks_column AS roster_column, 0 AS roster_time FROM rosters LIMIT 1;
            DROP TABLE rosters;
            DROP TABLE reported; DROP TABLE adjustments; PRAGMA user_version = 1;
        """)
    add_rows("adjustments", "ann,echo,-1,A day behind,")

    set_policy(None, due="", points=20)
    said = grade({ON_TIME: 10, LATE: 6})
    assert (row(0)["score"], row(1)["score"]) == ("10", "14") and "changed:" not in said
    assert "`due = 2027-03-0" in said
    set_policy(0.5, points=20)
    said = grade()
    assert said.count("changed:") == 1 and "(ann): 10 -> 18" in said
    assert "line 2 (ann, echo, -1) may be a late penalty" in said


def test_the_option_due_points_to_the_course_file() -> None:
    result = labkit("grade", "in.zip", "--due", "2027-03-01")
    assert result.exit_code == 2 and "moved to course.toml" in result.output


TIMES = [None, None, *(datetime(2027, 3, day, tzinfo=UTC) for day in (1, 3, 5))]
CODES = ["0", "6", "8", "8.0", "10", "lab error", "does not load"]


def random_submission(random: Random) -> Submission:
    return Submission(
        student=random.choice(["ann", "bo", "cy"]),
        lab="echo",
        file=random.choice(["a.ipynb", "b.ipynb"]),
        layout=random.choice(["plain", "canvas", "moodle"]),
        order=random.choice([0.0, 1.0]),
        time=random.choice(TIMES),
        late=random.choice([None, False, True]),
        error=random.choice(["", "", "", "", "it is damaged"]),
    )


def marks_after(imports: list[tuple[Submission, str]], late_share: float | None) -> list[object]:
    """Import and grade one submission after the other, and return what the students get to see."""
    course = replace(current_course(), late_share=late_share)
    with tempfile.TemporaryDirectory() as folder, Gradebook(Path(folder)) as book:
        book._execute("PRAGMA synchronous = OFF")
        Path(folder, "groups.csv").write_text("group,student,lab\nred,ann,\nred,bo,")
        Path(folder, "extensions.csv").write_text("student,lab,due\nbo,echo,2027-03-04")
        for submission, code in imports:
            cell = {"cell_type": "code", "metadata": {}, "source": code}
            book.add([(submission, {"cells": [cell]})])
            for attempt in book.attempts():
                if attempt.result is None:
                    book.record(
                        attempt.id, "key", judge(Job("echo", book.notebook(attempt.id), ""))
                    )
        marks, _ = read_marks(book, course)
    seen: list[object] = []
    for mark in marks:
        seen.append((mark.student, mark.score, mark.status, mark.submission, mark.review))
        seen += [(attempt.time, attempt.late, attempt.points) for attempt in mark.attempts]
    return seen


@pytest.mark.usefixtures("slow")
def test_marks_do_not_depend_on_the_order_of_importing() -> None:
    # Hypothesis's own choices are so alike that two copies of the same code rarely disagree.
    @settings(max_examples=30, deadline=None)
    @given(st.randoms(use_true_random=True), st.sampled_from([0.8, 0, None]))
    def check(random: Random, late_share: float | None) -> None:
        codes = random.sample(CODES, 3)
        imports = [(random_submission(random), random.choice(codes)) for _ in range(10)]
        with_repetition = random.sample([*imports, imports[0]], len(imports) + 1)
        assert marks_after(with_repetition, late_share) == marks_after(imports, late_share)

    check()
