"""A lab that continues another starts from the learner's saved code, or an available reference."""

import os
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from labkit import LabkitError
from labkit.catalog import Course, use_course
from labkit.course.program.starter import is_unedited_copy
from tests.harness.courses import Notebook, labkit, notebook, replace_in, save_answer

IMPORTS = "from labkit.course import check, continue_from"
CONTINUE = "Replica = continue_from('first', 'Replica')"
OWN = """\
# My own idea.
class Replica(Base):
    mine = MARK  # as always"""


@pytest.fixture
def source(course: Course) -> Course:
    """A course whose lab "second" builds on "first"."""
    labkit("lab", "new", "second")
    course.file.write_text(course.file.read_text() + 'builds_on = ["first"]\n')
    return use_course(course.root)


@pytest.fixture
def session(source: Course) -> Iterator[Notebook]:
    with notebook() as opened:
        opened.run_cells(source.lab("second").notebook, "given")
        opened.run(IMPORTS)
        yield opened


def hand_out(source: Course, *options: str) -> Course:
    labkit("release", "--course", source.root, "--handout", source.root.with_name("out"), *options)
    return use_course(source.root.with_name("out"))


def draft(mark: int) -> str:
    return f"MARK = {mark}\nBase = Node\nassert MARK != 'this line only plays'\n{OWN}"


@pytest.mark.usefixtures("slow")
def test_the_saved_code_is_continued_whatever_its_score(source, session, capsys) -> None:
    save_answer(source.lab("first").notebook, draft(7))
    session.run(CONTINUE)
    pasted = session.shell.rl_next_input
    assert OWN in pasted and "only plays" not in pasted and "class Add" not in pasted
    assert session.run("Replica.mine") == 7
    assert "has not given it full marks" in capsys.readouterr().out


@pytest.mark.usefixtures("slow")
def test_code_with_full_marks_is_continued_without_a_warning(source, session, capsys) -> None:
    first = source.lab("first")
    shutil.copy(first.solved, first.notebook)
    session.run_cells(first.notebook, "solution")
    assert session.run("check('first')").passed
    session.run(CONTINUE)
    printed = capsys.readouterr().out
    assert "from exercises/first/first.ipynb" in printed and "Warning" not in printed


@pytest.mark.usefixtures("slow")
def test_the_copy_with_work_that_was_saved_last_is_continued(source, session, capsys) -> None:
    untouched = source.lab("first").notebook
    for saved_at, name in ((2, "renamed"), (1, "backup")):
        copy = source.root / f"{name}.ipynb"
        shutil.copy(untouched, copy)
        save_answer(copy, draft(saved_at))
        os.utime(copy, (saved_at, saved_at))
    session.run(CONTINUE)
    assert session.run("Replica.mine") == 2
    assert "renamed.ipynb (the copy that you saved last)" in capsys.readouterr().out


@pytest.mark.usefixtures("slow")
def test_a_saved_cell_that_does_not_compile_is_named(source, session) -> None:
    save_answer(source.lab("first").notebook, "class Replica(Node)\n    pass")
    with pytest.raises(LabkitError, match=r"first.ipynb, .*`class Replica.* does not compile"):
        session.run(CONTINUE)


@pytest.mark.usefixtures("slow")
def test_added_fields_stay_unless_the_lab_gives_a_new_version_of_the_message(
    source, session, capsys
) -> None:
    save_answer(source.lab("first").notebook, f"class Add(Add):\n    hops: int = 7\n{draft(1)}")
    for _ in range(2):
        session.run(CONTINUE)
        assert "hops" in session.shell.rl_next_input

    given = source.lab("second").folder / "given.py"
    given.write_text(given.read_text() + "class Add(Add):\n    new: int = 0\n")
    session.run(CONTINUE)
    assert "hops" not in session.shell.rl_next_input
    assert "new versions of Add" in capsys.readouterr().out


@pytest.mark.usefixtures("subprocesses")
@pytest.mark.parametrize("handout", [False, True], ids=["in the source", "in a self-study handout"])
def test_in_self_study_an_answer_is_pasted_only_on_request(
    handout: bool, source: Course, session: Notebook
) -> None:
    if handout:
        hand_out(source, "--self-study")
    with pytest.raises(LabkitError, match=r"Do the lab first first.*use_reference=True"):
        session.run(CONTINUE)
    assert session.shell.rl_next_input is None
    session.run("continue_from('first', 'Replica', use_reference=True)")
    assert "self.broadcast(" in session.shell.rl_next_input
    assert is_unedited_copy(session.shell.rl_next_input)


@pytest.mark.usefixtures("subprocesses")
def test_an_answer_that_is_unreleased_or_not_an_earlier_one_is_never_used(source, session) -> None:
    call = "continue_from({}, 'Replica', use_reference=True)"
    with pytest.raises(LabkitError, match="Do the lab second first"):
        session.run(call.format("'second'"))
    hand_out(source)
    with pytest.raises(LabkitError, match="Do the lab first first") as error:
        session.run(call.format("'first'"))
    assert "use_reference" not in str(error.value) and session.shell.rl_next_input is None


@pytest.mark.usefixtures("subprocesses")
def test_a_released_answer_is_used_in_a_handout(source: Course, session: Notebook) -> None:
    replace_in(source.file, "\nreleased = false", "\nreleased = true")
    hand_out(source)
    session.run(CONTINUE)
    assert session.run("check('second')").score == 10


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    "cell",
    [
        "from exercises.second.checks import exercise\nclass Replica(Node): answer = exercise",
        "from labkit.protocols.gossip import Gossip\nclass Replica(Gossip): pass",
        "from labkit.protocols import raft\nclass Replica(Node):\n    def start(self): "
        "self.part('raft', raft.Raft)",
        "class Replica(Node):\n    def start(self):\n        import labkit.protocols.raft",
        "from labkit.protocols.sessions import *\nclass Replica(Node):\n    def start(self): "
        "execute({}, None)",
    ],
)
def test_check_refuses_a_program_that_imports_a_reference(cell: str, session: Notebook) -> None:
    session.run(cell)
    with pytest.raises(LabkitError, match=r"imports (labkit\.protocols|exercises)"):
        session.run("check('second')")


@pytest.mark.usefixtures("slow")
def test_a_reference_protocol_may_be_tried_beside_the_learners_program(
    source: Course, session: Notebook
) -> None:
    session.run("from labkit.protocols.gossip import Gossip\nother = Cluster(Gossip, size=3)")
    session.run_cells(source.lab("second").solved, "solution")
    assert session.run("check('second')").score == 10


@pytest.mark.usefixtures("sandbox")
def test_grading_needs_no_solved_notebook(source: Course, tmp_path: Path) -> None:
    (tmp_path / "in").mkdir()
    shutil.copy(source.lab("second").solved, tmp_path / "in" / "ann.ipynb")
    grade = ["grade", tmp_path / "in", "--out", tmp_path / "grades", "--lab", "second"]
    hand_out(source)
    assert labkit(*grade).exit_code == 0
    assert ",10," in next(tmp_path.glob("grades/second/**/grades.csv")).read_text()


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("first_line", "statement", "is_released"),
    [
        ("class Add(", "from labkit.protocols.raft import RaftPart", True),
        ("class Add(", "import labkit.protocols.raft.invariants", False),
        ("class Replica(", "from labkit.protocols.raft import RaftPart", False),
    ],
)
def test_a_release_accepts_the_nodes_of_a_protocol_only_in_a_given_cell(
    first_line, statement, is_released, course: Course
) -> None:
    replace_in(course.lab("first").solved, first_line, f"{statement}\\n{first_line}")
    assert (labkit("release").exit_code == 0) == is_released
