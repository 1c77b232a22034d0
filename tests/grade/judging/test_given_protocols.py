"""Only a lab's given code admits a protocol to the sandbox."""

import shutil

import pytest

from labkit import Cluster, LabkitError
from labkit.catalog import cells, current_course
from labkit.course.program.answer import run_program
from labkit.course.program.assembly import Program, read_notebook
from labkit.course.program.given import given_source
from labkit.course.program.imports import given_protocols
from labkit.grade.judging import grader
from labkit.grade.judging.remote_cluster import builder
from labkit.grade.sandboxing.processes import Child, LoadError
from labkit.grade.sandboxing.sandbox import probe
from tests.harness.courses import notebook, save_answer

IMPORT = "from labkit.protocols.raft.nodes.part import RaftPart"
# Its `Vote` has the name and the fields of Raft's.
SERVER = """
from labkit import Message, Node, on

class Vote(Message):
    term: int
    granted: bool

class Log(RaftPart):
    pass

class Server(Node):
    def start(self):
        self.raft = self.part("raft", Log)
        self.broadcast(Vote(0, True))

    @on(Vote)
    def count(self, msg, sender):
        self.heard = sender
"""


def test_only_the_stores_on_raft_are_given_a_protocol() -> None:
    labs = [lab.name for lab in current_course().labs if given_protocols([given_source(lab)])]
    assert labs == ["replicated-store", "sharded-store"]


@pytest.mark.parametrize(
    "given",
    [
        IMPORT,
        "from labkit.protocols.raft import RaftPart",
        "import labkit.protocols.raft.nodes.part as part\nRaftPart = part.RaftPart",
    ],
)
def test_a_given_protocol_runs_in_the_sandbox_as_in_a_notebook(given, sandbox_name) -> None:
    program = Program([("given", given), ("cell", SERVER)], ["given"])
    with Child(program.cells, ["Server"], probe(sandbox_name), given=program.given) as child:
        child.load()
        confined = builder(child)(size=3, seed=1)
        confined.advance(1.0)
    local = Cluster(run_program(program)("Server"), size=3, seed=1)
    local.run(1.0)
    assert confined.trace.digest() == local.trace.digest()


@pytest.mark.usefixtures("sandbox")
@pytest.mark.parametrize(
    ("given", "cell"),
    [(f"# {IMPORT}", IMPORT), (IMPORT, "import labkit.protocols.raft.nodes.snapshots")],
)
def test_the_sandbox_lacks_what_the_given_code_does_not_import(given, cell) -> None:
    with (
        Child([("given", given), ("cell", cell)], ["Server"], probe(), given=["given"]) as child,
        pytest.raises(LoadError, match=r"labkit\.protocols"),
    ):
        child.load()


@pytest.mark.usefixtures("sandbox")
def test_check_and_the_grader_refuse_a_solutions_own_import_of_the_given_protocol(tmp_path) -> None:
    lab = current_course().lab("replicated-store")
    _, solution = cells.read_sources(lab.solved)
    file = tmp_path / "ann.ipynb"
    shutil.copy(lab.notebook, file)
    save_answer(file, f"{solution}\n    def never_called(self):\n        {IMPORT}")

    job = grader.Job(lab.name, read_notebook(file.read_bytes()), "secret")
    verdict = grader.grade(job, probe()).verdict
    assert verdict.status == "does not load" and "imports labkit.protocols" in verdict.message
    with notebook() as session, pytest.raises(LabkitError, match=r"imports labkit\.protocols"):
        session.run_cells(file, "given", "solution", "check")
