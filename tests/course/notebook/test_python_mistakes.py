"""Common Python mistakes are reported in one sentence that cites the learner's line."""

import ast
import re
from collections.abc import Iterator
from contextlib import suppress

import pytest

from labkit.authoring.python_mistakes import find_mistake
from labkit.catalog import CourseError, Lab, Unit, cells, import_file
from labkit.course.files import sealed
from tests.harness.audit import every_nth
from tests.harness.courses import Notebook, notebook
from tests.harness.suites import COURSE, LABS, lab_suite

UNITS = COURSE.units


def node(body: str, head: str = "", top: str = "") -> str:
    return (
        f"{top}\nclass A(Node):\n    {head}\n    @on(B)\n    async def b(self, msg, sender):\n    "
        f"    {body}\n"
    )


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (node("self.sleep(1)"), "Line 6 of A (`self.sleep(1)`) is missing an `await`"),
        (node("asyncio.sleep(1)"), "is missing an `await`"),
        (node("x = self.call(1); return x.answer"), "is missing an `await`"),
        (node("return self.call(1)"), "is missing an `await`"),
        (node("self.retry()", "async def retry(self): pass"), "is missing an `await`"),
        (node("self.after(1, self.b())"), "calls the timer's method immediately"),
        (node("self.timer.cancel"), "Line 6 of A (`self.timer.cancel`) does nothing"),
        (node("for timer in self.timers: timer.reset"), "without calling it"),
        (node("self.stand", "def stand(self): pass"), "without calling it"),
        (node("self.start"), "without calling it"),
        (node("self.send"), "without calling it"),
        (
            node("self.a[1] = dict.fromkeys(self.peers, []); self.a[1][2].append(3)"),
            "write `{key: [] for key in self.peers}` instead",
        ),
        (node("a = [[]] * n; self.a = a; self.a[1] += [2]"), "`[[] for _ in range(n)]`"),
        (node("self.a = 3 * [[0] * 3]; self.a[1][2] = 3"), "every position the same object"),
        (
            node("a = {1: dict.fromkeys(b, set())}\n        for k, v in a.items(): v[k].add(1)"),
            "every key the same object",
        ),
    ],
)
def test_each_common_mistake_is_reported(text: str, expected: str) -> None:
    assert expected in find_mistake([text], "")


@pytest.mark.parametrize(
    "text",
    [
        node("x = self.call(1); return (await x).answer"),
        node("await gather(self.call(1), self.sleep(1))"),
        node("self.spawn(self.retry())", "async def retry(self): pass"),
        node("self.a = dict.fromkeys(self.peers, 0); self.a[1] += 1"),
        node("self.a = dict.fromkeys(self.peers, []); self.a[1] = self.a[1] + [2]"),
        node("self.a = [[]] * 3; self.a.append([]); self.c[1].append(2)"),
        node("stop = self.timer.cancel; self.after(1, self.timer.reset)"),
        node("self.timer.pending; self.now; self.term; msg.start"),
        node("self.tick", "@property\n    def tick(self): self.n += 1"),
        node("self.log.reset", top="class Log:\n    reset = property(clear)"),
        node("self.vote = 1; self.vote", "def vote(self): pass"),
        node("try: self.timer.cancel\n        except AttributeError: pass"),
        node("with suppress(AttributeError): self.timer.cancel"),
    ],
)
def test_similar_but_correct_code_is_not_reported(text: str) -> None:
    assert find_mistake([text], "") == ""


LOOSE = "@on(C)\ndef c(self, msg, sender): pass\n"
NO_HANDLER = "A has no handler for C (it handles B): add a method with @on(C)"


@pytest.mark.parametrize(
    ("text", "failure", "expected"),
    [
        (node("pass") + LOOSE, NO_HANDLER, "`c` in line 8 stands outside its class"),
        (node(LOOSE.replace("\n", "\n        ")), NO_HANDLER, "inside the method `b`"),
        (f"class A(Node): pass\n{LOOSE}", "no leader", "outside its class"),
    ],
)
def test_a_handler_that_is_not_a_method_is_reported(text: str, failure: str, expected: str) -> None:
    assert expected in find_mistake([text], failure)


@pytest.mark.parametrize(
    ("text", "failure"),
    [
        (node("pass") + LOOSE, "no leader"),
        (node("pass", "c = c", top=LOOSE), NO_HANDLER),
        (node("pass").replace("on(B)", "on(C)") + LOOSE, NO_HANDLER),
        (f"class A(Given): pass\n{LOOSE}", "no leader"),
        (f"class A(Node):\n    async def start(self): await self.receive()\n{LOOSE}", "no leader"),
    ],
)
def test_a_harmless_function_with_on_is_not_reported(text: str, failure: str) -> None:
    assert find_mistake([text], failure) == ""


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("lab", LABS)
def test_no_mistake_is_reported_in_any_correct_answer(lab: str) -> None:
    suite = lab_suite(lab)
    assert {
        name: mistake
        for name, text in suite.correct.items()
        if (mistake := find_mistake([str(text)], ""))
    } == {}


# -- in the course's own tasks and labs


@pytest.fixture
def session(monkeypatch: pytest.MonkeyPatch) -> Iterator[Notebook]:
    monkeypatch.setenv("MPLBACKEND", "agg")
    with notebook() as opened:
        opened.shell.showtraceback = opened.shell.showsyntaxerror = lambda *_, **__: None
        opened.shell.displayhook.compute_format_data = lambda result: ({}, {})
        yield opened


def attempt(session: Notebook, source: str) -> None:
    session.shell.run_cell(source, store_history=True)


def tasks(session: Notebook, unit: Unit) -> Iterator[tuple[str, str]]:
    """Run the learner's notebook from the top, which must not raise.

    Yields the name and the stub of each task in place of running them. Only the cells that define
    something run, because the others take time.
    """
    steps = {check.name: check for check in import_file(unit, "steps").STEPS}
    code_cells = [cell for cell in cells.read(unit.notebook).cells if cell.cell_type == "code"]
    code = [sealed.with_sealed_code(cell.source) for cell in code_cells]
    for number, source in enumerate(code):
        if called := re.search(r'^step\("([^"]+)"\)', source, re.MULTILINE):
            session.run("from labkit.course import step")
            writes = steps.pop(called[1]).writes
            yield (
                called[1],
                next(
                    cell for cell in code[number::-1] if re.search(rf"\b{writes[0]}\b.*[:=]", cell)
                ),
            )
        elif steps and not cells.unwritten(source):
            for statement in ast.parse(cells.python_only(source)).body:
                if not isinstance(statement, ast.Expr | ast.For | ast.With | ast.Assert):
                    with suppress(Exception):  # it may need the run that was left out
                        session.run(ast.unparse(statement))
    assert not steps


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("unit", every_nth(5, UNITS), ids=lambda unit: unit.name)
def test_every_task_explains_a_stub_and_a_cell_that_does_not_compile(
    unit: Unit, session: Notebook
) -> None:
    for name, stub in tasks(session, unit):
        session.run(stub)
        card = session.run(f"step({name!r})")
        if cells.unwritten(stub):
            assert card.text.startswith("Your turn"), name
        else:  # The task is to find a bug, so the step shows a failing run with its evidence.
            assert card.counterexample.violation.evidence, name
        attempt(session, f"{stub}\n  x = (")
        card = session.run(f"step({name!r})")
        assert (
            "does not compile" in card.text and "the cells below use the reference" in card.html
        ), name


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("lab", every_nth(5, COURSE.labs), ids=LABS)
def test_every_lab_explains_a_stub_and_a_cell_that_does_not_compile(
    lab: Lab, session: Notebook
) -> None:
    suite = lab_suite(lab.name)
    call = (
        f"from labkit.course import check\ncheck({lab.name!r}, "
        f"part={suite.exercise.parts[0].name!r}, seed=0)"
    )
    with pytest.raises(CourseError, match="This notebook has no"):
        session.run(call)
    session.run_cells(lab.notebook, "given")
    attempt(session, f"{suite.stub}\n  x = (")
    with pytest.raises(CourseError, match="does not compile"):
        session.run(call)
    session.run(suite.stub)
    result = session.run(call)
    assert result.score == 0 and "Traceback" not in result._repr_mimebundle_()["text/plain"]
    assert ("is not written yet" in result.slip) == (
        "NotImplementedError" in result.parts[0].message
    )


def with_mistake(code: str, kind: str, name: str) -> str:
    """Correct code, and a subclass of its class `name` that fails because of one mistake."""
    head, body = {
        "await": ("", "self.sleep(1)"),
        "seen": ("seen = []", "self.seen.append(len(self.seen))"),
        "SEEN": ("", "SEEN.append(len(SEEN))"),
    }[kind]
    return (
        f"{code}\nSEEN = []\nclass {name}({name}):\n    {head}\n    def start(self):\n        "
        f"{body}\n        1 / 0"
    )


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("number", "tried"), [(1, 1), (2, 2)])
def test_tasks_explain_each_mistake_and_then_accept_a_correct_answer(
    number: int, tried: int, session: Notebook
) -> None:
    unit = next(unit for unit in UNITS if unit.number == number)
    writes = {check.name: check.writes[0] for check in import_file(unit, "steps").STEPS}
    for (name, _), _ in zip(tasks(session, unit), range(tried), strict=False):
        code = sealed.step(name).code
        call = f"step({name!r})"
        for kind in ("await", "seen", "SEEN"):
            session.run(with_mistake(code, kind, writes[name]))
            assert f"<code>{kind}</code>" in session.run(call).html, name
        session.run(f"{code}\nBase = {writes[name]}\nclass Base(Base): pass")
        session.run(f"class {writes[name]}(Base):\n    def start(self):\n        1 / 0")
        session.run("class Base(Node): pass")
        assert "still uses the old Base" in session.run(call).text
        session.run(code)
        assert "✓" in session.run(call).html


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("name", ["bully", "vector-clocks"])
def test_labs_explain_each_mistake_and_then_accept_a_correct_answer(
    name: str, session: Notebook
) -> None:
    suite = lab_suite(name)
    main = suite.exercise.nodes[0]
    call = f"check({name!r}, part={suite.exercise.parts[0].name!r}, seed=0)"
    session.run(f"{suite.given}\nfrom labkit.course import check")
    for kind in ("await", "seen", "SEEN"):
        session.run(with_mistake(suite.solution, kind, main))
        result = session.run(call)
        assert f"`{kind}`" in (result.slip or result.texts("note")[0])
    for cell in ("class Base(Node): pass", f"class {main}(Base): pass", "class Base(Node): x = 1"):
        session.run(cell)
    with pytest.raises(CourseError, match="still uses the old Base"):
        session.run(call)
    session.run(suite.solution)
    assert session.run(call).parts[0].passed


@pytest.mark.usefixtures("slow")
def test_a_task_is_judged_with_the_given_cells_even_if_they_never_ran(session: Notebook) -> None:
    assert "Your turn" in session.run("from labkit.course import step\nstep('once')").text
    session.run("from labkit import Node\nclass DeduplicatingShop(Node): pass")
    assert session.run("step('once')").counterexample is not None


def test_check_finds_a_handler_that_the_program_does_not_depend_on(session: Notebook) -> None:
    session.run(f"{lab_suite('raft-election').given}\nfrom labkit.course import check")
    session.run(f"class Raft(Node): pass\n{LOOSE.replace('(C)', '(Vote)')}")
    result = session.run("check('raft-election', part='quiet', seed=0)")
    assert "`c` in line 3 stands outside its class" in result.slip


def test_an_attribute_that_is_a_property_is_pointed_out() -> None:
    suite = lab_suite("raft-election")
    text = (
        "class Raft(Node):\n"
        "    def start(self): self.role = 'follower'\n"
        "    @property\n"
        "    def majority(self): return 2\n"
        "    @property\n"
        "    def term(self): return self.disk.get('term', 0)\n"
    )
    result = suite.only(["quiet"]).evaluate(suite.build(text), [0], texts=[text], shrinking=0)
    assert result.slip.startswith("`Raft.term` is a property, which the checks cannot read")
