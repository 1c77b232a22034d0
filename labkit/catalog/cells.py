"""The cells of a lab's notebook: their roles, how solutions are removed, and nbgrader's metadata.

A cell that matters to grading has a role, kept under `metadata.labkit.role`:

- `given`: code that the exercise hands out and that a solution stands on. Locked.
- `solution`: where the student writes.
- `check`: runs the checks in the notebook, with `check`. Locked.

Any other cell is for reading and experiments. The same three are marked for nbgrader (schema 3), so
that it can hand out and collect these notebooks. They carry no points for it, because `nbgrader
autograde` cannot score a lab.
"""

import ast
import copy
import hashlib
import json
import re
import warnings
from collections.abc import Iterator
from contextlib import suppress
from itertools import pairwise
from pathlib import Path
from typing import Any

from labkit.catalog.course import CourseError

BEGIN, END = "# BEGIN SOLUTION", "# END SOLUTION"
COMMENT, RAISE, ELLIPSIS = "# YOUR CODE HERE", "raise NotImplementedError", "..."
ROLES = ("given", "solution", "check")
MARKER = re.compile(
    r"^([ \t]*)#+[ \t]*(BEGIN|END)[ \t]+SOLUTION\b.*$", re.MULTILINE | re.IGNORECASE
)


class CellError(CourseError):
    """A cell of a solved notebook from which no exercise can be made."""


def read(path: Path) -> Any:
    """A solved notebook, with its solution markers in their standard spelling.

    Raises `CourseError`.
    """
    import nbformat  # slow to import, and most learners' sessions never need it

    try:
        notebook: Any = nbformat.read(path, as_version=nbformat.NO_CONVERT)
        nbformat.validate(notebook)
    except FileNotFoundError:
        raise CourseError(
            f"{path} is missing. Use the instructor's copy of the course, which has solutions/; "
            "or, if this is that copy, restore the notebook or correct its entry in course.toml."
        ) from None
    except Exception as error:
        problem = (str(error) or type(error).__name__).splitlines()[0]
        raise CourseError(
            f"{path} cannot be read as a notebook: {problem}. Restore or repair it."
        ) from None
    if (notebook.nbformat, notebook.nbformat_minor) < (4, 5):
        raise CourseError(
            f"{path} has no cell ids. Save it as nbformat 4.5, with a current JupyterLab."
        )
    for cell in notebook.cells:
        cell.source = _standard_markers(cell.source)
        if cell.cell_type != "code" and has_solution(cell.source):
            raise CourseError(
                f"{path}, cell {cell.id!r}: only a code cell can hold a solution. Move it into one."
            )
    return notebook


def read_sources(path: Path) -> tuple[str, str]:
    """The `sources` of the notebook in a file, without the time that validating it takes.

    Raises `CourseError`.
    """
    try:
        return sources(json.loads(path.read_bytes()))
    except (OSError, ValueError, LookupError, TypeError, AttributeError):
        return sources(read(path))  # which explains the error


def _standard_markers(source: str) -> str:
    return MARKER.sub(lambda found: f"{found[1]}# {found[2].upper()} SOLUTION", source)


def without_outputs(solved: Any) -> Any:
    """A copy of a notebook without anything that running it has left behind."""
    notebook = copy.deepcopy(solved)
    notebook.metadata.pop("widgets", None)
    notebook.metadata.get("language_info", {}).pop("version", None)
    for cell in notebook.cells:
        if cell.cell_type == "code":
            cell.outputs = []
            cell.execution_count = None
            cell.metadata.pop("execution", None)
    return notebook


def for_students(solved: Any, path: Path) -> Any:
    """The notebook that students get, made from the solved lab at `path`.

    Raises `CourseError`, naming the cell.
    """
    notebook = without_outputs(solved)
    notebook.metadata["labkit"] = {**notebook.metadata.get("labkit", {}), "exercise": path.stem}
    grade_ids: list[str] = []
    for cell in notebook.cells:
        kind = _solved_role(cell)
        try:
            if kind == "solution":
                cell.source = _stub(cell)
            if kind is not None:
                cell.metadata["labkit"] = {**_mapping(cell, "labkit"), "role": kind}
                mark_for_nbgrader(cell, kind)
                grade_ids.append(cell.metadata["nbgrader"]["grade_id"])
            if len(set(grade_ids)) < len(grade_ids):
                raise CellError(
                    f"two cells have the grade_id {grade_ids[-1]!r}; nbgrader needs them to differ"
                )
        except (CellError, SyntaxError) as error:
            raise CourseError(f"{path}, cell {cell.id!r}: {error}") from None
    if "solution" not in map(role, notebook.cells):
        raise CourseError(
            f"{path} has no solution cell. Put {BEGIN} and {END} around what students are to write."
        )
    return notebook


def continued_lab(notebook: Any) -> str | None:
    """The earlier lab whose code a solution cell of this notebook continues, if there is one."""
    return next(
        filter(None, (_mapping(cell, "labkit").get("continues") for cell in notebook.cells)), None
    )


def _solved_role(cell: Any) -> str | None:
    if cell["cell_type"] != "code":
        return None
    return (
        "solution"
        if MARKER.search(source_of(cell)) or "continues" in _mapping(cell, "labkit")
        else role(cell)
    )


def _stub(cell: Any) -> str:
    lab = _mapping(cell, "labkit").get("continues")
    if lab is None:
        return without_solution(cell.source) if has_solution(cell.source) else f"{COMMENT}\n{RAISE}"
    classes = [
        one.name
        for one in ast.parse(python_only(cell.source)).body
        if isinstance(one, ast.ClassDef)
    ]
    if not classes:
        raise CellError(f"it continues {lab!r}, but defines no class")
    head = "# Run this cell: your own code appears here, and you go on from there."
    return f'{head}\nfrom labkit.course import continue_from\n\n{classes[-1]} = continue_from("{lab}", "{classes[-1]}")'


def role(cell: Any) -> str | None:
    """What the cell is for: "given", "solution", "check", or None. nbgrader's marks count where
    ours are missing.
    """
    ours = _mapping(cell, "labkit").get("role")
    if ours in ROLES:
        return str(ours)
    theirs = _mapping(cell, "nbgrader")
    if theirs.get("solution"):
        return "solution"
    if theirs.get("grade"):
        return "check"
    if theirs.get("locked"):
        return "given"
    return None


def _mapping(cell: Any, key: str) -> dict[str, Any]:
    metadata = cell.get("metadata")
    found = metadata.get(key) if isinstance(metadata, dict) else None
    return found if isinstance(found, dict) else {}


def source_of(cell: Any) -> str:
    """The cell's text, which a notebook file may hold as a string or as a list of lines."""
    text = cell.get("source", "")
    if isinstance(text, list):
        return "".join(line for line in text if isinstance(line, str))
    return text if isinstance(text, str) else ""


# -- taking the solution out


def has_solution(source: str) -> bool:
    """Does a solution begin or end in this text?"""
    return any(line.strip() in (BEGIN, END) for line in source.splitlines())


def without_solution(source: str, errors: bool = True) -> str:
    """The text with each marked solution replaced by a comment, and by a `raise` where a statement
    is needed.

    That is inside a function, which would otherwise do nothing and say nothing, and wherever Python
    asks for a statement. With `errors=False` it is `...` everywhere, so that the cell runs without
    an error. Raises `CellError` if the marks do not pair up or what is left is not Python.
    """
    lines = source.splitlines()
    regions = list(_regions(lines))
    if not errors:
        return _replace(lines, regions, {begin for begin, _ in regions}, ELLIPSIS)
    raising = {begin for begin, _ in regions if _in_function(source, begin)}
    if _compiles(stub := _replace(lines, regions, raising)):
        return stub
    functions = raising
    raising = {begin for begin, _ in regions}
    if not _compiles(_replace(lines, regions, raising)):
        raise CellError(
            "what is left without the solution is not Python; let the marks stand around whole "
            "statements"
        )
    for begin in sorted(raising - functions):  # the fewest that Python itself asks for
        if _compiles(_replace(lines, regions, raising - {begin})):
            raising.discard(begin)
    return _replace(lines, regions, raising)


def _regions(lines: list[str]) -> Iterator[tuple[int, int]]:
    """First and last line (from 0) of each marked solution."""
    begin: int | None = None
    for number, line in enumerate(lines):
        if line.strip() == BEGIN:
            if begin is not None:
                raise CellError(
                    f"line {number + 1}: {BEGIN} inside a solution that began in line {begin + 1}"
                )
            begin = number
        elif line.strip() == END:
            if begin is None:
                raise CellError(f"line {number + 1}: {END} without {BEGIN}")
            yield begin, number
            begin = None
    if begin is not None:
        raise CellError(f"line {begin + 1}: {BEGIN} without {END}")


def unwritten(source: str) -> bool:
    """Whether a learner has left everything as `without_solution(errors=False)` makes it."""
    lines = [line.strip() for line in source.splitlines()]
    return any(pair == (COMMENT, ELLIPSIS) for pair in pairwise(lines))


def _replace(
    lines: list[str], regions: list[tuple[int, int]], raising: set[int], statement: str = RAISE
) -> str:
    kept = []
    after = 0
    for begin, end in regions:
        indent = lines[begin][: len(lines[begin]) - len(lines[begin].lstrip())]
        kept += (
            lines[after:begin]
            + [indent + COMMENT]
            + ([indent + statement] if begin in raising else [])
        )
        after = end + 1
    return "\n".join(kept + lines[after:])


def _in_function(source: str, line: int) -> bool:
    """Is the innermost definition around this line (from 0) a function, not a class?"""
    try:
        tree = ast.parse(python_only(source))
    except SyntaxError as error:
        raise CellError(f"line {error.lineno}: {error.msg}") from None
    innermost: ast.AST | None = None
    for node in ast.walk(tree):  # outer definitions come before those inside them
        if not isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
            continue
        if node.lineno - 1 < line < (node.end_lineno or 0):
            innermost = node
    return isinstance(innermost, ast.FunctionDef | ast.AsyncFunctionDef)


def _compiles(source: str) -> bool:
    try:
        ast.parse(python_only(source))
    except SyntaxError:
        return False
    return True


def python_only(source: str) -> str:
    """A cell's text as plain Python, with the same line numbers.

    Text that is not valid stays so.

    IPython's own transformer finds the magics and shell commands. Those that run Python code, such
    as `%%time`, are replaced by that code, and the others by `pass`.
    """
    source = re.sub(r"\r\n?", "\n", source)
    try:
        with warnings.catch_warnings(action="ignore"):
            ast.parse(source)
    except SyntaxError:
        from IPython.core.inputtransformer2 import TransformerManager

        blank = re.match(r"([ \t]*\n)*", source)[0].count("\n")  # type: ignore[index]
        with suppress(Exception):  # it raises various errors for text that is not valid
            source = "\n" * blank + TransformerManager().transform_cell(source)  # type: ignore[no-untyped-call]
    return re.sub(r"^([ \t]*)(get_ipython\(\)\..*\))$", _without_magic, source, flags=re.MULTILINE)


def _without_magic(line: re.Match[str]) -> str:
    with suppress(SyntaxError, ValueError, AttributeError):
        name, *_, code = map(ast.literal_eval, ast.parse(line[2], mode="eval").body.args)  # type: ignore[attr-defined]
        if name in ("time", "capture", "prun"):
            return f"\n{python_only(code)}" if "run_cell_magic" in line[2][:30] else line[1] + code
    return f"{line[1]}pass"


def sources(notebook: Any) -> tuple[str, str]:
    """The given cells and the solution cells of a notebook, as two Python texts without the
    solution markers.
    """
    given, solution = (
        "\n\n".join(
            python_only(source_of(cell)) for cell in notebook["cells"] if _solved_role(cell) == kind
        )
        for kind in ("given", "solution")
    )
    return given, without_markers(_standard_markers(solution))


def without_markers(source: str) -> str:
    """A solved cell's code, without the lines that mark its solutions."""
    return "\n".join(line for line in source.splitlines() if line.strip() not in (BEGIN, END))


# -- nbgrader's marks


def mark_for_nbgrader(cell: Any, role: str) -> None:
    """Give the cell the metadata that nbgrader (schema 3) expects of a cell of this role, its
    checksum included.
    """
    old = _mapping(cell, "nbgrader")
    marks = {
        "schema_version": 3,
        "grade": False,
        "locked": role != "solution",
        "solution": role == "solution",
        "task": False,
        "grade_id": old.get("grade_id") or cell["id"],
        "cell_type": cell["cell_type"],
    }
    cell["metadata"]["nbgrader"] = marks
    # which the marks themselves are part of
    cell["metadata"]["nbgrader"]["checksum"] = checksum(cell)


def checksum(cell: Any) -> str:
    """Nbgrader's own checksum of a cell: MD5 over its text, type, marks and id (it has no points)."""
    marks = _mapping(cell, "nbgrader")
    parts = [source_of(cell), cell["cell_type"]]
    parts += [str(bool(marks.get(name))) for name in ("grade", "solution", "locked")]
    parts.append(str(marks.get("grade_id", "")))
    return hashlib.md5("".join(parts).encode(), usedforsecurity=False).hexdigest()
