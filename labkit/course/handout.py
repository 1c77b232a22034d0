"""Builds the students' copy of a course: notebooks, checks, and only the answers that are released."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from pathlib import Path

from labkit.catalog import Course, CourseError, Lab, cells
from labkit.catalog.course import HIDDEN_SOLUTIONS, public_files, source_files
from labkit.catalog.stock import PACKAGED
from labkit.course import progress
from labkit.course.generated import Changes, Files, update
from labkit.course.release import generated_files, start_notebook

MANIFEST = ".labkit-handout.json"
KEY = "course.key"  # beside course.toml
FOLDERS = ("solutions", "exercises", "notebooks")
PRIVATE = (*FOLDERS, HIDDEN_SOLUTIONS, progress.FOLDER)  # what `include` must not name


def write(
    course: Course,
    target: Path,
    *,
    week: int | None = None,
    self_study: bool = False,
    hide_answers: bool = False,
    extra: Files | None = None,
    dry_run: bool = False,
) -> Changes:
    """Build or update a handout of the current course in the folder `target`.

    week: leave out the units and labs of later weeks. self_study: include every answer that a later
    lab builds on. hide_answers: put the answers into a hidden folder. extra: further files, by
    their relative paths. Raises `CourseError`, before anything is written, if `target` holds other
    files or a secret would be revealed.
    """
    _check_target(course, target.resolve())
    files = (
        _contents(course, [course.file, *included_files(course)])
        | start_notebook(course)
        | (extra or {})
    )
    for owner in course.entries:
        if week is None or owner.week <= week:
            files |= _contents(course, public_files(owner))
            files |= (
                _contents(course, [owner.notebook])
                if course.root == PACKAGED
                else generated_files(course, owner)
            )
    answers = _answers(course, week, self_study)
    for lab in answers:
        _check_answer(course, lab, answers)
        folder = HIDDEN_SOLUTIONS if hide_answers else "solutions"
        files[f"{folder}/{lab.folder.name}/{lab.notebook.name}"] = lab.solved.read_bytes()
    refuse_key(course, files)
    changes = update(target, files, MANIFEST, dry_run=dry_run)
    stray = {path.relative_to(target).as_posix() for path in source_files(target / "solutions")}
    changes.conflicts.extend(sorted(stray - {*files, *changes.removed, *changes.conflicts}))
    return changes


def warnings(course: Course, *, week: int | None = None, self_study: bool = False) -> Iterator[str]:
    """A sentence for each lab in the handout that builds on a lab whose answer is not released."""
    answers = _answers(course, week, self_study)
    for lab in course.labs:
        missing = [earlier.name for earlier in course.prerequisites(lab) if earlier not in answers]
        if missing and (week is None or lab.week <= week):
            yield (
                f"{lab.name} builds on unreleased solutions ({', '.join(missing)}). Students must "
                "pass those labs first, and grading uses your version of them, which they cannot "
                "test against. To release a solution, set `released = true` in course.toml."
            )


def included_files(course: Course) -> list[Path]:
    """The files that `include` in `course.toml` names.

    Raises `CourseError` for an entry that is missing or unsafe.
    """
    files: list[Path] = []
    for entry in course.include:
        path = course.root / entry
        if (
            Path(entry).is_absolute()
            or ".." in Path(entry).parts
            or Path(entry).parts[:1] in [(), *zip(PRIVATE)]
        ):
            raise CourseError(
                f"{course.file}: `include` cannot name {entry!r}. List only paths inside the "
                f"course's folder and outside {', '.join(PRIVATE)}."
            )
        if not path.exists():
            raise CourseError(
                f"{course.file}: `include` names {entry!r}, which does not exist. Remove that "
                "entry."
            )
        files += source_files(path) if path.is_dir() else [path]
    return files


def refuse_key(course: Course, files: Files) -> None:
    """Raise `CourseError` if one of these files, which are about to be copied, is or contains the
    course's key.
    """
    path = course.root / KEY
    key = path.read_bytes().strip() if path.is_file() else b""
    for name, content in files.items():
        if Path(name).name.lower() == KEY or (key and key in content):
            raise CourseError(
                f"{course.root / name} would be copied, but it contains the course's key, which "
                "must stay secret. Move it elsewhere, or remove it from `include` in course.toml."
            )


def _answers(course: Course, week: int | None, self_study: bool) -> list[Lab]:
    due = [lab for lab in course.labs if week is None or lab.week <= week]
    return [
        lab
        for lab in due
        if lab.released or (self_study and any(lab.name in one.builds_on for one in due))
    ]


def _contents(course: Course, paths: Iterable[Path]) -> Files:
    """The contents of public files.

    Raises `CourseError` for one that is, or contains, a solution.
    """
    files: Files = {}
    for path in paths:
        content = files[path.relative_to(course.root).as_posix()] = path.read_bytes()
        marked = path.suffix in (".py", ".ipynb") and b"# BEGIN SOLUTION" in content
        if marked or path.resolve().is_relative_to((course.root / "solutions").resolve()):
            raise CourseError(
                f"{path} would be handed out, but it contains a solution. Keep it in solutions/ "
                "only."
            )
    return files


def _check_answer(course: Course, lab: Lab, answers: list[Lab]) -> None:
    if all(earlier in answers for earlier in course.prerequisites(lab)):
        return
    earlier = cells.continued_lab(cells.read(lab.solved))
    if earlier and course.lab(earlier) not in answers:
        raise CourseError(
            f"{course.file}: the solution to {lab.name} builds on the solution to {earlier}, and "
            "reveals it. Release both or neither."
        )


def _check_target(course: Course, target: Path) -> None:
    private = [course.root / name for name in (*FOLDERS, *course.include)]
    if course.root.is_relative_to(target) or any(map(target.is_relative_to, private)):
        raise CourseError(
            f"{target} overlaps with the course's own files. Choose a separate folder for the "
            "handout."
        )
    is_empty = not target.exists() or (
        target.is_dir() and all(one.name.startswith(".") for one in target.iterdir())
    )
    if not (is_empty or (target / MANIFEST).exists()):
        raise CourseError(f"{target} exists and is not a handout. Choose a new or empty folder.")
