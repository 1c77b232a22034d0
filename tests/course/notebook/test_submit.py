"""`check` judges the cells as they were last executed, and `submit` the saved file."""

import json
import os
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from labkit import Cluster, Node
from labkit.authoring.survived import Survived
from labkit.catalog import Course, CourseError, cells, use_course
from labkit.course.notebook.checking import HAND_IN_NOTICE
from tests.harness.courses import Notebook, labkit, notebook

pytestmark = pytest.mark.usefixtures("slow")


@pytest.fixture
def session(course: Course) -> Iterator[Notebook]:
    with notebook() as opened:
        opened.run_cells(course.lab("first").solved, "given", "solution")
        opened.run("from labkit.course import check, submit")
        yield opened


def answer(course: Course) -> str:
    return cells.read_sources(course.lab("first").solved)[1]


@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [
        ("", "\n    def (:", "does not compile"),
        (
            "",
            "\n    def f(self):\n        await g()",
            "does not compile: 'await' outside async function",
        ),
        ("1 / 0\n", "\n    def new(self): pass", "raised an error"),
        ("", "\n    x = nothing", "raised an error"),
    ],
)
def test_check_refuses_if_the_latest_run_of_the_answer_cell_failed(
    course: Course, session: Notebook, before, after, expected
) -> None:
    assert session.run("check('first', seeds=1)").score == 10
    session.shell.run_cell(before + answer(course) + after, store_history=True)
    with pytest.raises(CourseError, match=expected):
        session.run("check('first', seeds=1)")


def test_check_ignores_an_error_after_the_answer_in_the_same_cell(
    course: Course, session: Notebook
) -> None:
    session.shell.run_cell(answer(course) + "\n    def new(self): pass\n1 / 0", store_history=True)
    assert session.run("check('first', seeds=1)").score == 10


def test_submit_judges_the_file_and_says_when_it_is_not_saved(
    course: Course, session: Notebook
) -> None:
    result = session.run("submit('first')")
    lab = course.lab("first")
    assert (
        result.score < 10
        and "differs from the cells as you last ran them" in result.slip
        and not result.texts("note")
    )
    lab.notebook.write_bytes(lab.solved.read_bytes())
    result = session.run("submit('first')")
    assert (result.score, result.texts("note")) == (
        10,
        [f"hand in the file {lab.notebook.relative_to(course.root)}", HAND_IN_NOTICE],
    )


@pytest.mark.parametrize("name", ["first.ipynb", "renamed.ipynb"])
def test_a_copy_below_the_answer_is_named_until_one_of_them_is_deleted(
    course: Course, session: Notebook, monkeypatch, name: str
) -> None:
    lab = course.lab("first")
    monkeypatch.setenv("JPY_SESSION_NAME", str(lab.notebook))
    file = lab.notebook.rename(lab.folder / name)

    def save(*sources: str) -> None:
        saved_cells = [{"cell_type": "code", "source": source} for source in sources]
        file.write_text(json.dumps(json.loads(file.read_bytes()) | {"cells": saved_cells}))
        os.utime(file, (time.time(), time.time()))

    copy = answer(course) + "\n    extra = 1"
    save(answer(course), copy)
    for call in ("check('first')", "submit('first')"):
        with pytest.raises(
            CourseError, match=rf"(?s){name} defines.*1 of .*: you ran.*2 of .*: the"
        ):
            session.run(call)

    save(copy)
    assert "edited or deleted" in str(session.run("check('first', seeds=1)").texts("warning"))
    report = repr(session.run("submit('first')"))
    assert "run all cells" in report and "save" not in report.lower()


@pytest.mark.parametrize("passes", [True, False])
def test_check_warns_of_an_unused_definition_whether_or_not_it_passes(
    course: Course, session: Notebook, passes: bool
) -> None:
    copy = answer(course) + "\n    extra = 1" if passes else "class Replica(Node): pass"
    saved_cells = [{"cell_type": "code", "source": source} for source in (answer(course), copy)]
    course.lab("first").notebook.write_text(json.dumps({"cells": saved_cells}))
    session.run(copy)
    for _ in range(2):
        result = session.run("check('first')")
        assert result.passed == passes
        assert "`Replica` is defined more than once" in repr(result)
        assert "run its cell first" not in repr(result)


def test_submit_does_not_ask_for_an_untouched_lab(course: Course) -> None:
    with notebook() as untouched:
        result = untouched.run("from labkit.course import submit\nsubmit('first')")
    assert "earns no points yet" in result.texts("note")[0]
    assert result.next_link is None
    assert result.survived is None


def test_full_marks_link_to_what_comes_next(course: Course, session: Notebook) -> None:
    assert labkit("lab", "new", "second").exit_code == 0
    use_course(course.root)
    html = session.run("check('first')")._repr_mimebundle_()["text/html"]
    assert '/second.ipynb">Lab: ' in html


def test_only_a_whole_pass_says_what_was_survived(course: Course, session: Notebook) -> None:
    for call in ("check('first')", f"submit('first', {str(course.lab('first').solved)!r})"):
        result = session.run(call)
        assert result.survived.runs == sum(part.runs for part in result.parts)
        for shown in result._repr_mimebundle_().values():
            assert result.survived.sentence() in shown and "why(" in shown
    for call in ("check('first', seeds=1)", f"check('first', part={result.parts[0].name!r})"):
        assert "why(" not in session.run(call)._repr_mimebundle_()["text/plain"]


def test_only_faults_that_take_effect_count_as_survived() -> None:
    cluster = Cluster(Node, size=4)
    cluster.run(1)
    cluster.remove("n4")
    cluster.partition({"n1", "n2"}, {"n2", "n3"}, {"n3", "n1"})
    cluster.run(1)
    calm = Survived.of(cluster.trace)
    assert calm.sentence() == "Your program survived 1 run without a violation."

    cluster.crash("n1")
    cluster.crash("n1")
    cluster.restart("n2")
    cluster.partition({"n3"})
    cluster.run(1)
    total = calm + Survived.of(cluster.trace)
    assert "survived 2 crashes and 1 network partition in 2 runs." in total.sentence()


def test_submit_finds_a_renamed_notebook(
    course: Course, session: Notebook, tmp_path: Path, monkeypatch
) -> None:
    (mine := tmp_path / "mine.ipynb").write_bytes(course.lab("first").solved.read_bytes())
    monkeypatch.setenv("JPY_SESSION_NAME", str(mine))
    assert session.run("submit('first')").texts("note")[0] == f"hand in the file {mine}"
    mine.write_text(json.dumps({"cells": []}))
    with pytest.raises(CourseError, match="contains no solution"):
        session.run("submit('first')")


@pytest.mark.parametrize(
    ("name_at_start", "solved_names", "last_saved", "judged_name"),
    [
        pytest.param("copy", ["mine"], "mine", "mine", id="saved as, and renamed"),
        pytest.param("", ["mine"], "mine", "mine", id="a host that reports no name"),
        pytest.param("first", ["first", "mine"], "mine", "first", id="duplicated"),
        pytest.param("first", ["mine"], "first", None, id="renamed, and a fresh one in its place"),
        pytest.param("copy", ["first", "mine"], "mine", "mine", id="equal copies"),
        pytest.param("copy", ["first"], "mine", None, id="an edit that has not run"),
        pytest.param("copy", [], "mine", None, id="an edit that is not saved"),
    ],
)
def test_submit_says_which_copy_it_has_judged_or_asks(
    *,
    course: Course,
    session: Notebook,
    monkeypatch,
    name_at_start,
    solved_names,
    last_saved,
    judged_name,
) -> None:
    lab = course.lab("first")
    monkeypatch.chdir(lab.folder)
    monkeypatch.setenv("JPY_SESSION_NAME", f"{name_at_start}.ipynb" if name_at_start else "")
    stub = json.loads(lab.notebook.read_bytes())
    solved = stub | {"cells": json.loads(lab.solved.read_bytes())["cells"]}
    for name in ("first", "mine"):
        Path(f"{name}.ipynb").write_text(json.dumps(solved if name in solved_names else stub))
        if name != last_saved:
            os.utime(f"{name}.ipynb", (1e9, 1e9))

    if judged_name is None:
        with pytest.raises(CourseError, match=r'submit\("first", "mine.ipynb"\)'):
            session.run("submit('first')")
    else:
        result = session.run("submit('first')")
        assert result.score == 10
        assert f"judged exercises/first/{judged_name}.ipynb, and not" in repr(result)


@pytest.mark.parametrize(
    ("expression", "warns"), [("next(self.counter.numbers)", True), ("1", False)]
)
def test_check_warns_only_if_two_runs_with_one_seed_differ(
    course: Course, session: Notebook, expression: str, warns: bool
) -> None:
    members = f"""
    counter = __import__("threading").local()  # labkit cannot look inside this
    counter.numbers = iter(range(10**9))
    def __init__(self):
        self.number = {expression}"""
    session.shell.run_cell(answer(course) + members, store_history=True)
    result = session.run("check('first', seeds=1)")
    assert (
        any("Two runs with the same seed differ" in note for note in result.texts("note")) is warns
    )


def test_check_says_what_an_unknown_interpreter_does_not_simulate(
    course: Course, session: Notebook, monkeypatch
) -> None:
    Cluster(Node, size=1).run(0)  # The first run would remember the pretence.
    monkeypatch.setattr("labkit.engine.stdlib.retyping.is_possible", lambda: False)
    session.shell.run_cell(answer(course), store_history=True)
    result = session.run("check('first', seeds=1)")
    assert any("A node gets the real `datetime`" in note for note in result.texts("note"))


def test_check_points_out_an_edit_that_is_saved_but_has_not_run(
    course: Course, session: Notebook, tmp_path: Path, monkeypatch
) -> None:
    file = tmp_path / "mine.ipynb"
    monkeypatch.setenv("JPY_SESSION_NAME", str(file))
    assert not session.run("check('first', seeds=1)").texts("warning")
    edited_cell = {"cell_type": "code", "source": answer(course) + "\n    extra = 1"}
    file.write_text(json.dumps({"cells": [edited_cell]}))
    os.utime(file, (time.time() + 60, time.time() + 60))
    for shown in session.run("check('first', seeds=1)")._repr_mimebundle_().values():
        assert "This result is for the old code" in shown
