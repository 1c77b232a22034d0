"""A course with one exercise: its solved notebook, its released form, and submissions."""

import inspect
import json
import shutil
from pathlib import Path
from typing import Any

import nbformat
from nbformat.v4 import new_code_cell, new_markdown_cell, new_notebook

from labkit.catalog import use_course
from labkit.course.publish.release import release
from labkit.protocols.raft.nodes import election as raft
from tests.harness.suites import COURSE

EXERCISE = "raft-election"
_SOURCE = inspect.getsource(raft)
GIVEN = (
    "from labkit import Cluster, Message, Node, on\nfrom labkit.course import check\n\n\n"
    + "\n\n".join(
        inspect.getsource(kind)
        for kind in (raft.RequestVote, raft.Vote, raft.AppendEntries, raft.Appended)
    )
)
SOLUTION = _SOURCE[_SOURCE.index("class RaftElection(Node)") :].replace("RaftElection", "Raft")


def _marked() -> str:
    """The reference solution with every method's body between the marks of a solution."""
    out: list[str] = []
    lines = SOLUTION.splitlines()
    begin = next(number for number, line in enumerate(lines) if line.startswith("    def start"))
    out = [*lines[:begin], "    # BEGIN SOLUTION", *lines[begin:], "    # END SOLUTION"]
    return "\n".join(out)


def solved() -> Any:
    """The instructor's notebook."""
    notebook = new_notebook(
        metadata={
            "kernelspec": {"name": "python3", "display_name": "Python 3", "language": "python"}
        }
    )
    notebook.cells = [
        new_markdown_cell("# Leader election", id="title"),
        new_code_cell(GIVEN, id="given", metadata={"labkit": {"role": "given"}}),
        new_markdown_cell("Write your node here.", id="task"),
        new_code_cell(_marked(), id="raft", metadata={"labkit": {"role": "solution"}}),
        new_code_cell("cluster = Cluster(Raft, size=5)\ncluster.view()", id="play"),
        new_code_cell(f'check("{EXERCISE}")', id="check", metadata={"labkit": {"role": "check"}}),
    ]
    return notebook


def course(folder: Path) -> Path:
    """Write a course with this one lab into `folder`, and make it the current one.

    Returns the lab's folder.
    """
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "course.toml").write_text(f'[[labs]]\nname = "{EXERCISE}"\n')
    made = use_course(folder)
    lab = made.lab(EXERCISE)
    shutil.copytree(
        COURSE.lab(EXERCISE).folder,
        lab.folder,
        ignore=shutil.ignore_patterns(
            "*.ipynb", "given.py", "starter.txt", "examples.txt", "stages.json"
        ),
    )
    # one run for each scripted part is enough here
    with (lab.folder / "checks.py").open("a") as checks:
        checks.write("\nfor part in exercise.parts[:-1]:\n    vars(part)['runs'] = 1\n")
    lab.solved.parent.mkdir(parents=True)
    nbformat.write(solved(), lab.solved)
    release(made)
    return lab.folder


def notebook(exercises: Path, solution: str | None = None, **others: str) -> dict[str, Any]:
    """Return the exercise's notebook with `solution`, if given, in its solution cell.

    `others` replaces the sources of other cells, by cell id.
    """
    made: dict[str, Any] = json.loads((exercises / f"{EXERCISE}.ipynb").read_text())
    texts = others if solution is None else {**others, "raft": solution}
    for cell in made["cells"]:
        if cell["id"] in texts:
            cell["source"] = texts[cell["id"]]
    return made


def hand_in(path: Path, content: dict[str, Any]) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps(content))
    return path
