"""The audit of edits blames a lab exactly where a harmless edit changes a mark."""

import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from labkit.authoring import Exercise, Measure, Part
from labkit.authoring.mutation import MutationSuite
from labkit.authoring.parts import ModelCheckedPart
from labkit.authoring.variants import Mutant
from labkit.catalog import Course
from labkit.checkers import Violation
from labkit.course.files.versions import lab_version
from labkit.course.publish.edits.declaration import (
    Declaration,
    Edit,
    Fixed,
    declaration_file,
    read_declaration,
)
from labkit.course.publish.edits.marks import EditAudit
from tests.harness.courses import labkit
from tests.harness.suites import LABS, lab_suite

pytestmark = pytest.mark.usefixtures("slow")

GIVEN = """
from labkit import Message, Node, on

class Add(Message):
    amount: int

class Total(Message):
    value: int
"""
SOLUTION = """
class Counter(Node):
    def start(self):
        self.total = self.disk.get("total", 0)

    @on(Add)
    def add(self, msg, sender):
        self.total += msg.amount
        self.disk["total"] = self.total
        return Total(self.total)
"""
FORGETS = Mutant("forgets", SOLUTION.replace('self.disk.get("total", 0)', "0"), {"sum": ""})


@pytest.fixture(autouse=True)
def temporary_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))


def findings(
    scenario: Callable[[Any], None],
    *mutants: Mutant,
    solution: str = SOLUTION,
    declaration: Declaration | None = None,
    **options: Any,
) -> str:
    part = Part("sum", "Sum", 2, scenario, (), size=1, **options)
    suite = MutationSuite(Exercise("Sum", ("Counter",), (part,)), GIVEN, solution, mutants=mutants)
    audit = EditAudit(suite, declaration or Declaration())
    return "\n".join(f"{kind}: {text}" for kind, text in audit.findings())


def add_and_restart(s: Any) -> None:
    s.call("c1", "n1", "Add", amount=5)
    s.restart("n1")
    s.wait(0.1)


def asks(s: Any) -> None:
    add_and_restart(s)
    assert s.call("c1", "n1", "Add", amount=0).reply.value == 5


def requires_attribute(s: Any) -> None:
    add_and_restart(s)
    assert s.state("n1")["total"] == 5, "the total is wrong"


def excuses_missing_attribute(s: Any) -> None:
    add_and_restart(s)
    assert s.state("n1")["total"] in (None, 5)


def test_a_lab_that_judges_replies_has_no_finding() -> None:
    assert findings(asks, FORGETS) == ""


@pytest.mark.parametrize("loses", [{"sum": ""}, {"sum": "Assertion"}, {}])
def test_a_rule_that_cannot_see_an_attribute_loses_its_catch(loses: dict[str, str]) -> None:
    lines = findings(excuses_missing_attribute, Mutant("forgets", FORGETS.program, loses))
    for line, edit in zip(lines.splitlines(), ("renamed", "private"), strict=True):
        assert line.startswith(f"problem: with {edit}-attributes, “forgets” gains 2 of 2 points")
        assert "is the same as before, so the catch is lost" in line
    assert "self._total = 0" in Path(line.rpartition(" ")[2]).read_text(encoding="utf-8")


def test_an_attribute_that_the_lab_requires_must_be_declared() -> None:
    loss = "problem: with private-attributes, “reference” gets 0 of 2 points in sum with seed 0"
    assert loss in findings(requires_attribute, FORGETS)
    fixed = Declaration(fixed=Fixed(attributes=frozenset({"total"})))
    assert findings(requires_attribute, FORGETS, declaration=fixed) == ""
    forbidden = Declaration(frozenset({Edit.RENAMED_ATTRIBUTES, Edit.PRIVATE_ATTRIBUTES}))
    assert findings(requires_attribute, FORGETS, declaration=forbidden) == ""


def test_a_scenario_that_raises_after_an_edit_is_a_problem() -> None:
    def subtracts(s: Any) -> None:
        add_and_restart(s)
        assert s.state("n1")["total"] - 5 == 0

    assert "“reference” cannot be judged in sum" in findings(subtracts)


def test_a_gain_that_needs_two_edits_is_found() -> None:
    def looks_in_two_places(s: Any) -> None:
        add_and_restart(s)
        has_key = any("total" in event.data for event in s.cluster.trace.select("disk"))
        if has_key or s.state("n1")["total"] is not None:
            assert s.call("c1", "n1", "Add", amount=0).reply.value == 5

    (line,) = findings(looks_in_two_places, FORGETS).splitlines()
    assert re.match(r"problem: .*private-attributes, renamed-disk-keys.* gains 2 of 2", line)


def restarts_by_chance(s: Any) -> None:
    """Restart the node in every fourth run. One further message shifts which runs those are."""
    s.call("c1", "n1", "Add", amount=5)
    if (s.cluster.seed + len(list(s.cluster.trace.select("send", node="n1")))) % 4 == 1:
        s.restart("n1")
    assert s.call("c1", "n1", "Add", amount=0).reply.value == 5


def test_a_seed_that_has_moved_is_a_problem_only_if_no_other_run_catches_the_mutant() -> None:
    assert findings(restarts_by_chance, FORGETS, runs=4) == (
        "moved: with unused-message, “forgets” makes other runs in sum, and the run with seed 3 "
        "catches it"
    )
    assert re.match(
        "problem: with unused-message, “forgets” gains 2 of 2 .* has changed, .* needs more runs",
        findings(restarts_by_chance, FORGETS, runs=3),
    )


@pytest.mark.parametrize(("waste", "gain"), [(6, "1.37"), (20, "2")])
def test_a_measure_that_cannot_see_gives_a_mutant_points(waste: int, gain: str) -> None:
    def size(trace: Any) -> float:
        states = [event.data for event in trace.select("state")]
        return max(state.get("waste", 0) for state in states)

    wasteful = SOLUTION.replace(
        "def start(self):", f"def start(self):\n        self.waste = {waste}"
    )
    measure = Measure("memory", "bytes", size, full=2, none=10)
    lines = findings(asks, Mutant("wastes", wasteful, {"sum": ""}), measure=measure)
    assert f"problem: with private-attributes, “wastes” gains {gain} of 2 points" in lines


@pytest.mark.parametrize(
    "reply",
    [
        "Total(self.total * len(Total(0).__struct_fields__))",
        "Total(self.total // (2 - len(Total(0).__struct_fields__)))",
    ],
)
def test_an_edit_that_changes_what_a_program_does_is_not_blamed_on_the_lab(reply: str) -> None:
    assert findings(asks, solution=SOLUTION.replace("Total(self.total)", reply)) == (
        "note: unused-fields would change what “reference” does in sum, so the lab was not tested "
        "with that"
    )


def test_an_edit_that_breaks_a_mutant_does_not_hide_a_lost_catch() -> None:
    brittle = str(FORGETS.program).replace(
        "msg.amount", "msg.amount // (2 - len(Total(0).__struct_fields__))"
    )
    lines = findings(excuses_missing_attribute, Mutant("forgets", brittle, {"sum": ""}))
    assert "note: unused-fields would change what “forgets” does" in lines
    assert "problem: with private-attributes, “forgets” gains 2 of 2" in lines


def test_a_single_key_is_no_harmless_edit_on_a_faulty_disk() -> None:
    def damages_the_last_write(s: Any) -> None:
        s.call("c1", "n1", "Add", amount=5)
        s.cluster.disk("n1", lost=1.0)
        s.call("c1", "n1", "Add", amount=0)
        s.restart("n1")
        assert len(s.cluster.nodes["n1"].disk) == 2

    solution = SOLUTION.replace("        return", "        self.disk['copy'] = 1\n        return")
    assert findings(damages_the_last_write, solution=solution).startswith(
        "note: one-disk-key would change what “reference” does"
    )


def test_a_part_that_a_function_judges_is_tested_too() -> None:
    def search(build: Any, seeds: Any) -> str | Violation:
        cluster = build(size=1)
        cluster.run(0.1)
        has_total = "total" in vars(cluster.nodes["n1"])
        return "fine" if has_total else Violation("there is no total", property="Total")

    exercise = Exercise("Sum", ("Counter",), (ModelCheckedPart("sum", "Sum", 2, search),))
    audit = EditAudit(MutationSuite(exercise, GIVEN, SOLUTION), Declaration())
    first, _ = audit.findings()
    assert first.text.startswith("with renamed-attributes, “reference” gets 0 of 2 points in sum")


def test_a_mutant_that_escapes_without_any_edit_is_not_blamed_on_one() -> None:
    lines = findings(asks, Mutant("correct", SOLUTION, {"sum": ""}))
    assert lines == "problem: “correct” is misjudged in sum without any edit"


def test_a_misspelt_name_in_the_declaration_is_a_problem() -> None:
    declaration = Declaration(fixed=Fixed(messages=frozenset({"Totl"})))
    assert findings(asks, declaration=declaration) == (
        "problem: edits.toml fixes 'Totl', which the reference does not use"
    )


def test_the_command_tests_edits_only_in_a_lab_that_declares_them(course: Course) -> None:
    audit = ("audit", "first", "--seeds", 1, "--depth", 0.01)
    version = lab_version(course, course.lab("first"))
    result = labkit(*audit)
    assert result.exit_code == 0 and "edit" not in result.output
    assert "no edit was tested" in labkit("audit", "first", "--edits").output

    file = declaration_file("first")
    file.write_text('forbidden = ["coroutine"]')
    result = labkit("audit", "first", "--edits")
    assert result.exit_code == 3 and "edits.toml: Invalid enum value 'coroutine'" in result.output

    file.write_text('forbidden = ["renamed-attributes"]')
    result = labkit(*audit)
    assert result.exit_code == 1 and "with private-attributes, “reference” gets 0" in result.output

    file.write_text('fixed.attributes = ["largest"]')
    result = labkit("audit", "first", "--edits")
    assert result.exit_code == 0 and "first: passed the audit of edits." in result.output
    assert lab_version(course, course.lab("first")) == version


@pytest.mark.parametrize("lab", LABS)
def test_every_stock_lab_declares_what_its_page_allows(lab: str) -> None:
    assert read_declaration(declaration_file(lab)) is not None


@pytest.mark.parametrize(
    ("lab", "mutant"),
    [
        ("paxos", "forgets-its-promise-too"),
        ("paxos", "forgets-only-the-slots-that-it-accepted"),
        ("shards", "begins-with-an-empty-store"),
        ("rpc", "answers-with-what-was-there-before"),
        ("primary-backup", "loads-a-state-transfer-of-an-older-view"),
    ],
)
def test_no_harmless_edit_changes_a_mark_in_a_sample_of_the_stock_labs(
    lab: str, mutant: str
) -> None:
    """`labkit audit` does the same for all labs, parts and mutants."""
    whole = lab_suite(lab)
    wrong = whole.mutants[mutant]
    suite = MutationSuite(
        whole.only(wrong.loses), whole.given, whole.solution, mutants=[wrong], seeds=whole.seeds
    )
    declaration = read_declaration(declaration_file(lab))
    assert declaration is not None
    audit = EditAudit(suite, declaration)
    texts = [text for kind, text in audit.findings() if kind == "problem" or "would" in text]
    assert texts == []
    assert audit.summary().startswith("edited 2 programs")
