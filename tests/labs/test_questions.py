"""The keys of the supervised questions agree with the programs that they name.

test_variants.py judges those programs, and tests/harness/leaks.py searches for the questions.
"""

import re

import pytest

from tests.harness.suites import COURSE, LABS_WITH_QUESTIONS, lab_suite, questions_file

# The answers to these labs are data, so there is no program to change.
LABS_WITHOUT_A_PROGRAM = {"history-golf", "choose"}
QUESTION_NUMBER = re.compile(r"^(\d+)\. ", re.MULTILINE)
KEY_NUMBER = re.compile(r"^### Question (\d+)$", re.MULTILINE)
BROKEN_RULE = re.compile(r"^This breaks \*\*(.+)\*\* \(`mutants/(.+)\.diff`\)\.$", re.MULTILINE)
HARMLESS = re.compile(r"^This is \*\*harmless\*\* \(`(correct/.+)\.diff`\)\.$", re.MULTILINE)


def test_every_programming_lab_of_a_plan_has_questions() -> None:
    planned_labs = {lab.name for plan in COURSE.plans for lab in plan.labs}
    assert planned_labs - LABS_WITHOUT_A_PROGRAM <= set(LABS_WITH_QUESTIONS)


@pytest.mark.parametrize("lab", LABS_WITH_QUESTIONS)
def test_each_key_names_a_correct_program_or_a_mutant_that_declares_its_rule(lab: str) -> None:
    suite = lab_suite(lab)
    questions, keys = questions_file(lab).read_text("utf-8").split("\n## Keys\n")
    numbers = QUESTION_NUMBER.findall(questions)
    assert len(numbers) in (4, 5)
    assert KEY_NUMBER.findall(keys) == numbers

    (harmless_program,) = HARMLESS.findall(keys)
    assert harmless_program in suite.correct

    broken_rules = BROKEN_RULE.findall(keys)
    assert len(broken_rules) == len(numbers) - 1
    for rule, mutant in broken_rules:
        causes = suite.mutants[mutant].loses.values()
        declared_rules = {cause if isinstance(cause, str) else cause[0] for cause in causes}
        assert rule in declared_rules, mutant
