"""The steps of a unit: their verdicts and hints, and the reference code that stands in."""

from dataclasses import replace

import pytest

from labkit.authoring import Rule, Scenario, StepCheck, Violation
from labkit.authoring.parts import Part
from labkit.catalog import current_course, import_file
from labkit.cluster import Cluster
from labkit.course.files import sealed
from labkit.course.notebook import steps
from labkit.course.notebook.steps import check_step, find_step
from labkit.course.notebook.unit_work import run_task
from labkit.course.program.definitions import Cell
from labkit.course.program.unit_outline import UnitOutline, UnitTask
from labkit.errors import LabkitError, Undecided
from labkit.view.director import Focus

GIVEN = """
from labkit import Message, Node, on

class Ping(Message):
    pass

class Echo(Node):
    @on(Ping)
    def ping(self, msg, sender):
        return Ping()
"""
CORRECT = """
class Asker(Node):
    def start(self):
        self.heard = 0
        self.send("echo", Ping())

    @on(Ping)
    def pong(self, msg, sender):
        self.heard += 1
"""
SILENT = "class Asker(Node):\n    def start(self):\n        self.heard = 0"
STUB = "class Asker(Node):\n    # YOUR CODE HERE\n    ..."


hears = Rule("Progress", "The asker hears the echo.", "liveness")


@hears.on_end
def _silent(past):
    return (
        None
        if past.state["asker"]["heard"]
        else Violation("nobody was asked", ["asker"], "Send a Ping first")
    )


def run(s: Scenario) -> None:
    s.cluster.run(1.0)


PART = Part("ask", "Ask, and hear", 1, run, (hears,), roles={"echo": "Echo", "asker": "Asker"})
ASK = StepCheck("ask", ("Asker",), PART, lambda trace: "It heard the echo.")


def outline_with(check: StepCheck) -> UnitOutline:
    cells = [Cell.parse("the given code", GIVEN), Cell.parse("the stub", STUB)]
    reference = Cell.parse("", CORRECT)
    task = UnitTask(check, stub=cells[1], reference=reference, end=2, has_points=True)
    return UnitOutline(cells, [task])


@pytest.fixture
def notebook(monkeypatch):
    """The globals of a notebook, and a function that runs a cell in it."""
    monkeypatch.setattr(sealed, "step", lambda name: sealed.SealedStep(("Look at Echo.",), CORRECT))
    monkeypatch.setattr(steps, "_outline_with", outline_with)
    unit = current_course().units[0]  # A tick records the version of its unit.
    monkeypatch.setattr(steps, "_steps_up_to", lambda name: (unit, ()))
    names = {"_ih": [], "__name__": "__main__"}

    def cell(source):
        names["_ih"].append(source)
        exec(source, names)

    cell(GIVEN)
    return names, cell


def test_correct_code_passes_and_is_not_replaced(notebook):
    names, cell = notebook
    cell(CORRECT)
    mine = names["Asker"]
    card = check_step(ASK, names)
    assert card.text == "It heard the echo."
    assert "The reference code" in card.html
    assert names["Asker"] is mine


def test_a_passing_run_is_replayed_with_the_focus_of_its_step(notebook):
    names, cell = notebook
    cell(CORRECT)
    assert "Watch it" not in check_step(ASK, names).html
    check = replace(ASK, focus=Focus(title="Does the echo answer?"))
    assert "Does the echo answer?" in check_step(check, names).html


def test_a_step_that_cannot_be_decided_has_not_passed(notebook):
    def too_hard(trace):
        raise Undecided("the history is too long")

    part = Part("ask", "Ask", 1, run, (too_hard,), roles={"echo": "Echo", "asker": "Asker"})
    check = StepCheck("ask", ("Asker",), part, lambda trace: "It heard the echo.")
    names, cell = notebook
    cell(CORRECT)
    assert "the history is too long" in run_task(check, [("cell", GIVEN + CORRECT)])
    assert "the history is too long" in check_step(check, names).text


def test_a_value_that_rules_cannot_read_is_named_in_a_plain_sentence(notebook):
    names, cell = notebook
    cell("class Asker(Node):\n    def start(self):\n        self.heard = iter([1])")
    failure = run_task(ASK, [("cell", "\n".join(names["_ih"]))])
    assert failure.startswith("`heard` holds a value that rules cannot read")
    assert "Unreadable" not in check_step(ASK, names).text


def test_a_failure_shows_the_violation_then_hints_then_the_reference_code(notebook):
    names, cell = notebook
    cell(SILENT)
    card = check_step(ASK, names)
    assert card.text == "Nobody was asked."
    order = [
        card.html.index(text)
        for text in ("Send a Ping first", "Look at Echo", "Show the reference code")
    ]
    assert order == sorted(order)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("source", [STUB, SILENT])
def test_the_reference_code_stands_in_until_the_step_passes(notebook, source):
    names, cell = notebook
    cell(source)
    first = check_step(ASK, names)
    cluster = Cluster(nodes={"echo": names["Echo"], "asker": names["Asker"]}, seed=1)
    cluster.run(1.0)
    assert cluster.nodes["asker"].heard == 1
    assert check_step(ASK, names).text == first.text, (
        "the learner is not praised for the course's code"
    )
    cell(CORRECT)
    assert check_step(ASK, names).text == "It heard the echo."


def test_a_failing_run_can_be_repeated_after_the_reference_code_stands_in(notebook, monkeypatch):
    names, cell = notebook
    message = "class Hello(Message):\n    pass\n"
    monkeypatch.setattr(sealed, "step", lambda name: sealed.SealedStep((), message + CORRECT))
    greeting = "\n        self.send(self.id, Hello())\n    @on(Hello)\n    def hello(*_): pass"
    cell(message + SILENT + greeting)
    counterexample = check_step(ASK, names).counterexample
    assert counterexample.replay().violation == counterexample.violation


@pytest.mark.usefixtures("slow")
def test_the_learners_code_returns_when_a_helper_is_corrected(notebook):
    names, cell = notebook
    cell("def gain():\n    return 0")
    cell(CORRECT.replace("+= 1", "+= gain()") + "    is_mine = True")
    assert "the cells below use the reference" in check_step(ASK, names).html
    cell("def gain():\n    return 1")
    assert "the cells below use the reference" not in check_step(ASK, names).html
    assert names["Asker"].is_mine


def test_an_untouched_stub_is_not_shown_as_a_failure(notebook):
    names, cell = notebook
    cell(STUB)
    card = check_step(ASK, names)
    assert card.text.startswith("Your turn: write Asker")
    assert "violated" not in card.html.partition("</style>")[2]


def test_code_without_a_cluster_is_judged_by_a_function(notebook):
    names, cell = notebook

    def doubles(find):
        if find("double")(2) != 4:
            raise AssertionError("double(2) is not 4")
        return "It doubles."

    step = StepCheck("double", ("double",), doubles)
    cell("def double(x):\n    return x")
    assert check_step(step, names).text == "double(2) is not 4."
    cell("def double(x):\n    return 2 * x")
    assert check_step(step, names).text == "It doubles."


def test_an_unknown_step_is_an_error():
    with pytest.raises(LabkitError, match="has no step 'nonsense'"):
        find_step("nonsense")


def test_every_unit_has_at_least_two_steps_and_all_names_are_unique():
    checks = {unit.name: import_file(unit, "steps").STEPS for unit in current_course().units}
    assert not [name for name, unit_steps in checks.items() if len(unit_steps) < 2]
    names = [step.name for unit_steps in checks.values() for step in unit_steps]
    assert sorted(names) == sorted(set(names))


@pytest.mark.parametrize(
    ("line", "is_shared"),
    [
        ("self.seen = {}", False),
        ("self.known.add(1)", True),
        ("global seen; seen = set()", True),
    ],
)
def test_only_a_real_change_of_shared_state_is_reported(notebook, line, is_shared):
    names, cell = notebook
    # The check looks up `Echo` and `Ping` after `Asker` has been defined.
    cell(f"# Send a Ping to Echo.\n{SILENT}\n        {line}\n    known = set()")
    assert ("all nodes and runs share" in check_step(ASK, names).html) == is_shared


def two_askers(find):
    cluster = Cluster(nodes={"echo": find("Echo"), "a": find("Asker"), "b": find("Asker")})
    cluster.run(1.0)
    assert cluster.nodes["b"].heard, "b has heard nothing"
    return "Both have heard."


PAIR = {"echo": "Echo", "other": "Asker", "asker": "Asker"}
ASK_TWICE = {
    "part": replace(ASK, judged=Part("ask", "Ask, and hear", 1, run, (hears,), roles=PAIR)),
    "function": replace(ASK, judged=two_askers),
}


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("kind", ASK_TWICE)
@pytest.mark.parametrize(
    ("definition", "line", "name"),
    [
        ("SEEN = []", "SEEN.append(1); self.heard = len(SEEN)", "`SEEN`"),
        ("count = 0", "global count; count += 1; self.heard = count", "`count`"),
        ("def seen(ids=[]): return ids", "seen().append(1); self.heard = len(seen())", "`ids`"),
        ("IDS = (n for n in range(1, 999))", "self.heard = next(IDS)", "`IDS`"),
        ("LOG = []", "LOG.append(self.id); self.heard = 1", None),
        ("STEP = [1]", "self.heard = STEP[0]", None),
    ],
)
def test_a_task_is_not_passed_by_sharing_memory(notebook, kind, definition, line, name):
    names, cell = notebook
    source = f"{definition}\n{CORRECT.replace('self.heard += 1', line)}"
    cell(source)
    check = ASK_TWICE[kind]
    failure = run_task(check, [("given", GIVEN), ("cell", source)])
    card = check_step(check, names)
    if name is None:
        assert failure == "" and "✓" in card.html
    else:
        assert name in failure and "share memory" in failure
        assert "✓" not in card.html and "share memory" in card.html
