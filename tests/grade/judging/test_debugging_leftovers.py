"""What a learner has left in a program from debugging it costs no points."""

import pytest

from tests.grade.echo import SOLUTION, graded

pytestmark = pytest.mark.usefixtures("echo_course")


@pytest.mark.usefixtures("sandbox")
def test_breakpoints_do_nothing_on_the_grader() -> None:
    stops = "breakpoint(); import pdb; pdb.set_trace(); "
    verdict, _ = graded(SOLUTION.replace("return Answer", f"{stops}return Answer"))
    assert verdict.score == 4, verdict
