"""A lab's moving pictures, such as `finished_system`, on which the lab opens."""

import json

from labkit.catalog import CourseError, current_course
from labkit.course.files.openings import OPENING_FILE
from labkit.course.program import skipped_cells
from labkit.display import Card
from labkit.view.assets import script_element
from labkit.view.kernel import shell


def finished_system(name: str) -> Card:
    """Show a moving picture of the system that you build in a lab.

    Args:
        name: The lab's name.

    Raises:
        LabkitError: There is no such lab, or it has no picture.
    """
    skipped_cells.explain_errors(shell())  # The next cell is folded too, and easy to miss.
    file = current_course().lab(name).folder / OPENING_FILE
    try:
        picture = json.loads(file.read_bytes())
    except (OSError, ValueError):
        raise CourseError(
            f"The picture in {file} is missing or damaged. The lab does not need it, so go on "
            "with the next cell. (The lab's author draws it with `labkit release`.)"
        ) from None
    return Card(playing_html(picture["text/html"]), picture["text/plain"])


def playing_html(image: str) -> str:
    """Return the HTML of a moving picture with the script that starts it, for a new output."""
    return f"{image}{script_element('moving_picture.js')}"
