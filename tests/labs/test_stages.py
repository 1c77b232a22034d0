"""Each staged lab can be solved one stage at a time, beginning with what the student is given.

A lab's `stages/1.diff`, `stages/2.diff`, ... are one student's edits, each on top of the last.
"""

import re
from collections.abc import Iterable

import pytest

from labkit.authoring.parts import Adversary
from labkit.authoring.result import ExerciseResult
from labkit.authoring.result_view import result_text
from labkit.authoring.variants import patched
from labkit.catalog import cells
from tests.harness.audit import in_audit
from tests.harness.suites import COURSE, LABS, STAGED_LABS, lab_suite

MAX_NEW_LINES = 25
STAGES = [
    (lab, number)
    for lab in STAGED_LABS
    for number, _ in enumerate(lab_suite(lab).exercise.stages, start=1)
]

pytestmark = pytest.mark.usefixtures("slow")


def edit_of(lab: str, stage: int) -> str:
    return (COURSE.lab(lab).solved.parent / "stages" / f"{stage}.diff").read_text("utf-8")


def program_after(lab: str, stage: int) -> str:
    if stage == 0:
        return lab_suite(lab).stub
    return patched(program_after(lab, stage - 1), edit_of(lab, stage))


def judge(lab: str, stage: int, program: str, seeds: Iterable[int] | None = None) -> ExerciseResult:
    suite = lab_suite(lab)
    return suite.exercise.stage(stage).evaluate(
        suite.build(program), seeds, shrinking=0, stops_early=True
    )


def test_each_lab_with_stages_has_their_edits() -> None:
    assert [lab for lab in LABS if lab_suite(lab).exercise.stages] == STAGED_LABS


@pytest.mark.parametrize("lab", STAGED_LABS)
def test_the_stages_cover_all_scripted_parts_and_each_has_its_check(lab: str) -> None:
    exercise = lab_suite(lab).exercise
    staged_names = [name for names in exercise.stages.values() for name in names]
    assert staged_names == [part.name for part in exercise.parts if not isinstance(part, Adversary)]
    code = "\n".join(cells.texts(COURSE.lab(lab).solved, "code"))
    checked_stages = [int(number) for number in re.findall(r"stage=(\d+)", code)]
    assert checked_stages == list(range(1, len(exercise.stages) + 1))


@pytest.mark.parametrize("lab", STAGED_LABS)
def test_the_starter_runs_and_earns_nothing(lab: str) -> None:
    result = lab_suite(lab).judge(program_after(lab, 0))
    assert result.score == 0, result_text(result)
    assert "No exceptions" not in [part.cause[0] for part in result.parts if part.cause]


@pytest.mark.parametrize(("lab", "stage"), STAGES)
def test_a_stage_fails_before_its_small_edit_and_passes_after_it(lab: str, stage: int) -> None:
    new_lines = re.findall(r"^\+ *[^+#\s]", edit_of(lab, stage), re.MULTILINE)
    assert len(new_lines) <= MAX_NEW_LINES
    assert judge(lab, stage, program_after(lab, stage - 1)).failed_parts
    result = judge(lab, stage, program_after(lab, stage))
    assert result.passed, result_text(result)


@pytest.mark.parametrize("seeds", [pytest.param([0], id="one-run"), in_audit(None, id="all-runs")])
@pytest.mark.parametrize(("lab", "stage"), STAGES)
def test_an_edit_breaks_no_earlier_stage(lab: str, stage: int, seeds: list[int] | None) -> None:
    for earlier_stage in range(1, stage):
        result = judge(lab, earlier_stage, program_after(lab, stage), seeds)
        assert result.passed, result_text(result)


@pytest.mark.audit
@pytest.mark.parametrize("lab", STAGED_LABS)
def test_the_last_edit_gives_full_marks(lab: str) -> None:
    suite = lab_suite(lab)
    result = suite.judge(program_after(lab, len(suite.exercise.stages)))
    assert result.passed, result_text(result)
