"""Keeps stored diagrams from costing a learner's notebook Jupyter's trust.

Jupyter trusts a saved notebook only if each output was trusted before, or was made by the user. So
one diagram that the learner has not run would turn all their replays into stills on the next day.

A trusted output may run scripts as soon as its notebook is opened. A handout may be from anyone,
so a notebook is signed only if its outputs cannot contain a script.
"""

import re
import sqlite3
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

from labkit.catalog import cells
from labkit.course.files.manifest import digest, read_manifest
from labkit.course.updates.notebooks import Notebook, parse_notebook

_INERT_MIME_TYPES = {"text/plain", "image/png"}
# What pictures and tables are made of. An SVG in an <img> runs no scripts. No value may contain a
# "<", so a browser cannot find a tag where this pattern has seen none.
_INERT_TAG = re.compile(
    r"""
    </?(div|span|p|b|i|em|strong|code|pre|br|ul|ol|li|table|thead|tbody|tr|th|td|img|style
       |details|summary)
    (\ (class|style|alt|title|src|width|height|border|colspan|rowspan)="[^"<>]*"|\ scoped)*
    \ ?/?>
    """,
    re.VERBOSE,
)


def trust_new_notebooks(folder: Path) -> None:
    """Do what `jupyter trust` does, for the notebooks with diagrams that are as handed out."""
    with suppress(OSError, sqlite3.Error):  # as in a read-only home; everything else still works
        notebooks = _unchanged_notebooks_with_diagrams(folder)
        if inert_notebooks := list(filter(has_only_inert_outputs, notebooks)):
            _sign(inert_notebooks)


def has_only_inert_outputs(notebook: Notebook) -> bool:
    """Return whether every output of a notebook is certainly just text, tables and images."""
    return all(
        _is_inert(mime_type, content)
        for cell in notebook["cells"]
        for output in cell.get("outputs", ())
        for mime_type, content in output.get("data", {}).items()
    )


def _is_inert(mime_type: str, content: Any) -> bool:
    if mime_type == "text/html":
        return "<" not in _INERT_TAG.sub("", "".join(content))
    return mime_type in _INERT_MIME_TYPES


def _unchanged_notebooks_with_diagrams(folder: Path) -> list[Notebook]:
    manifest = read_manifest(folder)
    if manifest is None:
        return []
    notebooks = []
    for path in manifest.notebooks.values():
        file = folder / path
        content = file.read_bytes() if file.is_file() else b""
        if digest(content) != manifest.files.get(path):
            continue
        notebook = parse_notebook(content)
        if notebook is not None and any(map(cells.is_diagram, notebook["cells"])):
            notebooks.append(notebook)
    return notebooks


def _sign(notebooks: list[Notebook]) -> None:
    from jupyter_core.paths import jupyter_data_dir
    from nbformat.sign import NotebookNotary  # slow to import
    from nbformat.v4 import to_notebook

    data_folder = Path(jupyter_data_dir())
    data_folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    notary = NotebookNotary(data_dir=str(data_folder))
    with closing(notary.store) as store:
        for notebook in notebooks:
            store.store_signature(notary.compute_signature(to_notebook(notebook)), notary.algorithm)
