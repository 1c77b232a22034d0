"""Gives a source file what `check` and `submit` need of a running notebook: its globals."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from labkit.catalog import CourseError, Lab
from labkit.course.notebook import progress
from labkit.course.program import source_file
from labkit.course.program.assembly import Program, lab_of, saved_program
from labkit.course.program.starter import Starter

# The global variable that holds the file, as a notebook of one cell.
_FILE_VARIABLE = "_labkit_file"


class CheckedFile(progress.Record, frozen=True):
    """Records that the file with the path `key` has been checked for the lab called `name`."""


def globals_of(lab: Lab, names: Sequence[str], file: Path) -> dict[str, Any]:
    """Return globals that have those of a lab's `names` which a file defines, without values.

    Raises:
        CourseError: The file cannot be read, is for another lab, or does not compile.
    """
    label = str(file)
    with suppress(ValueError):  # On Windows, no relative path leads to another drive.
        label = Path(os.path.relpath(file)).as_posix()
    if file.suffix.lower() != source_file.SUFFIX:
        raise CourseError(f"{label} is not a Python file. A notebook has its own check, inside it.")
    try:
        saved = source_file.as_notebook(file.read_bytes(), label)
    except OSError as error:
        raise CourseError(f"{label} cannot be read: {error.strerror}.") from None
    if lab_of(saved) not in ("", lab.name):
        raise CourseError(
            f"{label} is for the lab {lab_of(saved)}. If you have copied it for this lab, change "
            f"its header line to `{source_file.header(lab.name)}`."
        )
    program = saved_program(lab, names, saved)
    if program.compile_errors:
        raise CourseError(f"{program.compile_errors[0]}.")

    namespace: dict[str, Any] = {name: None for name in names if name not in program.missing}
    namespace[_FILE_VARIABLE] = saved
    # Checking a fresh starter must not erase the points that a notebook has recorded.
    if not Starter.of(lab).is_all_of(program.own_without_tests):
        namespace[progress.RECORDING_VARIABLE] = True
        progress.save(CheckedFile(name=lab.name, key=str(file.resolve())))
    return namespace


def saved_file(namespace: Mapping[str, Any]) -> dict[str, Any]:
    """Return the file with these globals as a notebook, or {} if they are not a file's."""
    saved: dict[str, Any] = namespace.get(_FILE_VARIABLE, {})
    return saved


def label_of(namespace: Mapping[str, Any]) -> str:
    """Return the path of the file with these globals, or "" if they are not a file's."""
    return source_file.file_label(saved_file(namespace))


def program_of(lab: Lab, names: Sequence[str], namespace: Mapping[str, Any]) -> Program:
    """Assemble the program for `names` from the file with these globals.

    Raises:
        CourseError: A name is missing, or a given message is changed in a way that is not allowed.
    """
    program = saved_program(lab, names, saved_file(namespace))
    if program.missing:
        raise CourseError(f"{label_of(namespace)} does not define {' or '.join(program.missing)}.")
    if program.objections:
        raise CourseError(program.objections[0])
    return program


def checked_files(lab: Lab) -> list[Path]:
    """Return the files with work on a lab that the learner has checked. Some may be gone."""
    records = progress.load_all(CheckedFile)
    return [Path(record.key) for record in records if record.name == lab.name]
