"""A defence on paper, from its sheets to the LMS."""

import re
from html import unescape
from itertools import islice
from pathlib import Path

import nbformat
import pytest
from click.testing import CliRunner, Result

from labkit.cli import main
from labkit.course.defence.questions import questions
from labkit.course.defence.visible_state import replayed_rows
from labkit.errors import LabkitError
from labkit.grade.grades import Submission
from labkit.grade.results import paper
from labkit.grade.results.gradebook import Gradebook
from labkit.grade.submissions.roster import Roster
from labkit.grade.submissions.sheets import read_sheet
from tests.grade.submissions.test_sheets import MOODLE
from tests.harness.suites import COURSE, lab_suite

CANVAS = """\
Student,ID,Section,Lab 9: bully (71),Defense of bully (72),rpc defence (73)
    Points Possible,,,20,10,10
Ann,101,A,17,,
Bo,102,A,,,
Cy,103,A,,,
"""


def defence(out: Path, *arguments: object) -> Result:
    return CliRunner().invoke(main, ["defence", *map(str, arguments), "--out", str(out)])


def hand_in(out: Path, lab: str, **notebooks: Path) -> None:
    roster = Roster(CANVAS.encode())
    with Gradebook(out) as book:
        book.set_roster(lab, roster, roster.column("bully"))
        for name, file in notebooks.items():
            submission = Submission(student=roster.find(name).id, lab=lab, file=file.name)
            book.add([(submission, nbformat.read(file, as_version=4))])


def enter_marks(out: Path, word: str, *rows: str) -> Result:
    lines = ["student,correct,asked,lab,word", *(f"{row},bully,{word}" for row in rows)]
    (out / "marks.csv").write_text("\n".join(lines))
    return defence(out, out / "marks.csv")


def uploaded(out: Path) -> list[str]:
    rows, _ = read_sheet((out / "upload/bully-defence.csv").read_bytes(), "")
    assert rows[0] == ["Student", "ID", "Section", "Defense of bully (72)"]
    return [row[-1] for row in rows[2:]]


@pytest.mark.usefixtures("sandbox")
def test_a_sheet_has_the_questions_of_the_notebook_and_only_the_key_has_the_answers(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(paper.secrets, "token_hex", lambda _: "tuesday")
    lab = COURSE.lab("bully")
    hand_in(tmp_path, "bully", ann=lab.solved, bo=lab.notebook)
    ann, bo, cy = defence(tmp_path, "--print", "bully").stdout.splitlines()
    assert (ann, cy) == ("101\t5 questions", "103\tno sheet: nothing was handed in")
    assert bo == "102\tno sheet: the program does too little to be asked about"

    folder = tmp_path / "defence/bully-1"
    sheets = unescape(re.sub(r"</?code>", "`", (folder / paper.SHEETS).read_text()))
    key = (folder / paper.KEY).read_text()
    suite = lab_suite("bully")
    expected = list(islice(questions(suite.exercise, suite.build(suite.solution), "tuesday"), 5))
    for question in expected:
        assert question.text in sheets
        for name, value in replayed_rows(question.case):
            assert not value or f"<b>{name}</b> {value}<" in sheets
    letters = " ".join("ABCD"[question.options.index(question.answer)] for question in expected)
    assert letters in key and letters not in sheets
    assert "Nothing was handed in" in key and sheets.count('class="sheet"') == 1
    assert all(line.strip() in sheets for line in suite.solution.splitlines()[:20])

    table = folder / paper.MARKS
    table.write_text(table.read_text().replace("101,Ann,,", "101,Ann,4,"))
    defence(tmp_path, table)
    assert uploaded(tmp_path) == ["8"]


@pytest.mark.usefixtures("sandbox")
def test_an_unreleased_answer_is_never_printed(tmp_path: Path) -> None:
    assert not COURSE.lab("raft-log").released
    hand_in(tmp_path, "replicated-store", ann=COURSE.lab("replicated-store").solved)
    result = defence(tmp_path, "--print", "replicated-store")
    assert "released = true" in result.output and not (tmp_path / "defence").exists()


@pytest.mark.usefixtures("slow")
def test_the_best_defence_is_uploaded_and_a_table_can_be_corrected(tmp_path: Path) -> None:
    hand_in(tmp_path, "bully")
    enter_marks(tmp_path, "paper 1", "101,4,5", "102,0,5", "103,5,5")
    enter_marks(tmp_path, "paper 2", "101,1,5", "102,3,4")
    assert uploaded(tmp_path) == ["8", "7.5", "10"]
    result = enter_marks(tmp_path, "paper 1", "101,2,5", "103,,5")
    assert "the earlier marks of 103 (5 of 5) were removed" in result.output
    assert uploaded(tmp_path) == ["4", "7.5"]


@pytest.mark.parametrize("row", ["101,6,5", "101,-1,5", "101,BADCA,5", "101,0,0", "999,1,5"])
def test_a_bad_row_is_named_and_nothing_is_recorded(row: str, tmp_path: Path) -> None:
    hand_in(tmp_path, "bully")
    assert "marks.csv, line 3: " in enter_marks(tmp_path, "paper 1", "102,1,5", row).output
    with Gradebook(tmp_path) as book:
        assert not book.defences()


def test_a_lab_and_its_defence_never_take_each_others_column() -> None:
    roster = Roster(CANVAS.encode())
    assert roster.column("bully") == "Lab 9: bully (71)"
    assert roster.column("bully", of_defence=True) == "Defense of bully (72)"
    with pytest.raises(LabkitError, match="--column"):
        roster.column("rpc")
    with pytest.raises(LabkitError, match="--column"):
        Roster(CANVAS.replace("Defense", "Quiz").encode()).column("bully", of_defence=True)


@pytest.mark.parametrize("sheet", [CANVAS, MOODLE])
@pytest.mark.parametrize("names", [("bully", "bully defence"), ("bully defence", "bully")])
def test_one_assignment_cannot_get_both_marks(
    sheet: str, names: tuple[str, str], tmp_path: Path
) -> None:
    roster = Roster(sheet.encode())
    other_roster = Roster(sheet.replace("71", "81").encode())
    with Gradebook(tmp_path) as book:
        book.set_roster(names[0], roster, roster.column("bully"))
        with pytest.raises(LabkitError, match="an assignment of its own"):
            book.set_roster(names[1], roster, roster.column("bully"))
        book.set_roster(names[1], other_roster, other_roster.column("bully"))
