"""Groups, extensions and excused labs reach the tables, the LMS's sheet and the pages."""

import csv
import zipfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from labkit.catalog import current_course
from labkit.course.files.versions import mark_version
from labkit.errors import LabkitError
from labkit.grade.grades import Grade, GradingResult
from labkit.grade.results.gradebook import Gradebook
from labkit.grade.results.reports import write_reports
from labkit.grade.submissions.policies import create_policy_files
from labkit.grade.submissions.roster import Roster
from tests.grade.results.test_gradebook import hand_in
from tests.grade.submissions.test_sheets import MOODLE

CANVAS = "Student,ID,SIS Login ID,Section,Echo (7)\nAnn,1,ann,A,\nBo,2,bo,A,\nCy,3,cy,A,\n"


@pytest.fixture
def book(echo_course: Path, tmp_path: Path) -> Iterator[Gradebook]:
    with Gradebook(tmp_path) as book:
        book.set_roster("echo", Roster(CANVAS.encode()), "Echo (7)")
        create_policy_files(tmp_path)
        yield book


def earn(book: Gradebook, student: str, score: float, **fields: object) -> None:
    hand_in(book, f"{student}.ipynb", student=student, lab="echo", **fields)
    verdict = Grade(status="wrong", score=score, ran=True, version=mark_version("echo"))
    book.record(max(attempt.id for attempt in book.attempts()), "key", GradingResult(verdict))


def publish(book: Gradebook, **rows: str) -> list[str]:
    """Append rows to the files with these names, write the reports, and return the warnings."""
    for name, text in rows.items():
        with (book.folder / f"{name}.csv").open("a") as file:
            file.write(text + "\n")
    _, warnings = write_reports(book, current_course())
    return warnings


def read(book: Gradebook, name: str) -> str:
    return (book.folder / name).read_text(encoding="utf-8-sig")


def column(book: Gradebook, title: str, name: str = "grades.csv") -> list[str]:
    return [row[title] for row in csv.DictReader(read(book, name).splitlines())]


@pytest.mark.usefixtures("slow")
def test_each_member_gets_the_groups_mark_and_a_page_of_their_own(book: Gradebook) -> None:
    earn(book, "1", 3, layout="canvas", order=11, feedback="ann_1_11_feedback.html")
    publish(book)
    publish(book, groups="red,ann,\nred,bo,", adjustments="red,echo,-1,,\nbo,echo,-1,Absent,")
    assert column(book, "group") == ["red", "red", ""]
    assert column(book, "Echo (7)", "upload/echo-marks.csv") == ["2", "1"]
    with zipfile.ZipFile(book.folder / "upload/echo-feedback.zip") as upload:
        assert b"your group, red" in upload.read("ann_1_11_feedback.html")
        assert b"Absent" not in upload.read("ann_1_11_feedback.html")
    assert "Absent" in read(book, "feedback/echo/2.html")
    assert "Not in the zip" in read(book, "review.html")  # Canvas would ignore that page.


@pytest.mark.usefixtures("slow")
def test_the_best_submission_of_a_group_counts(book: Gradebook) -> None:
    earn(book, "red", 3, order=1)
    earn(book, "ann", 1, order=2)
    publish(book, groups="red,ann,\nred,bo,\n,cy,echo\nred,cy,")
    assert column(book, "score") == ["3", "3", ""]


def test_an_extension_that_cannot_be_verified_is_listed_for_review(book: Gradebook) -> None:
    earn(book, "ann", 3, late=True)
    earn(book, "bo", 3, late=True)
    publish(book, extensions="ann,echo,2020-03-03\nbo,echo,2999-01-01")
    assert column(book, "late") == ["", "", ""]
    for name in ("grades.csv", "grades.json"):
        assert "2020-03-03 23:59" in read(book, name)
    assert "extended until Tue 3 Mar 2020, 23:59" in read(book, "feedback/echo/1.html")
    assert ["no times" in reason for reason in column(book, "review")] == [True, False, False]


@pytest.mark.usefixtures("slow")
def test_an_excused_student_has_no_score_and_is_neither_late_nor_missing(book: Gradebook) -> None:
    earn(book, "ann", 3, late=True)
    publish(book, adjustments="ann,echo,Excused,Ill,Eve\nbo,echo,excused,,")
    assert column(book, "status") == ["excused", "excused", "missing"]
    assert column(book, "score") == column(book, "late") == ["", "", ""]
    assert column(book, "Echo (7)", "upload/echo-marks.csv") == ["EX", "EX"]
    assert "2 excused" in read(book, "review.html")
    for page in column(book, "feedback")[:2]:
        assert "You are excused" in read(book, page)


@pytest.mark.usefixtures("slow")
def test_moodle_gets_a_page_for_each_member_and_only_numbers_as_marks(book: Gradebook) -> None:
    book.set_roster("echo", Roster(MOODLE.encode()), "Bewertung")
    earn(book, "zoe", 3, layout="moodle", feedback="Zoë_4711_assignsubmission_file/feedback.html")
    publish(book, groups="red,zoe,\nred,bo,", adjustments="zoe,echo,excused,,")
    rows = read(book, "upload/echo-marks.csv").splitlines()
    assert [row.split(";")[4] for row in rows] == ["Bewertung", "", "75"]
    with zipfile.ZipFile(book.folder / "upload/echo-feedback.zip") as upload:
        assert "Bo Li_4712_assignsubmission_file/feedback.html" in upload.namelist()


def test_a_row_that_names_nobody_gets_a_warning(book: Gradebook) -> None:
    earn(book, "ann", 3)
    assert publish(book, groups="red,anne,", extensions="bob,echo,2020-03-03") == [
        "groups.csv, line 2, is not used: echo has no student 'anne'",
        "extensions.csv, line 2, is not used: echo has no student 'bob'",
    ]


@pytest.mark.parametrize(
    ("name", "rows", "message"),
    [
        ("groups", "red,ann,\nblue,1,", "line 3: line 2 puts 1 into another group"),
        ("groups", "2,ann,", "line 2: '2' also names the student Bo"),
        ("groups", "red,ann,bo", "line 2: the course has no assignment 'bo'"),
        ("extensions", "ann,echo,3/4/27", "line 2: '3/4/27' is not a time"),
    ],
)
def test_a_bad_row_is_refused(book: Gradebook, name: str, rows: str, message: str) -> None:
    earn(book, "ann", 3)
    with pytest.raises(LabkitError, match=message):
        publish(book, **{name: rows})
