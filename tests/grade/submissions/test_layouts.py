"""With a roster, each file of any LMS's download is matched to the right student, or listed."""

from pathlib import Path

import pytest

from labkit.catalog import current_course
from labkit.errors import LabkitError
from labkit.grade.submissions.collect import Collection, collect
from labkit.grade.submissions.roster import Roster
from tests.grade.submissions.test_collect import STAMP, nb, zipped
from tests.grade.submissions.test_sheets import CANVAS, MOODLE

ROSTER = """\
login,name,student number,github_username
ann,Ann Lee,1001,octo
ann2,Ann Lee Smith,10012,octo-cat
mary_ann,Mary O'Brien,1003,
lee,Jürgen Müller,1,
zoe,Zoë Łęcka,20270301,
wei1,Wei Wang,12,
wei2,Wei Wang,1007,
"""
FIRST = "attempt_2027-03-01-12-00-00"
SECOND = "attempt_2027-03-02-09-00-00"

# For each path, the student for whom it counts, or None.
LMS_DOWNLOADS = {
    "Blackboard": {
        f"Lab_1_2_ann_{FIRST}.txt": None,
        f"Lab_1_2_ann_{FIRST}_rpc-v9 (1).ipynb": None,
        f"Lab_1_2_ann_{SECOND}.txt": None,
        f"Lab_1_2_ann_{SECOND}_rpc.ipynb": "ann",
        f"Lab_1_2_mary_ann_{FIRST}_rpc.ipynb": "mary_ann",
    },
    "Brightspace": {
        "index.html": None,
        "12-77 - Ann Lee - Mar 1, 2027 1159 AM/rpc.ipynb": "ann",
        "13-77 - Ann Lee Smith - Mar 1, 2027 105 PM - rpc.ipynb": "ann2",
        "14-77 - Zoe Lecka- Apr 1, 2027 105 PM/rpc.ipynb": "zoe",
    },
    "dates": {"ann_2027_03_01_rpc.ipynb": "ann", "zoe_2027_03_12_x.ipynb": "zoe"},
}
DOWNLOADS = LMS_DOWNLOADS | {
    "folders with names and logins": {
        "Lab 1/grades.csv": None,
        "Lab 1/Wang, Wei(wei2)/timestamp.txt": None,
        "Lab 1/Wang, Wei(wei2)/Submission attachment(s)/rpc.ipynb": "wei2",
        "Lab 1/Wang, Wei(wei2)/Feedback Attachment(s)/rpc (1).ipynb": None,
        "Lab 1/Lee, Ann(ann)/comments.txt": None,
    },
    "names, logins and other ids": {
        "Lab 1/Lab 1.xlsx": None,
        "Lab 1/Abgaben/Lee_Ann_ann_77/rpc.ipynb": "ann",
        "Lab 1/Abgaben/Mueller_Juergen_lee_55/rpc.ipynb": "lee",
        "Lab 1/Abgaben/Wang_Wei_wei2_12/rpc.ipynb": "wei2",
    },
    "repositories": {
        "rpc-submissions/rpc-octo/README.md": None,
        "rpc-submissions/rpc-octo/rpc.ipynb": "ann",
        "rpc-submissions/rpc-octo-cat/rpc.ipynb": "ann2",
    },
    "Canvas": {"obrienmary_501_9_x.ipynb": "mary_ann", "leeann_LATE_502_9_zoe.ipynb": "ann"},
    "Moodle": {"Ann Lee_1003_assignsubmission_file/x.ipynb": "ann"},
    "accents": {"Zoe\u0308 Łęcka.ipynb": "zoe", "MULLER, Jurgen.ipynb": "lee"},
    "numbers": {"20270301.ipynb": "zoe", "12.ipynb": "wei1", "lab 1 ann.ipynb": "ann"},
    "a login in the title": {"lee/ann.ipynb": "ann", "lee/zoe.ipynb": "zoe"},
    "a classmate's name": {"ann/zoe.ipynb": "ann"},
    "classmates' names": {"ann/lee.ipynb": None, "ann/zoe.ipynb": "ann", "wei1/x.ipynb": "wei1"},
}


def collected(folder: Path, paths: list[str], roster: str | None = ROSTER) -> Collection:
    files = {path: nb(repr(path)) if ".ipynb" in path else b"20270301120000123" for path in paths}
    download = folder / "gradebook_CS_101_2027_Lab_2027-03-05-10-00-00.zip"
    download.write_bytes(zipped(files))
    return collect([download], current_course(), roster=Roster(roster.encode()) if roster else None)


def files_of(collection: Collection) -> dict[str, str]:
    return {student: submission.file for student, submission in collection.submissions.items()}


@pytest.mark.parametrize("layout", DOWNLOADS)
def test_each_file_is_matched_to_its_student(layout: str, tmp_path: Path) -> None:
    collection = collected(tmp_path, list(DOWNLOADS[layout]))
    paths = {who: path.replace("e\u0308", "ë") for path, who in DOWNLOADS[layout].items() if who}
    assert files_of(collection) == paths
    assert not collection.unassigned


@pytest.mark.parametrize("layout", LMS_DOWNLOADS)
def test_no_students_are_invented_without_a_roster(layout: str, tmp_path: Path) -> None:
    with pytest.raises(LabkitError, match=r"not understood.*--roster"):
        collected(tmp_path, list(DOWNLOADS[layout]), roster=None)


@pytest.mark.parametrize(
    ("path", "problem"),
    [
        ("joanna.ipynb", "names nobody on the roster"),
        ("ann3/rpc.ipynb", "names nobody on the roster"),
        ("ann-marie/rpc.ipynb", "names nobody on the roster"),
        ("stranger/ann.ipynb", "names nobody on the roster"),
        ("stranger_2027-12-01.ipynb", "names nobody on the roster"),
        ("zed_lab_1.ipynb", "names nobody on the roster"),
        ("1-7 - Ann Other - Mar 1, 2027 105 PM/rpc.ipynb", "names nobody on the roster"),
        ("Wei Wang.ipynb", "may be by wei1 or wei2"),
        ("1-7 - Wei Wang - Mar 1, 2027 105 PM/rpc.ipynb", "may be by wei1 or wei2"),
        ("ann and zoe.ipynb", "may be by ann or zoe"),
    ],
)
def test_an_unknown_or_ambiguous_file_is_listed(path: str, problem: str, tmp_path: Path) -> None:
    collection = collected(tmp_path, ["zoe.ipynb", path])
    assert files_of(collection) == {"zoe": "zoe.ipynb"}
    assert collection.unassigned == [f"{path!r} {problem}"]


@pytest.mark.parametrize(
    ("path", "roster", "said"),
    [
        ("anon_a8Zx1_9001_rpc.ipynb", CANVAS, "anonymous grading.*Reveal the students"),
        ("libo_999_9001_rpc.ipynb", CANVAS, "Give the roster of this class"),
        ("Zoë Doe_4712_assignsubmission_file/rpc.ipynb", MOODLE, "the same assignment"),
    ],
)
def test_a_download_that_the_roster_does_not_fit_is_refused(
    path: str, roster: str, said: str, tmp_path: Path
) -> None:
    with pytest.raises(LabkitError, match=said):
        collected(tmp_path, [path], roster)


@pytest.mark.parametrize(
    ("roster", "student"),
    [
        ("Name,SID\nAnn Lee,30417\nBo Li,30418\n", "30417"),
        ("First Name,Last Name,SID,Email,Role\nAnn,Lee,30417,al@uni.edu,Student\n", "al@uni.edu"),
    ],
)
def test_gradescopes_column_sid_names_students(roster: str, student: str, tmp_path: Path) -> None:
    assert files_of(collected(tmp_path, ["30417.ipynb"], roster)) == {student: "30417.ipynb"}


def test_moodles_namesakes_stay_apart_without_a_roster(tmp_path: Path) -> None:
    paths = [f"Wei Wang_{number}_assignsubmission_file/rpc.ipynb" for number in (1, 2)]
    assert [*collected(tmp_path, paths, roster=None).submissions] == [
        "Wei Wang (1)",
        "Wei Wang (2)",
    ]


def test_a_student_cannot_state_their_own_time(tmp_path: Path) -> None:
    files = {"ann/work/rpc.ipynb": nb(), "ann/work/timestamp.txt": STAMP, "zoe/rpc.ipynb": nb()}
    (tmp_path / "in.zip").write_bytes(zipped(files))
    assert collect([tmp_path / "in.zip"], current_course()).submissions["ann"].time == ""
