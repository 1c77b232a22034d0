"""Every file that a notebook links to exists."""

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
def test_every_linked_file_exists(path: Path) -> None:
    text = "\n".join(
        cell.source
        for cell in nbformat.read(path, as_version=4).cells
        if cell.cell_type == "markdown"
    )
    missing = [target for target in LINK.findall(text) if not (path.parent / target).exists()]
    assert not missing, f"{path.name} links to what is not there"
