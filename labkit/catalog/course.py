"""A course folder and its `course.toml`. The format is described in docs/write-a-course.md."""

from __future__ import annotations

import difflib
import re
import tomllib
from dataclasses import dataclass, field
from pathlib import Path
from typing import Annotated, Any, TypeVar

import msgspec

from labkit.errors import LabkitError

FILE = "course.toml"
# where a self-study copy keeps the answers that later labs build on
HIDDEN_SOLUTIONS = ".solutions"
NAME = re.compile(r"[a-z][a-z0-9]*(-[a-z0-9]+)*")  # of a unit or a lab


class CourseError(LabkitError):
    """A problem with the course or with the learner's progress in it.

    A notebook shows it without a traceback.
    """

    def _render_traceback_(self) -> list[str]:
        return [str(self)]


@dataclass(frozen=True)
class Unit:
    """A walk-through notebook, with its `name` and `number`.

    root: the course's folder. week: when the unit is handed out. question: what it answers, for the
    map of the course.
    """

    root: Path
    name: str
    number: int
    week: int
    question: str = ""

    @property
    def notebook(self) -> Path:
        """The learner's notebook, which `labkit release` generates."""
        return self.root / "notebooks" / f"{self.number:02}-{self.name}.ipynb"

    @property
    def solved(self) -> Path:
        """The solved notebook."""
        return self.root / "solutions" / self.notebook.name

    @property
    def folder(self) -> Path:
        """The folder of the unit's step checks and other code. It need not exist."""
        return self.root / "notebooks" / "support" / self.notebook.stem

    @property
    def package(self) -> str:
        """The name under which `folder` is imported."""
        return f"labkit.units.{self.name.replace('-', '_')}"


@dataclass(frozen=True)
class Lab:
    """A graded lab, identified by its `name`.

    root: the course's folder. unit: the number of its unit. week: when it is handed out. points:
    its total, or None for the sum of its parts. builds_on: the earlier labs whose code it uses.
    released: whether its answer is handed out.
    """

    root: Path
    name: str
    unit: int
    week: int
    points: float | None
    builds_on: tuple[str, ...]
    released: bool

    @property
    def folder(self) -> Path:
        """The folder that learners get: the notebook and the checks."""
        return self.root / "exercises" / f"{self.unit:02}-{self.name}"

    @property
    def notebook(self) -> Path:
        """The learner's notebook, which `labkit release` generates."""
        return self.folder / f"{self.name}.ipynb"

    @property
    def solved(self) -> Path:
        """The solved notebook, beside `correct/`, `mutants/` and `cheats/`.

        A handout has it only if it is released.
        """
        hidden = self.root / HIDDEN_SOLUTIONS / self.folder.name / self.notebook.name
        return (
            hidden
            if hidden.is_file()
            else self.root / "solutions" / self.folder.name / self.notebook.name
        )

    @property
    def package(self) -> str:
        """The name under which `folder` is imported."""
        return f"labkit.labs.{self.name.replace('-', '_')}"


@dataclass(frozen=True)
class Course:
    """The contents of the `course.toml` in the folder `root`: its `title`, `units` and `labs`.

    include: further files and folders that belong in a handout. paths: named selections of units,
    by their numbers.
    """

    root: Path
    title: str
    units: tuple[Unit, ...]
    labs: tuple[Lab, ...]
    include: tuple[str, ...]
    paths: dict[str, tuple[int, ...]] = field(default_factory=dict, hash=False)

    @property
    def file(self) -> Path:
        """The path of `course.toml`."""
        return self.root / FILE

    @property
    def entries(self) -> tuple[Unit | Lab, ...]:
        """The units, and then the labs."""
        return (*self.units, *self.labs)

    def lab(self, name: str) -> Lab:
        """The lab with this name. Raises `CourseError` if there is none."""
        labs = {lab.name: lab for lab in self.labs}
        if isinstance(name, str) and name in labs:
            return labs[name]
        known = (
            f"Its labs are: {', '.join(labs)}." if labs else "Add one with `labkit lab new NAME`."
        )
        raise CourseError(
            f"{self.file} has no lab {name!r}.{_suggestion(str(name), list(labs))} {known}"
        )

    def prerequisites(self, lab: Lab) -> tuple[Lab, ...]:
        """The labs that `lab` builds on, directly or indirectly, in course order."""
        needed = set(lab.builds_on)
        for earlier in reversed(self.labs):
            if earlier.name in needed:
                needed.update(earlier.builds_on)
        return tuple(earlier for earlier in self.labs if earlier.name in needed)

    def is_prerequisite(self, lab: Lab) -> bool:
        """Whether a later lab builds on this one."""
        return any(lab.name in later.builds_on for later in self.labs)


def source_files(folder: Path) -> list[Path]:
    """The files in a folder and below it, without hidden files, caches and editors' backups."""
    return sorted(
        path
        for path in folder.rglob("*")
        if path.is_file() and not any(_is_litter(part) for part in path.relative_to(folder).parts)
    )


def public_files(owner: Unit | Lab) -> list[Path]:
    """The files of a unit's or a lab's folder that learners get as they are: all but notebooks,
    which may be solved.
    """
    return [path for path in source_files(owner.folder) if path.suffix != ".ipynb"]


def _is_litter(name: str) -> bool:
    return (
        name.startswith((".", "#"))
        or name.endswith(("~", ".bak", ".orig"))
        or name == "__pycache__"
    )


# --- reading course.toml

Week = Annotated[int, msgspec.Meta(ge=1)]
Number = Annotated[int, msgspec.Meta(ge=0, le=99)]


class _UnitTable(msgspec.Struct):
    number: Number
    name: str
    week: Week = 1
    question: str = ""


class _LabTable(msgspec.Struct):
    name: str
    unit: Number
    week: Week | None = None
    points: Annotated[float, msgspec.Meta(gt=0, le=1e6)] | None = None
    builds_on: tuple[str, ...] = ()
    released: bool = False


class _CourseTable(msgspec.Struct):
    title: str = ""
    include: tuple[str, ...] = ()
    units: list[dict[str, Any]] = []
    labs: list[dict[str, Any]] = []
    paths: dict[str, tuple[Number, ...]] = {}


Table = TypeVar("Table", bound=msgspec.Struct)


def read_course(root: Path, text: str | None = None) -> Course:
    """Read the course in the folder `root`, from `text` if that is given and otherwise from its
    `course.toml`.

    Raises `CourseError`, naming the file, the problem and the fix.
    """
    file = root / FILE
    try:
        data = tomllib.loads(file.read_text(encoding="utf-8-sig") if text is None else text)
        return _course(root, _table(data, _CourseTable, "the top level"))
    except OSError as error:
        fix = "Give the folder that contains it, or start a course with `labkit course new DIR`"
        raise CourseError(f"{file} cannot be read: {error.strerror}. {fix}.") from None
    except UnicodeDecodeError:
        raise CourseError(f"{file} is not UTF-8 text. Save it with that encoding.") from None
    except tomllib.TOMLDecodeError as error:
        raise CourseError(f"{file} is not valid TOML: {error}. Correct the syntax there.") from None
    except ValueError as error:
        raise CourseError(f"{file}: {error}") from None


def _course(root: Path, table: _CourseTable) -> Course:
    units: dict[str, Unit] = {}
    for place, entry in enumerate(table.units, 1):
        unit = _table(entry, _UnitTable, f"unit {entry.get('name', place)!r}")
        _check_name("unit", unit.name, units)
        if any(other.number == unit.number for other in units.values()):
            raise ValueError(f"two units have the number {unit.number}. Renumber {unit.name!r}.")
        units[unit.name] = Unit(root, unit.name, unit.number, unit.week, unit.question)
    weeks = {unit.number: unit.week for unit in units.values()}
    labs: dict[str, Lab] = {}
    for place, entry in enumerate(table.labs, 1):
        lab = _table(entry, _LabTable, f"lab {entry.get('name', place)!r}")
        _check_name("lab", lab.name, labs)
        if unknown := [name for name in lab.builds_on if name not in labs]:
            raise ValueError(
                f"lab {lab.name!r} builds on {unknown[0]!r}, which is not listed before "
                f"it.{_suggestion(unknown[0], list(labs))} List that lab first, or remove it from "
                "`builds_on`."
            )
        week = lab.week or weeks.get(lab.unit, 1)
        labs[lab.name] = Lab(
            root, lab.name, lab.unit, week, lab.points, lab.builds_on, lab.released
        )
    for path, numbers in table.paths.items():
        if missing := set(numbers) - {*weeks, *(lab.unit for lab in labs.values())}:
            raise ValueError(
                f"the path {path!r} includes unit {min(missing)}, which does not exist. Remove it."
            )
    title = table.title or root.name
    return Course(
        root, title, tuple(units.values()), tuple(labs.values()), table.include, table.paths
    )


def _table(data: dict[str, Any], kind: type[Table], where: str) -> Table:
    keys = kind.__struct_fields__
    if unknown := [key for key in data if key not in keys]:
        suggestion = _suggestion(unknown[0], list(keys))
        raise ValueError(
            f"{where} has an unknown key {unknown[0]!r}.{suggestion} Use only: {', '.join(keys)}."
        )
    try:
        return msgspec.convert(data, kind)
    except msgspec.ValidationError as error:
        problem, _, key = (
            str(error).removeprefix("Object ").replace(" | null", "").partition(" - at `$.")
        )
        problem = problem[0].lower() + problem[1:]
        fix = f" for `{key}. Correct that value." if key else ". Add it."
        raise ValueError(f"{where}: {problem}{fix}") from None


def _check_name(kind: str, name: str, taken: dict[str, Any]) -> None:
    if not NAME.fullmatch(name):
        raise ValueError(
            f"{name!r} is not a valid {kind} name. Use lower-case words and hyphens, such as "
            f"'my-{kind}'."
        )
    if name in taken:
        raise ValueError(f"the {kind} {name!r} is listed twice. Remove or rename one entry.")


def _suggestion(name: str, known: list[str]) -> str:
    close = difflib.get_close_matches(name, known, n=1)
    return f" Did you mean {close[0]!r}?" if close else ""
