"""What `labkit grade` writes for an LMS passes the rules of that LMS's importers."""

import ast
import csv
import io
import zipfile
from datetime import datetime
from pathlib import Path

import nbformat
import pytest

from labkit.cli.summary import MOODLE_CHECKBOX
from labkit.grade.submissions.roster import Roster
from tests.grade.results.test_marks import CANVAS, download, export, grade, jobs, table
from tests.grade.results.test_stages_on_pages import text_of
from tests.grade.submissions.test_collect import nb, zipped
from tests.harness.lms import MoodleAssignment, MoodleGrade, canvas_comments, canvas_marks

__all__ = ["jobs"]  # the fixture with the course, and with a judge that needs no simulation

UPLOAD = Path("grades/echo/upload.csv")
FEEDBACK = Path("grades/echo/feedback.zip")
COMMENT = "- Stage 2 compares sums.\n- Hand it in again by 3 March 2027, 9:00."
MONDAY = "Monday, 1 March 2027, 9:00 AM"
ENGLISH = (
    "Identifier,Full name,Status,Grade,Maximum grade,Grade can be changed,"
    "Last modified (submission),Online text,Last modified (grade),Feedback comments"
)
GERMAN = (
    "ID,Vollständiger Name,Status,Bewertung,Bestwertung,Änderbar,Zuletzt geändert (Abgabe),"
    "Texteingabe online,Zuletzt geändert (Bewertung),Feedback als Kommentar"
)


@pytest.mark.parametrize("delimiter", [",", ";", "\t"])
def test_canvas_imports_the_marks_and_changes_nothing_else(delimiter: str) -> None:
    text = CANVAS.format("", "", "1", "").replace(",Section", ",SIS Login ID,Section")
    text = text.replace(",A,", ",login,A,").replace("Possible,", "Possible,,")
    Path("export.csv").write_text(text.replace(",", delimiter))
    grade()
    points = {7: 8.0, 8: 5.0}
    assert canvas_marks(UPLOAD, points) == {(1, 7): 8, (2, 7): 6}
    assert canvas_marks(UPLOAD.with_name("differing.csv"), points) == {(3, 7): 4}


def hand_in_every_form() -> dict[int, tuple[str, bytes]]:
    """Grade a class, and return what Canvas attaches for each student."""
    files = {
        "ann_1_11_link_2_echo.IPYNB": nb("4", "echo"),
        "bo_LATE_2_12_work.zip": zipped({"work/echo.ipynb": nb("3", "echo")}),
        "cy_3_13_echo.py": b"2",
        "di_4_14_echo.html": b"<html>",
    }
    Path("in.zip").write_bytes(zipped(files))
    grade()
    uploads = {(1, 11): "link_2_echo.IPYNB", (2, 12): "work.zip", (3, 13): "echo.py"}
    return canvas_comments(FEEDBACK, uploads | {(4, 14): "echo.html"})


def test_canvas_feedback_opens_under_the_name_of_the_upload() -> None:
    attached = dict(hand_in_every_form().values())

    notebook = nbformat.reads(attached["link_2_echo.IPYNB"].decode(), as_version=4)
    nbformat.validate(notebook)
    assert {cell.cell_type for cell in notebook.cells} == {"markdown"}
    assert "8 of 8 points" in notebook.cells[1].source
    with zipfile.ZipFile(io.BytesIO(attached["work.zip"])) as archive:
        assert archive.read("feedback.html") == Path("grades/echo/feedback/2.html").read_bytes()
    assert not ast.parse(attached["echo.py"]).body and b"4 of 8 points" in attached["echo.py"]
    assert attached["echo.html"] == Path("grades/echo/feedback/4.html").read_bytes()


def test_feedback_that_is_handed_in_neither_earns_nor_costs_a_mark() -> None:
    files = {
        f"s_{user}_{user}0_{name}": content
        for user, (name, content) in hand_in_every_form().items()
    }
    Path("in.zip").write_bytes(zipped(files))
    grade("in.zip --lab echo")
    assert table("score") == ["4", "3", "2", ""]
    assert grade("in.zip --lab echo --out new").count("the grader's feedback") == 2
    assert table("status", "new/echo/grades.csv") == ["unusable"] * 4


def test_canvas_gets_no_feedback_that_would_not_open() -> None:
    files = {
        "ann_1_11_report.PDF": b"%PDF-1.4",
        "bo_2_12_notes.txt": b"Sorry.",
        "bo_2_22_echo.docx": nb("3", "echo"),
        "cy_3_13_echo.ipynb": nb("2", "echo"),
        "cy_3_23_report.pdf": b"%PDF-1.4",
        "di_4_14_work.tar.gz": b"",
    }
    Path("in.zip").write_bytes(zipped(files))
    _, _, to_send = grade().partition("send them yourself")
    attached = canvas_comments(FEEDBACK, {(2, 12): "notes.txt", (3, 13): "echo.ipynb"})
    assert set(attached) == {2, 3} and b"6 of 8 points" in attached[2][1]
    assert [name in to_send for name in ("Ann", "Bo", "Cy", "Di")] == [True, False, False, True]


def grade_groups(folders: list[str], arguments: str = "in.zip") -> str:
    """Grade two groups. The first has 7 and 8, and the second has 9."""
    header = ENGLISH.replace("Status,", "Status,Group,")
    members = {7: ("Ann Lee", "Reds"), 8: ("Bo Li", "Reds"), 9: ("Cy Wu", "Blues")}
    rows = [
        [f"Participant {number}", name, "Submitted", group, "", "8.00", "Yes", MONDAY, "", "-", ""]
        for number, (name, group) in members.items()
    ]
    Path("sheet.csv").write_bytes(worksheet(header, rows))
    download({f"{each}/x.ipynb": 4 if "Reds" in each else 1 for each in folders})
    return grade(arguments, roster="sheet.csv")


GROUP_FOLDERS = ["Reds_9_assignsubmission_file", "Blues_7_assignsubmission_file"]
MEMBER_FOLDERS = ["Reds-Bo Li_8_assignsubmission_file_", "Blues-Cy Wu_9_assignsubmission_file_"]


@pytest.mark.parametrize(
    ("folders", "groups"), [(GROUP_FOLDERS, {9: [7, 8], 7: [9]}), (MEMBER_FOLDERS, None)]
)
def test_every_member_of_a_moodle_group_gets_its_mark_and_its_feedback(
    folders: list[str], groups: dict[int, list[int]] | None
) -> None:
    assert "missing" not in grade_groups(folders)
    moodle = MoodleAssignment(maximum=8, grades={}, groups=groups)
    moodle.upload_worksheet(UPLOAD)
    moodle.upload_feedback(FEEDBACK)
    assert {number: each.mark for number, each in moodle.grades.items()} == {7: 8, 8: 8, 9: 2}
    pages = {number: each.files["feedback.html"] for number, each in moodle.grades.items()}
    assert [b"<title>Reds " in pages[number] for number in (7, 8, 9)] == [True, True, False]


def test_a_members_own_file_changes_neither_mark_nor_feedback_of_the_partner() -> None:
    download({"Reds_9_assignsubmission_file/x.ipynb": 3}, name="own.zip")
    said = grade_groups(GROUP_FOLDERS, "in.zip own.zip --student 8")
    moodle = MoodleAssignment(maximum=8, grades={}, groups={9: [7, 8], 7: [9]})
    moodle.upload_worksheet(UPLOAD)
    moodle.upload_feedback(FEEDBACK)
    assert (moodle.grades[7].mark, moodle.grades[8].mark) == (8, 6)
    assert b"<strong>8</strong>" in moodle.grades[7].files["feedback.html"]
    assert "Bo Li" in said.partition("send them yourself")[2]


def test_a_number_in_a_groups_name_does_not_misdirect_its_feedback() -> None:
    download({"team_20_1_11_x.ipynb": 4, "7_2_12_x.ipynb": 3})
    grade()
    assert set(canvas_comments(FEEDBACK, {(1, 11): "x.ipynb", (2, 12): "x.ipynb"})) == {1, 2}


def test_an_emailed_files_feedback_has_the_form_of_the_upload_in_canvas() -> None:
    Path("late.py").write_text("1")
    grade("in.zip late.py --student Cy")
    uploads = {(user, 10 + user): "x.ipynb" for user in (1, 2, 3)}
    _, content = canvas_comments(FEEDBACK, uploads)[3]
    assert "Graded from late.py" in nbformat.reads(content.decode(), 4).cells[1].source


def test_the_review_has_the_marks_as_the_lms_gets_them() -> None:
    export(bo="7.50")
    grade()
    review = text_of(Path("grades/echo/review.html"))
    assert "Score of 4 Scaled to 8" in review and "Ann (1) 4 8 graded" in review
    assert "differing.csv" in review and "Bo (2) 7.50 6 " in review


def worksheet(header: str, rows: list[list[str]]) -> bytes:
    text = io.StringIO()
    csv.writer(text).writerows([header.split(","), *rows])
    return text.getvalue().encode()


def grade_moodle(header: str, participant: str, date: str) -> str:
    """Grade Ann, who has a comment in Moodle, and Bo, who has only a draft."""
    rows = [
        [f"{participant}7", "Ann Lee", "Submitted", "", "10.00", "Yes", date, "", date, COMMENT],
        [
            f"{participant}8",
            "Bo Li",
            "Draft (not submitted)",
            "",
            "10.00",
            "Yes",
            date,
            "",
            "-",
            "",
        ],
    ]
    Path("sheet.csv").write_bytes(worksheet(header, rows))
    download({f"{who}_assignsubmission_file/x.ipynb": 2 for who in ("Ann Lee_7", "Bo Li_8")})
    return grade(roster="sheet.csv")


def commented() -> dict[int, MoodleGrade]:
    return {7: MoodleGrade(modified=datetime(2027, 3, 1, 9, 0, 30), comment=COMMENT)}


def test_moodle_takes_every_mark_in_the_order_of_the_summary_and_keeps_its_comments() -> None:
    summary = grade_moodle(ENGLISH, "Participant ", MONDAY)
    assert summary.index(str(UPLOAD)) < summary.index(str(FEEDBACK)) < summary.index("marks first")
    moodle = MoodleAssignment(maximum=10, grades=commented())
    moodle.upload_worksheet(UPLOAD)
    moodle.upload_feedback(FEEDBACK)
    assert [(each.mark, each.comment) for each in moodle.grades.values()] == [(5, COMMENT), (5, "")]
    assert moodle.grades[8].files["feedback.html"].startswith(b"<!DOCTYPE html>")

    reversed_order = MoodleAssignment(maximum=10, grades={})
    reversed_order.upload_feedback(FEEDBACK)
    reversed_order.upload_worksheet(UPLOAD)
    assert reversed_order.grades[8].mark is None


def test_a_german_moodle_needs_the_checkbox_that_the_summary_names() -> None:
    assert MOODLE_CHECKBOX in grade_moodle(GERMAN, "Teilnehmer/in", "Montag, 1. März 2027, 09:00")
    moodle = MoodleAssignment(
        maximum=10,
        grades=commented(),
        participant="Teilnehmer/in",
        id_title="ID",
        mark_title="Bewertung",
        date_title="Zuletzt geändert (Bewertung)",
        comment_title="Feedback als Kommentar",
    )
    moodle.upload_worksheet(UPLOAD)
    assert moodle.grades[7].mark is None
    moodle.upload_worksheet(UPLOAD, is_ticked=True)
    assert (moodle.grades[7].mark, moodle.grades[7].comment) == (5, COMMENT)


def test_a_draft_is_graded_and_listed() -> None:
    assert "not submitted (1):\n    Bo Li\n" in grade_moodle(ENGLISH, "Participant ", MONDAY)
    assert ["draft" in reasons for reasons in table("review")] == [False, True]


def test_a_draft_without_a_score_is_not_called_graded() -> None:
    grade_moodle(ENGLISH, "Participant ", MONDAY)
    download({"Ann Lee_7_assignsubmission_file/x.ipynb": 2})
    with zipfile.ZipFile("in.zip", "a") as archive:
        archive.writestr("Bo Li_8_assignsubmission_file/report.pdf", "%PDF")
    said = grade("in.zip --out new", roster="sheet.csv")
    assert "Bo Li: unusable" in said and "draft" not in said


def test_a_worksheet_that_moodle_would_refuse_is_pointed_out() -> None:
    header = ENGLISH.partition(",Last modified (grade)")[0]
    assert "lacks the column 'Last modified (grade)'" in grade_moodle(header, "Participant ", "-")
    header = ENGLISH.replace("(grade)", "(mark)")
    assert "lacks the column" not in grade_moodle(header, "Participant ", "-")


@pytest.mark.parametrize("comment", ["", "-", COMMENT, "bis 3. März 2027, 09:00"])
@pytest.mark.parametrize(
    "date",
    [
        "-",
        "lundi 1 mars 2027, 09 h 00",
        "2027年03月1日 星期一 09:00",
        "1.3.27 9:00",
        "١ مارس ٢٠٢٧، ٩:٠٠",
    ],
)
def test_a_translated_upload_ends_with_the_date_of_the_grade(date: str, comment: str) -> None:
    row = ["Teilnehmer/in7", "Ann Lee", "Abgegeben", "", "10,00", "Ja", date, "", date, comment]
    roster = Roster(worksheet(GERMAN, [row]))
    upload = roster.filled("Bewertung", {"Ann Lee": "5"}).decode("utf-8-sig")
    header, marked_row = csv.reader(upload.splitlines())
    assert (header[-1], marked_row[-1]) == ("Zuletzt geändert (Bewertung)", date)
