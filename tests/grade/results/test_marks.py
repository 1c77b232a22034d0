"""`labkit grade` is a function of the course, the downloads and the roster.

The judge here reads a notebook's score from its only cell, so that a case takes no simulation.
`tests/grade/test_command.py` has the real one.
"""

import csv
import json
import os
import shutil
import zipfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

import pytest

from labkit.authoring.exercise import PUBLIC_SECRET
from labkit.catalog import Course, use_course
from labkit.grade.grades import STATUS_OF, UNSAFE, Grade, GradingResult, Job
from labkit.grade.judging.workers import Pool, SandboxSettings
from labkit.grade.results.files import file_name
from labkit.grade.submissions import limits
from tests.grade.submissions.test_collect import nb, zipped
from tests.harness.courses import labkit, replace_in, snapshot

CLASS = {"ann_1_11_x.ipynb": 4, "bo_LATE_2_12_x.ipynb": 3, "cy_3_13_x.ipynb": 2}
CANVAS = """\
Student,ID,Section,Echo (7),Quiz (8)
Points Possible,,,8.00,5.00
Ann,1,A,{},5
Bo,2,A,{},5
Cy,3,A,{},5
Di,4,A,{},5
"""


@pytest.fixture(autouse=True)
def jobs(echo_course: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> list[Job]:
    """The jobs that have been judged, in a copy of the course that is the working directory."""
    shutil.copytree(echo_course, tmp_path, dirs_exist_ok=True)
    monkeypatch.chdir(tmp_path)
    use_course(tmp_path)
    judged_jobs = []

    @contextmanager
    def open_pool(course: Course, isolation: SandboxSettings, *_: object) -> Iterator[Pool]:
        def judge(job: Job) -> GradingResult:
            judged_jobs.append(job)
            text = job.notebook["cells"][0]["source"]
            if text in STATUS_OF:
                return GradingResult(Grade(status=text, message="it went so"))
            is_corrected = "CORRECTED" in Path("exercises/echo/checks.py").read_text()
            verdict = Grade(
                status="wrong",
                score=min(4, float(text) + is_corrected),
                max=4,
                sandbox=UNSAFE if isolation.unsafe else "bubblewrap",
                provisional=job.runs is not None,
            )
            return GradingResult(verdict)

        yield Pool(1, judge)

    monkeypatch.setattr("labkit.cli.grade.open_pool", open_pool)
    download(CLASS)
    export()
    return judged_jobs


def download(scores: dict[str, object], name: str = "in.zip", lab: str = "echo") -> None:
    Path(name).write_bytes(zipped({path: nb(str(score), lab) for path, score in scores.items()}))


def export(ann: object = "", bo: object = "", cy: object = "", di: object = "") -> None:
    Path("export.csv").write_text(CANVAS.format(ann, bo, cy, di))


def grade(arguments: str = "in.zip", *, roster: str = "export.csv", status: int = 0) -> str:
    options = ["--roster", roster] if roster else []
    result = labkit("grade", "--scheduler", "none", *arguments.split(), *options)
    assert result.exit_code == status, result.output
    return result.output


def sheet(name: str = "upload.csv") -> dict[str, str]:
    rows = list(csv.reader(Path("grades/echo", name).read_text("utf-8-sig").splitlines()))
    return {row[0]: row[-1] for row in rows[2:]}


def table(column: str, file: str = "grades/echo/grades.csv") -> list[str]:
    return [row[column] for row in csv.DictReader(Path(file).read_text("utf-8-sig").splitlines())]


def class_files() -> dict[Path, bytes]:
    files = [path for path in Path("grades").rglob("*") if path.is_file()]
    private_folders = {"results", "single", "trial"}
    return {path: path.read_bytes() for path in files if private_folders.isdisjoint(path.parts)}


def correct_the_lab() -> None:
    with Path("exercises/echo/checks.py").open("a") as file:
        file.write("\nCORRECTED = True\n")


def test_late_work_gets_its_raw_mark_and_missing_work_gets_none() -> None:
    before = Path("in.zip").read_bytes()
    said = " ".join(grade().split())
    assert sheet() == {"Ann": "8", "Bo": "6", "Cy": "4"}
    assert "deduction here (1): Bo (2) missing, and so without a mark (1): Di (4)" in said
    assert not Path("grades/echo/differing.csv").exists()
    assert Path("in.zip").read_bytes() == before


def test_a_feedback_page_shows_the_mark_that_is_uploaded() -> None:
    grade()
    page = Path("grades/echo/feedback/2.html").read_text("utf-8")
    assert '<strong>6</strong> <span class="soft">of 8 points' in page
    assert "earns 3 of 4 in the checks" in page


def test_a_different_mark_in_the_roster_is_never_in_the_upload() -> None:
    export(ann="8.00", bo="4.80", cy="EX", di="0.00")
    download(CLASS | {"di_LATE_4_14_x.ipynb": 1})
    said = grade()
    assert sheet() == {"Ann": "8"}
    assert sheet("differing.csv") == {"Bo": "6", "Cy": "4", "Di": "2"}
    assert "Cy (3): EX in the roster, 4 from labkit (labkit's record does not show the EX" in said

    export()
    grade()
    assert len(sheet()) == 4 and not Path("grades/echo/differing.csv").exists()


def test_after_a_correction_labkits_own_marks_are_told_from_an_assistants() -> None:
    grade()
    export(ann=8, bo=5, cy=4)
    correct_the_lab()
    for said in (grade(), grade()):
        assert "5 as its own; labkit wrote 6 for the late bo_LATE_2_12_x.ipynb" in said
        assert "; 8 is for the same file, unchanged)" in said
        assert sheet() == {"Ann": "8", "Cy": "6"}


def test_a_roster_in_another_encoding_is_refused_unless_that_is_named() -> None:
    Path("export.csv").write_bytes(CANVAS.format(*[""] * 4).replace("Ann", "李安").encode("gbk"))
    assert 'save as "CSV UTF-8"' in grade(status=2)
    assert "no encoding 'chinese-2'" in grade("in.zip --encoding chinese-2", status=2)
    assert "with --roster" in grade("in.zip --encoding gbk", roster="", status=2)
    assert not Path("grades").exists()
    assert "with 4 students, as Canvas's gradebook" in grade("in.zip --encoding gbk")
    assert sheet()["李安"] == "8"


def test_moodles_worksheet_says_who_is_late_and_protects_its_marks() -> None:
    Path("sheet.csv").write_text(
        "Identifier,Full name,Email address,Status,Grade,Maximum Grade\n"
        "Participant 7,Ann Lee,ann@uni.edu,Submitted for grading - 2 hours late,,10.00\n"
        "Participant 8,Bo Li,bo@uni.edu,Submitted for grading - Graded,9.00,10.00\n"
    )
    download({f"{who}_assignsubmission_file/x.ipynb": 2 for who in ("Ann Lee_7", "Bo Li_8")})
    assert "9.00 in the roster, 5 from labkit" in grade(roster="sheet.csv")
    assert table("late") == ["late", ""]
    assert table("Identifier", "grades/echo/upload.csv") == ["Participant 7"]
    assert table("Grade", "grades/echo/differing.csv") == ["5"]


@pytest.mark.parametrize("change", ["notebook", "lab", "points", "key", "labkit", "damaged result"])
def test_only_what_has_changed_is_graded_again(
    change: str, jobs: list[Job], monkeypatch: pytest.MonkeyPatch
) -> None:
    grade()
    reports = class_files()
    assert "0 to grade, 3 unchanged" in grade() and len(jobs) == 3
    assert reports[Path("grades/echo/grades.json")] == Path("grades/echo/grades.json").read_bytes()

    if change == "notebook":
        download(CLASS | {"cy_3_13_x.ipynb": 1})
    elif change == "lab":
        correct_the_lab()
    elif change == "points":
        replace_in(Path("course.toml"), '"echo"', '"echo"\npoints = 5')
        use_course(Path.cwd())
    elif change == "key":
        Path("course.key").write_text("another key" * 4)
        labkit("release", "--rekey", "course.key")
    elif change == "labkit":
        monkeypatch.setattr("labkit.course.files.versions.labkit_version", lambda: "99")
    else:
        next(Path("grades/echo/results").glob("*.json")).write_text("{")
    grade()
    assert len(jobs) == (4 if change in ("notebook", "damaged result") else 6)


def test_a_trial_has_no_upload_and_is_never_reused(monkeypatch: pytest.MonkeyPatch) -> None:
    assert "provisional" in grade("in.zip --seeds 1")
    assert not class_files()
    assert "3 to grade" in grade()

    reports = class_files()
    monkeypatch.setenv("LABKIT_ADVERSARY_RUNS", "2")
    assert "3 to grade" in grade()
    assert class_files() == reports
    assert {"upload.csv", "feedback.zip"}.isdisjoint(os.listdir("grades/echo/trial"))


def test_unsafe_marks_can_be_uploaded_but_never_pass_for_sandboxed_ones() -> None:
    said = grade("in.zip --unsafe")
    assert said.index("runs with your permissions") < said.index("echo: 3 graded")
    assert len(sheet()) == 3 and table("sandbox") == [UNSAFE] * 3 + [""]
    assert "made with --unsafe" in grade("in.zip --unsafe")
    assert Path("grades/echo/review.html").read_text("utf-8").count(", without a sandbox") == 3

    said = grade()
    assert "3 to grade" in said and "unsafe" not in said
    assert "sandbox" not in Path("grades/echo/review.html").read_text("utf-8")


def test_the_later_argument_counts_even_if_it_earns_less() -> None:
    download({"bo_2_5_x.ipynb": 0}, "more.zip")
    Path("first.ipynb").write_bytes(nb("1", "echo"))
    Path("echo.ipynb").write_bytes(nb("3", "echo"))
    said = grade("in.zip more.zip first.ipynb echo.ipynb --student Cy --student 4")
    assert sheet() == {"Ann": "8", "Bo": "0", "Cy": "2", "Di": "6"}
    assert "Cy (3): first.ipynb counts, in place of cy_3_13_x.ipynb" in said
    assert "Di (4): 3 of 4, for echo.ipynb" in said
    assert "send them yourself (1):\n    Di (4)" in said
    with zipfile.ZipFile("grades/echo/feedback.zip") as archive:
        assert "first.ipynb" in archive.read("cy_3_13_feedback.ipynb").decode()

    refusal = grade(status=2)
    assert "  Cy (3), who was graded for first.ipynb\n  Di (4), who was graded for echo" in refusal
    grade("in.zip --replace")
    assert not Path("grades/echo/feedback/4.html").exists()


@pytest.mark.parametrize("arguments", ["in.zip", "late.zip in.zip"])
def test_a_resubmission_in_a_late_download_is_not_dropped_by_accident(arguments: str) -> None:
    download({"cy_3_20_x.ipynb": 4}, "late.zip")
    grade("in.zip late.zip")
    assert "Cy (3), who was graded for the later cy_3_20_x.ipynb" in grade(arguments, status=2)
    assert sheet()["Cy"] == "8"
    download({**CLASS, "cy_3_20_x.ipynb": 4}, "complete.zip")
    grade("complete.zip")
    assert sheet()["Cy"] == "8"


def answer(score: object, name: str = "", lab: str = "echo") -> bytes:
    """Return a notebook whose program differs from any with another score or name."""
    notebook = json.loads(nb(str(score), lab))
    code = f"class Echo(Node): name = {f'{score}{name}'!r}"
    notebook["cells"].append({"cell_type": "code", "source": code})
    return json.dumps(notebook).encode()


def ann_hands_in(*scores: object) -> None:
    files = {f"ann_1_{n}_v{n}.ipynb": answer(score, str(n)) for n, score in enumerate(scores, 1)}
    Path("in.zip").write_bytes(zipped(files | {"bo_2_20_x.ipynb": answer(1)}))


@pytest.mark.parametrize("scores", [(3, 1, "does not load"), (1, 3, 2), (3, 0, 1, 2, 3)])
def test_the_best_answer_counts_and_alone_gets_the_secret_runs(scores, jobs: list[Job]) -> None:
    ann_hands_in(*scores)
    best = len(scores) - scores[::-1].index(3)  # Of equally good ones, the latest upload counts.
    said = " ".join(grade().split())
    assert sheet() == {"Ann": "6", "Bo": "2"}
    tie_count = scores.count(3) if scores.count(3) > 1 else 0
    secrets = [job.secret for job in jobs]
    assert secrets[:-2] == [None] * len(scores) + [PUBLIC_SECRET] * tie_count
    assert {None, PUBLIC_SECRET}.isdisjoint(secrets[-2:])
    assert ("tie, and only the first" in table("review")[0]) == bool(tie_count)
    sentence = f"{len(scores)} different answers, ann_1_{best}_v{best}.ipynb counts."
    assert said.count(sentence) == 1 and sentence in table("review")[0]
    with zipfile.ZipFile("grades/echo/feedback.zip") as archive:
        assert archive.namelist()[0].startswith(f"ann_1_{best}_")
        assert sentence in archive.read(archive.namelist()[0]).decode()
    assert "0 to grade, 2 unchanged" in grade()


@pytest.mark.parametrize(
    ("scores", "status", "reason"),
    [
        ((0, 1, 2, 3, 4, 4), "unusable", "more than 5 different answers"),
        ((0, "does not load"), "unusable", "ann_1_2_v2.ipynb has no score (it went so)"),
        ((4, "out of time"), "pending", "no mark until ann_1_2_v2.ipynb has a score"),
        (("needs review", 4), "needs review", "no mark until ann_1_1_v1.ipynb has a score"),
    ],
)
def test_there_is_no_mark_while_the_best_answer_is_unknown(scores, status, reason) -> None:
    ann_hands_in(*scores)
    is_pending = status == "pending"
    grade(status=int(is_pending))
    assert sheet() == {"Bo": "2"}
    assert table("status")[0] == status and reason in table("review")[0]
    assert f"{int(is_pending)} to grade" in grade(status=int(is_pending))


@pytest.mark.parametrize(("score", "marks"), [(3, {}), (4, {"Ann": "8"})])
def test_an_oversized_file_may_be_better_than_any_but_full_marks(score, marks, monkeypatch) -> None:
    monkeypatch.setattr(limits, "FILE_SIZE", replace(limits.FILE_SIZE, amount=1, unit=1000))
    files = {"ann_1_1_a.ipynb": answer(4) + b" " * 1000, "ann_1_2_b.ipynb": answer(score)}
    Path("in.zip").write_bytes(zipped(files | {"bo_2_3_a.ipynb": answer(1)}))
    said = " ".join(grade().split())
    assert sheet() == marks | {"Bo": "2"}
    refusal = "Ann (1): unusable: ann_1_1_a.ipynb was not read: it exceeds the limit of 1 MB"
    assert (refusal in said and "`FILE --student 1`" in table("review")[0]) == (not marks)


def test_a_new_answer_beside_the_old_ones_does_not_count_in_a_later_weeks_folder() -> None:
    add_a_second_lab()
    files = {f"{who}/{score}.ipynb": answer(score) for who in ("ann", "bo") for score in (1, 2)}
    Path("in.zip").write_bytes(zipped(files))
    grade("in.zip --lab echo")
    files |= {f"{who}/again.ipynb": answer(0, lab="again") for who in ("ann", "bo")}
    Path("in.zip").write_bytes(zipped(files))
    assert "not count" not in grade("in.zip --lab echo")
    files |= {f"{who}/0.ipynb": answer(4) for who in ("ann", "bo")}
    Path("in.zip").write_bytes(zipped(files))
    assert "changed ann/0.ipynb does not count" in grade("in.zip --lab echo")
    assert sheet() == {"Ann": "4", "Bo": "4"}


def test_the_review_says_why_a_file_beside_the_answer_was_not_read() -> None:
    files = {"ann/old.ipynb": answer(1), "ann/new.ipynb": answer(4)[:-9], "bo/x.ipynb": answer(1)}
    Path("in.zip").write_bytes(zipped(files | {"bo/work.rar": b"Rar!\x1a\x07\x00"}))
    grade()
    assert sheet() == {"Ann": "2"}
    assert "ann/new.ipynb was not read: " in table("review")[0]
    assert "bo/work.rar was not read: labkit opens only zips" in table("review")[1]


def test_a_notebook_that_is_given_alone_leaves_the_files_of_the_class_untouched() -> None:
    grade()
    reports = class_files()
    Path("echo.ipynb").write_bytes(nb("3", "echo"))
    said = grade("echo.ipynb --student di")
    assert "Di (4): 3 of 4" in said and "missing" not in said
    assert sheet("single/4/upload.csv") == {"Di": "6"}
    assert Path("grades/echo/single/4/feedback/4.html").is_file()
    assert class_files() == reports


def test_another_assignments_download_is_refused_despite_a_stray_notebook() -> None:
    files = {path: nb("4", "other") for path in CLASS} | {"di_4_14_x.ipynb": nb("4", "echo")}
    Path("in.zip").write_bytes(zipped(files))
    assert "in.zip is for 'other', not for 'echo'" in grade("in.zip --lab echo", status=2)


def test_a_stray_notebook_does_not_outvote_those_that_name_no_assignment() -> None:
    files = {path: nb("4", None) for path in CLASS} | {"di_4_14_x.ipynb": nb("4", "other")}
    Path("in.zip").write_bytes(zipped(files))
    assert "nothing was graded" not in grade("in.zip --lab echo")


def test_a_file_without_a_student_is_listed_and_the_others_are_graded() -> None:
    download(CLASS | {"eve_5_15_x.ipynb": 4})
    assert "'eve_5_15_x.ipynb' names nobody on the roster" in grade()
    assert "eve_5_15_x.ipynb" in Path("grades/echo/review.html").read_text("utf-8")
    assert len(sheet()) == 3


@pytest.mark.parametrize(
    ("outcome", "status"), [("infrastructure error", 1), ("out of time", 1), ("lab error", 0)]
)
def test_our_own_failure_gives_no_mark_and_is_tried_again(outcome: str, status: int) -> None:
    download(CLASS | {"ann_1_11_x.ipynb": outcome})
    assert "it went so" in grade(status=status)
    assert "Ann" not in sheet()
    assert "1 to grade" in grade(status=status)


def add_a_second_lab() -> None:
    shutil.copytree("exercises/echo", "exercises/again")
    shutil.copytree("solutions/labs/echo", "solutions/labs/again")
    for folder in ("exercises/again", "solutions/labs/again"):
        Path(folder, "echo.ipynb").rename(Path(folder, "again.ipynb"))
    replace_in(Path("course.toml"), '"echo"', '"echo"\n[[labs]]\nname = "again"')
    use_course(Path.cwd())


def test_a_download_that_lacks_students_with_marks_is_refused() -> None:
    grade()
    download({"di_LATE_4_14_x.ipynb": 1}, "late.zip")
    before = snapshot(Path.cwd())
    refusal = grade("late.zip", status=2)
    assert "\n  Ann (1)\n  Bo (2)\n  Cy (3)\n" in refusal
    assert all(remedy in refusal for remedy in ("in one command", "--out", "--replace"))
    assert snapshot(Path.cwd()) == before

    grade("late.zip --seeds 1")
    grade("late.zip --out grades/monday")
    grade("in.zip late.zip")
    assert len(sheet()) == 4


def test_replace_keeps_each_set_of_old_reports() -> None:
    assert "replaced" not in grade("in.zip --replace")
    reports = class_files()
    del reports[Path("grades/all.csv")]
    download({"di_LATE_4_14_x.ipynb": 1}, "late.zip")
    assert str(Path("grades/echo/replaced/1")) in grade("late.zip --replace")
    assert sheet() == {"Di": "2"}
    grade("in.zip --replace")
    assert sheet("replaced/2/upload.csv") == {"Di": "2"}
    for path, content in reports.items():
        kept_file = Path("grades/echo/replaced/1", path.relative_to("grades/echo"))
        assert kept_file.read_bytes() == content


def test_a_roster_that_gives_the_same_students_other_ids_loses_nobody() -> None:
    Path("sheet.csv").write_text(
        "Identifier,Full name,Email address,Status,Grade,Maximum Grade\n"
        "Participant 7,Ann Lee,ann@uni.edu,Submitted for grading,,10.00\n"
    )
    download({"Ann Lee_7_assignsubmission_file/x.ipynb": 2})
    grade(roster="")
    download({"Ann Lee_7_assignsubmission_file/y.ipynb": 3})
    grade(roster="sheet.csv")
    assert table("student") == ["ann@uni.edu"]
    grade(roster="")
    assert table("student") == ["Ann Lee"]


def test_the_folders_of_a_later_week_do_not_change_the_marks_of_an_earlier_lab() -> None:
    def hand_in_folders(**scores: tuple[int, ...]) -> None:
        files = {}
        for student, lab_scores in scores.items():
            for lab, score in zip(("echo", "again"), lab_scores, strict=False):
                notebook = json.loads(nb(str(score), lab))
                notebook["cells"].append({"cell_type": "code", "source": "class Echo(Node): pass"})
                files[f"{student}/{lab}.ipynb"] = json.dumps(notebook).encode()
        Path("in.zip").write_bytes(zipped(files))

    add_a_second_lab()
    hand_in_folders(ann=(0,), bo=(0,), cy=(0,))
    grade("in.zip --lab echo")
    hand_in_folders(ann=(1,), bo=(1,), cy=(1,))  # Everybody has resubmitted.
    grade("in.zip --lab echo")
    hand_in_folders(ann=(4, 0), bo=(3, 0), cy=(2,))
    page = Path("grades/echo/feedback/1.html")
    for _ in range(2):
        assert "beside a later lab (2):\n    Ann (1)\n    Bo (2)\n" in grade("in.zip --lab echo")
        assert table("score") == ["1", "1", "2", ""]
        assert "beside an answer to again" in table("review")[0]
        assert "earns 1 of 4" in page.read_text("utf-8")

    correct_the_lab()
    grade("in.zip --lab echo")
    assert table("score") == ["2", "2", "3", ""]

    with zipfile.ZipFile("in.zip") as archive:
        Path("bo.ipynb").write_bytes(archive.read("bo/echo.ipynb"))
    for arguments in ("in.zip bo.ipynb --student 2 --lab echo", "in.zip --lab echo"):
        grade(arguments)
        assert table("score") == ["2", "4", "3", ""]
    for arguments in ("in.zip --lab echo --replace", "in.zip --lab echo"):
        assert "not count" not in grade(arguments)
        assert table("score") == ["4", "4", "3", ""]


def test_one_table_has_all_assignments_of_a_course_without_an_lms() -> None:
    add_a_second_lab()
    download({"ann.ipynb": 4, "bo.ipynb": "does not load"})
    download({"bo.ipynb": 1, "cy.ipynb": 2.5}, "again.zip", lab="again")
    grade(roster="")
    grade("again.zip", roster="")
    assert Path("grades/all.csv").read_text("utf-8-sig").splitlines() == [
        "id,name,echo,again",
        "ann,,4,",
        "bo,,unusable,1",
        "cy,,,2.5",
    ]
    assert "again.zip is for 'again', not for 'echo'" in grade(
        "in.zip again.zip", roster="", status=2
    )


def test_a_file_that_cannot_be_replaced_is_named_and_no_old_upload_remains() -> None:
    grade()
    Path("grades/echo/grades.csv").unlink()
    Path("grades/echo/grades.csv").mkdir()
    assert "grades.csv cannot be written" in grade(status=2)
    assert not Path("grades/echo/upload.csv").exists()
    assert not list(Path("grades").rglob("." + "?" * 32))


def test_each_student_has_a_file_name_of_their_own_that_windows_accepts() -> None:
    students = ["ann", "Ann", "a/b", "a:b", "a_b", "nul", "con.x", "..", "x.", "y" * 300]
    names = [file_name(student) for student in students]
    assert names[0] == "ann" and len({name.lower() for name in names}) == len(students)
    for name in names:
        assert name.partition(".")[0] not in ("", "nul", "con") and len(name) < 60
        assert set(name).isdisjoint('/\\:*?"<>|')
