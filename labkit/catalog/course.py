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
# The folder in which a self-study copy keeps the answers that later labs build on.
HIDDEN_SOLUTIONS = ".solutions"
VALID_NAME = re.compile(r"[a-z][a-z0-9]*(-[a-z0-9]+)*")  # for units and labs, as in "my-lab-2"


class CourseError(LabkitError):
    """A problem with the course or with the learner's progress in it.

    A notebook shows it without a traceback.
    """

    def _render_traceback_(self) -> list[str]:
        return [str(self)]


@dataclass(frozen=True)
class Unit:
    """A unit of a course, which is taught by one walk-through notebook.

    Attributes:
        root: The course's folder.
        name: The unit's name, such as "my-unit".
        number: Its position in the course, which prefixes its file names.
        week: The week in which it is handed out.
        question: The question that it answers, shown on the map of the course.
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
    """A graded lab.

    Attributes:
        root: The course's folder.
        name: The name that identifies the lab, such as "my-lab".
        unit: The number of its unit.
        week: The week in which it is handed out.
        points: Its total, or None for the sum of its parts.
        builds_on: The names of the earlier labs whose code it uses.
        released: Whether its answer is handed out.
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

        A handout contains it only if the lab is released, or is built on in a self-study copy.
        """
        hidden_path = self.root / HIDDEN_SOLUTIONS / self.folder.name / self.notebook.name
        if hidden_path.is_file():
            return hidden_path
        return self.root / "solutions" / self.folder.name / self.notebook.name

    @property
    def package(self) -> str:
        """The name under which `folder` is imported."""
        return f"labkit.labs.{self.name.replace('-', '_')}"


@dataclass(frozen=True)
class Course:
    """The contents of a `course.toml`.

    Attributes:
        root: The folder that contains the file.
        title: The course's title.
        units: Its units, in course order.
        labs: Its labs, in course order.
        include: Further files and folders that belong in a handout.
        paths: Named selections of units, each given by the units' numbers.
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
        """Return the lab with this name, or raise `CourseError` if there is none."""
        labs = {lab.name: lab for lab in self.labs}
        if isinstance(name, str) and name in labs:
            return labs[name]

        suggestion = _suggestion(str(name), list(labs))
        if labs:
            advice = f"Its labs are: {', '.join(labs)}."
        else:
            advice = "Add one with `labkit lab new NAME`."
        raise CourseError(f"{self.file} has no lab {name!r}.{suggestion} {advice}")

    def prerequisites(self, lab: Lab) -> tuple[Lab, ...]:
        """Return the labs that `lab` builds on, directly or indirectly, in course order."""
        needed_names = set(lab.builds_on)
        # A lab builds only on labs that are listed before it, so one backward pass finds them all.
        for earlier_lab in reversed(self.labs):
            if earlier_lab.name in needed_names:
                needed_names.update(earlier_lab.builds_on)
        return tuple(earlier_lab for earlier_lab in self.labs if earlier_lab.name in needed_names)

    def is_prerequisite(self, lab: Lab) -> bool:
        """Return whether a later lab builds on this one."""
        return any(lab.name in later_lab.builds_on for later_lab in self.labs)


def source_files(folder: Path) -> list[Path]:
    """List the files under a folder, except hidden files, caches and editors' backups."""
    files = []
    for path in folder.rglob("*"):
        names = path.relative_to(folder).parts
        if path.is_file() and not any(_is_ignored(name) for name in names):
            files.append(path)
    return sorted(files)


def public_files(owner: Unit | Lab) -> list[Path]:
    """List the files of a unit's or a lab's folder that learners get unchanged.

    Notebooks are left out, because they may contain solutions.
    """
    return [path for path in source_files(owner.folder) if path.suffix != ".ipynb"]


def _is_ignored(name: str) -> bool:
    return (
        name.startswith((".", "#"))
        or name.endswith(("~", ".bak", ".orig"))
        or name == "__pycache__"
    )


# --- Reading course.toml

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
    """Read the course in the folder `root`.

    Args:
        root: The course's folder.
        text: TOML to parse instead of the folder's `course.toml`.

    Raises:
        CourseError: The file is unreadable or invalid. The message says how to fix it.
    """
    file = root / FILE
    try:
        if text is None:
            text = file.read_text(encoding="utf-8-sig")
        table = _validate_table(tomllib.loads(text), _CourseTable, "the top level")
        return _build_course(root, table)
    except OSError as error:
        fix = "Give the folder that contains it, or start a course with `labkit course new DIR`"
        raise CourseError(f"{file} cannot be read: {error.strerror}. {fix}.") from None
    except UnicodeDecodeError:
        raise CourseError(f"{file} is not UTF-8 text. Save it with that encoding.") from None
    except tomllib.TOMLDecodeError as error:
        raise CourseError(f"{file} is not valid TOML: {error}. Correct the syntax there.") from None
    except ValueError as error:
        raise CourseError(f"{file}: {error}") from None


def _build_course(root: Path, table: _CourseTable) -> Course:
    units = _read_units(root, table.units)
    labs = _read_labs(root, table.labs, units)

    unit_numbers = {unit.number for unit in units} | {lab.unit for lab in labs}
    for path, path_units in table.paths.items():
        if missing_units := set(path_units) - unit_numbers:
            raise ValueError(
                f"the path {path!r} includes unit {min(missing_units)}, which does not exist. "
                "Remove it."
            )

    return Course(
        root=root,
        title=table.title or root.name,
        units=units,
        labs=labs,
        include=table.include,
        paths=table.paths,
    )


def _read_units(root: Path, entries: list[dict[str, Any]]) -> tuple[Unit, ...]:
    units: dict[str, Unit] = {}
    for position, entry in enumerate(entries, start=1):
        unit = _validate_table(entry, _UnitTable, f"unit {entry.get('name', position)!r}")
        _check_name("unit", unit.name, taken=units)
        if any(other.number == unit.number for other in units.values()):
            raise ValueError(f"two units have the number {unit.number}. Renumber {unit.name!r}.")
        units[unit.name] = Unit(
            root=root, name=unit.name, number=unit.number, week=unit.week, question=unit.question
        )
    return tuple(units.values())


def _read_labs(
    root: Path, entries: list[dict[str, Any]], units: tuple[Unit, ...]
) -> tuple[Lab, ...]:
    week_of_unit = {unit.number: unit.week for unit in units}
    labs: dict[str, Lab] = {}
    for position, entry in enumerate(entries, start=1):
        lab = _validate_table(entry, _LabTable, f"lab {entry.get('name', position)!r}")
        _check_name("lab", lab.name, taken=labs)
        for prerequisite in lab.builds_on:
            if prerequisite not in labs:
                suggestion = _suggestion(prerequisite, list(labs))
                raise ValueError(
                    f"lab {lab.name!r} builds on {prerequisite!r}, which is not listed before it."
                    f"{suggestion} List that lab first, or remove it from `builds_on`."
                )
        labs[lab.name] = Lab(
            root=root,
            name=lab.name,
            unit=lab.unit,
            week=lab.week or week_of_unit.get(lab.unit, 1),
            points=lab.points,
            builds_on=lab.builds_on,
            released=lab.released,
        )
    return tuple(labs.values())


def _validate_table(data: dict[str, Any], schema: type[Table], where: str) -> Table:
    """Convert a TOML table to `schema`, or raise a ValueError that names the table as `where`."""
    keys = schema.__struct_fields__
    for key in data:
        if key not in keys:
            suggestion = _suggestion(key, list(keys))
            raise ValueError(
                f"{where} has an unknown key {key!r}.{suggestion} Use only: {', '.join(keys)}."
            )
    try:
        return msgspec.convert(data, schema)
    except msgspec.ValidationError as error:
        raise ValueError(f"{where}: {_reword_validation_error(error)}") from None


def _reword_validation_error(error: msgspec.ValidationError) -> str:
    """Turn msgspec's message into advice for the author of a TOML file, which has no null.

    The message is either like "Expected `int | null`, got `str` - at `$.week`" or like "Object
    missing required field `name`".
    """
    message = str(error).removeprefix("Object ").replace(" | null", "")
    problem, _, location = message.partition(" - at `$.")
    problem = problem[0].lower() + problem[1:]
    if not location:
        return f"{problem}. Add it."
    key = location.removesuffix("`")
    return f"{problem} for `{key}`. Correct that value."


def _check_name(kind: str, name: str, taken: dict[str, Any]) -> None:
    if not VALID_NAME.fullmatch(name):
        raise ValueError(
            f"{name!r} is not a valid {kind} name. Use lower-case words and hyphens, such as "
            f"'my-{kind}'."
        )
    if name in taken:
        raise ValueError(f"the {kind} {name!r} is listed twice. Remove or rename one entry.")


def _suggestion(name: str, known_names: list[str]) -> str:
    """Return a sentence that proposes the most similar known name, or "" if none is similar."""
    similar_names = difflib.get_close_matches(name, known_names, n=1)
    return f" Did you mean {similar_names[0]!r}?" if similar_names else ""
