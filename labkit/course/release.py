"""Generates what learners get from the solved notebooks in `solutions/`.

A lab yields its notebook and `given.py`, the code of its given cells. A unit yields its notebook
and `sealed.json`: the explanations, hints and code that learners see only after trying for
themselves.
"""

import ast
import json
import re
from pathlib import Path
from typing import Any

from labkit.authoring.labs import load
from labkit.catalog import Course, CourseError, Lab, Unit, cells, import_file
from labkit.course.generated import Changes, Files, update
from labkit.course.imports import GRADED_MODULES, imported_modules
from labkit.course.steps import find_step
from labkit.course.walkthrough import for_learners

MANIFEST = ".labkit-release.json"
START = "notebooks/00-start.ipynb"


def release(course: Course, dry_run: bool = False) -> Changes:
    """Update the generated files of the current course in place.

    Raises `CourseError` if a notebook is unusable.
    """
    files = start_notebook(course)
    for owner in course.entries:
        files |= generated_files(course, owner)
    return update(course.root, files, MANIFEST, dry_run=dry_run)


def start_notebook(course: Course) -> Files:
    """The notebook that shows the map of the course, unless a unit has the same file name.

    It computes the map when it is run, so it needs no update when a handout grows.
    """
    if any(unit.notebook == course.root / START for unit in course.units):
        return {}
    template = (Path(__file__).parent / "template" / "start.ipynb").read_text("utf-8")
    return {
        START: template.replace(
            "COURSE_TITLE", json.dumps(course.title, ensure_ascii=False)[1:-1]
        ).encode()
    }


def generated_files(course: Course, owner: Unit | Lab) -> Files:
    """The files that are generated for a unit or a lab of the current course."""
    import nbformat  # slow to import, and a copy of the packaged course does not need it

    solved = cells.read(owner.solved)
    if (owner.folder / "captions.py").is_file():
        import_file(owner, "captions")
    if isinstance(owner, Lab):
        _validate(course, owner, solved)
        load(owner.name)  # raises if its checks are unusable
        notebook = cells.for_students(solved, owner.solved)
        header = (
            f'"""The given cells of {owner.notebook.name}. `labkit release` generates this file."""'
        )
        texts = {owner.folder / "given.py": f"{header}\n\n{cells.sources(solved)[0]}\n"}
    else:
        notebook = cells.without_outputs(solved)
        try:
            sealed = for_learners(notebook)
        except (cells.CellError, SyntaxError) as error:
            raise CourseError(f"{owner.solved}: {error}") from None
        for name in json.loads(sealed)["steps"] if sealed else ():
            find_step(name)  # raises if the course has no check for it
        texts = {owner.folder / "sealed.json": sealed} if sealed else {}
    texts[owner.notebook] = nbformat.writes(notebook, version=4).removesuffix("\n") + "\n"
    return {path.relative_to(course.root).as_posix(): text.encode() for path, text in texts.items()}


def _validate(course: Course, lab: Lab, solved: Any) -> None:
    """Raise `CourseError` for a lab that would work in a notebook but not in the grader."""
    for cell in solved.cells:
        where = f"{lab.solved}, cell {cell.id!r}"
        role = cell.metadata.get("labkit", {}).get("role")
        if role not in (None, *cells.ROLES):
            raise CourseError(
                f"{where}: there is no role {role!r}. Use one of: {', '.join(cells.ROLES)}."
            )
        called = re.findall(r"""^(?:check|defend)\(\s*["']([^"']+)""", cell.source, re.MULTILINE)
        if cell.cell_type == "code" and set(called) - {lab.name}:
            raise CourseError(
                f"{where}: it checks the lab {called[0]!r}. Change that name to {lab.name!r}."
            )
    source = "\n".join(cells.sources(solved))
    try:
        tree = ast.parse(source)
    except SyntaxError as error:
        raise CourseError(
            f"{lab.solved}: {error.msg} in `{(error.text or '').strip()}`. Correct that cell."
        ) from None
    for module in imported_modules(tree):
        if module.startswith("labkit.") and not GRADED_MODULES.fullmatch(module):
            raise CourseError(
                f"{lab.solved}: a given cell or a solution cell imports {module}, which does not "
                "exist when a submission is graded. Put the code into the cell, or the import "
                "into a cell without a role."
            )
    declared = {earlier.name for earlier in course.prerequisites(lab)}
    for name in (
        *re.findall(r"""\bearlier\(\s*["']([^"']+)""", source),
        cells.continued_lab(solved),
    ):
        if name and name not in declared:
            raise CourseError(
                f"{lab.solved} uses the lab {name!r}. Add it to `builds_on` in {course.file}."
            )
