"""Builds the zip file from which Gradescope makes an autograder for one lab."""

import importlib.metadata
import os
import sys
import tempfile
import zipfile
from collections.abc import Iterable
from pathlib import Path

from labkit.authoring.labs import with_imported
from labkit.catalog import Course, CourseError, Lab
from labkit.catalog.course import public_files
from labkit.catalog.stock import library_files
from labkit.course.handout import KEY
from labkit.errors import LabkitError

SCRIPTS = ("setup.sh", "run_autograder")


def write(course: Course, lab: Lab, key: str, target: Path) -> None:
    """Write the autograder for `lab` to the zip file `target`, which only its owner can read.

    key: the course's key. Raises `CourseError` if a notebook that grading needs is missing,
    `LabkitError` if `target` is not named like a zip file, and `OSError` if it cannot be written.
    """
    if target.suffix != ".zip":
        raise LabkitError(f"{target} is not the name of a zip file. Give a name that ends in .zip.")
    files = {
        name: Path(__file__).with_name(name).read_bytes().replace(b"\r\n", b"\n")
        for name in SCRIPTS
    }
    files |= {name: path.read_bytes() for name, path in library_files().items()}
    files |= _contents("course", course.root, _course_files(course, lab))
    texts = {
        KEY: key,
        "lab-name": lab.name,
        "python-version": f"{sys.version_info.major}.{sys.version_info.minor}",
        "requirements.txt": "\n".join(_requirements()),
    }
    files |= {name: f"{text}\n".encode() for name, text in texts.items()}
    target.parent.mkdir(parents=True, exist_ok=True)
    handle, temporary = tempfile.mkstemp(dir=target.parent, prefix=".writing-")
    try:
        with open(handle, "wb") as file, zipfile.ZipFile(file, "w") as archive:
            for name, content in files.items():
                archive.writestr(_entry(name), content)
        os.replace(temporary, target)
    finally:
        Path(temporary).unlink(missing_ok=True)


def _entry(name: str) -> zipfile.ZipInfo:
    entry = zipfile.ZipInfo(name)
    entry.create_system = 3  # Unix, so that the modes count even if the file was made on Windows
    entry.external_attr = (
        0o100755 if name in SCRIPTS else 0o100600 if name == KEY else 0o100644
    ) << 16
    # Uncompressed, the key is recognized if this file ever strays into a handout.
    entry.compress_type = zipfile.ZIP_STORED if name == KEY else zipfile.ZIP_DEFLATED
    return entry


def _contents(prefix: str, root: Path, paths: Iterable[Path]) -> dict[str, bytes]:
    return {f"{prefix}/{path.relative_to(root).as_posix()}": path.read_bytes() for path in paths}


def _requirements() -> list[str]:
    return [
        text
        for text in importlib.metadata.requires("labkit-course") or ()
        if "extra ==" not in text
    ]


def _course_files(course: Course, lab: Lab) -> list[Path]:
    """What grading needs: the lab, the answers that it builds on, and the code that its checks
    import.
    """
    earlier = course.prerequisites(lab)
    for one in (lab, *earlier):
        if not one.notebook.is_file():
            raise CourseError(f"{one.notebook} is missing. Run `labkit release` to generate it.")
    for one in earlier:
        if not one.solved.is_file():
            raise CourseError(
                f"{one.solved} is missing, and {lab.name} is graded on the course's answer to "
                f"{one.name}. Export from the instructor's copy of the course, or name it with "
                "--course."
            )
    files = [
        course.file,
        lab.notebook,
        *(path for one in earlier for path in (one.notebook, one.solved)),
    ]
    return files + [
        path for owner in with_imported(course, [lab, *earlier]) for path in public_files(owner)
    ]
