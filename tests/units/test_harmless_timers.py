"""A check that lets a long time pass still accepts a correct node whose timer repeats."""

import pytest

from labkit import Node
from labkit.course.notebook.steps import find_step
from tests.harness.units import judge, passes, solved
from tests.units.test_other_seeds import TASKS

WITH_A_TIMER = """
class {name}({name}):
    def start(self):
        self.every(0.5, self.look_around)
        return super().start()

    def look_around(self):
        pass
"""


def is_node(value):
    return isinstance(value, type) and issubclass(value, Node)


@pytest.mark.audit
@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("unit", "task"), TASKS)
def test_a_timer_that_does_nothing_changes_no_verdict(unit, task):
    names = solved(unit, step=task)
    classes = [name for name in find_step(task).writes if is_node(names[name])]
    card = judge(unit, task, "".join(WITH_A_TIMER.format(name=name) for name in classes))
    assert passes(card), card.text
