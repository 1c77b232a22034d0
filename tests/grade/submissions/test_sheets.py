"""Rosters, the sheets that go back to the LMS, and adjustments."""

import csv
from pathlib import Path

import pytest

from labkit.errors import LabkitError
from labkit.grade.grades import Submission
from labkit.grade.submissions.adjustments import adjusted, read_adjustments
from labkit.grade.submissions.roster import Roster
from labkit.grade.submissions.sheets import read_sheet, write_sheet

CANVAS = """\
Student,ID,SIS User ID,SIS Login ID,Section,Lab 1: RPC (71),Raft log (72),\
Raft log defence (73),Current Score
    Points Possible,,,,,20.00,20.00,5.00,(read only)
"Doe, Zoë",101,s1,zoe@uni.edu,A,,17,,85
"Li, Bo",102,s2,bo,A,EX,,,
"Wu, Cy",103,s3,cy,A,3,,,
"""
MOODLE = """\
ID;Vollständiger Name;E-Mail-Adresse;Status;Bewertung;Bestwertung;Änderbar;Zuletzt geändert (Abgabe)
Teilnehmer/in4711;Zoë Doe;zoe@uni.edu;Zur Bewertung abgegeben;;100,00;Ja;-
Teilnehmer/in4712;Bo Li;bo@uni.edu;Keine Abgabe;;100,00;Ja;-
"""


def test_canvas_gets_only_the_labs_column_scaled_to_its_points() -> None:
    roster = Roster(CANVAS.encode("utf-8-sig"))
    rows, _ = read_sheet(
        roster.filled(roster.column("rpc"), {"101": (7.5, 10), "102": (1, 10)}), ""
    )
    assert rows[0] == ["Student", "ID", "SIS User ID", "SIS Login ID", "Section", "Lab 1: RPC (71)"]
    assert [row[-1] for row in rows[1:]] == ["20.00", "15", "EX"]
    assert roster.find("ZOE") == roster.find("s1") == roster.find("101") != roster.find("bo")


def test_a_canvas_column_is_never_guessed() -> None:
    roster = Roster(CANVAS.encode())
    assert roster.column("raft-log") == "Raft log (72)" == roster.column("bully", "72")
    with pytest.raises(LabkitError, match="--column"):
        roster.column("bully")


@pytest.mark.parametrize("encoding", ["utf-8-sig", "cp1252", "utf-16"])
def test_moodles_sheet_is_filled_in_any_language(encoding: str) -> None:
    roster = Roster(MOODLE.encode(encoding))
    assert [(one.id, one.lms_id) for one in roster.students] == [
        ("zoe@uni.edu", "4711"),
        ("bo@uni.edu", "4712"),
    ]
    filled = roster.filled(roster.column("rpc"), {"zoe@uni.edu": (1, 8)}).decode("utf-8-sig")
    assert filled.splitlines() == MOODLE.replace("abgegeben;;", "abgegeben;12,5;").splitlines()[:2]


@pytest.mark.parametrize(
    ("text", "said"),
    [("a,b\n1,2", "not a class list"), ("", "not a class list"), ("id\n1\n1", "twice")],
)
def test_a_bad_roster_is_refused(text: str, said: str) -> None:
    with pytest.raises(LabkitError, match=said):
        Roster(text.encode())


@pytest.mark.parametrize(
    "text", ["=1+1", "+A1", "-A1", "@SUM(A1)", "\t=1", " =1", "\r\n=1", "a;=1"]
)
def test_written_sheets_contain_no_formulas_or_control_characters(text: str) -> None:
    data = write_sheet([[text, -2.5, "a\x1b\x00b"]])
    ((cell, number, plain),) = csv.reader(data.decode("utf-8-sig").splitlines())
    assert not any(part.lstrip().startswith(tuple("=+-@")) for part in cell.split(";"))
    assert data.startswith(b"\xef\xbb\xbf") and (number, plain) == ("-2.5", "a b")


@pytest.mark.parametrize(
    ("score", "rows", "expected"),
    [
        (8, ["-10%", "-1"], 6.2),
        (8, ["-50%", "6", '"7,5"'], 3.75),
        (8, ["+1", "add 0.5"], 9.5),
        (1, ["-2"], 0),
        (None, ["-1"], None),
        (None, ["5"], 5),
        (8, ["15 of 20", "-1 of 5"], 5.5),
    ],
)
def test_overrides_come_before_changes(
    score: float | None, rows: list[str], expected: float, tmp_path: Path
) -> None:
    (file := tmp_path / "a.csv").write_text(
        "student,lab,points,reason,who\n" + "".join(f"a,rpc,{row},,\n" for row in rows)
    )
    assert adjusted(score, read_adjustments(file, ["rpc"]), 10) == expected


@pytest.mark.parametrize(
    "row",
    ["a,rcp,1,,", "a,rpc,ten,,", "a,rpc,10%,,", "a,rpc,,,", "a,rpc,1 of 0,,", "a,rpc,7,5,late,me"],
)
def test_a_bad_adjustment_names_its_line(row: str, tmp_path: Path) -> None:
    (file := tmp_path / "a.csv").write_text(f"student,lab,points,reason,who\n\n{row}\n")
    with pytest.raises(LabkitError, match="line 3"):
        read_adjustments(file, ["rpc"])


def test_the_worksheet_of_another_assignment_is_refused() -> None:
    zoe = {"student": "", "name": "Zoë Doe", "lab": "rpc", "file": "", "layout": "moodle"}
    Roster(MOODLE.encode()).check([Submission(lms_id="4711", **zoe)])
    with pytest.raises(LabkitError, match="participant 4712 is not Zoë Doe"):
        Roster(MOODLE.encode()).check([Submission(lms_id="4712", **zoe)])
