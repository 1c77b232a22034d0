"""`python -m bench.grading [EXERCISE ...]`: what grading a right answer takes, in seconds of the processor.

The start of the sandbox is not in these figures: it takes about a second for each worker, whatever the number of
submissions.
"""

import json
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from statistics import fmean

SOLUTIONS = Path(__file__).parents[1] / "solutions"
SUBMISSIONS = 4


def grade(solution: Path) -> float:
    """Processor seconds for each of a few submissions, by the command as an instructor gives it."""
    with tempfile.TemporaryDirectory() as folder:
        submissions, out = Path(folder, "submissions"), Path(folder, "out")
        submissions.mkdir()
        for number in range(SUBMISSIONS):
            shutil.copy(solution, submissions / f"student-{number}.ipynb")
        command = [sys.executable, "-m", "labkit.cli", "grade", str(submissions), "--out", str(out)]
        subprocess.run([*command, "--exercise", solution.stem], check=True, capture_output=True)
        return fmean(grade["cpu"] for grade in json.loads((out / "grades.json").read_text())["grades"])


if __name__ == "__main__":
    for solution in sorted(SOLUTIONS.glob("[a-z]*.ipynb")):  # the labs: units begin with a number
        if len(sys.argv) == 1 or solution.stem in sys.argv:
            print(f"{solution.stem:<20} {grade(solution):6.1f} s", flush=True)
