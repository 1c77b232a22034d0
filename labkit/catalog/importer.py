"""The current course, and how its Python files are imported.

A folder such as `exercises/my_lab` is not a valid package name, so it is imported as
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

# The environment variable that names the current course. Child processes inherit it.
VARIABLE = "LABKIT_COURSE"
PACKAGES = ("labkit.labs", "labkit.units")


def use_course(folder: str | Path) -> Course:
    """Make the course in `folder` the current one, in this process and its children.

    Raises:
        CourseError: The folder has no valid `course.toml`.
    """
    path = Path(folder).resolve()
    course = _load_course(path.parent if path.name == FILE else path)
    os.environ[VARIABLE] = str(course.root)
    return current_course()


def find_course() -> Course | None:
    """Return the current course, or None if there is none.

    This is the course named by `LABKIT_COURSE`, or else the nearest one that contains the working
    directory or the notebook.

    Raises:
        CourseError: Its `course.toml` is invalid.
    """
    root = _find_root()
    if root is None:
        return None
    _finder.mount(root)
    return _load_course(root)


def current_course() -> Course:
    """Return the current course as `find_course` does, but raise `CourseError` if there is none."""
    course = find_course()
    if course is None:
        raise CourseError(
            f"{Path.cwd()} is not inside a course: neither it nor a folder above it has a {FILE}. "
            "Move the notebook into the course folder, or name that folder with --course (for a "
            f"command) or the variable {VARIABLE}."
        )
    return course


def _find_root() -> Path | None:
    if named_folder := os.environ.get(VARIABLE):
        return Path(named_folder).resolve()

    start_folders = [Path.cwd()]
    # A cell may have changed the working directory, so also try the path that Jupyter reports.
    notebook = Path(os.environ.get("JPY_SESSION_NAME", ""))
    if notebook.is_absolute():
        start_folders.append(notebook.parent)

    for start_folder in start_folders:
        for folder in (start_folder, *start_folder.parents):
            if os.path.isfile(folder / FILE):
                return folder
    return None


def _load_course(root: Path) -> Course:
    try:
        return _read_cached(root, (root / FILE).read_bytes())
    except OSError:
        return read_course(root)  # raises an error that explains the problem


@lru_cache(maxsize=4)
def _read_cached(root: Path, content: bytes) -> Course:
    """Read a course. `content` is part of the cache key, so an edited file is parsed again."""
    return read_course(root)


def import_file(owner: Unit | Lab, name: str) -> ModuleType:
    """Import the module `name` from the folder of a unit or a lab of the current course.

    Raises:
        CourseError: The import failed. The message gives the file, the line and the exception.
    """
    try:
        return importlib.import_module(f"{owner.package}.{name}")
    except CourseError:
        raise
    except (Exception, SystemExit) as error:
        if isinstance(error, SyntaxError):
            location = f"{error.filename}, line {error.lineno}"
            problem = f"SyntaxError: {error.msg}"
        else:
            location = _last_line_in_course(error, owner.root) or str(owner.folder / f"{name}.py")
            problem = f"{type(error).__name__}: {error}"
        raise CourseError(
            f"{location}: {problem}. Until that is corrected, {owner.name!r} cannot be loaded. "
            "Correct it and restart the kernel; if you are a student, ask your instructor for a "
            "corrected copy."
        ) from None


def _last_line_in_course(error: BaseException, root: Path) -> str | None:
    """Return the file and line of the innermost traceback frame that belongs to the course."""
    folders = tuple(str(root / folder) for folder in ("exercises", "notebooks", "solutions"))
    for frame in reversed(traceback.extract_tb(error.__traceback__)):
        if frame.filename.startswith(folders):
            return f"{frame.filename}, line {frame.lineno}"
    return None


class _ReferenceLoader(SourceLoader):
    """Loads a lab's reference answer from its solved notebook."""

    def __init__(self, solved: Path):
        self._solved = solved

    def get_filename(self, fullname: str | None = None) -> str:
        return f"{self._solved}.py"

    def get_data(self, path: str) -> bytes:
        return "\n\n\n".join(cells.read_sources(self._solved)).encode()


class _Finder:
    """An import hook that maps subpackages of `PACKAGES` to the current course's folders."""

    def __init__(self) -> None:
        self._root: Path | None = None

    def mount(self, root: Path) -> None:
        """Switch to the course in `root`, and unload the modules of the previous course."""
        if root == self._root:
            return
        self._root = root

        prefixes = tuple(f"{package}." for package in PACKAGES)
        stale_modules = [name for name in sys.modules if name.startswith(prefixes)]
        for name in stale_modules:
            del sys.modules[name]
            # Importing a subpackage also made it an attribute of its parent.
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
            is_reference = name == f"{owner.package}.reference"
            if is_reference and isinstance(owner, Lab) and owner.solved.is_file():
                return spec_from_loader(name, _ReferenceLoader(owner.solved))
        return None


_finder = _Finder()


def install() -> None:
    """Let `import` find the current course's files. `labkit.labs` and `labkit.units` call this."""
    if _finder not in sys.meta_path:
        sys.meta_path.append(_finder)
