"""Starts a new course, or a new lab from the template. Neither overwrites a file."""

from __future__ import annotations

import json
from collections.abc import Iterable
from pathlib import Path

from labkit.catalog import Course, CourseError, Lab, read_course, use_course
from labkit.catalog.course import FILE, public_files, source_files
from labkit.course import generated, handout, release
from labkit.course.handout import included_files

TEMPLATE = Path(__file__).parent / "template"
PLACEHOLDER = b"LAB_NAME"


def new_course(folder: Path, source: Path | None = None) -> Course:
    """Create a course in `folder` and make it the current one.

    source: a course to copy, with its solutions but without learners' work. Raises `CourseError`,
    before anything is written, if a file exists already or `source` is not a complete course.
    """
    folder = folder.resolve()
    if source is None:
        title = json.dumps(folder.name, ensure_ascii=False).encode()
        files = {FILE: (TEMPLATE / "empty-course.toml").read_bytes().replace(b'"TITLE"', title)}
    else:
        files = _copy_of(use_course(source))
    _refuse_existing(folder / name for name in files)
    _create({folder / name: content for name, content in files.items()})
    # so that no secret and no mark is committed by accident
    if not (folder / ".gitignore").exists():
        _create({folder / ".gitignore": f"{handout.KEY}\nbuild/\ngrades/\nlabkit-work/\n".encode()})
    course = use_course(folder)
    release.release(course)
    return course


def _copy_of(course: Course) -> generated.Files:
    paths = [course.file, *included_files(course), *source_files(course.root / "solutions")]
    paths += [path for owner in course.entries for path in public_files(owner)]
    files = {path.relative_to(course.root).as_posix(): path.read_bytes() for path in paths}
    for owner in course.entries:
        files |= release.generated_files(course, owner)
    handout.refuse_key(course, files)
    return files


def new_lab(course: Course, name: str, unit: int | None = None) -> Lab:
    """Add the template lab to the current course under this name.

    unit: the number of its unit; by default the next free one. Raises `CourseError`, before
    anything is written, if the name is invalid or taken.
    """
    if (course.root / handout.MANIFEST).exists():
        raise CourseError(f"{course.root} is a handout. Add the lab in the course's own folder.")
    if name in (lab.name for lab in course.labs):
        raise CourseError(f"{course.file} already has a lab {name!r}. Choose another name.")
    if unit is None:
        unit = (
            max([0, *(unit.number for unit in course.units), *(lab.unit for lab in course.labs)])
            + 1
        )
    entry = f"\n[[labs]]\nname = {json.dumps(name)}\nunit = {unit}\nreleased = false\n"
    extended = read_course(course.root, course.file.read_text(encoding="utf-8-sig") + entry)
    lab = extended.lab(name)
    _refuse_existing([lab.folder, lab.solved.parent])
    targets = {
        TEMPLATE / "checks.py": lab.folder / "checks.py",
        TEMPLATE / "solved.ipynb": lab.solved,
    }
    for kind in ("correct", "mutants", "cheats"):
        targets |= {
            path: lab.solved.parent / kind / path.name for path in source_files(TEMPLATE / kind)
        }
    _create(
        {
            target: path.read_bytes().replace(PLACEHOLDER, name.encode())
            for path, target in targets.items()
        }
    )
    with course.file.open("a", encoding="utf-8") as file:
        file.write(entry)
    generated.update(
        course.root, release.generated_files(extended, lab), release.MANIFEST, prune=False
    )
    return lab


def _refuse_existing(paths: Iterable[Path]) -> None:
    for path in paths:
        if path.exists() or path.is_symlink():
            raise CourseError(
                f"{path} already exists, so nothing was written. Move it, or choose another name."
            )


def _create(files: dict[Path, bytes]) -> None:
    for path, content in files.items():
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)
