"""Draws the picture on which the playground opens. `make notebooks` runs this."""

import nbformat

from labkit.course.files.openings import OPENING_ID
from labkit.site import film
from tools.unit_table import COURSE

PLAYGROUND = COURSE.root / COURSE.playground


def opening_output() -> nbformat.NotebookNode:
    picture = film.replay().opening()
    data = {"text/html": str(picture.html()), "text/plain": picture.alt}
    return nbformat.v4.new_output("display_data", data)


if __name__ == "__main__":
    notebook = nbformat.read(PLAYGROUND, as_version=4)
    (cell,) = (cell for cell in notebook.cells if cell.id == OPENING_ID)
    cell.outputs = [opening_output()]
    nbformat.write(notebook, PLAYGROUND)
