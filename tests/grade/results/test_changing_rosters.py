"""A student's work stays theirs when rosters change, and `--undo` takes back just one import."""

import csv
import zipfile
from pathlib import Path

import pytest

from labkit.grade.results.gradebook import Defence, Gradebook
from labkit.grade.submissions.identities import link
from labkit.grade.submissions.roster import Roster
from tests.grade.results.test_marks import (
    CANVAS_ON_TIME,
    add_rows,
    feedback_zip,
    grade,
    here,  # noqa: F401  (a fixture)
    refusal,
    row,
)
from tests.grade.submissions.test_collect import nb, zipped
from tests.harness.courses import labkit

ANN = '"Lee, Ann",1,ann@uni.edu,A,,'
BO = '"Li, Bo",2,bo@uni.edu,A,,'
CY = '"Wu, Cy",3,cy@uni.edu,A,,'
WRONG_TIME = ("--handed-in", "2027-02-02 09:00")


def canvas(*rows: str) -> str:
    return "\n".join(["Student,ID,SIS Login ID,Section,echo (11),echo defence (12)", *rows])


def moodle(*students: str, day: int = 1) -> str:
    """Return a worksheet for students such as "7,Ann Lee,ann@uni.edu", whose email may be empty."""
    header = "Identifier,Full name,Email,Status,Grade,Maximum Grade,Last modified (submission)"
    details = f'Submitted,,10.00,"Monday, {day} March 2027, 1:05 PM"'
    return "\n".join([header, *(f"Participant {student},{details}" for student in students)])


def saved(roster: str) -> str:
    Path("export.csv").write_text(roster)
    return "export.csv"


def moodle_file(name: str, participant: int) -> str:
    return f"{name}_{participant}_assignsubmission_file/echo.ipynb"


def uploaded(kind: str = "marks") -> dict[str, str]:
    """Return the marks in an upload of Canvas or Moodle, by the student's name."""
    rows = list(csv.reader(Path(f"grades/upload/echo-{kind}.csv").read_text("utf-8").splitlines()))
    is_moodle = "Grade" in rows[0]
    return {cells[1 if is_moodle else 0]: cells[4] for cells in rows[1:]}


def record_on_paper(mark: str, *options: str) -> str:
    Path("marks.csv").write_text(f"student,correct,asked,lab,word\n{mark},5,echo,paper 1")
    result = labkit("defence", "marks.csv", *options)
    assert result.exit_code == 0, result.output
    return result.output


@pytest.mark.parametrize(
    ("earlier", "roster", "text", "id"),
    [
        # Another LMS.
        ([moodle("7,Ann Lee,ann@uni.edu")], canvas(ANN), "ann@uni.edu", "1"),
        ([canvas(ANN)], moodle("7,Ann Lee,ann@uni.edu"), "1", "ann@uni.edu"),
        ([canvas(ANN)], moodle("7,Ann Lee,"), "1", "Ann Lee"),
        ([canvas(ANN, '"Lee, Ann",4,al@uni.edu,A,,')], moodle("7,Ann Lee,"), "4", None),
        # Another name and address, and a namesake who joins or leaves.
        ([moodle("7,Ann Lee,a@x", "8,Bo,b@x")], moodle("7,Ann Wu,w@x", "8,Bo,b@x"), "a@x", "w@x"),
        ([moodle("7,Ann,")], moodle("7,Ann,", "9,Ann,"), "Ann", None),
        ([moodle("7,Ann,", "9,Ann,")], moodle("7,Ann,"), "Ann (7)", "Ann"),
        ([moodle("7,Ann,", "9,Ann,")], moodle("7,Ann,"), "Ann (9)", None),
        # A new address in another assignment, and a number that is filled in or corrected.
        ([moodle("7,Ann,a@x", "8,Bo,b@x")], moodle("17,Ann,w@x", "18,Bo,b@x"), "Ann", "w@x"),
        ([moodle("7,Ann,a@x"), moodle("7,Ann,w@x")], moodle("17,Ann,w@x"), "a@x", "w@x"),
        (["id,login,name\n,al,Ann\n2,bl,Bo"], "id,login,name\n1,al,Ann\n2,bl,Bo", "al", "1"),
        (["id,login,name\n9,al,Ann\n2,bl,Bo"], "id,login,name\n1,al,Ann\n2,bl,Bo", "9", "1"),
        # Somebody leaves, and a classmate's name or address is similar.
        ([moodle("7,Wang Yang,", "8,Yang Wang,")], moodle("8,Yang Wang,"), "Wang Yang", None),
        ([moodle("7,Wang Yang,", "8,Bo,")], moodle("19,Yang Wang,", "18,Bo,"), "Wang Yang", None),
        (["id,email\njo,jo@uni\nj2,jo@home"], "id,email\nj2,jo@home", "jo", None),
        # A faulty roster has been corrected.
        (["id,email\n1,b@x\n2,a@x", "id,email\n1,a@x\n2,b@x"], "email\na@x\nb@x", "1", "a@x"),
        (["id,email\n1,b@x\n2,a@x"], "id,email\n1,a@x\n2,b@x", "a@x", "1"),
    ],
)
def test_a_roster_finds_students_by_former_ids_but_never_a_classmate(earlier, roster, text, id):
    others = [Roster(other.encode()) for other in earlier]
    student = link(Roster(roster.encode()), others).find(text)
    assert (student and student.id) == id


@pytest.mark.usefixtures("slow")
def test_the_work_of_a_student_who_leaves_stays_theirs() -> None:
    files = {moodle_file("Wang Yang", 7): 10, moodle_file("Yang Wang", 8): 3}
    grade(files, roster=saved(moodle("7,Wang Yang,", "8,Yang Wang,")))
    said = grade({moodle_file("Yang Wang", 8): 3}, roster=saved(moodle("8,Yang Wang,")))
    assert uploaded() == {"Yang Wang": "3"}
    assert "Wang Yang: the student is not on the roster" in said
    assert len(feedback_zip()) == 1 and "not in that zip" not in said


@pytest.mark.usefixtures("slow")
def test_a_new_email_address_keeps_the_earlier_attempt_and_its_adjustment() -> None:
    file = moodle_file("Ann Lee", 7)
    grade({file: 9}, roster=saved(moodle("7,Ann Lee,ann@uni.edu")))
    add_rows("adjustments", "ann@uni.edu,echo,add 1,,")
    said = grade({file: 10}, roster=saved(moodle("7,Ann Lee,lee@uni.edu", day=3)))
    assert uploaded() == {"Ann Lee": "10"} and "(lee@uni.edu): 9 -> 10" in said
    assert "Allow updating records" in said and "Allow updating records" not in grade()


@pytest.mark.usefixtures("slow")
def test_a_row_for_a_student_who_has_joined_since_asks_for_a_new_roster() -> None:
    grade({CANVAS_ON_TIME: 9}, roster=saved(canvas(ANN)))
    record_on_paper("1,4", "--roster", saved(canvas(ANN, BO)))
    add_rows("adjustments", "2,echo,excused,,")
    assert "labkit grade --lab echo --roster FILE" in grade()
    grade(None, "--lab", "echo", "--roster", "export.csv")
    assert uploaded() == {"Lee, Ann": "9", "Li, Bo": "EX"}


@pytest.mark.usefixtures("slow")
def test_a_mark_by_hand_without_a_submission_has_a_page_in_moodles_zip() -> None:
    grade({moodle_file("Ann Lee", 7): 9}, roster=saved(moodle("7,Ann Lee,", "8,Bo Li,", "9,Cy,")))
    add_rows("adjustments", "Bo Li,echo,3,Shown in the office hour,")
    grade()
    with zipfile.ZipFile("grades/upload/echo-feedback.zip") as archive:
        assert len(archive.namelist()) == 2
        assert b"office hour" in archive.read("Bo Li_8_assignsubmission_file/feedback.html")


@pytest.mark.usefixtures("slow")
def test_a_group_may_be_written_in_the_ids_of_another_lms() -> None:
    grade({CANVAS_ON_TIME: 5}, roster=saved(canvas(ANN, BO)))
    add_rows("groups", "Otters,1,\nOtters,2,")
    worksheet = moodle("7,Ann Lee,ann@uni.edu", "8,Bo Li,bo@uni.edu")
    grade({"Otters.ipynb": 9}, roster=saved(worksheet))
    assert uploaded() == {"Ann Lee": "9", "Bo Li": "9"}


@pytest.mark.usefixtures("slow")
def test_defences_under_two_ids_are_one_students() -> None:
    grade({moodle_file("Ann Lee", 7): 6}, roster=saved(moodle("7,Ann Lee,ann@uni.edu")))
    record_on_paper("ann@uni.edu,2", "--roster", saved(canvas(ANN)))
    record_on_paper("1,4")
    assert uploaded("defence") == {"Lee, Ann": "4"}
    with Gradebook(Path("grades")) as book:
        book.record_defence(Defence("1", "echo", "otter", correct=3, asked=5, message=""))
    assert "were removed" in record_on_paper("ann@uni.edu,")
    assert uploaded("defence") == {"Lee, Ann": "3"}


@pytest.mark.usefixtures("slow")
def test_a_defence_without_a_row_in_the_upload_is_named() -> None:
    grade({moodle_file("Ann Lee", 7): 6}, roster=saved(moodle("7,Ann Lee,", "8,Ann Lee,")))
    worksheet = saved(moodle("17,Ann Lee,", "18,Ann Lee,"))
    assert "no row for Ann Lee (7)" in record_on_paper("Ann Lee (7),4", "--roster", worksheet)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("email", ["", "ann@uni.edu"])
@pytest.mark.parametrize("has_roster_first", [False, True])
def test_moodles_number_tells_a_namesake_who_joins_apart(email, has_roster_first) -> None:
    ann = f"7,Ann Lee,{email}"
    if has_roster_first:
        grade({moodle_file("Ann Lee", 7): 3}, roster=saved(moodle(ann)))
    for participant, score in ((7, 3), (9, 10)):
        file = moodle_file("Ann Lee", participant)
        Path("in.zip").write_bytes(zipped({file: nb(str(score), "echo")}))
        grade(None, "in.zip")
    grade(None, "--lab", "echo", "--roster", saved(moodle(ann, "9,Ann Lee,")))
    rows = csv.DictReader(Path("grades/upload/echo-marks.csv").read_text("utf-8-sig").splitlines())
    assert [cells["Grade"] for cells in rows] == ["3", "10"]


@pytest.mark.usefixtures("slow")
def test_a_file_that_was_imported_for_two_students_is_listed() -> None:
    Path("mail.ipynb").write_bytes(nb("10", "echo"))
    assert "to review" not in grade(None, "mail.ipynb", "--student", "ann")
    assert "imported for ann and for bo" in grade(None, "mail.ipynb", "--student", "bo")
    add_rows("groups", "Otters,ann,\nOtters,bo,")
    assert "to review" not in grade()


@pytest.mark.usefixtures("slow")
def test_a_worksheet_that_comes_alone_must_be_for_the_same_assignment() -> None:
    files = {moodle_file("Ann Lee", 7): 9, moodle_file("Bo Li", 8): 3}
    grade(files, roster=saved(moodle("7,Ann Lee,", "8,Bo Li,")))
    for other in (moodle("17,Ann Lee,", "18,Bo Li,"), moodle("8,Ann Lee,", "7,Bo Li,")):
        assert "the same assignment" in refusal("--lab", "echo", "--roster", saved(other))
    grade(None, "--lab", "echo", "--roster", saved(moodle("7,Ann Wu,", "8,Bo Li,", "9,Cy,")))
    assert uploaded() == {"Ann Wu": "9", "Bo Li": "3"}


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("ann", ["1", "ann@uni.edu"])
def test_a_group_keeps_the_work_and_the_extension_of_a_member_who_leaves(ann: str) -> None:
    grade({"ann_LATE_1_11_echo.ipynb": 9}, roster=saved(canvas(ANN, BO, CY)))
    add_rows("groups", f"Otters,{ann},\nOtters,2,")
    add_rows("extensions", f"{ann},echo,2027-03-04")
    said = grade(None, "--lab", "echo", "--roster", saved(canvas(BO, CY)))
    assert uploaded() == {"Li, Bo": "9"} and "is not used" not in said


@pytest.mark.usefixtures("slow")
def test_a_first_worksheet_that_comes_alone_must_fit_the_stored_files() -> None:
    files = {moodle_file("Ann Lee", 7): nb("9", "echo"), moodle_file("Bo Li", 8): nb("3", "echo")}
    Path("in.zip").write_bytes(zipped(files))
    grade(None, "in.zip")
    for other in (moodle("17,Ann Lee,", "18,Bo Li,"), moodle("8,Ann Lee,", "7,Bo Li,")):
        assert "the same assignment" in refusal("--lab", "echo", "--roster", saved(other))


@pytest.mark.usefixtures("slow")
def test_a_group_keeps_the_extension_of_a_leaver_who_uploaded_nothing() -> None:
    grade({"bo_LATE_2_12_echo.ipynb": 10}, roster=saved(canvas(ANN, BO, CY)))
    add_rows("groups", "Otters,1,\nOtters,2,")
    add_rows("extensions", "ann@uni.edu,echo,2027-03-04")
    grade(None, "--lab", "echo", "--roster", saved(canvas(BO, CY)))
    assert uploaded() == {"Li, Bo": "10"}


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("was_listed", [True, False])
def test_a_group_keeps_a_leavers_work_from_before_the_first_roster(was_listed: bool) -> None:
    Path("in.zip").write_bytes(zipped({moodle_file("Ann Lee", 7): nb("9", "echo")}))
    grade(None, "in.zip")
    if was_listed:
        grade(None, "--lab", "echo", "--roster", saved(moodle("7,Ann Lee,a@x", "8,Bo,b@x")))
    add_rows("groups", f"Otters,{'a@x' if was_listed else 'Ann Lee'},\nOtters,b@x,")
    grade(None, "--lab", "echo", "--roster", saved(moodle("8,Bo,b@x")))
    assert uploaded() == {"Bo": "9"}


@pytest.mark.usefixtures("slow")
def test_a_name_that_two_students_have_is_refused() -> None:
    grade({moodle_file("Ann", 7): 9}, roster=saved(moodle("7,Ann,a@x", "8,Ann,b@x")))
    Path("mail.ipynb").write_bytes(nb("10", "echo"))
    assert "--student a@x or b@x" in refusal("mail.ipynb", "--student", "Ann")


@pytest.mark.usefixtures("slow")
def test_a_roster_that_is_refused_is_not_stored() -> None:
    grade({CANVAS_ON_TIME: 9}, roster=saved(canvas(ANN)))
    add_rows("groups", "bo,1,")
    assert "also names" in refusal("--lab", "echo", "--roster", saved(canvas(ANN, BO)))
    grade()


@pytest.mark.usefixtures("slow")
def test_a_roster_with_swapped_logins_is_questioned_and_once_undone_not_believed() -> None:
    grade({"1.ipynb": 9, "2.ipynb": 3}, roster=saved("id,login\n1,ann\n2,bo"))
    said = grade(None, "--lab", "echo", "--roster", saved("id,login\n1,bo\n2,ann"))
    assert "gives ann, bo to other students" in said
    grade(None, "--undo", "2")
    for is_warned in (True, False):
        said = grade(None, "--lab", "echo", "--roster", saved("id,login\n1,ann\n2,bo"))
        assert ("to other students" in said) == is_warned
    grade(None, "--lab", "echo", "--roster", saved("login\nann\nbo"))
    assert (row(0)["student"], row(0)["score"]) == ("ann", "9")


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("files", "roster", "pages"),
    [
        (
            [CANVAS_ON_TIME, "bo_2_12_echo.ipynb"],
            canvas(ANN, BO),
            ["ann_1_11_feedback.html", "bo_2_12_feedback.html"],
        ),
        (
            [moodle_file("Otters", 5)],
            moodle("7,Ann,ann@uni.edu", "8,Bo,bo@uni.edu"),
            [f"{who}_assignsubmission_file/feedback.html" for who in ("Ann_7", "Bo_8")],
        ),
    ],
    ids=["both-upload-the-same", "under-the-groups-name"],
)
def test_each_partner_has_a_page_in_the_zip(files, roster, pages) -> None:
    Path("grades").mkdir()
    Path("grades/groups.csv").write_text("group,student,lab\nOtters,ann,\nOtters,bo,")
    grade(dict.fromkeys(files, 9), roster=saved(roster))
    assert sorted(feedback_zip()) == pages


@pytest.mark.usefixtures("slow")
def test_a_page_never_goes_to_the_classmate_who_uploaded_the_file() -> None:
    grade({CANVAS_ON_TIME: 9}, roster=saved(canvas(ANN, BO)))
    Path("ann_1_12_echo.ipynb").write_bytes(nb("4", "echo"))
    assert "not in that zip" in grade(None, "ann_1_12_echo.ipynb", "--student", "2")
    assert feedback_zip() == ["ann_1_11_feedback.html"]


@pytest.mark.usefixtures("slow")
def test_undo_keeps_what_another_import_has_brought_too() -> None:
    grade({CANVAS_ON_TIME: 9}, roster=saved(canvas(ANN, BO)))
    second_download = {CANVAS_ON_TIME: 9, "bo_LATE_2_12_echo.ipynb": 10}
    for _ in range(2):  # A repetition is the same import.
        grade(second_download, *WRONG_TIME, roster="export.csv")
    said = grade(None, "--undo", "2")
    assert uploaded() == {"Lee, Ann": "9"} and "Li, Bo (2) no longer has a mark" in said
    assert "changed:" not in grade(None, "--undo", "2")  # as after an interruption

    assert "0 graded" in grade(second_download, roster="export.csv")
    assert uploaded() == {"Lee, Ann": "9", "Li, Bo": "8"}


@pytest.mark.usefixtures("slow")
def test_undo_takes_back_the_imports_roster_and_no_other() -> None:
    grade({CANVAS_ON_TIME: 9}, roster=saved(canvas(ANN, BO)))
    grade({CANVAS_ON_TIME: 9}, roster=saved(canvas(CY)))
    grade(None, "--undo", "2")
    assert uploaded() == {"Lee, Ann": "9"}

    grade({"cy_3_13_echo.ipynb": 4}, roster=saved(canvas(ANN, CY)))
    grade(None, "--undo", "1")
    assert uploaded() == {"Wu, Cy": "4"}


@pytest.mark.usefixtures("slow")
def test_undoing_the_only_roster_asks_for_one_and_removes_no_mark() -> None:
    Path("in.zip").write_bytes(zipped({moodle_file("Ann Lee", 7): nb("6", "echo")}))
    grade(None, "in.zip")
    grade(None, "--lab", "echo", "--roster", saved(moodle("7,Ann Lee,ann@uni.edu")))
    said = grade(None, "--undo", "2")
    assert "echo now has no roster" in said and "no longer has a mark" not in said


@pytest.mark.usefixtures("slow")
def test_undo_lists_the_change_of_a_student_whose_id_returns() -> None:
    file = moodle_file("Ann Lee", 7)
    grade({file: 6}, roster=saved(moodle("7,Ann Lee,ann@uni.edu")))
    grade({file: 10}, roster=saved(moodle("7,Ann Lee,lee@uni.edu", day=3)))
    said = grade(None, "--undo", "2")
    assert "8 -> 6" in said and "no longer has a mark" not in said


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    "arguments", [["in.zip", "--undo"], ["--undo", "7"], ["in.zip", "--undo", "1"]]
)
def test_an_undo_that_names_no_import_lists_them_and_changes_nothing(arguments) -> None:
    grade({CANVAS_ON_TIME: 9}, roster=saved(canvas(ANN, BO)))
    assert "echo: in.zip --roster export.csv" in refusal(*arguments)
    grade()
    assert uploaded() == {"Lee, Ann": "9"}


def test_an_upload_does_not_repeat_an_old_mark_from_the_export() -> None:
    grade({CANVAS_ON_TIME: 9}, roster=saved(canvas(ANN, BO.replace("A,,", "A,10,"))))
    assert uploaded() == {"Lee, Ann": "9"}


@pytest.mark.usefixtures("slow")
def test_a_result_that_arrives_after_an_undo_goes_to_no_other_notebook(monkeypatch) -> None:
    grade({CANVAS_ON_TIME: 9}, roster=saved(canvas(ANN, BO)))
    Path("wrong.ipynb").write_bytes(nb("10", "echo"))
    Path("right.ipynb").write_bytes(nb("3", "echo"))
    record = Gradebook.record

    def record_after_another_grader(*arguments):
        monkeypatch.setattr(Gradebook, "record", record)
        grade(None, "--undo", "2")
        grade(None, "right.ipynb", "--student", "2")
        record(*arguments)

    monkeypatch.setattr(Gradebook, "record", record_after_another_grader)
    grade(None, "wrong.ipynb", "--student", "2")
    assert uploaded() == {"Lee, Ann": "9", "Li, Bo": "3"}
