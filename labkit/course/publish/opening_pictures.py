"""Draws the picture on which a unit opens, from the preview of its challenge."""

from __future__ import annotations

from typing import Any

from labkit.catalog import CourseError, Unit, cells
from labkit.catalog.course import public_files
from labkit.course.files.manifest import digest
from labkit.course.files.openings import OPENING_ID, Opening, stored_opening
from labkit.course.notebook.challenges import challenges_of, preview_of
from labkit.course.notebook.unit_work import finder
from labkit.errors import LabkitError


def add_opening_picture(unit: Unit, notebook: Any, *, redraw: bool) -> None:
    """Give a unit's opening cell its picture as output, if it has such a cell with a challenge.

    Args:
        unit: A unit of the current course.
        notebook: The learner's notebook, which is changed in place.
        redraw: Whether to draw even if the last release has a picture of the same code. Drawing a
            whole course takes longer than all the rest of a release.

    Raises:
        CourseError: The challenge is not the unit's, or its preview is unusable.
    """
    import nbformat  # slow to import, and a copy of the packaged course does not need it

    code_cells = {cell.id: cell for cell in notebook.cells if cell.cell_type == "code"}
    cell = code_cells.get(OPENING_ID)
    if cell is None or not (name := cells.first_argument(cell.source, "challenge")):
        return

    code_digest = _code_digest(unit)
    opening = stored_opening(unit.notebook.read_bytes()) if unit.notebook.is_file() else None
    if redraw or opening is None or opening.code_digest != code_digest:
        try:
            opening = _draw(unit, name, code_digest)
        except LabkitError as error:
            raise CourseError(f"{unit.solved}, cell {OPENING_ID!r}: {error}") from None
    cell.outputs = [nbformat.from_dict(opening.as_output())]


def _code_digest(unit: Unit) -> str:
    code_cells = [source.encode() for source in cells.texts(unit.solved, "code")]
    modules = [file.read_bytes() for file in public_files(unit) if file.suffix == ".py"]
    return digest(b"\0".join([*code_cells, *modules]))


def _draw(unit: Unit, name: str, code_digest: str) -> Opening:
    challenges = {challenge.name: challenge for challenge in challenges_of(unit)}
    if name not in challenges:
        raise CourseError(
            f"the unit has no challenge {name!r}. Add it to {unit.folder / 'challenges.py'}."
        )
    replay = preview_of(challenges[name], finder(unit, {}))
    picture = replay.opening()
    return Opening(
        html=str(picture.html()),
        text=picture.alt,
        thumbnail=str(replay.thumbnail().html()),
        code_digest=code_digest,
    )
