"""Draws the picture on which a unit or a lab opens.

A unit shows the preview of its challenge. A lab shows a run of its reference answer, but only as an
image, because a replay would contain the answer's messages and state.
"""

from __future__ import annotations

import runpy
from typing import Any

from labkit.authoring.labs import load
from labkit.authoring.mutation import MutationSuite
from labkit.catalog import CourseError, Lab, Unit, cells
from labkit.catalog.course import own_files
from labkit.course.files.manifest import digest
from labkit.course.files.openings import OPENING_ID, Opening, stored_opening
from labkit.course.notebook.challenges import challenges_of, preview_of
from labkit.course.notebook.unit_work import finder
from labkit.errors import LabkitError
from labkit.view import Replay

SCRIPT = "opening.py"  # beside a lab's solved notebook


def add_opening_picture(owner: Unit | Lab, notebook: Any, *, redraw: bool) -> Opening | None:
    """Give the opening cell its picture as output, if it calls `challenge` or `finished_system`.

    Args:
        owner: A unit or a lab of the current course.
        notebook: The learner's notebook, which is changed in place.
        redraw: Whether to draw even if the last release has a picture of the same code. Drawing a
            whole course takes longer than all the rest of a release.

    Returns:
        The picture, or None if there is no such cell.

    Raises:
        CourseError: The challenge is not the unit's, or the run to be shown is unusable.
    """
    import nbformat  # slow to import, and a copy of the packaged course does not need it

    code_cells = {cell.id: cell for cell in notebook.cells if cell.cell_type == "code"}
    cell = code_cells.get(OPENING_ID)
    function = "challenge" if isinstance(owner, Unit) else "finished_system"
    if cell is None or not (name := cells.first_argument(cell.source, function)):
        return None

    code_digest = _code_digest(owner)
    opening = stored_opening(owner.notebook.read_bytes()) if owner.notebook.is_file() else None
    if redraw or opening is None or opening.code_digest != code_digest:
        try:
            replay = _preview(owner, name) if isinstance(owner, Unit) else _reference_run(owner)
            opening = _draw(replay, code_digest)
        except LabkitError as error:
            raise CourseError(f"{owner.solved}, cell {OPENING_ID!r}: {error}") from None
    cell.outputs = [nbformat.from_dict(opening.as_output())]
    return opening


def _code_digest(owner: Unit | Lab) -> str:
    code_cells = [source.encode() for source in cells.texts(owner.solved, "code")]
    files = own_files(owner) if isinstance(owner, Unit) else owner.solved.parent.glob(SCRIPT)
    modules = [file.read_bytes() for file in files if file.suffix == ".py"]
    return digest(b"\0".join([*code_cells, *modules]))


def _reference_run(lab: Lab) -> Replay:
    script = lab.solved.with_name(SCRIPT)
    suite = MutationSuite(load(lab.name), *cells.read_sources(lab.solved))
    names = suite.namespace(suite.solution)
    try:
        replay: Replay = runpy.run_path(str(script))["replay"](names)
    except Exception as error:  # The script is the author's, and depends on the author's answer.
        raise CourseError(
            f"the picture needs `replay(names)` in {script}, which failed with "
            f"{type(error).__name__}: {error}. Correct that file, or delete this cell."
        ) from error
    return replay


def _preview(unit: Unit, name: str) -> Replay:
    challenges = {challenge.name: challenge for challenge in challenges_of(unit)}
    if name not in challenges:
        raise CourseError(
            f"the unit has no challenge {name!r}. Add it to {unit.folder / 'challenges.py'}."
        )
    return preview_of(challenges[name], finder(unit, {}))


def _draw(replay: Replay, code_digest: str) -> Opening:
    picture = replay.opening()
    return Opening(
        html=str(picture.html()),
        text=picture.alt,
        thumbnail=str(replay.thumbnail().html()),
        code_digest=code_digest,
    )
