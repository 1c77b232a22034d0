"""`labkit defence`: marks the answers that students gave to `defend`. A notebook's code holds answers, not a score, so
the questions are generated again from the submitted program, in the sandbox."""

import json
import re
import sys
from pathlib import Path
from typing import Any

import click
import msgspec

from labkit.catalog import current_course
from labkit.cli.options import course_option
from labkit.course import load
from labkit.course.defence.session import normalize_word
from labkit.errors import LabkitError
from labkit.grade import sandbox, submission, wire
from labkit.grade.grader import handed_out
from labkit.grade.processes import Child

CPU = 60.0  # seconds of processor time for all questions of one student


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
                said = _marked(entry, normalize_word(word), where)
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
    code = _code(notebook, exercise.name, word)
    if code is None:
        raise LabkitError(f"the notebook holds no code for {word!r}: was it saved after the last answer?")
    given = json.loads(handed_out(exercise.name))
    program = submission.program(given, notebook)
    with Child(program.cells, exercise.nodes, where, given=program.given, whole=True) as child:
        channel = child.start()
        channel.cpu = CPU
        asked = wire.Defence(exercise.name, word, code)
        try:
            marked = wire.decode_marked(channel.exchange(wire.encode(asked) + b"\n"))
        except msgspec.MsgspecError:
            raise LabkitError("its program spoke for itself: look at the notebook") from None
    if marked.error:
        raise LabkitError(marked.error)
    return f"{marked.right} of {len(code.partition('-')[0])}"


def _code(notebook: dict[str, Any], exercise: str, word: str) -> str | None:
    """The code that the notebook's outputs show."""
    outputs = json.dumps([cell.get("outputs") for cell in notebook["cells"]], ensure_ascii=False)
    found = re.findall(rf"Defence of {re.escape(exercise)}, {re.escape(word)}: ([A-D]+-[0-9a-f]{{4}})", outputs)
    return found[-1] if found else None
