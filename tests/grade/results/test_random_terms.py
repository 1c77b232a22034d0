"""Plays random terms against a model of Canvas, and holds `labkit grade` to its promises."""

import os
import random
import re
import zipfile
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
import time_machine

from tests.grade.results.test_marks import add_a_second_lab, answer, grade, jobs, table
from tests.grade.results.test_stages_on_pages import text_of
from tests.grade.results.test_term import STRAY_FILES
from tests.grade.submissions.test_collect import zipped
from tests.harness.audit import in_audit
from tests.harness.courses import replace_in, snapshot
from tests.harness.lms import canvas_marks

__all__ = ["jobs"]  # the fixture with the course, and with a judge that needs no simulation

STUDENTS = (1, 2, 3)
POINTS = {7: 8.0, 8: 4.0}  # by the number of each assignment in Canvas
CHECKS = Path("exercises/echo/checks.py")
STEPS = 90


@dataclass(frozen=True)
class HandIn:
    """A student's latest upload. Its score is None if it has no answer."""

    path: str
    content: bytes
    score: int | None
    is_late: bool
    has_later_lab: bool = False


@dataclass
class Desk:
    """One assignment in Canvas, with its folder of reports, and what labkit should know of it."""

    column: int
    out: str
    counted: dict[int, HandIn] = field(default_factory=dict)
    seen: set[int] = field(default_factory=set)  # those who have handed in any file
    # For each student and own mark: when it was written, and whether only late work has earned it.
    own: dict[int, dict[float, tuple[datetime, bool]]] = field(default_factory=dict)
    written: datetime | None = None

    def sheet(self, name: str) -> dict[int, float]:
        file = Path(self.out, "echo", name)
        marks = canvas_marks(file, POINTS) if file.exists() else {}
        assert {column for _, column in marks} <= {self.column}
        return {student: mark for (student, _), mark in marks.items()}

    def sheets(self) -> tuple[dict[int, float], dict[int, float]]:
        return self.sheet("upload.csv"), self.sheet("differing.csv")


class Term:
    def __init__(self, seed: int, clock: time_machine.Traveller):
        self.random = random.Random(seed)
        self.clock = clock
        self.desks = [Desk(7, "grades"), Desk(8, "second")]
        self.marks: dict[tuple[int, int], float] = {}
        self.hand_ins: dict[int, HandIn] = {}
        self.file_ids = iter(range(100, 10_000))
        self.is_corrected = False
        self.hand_in(3, has_later_lab=False)
        self.export()

    def play(self) -> None:
        steps = {
            lambda: self.hand_in(self.student(), has_later_lab=self.random.random() < 0.25): 6,
            self.hand_in_stray_file: 2,
            self.mark_by_hand: 2,
            self.export: 5,
            lambda: self.clock.shift(timedelta(days=1)): 2,
            self.change_the_lab: 1,
            self.grade: 7,
            self.grade_for_the_wrong_column: 1,
        }
        for step in self.random.choices(list(steps), list(steps.values()), k=STEPS):
            self.clock.shift(timedelta(minutes=1))
            step()

    def student(self) -> int:
        return self.random.choice(STUDENTS)

    def path(self, student: int, name: str, is_late: bool) -> str:
        return f"s_{'LATE_' if is_late else ''}{student}_{next(self.file_ids)}_{name}"

    def hand_in(self, student: int, *, has_later_lab: bool) -> None:
        score = self.random.randint(0, 4)
        is_late = self.random.random() < 0.25
        path = self.path(student, "work.zip", is_late)
        files = {"echo.ipynb": answer(score, path)}
        if has_later_lab:
            files["again.ipynb"] = answer(0, lab="again")
        self.hand_ins[student] = HandIn(path, zipped(files), score, is_late, has_later_lab)

    def hand_in_stray_file(self) -> None:
        student = self.student()
        name = self.random.choice(["report.pdf", "feedback.py", "damaged.ipynb", "work.rar"])
        path = self.path(student, name, is_late=False)
        self.hand_ins[student] = HandIn(path, STRAY_FILES[name], score=None, is_late=False)

    def mark_by_hand(self) -> None:
        column = self.random.choice([7, 7, 8])
        self.marks[self.student(), column] = self.random.randint(0, 8) * POINTS[column] / 8

    def export(self) -> None:
        self.shown = dict(self.marks)
        self.exported = datetime.now(UTC)
        lines = ["Student,ID,Section,Echo (7),Echo resit (8)", "Points Possible,,,8.00,4.00"]
        for student in STUDENTS:
            cells = [self.shown.get((student, column)) for column in POINTS]
            marks = ",".join("" if cell is None else f"{cell:.2f}" for cell in cells)
            lines.append(f"S{student},{student},A,{marks}")
        Path("export.csv").write_text("\n".join(lines))
        os.utime("export.csv", (self.exported.timestamp(),) * 2)

    def change_the_lab(self) -> None:
        if self.is_corrected:
            replace_in(CHECKS, "\nCORRECTED = True\n", "")
        else:
            CHECKS.write_text(CHECKS.read_text() + "\nCORRECTED = True\n")
        self.is_corrected = not self.is_corrected

    def download(self) -> None:
        files = {each.path: each.content for each in self.hand_ins.values()}
        Path("in.zip").write_bytes(zipped(files))

    def grade_for_the_wrong_column(self) -> None:
        if self.desks[0].written:
            self.download()
            before = snapshot(Path("grades"))
            assert "--out" in grade("in.zip --lab echo --column resit", status=2)
            assert snapshot(Path("grades")) == before

    def grade(self) -> None:
        desk = self.random.choice([self.desks[0], *self.desks])
        replaces = self.random.random() < 0.1
        if not any(each.score is not None for each in self.hand_ins.values()):
            return
        self.download()
        command = f"in.zip --lab echo --out {desk.out} --column ({desk.column})"
        before = desk.sheets()
        said = grade(f"{command} --replace" if replaces else command)

        earned = self.check_answers(desk, said, replaces=replaces)
        self.check_sheets(desk, earned, before, said)
        if replaces or self.random.random() < 0.3:
            result = (desk.sheets(), table("score", f"{desk.out}/echo/grades.csv"))
            grade(command)
            assert (desk.sheets(), table("score", f"{desk.out}/echo/grades.csv")) == result
        for name, chance in (("upload.csv", 0.8), ("differing.csv", 0.3)):
            if self.random.random() < chance:
                self.marks |= {(each, desk.column): mark for each, mark in desk.sheet(name).items()}

    def check_answers(self, desk: Desk, said: str, *, replaces: bool) -> dict[int, float]:
        """Check which answers count and that they have feedback, and return their marks."""
        earned = {}
        for student, hand_in in self.hand_ins.items():
            is_held = hand_in.has_later_lab and student in desk.seen and not replaces
            desk.seen.add(student)
            if hand_in.score is not None and not is_held:
                desk.counted[student] = hand_in
            if student not in desk.counted:
                continue
            counted = desk.counted[student]
            if counted is not hand_in:
                assert re.search(
                    rf"S{student} \({student}\): the \w+ {hand_in.path}\S* does not", said
                )
            earned[student] = min(4, counted.score + self.is_corrected) * POINTS[desk.column] / 4

            page = text_of(Path(desk.out, f"echo/feedback/{student}.html"))
            assert f"{earned[student]:g} of {POINTS[desk.column]:g} points" in page
            assert f"Graded from {counted.path}" in page
            with zipfile.ZipFile(Path(desk.out, "echo/feedback.zip")) as archive:
                names = [
                    name.removeprefix("s_LATE").removeprefix("s") for name in archive.namelist()
                ]
                assert any(name.startswith(f"_{student}_") for name in names)
        return earned

    def check_sheets(
        self, desk: Desk, earned: dict[int, float], before: tuple[dict, dict], said: str
    ) -> None:
        safe = {}
        for student, mark in earned.items():
            old = self.shown.get((student, desk.column))
            own = desk.own.get(student, {})
            is_late_for_punctual = desk.counted[student].is_late and old in own and not own[old][1]
            if old in (None, mark) or (old in own and mark > old and not is_late_for_punctual):
                safe[student] = mark
        differing = {student: mark for student, mark in earned.items() if student not in safe}

        now = datetime.now(UTC)
        is_old = self.exported.astimezone().date() < now.astimezone().date()
        if is_old and desk.written and self.exported < desk.written:
            pairs = zip((safe, differing), before, strict=True)
            assert desk.sheets() == tuple(new if new == old else {} for new, old in pairs)
            assert desk.sheets() == (safe, differing) or "Export the marks again" in said
            return

        assert desk.sheets() == (safe, differing)
        for student, mark in earned.items():
            old = self.shown.get((student, desk.column))
            own = desk.own.get(student, {})
            if student in differing:
                assert f"S{student} ({student}): {old:.2f} in the roster, {mark:g} from" in said
            if old in own:
                own = {
                    each: own[each] for each in own if each == old or own[each][0] > self.exported
                }
            is_late = desk.counted[student].is_late and own.get(mark, (now, True))[1]
            desk.own[student] = own | {mark: (now, is_late)}
            desk.written = now


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("seed", [*range(2), *map(in_audit, range(2, 40))])
def test_a_term_loses_no_hand_mark_improvement_or_feedback(seed: int) -> None:
    add_a_second_lab()
    with time_machine.travel(datetime(2030, 3, 4, 9, tzinfo=UTC), tick=False) as clock:
        Term(seed, clock).play()
