"""A course's code is imported as ordinary packages, wherever a process starts."""

import ast
import importlib
import os
import subprocess
import sys
from pathlib import Path

import pytest

from labkit.catalog import Course, cells, import_file
from labkit.course.program import ipython_startup
from labkit.course.program.imports import imported_modules
from labkit.engine.data.course_modules import is_course_module
from labkit.explore.searches.pickling import pack
from tests.harness.suites import COURSE


def run_python(code: str, folder: Path, stdin: bytes = b"") -> str:
    """Run code in a process that knows only its working directory, and return what it prints."""
    environment = {name: value for name, value in os.environ.items() if name != "LABKIT_COURSE"}
    command = [sys.executable, "-c", code]
    return subprocess.check_output(command, cwd=folder, env=environment, input=stdin).decode()


@pytest.mark.usefixtures("subprocesses")
def test_a_process_in_a_labs_folder_imports_the_course(course: Course) -> None:
    code = "import labkit.course, exercises.first.checks as checks; print(checks.exercise.title)"
    assert "The largest number" in run_python(code, course.lab("first").folder)


@pytest.mark.usefixtures("subprocesses")
def test_a_restarted_kernel_imports_the_course_before_labkit(course: Course) -> None:
    code = (
        "import runpy, IPython; IPython.InteractiveShell.instance()\n"
        f"runpy.run_path({ipython_startup.__file__!r}, run_name='__main__')\n"
        "import exercises.first.checks as checks; print(checks.exercise.title)"
    )
    assert "The largest number" in run_python(code, course.lab("first").folder)


@pytest.mark.usefixtures("subprocesses")
def test_finding_the_course_keeps_what_plain_python_has_imported(course: Course) -> None:
    code = (
        "import exercises.first.checks as before, labkit.course\n"
        "import exercises.first.checks as after; print(before is after)"
    )
    assert "True" in run_python(code, course.root)


def test_another_course_on_the_search_path_is_not_merged_in(course: Course, monkeypatch) -> None:
    monkeypatch.syspath_prepend(COURSE.root)
    with pytest.raises(ModuleNotFoundError):
        importlib.import_module("exercises.rpc")


@pytest.mark.usefixtures("subprocesses")
def test_a_new_worker_finds_the_courses_code(course: Course) -> None:
    lab = course.lab("first")
    (lab.folder / "helper.py").write_text("class Helper: pass")
    importlib.invalidate_caches()
    packed = pack([import_file(lab, "helper").Helper])
    code = (
        "import sys; from labkit.explore.searches.pickling import unpack\n"
        "print(*(kind.__name__ for kind in unpack(sys.stdin.buffer.read())))"
    )
    assert run_python(code, lab.folder, packed).split() == ["Helper"]


@pytest.mark.usefixtures("slow")
def test_every_notebook_imports_labkit_course_before_the_courses_code() -> None:
    """Running the notebooks here would not show it, because the clone is on the search path."""
    offenders = []
    for entry in COURSE.entries:
        modules = (
            module
            for cell in cells.read(entry.notebook).cells
            if cell.cell_type == "code"
            for module in imported_modules(ast.parse(cells.python_only(cell.source)))
            if module == "labkit.course" or is_course_module(module)
        )
        if next(modules) != "labkit.course":
            offenders.append(entry.package)
    assert not offenders
