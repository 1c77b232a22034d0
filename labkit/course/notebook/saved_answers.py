"""Finds the code that a learner has saved in a lab, for use in another notebook or file."""

from __future__ import annotations

import ast
import os
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from types import ModuleType
from typing import Any

from labkit.catalog import CourseError, Lab
from labkit.course.files.work import short_path
from labkit.course.notebook import kept_code, progress
from labkit.course.notebook.file_session import checked_files
from labkit.course.notebook.open_file import notebooks_of
from labkit.course.program import source_file
from labkit.course.program.answer import run_program
from labkit.course.program.assembly import Program, read_notebook, saved_program
from labkit.course.program.starter import Starter, count_gaps
from labkit.engine.loading.cells import muted


@dataclass(frozen=True)
class SavedAnswer:
    """What a learner has written of some classes of a lab.

    Attributes:
        program: The lab's given code, and the classes that the learner has written.
        with_tests: The same, before the statements that fail or only assert were left out.
        file: The notebook or file from which the code comes.
        origin: The file's name, in words for the learner.
        unwritten: For each of the other classes, why there is no code that could be used.
    """

    program: Program
    with_tests: Program
    file: Path
    origin: str
    unwritten: dict[str, str]


def saved_answer(lab: Lab, names: Sequence[str]) -> SavedAnswer:
    """Return the learner's versions of some classes, whatever their score.

    The lab's notebook may have been renamed, moved or copied, and there may be source files. Of
    several that contain work on these classes, the one that was saved last is used.
    """
    answers = [_answer_in(file, lab, names) for file in saved_files(lab) or [lab.notebook]]
    with_work = [answer for answer in answers if answer.program.own]
    if len(with_work) > 1:
        return replace(with_work[0], origin=f"{with_work[0].origin} (the copy that you saved last)")
    return with_work[0] if with_work else answers[0]


def saved_work(lab: Lab, names: Sequence[str]) -> tuple[Path, Program] | None:
    """Return the last saved file with any work on a lab, however unfinished, and its program."""
    for file in saved_files(lab):
        with suppress(OSError, CourseError):
            program = saved_program(lab, names, read_saved(file, lab))
            if program.compile_errors or not Starter.of(lab).is_all_of(program.own_without_tests):
                return file, program
    return None


def read_saved(file: Path, lab: Lab) -> dict[str, Any]:
    """Read a notebook, or a source file as one. Raises `OSError` or `CourseError`."""
    if file.suffix.lower() == source_file.SUFFIX:
        return source_file.as_notebook(file.read_bytes(), short_path(file, lab.root))
    return read_notebook(file.read_bytes())


def saved_files(lab: Lab) -> list[Path]:
    """Return the learner's notebooks and source files of a lab, the last saved first."""
    is_solved_notebook = not progress.is_kept()
    if is_solved_notebook and lab.solved.is_file():  # One solved notebook builds on another.
        return [lab.solved]
    source_files = {kept_code.working_file(lab).resolve(), *checked_files(lab)}
    files = [*notebooks_of(lab, reported=None), *sorted(filter(Path.is_file, source_files))]
    return sorted(files, key=os.path.getmtime, reverse=True)


def _answer_in(file: Path, lab: Lab, names: Sequence[str]) -> SavedAnswer:
    origin = short_path(file, lab.root)
    try:
        notebook = read_saved(file, lab)
    except OSError, CourseError:
        reason = f"{origin} cannot be read" if file.exists() else f"you have no {origin}"
        return SavedAnswer(
            Program(), Program(), file, origin, unwritten=dict.fromkeys(names, reason)
        )

    unwritten = {}
    for name in names:
        if reason := _why_unwritten(name, saved_program(lab, [name], notebook), Starter.of(lab)):
            unwritten[name] = f"in {origin}, {reason}"
    written_names = [name for name in names if name not in unwritten]
    program = saved_program(lab, written_names, notebook) if written_names else Program()
    return SavedAnswer(_without_tests(program), program, file, origin, unwritten)


def _without_tests(program: Program) -> Program:
    """Leave out the statements that fail or only assert, which could stop a module or a cell."""
    if not program.added:
        return program
    with suppress(CourseError), muted():  # Whoever uses the program meets that error again.
        run_program(program, module=ModuleType("submitted.saved.__main__"))
    added = program.added_statements
    assertions = [place for place in added if isinstance(added[place].code, ast.Assert)]
    return program.without({*assertions, *(failure.place for failure in program.failures)})


def _why_unwritten(name: str, program: Program, starter: Starter) -> str:
    if program.compile_errors:
        return program.compile_errors[0]
    if program.missing:
        return f"{name} is not defined" if program.is_file else f"no cell defines {name}"
    needed_sources = program.without(program.added).own
    if count_gaps("\n\n".join(needed_sources)):
        return f"{name} still has gaps to fill"
    return f"{name} is still the starter" if starter.is_all_of(needed_sources) else ""
