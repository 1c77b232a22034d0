"""Each staged lab can be solved one stage at a time, beginning with what the student is given.

A lab's `stages/1.diff`, `stages/2.diff`, ... lead from its starter to its answer, in turn.

The lab's hours are derived from them. The last and a sample are judged, and in the audit all.
"""

import base64
import re
from dataclasses import replace
from difflib import SequenceMatcher
from itertools import pairwise
from pathlib import Path

import pytest

from labkit import LabkitError
from labkit.authoring.parts import Adversary, Part
from labkit.authoring.result import ExerciseResult
from labkit.authoring.result_view import result_text
from labkit.authoring.variants import patched
from labkit.catalog import cells, use_course
from labkit.course import check, finished_system
from labkit.course.files.openings import stored_opening
from labkit.course.publish import handout
from labkit.view.director import Director
from tests.harness.audit import every_nth, in_audit, sampled
from tests.harness.courses import labkit, notebook, replace_in
from tests.harness.suites import COURSE, LABS, LABS_WITH_STARTER, STAGED_LABS, lab_suite

NEW_LINE = re.compile(r"^\+ *[^+#\s]", re.MULTILINE)
MAX_NEW_LINES = 25
# The rule of thumb that docs/course.md states.
MINUTES_PER_STAGE = 10
MINUTES_PER_LINE = 3
STAGES = [
    (lab, number)
    for lab in STAGED_LABS
    for number, _ in enumerate(lab_suite(lab).exercise.stages, start=1)
]
SKIPS = [(lab, stage) for lab in STAGED_LABS for stage in lab_suite(lab).exercise.skippable]

pytestmark = pytest.mark.usefixtures("slow")


def edit_of(lab: str, stage: int) -> str:
    return (COURSE.lab(lab).solved.parent / "stages" / f"{stage}.diff").read_text("utf-8")


def program_after(lab: str, stage: int) -> str:
    if stage == 0:
        return lab_suite(lab).stub
    return patched(program_after(lab, stage - 1), edit_of(lab, stage))


def program_that_skips(lab: str, stage: int) -> str:
    """Return the program of a student who has made the next stage's edit, but not this one's."""
    lines = program_after(lab, stage).splitlines(keepends=True)
    changes = []
    for other_stage in (stage - 1, stage + 1):
        other_lines = program_after(lab, other_stage).splitlines(keepends=True)
        matcher = SequenceMatcher(a=lines, b=other_lines, autojunk=False)
        for operation, start, end, other_start, other_end in matcher.get_opcodes():
            if operation != "equal":
                changes.append((start, end, other_lines[other_start:other_end]))

    changes.sort(key=lambda change: change[:2])
    for (_, end, _), (start, _, _) in pairwise(changes):
        assert end <= start, "the next stage changes lines of this one, so it builds on it"
    for start, end, new_lines in reversed(changes):
        lines[start:end] = new_lines
    return "".join(lines)


def judge(lab: str, stage: int, program: str) -> ExerciseResult:
    suite = lab_suite(lab)
    return suite.exercise.stage(stage).evaluate(suite.build(program), shrinking=0, stops_early=True)


def test_each_lab_with_stages_has_their_edits() -> None:
    assert [lab for lab in LABS if lab_suite(lab).exercise.stages] == STAGED_LABS


@pytest.mark.parametrize("lab", LABS_WITH_STARTER)
def test_the_check_stands_directly_under_the_code(lab: str) -> None:
    roles = [cells.role(cell) for cell in cells.read(COURSE.lab(lab).solved).cells]
    cells_from_code_to_check = roles[roles.index("solution") : roles.index("check")]
    assert set(cells_from_code_to_check) == {"solution"}


@pytest.mark.parametrize("lab", LABS_WITH_STARTER)
def test_the_starter_runs_and_earns_nothing(lab: str) -> None:
    result = lab_suite(lab).judge(program_after(lab, 0))
    assert result.score == 0, result_text(result)
    if cells.continued_lab(cells.read_cells(COURSE.lab(lab).solved)):
        return  # It has no starter, and the earlier lab's answer does not know its messages.
    assert "No exceptions" not in [part.cause[0] for part in result.parts if part.cause]


@pytest.mark.parametrize("lab", STAGED_LABS)
def test_the_edits_are_small_and_give_the_hours(lab: str) -> None:
    stages = range(1, len(lab_suite(lab).exercise.stages) + 1)
    new_lines = [len(NEW_LINE.findall(edit_of(lab, stage))) for stage in stages]
    assert max(new_lines) <= MAX_NEW_LINES
    assert program_after(lab, stages[-1])  # Each edit applies to the result of the one before.

    hours = round((MINUTES_PER_STAGE * len(stages) + MINUTES_PER_LINE * sum(new_lines)) / 60)
    assert COURSE.lab(lab).hours == (hours, 2 * hours)


@pytest.mark.parametrize(("lab", "stage"), every_nth(16, STAGES))
def test_a_stage_fails_before_its_edit_and_passes_after_it(lab: str, stage: int) -> None:
    assert judge(lab, stage, program_after(lab, stage - 1)).failed_parts
    result = judge(lab, stage, program_after(lab, stage))
    assert result.passed, result_text(result)


@pytest.mark.parametrize(("lab", "stage"), every_nth(4, SKIPS))
def test_the_stage_after_an_offered_skip_can_be_passed_without_it(lab: str, stage: int) -> None:
    program = program_that_skips(lab, stage)
    assert judge(lab, stage, program).failed_parts
    result = judge(lab, stage + 1, program)
    assert result.passed, result_text(result)


@pytest.mark.audit
@pytest.mark.parametrize(("lab", "stage"), STAGES)
def test_an_edit_breaks_no_earlier_stage(lab: str, stage: int) -> None:
    for earlier_stage in range(1, stage):
        result = judge(lab, earlier_stage, program_after(lab, stage))
        assert result.passed, result_text(result)


@pytest.mark.parametrize("seeds", [pytest.param([0], id="one-run"), in_audit(None, id="all-runs")])
@pytest.mark.parametrize("lab", STAGED_LABS)
def test_the_last_edit_gives_full_marks(lab: str, seeds: list[int] | None) -> None:
    suite = lab_suite(lab)
    result = suite.judge(program_after(lab, len(suite.exercise.stages)), seeds)
    assert result.passed, result_text(result)


@pytest.mark.timeout(1800)  # Each of up to ten edits is checked twice, with all earlier stages.
@pytest.mark.parametrize("lab", sampled(STAGED_LABS, always=["bully"]))
def test_each_edit_leads_to_the_next_stage_and_its_failing_run(lab: str) -> None:
    exercise = lab_suite(lab).exercise
    with notebook() as session:
        session.run("from labkit.course import check")
        session.run(lab_suite(lab).given)
        for edits, heading in enumerate(exercise.stage_headings):
            session.run(program_after(lab, edits))
            result = session.run(f"check({lab!r})")
            track = result.card.text.replace(f"◐ {heading}", heading)
            assert track.startswith("[✓] " * edits + f"[{heading}]"), result.card.text
            assert ("Your next task" in result.card.text) == (edits > 0)
            assert ('class="lk-failure"' in result.card.html) == bool(result.counterexample)
            assert "earlier code" not in result.card.text
            assert session.run(f"check({lab!r})").score == result.score
        session.run(program_after(lab, len(exercise.stages)))
        assert "Lab complete" in session.run(f"check({lab!r})").card.text


def test_a_stage_can_fail_in_a_lab_that_is_worth_no_points() -> None:
    suite = lab_suite("rpc")
    assert not suite.exercise.scaled(0).stage(1).evaluate(suite.build(suite.stub)).passed


@pytest.mark.parametrize(
    ("lab", "options", "problem"),
    [
        ("rpc", {"stage": 0}, "from 1 to 6"),
        ("rpc", {"stage": "store"}, "from 1 to 6"),
        ("overload", {"stage": 1}, "has no stages"),
    ],
)
def test_an_unknown_stage_is_refused(lab: str, options: dict, problem: str) -> None:
    with pytest.raises(LabkitError, match=problem):
        check(lab, **options)


@pytest.mark.parametrize("parts", ["store", (), ("stroe",), ("server", "store"), ("store",)])
def test_a_stage_takes_the_next_parts(parts: tuple[str, ...]) -> None:
    with pytest.raises(LabkitError, match="in their order"):
        replace(lab_suite("rpc").exercise, stages={"first": parts})


@pytest.mark.parametrize("lab", LABS_WITH_STARTER)
def test_the_picture_survives_running_its_cell_and_names_no_private_message(lab: str) -> None:
    opening = stored_opening(COURSE.lab(lab).notebook.read_bytes())
    assert opening.html in finished_system(lab).html

    svg = base64.b64decode(re.search(r'base64,([^"]+)', opening.html)[1]).decode()
    suite = lab_suite(lab)
    private_names = suite.namespace(suite.solution).keys() - suite.namespace(suite.stub).keys()
    assert not private_names & set(re.findall(r"\b[A-Z]\w+", svg))


def test_a_handout_has_the_picture_but_not_its_script_or_the_edits(tmp_path: Path) -> None:
    labkit("course", "new", tmp_path / "course", "--stock", "--lab", "rpc")
    course = use_course(tmp_path / "course")
    files = handout.build(course, self_study=True)
    assert "exercises/rpc/opening.json" in files
    assert not [name for name in files if name.endswith((".diff", "opening.py"))]

    solved = course.lab("rpc").solved
    replace_in(solved.with_name("opening.py"), '"Client"', '"Clerk"')
    assert "opening.py, which failed with KeyError" in labkit("release").output
    replace_in(solved, "## Stage 2", "## Step 2")
    assert "lacks the heading `## Stage 2" in labkit("release").output


def is_scripted(part: object) -> bool:
    return isinstance(part, Part) and not isinstance(part, Adversary)


@pytest.mark.audit
@pytest.mark.timeout(600)  # It directs a long run of each program.
@pytest.mark.parametrize("lab", STAGED_LABS)
def test_no_program_inherits_a_drawn_line_that_names_an_attribute_which_it_lacks(lab: str):
    suite = lab_suite(lab)
    programs = [program_after(lab, stage) for stage in range(len(suite.exercise.stages) + 1)]
    part = [part for part in suite.exercise.parts if is_scripted(part)][-1]
    for program in [*programs, *suite.correct.values()]:
        trace = part.run(suite.build(program), seed=0).trace
        assert Director(trace).since()["problems"] == []


@pytest.mark.parametrize(
    ("lab", "stage", "words"),
    [
        ("paxos", 4, "never tries again"),
        ("primary-backup", 6, "In the restart, store.data"),
        ("raft-snapshots", 6, "saves only `snapshot`"),
        ("sharded-store", 4, "older copy of plums"),
    ],
)
def test_the_first_report_of_a_stage_shows_its_idea(lab: str, stage: int, words: str) -> None:
    suite = lab_suite(lab)
    program = suite.build(program_after(lab, stage - 1))
    assert words in result_text(suite.exercise.stage(stage).evaluate(program, stops_early=True))
