"""Small handouts that are made without a course's source, and a student's edits to them."""

import json
from pathlib import Path

from labkit.catalog import read_course
from labkit.course.files.manifest import Manifest, notebook_paths, with_manifest
from labkit.course.updates.notebooks import texts_of

LAB = "exercises/rpc/rpc.ipynb"
CHECKS = "exercises/rpc/checks.py"
GAP = "        # YOUR CODE HERE\n        raise NotImplementedError"
ANSWER = "        self.calls = 0"
STUB = f'class Server(Node):\n    def start(self):\n        """At boot."""\n{GAP}'
SOLVED = STUB.replace(GAP, ANSWER)


def notebook(**sources: str) -> dict:
    """Make a notebook from its cells' texts, by id. Ids that begin with "text" are Markdown."""
    cells = []
    for cell_id, source in sources.items():
        cell = {"id": cell_id, "cell_type": "markdown", "metadata": {}, "source": source}
        if not cell_id.startswith("text"):
            cell |= {"cell_type": "code", "outputs": [], "execution_count": None}
        if cell_id == "given":
            cell["metadata"] = {"labkit": {"role": "given"}}
        cells.append(cell)
    return {"cells": cells, "metadata": {}, "nbformat": 4, "nbformat_minor": 5}


def handout(text="Write a server.", *, units=("clocks",), week=1, title="Systems", extra=None):
    """Make a handout with the lab rpc. `text` is in every notebook, and in the lab's checks."""
    toml = f'title = "{title}"\n[[labs]]\nname = "rpc"\n'
    toml += "".join(f'[[units]]\nname = "{name}"\n' for name in units)
    paths = notebook_paths(read_course(Path(), toml).entries)
    files = dict.fromkeys(paths.values(), json.dumps(notebook(text=text, task=STUB)).encode())
    files |= {"course.toml": toml.encode(), CHECKS: f"# {text}\n".encode(), **(extra or {})}
    return with_manifest(files, Manifest(title=title, labkit="0", week=week, notebooks=paths))


def copy(files: dict[str, bytes], folder: Path) -> Path:
    for path, content in files.items():
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        (folder / path).write_bytes(content)
    return folder


def solve(file: Path, solution: str = SOLVED) -> None:
    content = json.loads(file.read_bytes())
    content["cells"][1]["source"] = solution
    file.write_text(json.dumps(content))


def without_ids_and_metadata(content: dict) -> dict:
    for cell in content["cells"]:
        del cell["id"]
        cell["metadata"] = {}
    return content | {"metadata": {}, "nbformat_minor": 2}


def texts(file: Path) -> list[str]:
    return texts_of(json.loads(file.read_bytes()))


def tree(folder: Path) -> dict[str, bytes | None]:
    """Return every file's content, and None for every folder."""
    return {
        path.relative_to(folder).as_posix(): path.read_bytes() if path.is_file() else None
        for path in folder.rglob("*")
    }
