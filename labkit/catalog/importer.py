"""The current course, and how its Python files are imported.

They are ordinary namespace packages below the course's folder, such as `exercises.my_lab` and
`notebooks.support.my_unit`. Finding the current course makes them importable from anywhere.
"""

from __future__ import annotations

import importlib
import os
import sys
import traceback
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import lru_cache
from importlib.machinery import ModuleSpec
from importlib.util import module_from_spec
from pathlib import Path
from types import ModuleType

from labkit.catalog.course import (
    FILE,
    MY_CODE,
    SOLUTIONS,
    Course,
    CourseError,
    Lab,
    Unit,
    read_course,
)
from labkit.engine.data.course_modules import COURSE_PACKAGES, ROOT_ATTRIBUTE

# The environment variable that names the current course. Child processes inherit it.
VARIABLE = "LABKIT_COURSE"
# The line that generated code needs before it imports a course's module.
COURSE_IMPORT = "import labkit.course  # finds the course's packages"


def use_course(folder: str | Path) -> Course:
    """Make the course in `folder` the current one, in this process and its children.

    Raises:
        CourseError: The folder has no valid `course.toml`.
    """
    path = Path(folder).resolve()
    course = _load_course(path.parent if path.name == FILE else path)
    os.environ[VARIABLE] = str(course.root)
    return current_course()


@contextmanager
def using_course(folder: Path) -> Iterator[Course]:
    """Make a course the current one like `use_course`, but only for the duration of a block."""
    previous_folder = os.environ.get(VARIABLE, "")
    try:
        yield use_course(folder)
    finally:
        os.environ[VARIABLE] = previous_folder
        make_course_importable()


def find_course() -> Course | None:
    """Return the current course, or None if there is none.

    This is the course named by `LABKIT_COURSE`, or else the nearest one that contains the working
    directory, the notebook, or the learner's script.

    Raises:
        CourseError: The course's `course.toml` is invalid.
    """
    root = _find_root()
    if root is None:
        return None
    _bind_packages(root)
    return _load_course(root)


def current_course() -> Course:
    """Return the current course as `find_course` does, but raise `CourseError` if there is none."""
    course = find_course()
    if course is None:
        raise CourseError(
            f"{Path.cwd()} is not inside a course: neither it nor a folder above it has a {FILE}. "
            "Run a command in the course's folder, or name that folder with --course. A notebook "
            f"must be in that folder, unless the variable {VARIABLE} names it."
        )
    return course


def make_course_importable() -> None:
    """Let `import` find the current course's packages, if there is a course, even a broken one."""
    with suppress(OSError):  # The working directory has been deleted.
        if root := _find_root():
            _bind_packages(root)


def _bind_packages(root: Path) -> None:
    """Point the top-level packages at a course's folders, and unload those of any other course.

    Putting the course on `sys.path` would not do. A namespace package would then merge it with any
    other course there, such as a clone of labkit, and a learner's `queue.py` could hide Python's.
    """
    for name in COURSE_PACKAGES:
        package = sys.modules.get(name)
        if getattr(package, ROOT_ATTRIBUTE, None) == root:
            continue

        folder = root / name
        # A program that runs in the course's folder may have imported the right package already.
        first_folder = next(iter(getattr(package, "__path__", ())), None)
        if package is None or first_folder is None or Path(first_folder).resolve() != folder:
            _unload(name)
            package = module_from_spec(ModuleSpec(name, None, is_package=True))
            sys.modules[name] = package
        package.__path__ = [str(folder)]
        setattr(package, ROOT_ATTRIBUTE, root)


def _unload(package: str) -> None:
    for name in list(sys.modules):
        if name.partition(".")[0] == package:
            del sys.modules[name]


def _find_root() -> Path | None:
    if named_folder := os.environ.get(VARIABLE):
        return Path(named_folder).resolve()

    start_folders = [Path.cwd()]
    # A cell may have changed the working directory, so also try the path that Jupyter reports.
    notebook = Path(os.environ.get("JPY_SESSION_NAME", ""))
    if notebook.is_absolute():
        start_folders.append(notebook.parent)
    # A learner may run their script from anywhere. Another script may merely lie in a clone.
    script = Path(getattr(sys.modules.get("__main__"), "__file__", None) or "")
    if script.parent.name == MY_CODE:
        start_folders.append(script.absolute().parent)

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
    make_course_importable()
    if owner.package not in sys.modules:
        # Python remembers what a folder held, and `lab new` or an update may have added to it.
        for folder in owner.folder.parents[:2]:
            sys.path_importer_cache.pop(str(folder), None)
    with _explaining_errors(owner, owner.folder / f"{name}.py"):
        return importlib.import_module(f"{owner.package}.{name}")


def guarantees_module(unit: Unit) -> ModuleType:
    """Execute the file of a unit's guarantees, and return it as a module.

    Raises:
        CourseError: The file is missing, or it fails.
    """
    make_course_importable()
    module = ModuleType(f"{unit.package}.<guarantees>")
    module.__file__ = str(unit.guarantees)
    sys.modules[module.__name__] = module  # The types of message fields are resolved through this.
    with _explaining_errors(unit, unit.guarantees):
        source = unit.guarantees.read_text("utf-8")
        exec(compile(source, unit.guarantees, "exec", dont_inherit=True), vars(module))
    return module


@contextmanager
def _explaining_errors(owner: Unit | Lab, file: Path) -> Iterator[None]:
    """Turn an exception from loading a course's file into a `CourseError` that locates it."""
    try:
        yield
    except CourseError:
        raise
    except (Exception, SystemExit) as error:
        if isinstance(error, SyntaxError):
            location = f"{error.filename}, line {error.lineno}"
            problem = f"SyntaxError: {error.msg}"
        else:
            location = _last_line_in_course(error, owner.root) or str(file)
            problem = f"{type(error).__name__}: {error}"
        raise CourseError(
            f"{location}: {problem}. Until that is corrected, {owner.name!r} cannot be loaded. "
            "Correct it and restart the kernel; if you are a student, ask your instructor for a "
            "corrected copy."
        ) from None


def _last_line_in_course(error: BaseException, root: Path) -> str | None:
    """Return the file and line of the innermost traceback frame that belongs to the course."""
    folders = tuple(str(root / folder) for folder in ("exercises", "notebooks", SOLUTIONS))
    for frame in reversed(traceback.extract_tb(error.__traceback__)):
        if frame.filename.startswith(folders):
            return f"{frame.filename}, line {frame.lineno}"
    return None
