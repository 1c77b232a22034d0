"""Decides whether a handout is complete, and safe to write into a student's folder."""

import re
import unicodedata
from collections.abc import Collection
from pathlib import Path, PurePosixPath

import labkit
from labkit.catalog import CourseError, read_course
from labkit.catalog.course import FILE, HIDDEN_SOLUTIONS, MY_CODE
from labkit.course.files.generated import Files
from labkit.course.files.manifest import MANIFEST, ORIGINALS, Manifest, decode_manifest, digest
from labkit.course.files.work import BACKUPS
from labkit.course.updates.notebooks import parse_notebook

# A handout is held in memory. These limits leave room for slides and data beside a course.
MAX_MEGABYTES = 200
MAX_BYTES = MAX_MEGABYTES * 1_000_000
MAX_FILES = 10_000
MAX_PATH_LENGTH = 200  # Windows allows 260 characters, including the student's folder

# Windows forbids these characters, drops a final dot or space, reads "GIT~1" as the short name of
# another file, and reserves the names of devices.
_UNPORTABLE_NAME = re.compile(
    r'[\\:*?"<>|]|[. ]$|~\d|^(con|conin\$|conout\$|prn|aux|nul|com\d|lpt\d) *(\.|$)', re.IGNORECASE
)
_STUDENTS_FOLDERS = (f"{BACKUPS}/", f"{MY_CODE}/")
# Other hidden files may hold progress, Git's hooks, or settings that make an editor run commands.
_HARMLESS_HIDDEN_FILES = (".gitignore", ".gitattributes")
# Python and JupyterLab load code from these folders, and from files with these suffixes.
_LOADED_FOLDERS = {"__pycache__", "site-packages", "node_modules"}
_LOADED_SUFFIXES = (".pyc", ".pyd", ".pyw", ".so", ".pth", ".dist-info", ".egg-info")
# Jupyter and IPython look for their modules and their configuration in the working directory.
_LOADED_NAME = re.compile(
    r"(jupyter|ipython|ipykernel|sitecustomize|usercustomize)\w*(\.py|\.json)?"
)
# Windows looks for programs and libraries in the working directory first.
_WINDOWS_PROGRAMS = (".exe", ".com", ".bat", ".cmd", ".vbs", ".js", ".wsf", ".dll")

_RENAME_IT = "The instructor must move it or leave it out."
_GET_IT_AGAIN = "Get it again, or tell your instructor."


def validate(files: Files) -> Manifest:
    """Check a handout without running any of it, and return its manifest.

    Raises:
        CourseError: The handout is incomplete, damaged or unsafe.
    """
    if MANIFEST not in files:
        raise CourseError(f"The handout lacks {MANIFEST}. {_GET_IT_AGAIN}")
    manifest = decode_manifest(files[MANIFEST])
    check_size(len(files), sum(map(len, files.values())))
    check_paths({*files, *manifest.files})

    for path in (FILE, *manifest.files, *manifest.notebooks.values()):
        if path not in files:
            raise CourseError(f"The handout lacks {path!r}. {_GET_IT_AGAIN}")
    for path, content in files.items():
        if path != MANIFEST and digest(content) != manifest.files.get(path):
            raise CourseError(
                f"The handout's {path} has changed since its release. {_GET_IT_AGAIN}"
            )
    _check_description(manifest)
    for path in manifest.editable_notebooks().values():
        if parse_notebook(files[path]) is None:
            raise CourseError(f"The handout's {path} is not a valid notebook.")
    _check_course_file(files[FILE], manifest)
    return manifest


def check_size(file_count: int, byte_count: int) -> None:
    """Raise `CourseError` if a handout of this size is too large."""
    if file_count > MAX_FILES or byte_count > MAX_BYTES:
        raise CourseError(
            f"The handout is too large: the limits are {MAX_MEGABYTES} MB and {MAX_FILES} files."
        )


def check_paths(paths: Collection[str]) -> None:
    """Raise `CourseError` unless a handout may have files with these paths, on any platform."""
    spellings: dict[str, str] = {}
    for path in sorted(paths):
        if reason := objection_to(path):
            raise CourseError(f"A handout may not contain {path!r}, which {reason}. {_RENAME_IT}")
        parents = [str(parent) for parent in PurePosixPath(path).parents]
        if any(parent in paths for parent in parents):
            raise CourseError(f"The handout has a file in place of a folder of {path!r}.")
        for name in (path, *parents):
            other_spelling = spellings.setdefault(_folded(name), name)
            if other_spelling != name:
                raise CourseError(
                    f"A handout may not contain both {other_spelling!r} and {name!r}, which are "
                    "the same name on Windows and macOS."
                )


def leads_outside(path: str) -> bool:
    """Return whether a path is absolute or goes upwards, on any platform."""
    is_absolute = re.match(r"[/\\]|[A-Za-z]:", path) is not None
    return is_absolute or ".." in re.split(r"[/\\]", path)


def objection_to(path: str) -> str:
    """Say why a handout may not have a file at this path, or return "" if it may."""
    if leads_outside(path):
        return "lies outside the student's folder"
    has_bad_name = any(not name or _UNPORTABLE_NAME.search(name) for name in path.split("/"))
    if has_bad_name or not path.isprintable() or len(path) > MAX_PATH_LENGTH:
        return "is not a valid file name on every platform"
    if f"{_folded(path)}/".startswith(_STUDENTS_FOLDERS):
        return "is where students' own work is kept"
    if _is_forbidden_hidden_file(path):
        return "is hidden, and could replace a student's progress or settings"
    if _could_run_at_start(PurePosixPath(_folded(path))):
        return "could be executed merely by starting JupyterLab"
    return ""


def _is_forbidden_hidden_file(path: str) -> bool:
    if path == MANIFEST or path in _HARMLESS_HIDDEN_FILES:
        return False
    rest = path.removeprefix(f"{ORIGINALS}/").removeprefix(f"{HIDDEN_SOLUTIONS}/")
    return any(name.startswith(".") for name in rest.split("/"))


def _could_run_at_start(path: PurePosixPath) -> bool:
    """Return whether a program that starts in the student's folder might load a file unasked."""
    for name in path.parts:
        if name in _LOADED_FOLDERS or name.endswith(_LOADED_SUFFIXES):
            return True
    if len(path.parts) == 1 and path.suffix in _WINDOWS_PROGRAMS:
        return True
    if path.suffix == ".json":
        return _LOADED_NAME.fullmatch(path.name) is not None
    if path.suffix != ".py":
        return False

    module = path.with_suffix("")
    if module.name in ("__init__", "__main__"):
        module = module.parent
    if _LOADED_NAME.fullmatch(module.name):
        return True
    # A module in the working directory can stand in for any that a library tries to import. The
    # start page's kernel works in notebooks/, and JupyterLab itself often in the top folder.
    if path.is_relative_to("notebooks"):
        return not path.is_relative_to("notebooks/support")
    return len(module.parts) <= 1


def _folded(path: str) -> str:
    """Return a path as a file system that ignores case and Unicode composition sees it."""
    return unicodedata.normalize("NFKC", path).casefold()


def _check_description(manifest: Manifest) -> None:
    # These texts are printed, and control characters could give commands to the terminal.
    texts = " ".join([manifest.title, manifest.labkit, *manifest.notebooks, *manifest.labs])
    has_control_character = any(unicodedata.category(letter) == "Cc" for letter in texts)
    has_shared_path = len(set(manifest.notebooks.values())) < len(manifest.notebooks)
    if has_control_character or has_shared_path or MANIFEST in manifest.files:
        raise CourseError(f"The handout's {MANIFEST} is damaged.")


def _check_course_file(content: bytes, manifest: Manifest) -> None:
    try:
        read_course(Path(), content.decode("utf-8-sig"))
    except (CourseError, UnicodeDecodeError, RecursionError) as error:
        if manifest.labkit != labkit.__version__:
            raise CourseError(
                f"The handout was made with labkit {manifest.labkit}, and your labkit "
                f"{labkit.__version__} cannot read it. Install the instructor's version."
            ) from None
        raise CourseError(f"The handout's {FILE} is invalid ({error})") from None
