"""The course's secret key, as `labkit grade` and `labkit export gradescope` find or make it."""

from pathlib import Path

import click

from labkit.authoring.seeds import read_key
from labkit.catalog import Course
from labkit.course.publish.handout import KEY
from labkit.errors import LabkitError
from labkit.grade.results.store import RESULTS

GRADES = "grades"  # the course's folder for marks, unless --out names another


def course_key(course: Course, named_file: Path | None, out: Path | None = None) -> str:
    """Return the key in the file that --key names, or else the course's own. Announce a new one.

    Args:
        course: The course.
        named_file: The value of --key.
        out: A further folder that may have marks, besides the course's own.

    Raises:
        LabkitError: The file does not exist although there are marks, which a new key could move.
            Naming the course's own file with --key asks for a new key all the same.
    """
    own_file = course.root / KEY
    file = named_file or own_file
    if file.exists():
        return read_key(file)

    is_requested = named_file is not None and named_file.resolve() == own_file.resolve()
    folders = filter(None, [course.root / GRADES, out])
    has_marks = any(any(folder.glob(f"*/{RESULTS}")) for folder in folders)
    if has_marks and not is_requested:
        remedy = "Correct its path, or leave out --key."
        if not own_file.exists():
            remedy = (
                "Copy the key here from where the class was graded, or name its file with --key; "
                f"`--key {own_file}` makes a new one."
            )
        raise LabkitError(
            f"{file} is missing, and a new key would judge the class with other runs. {remedy}"
        )
    click.echo(
        f"Making the secret key {file}. Whoever else grades this class needs a copy. If the "
        "class has a key already, copy that one here, and repeat this command."
    )
    return read_key(file)
