"""What `labkit grade` does with the record of its earlier commands."""

import json
import os
import shutil
import time
import zipfile
from pathlib import Path

import pytest

from labkit.catalog import current_course
from labkit.grade.grades import WrittenAnswer
from labkit.grade.results.record import RECORD, read_record
from labkit.grade.submissions.collect import collect
from labkit.grade.submissions.returned import FEEDBACK_NOTICE
from tests.grade.results.test_marks import (
    CANVAS,
    add_a_second_lab,
    answer,
    class_files,
    correct_the_lab,
    download,
    export,
    grade,
    jobs,
    sheet,
    table,
)
from tests.grade.results.test_stages_on_pages import text_of
from tests.grade.submissions.test_collect import nb, zipped

__all__ = ["jobs"]  # the fixture with the course, and with a judge that needs no simulation
pytestmark = pytest.mark.usefixtures("slow")

FOLDER = Path("grades/echo")
STRAY_FILES = {
    "report.pdf": b"%PDF-1.4",
    "feedback.py": f"# {FEEDBACK_NOTICE}\n".encode(),
    "starter.ipynb": nb("0", "echo"),
    "other.ipynb": answer(0, lab="other"),
    "damaged.ipynb": answer(4)[:-9],
    "work.rar": b"Rar!\x1a\x07\x00",
}
MOODLE = """\
Identifier,Full name,Email address,Status,Grade,Maximum Grade
Participant {},Ann Lee,ann@example.org,Submitted for grading{},{},8.00
"""


def hand_in(files: dict[str, bytes], name: str = "in.zip") -> None:
    Path(name).write_bytes(zipped(files | {"cy_3_13_x.ipynb": answer(2)}))


def age(file: str | Path, days: int) -> None:
    then = time.time() - days * 24 * 3600
    os.utime(file, (then, then))


def test_a_mark_that_rises_replaces_labkits_own_but_not_an_assistants() -> None:
    download({"ann_1_11_x.ipynb": 1, "bo_2_12_x.ipynb": 1, "cy_3_13_x.ipynb": 3})
    grade()
    export(ann=3, bo="2.00", cy=6)
    download({"ann_1_21_x.ipynb": 4, "bo_2_22_x.ipynb": 4, "cy_3_23_x.ipynb": 2})
    said = grade()
    assert (sheet(), sheet("differing.csv")) == ({"Bo": "8"}, {"Ann": "8", "Cy": "4"})
    facts = "wrote 6 for cy_3_13_x.ipynb; 4 is for cy_3_23_x.ipynb"
    assert facts in said and facts in text_of(FOLDER / "review.html")


def test_an_assistant_may_go_back_to_a_mark_that_labkit_once_gave() -> None:
    for score, shown in ((1, ""), (2, 2), (2, 4)):
        download({"ann_1_11_x.ipynb": score})
        export(ann=shown)
        os.utime("export.csv", (time.time() + 0.01,) * 2)  # A file's clock is coarse.
        grade()
    export(ann=2)
    download({"ann_1_11_x.ipynb": 4})
    assert "does not show the 2 as its own; labkit wrote 4" in grade()
    assert not (FOLDER / "upload.csv").exists()


@pytest.mark.parametrize(("score", "mark"), [(1, "2"), (4, "8")])
def test_late_work_does_not_replace_punctual_work_unseen(score: int, mark: str) -> None:
    download({"ann_1_11_x.ipynb": 2})
    grade()
    export(ann=4)
    download({"ann_LATE_1_20_x.ipynb": 2})
    grade()
    download({"ann_LATE_1_21_x.ipynb": score})
    assert f"wrote 4 for ann_1_11_x.ipynb; {mark} is for the late ann_LATE_1_21_x" in grade()
    assert sheet("differing.csv") == {"Ann": mark}


def test_a_single_notebook_continues_the_marks_of_the_class() -> None:
    grade()
    export(cy=4)
    Path("echo.ipynb").write_bytes(nb("3", "echo"))
    grade("echo.ipynb --student cy")
    assert sheet("single/3/upload.csv") == {"Cy": "6"}
    export(cy=6)
    Path("echo.ipynb").write_bytes(nb("4", "echo"))
    grade("in.zip echo.ipynb --student cy")
    assert sheet()["Cy"] == "8"


def test_a_stale_export_keeps_an_upload_that_would_not_change_and_gives_no_other() -> None:
    age("export.csv", days=1)
    grade()
    upload = (FOLDER / "upload.csv").read_bytes()
    assert "has not changed, but" in grade()
    assert (FOLDER / "upload.csv").read_bytes() == upload

    correct_the_lab()
    for said in (grade(), grade("in.zip --replace")):
        assert "So there is no upload.csv. Export the marks again" in said
        assert "Export the marks again" in text_of(FOLDER / "review.html")
        assert not (FOLDER / "upload.csv").exists() and table("score")[:3] == ["4", "4", "3"]
    export(ann=8, bo=6, cy=4)
    grade()
    assert sheet() == {"Ann": "8", "Bo": "8", "Cy": "6"}


def test_a_plain_class_list_is_never_stale() -> None:
    Path("export.csv").write_text("id,name\n1,Ann\n2,Bo\n3,Cy\n")
    download({"1.ipynb": 2})
    age("export.csv", days=30)
    grade()
    correct_the_lab()
    grade()
    assert table("echo", "grades/echo/upload.csv") == ["3"]


@pytest.mark.parametrize("name", STRAY_FILES)
@pytest.mark.parametrize("arguments", ["in.zip late.zip", "late.zip", "late.zip --replace"])
def test_a_file_that_is_no_answer_never_replaces_one(name: str, arguments: str) -> None:
    hand_in({"ann_1_11_x.ipynb": answer(4)})
    if "in.zip" not in arguments:
        grade()
    hand_in({f"ann_LATE_1_21_{name}": STRAY_FILES[name]}, "late.zip")
    assert "is no answer (1):\n    Ann (1)\n" in grade(f"{arguments} --lab echo")
    assert sheet() == {"Ann": "8", "Cy": "4"}
    assert f"the later ann_LATE_1_21_{name} does not count" in table("review")[0]
    assert "8 of 8 points" in text_of(FOLDER / "feedback/1.html")


def test_an_answer_that_does_not_load_is_listed_with_the_mark_before_it() -> None:
    hand_in({"ann_1_11_x.ipynb": answer(3)})
    grade()
    hand_in({"ann_1_21_x.ipynb": answer("does not load")})
    for _ in range(2):
        grade()
        assert "the earlier ann_1_11_x.ipynb earned 3 of 4" in table("review")[0]


def test_replace_drops_a_file_that_was_given_for_the_wrong_student() -> None:
    hand_in({"ann_1_11_report.pdf": STRAY_FILES["report.pdf"]})
    Path("bo.ipynb").write_bytes(answer(4))
    grade("in.zip bo.ipynb --student 1")
    grade("in.zip --replace")
    assert sheet() == {"Cy": "4"}


def test_a_second_column_is_refused_but_a_renamed_one_is_not() -> None:
    grade()
    reports = class_files()
    refusal = grade("in.zip --column Quiz", status=2)
    assert "are for 'Echo (7)', and not for 'Quiz (8)'" in refusal
    assert "--stage" in refusal and "--out" in refusal and class_files() == reports

    titles = "Week 1 (7),Week 1 7 (8)"
    Path("export.csv").write_text(CANVAS.format(*[""] * 4).replace("Echo (7),Quiz (8)", titles))
    assert "for 'Week 1 (7)'" in grade()
    export()
    grade("in.zip --column Quiz --replace")
    assert "for 'Quiz (8)'" in grade()


def test_a_second_assignment_in_moodle_is_refused() -> None:
    for participant, status in ((7, 0), (7, 0), (90, 2)):
        Path("export.csv").write_text(MOODLE.format(participant, "", ""))
        download({f"Ann Lee_{participant}_assignsubmission_file/x.ipynb": 2})
        said = grade(status=status)
    assert "for another assignment in Moodle" in said


def test_a_student_keeps_their_answer_when_a_roster_gives_them_another_id() -> None:
    Path("in.zip").write_bytes(zipped({"Ann Lee_7_assignsubmission_file/x.ipynb": answer(3)}))
    grade(roster="")
    Path("export.csv").write_text(MOODLE.format(7, "", ""))
    Path("in.zip").write_bytes(zipped({"Ann Lee_7_assignsubmission_file/x.ipynb": nb("0", "echo")}))
    for roster, student in (("export.csv", "ann@example.org"), ("", "Ann Lee")):
        grade(roster=roster)
        assert (table("student"), table("score")) == ([student], ["3"])


def test_reports_without_a_record_adopt_their_marks_and_their_first_column() -> None:
    grade()
    (FOLDER / RECORD).unlink()
    age(FOLDER / "upload.csv", days=1)
    age("export.csv", days=2)
    correct_the_lab()
    assert "Export the marks again" in grade()

    export(ann=8, bo=7, cy=4)
    grade()
    assert (sheet(), sheet("differing.csv")) == ({"Ann": "8", "Cy": "6"}, {"Bo": "8"})
    grade("in.zip --column Quiz", status=2)


@pytest.mark.parametrize("has_results", [True, False])
def test_reports_without_a_record_lose_no_mark(has_results: bool) -> None:
    add_a_second_lab()
    first = {"ann/x.ipynb": answer(4), "bo/x.ipynb": answer(1), "cy/x.ipynb": answer(2)}
    Path("first.zip").write_bytes(zipped(first))
    grade("first.zip")
    (FOLDER / RECORD).unlink()
    if not has_results:
        shutil.rmtree(FOLDER / "results")

    later = {"ann/x.pdf": b"%PDF", "bo/x.ipynb": answer(4), "bo/y.ipynb": answer(0, lab="again")}
    Path("in.zip").write_bytes(zipped(later | {"cy/x.ipynb": answer(2)}))
    refusal = grade("in.zip --lab echo", status=2)
    assert "Ann (1), who has no answer here\n  Bo (2), who also answers again" in refusal
    grade("first.zip")
    grade("in.zip --lab echo")
    assert sheet() == {"Ann": "8", "Bo": "2", "Cy": "4"}


@pytest.mark.parametrize("content", [b"{", b'{"version": 2}', b'{"version": 1, "new": 1}'])
def test_an_unreadable_record_is_reported_and_kept(content: bytes) -> None:
    grade()
    (FOLDER / RECORD).write_bytes(content)
    assert "Restore it from a backup" in grade(status=2)
    grade("in.zip --replace")
    assert (FOLDER / "replaced/1" / RECORD).read_bytes() == content


def grade_groups(ann: str, files: dict[str, bytes], status: int = 0) -> str:
    Path("export.csv").write_text(
        "Identifier,Full name,Status,Group,Grade,Maximum Grade\n"
        f"Participant 7,Ann Lee,Submitted,{ann},,8.00\n"
        "Participant 8,Bo Li,Submitted,Blue,,8.00\n"
        "Participant 9,Cy Young,Submitted,Red,,8.00\n"
    )
    paths = {f"{group}_assignsubmission_file/x.ipynb": each for group, each in files.items()}
    Path("in.zip").write_bytes(zipped(paths))
    return grade(status=status)


@pytest.mark.parametrize("blue", [{}, {"Blue_2": answer(0)}])
def test_a_member_who_keeps_an_earlier_answer_does_not_replace_the_groups_feedback(blue) -> None:
    grade_groups("Red", {"Red_1": answer(4)} | blue)
    said = grade_groups("Blue", {"Red_1": answer(4), "Blue_2": nb("0", "echo")})
    assert "send them yourself (1):\n    Ann Lee" in said
    assert table("score") == ["4", "0", "4"]
    with zipfile.ZipFile(FOLDER / "feedback.zip") as archive:
        assert b"<strong>0</strong>" in archive.read("Blue_2_assignsubmission_file/feedback.html")


def test_a_student_who_has_left_their_group_does_not_lose_their_mark() -> None:
    grade_groups("Red", {"Red_1": answer(4)})
    assert "no longer lists in their group" in grade_groups("Blue", {"Red_1": answer(4)}, status=2)


def test_a_stray_file_after_two_downloads_is_no_lost_work() -> None:
    hand_in({"ann_1_11_a.pdf": b"%PDF"})
    hand_in({"ann_1_21_x.ipynb": answer(3)}, "late.zip")
    grade("in.zip late.zip")
    hand_in({"ann_1_31_b.pdf": b"%PDF"})
    grade()
    assert sheet()["Ann"] == "6"


def test_the_text_of_a_file_for_the_wrong_student_is_dropped() -> None:
    notebook = json.loads(answer(3))
    notebook["cells"].append({"cell_type": "markdown", "source": "<!-- written: why -->\nBo's."})
    for content, texts in ((json.dumps(notebook).encode(), {"why": "Bo's."}), (answer(2), {})):
        Path("given.ipynb").write_bytes(content)
        grade("in.zip given.ipynb --student 1")
        assert read_record(FOLDER).attempts["1"].attempt.first.texts == texts


@pytest.mark.parametrize(
    ("path", "origin"), [("ann/y.py", "ann/x.py"), ("ann/x.py", "another hand-in's ann/x.py")]
)
def test_a_written_answer_may_come_from_an_earlier_download(path: str, origin: str) -> None:
    code = "# labkit lab: echo\nclass Echo(Node): pass\n"
    Path("in.zip").write_bytes(zipped({"ann/x.py": f"{code}# written: why\n# Because.".encode()}))
    Path("late.zip").write_bytes(zipped({path: code.encode()}))
    collection = collect([Path("in.zip"), Path("late.zip")], current_course())
    counting = collection.attempts["ann"].first
    assert counting.submission.file == path
    assert counting.written == {"why": WrittenAnswer("Because.", origin)}


def test_an_archive_beside_an_unchanged_answer_costs_no_mark() -> None:
    hand_in({"ann_1_11_x.ipynb": answer(3)})
    grade()
    notebook = json.loads(answer(3))
    notebook["cells"].append({"cell_type": "markdown", "source": "<!-- written: why -->\nNew."})
    with_text = json.dumps(notebook).encode()
    hand_in({"ann_1_21_x.ipynb": with_text, "ann_1_22_report.rar": STRAY_FILES["work.rar"]})
    for _ in range(2):
        assert "report.rar was not read" in grade()
        assert sheet()["Ann"] == "6"


def test_a_later_weeks_folder_gives_no_first_mark_unseen() -> None:
    add_a_second_lab()
    hand_in({"ann_1_11_x.ipynb": answer("does not load")})
    grade()
    folder = zipped({"echo.ipynb": answer(4), "again.ipynb": answer(0, lab="again")})
    hand_in({"ann_1_21_all.zip": folder, "bo_2_22_all.zip": folder})
    for _ in range(2):
        grade("in.zip --lab echo")
        assert sheet() == {"Bo": "8", "Cy": "4"}
        assert "does not count" in table("review")[0] and "may be late" in table("review")[1]


def test_an_interrupted_command_does_not_make_its_export_stale() -> None:
    age("export.csv", days=1)
    (FOLDER / "grades.csv").mkdir(parents=True)
    grade(status=2)
    (FOLDER / "grades.csv").rmdir()
    grade()
    assert len(sheet()) == 3


def test_a_wrong_download_is_undone_as_the_summary_says() -> None:
    hand_in({"ann_1_11_x.ipynb": answer(4)}, "wrong.zip")
    grade("wrong.zip")
    export(ann=8)
    hand_in({"ann_1_12_x.ipynb": nb("0", "echo")})
    assert f"move {RECORD} away, and add --replace" in grade()
    (FOLDER / RECORD).unlink()
    assert "labkit wrote 8 for ann_1_11_x.ipynb" in grade("in.zip --replace")
    assert sheet("differing.csv") == {"Ann": "0"}


def test_a_title_may_call_the_whole_lab_a_stage() -> None:
    Path("export.csv").write_text(CANVAS.format(*[""] * 4).replace("Echo", "Stage 1: echo"))
    assert "for 'Stage 1: echo (7)'" in grade()
