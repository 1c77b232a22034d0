"""The obvious way to write a lab: with `assert` and `@invariant`."""

import re
from types import SimpleNamespace

import pytest

from labkit import Cluster, Message, Node, on
from labkit.authoring import Adversary, Crashes, Exercise, Part, Rule, SystemModel, invariant
from labkit.authoring.audit import audit
from labkit.authoring.exercise import builder
from labkit.authoring.mutation import MutationSuite
from labkit.authoring.variants import Mutant
from labkit.catalog import cells
from labkit.course.publish.contract import contract
from labkit.course.publish.scaffold import TEMPLATE
from labkit.engine.data import tracebacks
from labkit.errors import LabkitError
from labkit.explore import Script, explore
from labkit.explore.scenarios import assertions
from tests.harness.suites import REPOSITORY

MODEL = SystemModel(clusters=2, faults=(Crashes(),), asynchronous=True, any_requests=True)


class Set(Message):
    number: int


class Forgetful(Node):
    def start(self):
        self.number = 0

    @on(Set)
    def set(self, msg, sender):
        assert msg.number > 0
        self.number = self.disk["number"] = msg.number
        return msg


class Durable(Forgetful):
    def start(self):
        self.number = self.disk.get("number", 0)


def lab(scenario, *rules):
    part = Part("only", "Only", 1, scenario, rules, size=2, runs=1)
    return Exercise("Lab", ("Store",), (part,), model=MODEL)


def judged(exercise, node=Forgetful):
    (result,) = exercise.evaluate(builder(lambda name: node, "Store")).parts
    return result


def expect_seven(s):
    assert s.state("n1")["number"] == 7, "n1 forgets"


def restart(s):
    s.call("c1", "n1", "Set", number=7)
    s.restart("n1")
    expect_seven(s)


def in_activity(s):
    def client():
        yield s.invoke("c1", "n1", "Set", number=7)
        s.restart("n1")
        expect_seven(s)

    s.spawn(client())
    s.wait(1.0)


def attacked(s):
    s.call("c1", "n1", "Set", number=7)
    s.attack(MODEL, 2.0)
    s.wait(0.1)
    expect_seven(s)


def defined_elsewhere(file="helpers.py", module="helpers"):
    """A scenario with a bare assertion, which pytest has not rewritten."""
    names = {"__name__": module}
    source = "def late(s):\n    assert (\n        s.now > 5\n    )\n"
    exec(tracebacks.compile_cell(file, source), names)
    return names["late"]


@pytest.mark.parametrize(
    "exercise",
    [
        lab(restart),
        lab(in_activity),
        Exercise("Lab", ("Store",), (Adversary(1, MODEL, attacked, (), runs=10),)),
    ],
)
def test_a_failed_assertion_has_a_counterexample_that_a_correct_program_passes(exercise):
    result = judged(exercise)
    assert (result.points, result.kind) == (0, "safety")
    assert result.message.startswith("Assertion: n1 forgets")
    example = result.counterexample
    assert example.violation.evidence[0].text == "n1's number is 0"
    assert example.replay().violation.cause == result.cause
    assert len(example.faults.only("restart")) == 1
    assert exercise.parts[0].experiment(Durable).run(example.run.plan).violation is None


def test_a_bare_assertion_is_quoted():
    violation = judged(lab(defined_elsewhere())).counterexample.violation
    assert violation.message == "`s.now > 5` does not hold in late"
    assert "helpers.py, line" in violation.statement


@pytest.mark.usefixtures("slow")
def test_the_code_in_a_rules_statement_is_set_as_code():
    html = judged(lab(restart)).counterexample._repr_mimebundle_()["text/html"]
    statement = html.partition("Violated:")[2].partition("</div>")[0]
    assert "<code>" in statement
    assert "`" not in statement


def test_two_uses_of_a_helper_are_different_causes():
    assert judged(lab(restart)).cause != judged(lab(in_activity)).cause


def test_a_helper_in_another_module_counts_only_within_the_course(monkeypatch):
    exercise = lab(lambda s: defined_elsewhere()(s))
    with pytest.raises(AssertionError):
        judged(exercise)
    monkeypatch.setattr(assertions, "is_course_module", lambda name: name == "helpers")
    assert judged(exercise).cause[0] == "Assertion"


def test_an_assertion_in_labkit_or_a_rule_is_the_labs_error():
    def fail(past):
        raise AssertionError

    rule = Rule("Broken", "It fails.")
    rule.on_end(fail)
    in_labkit = defined_elsewhere(f"{tracebacks.__file__}.other")
    for exercise in (
        lab(in_labkit),
        lab(lambda s: s.wait(0.1), rule),
        lab(lambda s: rule(s.cluster.trace)),
        lab(set_seven, fail),
        lab(restart, invariant(lambda moment: in_labkit(SimpleNamespace(now=0)))),
        lab(restart, invariant(lambda moment: rule(Cluster(Durable, size=1).trace))),
        lab(restart, invariant(lambda moment: 1 / 0)),
    ):
        with pytest.raises((AssertionError, LabkitError)):
            judged(exercise)


INVARIANT = """
import unittest, numpy.testing
def helper(number):
    assert number < 7, f"n1 has {number}."
def small(moment):
    number = moment.state["n1"]["number"]
    BODY
"""


def invariant_that_does(body):
    names = {"__name__": "checks"}
    exec(tracebacks.compile_cell("checks.py", INVARIANT.replace("BODY", body)), names)
    return invariant(names["small"])


def set_seven(s):
    s.invoke("c1", "n1", "Set", number=7)
    s.wait(1.0)


@pytest.mark.parametrize(
    ("body", "message"),
    [
        ("assert number < 7, 'too large'", "too large"),
        ("assert number < 7", "`number < 7` does not hold in small"),
        ("assert number < 7, number", "`number < 7` does not hold in small: 7"),
        ("for check in [helper]: check(number)", "n1 has 7"),
        ("if number: raise AssertionError", "a condition does not hold in small"),
        ("unittest.TestCase().assertLess(number, 7)", "7 not less than 7"),
        ("numpy.testing.assert_array_less(number, 7, 'too large')", "Arrays .* too large .*"),
    ],
)
def test_a_failed_assertion_in_an_invariant_is_its_violation(body, message):
    result = judged(lab(set_seven, invariant_that_does(body)))
    assert (result.points, result.cause) == (0, ("small", ""))
    example = result.counterexample
    assert re.fullmatch(message, example.violation.message)
    assert any(fact.attribute == "number" for fact in example.violation.evidence)
    assert example.replay().violation == example.violation


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("strategy", ["auto", "exhaustive"])
def test_a_search_reports_a_failed_assertion_in_an_invariant(strategy):
    rules = [invariant_that_does("helper(number)")]
    model = SystemModel(clusters=1, asynchronous=True)
    script = Script(c1=[("n1", Set(number=7))])
    report = explore(Durable, script, rules, model, strategy=strategy)
    assert report.counterexample.violation.message == "n1 has 7"


def test_an_invariant_may_be_an_object_with_a_condition_of_its_own():
    class Never:
        def __init__(self, condition):
            self.condition = condition

        def __call__(self, moment):
            assert not self.condition(moment)

    assert judged(lab(set_seven, invariant(Never(lambda moment: True)))).cause == ("Never", "")


def test_an_assertion_in_a_node_explains_that_of_the_scenario():
    def crashes_n1(s):
        s.call("c1", "n1", "Set", number=-1)
        expect_seven(s)

    reads_n1 = invariant(lambda moment: moment.state["n1"]["number"] >= 0)
    assert judged(lab(crashes_n1, reads_n1)).cause[0] == "No exceptions"


def test_an_invariant_is_in_the_contract_and_requires_its_attributes():
    @invariant
    def small(moment):
        """The total is small."""
        return moment.state["n1"]["total"] < 5

    exercise = lab(restart, small)
    assert "**small.** The total is small." in contract(exercise)
    assert judged(exercise).message == "Required attributes: n1 lacks the attribute `total`"


@pytest.fixture
def guide():
    """The names that the examples of the guide define."""
    page = (REPOSITORY / "docs" / "write-a-lab.md").read_text("utf-8")
    names = {"__name__": "__main__"}
    exec("".join(re.findall(r"^```python\n(.*?)^```", page, re.DOTALL | re.MULTILINE)), names)
    return names


def audited(part, *, loses=None):
    given, solution = cells.read_sources(TEMPLATE / "solved.ipynb")
    forgetful = solution.replace('self.disk.get("largest", 0)', "0")
    mutants = [Mutant("forgetful", forgetful, {part.name: loses})] if loses else []
    exercise = Exercise("Lab", ("Replica",), (part,))
    stub = "class Replica(Node): ..."
    return audit(MutationSuite(exercise, given, solution, stub=stub, mutants=mutants), range(1))


@pytest.mark.usefixtures("slow")
def test_the_examples_of_the_guide_pass_their_audit(guide):
    assert audited(guide["PARTS"][0], loses="Assertion").problems == []
    adversary = Adversary(1, guide["MODEL"], guide["busy_attack"], guide["RULES"], runs=5)
    assert audited(adversary, loses="Never falls").problems == []


def test_the_audit_draws_no_conclusion_from_runs_that_a_lab_error_has_ended(monkeypatch):
    monkeypatch.setattr("labkit.authoring.audit.MIN_RUNS_FOR_GAPS", 1)
    rule = Rule("Guess", "It guesses a field.")
    rule.on_request("Add")(lambda past, call: call.to)
    rule.on_end(lambda past: None)

    def add(s):
        s.invoke("c1", "n1", "Add", number=1)
        s.attack(MODEL, 0.01)

    report = audited(Adversary(1, MODEL, add, (rule,), runs=2))
    assert report.problems and all("'to'" in problem for problem in report.problems)
    assert report.idle_handlers == []
