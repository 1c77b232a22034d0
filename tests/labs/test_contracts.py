"""A lab's text states its system model, its rules and its cost targets, each once."""

import pytest

from labkit.authoring import Part, Rule
from labkit.authoring.labs import load
from labkit.catalog import Lab, cells
from labkit.course.publish.contract import contract
from labkit.course.publish.text import CourseText
from tests.harness.suites import COURSE

each_lab = pytest.mark.parametrize("lab", COURSE.labs, ids=lambda lab: lab.name)


def learners_text(lab: Lab) -> str:
    text = CourseText(COURSE)
    return "\n".join(text.of_cell(source, lab) for source in cells.texts(lab.solved, "markdown"))


@each_lab
def test_whatever_costs_points_is_stated_once(lab: Lab) -> None:
    exercise = load(lab.name)
    statements = set(exercise.model.describe() if exercise.model else ())
    for part in exercise.parts:
        if not isinstance(part, Part):
            continue
        for rule in part.rules:
            assert isinstance(rule, Rule), f"{rule} has no statement"
            statements.add(rule.statement)
        if measure := part.measure:
            target = measure.format(measure.full)
            statements.add(f"| {part.name} | {measure.name} | {target} |")

    text = learners_text(lab)
    assert not [statement for statement in statements if text.count(statement) != 1]


@each_lab
def test_a_lab_that_imports_debug_explains_it(lab: Lab) -> None:
    imports = [source for source in cells.texts(lab.solved, "code") if "check, debug" in source]
    assert not imports or "`debug()`" in learners_text(lab)


def test_rules_share_a_title_and_name_their_parts() -> None:
    text = contract(load("raft-log"))
    assert text.count("**Progress.**") == text.count("**Required attributes.**") == 1
    assert "command within 1 s. (Not in *adversary*.)" in text
    assert "before its log changes. (In *repair*.)" in text
    assert "snapshot" not in text


def test_a_lab_without_a_system_model_has_no_contract() -> None:
    with pytest.raises(cells.CellError, match="declares no system model"):
        contract(load("history-golf"))


def test_a_lab_without_a_rule_on_progress_explains_that_name() -> None:
    assert "under the name *Progress*" in contract(load("raft-election"))
