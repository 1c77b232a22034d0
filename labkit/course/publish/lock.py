"""Ties a course to the build of labkit that its class was given, so that no upgrade moves a mark.

The first handout writes `labkit.lock`, which names the build, and keeps that build's class wheel in
`wheel/BUILD/`. The wheels of earlier builds stay there, so that changing over can be undone.
Unlike the wheel in a handout's zip, a kept wheel has every reference protocol.
"""

import os
import re
import shutil
import sys
import uuid
import zipfile
import zlib
from collections.abc import Sequence
from pathlib import Path

import labkit
from labkit.catalog import Course, CourseError
from labkit.catalog.stock import is_stock_course
from labkit.course.files.versions import is_same_series, labkit_version, library_digest
from labkit.course.files.work import write_atomically
from labkit.course.publish.wheels import class_wheel
from labkit.errors import command_line

LOCK = "labkit.lock"
WHEELS = "wheel"
IMAGE_VARIABLE = "LABKIT_IMAGE"  # The grader's Containerfile sets it.
_HEADER = "# The labkit that this course's class was given. `labkit release --relock` changes it.\n"
_BUILD = re.compile(r"\d[\w.]*\+[0-9a-f]+")
_RELOCK = "labkit release --relock"


def require_locked_build(course: Course, arguments: Sequence[str]) -> None:
    """Raise `CourseError` if the course's class has another labkit, or if its lock is unusable.

    Args:
        course: The course.
        arguments: The words after `labkit`, which the error repeats in a command for that labkit.
    """
    if is_stock_course(course.root):
        return
    build = _locked_build(course)
    if build == labkit_version():
        return
    if build:
        problem = f"your class has labkit {build}, but this is {labkit_version()}."
        remedy = _how_to_use(course, build, arguments)
    elif (course.root / LOCK).exists() or _kept_builds(course):
        problem = f"{course.root / LOCK}, which names your class's labkit, is missing or damaged."
        remedy = "Restore it from your repository or a backup."
        if builds := _kept_builds(course):
            remedy += f" Or write into it the build that your class has: {' or '.join(builds)}"
    else:
        return

    relock = _RELOCK
    if course.root != Path.cwd():
        relock += f" --course {command_line([str(course.root)])}"
    raise CourseError(
        f"{problem} Nothing was done, so that no mark changes by accident.\n{remedy}\n"
        f"To change the course over to this labkit instead, run:\n  {relock}\n"
        + _effect_on_marks(build)
    )


def lock(course: Course) -> str:
    """Lock a course to this labkit, and return what the instructor should know of that, or ""."""
    if is_stock_course(course.root):
        return (
            "labkit's own course is never locked, so an upgrade can change its marks. For a class, "
            "hand out a copy of it: `labkit course new my-course --stock` makes one."
        )
    build = labkit_version()
    folder = course.root / WHEELS / build
    is_new = build not in _kept_builds(course)
    try:
        if _kept_wheel(course, build) is None:
            name, content = class_wheel()
            write_atomically(folder / name, content)
        return _write_lock(course, build)
    except BaseException:
        if is_new:  # The next command would take a wheel without a lock for a sign of damage.
            shutil.rmtree(folder, ignore_errors=True)
        raise


def _write_lock(course: Course, build: str) -> str:
    old_build = _locked_build(course)
    if old_build == build:
        return ""

    notice = f"Locked the course to labkit {build}. Keep {LOCK} and {WHEELS}/ with it, also in git."
    file = course.root / LOCK
    if file.is_file() and not old_build:
        copy = file.with_name(f"{LOCK}.unreadable-{uuid.uuid4().hex[:8]}")
        write_atomically(copy, file.read_bytes())
        notice += f" The earlier lock cannot be read, and is kept as {copy.name}."
    write_atomically(file, f"{_HEADER}{build}\n".encode())
    if not old_build:
        return f"{notice} Repeat any `labkit export` that you made with another labkit."
    return (
        f"{notice}\n{_effect_on_marks(old_build)}\nAn assignment keeps its marks until you grade "
        "it again, which replaces them all by those of this labkit. Export any container or "
        "Gradescope autograder again, and install the new wheel on any Dask cluster. To go back, "
        f"run `{_RELOCK}` with labkit {old_build}."
    )


def _locked_build(course: Course) -> str:
    """Return the build that the lock names, or "" if the lock is missing or damaged."""
    file = course.root / LOCK
    lines = file.read_text("utf-8-sig", errors="replace").splitlines() if file.is_file() else []
    build = " ".join(line for line in lines if not line.startswith("#")).strip()
    return build if _BUILD.fullmatch(build) else ""


def _kept_builds(course: Course) -> list[str]:
    names = {file.parent.name for file in course.root.glob(f"{WHEELS}/*/*")}
    return sorted(filter(_BUILD.fullmatch, names))


def _kept_wheel(course: Course, build: str) -> Path | None:
    """Return the kept wheel of a build, or None if it is missing, damaged or of another build."""
    for wheel in (course.root / WHEELS / build).glob("*.whl"):
        try:
            with zipfile.ZipFile(wheel) as archive:
                files = {name: archive.read(name) for name in archive.namelist()}
        except OSError, zipfile.BadZipFile, zlib.error:
            continue
        if build.endswith(f"+{library_digest(files)}"):
            return wheel
    return None


def _how_to_use(course: Course, build: str, arguments: Sequence[str]) -> str:
    """Say how to repeat a command with the class's build."""
    if "site" in arguments[:1]:
        return (
            "A site needs the full labkit of that build, because the kept wheel lacks the guides. "
            "Install the release or the commit that you had when you locked the course."
        )
    wheel = _kept_wheel(course, build)
    if wheel is None:
        return (
            f"The wheel that was kept in {course.root / WHEELS / build} is missing or damaged. "
            f"Restore it from your repository, or run `{_RELOCK}` with the labkit that you had "
            "when you locked the course. Then repeat this command."
        )

    if wheel.is_relative_to(Path.cwd()):
        wheel = wheel.relative_to(Path.cwd())
    uvx = ["uvx", "--from", str(wheel)]
    if IMAGE_VARIABLE in os.environ:
        advice = "Outside this container, export your class's labkit, and build the image again"
        arguments = ["export", "container", "image"]
    else:
        advice = "To use your class's labkit, run"
        # With another Python, the stored results would not be reused.
        uvx += ["--python", f"{sys.version_info.major}.{sys.version_info.minor}"]
    if any(argument.startswith("--scheduler") for argument in arguments):
        uvx += ["--with", "distributed"]
    command = command_line([*uvx, "labkit", *arguments])
    return f"{advice} (`pip install uv` provides uvx):\n  {command}"


def _effect_on_marks(old_build: str) -> str:
    if old_build.partition("+")[0] == labkit.__version__:
        return "These builds have one number but different code, so marks may differ between them."
    if is_same_series(old_build):
        return "Within one minor version, releases give an honest program the same mark."
    return (
        "This labkit may give other marks, in the labs that its CHANGELOG.md names. After your "
        "next handout, students should install the wheel in its zip."
    )
