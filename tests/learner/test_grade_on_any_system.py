"""An instructor hands out one lab, and grades it without a sandbox on this system.

Like its neighbour, this file needs only what installing labkit brings.
"""

import csv
import json
import os
import re
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

from labkit.authoring.parts import RUNS_VARIABLE
from labkit.catalog import Lab, cells, read_course

LAB = "rpc"
ROSTER = f"""\
Student,ID,SIS Login ID,Section,{LAB} (71)
    Points Possible,,,,20
"Abel, Ann",101,ann,A,
"Böll, Bo",102,bo,A,
"Chen, Cy",103,cy,A,
"""
# Without a client, only the two parts about the server pass. They earn 2 points out of 10.
IDLE_CLIENT = "class Client(Node):\n    pass"
EXITING_ANSWER = "import os\n\nclass Server(Node):\n    status = os._exit(0)"

pytestmark = pytest.mark.usefixtures("subprocesses")


@pytest.fixture(scope="module")
def subprocesses() -> None:
    """Stands in for the shared fixture of this name, which `--noconftest` leaves out."""


def labkit(*arguments: str, folder: Path) -> None:
    """Run the command as an instructor would, and fail with its output unless it succeeds."""
    test_settings = ("LABKIT_COURSE", "LABKIT_PROGRESS", RUNS_VARIABLE)
    result = subprocess.run(
        [sys.executable, "-m", "labkit.cli", *arguments],
        cwd=folder,
        env={name: value for name, value in os.environ.items() if name not in test_settings},
        capture_output=True,
        errors="replace",
        check=False,
    )
    assert result.returncode == 0, result.stdout + result.stderr


def notebook_with(lab: Lab, answer: str) -> str:
    """Return the text of a lab's notebook with this code in place of its solution cells."""
    notebook = json.loads(lab.notebook.read_bytes())
    given = [cell for cell in notebook["cells"] if cells.role(cell) == "given"]
    answer_cell = {"cell_type": "code", "id": "answer", "metadata": {}, "source": answer}
    return json.dumps(notebook | {"cells": [*given, answer_cell]})


@pytest.mark.audit  # On Linux, test_readme_commands.py and test_unsafe.py take these steps.
def test_three_students_get_their_marks_into_the_upload(tmp_path: Path) -> None:
    folder = tmp_path / "Zoë's 课程"
    labkit("course", "new", folder.name, "--stock", "--lab", LAB, folder=tmp_path)
    lab = read_course(folder).lab(LAB)
    # A few runs of every kind suffice. `--seeds` would make a trial, which writes no upload.
    checks = lab.folder / "checks.py"
    short_checks, edit_count = re.subn(r"runs=\d+", "runs=2", checks.read_text("utf-8"))
    assert edit_count
    checks.write_text(short_checks, "utf-8")
    labkit("release", "--handout", "../handout.zip", folder=folder)
    _, solution = cells.read_sources(lab.solved)
    answers = {
        "abelann_101_9001": solution,
        "bollbo_102_9002": f"{solution}\n\n{IDLE_CLIENT}",
        "chency_103_9003": EXITING_ANSWER,
    }
    with zipfile.ZipFile(folder / "submissions.zip", "w") as download:
        for prefix, answer in answers.items():
            download.writestr(f"{prefix}_{LAB}.ipynb", notebook_with(lab, answer))
    (folder / "export.csv").write_text(ROSTER, "utf-8")

    labkit("grade", "submissions.zip", "--roster", "export.csv", "--unsafe", folder=folder)

    results = folder / "grades" / LAB
    rows = csv.DictReader((results / "upload.csv").read_text("utf-8-sig").splitlines())
    marks = {row["ID"]: float(row[f"{LAB} (71)"]) for row in rows if row["ID"]}
    assert marks == {"101": 20, "102": 4, "103": 0}
    assert (results / "overview.html").is_file()
