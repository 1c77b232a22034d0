"""`labkit defence`: marks the answers that students gave to `defend`. A notebook's code holds answers, not a score, so
the questions are generated again from the submitted program, in the sandbox."""

import json
import sys
from pathlib import Path

import click

from labkit.catalog import current_course
from labkit.cli.options import course_option
from labkit.course import load
from labkit.errors import LabkitError
from labkit.grade import sandbox, submission
from labkit.grade.defence import find_code, mark
from labkit.grade.grader import handed_out


@click.command("defence")
@click.argument("submissions", type=click.Path(path_type=Path))
@click.argument("word")
@course_option
def defence(submissions: Path, word: str) -> None:
    """Mark the answers that students gave in class.

    SUBMISSIONS is a folder as for `labkit grade`; WORD is what you told the class, as in defend("my-lab",
    "tuesday"). Prints a line for each notebook: whose it is, how many answers are right, and what is wrong with it.
    """
    try:
        current_course()
        where = sandbox.probe(None)
        if not where.confined:
            raise LabkitError("no sandbox works on this machine: install bubblewrap, or use Linux 5.13 or later")
        for entry in submission.entries(submissions):
            try:
                said = _marked(entry, word, where)
            except LabkitError as error:
                said = f"not marked: {error}"
            click.echo(f"{entry.place}\t{said}")
    except LabkitError as error:
        click.echo(f"labkit defence: {error}", err=True)
        sys.exit(2)


def _marked(entry: submission.Entry, word: str, where: sandbox.Sandbox) -> str:
    """How many answers of one student are right. Raises LabkitError if that cannot be told."""
    _, notebook = submission.read(entry)
    exercise = load(submission.exercise_of(notebook) or "")
    code = find_code(notebook, exercise.name, word)
    if code is None:
        raise LabkitError(f"the notebook contains no code for {word!r}: was it saved after the last answer?")
    program = submission.program(json.loads(handed_out(exercise.name)), notebook)
    right, asked = mark(exercise, program, where, word, code)
    return f"{right} of {asked}"
