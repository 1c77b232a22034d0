"""Recognizes labkit's own feedback, which Canvas gives the name of the student's answer."""

from typing import Any

from labkit.catalog import cells

# The first line of feedback that is a notebook or a file of comments.
FEEDBACK_NOTICE = "This file is the grader's feedback. Do not save it over your own work."
# Under a name with one of these, feedback opens: as a page, a zip, a notebook or plain text.
FEEDBACK_SUFFIXES = (".html", ".htm", ".zip", ".ipynb", ".py", ".txt", ".md")
FEEDBACK_ERROR = "it is the grader's feedback, and has no code"


def is_feedback(notebook: dict[str, Any]) -> bool:
    """Return whether a notebook or a source file is feedback to which no code has been added."""
    has_notice = any(FEEDBACK_NOTICE in cells.source_of(cell) for cell in notebook["cells"])
    code_cells = [cell for cell in notebook["cells"] if cell.get("cell_type") == "code"]
    lines = (line.strip() for cell in code_cells for line in cells.source_of(cell).splitlines())
    return has_notice and all(line.startswith("#") for line in lines if line)
