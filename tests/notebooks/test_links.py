"""What a notebook links to is there."""

import re
from pathlib import Path

import nbformat
import pytest

from tests.notebooks.executor import REPOSITORY

NOTEBOOKS = [
    path
    for folder in ("notebooks", "exercises", "solutions")
    for path in sorted((REPOSITORY / folder).rglob("*.ipynb"))
    if ".ipynb_checkpoints" not in path.parts
]
LINK = re.compile(r"\]\((?!https?:|mailto:|#)([^()\s#]+)(?:#[^()\s]*)?\)")


@pytest.mark.parametrize("path", NOTEBOOKS, ids=lambda path: str(path.relative_to(REPOSITORY)))
def test_every_link_to_a_file_arrives(path: Path) -> None:
    text = "\n".join(cell.source for cell in nbformat.read(path, as_version=4).cells if cell.cell_type == "markdown")
    missing = [target for target in LINK.findall(text) if not (path.parent / target).exists()]
    assert not missing, f"{path.name} links to what is not there"


def test_every_notebook_is_on_the_map_of_the_first() -> None:
    welcome = (REPOSITORY / "notebooks" / "01-welcome.ipynb").read_text(encoding="utf-8")
    off_the_map = [
        path.name
        for path in NOTEBOOKS
        if "solutions" not in path.relative_to(REPOSITORY).parts and path.name not in welcome
    ]
    assert [name for name in off_the_map if name != "01-welcome.ipynb"] == []
