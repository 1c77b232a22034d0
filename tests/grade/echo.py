"""A course with one tiny and fast lab: a client asks n1, which asks n2 and passes on the answer."""

import json
from pathlib import Path
from typing import Any
from unittest.mock import patch

import msgspec
import nbformat
from nbformat.v4 import new_code_cell, new_markdown_cell, new_notebook

from labkit.authoring.seeds import Seeds
from labkit.catalog import current_course, use_course
from labkit.course.program.assembly import Program
from labkit.course.publish.release import release
from labkit.grade.grades import Grade, GradingResult, Job, Submission
from labkit.grade.judging import grader
from labkit.grade.results.files import write_file
from labkit.grade.results.marks import Mark
from labkit.grade.results.pages import feedback_page
from labkit.grade.results.reports import write_reports
from labkit.grade.sandboxing.budget import SubmissionLimits
from labkit.grade.sandboxing.sandbox import probe
from tests.harness.courses import notebook as kernel

SEEDS = Seeds("k" * 64)
RUNS = 100
STRICT_RUNS = 4
SHORT = SubmissionLimits(event_cpu=0.5, sleep=1.5)
GIVEN = """
from labkit import Message, Node, on

class Item(Message):
    n: int

class Ask(Message):
    n: int

class Forward(Message):
    items: list[Item]

class Answer(Message):
    n: int

class Tick(Message):
    n: int

class Clock(Node):
    @on(Tick)
    def tick(self, msg, sender):
        pass
"""
SOLUTION = """
class Echo(Node):
    @on(Ask)
    async def ask(self, msg, sender):
        return await self.call("n2", Forward(items=[Item(n=msg.n)]), timeout=0.5)

    @on(Forward)
    def forward(self, msg, sender):
        return Answer(n=msg.items[0].n)
"""
CHECKS = f"""
from labkit.authoring import Adversary, Exercise, Violation, Part, Rule, SystemModel
from labkit.errors import Undecided

echoes = Rule("Echo", "The answer equals the question.")

@echoes.on_end
def _differs(past):
    (call,) = past.calls
    n = call.reply["n"] if call.reply else None
    if n == -1:
        raise Undecided("too hard")
    if n == -2:
        return 1 / 0
    return None if n == call.request["n"] else Violation("the answer differs")

def small(s):
    s.call("c1", "n1", "Ask", n=s.cluster.seed % 2)

def large(s):
    s.call("c1", "n1", "Ask", n=100 + s.cluster.seed % 840)  # 100 plus the number of the run

exercise = Exercise("Echo", ("Echo",), (
    Part("small", "Small numbers", 3, small, (echoes,), size=2, runs=2),
    Adversary(1, SystemModel((2,)), large, (echoes,), runs={RUNS}, strict_runs={STRICT_RUNS}),
))
"""


def wrong(condition: str, answer: int = -9) -> str:
    """The solution, with another answer when this condition on the number `n` holds."""
    return SOLUTION.replace(
        "return Answer(n=msg.items[0].n)",
        f"n = msg.items[0].n\n        return Answer(n={answer} if {condition} else n)",
    )


def course(folder: Path, checks: str | None = None, text: str = "") -> None:
    """Write the course into `folder`, and make it the current one."""
    (folder / "course.toml").write_text('[[labs]]\nname = "echo"\n')
    lab = use_course(folder).lab("echo")
    for path in (lab.folder, lab.solved.parent):
        path.mkdir(parents=True)
    (lab.folder / "checks.py").write_text(checks or CHECKS)
    cells = [
        new_code_cell(source.strip(), id=role, metadata={"labkit": {"role": role}})
        for role, source in (
            ("given", GIVEN),
            ("solution", f"# BEGIN SOLUTION{SOLUTION}# END SOLUTION"),
        )
    ]
    if text:
        cells.insert(0, new_markdown_cell(text, id="text"))
    nbformat.write(new_notebook(cells=cells), lab.solved)
    release(current_course())


def notebook(solution: str = SOLUTION, given: str = GIVEN, own: str = "") -> dict[str, Any]:
    """The lab's notebook with this solution cell, this version of the given cell, and another cell
    between them.
    """
    made: dict[str, Any] = json.loads(current_course().lab("echo").notebook.read_text())
    sources = {"given": given.strip(), "solution": solution}
    for cell in made["cells"]:
        cell["source"] = sources.get(cell["id"], cell["source"])
    made["metadata"]["language_info"] = {"name": "python", "version": grader.PYTHON}
    made["cells"].insert(-1, {"cell_type": "code", "id": "own", "metadata": {}, "source": own})
    return made


def with_page(result: GradingResult, lab: str = "echo") -> tuple[Grade, str]:
    """The verdict and the feedback page."""
    return result.verdict, feedback_page(Mark("ann", "", lab, result.verdict), result.evidence)


def report(folder: Path, lab: str, results: dict[str, GradingResult], name: str = "") -> list[Mark]:
    """Write the reports about these students' results. `name` is that of each student and file."""
    marks = []
    for number, (student, result) in enumerate(results.items()):
        file = folder / "results" / f"{number}.json"
        write_file(file, msgspec.json.encode(result))
        submission = Submission(student=student, name=name, file=name)
        marks.append(
            Mark(student, name, lab, result.verdict, submission, result=file, tokens=result.tokens)
        )
    write_reports(folder, current_course(), lab, marks)
    return marks


def graded(
    solution: str, where: str | None = None, limits: SubmissionLimits = SHORT, **cells: str
) -> tuple[Grade, str]:
    """The verdict on a notebook, and its feedback page."""
    return with_page(
        grader.grade(
            Job("echo", notebook(solution, **cells), SEEDS.secret("echo")), probe(where), limits
        )
    )


def graded_verbatim(solution: str, limits: SubmissionLimits = SHORT) -> tuple[Grade, str]:
    """As `graded`, but every statement runs, as it does if an attacker makes the answer depend on
    it.
    """
    with patch.object(
        grader,
        "graded_program",
        return_value=Program([("given", GIVEN), ("cell", solution)], ["given"]),
    ):
        return graded(solution, limits=limits)


def checked(solution: str, given: str = GIVEN, own: str = "", seed: int | None = None) -> Any:
    """The result of `check` in a notebook with these cells."""
    with kernel() as session:
        for source in (given, own, solution):
            session.run(source)
        return session.run(f"from labkit.course import check\ncheck('echo', seed={seed})")
