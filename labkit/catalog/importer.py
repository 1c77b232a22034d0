"""The current course, and how its Python files are imported.

A folder such as `exercises/03-my-lab` is not a valid package name, so it is imported as
`labkit.labs.my_lab`, and a unit's support folder as `labkit.units.my_unit`. The module
`labkit.labs.my_lab.reference` has no file: it is made of the given cells and the solution cells of
the solved notebook.
"""

from __future__ import annotations

import importlib
import os
import sys
import traceback
from collections.abc import Sequence
from functools import lru_cache
from importlib.abc import SourceLoader
from importlib.machinery import ModuleSpec
from importlib.util import spec_from_loader
from pathlib import Path
from types import ModuleType

from labkit.catalog import cells
from labkit.catalog.course import FILE, Course, CourseError, Lab, Unit, read_course

VARIABLE = "LABKIT_COURSE"  # in the environment, so that child processes use the same course
PACKAGES = ("labkit.labs", "labkit.units")


def use_course(folder: str | Path) -> Course:
    """Make the course in `folder` the current one, in this process and its children.

    Raises `CourseError`.
    """
    path = Path(folder).resolve()
    course = _read(path.parent if path.name == FILE else path)
    os.environ[VARIABLE] = str(course.root)
    return current_course()


def find_course() -> Course | None:
    """The current course, or None if there is none.

    Raises `CourseError` if its `course.toml` is invalid.

    It is the one named by `LABKIT_COURSE`, or else the nearest one around the working directory or
    the notebook.
    """
    named = os.environ.get(VARIABLE)
    root = (
        Path(named).resolve()
        if named
        else next((path for path in _nearby() if os.path.isfile(path / FILE)), None)
    )
    if root is None:
        return None
    _finder.mount(root)
    return _read(root)


def current_course() -> Course:
    """The current course (see `find_course`). Raises `CourseError` if there is none."""
    course = find_course()
    if course is None:
        raise CourseError(
            f"{Path.cwd()} is not inside a course: neither it nor a folder above it has a {FILE}. "
            "Move the notebook into the course folder, or name that folder with --course (for a "
            f"command) or the variable {VARIABLE}."
        )
    return course


def _nearby() -> list[Path]:
    starts = [Path.cwd()]
    # Jupyter sets it; the cells may have changed directory
    notebook = Path(os.environ.get("JPY_SESSION_NAME", ""))
    if notebook.is_absolute():
        starts.append(notebook.parent)
    return [folder for start in starts for folder in (start, *start.parents)]


def _read(root: Path) -> Course:
    try:
        return _parsed(root, (root / FILE).read_bytes())
    except OSError:
        return read_course(root)  # which explains the error


@lru_cache(maxsize=4)
def _parsed(root: Path, content: bytes) -> Course:
    return read_course(root)


def import_file(owner: Unit | Lab, name: str) -> ModuleType:
    """Import the file `name`.py from the folder of `owner`, a unit or a lab of the current course.

    Raises `CourseError` with the file, the line and the exception if that fails.
    """
    file = owner.folder / f"{name}.py"
    try:
        return importlib.import_module(f"{owner.package}.{name}")
    except CourseError:
        raise
    except (Exception, SystemExit) as error:
        problem = f"{type(error).__name__}: {error}"
        frames = traceback.extract_tb(error.__traceback__)
        folders = tuple(
            str(owner.root / folder) for folder in ("exercises", "notebooks", "solutions")
        )
        places = [
            f"{frame.filename}, line {frame.lineno}"
            for frame in frames
            if frame.filename.startswith(folders)
        ]
        if isinstance(error, SyntaxError):
            places = [f"{error.filename}, line {error.lineno}"]
            problem = f"SyntaxError: {error.msg}"
        raise CourseError(
            f"{places[-1] if places else file}: {problem}. Until that is corrected, "
            f"{owner.name!r} cannot be loaded. Correct it and restart the kernel; if you are a "
            "student, ask your instructor for a corrected copy."
        ) from None


class _ReferenceLoader(SourceLoader):
    """Loads a lab's reference answer from its solved notebook."""

    def __init__(self, solved: Path):
        self._solved = solved

    def get_filename(self, fullname: str | None = None) -> str:
        return f"{self._solved}.py"

    def get_data(self, path: str) -> bytes:
        return "\n\n\n".join(cells.read_sources(self._solved)).encode()


class _Finder:
    """Maps the subpackages of `labkit.labs` and `labkit.units` to the folders of the current
    course.
    """

    def __init__(self) -> None:
        self._root: Path | None = None

    def mount(self, root: Path) -> None:
        """Forget the modules of the previous course, if `root` is a different one."""
        if root != self._root:
            self._root = root
            for name in [
                name
                for name in sys.modules
                if name.startswith(tuple(f"{one}." for one in PACKAGES))
            ]:
                del sys.modules[name]
                parent, _, child = name.rpartition(".")
                if parent in PACKAGES:
                    vars(sys.modules[parent]).pop(child, None)

    def find_spec(
        self, name: str, path: Sequence[str] | None = None, target: object = None
    ) -> ModuleSpec | None:
        if not name.startswith(PACKAGES) or name in PACKAGES:
            return None
        for owner in current_course().entries:
            if name == owner.package:
                spec = ModuleSpec(name, None, is_package=True)
                spec.submodule_search_locations = [str(owner.folder)]
                return spec
            if (
                name == f"{owner.package}.reference"
                and isinstance(owner, Lab)
                and owner.solved.is_file()
            ):
                return spec_from_loader(name, _ReferenceLoader(owner.solved))
        return None


_finder = _Finder()


def install() -> None:
    """Let `import` find the current course's files. `labkit.labs` and `labkit.units` call this."""
    if _finder not in sys.meta_path:
        sys.meta_path.append(_finder)
