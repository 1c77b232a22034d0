"""Gives a course one secret key, on every machine that grades it.

The key stays out of Git. Its fingerprint goes into Git, so that a clone knows which key it needs.
"""

import hashlib
import re
from pathlib import Path

import click

from labkit.authoring.seeds import Seeds, read_key
from labkit.catalog import Course
from labkit.catalog.stock import is_stock_course
from labkit.course.files.work import write_atomically
from labkit.course.publish.gitignore import ignore_private_files
from labkit.course.publish.handout import KEY
from labkit.course.publish.lock import LOCK
from labkit.errors import LabkitError, command_line
from labkit.grade.results.reports import GRADES_JSON, class_folders, read_marks
from labkit.grade.results.store import RESULTS

GRADES = "grades"  # the course's folder for marks, unless --out names another
# This is no line of the lock, because an earlier labkit would take that for damage.
FINGERPRINT = "course.fingerprint"
_HEADER = f"# Identifies the secret {KEY} without revealing it. Keep this file in git.\n"
_DIGEST = re.compile(r"^[0-9a-f]{64}$", re.MULTILINE)


def key_for_grading(course: Course, named_file: Path | None, out: Path | None = None) -> str:
    """Return the course's key. A course that has been neither handed out nor graded gets a new one.

    Args:
        course: The course.
        named_file: The value of --key, which replaces the course's own file.
        out: A further folder that may have marks, besides the course's own.

    Raises:
        LabkitError: The key is missing, or it is not the one that the class is graded with.
    """
    file = named_file or course.root / KEY
    if not file.exists():
        if named_file is not None:
            raise LabkitError(f"{file} is missing. Correct its path, or leave out --key.")
        if (course.root / LOCK).exists() or _had_key(course, out):
            raise LabkitError(
                f"{file} is missing, and a new key would judge the class with other runs. Copy the "
                "key here from where the course was handed out or graded, or name its file with "
                "--key.\nIf it is lost, or nobody has ever had one, make a new one:\n"
                f"  {_rekey_command(course, file)}"
            )
        return _make_key(course)

    key = read_key(file)
    if is_stock_course(course.root):
        return key
    if not (course.root / FINGERPRINT).exists():
        _require_key_of_marks(course, file, out)
        _record(course, key)
    elif len(_recorded_digests(course)) != 1:
        raise LabkitError(
            f"{course.root / FINGERPRINT} is damaged, so it identifies no key. Restore it from "
            f"your repository. Or, if {file} is the class's key, record it again:\n"
            f"  {_rekey_command(course, file)}"
        )
    elif not _is_recorded(course, key):
        raise _another_key(course, file, f"the one that {course.root / FINGERPRINT} identifies")
    return key


def key_for_export(course: Course, named_file: Path | None) -> str:
    """Return any existing key, since an autograder may have its own, or else as for grading."""
    file = named_file or course.root / KEY
    if not file.exists():
        return key_for_grading(course, named_file)
    key = read_key(file)
    if (course.root / FINGERPRINT).exists() and not _is_recorded(course, key):
        click.echo(f"{file} is not the course's key, so `labkit grade` makes other runs.", err=True)
    return key


def provide_key(course: Course, *, may_make: bool) -> None:
    """Record the key of a course that has no fingerprint yet, unless its marks have another key.

    Args:
        course: The course.
        may_make: Whether to make a key if nothing shows that the course has had one.
    """
    file = course.root / KEY
    if is_stock_course(course.root) or (course.root / FINGERPRINT).exists():
        return
    if not file.exists():
        if may_make and not _had_key(course):
            _make_key(course)
    elif not _marks_of_other_keys(course, read_key(file)):
        _record(course, read_key(file))


def record_existing_key(course: Course) -> None:
    """Record the key in the course's own file, if there is one, in place of any other.

    Raises:
        LabkitError: The course's marks were made with another key.
    """
    file = course.root / KEY
    if is_stock_course(course.root):
        return
    if not file.exists():
        click.echo(f"There is no {KEY} here, and none was made. Grading needs the class's key.")
    elif not _is_recorded(course, read_key(file)):
        _require_key_of_marks(course, file)
        _record(course, read_key(file))


def change_key(course: Course, file: Path) -> None:
    """Make the key in a file the course's, whatever its marks say. Create a missing `KEY`.

    Raises:
        LabkitError: The file is missing, and is not the course's own.
    """
    if file.exists():
        keep_out_of_git(course, file)
        _record(course, read_key(file))
    elif file.resolve() == (course.root / KEY).resolve():
        _make_key(course)
    else:
        raise LabkitError(
            f"{file} is missing. Correct its path. To make a new key, name {course.root / KEY}."
        )
    click.echo(
        "An assignment keeps its marks until you grade it again, with this key's runs. Export any "
        "Gradescope autograder again."
    )


def keep_out_of_git(course: Course, *paths: Path | None) -> None:
    """Make Git ignore the course's private files and these paths, and warn of tracked ones."""
    if warning := ignore_private_files(course, filter(None, paths)):
        click.echo(f"Warning: {warning}", err=True)


def _make_key(course: Course) -> str:
    keep_out_of_git(course)
    file = course.root / KEY
    key = read_key(file)
    click.echo(
        f"Making the secret key {file}. Back it up, and give a copy to whoever else grades this "
        "class: git does not take it."
    )
    _record(course, key)
    return key


# --- The fingerprint


def _fingerprint(key: str) -> str:
    return hashlib.sha256(f"labkit fingerprint\0{key}".encode()).hexdigest()


def _is_recorded(course: Course, key: str) -> bool:
    """Return whether the course's fingerprint is that of a key, and of no other."""
    return _recorded_digests(course) == [_fingerprint(key)]


def _recorded_digests(course: Course) -> list[str]:
    file = course.root / FINGERPRINT
    return _DIGEST.findall(file.read_text("utf-8-sig", errors="replace") if file.exists() else "")


def _record(course: Course, key: str) -> None:
    if is_stock_course(course.root) or _is_recorded(course, key):
        return
    file = course.root / FINGERPRINT
    change = ", in place of another key's" if file.exists() else ""
    write_atomically(file, f"{_HEADER}{_fingerprint(key)}\n".encode())
    click.echo(f"Recorded the key's fingerprint in {FINGERPRINT}{change}. Keep that file in git.")


# --- What the marks say


def _report_folders(course: Course, out: Path | None) -> dict[Path, str]:
    """Return the assignment of each folder that may have marks, also for sections in `GRADES`."""
    grades = course.root / GRADES
    parents = [grades, *sorted(grades.glob("*/")), *filter(None, [out])]
    return {
        folder: assignment.name
        for parent in parents
        for assignment in course.assignments
        for folder in class_folders(parent, assignment.name).values()
    }


def _had_key(course: Course, out: Path | None = None) -> bool:
    folders = _report_folders(course, out)
    has_marks = any((each / name).exists() for each in folders for name in (RESULTS, GRADES_JSON))
    return has_marks or (course.root / FINGERPRINT).exists()


def _marks_of_other_keys(course: Course, key: str, out: Path | None = None) -> list[Path]:
    labs = {lab.name for lab in course.labs}  # Units have no secret runs.
    files = {each / GRADES_JSON: lab for each, lab in _report_folders(course, out).items()}
    return [
        file
        for file, lab in files.items()
        if lab in labs and {mark.secret for mark in read_marks(file)} - {"", Seeds(key).secret(lab)}
    ]


def _require_key_of_marks(course: Course, file: Path, out: Path | None = None) -> None:
    if marks := _marks_of_other_keys(course, read_key(file), out):
        raise _another_key(course, file, f"the one that the marks in {marks[0]} were made with")


def _another_key(course: Course, file: Path, expected: str) -> LabkitError:
    return LabkitError(
        f"the key in {file} is not {expected}. Nothing was done, because another key judges the "
        "class with other runs. Copy the class's key from where the course was handed out or "
        "graded.\nTo change the course over to this key instead, run:\n"
        f"  {_rekey_command(course, file)}"
    )


def _rekey_command(course: Course, file: Path) -> str:
    if file.is_relative_to(Path.cwd()):
        file = file.relative_to(Path.cwd())
    words = ["labkit", "release", "--rekey", str(file)]
    if course.root != Path.cwd():
        words += ["--course", str(course.root)]
    return command_line(words)
