"""A name that a lab's ungraded cells use is still free for the learner's answer."""

import pytest

from labkit.catalog import cells
from labkit.course.program.assembly import Program, assemble
from labkit.course.program.definitions import TRIAL_NAMES, Cell
from tests.harness.audit import every_nth
from tests.harness.suites import COURSE, LABS


def examples_of(lab: str) -> list[str]:
    code_cells = cells.read_cells(COURSE.lab(lab).notebook, "code")
    return [cells.source_of(cell) for cell in code_cells if cells.role(cell) in (None, "check")]


def program_of(lab: str, sources: list[str], *, saved: bool = True) -> Program:
    notebook = [Cell.parse(str(index), source) for index, source in enumerate(sources)]
    return assemble(COURSE.lab(lab), ["Answer"], notebook, saved=saved)[0]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("lab", every_nth(4, LABS))
def test_the_learners_definitions_are_judged_before_and_after_run_all(lab: str) -> None:
    examples = examples_of(lab)
    statements = [each for source in examples for each in Cell.parse("", source).statements]
    for name in sorted({name for statement in statements for name in statement.binds}):
        helper = f"def {name}():\n    return 1"
        answer = f"VALUE = {name}()\nclass Answer(Node):\n    def start(self): {name}(), VALUE"
        # After an import of `check`, a statement that calls it at once is a trial run.
        runs_again = [helper, answer] if name in TRIAL_NAMES else [answer]
        for sources, saved in [
            ([helper, answer, *examples], True),
            ([helper, answer, *examples], False),
            ([helper, answer, *examples, *runs_again], False),
        ]:
            program = program_of(lab, sources, saved=saved)
            assert program.own == program_of(lab, [helper, answer]).own, name
            assert not program.notes, name


def test_an_answer_may_use_what_only_an_example_defines() -> None:
    answer = "class Answer(Node):\n    def start(self): SERVERS"
    program = program_of("sharded-store", [answer, *examples_of("sharded-store")])
    assert "SERVERS = [" in program.own[1]


def test_an_edited_trial_run_is_no_second_definition() -> None:
    answer = "def mine(): pass\nclass Answer(Node):\n    def start(self): mine()"
    program = program_of("sharded-store", [answer, "mine = MySystem('sharded-store')"])
    assert (program.own, program.notes) == ([answer], [])
