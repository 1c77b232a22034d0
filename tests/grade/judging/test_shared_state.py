"""Every judge gives each boot of a node its own copy of the state outside the nodes."""

import logging
import queue

import pytest

from labkit import Fault
from labkit.authoring.exercise import builder
from labkit.authoring.labs import load
from labkit.authoring.parts import Part
from labkit.authoring.shared_state import SharedState, shared_state_notes
from labkit.catalog import CourseError
from labkit.course.notebook.why_search import ProgramFails, RemovalSearch
from labkit.course.program.answer import run_program
from labkit.course.program.assembly import Program
from labkit.debugger.case import Case
from labkit.engine.runtime.process import Process
from labkit.engine.trace.trace import have_same_prefix
from labkit.explore.runs.experiment import Plan
from labkit.grade.grades import Job
from labkit.grade.judging import remote_cluster
from labkit.grade.judging.grader import grade
from labkit.grade.sandboxing.processes import Child
from labkit.grade.sandboxing.sandbox import Sandbox
from tests.generated.outside_state import CONSTANTS, IMPORTS, STATE, UNCOPYABLE
from tests.grade import echo
from tests.harness.audit import sampled
from tests.harness.pool import workers_at_once
from tests.harness.suites import LABS, lab_suite


def solution(definitions: str, statement: str) -> str:
    node = echo.SOLUTION.replace("return Answer", f"{statement}\n        return Answer")
    return f"{IMPORTS}{definitions}\n{node}"


def two_nodes(definitions: str, statements: str, *, needs_sharing: bool) -> str:
    """Both nodes run the statements. The answer is right only if n2 sees n1's change, or not."""
    condition = "not has_run()" if needs_sharing else "has_run()"
    node = echo.wrong(condition).replace("return await", "has_run()\n        return await")
    return f"{IMPORTS}{definitions}\ndef has_run():\n    {statements}\n{node}"


def loaded(text: str) -> SharedState:
    program = Program([("given", echo.GIVEN), ("cell", text)], given=["given"])
    find = run_program(program)
    return SharedState(find.live_globals, program.cells, builder(find, "Echo"))


@pytest.mark.usefixtures("echo_course")
@pytest.mark.parametrize(("definitions", "statements", "names"), STATE)
def test_each_node_gets_its_own_copy(definitions: str, statements: str, names: str) -> None:
    text = two_nodes(definitions, statements, needs_sharing=False)
    state = loaded(text)
    experiment = load("echo").part("small").experiment(state.build)
    for seed in (0, 1):
        assert state.run(experiment, Plan(seed), is_watched=False).violation is None
    assert not state.uncopyable
    assert f"outside its nodes: {names}. " in shared_state_notes(state.found, [text])[0]


@pytest.mark.usefixtures("echo_course", "slow")
@pytest.mark.parametrize("seed", [None, 0])
def test_check_fails_a_program_that_needs_sharing_and_repeats_that_run(seed: int | None) -> None:
    result = echo.checked(two_nodes(*STATE[0][:2], needs_sharing=True), seed=seed)
    (note,) = result.texts("note")
    assert "outside its nodes: `X`. " in note
    counterexample = result.counterexample
    assert (counterexample.seed, counterexample.nondeterminism) == (0, "")
    assert counterexample.recording is not None
    assert not counterexample.as_test()
    run = counterexample.run
    assert counterexample.experiment.run(run.plan).trace.digest() == run.trace.digest()
    rerun = Case(counterexample).rerun_to_violation()
    assert have_same_prefix(rerun.trace, run.trace, counterexample.violation.seq + 1)


@pytest.mark.usefixtures("echo_course", "slow")
def test_the_cells_may_do_what_a_node_may_not_when_they_run_again() -> None:
    definitions = "import os\nX = [os.path.exists('debug.flag'), os.getpid() < 0]"
    text = two_nodes(definitions, "X.append(1); return len(X) > 3", needs_sharing=False)
    assert echo.checked(text, seed=0).passed


@pytest.mark.usefixtures("echo_course", "slow")
def test_a_change_that_the_run_undoes_is_found() -> None:
    statements = "had = bool(X); X.clear() if had else X.append(1); return had"
    result = echo.checked(two_nodes("X = []", statements, needs_sharing=True))
    assert result.score == 0
    assert "`X`" in result.texts("note")[0]


@pytest.mark.usefixtures("echo_course")
def test_a_copy_lasts_across_an_await_and_ends_with_its_boot() -> None:
    text = """
X = []
class Echo(Node):
    async def start(self):
        mine = X
        while True:
            mine.append(self.id)
            await self.sleep(1)
            self.seen = list(X) if mine is X else None
"""
    state = loaded(text)
    state.build(size=2).run(1.5)
    assert state.separate_new_variables()

    cluster = state.build(size=2)
    cluster.run(2.5)
    cluster.crash("n2")
    cluster.restart("n2")
    cluster.run(1.2)
    for run in (cluster, cluster.fork()):
        assert (run.nodes["n1"].seen, run.nodes["n2"].seen) == (["n1"] * 3, ["n2"])


@pytest.mark.usefixtures("echo_course")
@pytest.mark.parametrize("value", ["random.random()", "uuid.uuid4().hex", "random.Random()"])
def test_each_boot_draws_its_own_value_and_a_seed_repeats_it(value: str) -> None:
    text = f"""{IMPORTS}
X = {value}
logging.getLogger("drawn").addHandler(logging.NullHandler())
class Echo(Node):
    def start(self):
        self.x = X.random() if isinstance(X, random.Random) else X
"""
    state = loaded(text)
    handlers = list(logging.getLogger("drawn").handlers)
    values = []
    for seed in (0, 1, 0):
        cluster = state.build(size=2, seed=seed)
        cluster.run(0.1)
        values += [node.x for node in cluster.nodes.values()]
    assert len(set(values)) == 4
    assert values[:2] == values[4:]
    assert logging.getLogger("drawn").handlers == handlers


def test_the_trace_is_that_of_the_sandbox(sandbox: Sandbox) -> None:
    text = f"""{IMPORTS}
DELAY = random.uniform(0.1, 0.2) + random.Random().random() / 10
class Echo(Node):
    ids = itertools.count()
    async def start(self):
        while True:
            self.last = next(self.ids)
            await self.sleep(DELAY)
"""

    def digest(build) -> str:
        cluster = build(
            size=2, seed=3, faults=[Fault(0.5, "crash", "n1"), Fault(0.6, "restart", "n1")]
        )
        cluster.run(1.0)
        return str(cluster.trace.digest())

    state = loaded(text)
    digest(state.build)
    assert state.separate_new_variables()
    with Child(
        [("given", echo.GIVEN), ("cell", text)], ["Echo"], sandbox, given=["given"]
    ) as child:
        child.load()
        assert digest(state.build) == digest(remote_cluster.builder(child))


@pytest.mark.usefixtures("echo_course", "slow")
@pytest.mark.parametrize(("definitions", "statement", "name"), UNCOPYABLE)
def test_a_variable_that_cannot_be_copied_is_refused(definitions, statement, name) -> None:
    with pytest.raises(CourseError, match=f"outside its nodes in {name}. .* in `start`"):
        echo.checked(solution(definitions, statement), seed=0)


@pytest.mark.usefixtures("echo_course")
def test_a_value_that_the_nodes_still_reach_in_another_way_is_refused(monkeypatch) -> None:
    monkeypatch.setattr(queue, "alias", None, raising=False)
    text = solution("X = []\nqueue.alias = X", "queue.alias.append(1)")
    state = loaded(text)
    state.find(load("echo"), [("small", 0)])
    assert "`X`" in state.refusal([text])


@pytest.mark.usefixtures("echo_course")
def test_a_log_that_a_handler_fills_is_not_refused(monkeypatch) -> None:
    monkeypatch.setattr(logging.getLogger("filled"), "handlers", [])
    definitions = "X = io.StringIO()\nH = logging.StreamHandler(X)\n"
    definitions += "logging.getLogger('filled').addHandler(H)"
    state = loaded(solution(definitions, "H.emit(logging.makeLogRecord({}))"))
    assert state.find(load("echo"), [("small", 0)]) == [("X",)]
    assert not state.uncopyable


@pytest.mark.usefixtures("echo_course")
@pytest.mark.parametrize(("definitions", "statement"), CONSTANTS)
def test_a_constant_is_not_copied(definitions: str, statement: str) -> None:
    state = loaded(solution(definitions, statement))
    assert state.find(load("echo"), [("small", 0)]) == []
    cluster = state.build(size=1)
    cluster.run(0.1)
    assert type(cluster.network.machines["n1"].process) is Process


@pytest.mark.usefixtures("echo_course", "subprocesses")
@pytest.mark.parametrize("count", ["1", "2"])
@pytest.mark.parametrize(("answer", "score"), [("X == [103]", 3), ("len(X) > 1", 4)])
def test_a_variable_that_only_late_runs_change_has_the_same_effect_with_workers(
    monkeypatch, count: str, answer: str, score: int
) -> None:
    monkeypatch.setenv("LABKIT_WORKERS", count)
    statement = (
        "if msg.items[0].n > 102: X.append(msg.items[0].n)\n"
        f"        if {answer}: return Answer(n=-9)"
    )
    with workers_at_once():
        result = echo.checked(solution("X = []", statement))
    assert result.score == score
    assert ["`X`" in note for note in result.texts("note")] == ([] if result.passed else [True])


@pytest.mark.usefixtures("echo_course", "slow")
@pytest.mark.parametrize("needs_sharing", [False, True])
def test_why_makes_the_runs_of_check(needs_sharing: bool) -> None:
    text = two_nodes(*STATE[0][:2], needs_sharing=needs_sharing)
    program = Program([("given", echo.GIVEN), ("cell", text)], given=["given"])
    search = RemovalSearch(load("echo").limited(2), program, effort=1)
    if needs_sharing:
        with pytest.raises(ProgramFails):
            search.run([], progress=lambda: None)
    else:
        search.run([], progress=lambda: None)
        assert search.run_count > 0


@pytest.mark.usefixtures("echo_course")
@pytest.mark.parametrize(("needs_sharing", "score"), [(False, 4), (True, 0)])
def test_the_grader_agrees_with_check(sandbox: Sandbox, needs_sharing: bool, score: int) -> None:
    text = two_nodes("X = itertools.count()", "return next(X)", needs_sharing=needs_sharing)
    result = echo.checked(text)
    verdict = grade(Job("echo", echo.notebook(text), "secret"), sandbox).verdict
    assert (result.score, verdict.score, verdict.search_failed) == (score, score, False)
    assert verdict.notes == result.texts("note")
    assert len(verdict.notes) == needs_sharing


@pytest.mark.usefixtures("echo_course")
def test_the_grader_counts_a_failure_that_only_a_standard_run_has(sandbox: Sandbox) -> None:
    text = two_nodes(*STATE[0][:2], needs_sharing=True).replace("if not", "if n == 150 and not")
    verdict = grade(Job("echo", echo.notebook(text), "secret"), sandbox).verdict
    assert verdict.score == echo.checked(text).score == 3
    assert "`X`" in verdict.notes[0]


@pytest.mark.usefixtures("echo_course", "sandbox")
def test_a_message_that_needs_shared_state_to_arrive_is_graded() -> None:
    message = "X = []\nclass M(Message):\n def __post_init__(self): assert X"
    verdict, _ = echo.graded(solution(message, "X.append(1); return M()"))
    assert (verdict.status, verdict.score) == ("crashed", 0)


def test_a_sandbox_cannot_put_its_own_words_into_the_note() -> None:
    assert not shared_state_notes([(), ("secret",), ("x",) * 99], ["x = 1"])
    assert "secret" not in shared_state_notes([("secret", "x")], ["x = 1"])[0]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("lab", sampled(LABS, always=["rpc"]))
def test_no_correct_answer_has_shared_state(lab: str) -> None:
    suite = lab_suite(lab)
    exercise = suite.exercise
    runs = [(part.name, 0) for part in exercise.parts if isinstance(part, Part)]
    for text in {suite.solution, *suite.correct.values()}:
        cells = [("given", suite.given), ("cell 2", str(text))]
        find = run_program(Program(cells, given=list(dict(cells))))
        build = builder(find, exercise.nodes[0])
        assert SharedState(find.live_globals, cells, build).find(exercise, runs) == [], text
