"""Checks that learners get nothing before what it depends on.

Reading `course.toml` checks only that names are listed in a valid order. The weeks and the imports
are checked here, when the course is released.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cache
from importlib.util import resolve_name
from itertools import pairwise
from pathlib import Path

from labkit.catalog import Course, Lab, Unit, cells
from labkit.catalog.course import source_files

_CODE_FOLDERS = ("exercises", "notebooks.support")  # the packages that hold labs and units


def direct_prerequisites(course: Course, entry: Unit | Lab) -> list[Unit | Lab]:
    """List the units and labs that `course.toml` names as prerequisites of a unit or lab."""
    if isinstance(entry, Unit):
        return [unit for unit in course.units if unit.name in entry.needs]
    units = [unit for unit in course.units if unit.name == entry.unit]
    labs = [lab for lab in course.labs if lab.name in entry.builds_on]
    return [*units, *labs]


def needed_files(
    root: Path, entries: Sequence[Unit | Lab], paths: Collection[str] | None = None
) -> list[Path]:
    """List the public files of these entries, and of each folder that they import from.

    Indirect imports count too, and so does the folder of a lab that `course.toml` does not list.

    Args:
        root: The folder of the course's source, or of a copy of a handout.
        entries: The units or labs to start from.
        paths: The paths of a handout's files, which need not exist. By default, those on disk.
    """
    needed: list[Path] = []
    packages = [entry.package for entry in entries]
    for package in packages:  # a breadth-first search: the loop also visits what it appends
        folder = package.replace(".", "/")
        if paths is None:
            files = source_files(root / folder)
        else:
            files = [root / path for path in paths if path.startswith(f"{folder}/")]
        needed += [file for file in files if file.suffix != ".ipynb"]
        packages += [name for name in _imported_packages(root, files) if name not in packages]
    return needed


def with_required(course: Course, entries: Sequence[Unit | Lab]) -> list[Unit | Lab]:
    """Return these entries, and all that a course must list together with them."""
    required: list[Unit | Lab] = list(dict.fromkeys(entries))
    for owner in required:  # a breadth-first search: the loop also visits what it appends
        imports = _imports_of(owner)
        packages = [name for name, file in imports.items() if not _shares_checks(owner, name, file)]
        if isinstance(owner, Lab):
            packages += [course.lab(name).package for name in owner.builds_on]
        for entry in course.entries:
            if entry.package in packages and entry not in required:
                required.append(entry)
    return required


def order_problems(course: Course) -> Iterator[str]:
    """Describe each unit or lab that comes too early, or that refers to something missing."""
    for unit, next_unit in pairwise(course.units):
        if next_unit.week < unit.week:
            yield (
                f"The {_describe(next_unit)} is listed after the {_describe(unit)}. List the units "
                "in the order of their weeks."
            )

    schedule = course.working_order
    for position, entry in enumerate(schedule):
        for prerequisite in direct_prerequisites(course, entry):
            if prerequisite not in schedule[:position]:
                yield (
                    f"The {_describe(entry)} comes before its prerequisite, the "
                    f"{_describe(prerequisite)}. Move one of them."
                )
        yield from _import_problems(course, entry)

    for lab in course.labs:
        for name in lab.reveals:
            # A dropped lab keeps its solved notebook, which tells it from a misspelt one.
            if not replace(lab, name=name).solved.is_file():
                yield f"The lab {lab.name!r} reveals {name!r}, which is no lab. Correct `reveals`."


def _import_problems(course: Course, entry: Unit | Lab) -> Iterator[str]:
    owners = {owner.package: owner for owner in course.entries}
    for package, file in _imports_of(entry).items():
        subject = f"The {_describe(entry)} imports {package} in {file.relative_to(course.root)}"
        owner = owners.get(package)
        if owner is None and not _shares_checks(entry, package, file):
            yield (
                f"{subject}, but that belongs to no unit or lab in course.toml. List it, or remove "
                "the import."
            )
        elif owner is not None and owner.week > entry.week:
            yield f"{subject}, but the {_describe(owner)} comes later. Move one of them."


def _shares_checks(entry: Unit | Lab, package: str, file: Path) -> bool:
    """Return whether a lab's checks import from another lab's, which need not be listed then."""
    checks = entry.root / package.replace(".", "/") / "checks.py"
    is_between_labs = isinstance(entry, Lab) and package.startswith("exercises.")
    return is_between_labs and file != entry.solved and checks.is_file()


def _imports_of(entry: Unit | Lab) -> dict[str, Path]:
    return _imported_packages(entry.root, needed_files(entry.root, [entry]), entry.solved)


def _imported_packages(
    root: Path, files: Sequence[Path], notebook: Path | None = None
) -> dict[str, Path]:
    """Map each imported package of a unit or lab to the notebook or else a file that imports it."""
    sources = [(notebook, code) for code in cells.texts(notebook, "code")] if notebook else []
    for file in files:
        if file.suffix == ".py" and file.is_file():
            sources.append((file, file.read_text("utf-8-sig", "replace")))

    packages: dict[str, Path] = {}
    for file, source in sources:
        own_package = ".".join(file.parent.relative_to(root).parts)
        for name in _imported_names(source, own_package):
            if package := _package_of(name):
                packages.setdefault(package, file)
    return packages


def _package_of(name: str) -> str | None:
    """Return the package of the unit or lab in which a dotted name lies, if it lies in one."""
    for parent in _CODE_FOLDERS:
        if name.startswith(f"{parent}."):
            folder = name.removeprefix(f"{parent}.").partition(".")[0]
            return f"{parent}.{folder}"
    return None


@cache  # The grader asks again for each sandbox that it starts.
def _imported_names(source: str, package: str) -> Sequence[str]:
    """Return the absolute name of everything that code imports, even inside a function."""
    if not re.search(r"from\s*\.\.|exercises|notebooks", source):
        return []  # It can import no other unit or lab, and parsing a whole course takes seconds.
    names = []
    # Invalid code is reported, with its line, when it is loaded.
    with suppress(SyntaxError, ValueError, ImportError):
        for node in ast.walk(ast.parse(cells.python_only(source))):
            if isinstance(node, ast.Import):
                names += [alias.name for alias in node.names]
            elif isinstance(node, ast.ImportFrom):
                module = resolve_name("." * node.level + (node.module or ""), package)
                names += [f"{module}.{alias.name}" for alias in node.names]
    return names


def _describe(entry: Unit | Lab) -> str:
    kind = "unit" if isinstance(entry, Unit) else "lab"
    return f"{kind} {entry.name!r} (week {entry.week})"
