"""`MySystem` puts the learner's saved classes from other labs under a store."""

import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from labkit import LabkitError
from labkit.catalog import Course, cells, current_course
from labkit.catalog.importer import using_course
from labkit.course import MySystem
from labkit.course.notebook.progress import PartScore, load_all
from tests.harness.courses import notebook, replace_in, save_answer
from tests.harness.kernels import kernel

pytestmark = pytest.mark.usefixtures("slow")

PARTS = {"Raft": "raft-log", "Store": "rpc", "Client": "rpc"}
STOCK = current_course()


def reference(lab: str) -> str:
    _, solution = cells.read_sources(STOCK.lab(lab).solved)
    return solution


@pytest.fixture
def copy(tmp_path: Path) -> Iterator[Course]:
    """A learner's copy of the stock course, in which only replicated-store is answered."""
    shutil.copy(STOCK.file, tmp_path)
    shutil.copytree(STOCK.root / "exercises", tmp_path / "exercises")
    with using_course(tmp_path) as course:
        answer(course, "replicated-store")
        yield course


def answer(course: Course, lab: str, source: str = "") -> None:
    save_answer(course.lab(lab).notebook, source or reference(lab))


def modules_of_parts(mine: MySystem) -> list[str]:
    return [kind.__module__.partition(".")[0] for kind in mine.classes(*PARTS)]


def test_the_given_parts_stay_where_the_learner_has_written_none(copy: Course) -> None:
    shutil.rmtree(copy.lab("raft-log").folder)
    mine = MySystem("replicated-store", Raft="raft-log", Store="rpc", Client="dropped")
    assert modules_of_parts(mine) == ["labkit", "my_replicated_store", "my_replicated_store"]
    assert "Raft: given. You have no exercises/raft_log/raft-log.ipynb" in mine.text
    assert "Store is still the starter" in mine.text and "has no lab dropped" in mine.text


def test_without_a_part_of_the_learners_nothing_is_checked_again(copy: Course, capsys) -> None:
    assert MySystem("replicated-store", **PARTS).check() is None
    assert "Nothing was checked" in capsys.readouterr().out


def test_a_solved_notebook_builds_on_the_solved_notebooks(copy: Course, monkeypatch) -> None:
    for name in ("replicated-store", "raft-log"):
        shutil.copy(STOCK.lab(name).notebook, copy.lab(name).notebook)
        shutil.copytree(STOCK.lab(name).solved.parent, copy.lab(name).solved.parent)
    monkeypatch.chdir(copy.lab("replicated-store").solved.parent)
    mine = MySystem("replicated-store", Raft="raft-log")
    assert "Raft: yours. From solutions/labs/raft_log/raft-log.ipynb.\n" in mine.text


def test_unfinished_code_is_used_unless_the_given_part_is_asked_for(copy: Course) -> None:
    answer(copy, "raft-log")
    replace_in(copy.lab("rpc").notebook, "self.data = {}", "self.data = dict()")
    mine = MySystem("replicated-store", **PARTS | {"Raft": None})
    assert modules_of_parts(mine) == ["labkit", "my_rpc", "my_replicated_store"]
    assert "Store: yours. From exercises/rpc/rpc.ipynb. Unfinished" in mine.text


def test_the_check_of_the_whole_system_changes_no_score(copy: Course) -> None:
    no_op = "self.save([*self.log, Entry(term=self.term)])"
    answer(copy, "raft-log")
    replace_in(copy.lab("raft-log").notebook, no_op, "self.propose(None)")
    answer(copy, "rpc", "class Request(Request):\n    hops: int = 0\n" + reference("rpc"))
    with notebook() as session:
        session.run("from labkit.course import MySystem")
        session.run(f"mine = MySystem('replicated-store', **{PARTS})")
        assert modules_of_parts(session.run("mine")) == ["my_raft_log", "my_rpc", "my_rpc"]
        result = session.run("mine.check('quiet')")
    assert result.passed and not load_all(PartScore)
    assert "check(" not in result._repr_mimebundle_()["text/plain"]


@pytest.mark.parametrize(
    ("state", "passes"), [("vars(self.store)", True), ("{'data': self.store.data}", False)]
)
def test_snapshots_are_checked_on_the_learners_own_parts(state, passes, copy: Course) -> None:
    answer(copy, "raft-log")
    answer(copy, "rpc")
    store = reference("replicated-store").replace(
        "snapshot(vars(self.store))", f"snapshot({state})"
    )
    answer(copy, "replicated-store", store)
    assert MySystem("replicated-store", **PARTS).check("snapshots").passed == passes


def test_an_attribute_that_is_missing_since_the_last_save_is_named(copy: Course) -> None:
    mine = MySystem("replicated-store", **PARTS)
    answer(copy, "raft-log", reference("raft-log").replace("self.leader", "self.chief"))
    result = mine.check("quiet")
    report = result._repr_mimebundle_()["text/plain"]
    assert "no attribute 'leader'" in report and "gives" not in report
    assert "`Log` extends your own `Raft` from the lab raft-log" in report


def test_an_unwritten_store_and_a_misspelt_class_are_refused(copy: Course) -> None:
    with pytest.raises(LabkitError, match="Do the lab sharded-store first"):
        MySystem("sharded-store")
    with pytest.raises(LabkitError, match="gives no Rafd"):
        MySystem("replicated-store", Rafd="raft-log")
    mine = MySystem("replicated-store")
    for name in ("Srever", *mine.classes("Server")):
        with pytest.raises(LabkitError, match="Give a class's name"):
            mine.processes({"n1": name})


@pytest.mark.usefixtures("subprocesses")
def test_the_files_load_without_the_course(copy: Course, tmp_path_factory) -> None:
    late_name = "from __future__ import annotations\n" + reference("rpc").replace(
        "def __init__(self)", "def __init__(self: Store)"
    )
    answer(copy, "rpc", late_name)
    MySystem("replicated-store", **PARTS)
    folder = shutil.move(copy.root / "my-code/replicated-store", tmp_path_factory.mktemp("moved"))
    code = "import my_replicated_store, sys; assert 'labkit.course' not in sys.modules"
    environment = os.environ | {"LABKIT_COURSE": ""}
    subprocess.run([sys.executable, "-c", code], cwd=folder, env=environment, check=True)


@pytest.mark.usefixtures("subprocesses")
@pytest.mark.parametrize("raft", ["raft-log", None])
def test_as_processes_a_store_and_its_raft_may_both_have_a_vote(raft, copy: Course) -> None:
    answer(copy, "raft-log")
    answer(copy, "replicated-store", reference("replicated-store").replace("Forward", "Vote"))
    mine = MySystem("replicated-store", Raft=raft)
    put, servers = mine.classes("Put", "SERVERS")
    nodes = dict.fromkeys(servers, "Server") | {"clerk": "Clerk"}
    with mine.processes(nodes) as cluster:
        reply = cluster.client("ann").call("clerk", put("list", "milk"), timeout=60)
    assert reply.answer == "milk"


@pytest.mark.usefixtures("subprocesses")
def test_workers_check_the_whole_system(copy: Course, monkeypatch) -> None:
    answer(copy, "raft-log")
    monkeypatch.setenv("LABKIT_WORKERS", "2")
    monkeypatch.setenv("LABKIT_ADVERSARY_RUNS", "3")
    with kernel("installed", copy.root) as running:
        printed = running.run(
            "from labkit.course import MySystem\n"
            "from tests.harness.pool import workers_at_once\n"
            "with workers_at_once() as runs:\n"
            "    result = MySystem('replicated-store', Raft='raft-log').check('adversary')\n"
            "print([run.seed for run in runs], result.passed, result.texts('note'))"
        )
    assert printed == "[1, 2] True []\n"
