"""Keeps a course's key, and all that concerns its students, out of Git."""

import codecs
import re
import shutil
import subprocess
from collections.abc import Iterable, Sequence
from pathlib import Path

from labkit.catalog import Course
from labkit.catalog.course import MY_CODE
from labkit.catalog.stock import is_stock_course
from labkit.course.files.symlinks import refuse_links
from labkit.course.files.work import write_atomically
from labkit.course.publish.handout import KEY
from labkit.course.publish.release import FOLDERS

GITIGNORE = ".gitignore"
# As people, browsers and file managers name a copy. Keynote's slides end in .key too.
KEY_COPIES = (f"{KEY}?*", "course (*).key", "course*[Cc]opy*.key")
PRIVATE_FOLDERS = ("grades", "submissions", "submitted", "build", "labkit-work", MY_CODE)
CACHES = ("__pycache__", ".ipynb_checkpoints")  # Grading changes the former, which blocks a pull.
# Class lists, downloads and exports have any name, and are saved anywhere.
PRIVATE_SUFFIXES = (".csv", ".tsv", ".xls", ".xlsx", ".ods", ".zip")
SOURCE_FOLDERS = (*FOLDERS, "docs")  # Here, such a file is the course's own data.
_HEADER = "# labkit: the key, marks, class lists, downloads and exports stay out of Git."


def ignore_private_files(course: Course, paths: Iterable[Path] = ()) -> str:
    """Add the rules that a course's `.gitignore` lacks, and leave its own lines as they are.

    Args:
        course: The course.
        paths: Further private files and folders. The course's own sources get no rule. A path
            outside the course gets one if it is in a repository that encloses the course.

    Returns:
        A warning if Git already tracks a file that a new rule or an outside path names, or else "".

    Raises:
        CourseError: `.gitignore` is a link, which Git does not follow.
    """
    if is_stock_course(course.root):
        return ""
    file = course.root / GITIGNORE
    refuse_links(course.root, [file])

    general_rules = [_HEADER, KEY, *KEY_COPIES]
    general_rules += [f"{folder}/" for folder in (*PRIVATE_FOLDERS, *CACHES)]
    for suffix in PRIVATE_SUFFIXES:
        general_rules += [f"*{suffix}", *(f"!/{folder}/**/*{suffix}" for folder in SOURCE_FOLDERS)]
    exceptions = [f"!{_pattern(_relative_path(course, path))}" for path in _included_data(course)]
    # The last rule that matches decides, so no general exception undoes one of the author's rules.
    has_changed = _add_rules(file, top=general_rules, bottom=exceptions)

    warnings = []
    for path in paths:
        if repository := _repository_beside(course, path.resolve()):
            warnings.append(_ignore_in(repository, path.resolve()))
        elif _needs_rule(course, path):
            rule_file, prefix = _place_for_rule(course, path)
            has_changed |= _add_rules(
                rule_file, bottom=[_pattern(prefix / _relative_path(course, path))]
            )
    if has_changed:
        warnings.append(_tracked_files_warning(course.root))
    return " ".join(filter(None, warnings))


def _repository_beside(course: Course, path: Path) -> Path | None:
    """Return the repository of a path outside the course, if the course is in its folder too."""
    root = course.root.resolve()
    if path.is_relative_to(root) or root.is_relative_to(path):
        return None
    repository = next((folder for folder in path.parents if (folder / ".git").exists()), None)
    return repository if repository in root.parents else None


def _ignore_in(repository: Path, path: Path) -> str:
    """Add a rule for a path outside the course. Return a warning if Git already tracks it."""
    relative = path.relative_to(repository)
    for exclude_file in _git(repository, "rev-parse", "--git-path", "info/exclude"):
        _add_rules(repository / exclude_file, bottom=[_pattern(relative)])
    # An exception in a `.gitignore`, such as `!*.csv`, overrules that file.
    if not _git(repository, "check-ignore", "--no-index", f"./{relative.as_posix()}"):
        refuse_links(repository, [path.parent / GITIGNORE])
        _add_rules(path.parent / GITIGNORE, bottom=[_pattern(Path(path.name))])
    if not _git(repository, "ls-files", "--", f":(literal){relative.as_posix()}"):
        return ""
    return (
        f"Git already tracks {path}, which is private. Untrack it with `git rm -r --cached`. It "
        "stays in the repository's history."
    )


def _place_for_rule(course: Course, path: Path) -> tuple[Path, Path]:
    """Return the file for the rule about one path, and the course's folder as that rule spells it.

    The path may have a student's name, and other clones lack it. So the rule stays in this clone,
    unless it must overrule an exception in `.gitignore`, or there is no repository yet.
    """
    lines = _git(course.root, "rev-parse", "--git-path", "info/exclude", "--show-prefix")
    if len(lines) != 2 or path.suffix in PRIVATE_SUFFIXES:
        return course.root / GITIGNORE, Path()
    return course.root / lines[0], Path(lines[1])


def _add_rules(file: Path, *, top: Sequence[str] = (), bottom: Sequence[str] = ()) -> bool:
    """Add the rules that a file lacks, above and below its lines. Return whether it lacked any."""
    content = file.read_bytes().removeprefix(codecs.BOM_UTF8) if file.exists() else b""
    old_lines = content.decode(errors="replace").splitlines()
    new_top = _missing_lines(top, old_lines)
    new_bottom = _missing_lines(bottom, old_lines)
    if not (new_top or new_bottom):
        return False
    if content and not content.endswith(b"\n"):
        content += b"\n"
    write_atomically(file, new_top + content + new_bottom)
    return True


def _missing_lines(rules: Sequence[str], old_lines: list[str]) -> bytes:
    lines = [f"{rule}\n" for rule in dict.fromkeys(rules) if rule not in old_lines]
    return "".join(lines).encode(errors="surrogateescape")


def _included_data(course: Course) -> list[Path]:
    """List the files that `include` hands out although their suffix is a private one."""
    paths = [course.root / entry for entry in course.include]
    files = [file for path in paths for file in (path, *sorted(path.glob("**/*")))]
    return [
        file
        for file in files
        if file.suffix in PRIVATE_SUFFIXES and _relative_path(course, file).parts
    ]


def _relative_path(course: Course, path: Path) -> Path:
    """Return a path within the course, or an empty one if it is outside."""
    root = course.root.resolve()
    return path.resolve().relative_to(root) if path.resolve().is_relative_to(root) else Path()


def _needs_rule(course: Course, path: Path) -> bool:
    relative = _relative_path(course, path)
    if not relative.parts or relative.parts[0] in PRIVATE_FOLDERS or relative.name == KEY:
        return False
    # An author may grade the course's own answers, which must stay in Git.
    is_source = relative.parts[0] in SOURCE_FOLDERS or any(
        relative.is_relative_to(entry) or Path(entry).is_relative_to(relative)
        for entry in course.include
    )
    has_private_suffix = relative.suffix in PRIVATE_SUFFIXES
    return has_private_suffix if is_source else not has_private_suffix


def _pattern(path: Path) -> str:
    """Return the pattern that matches exactly this relative path."""
    escaped = re.sub(r"[\\*?\[\] ]", r"\\\g<0>", path.as_posix())
    return "/" + re.sub(r"[\r\n]", "?", escaped)


def _git(folder: Path, *arguments: str) -> list[str]:
    """Return the lines that Git prints in a folder, or none if that is not in a repository."""
    is_in_git = any((each / ".git").exists() for each in (folder, *folder.parents))
    if not is_in_git or shutil.which("git") is None:
        return []
    command = ["git", *arguments]
    output = subprocess.run(command, cwd=folder, capture_output=True, check=False).stdout
    return output.decode(errors="replace").splitlines()


def _tracked_files_warning(folder: Path) -> str:
    arguments = ["ls-files", "--cached", "--ignored", "--exclude-standard"]
    names = _git(folder, *arguments)
    if not names:
        return ""
    places = sorted({name.partition("/")[0] for name in names})
    return (
        f"Git already tracks files that it should ignore, in {', '.join(places)}. "
        f"`git {' '.join(arguments)}` lists them. Untrack the private ones with `git rm --cached`. "
        "They stay in the repository's history."
    )
