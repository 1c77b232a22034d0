"""Whatever a student does in a lab with stages, what `check` and `submit` tell them is true.

The oracle is `earned`, which computes a program's points from its list of bugs. The last test
compares it with the grader.
"""

import ast
import json
import re
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any, NamedTuple

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from labkit.authoring.exercise import PUBLIC_SECRET
from labkit.authoring.result import ExerciseResult
from labkit.catalog import CourseError, Lab
from labkit.course.notebook import progress
from labkit.grade.grades import Job
from labkit.grade.judging.grader import grade
from tests.harness.audit import in_audit
from tests.harness.staged_lab import (
    CLASS_OF,
    CLASSES,
    PARTS,
    POINTS_PER_PART,
    STAGES,
    Student,
    class_source,
    new_student,
    read_track,
    recorded_shares,
    text_of,
    track_of,
    write_lab,
)

Bugs = frozenset[str]
Program = dict[str, Bugs]  # the bugs of each class that is defined
PAYERS = {"memory": "lean", "traffic": "quiet"}  # in the order in which a run checks these costs


def earned(program: Program, runs_of: Collection[str], *, is_deep: bool) -> dict[str, float]:
    """Return each part's share of its points, if only the runs of some parts can lower it."""
    bugs = frozenset().union(*program.values())
    shares = {part: 0.5 if f"{part} slow" in bugs else 1.0 for part in PARTS}
    is_incorrect = False
    for part in filter(runs_of.__contains__, PARTS):
        is_pointless = part == "adversary" and (is_incorrect or len(program) < len(CLASSES))
        if is_pointless or f"{part} wrong" in bugs or CLASS_OF[part] not in program:
            shares[part] = 0
            is_incorrect = True
            continue
        for cost, payer in PAYERS.items():
            if f"{part} {cost}" in bugs:
                shares[payer] = 0
                if payer == part:
                    break  # Its own violation ends the run, and hides any other.
        if is_deep and f"{part} rare" in bugs:
            shares[part] = 0
            is_incorrect = True
    return shares


def least_earned(program: Program) -> dict[str, float]:
    """Return the shares if every run counts, also the adversary's after another part's bug."""
    outcomes = [earned(program, runs_of, is_deep=True) for runs_of in (PARTS, ["adversary"])]
    return {part: min(shares[part] for shares in outcomes) for part in PARTS}


def parts_up_to(stage: int) -> set[str]:
    return {part for number in range(1, stage + 1) for part in STAGES[number]}


def assert_earned(program: Program, shares: Mapping[str, float], stage: int = 0) -> None:
    """Assert that points hold in the runs of all stages before their own, and before `stage`."""
    paying_parts = {part for part, share in shares.items() if share}
    numbers = [number for number, parts in STAGES.items() if paying_parts.intersection(parts)]
    for number in numbers:
        runs_of = paying_parts | parts_up_to(max(number, stage) - 1)
        limits = earned(program, runs_of, is_deep=False)
        for part in paying_parts.intersection(STAGES[number]):
            assert shares[part] <= limits[part], f"{part} has not earned {shares[part]}"


def ticked(signs: str) -> dict[str, float]:
    numbers = [number for number, sign in enumerate(signs, start=1) if sign == "✓"]
    return {part: 1.0 for number in numbers for part in STAGES[number]}


def judged_shares(result: ExerciseResult) -> dict[str, float]:
    return {part.name: part.points / part.max for part in result.parts if not part.is_open}


def program_in(*sources: str) -> Program:
    """Return the last definition of each class in those of the sources that compile."""
    program = {}
    for source in sources:
        with suppress(SyntaxError):
            for definition in ast.parse(source).body:
                bugs = ast.literal_eval(definition.body[0].body[0].value)
                program[definition.name] = frozenset(bugs)
    return program


class WatchedStudent:
    """Has a method for each of a student's actions, which asserts the laws about it."""

    def __init__(self, student: Student):
        self.student = student
        self.executed: list[str] = []
        self.save()
        self.recorded_program: Program = {}
        self.kept_program: Program = {}
        self.kept_shares: dict[str, float] = {}
        self.most_confirmed = 0.0  # in shares

    def edit(self, *bugs: str) -> None:
        """Edit the first cell of each class, and leave any copy as it is."""
        self.student.cells[: len(CLASSES)] = [class_source(name, bugs) for name in CLASSES]

    def break_cell(self, index: int) -> None:
        self.student.cells[index] += " +"

    def copy_cell(self, index: int) -> None:
        self.student.cells.append(self.student.cells[index])

    def delete_copies(self) -> None:
        del self.student.cells[len(CLASSES) :]
        self.save()

    def run(self, *indexes: int) -> None:
        """Run some cells, or else all."""
        for index in indexes or range(len(self.student.cells)):
            self.student.run_cell(index)
            self.executed.append(self.student.cells[index])

    def save(self) -> None:
        self.student.save()
        self.saved = list(self.student.cells)

    def restart(self) -> None:
        self.student.restart()
        self.executed = []

    def check(self, arguments: Mapping[str, Any]) -> None:
        program = program_in(*self.executed)
        records = progress.load_all(progress.PartScore)
        try:
            result = self.student.check(**arguments)
        except CourseError as error:
            assert re.search("does not compile|has no class|more than once", str(error))
            assert not any(ticked(read_track(card.html).signs) for card, _ in self.student.outputs)
            result = None

        is_track = not {"part", "all_parts"}.intersection(arguments)
        if result is None or "part" in arguments or (result.is_provisional and not is_track):
            assert progress.load_all(progress.PartScore) == records
            return
        if is_track:
            self._assert_track(program, result, start=arguments.get("stage", 1))
        assert_earned(program, judged_shares(result))
        limits = least_earned(program)
        assert all(limits[part.name] < 1 for part in result.failed_parts), "a false failure"
        self._assert_record(program, result)

    def submit(self) -> None:
        program = program_in(*self.saved)
        records = progress.load_all(progress.PartScore)
        try:
            result = self.student.submit()
        except CourseError as error:
            assert re.search("contains no solution|more than once", str(error))
            return
        assert judged_shares(result) == earned(program, PARTS, is_deep=True)
        if progress.load_all(progress.PartScore) == records:
            assert "ave the notebook" in text_of(result)
        else:
            self._assert_record(program, result)

    def _assert_track(self, program: Program, result: ExerciseResult, start: int) -> None:
        for card, _ in self.student.outputs:
            assert_earned(program, ticked(read_track(card.html).signs))
        signs, points = track_of(result)
        assert points in (None, result.score)
        assert ticked(signs).items() <= judged_shares(result).items()
        text = text_of(result)
        assert ("Lab complete" in text) == (signs == "✓✓✓✓✓")
        if result.is_provisional:
            return

        stage = signs.find(">") + 1 or len(STAGES)
        assert_earned(program, judged_shares(result), stage)
        for number in range(1, stage):
            if all(CLASS_OF[part] in program for part in STAGES[number]):
                assert signs[number - 1] in ("✓✗s" if number < start else "✓✗"), "not judged"
        if ">" in signs and "Run the cell that defines" not in text:
            # The failure that stops the check is on the page, and is not of a skipped stage.
            blocking_parts = parts_up_to(stage) - parts_up_to(min(start, stage) - 1)
            failures = [part for part in result.failed_parts if part.name in blocking_parts]
            assert any(f" {part.name}: {part.title}" in text for part in failures)

    def _assert_record(self, program: Program, result: ExerciseResult) -> None:
        shares = recorded_shares()
        judged = judged_shares(result)
        if program == self.recorded_program:
            assert shares.keys() >= judged.keys()
        else:
            assert shares == judged
        assert len({score.code for score in progress.load_all(progress.PartScore)}) <= 1
        assert_earned(program, shares)
        self.recorded_program = program

        best_file = self.student.best_file
        kept_program = program_in(best_file.read_text()) if best_file.exists() else {}
        if kept_program != self.kept_program:
            assert kept_program == program
            self.kept_program = kept_program
            self.kept_shares = {}
        if kept_program == program:
            self.kept_shares |= shares
        has_lost = any(share < self.kept_shares.get(part, 0) for part, share in shares.items())
        assert ("best.py" in text_of(result)) == has_lost
        assert ("best.py" in text_of(self.student.kernel.run("overview()"))) == has_lost

        # A run that has not been made yet may take confirmed points away. Until then, the kept code
        # is overrated, and displaces code that would earn more. Nothing is promised about that.
        limits = least_earned(kept_program)
        is_overrated = any(share > limits[part] for part, share in self.kept_shares.items())
        self.most_confirmed = 0 if is_overrated else max(self.most_confirmed, sum(shares.values()))

    def recover_best_code(self) -> None:
        if not self.most_confirmed:
            return
        self.student.cells = [self.student.best_file.read_text()]
        self.restart()
        self.run()
        self.save()
        assert self.student.submit().score >= self.most_confirmed * POINTS_PER_PART


class Action(NamedTuple):
    """The name of a method of `WatchedStudent`, and its arguments."""

    name: str
    arguments: tuple[Any, ...] = ()


def write(*bugs: str) -> list[Action]:
    return [Action("edit", bugs), Action("run")]


def check(**arguments: Any) -> list[Action]:
    return [Action("check", (arguments,))]


def single(name: str, *arguments: st.SearchStrategy[Any]) -> st.SearchStrategy[list[Action]]:
    return st.tuples(*arguments).map(lambda values: [Action(name, values)])


def joined(*steps: list[Action]) -> list[Action]:
    return [action for step in steps for action in step]


BUGS = [
    *(f"{part} {bug}" for part in PARTS for bug in ("wrong", "memory", "traffic")),
    *(f"{part} slow" for part in PARTS if part != "adversary"),
    "safe rare",
    "adversary rare",
]
cell_indexes = st.sampled_from(range(len(CLASSES)))
bug_lists = st.lists(st.sampled_from(BUGS), max_size=3, unique=True)
slips = st.one_of(
    bug_lists.map(lambda bugs: [Action("edit", tuple(bugs))]),
    single("break_cell", cell_indexes),
    single("copy_cell", cell_indexes),
    single("delete_copies"),
    single("run", cell_indexes),
    single("run"),
    single("save"),
    cell_indexes.map(lambda index: [Action("restart"), Action("run", (index,))]),
)
stages = st.sampled_from(list(STAGES))
parts = st.sampled_from(PARTS)
calls = st.one_of(
    st.builds(check),
    st.builds(check, stage=stages),
    st.builds(check, stage=stages, interrupt_in=parts) | st.builds(check, interrupt_in=parts),
    st.builds(check, all_parts=st.just(True)),
    st.builds(check, part=parts),
    st.sampled_from([[Action("save"), Action("submit")], [Action("submit")]]),
)
# In each round, the student writes a program, may slip up, and has it judged once or twice.
rounds = st.builds(
    lambda bugs, slips, calls: joined(write(*bugs), *slips, *calls),
    bug_lists,
    st.just([]) | st.lists(slips, max_size=3),
    st.lists(calls, min_size=1, max_size=2),
)
sessions = st.lists(rounds, min_size=2, max_size=5).map(lambda rounds: joined(*rounds))


@pytest.fixture(scope="module")
def lab(slow: None, tmp_path_factory: pytest.TempPathFactory) -> Lab:
    return write_lab(tmp_path_factory.mktemp("staged") / "course")


@contextmanager
def after(actions: list[Action], lab: Lab) -> Iterator[WatchedStudent]:
    with new_student(lab) as student:
        watched = WatchedStudent(student)
        for name, arguments in actions:
            getattr(watched, name)(*arguments)
        yield watched


@pytest.mark.parametrize("count", [40, in_audit(500)])
def test_a_student_is_told_the_truth_and_can_recover_their_best_code(lab, count):
    # An earlier stage's run exceeds the cost of a stage that fails, is partly done, is reached by
    # skipping, or is interrupted.
    @example(write("lean traffic", "steady wrong") + check())
    @example(write("lean traffic", "quiet slow") + check())
    @example(write("lean traffic", "lean slow") + check(stage=2))
    @example(write("steady wrong") + check() + write("lean traffic") + check(interrupt_in="lean"))
    # The stage with that run is skipped, and has a bug of its own.
    @example(write("quick traffic", "safe wrong") + check(stage=4))
    # The second check stops before the run in which the first has lost the points of stage 1.
    @example(write("steady memory", "quick wrong") + check(all_parts=True) + check())
    @settings(max_examples=count)
    @given(sessions)
    def holds(actions: list[Action]) -> None:
        with after(actions, lab) as watched:
            watched.recover_best_code()

    holds()


@pytest.mark.parametrize("count", [5, in_audit(50)])
def test_submit_agrees_with_the_grader_on_the_same_seeds(lab, sandbox, count):
    @settings(max_examples=count)
    @given(sessions)
    def holds(actions: list[Action]) -> None:
        with after([*actions, Action("submit")], lab) as watched:
            job = Job("first", json.loads(lab.notebook.read_bytes()), PUBLIC_SECRET)
            parts = grade(job, sandbox).verdict.parts
            shares = {part.name: part.points / part.max for part in parts}
            assert shares == earned(program_in(*watched.saved), PARTS, is_deep=True)

    holds()
