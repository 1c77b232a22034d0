"""The tasks and hints that `check` shows. Their source is the Markdown below each stage's heading.

A learner may rename or edit their notebook, so a release copies the texts into the lab's folder.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any

import msgspec

from labkit.catalog import Lab, cells

STAGES_FILE = "stages.json"
_SECTION_START = re.compile(r"^(?=## )", re.MULTILINE)
_HINT = re.compile(r"<details>\s*<summary>(.*?)</summary>\s*(.*?)\s*</details>", re.DOTALL)
# The first alternative skips code, in which two stars are an operator.
_BOLD = re.compile(r"`[^`]*`|\*\*((?:`[^`]*`|[^`])+?)\*\*")


class StageText(msgspec.Struct, frozen=True, kw_only=True):
    """What a stage asks for, in Markdown.

    Attributes:
        task: The text without its hints.
        goal: The requirement, which is bold in the task.
        hints: The title and the text of each hint.
    """

    task: str
    goal: str
    hints: tuple[tuple[str, str], ...] = ()


def read_stage_texts(lab: Lab) -> dict[str, StageText]:
    """Return the text of each stage by its heading, or none if the file is missing or damaged."""
    try:
        content = (lab.folder / STAGES_FILE).read_bytes()
        return msgspec.json.decode(content, type=dict[str, StageText])
    except (OSError, msgspec.MsgspecError):
        return {}


def link_to_heading(heading: str) -> str:
    """Return a Markdown link to a heading in the same notebook."""
    anchor = heading.replace(" ", "-")  # as Jupyter names it
    return f"[{heading}](<#{anchor}>)"


def stages_json(notebook: Any, headings: Sequence[str]) -> str:
    """Return the content of `STAGES_FILE` for a learner's notebook.

    Raises:
        CellError: A heading is missing, or its section has not exactly one bold requirement.
    """
    sections: dict[str, list[str]] = {}
    headings_with_code = set()
    heading = ""
    for cell in notebook.cells:
        if cell.cell_type != "markdown":
            headings_with_code.add(heading)
            continue
        for text in _SECTION_START.split(cell.source):
            if text.startswith("## "):
                first_line, _, text = text.partition("\n")
                heading = first_line.removeprefix("## ").strip()
            sections.setdefault(heading, []).append(text)

    texts = {}
    for heading in headings:
        if heading not in sections:
            raise cells.CellError(
                f"it lacks the heading `## {heading}`, whose text `check` shows. Add that, or "
                "correct `stages` in the lab's checks.py."
            )
        markdown = "\n\n".join(sections[heading])
        texts[heading] = _stage_text(heading, markdown, has_code=heading in headings_with_code)
    return msgspec.json.format(msgspec.json.encode(texts), indent=1).decode() + "\n"


def _stage_text(heading: str, markdown: str, *, has_code: bool) -> StageText:
    task = _HINT.sub("", markdown).strip()
    requirements = list(filter(None, _BOLD.findall(task)))
    if len(requirements) != 1:
        raise cells.CellError(
            f"`## {heading}` has {len(requirements)} bold passages outside its hints. Set exactly "
            "one in bold: the requirement, which `check` shows as the learner's goal."
        )
    (goal,) = requirements
    if has_code:  # Its text is about those cells, and makes no sense without them.
        pointer = (
            f"This stage has its own instructions and cells, under {link_to_heading(heading)}."
        )
        task = f"**{goal.removesuffix('.')}.**\n\n{pointer}"
    return StageText(task=task, goal=goal, hints=tuple(_HINT.findall(markdown)))
