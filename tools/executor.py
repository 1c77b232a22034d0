"""Executes notebooks in a clean kernel, and decides which of their outputs are worth keeping.

`make notebooks` writes the solved notebooks with their outputs; `make check-notebooks` executes
them anew and compares. A cell whose outputs cannot be the same twice (it shows real time, say)
carries the tag `varies` and is not compared.
"""

import difflib
import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Collection, Iterator
from pathlib import Path

import nbformat
from nbclient import NotebookClient
from nbformat import NotebookNode

from labkit.catalog import read_course
from labkit.view.shared_player import holds_player
from tools import previews, recorder

REPOSITORY = Path(__file__).resolve().parents[1]
SOLUTIONS = REPOSITORY / "solutions"
SOLVED = [entry.solved for entry in read_course(REPOSITORY).entries]
CELL_TIMEOUT = 180  # seconds

# The representations of an output that are kept.
KEPT = ("text/plain", "text/html", "text/markdown", "text/latex", "image/svg+xml", "image/png")
# The ones that are compared, because they are the same on every machine.
COMPARED = ("text/plain", "text/html", "text/markdown", "text/latex", "image/svg+xml")

QUOTED_ATTRIBUTES = r"""(?:[^>"']|"[^"]*"|'[^']*')*"""
PLAYER = re.compile(
    rf"<(iframe|script)\b{QUOTED_ATTRIBUTES}>.*?</\1\s*>", re.DOTALL | re.IGNORECASE
)
# A replay consists of a style sheet, a still and a player. The group captures the only part that
# is kept: the still, without its last paragraph, which is about the player.
REPLAY = re.compile(
    r'<div class="labkit-replay".*?(<div class="labkit-still">.*?)'
    r"<p>[^<]*</p></div></div></div>",
    re.DOTALL,
)
# Only the book reads these attributes of a still, and it executes the units itself.
FOR_THE_BOOK = re.compile(r' data-outcome="[^"]*" data-body="[^"]*"')
FIGURE = re.compile(r'<img class="figure"[^>]*>')  # a figure inside a prediction's card
ADDRESS = re.compile(r"\b0x[0-9a-f]{6,}\b")


def read(path: Path, *, without: Collection[str] = ()) -> NotebookNode:
    """Read a notebook, and leave out the cells with these ids."""
    notebook = nbformat.read(path, as_version=4)
    notebook.cells = [cell for cell in notebook.cells if cell.id not in without]
    return notebook


def execute(
    path: Path,
    starts: int = 3,
    *,
    animations: Path | None = None,
    with_previews: bool = False,
    without: Collection[str] = (),
) -> NotebookNode:
    """Run a notebook in a clean kernel, in its own folder, and return it with its outputs.

    In a solved notebook, predictions show their answers at once.

    Args:
        path: The notebook.
        starts: How often to try starting the kernel, which occasionally never answers on a busy
            machine. A cell is never run twice.
        animations: A folder into which the notebook's animations are written.
        with_previews: Whether a live view that nobody has played is recorded as a still of how its
            run would go on.
        without: The ids of cells to leave out.
    """
    environment = {
        **os.environ,
        "LABKIT_SOLVED": "1" if path.resolve().is_relative_to(SOLUTIONS) else "",
    }
    environment["LABKIT_ADVERSARY_RUNS"] = "5"  # or each lab would search for half a minute
    environment["LABKIT_WORKERS"] = "1"  # a note about workers would depend on the machine
    environment["LABKIT_RECORDINGS"] = "1"  # no two runs of a real database are the same
    search_path = [str(REPOSITORY), *filter(None, [os.environ.get("PYTHONPATH")])]
    if animations is not None or with_previews:
        environment["PYTHONPATH"] = os.pathsep.join(search_path)  # for the extensions
    notebook = read(path, without=without)
    cell_count = len(notebook.cells)
    kernel_arguments = []
    if animations is not None:
        notebook.cells.append(nbformat.v4.new_code_cell(recorder.last_cell(path, animations)))
        kernel_arguments.append(f"--ext={recorder.__name__}")
    if with_previews:
        kernel_arguments.append(f"--ext={previews.__name__}")
    client = NotebookClient(
        notebook,
        timeout=CELL_TIMEOUT,
        kernel_name="python3",
        resources={"metadata": {"path": str(path.parent)}},
        record_timing=False,
        extra_arguments=kernel_arguments,
    )
    with tempfile.TemporaryDirectory() as progress, tempfile.TemporaryDirectory() as sockets:
        environment["LABKIT_PROGRESS"] = progress
        # Jupyter chooses a kernel's TCP ports before the kernel binds them. A node of another test
        # could take one meanwhile, and would then be greeted by this client.
        manager = client.create_kernel_manager()
        manager.transport = "ipc"
        manager.ip = os.path.join(sockets, "kernel")
        try:
            # This discards the kernel's own log. What cells write to stderr is still an output.
            client.execute(env=environment, stderr=subprocess.DEVNULL)
            del notebook.cells[cell_count:]
            return notebook
        except RuntimeError:
            if client.code_cells_executed or starts == 1:
                raise
    return execute(
        path, starts - 1, animations=animations, with_previews=with_previews, without=without
    )


def tidy(notebook: NotebookNode) -> NotebookNode:
    """Keep the outputs that can be read on the web and diffed. Remove players and widgets."""
    notebook.metadata.pop("widgets", None)
    notebook.metadata["kernelspec"] = {
        "display_name": "Python 3 (ipykernel)",
        "language": "python",
        "name": "python3",
    }
    notebook.metadata["language_info"] = {"name": "python"}
    for cell in notebook.cells:
        cell.metadata.pop("execution", None)
        if cell.cell_type == "code":
            cell.outputs = list(_tidy_outputs(cell.outputs))
    return notebook


def _tidy_outputs(outputs: list[NotebookNode]) -> Iterator[NotebookNode]:
    for output in _joined_streams(outputs):
        if "data" not in output:
            yield output
            continue
        is_widget = any("widget-view" in kind for kind in output.data)
        if (
            is_widget
            or holds_player(output)
            or "labkit-fallback" in output.data.get("text/html", "")
        ):
            continue
        output.metadata = NotebookNode()
        output.data = NotebookNode(
            {kind: output.data[kind] for kind in KEPT if kind in output.data}
        )
        if "text/html" in output.data:
            html = FOR_THE_BOOK.sub("", PLAYER.sub("", output.data["text/html"]))
            output.data["text/html"] = REPLAY.sub(r"\1</div>", html)
        if output.data:
            yield output


def complaints(notebook: NotebookNode) -> list[str]:
    """List the outputs that a learner should not see: text on stderr, and unannounced errors."""
    problems = []
    for cell, output in _outputs(notebook):
        is_announced = "raises-exception" in cell.metadata.get("tags", [])
        if output.output_type == "error" and not is_announced:
            problems.append(f"cell {cell.id}: {output.ename}: {output.evalue}")
        if output.get("name") == "stderr":
            problems.append(f"cell {cell.id} wrote to stderr: {output.text}")
    return problems


def _outputs(notebook: NotebookNode) -> Iterator[tuple[NotebookNode, NotebookNode]]:
    for cell in notebook.cells:
        for output in cell.get("outputs", []):
            yield cell, output


def differences(committed: NotebookNode, fresh: NotebookNode) -> str:
    """Return a unified diff of two tidied runs of a notebook, or "" if their outputs agree."""
    lines = difflib.unified_diff(
        _comparable(committed), _comparable(fresh), "committed", "executed anew", lineterm="", n=1
    )
    return "\n".join(lines)


def _comparable(notebook: NotebookNode) -> list[str]:
    lines: list[str] = []
    for cell in notebook.cells:
        if cell.cell_type != "code":
            continue
        lines.append(f"cell {cell.id}")
        if "varies" not in cell.metadata.get("tags", []):
            for output in cell.outputs:
                lines.extend(ADDRESS.sub("0x…", line) for line in _text(output).splitlines())
    return lines


def _joined_streams(outputs: list[NotebookNode]) -> Iterator[NotebookNode]:
    """Merge consecutive prints, because timing decides whether they come as one output or two."""
    previous = None
    for output in outputs:
        if (
            previous is not None
            and output.output_type == previous.output_type == "stream"
            and output.name == previous.name
        ):
            previous.text += output.text
            continue
        if previous is not None:
            yield previous
        previous = NotebookNode(output)
    if previous is not None:
        yield previous


def _text(output: NotebookNode) -> str:
    if output.output_type == "stream":
        return f"{output.name}:\n{output.text}"
    if output.output_type == "error":
        return f"{output.ename}: {output.evalue}"
    if _drawn_by_matplotlib(output.data):
        return f"figure: {', '.join(sorted(output.data))}"
    shown = {
        kind: FIGURE.sub("figure", output.data[kind])
        for kind in sorted(output.data)
        if kind in COMPARED
    }
    return "\n".join(f"{kind}:\n{text}" for kind, text in shown.items())


def _drawn_by_matplotlib(data: NotebookNode) -> bool:
    """Recognize a figure, which differs slightly between machines and so is not compared."""
    return "image/png" in data or "matplotlib" in data.get("image/svg+xml", "")


def notebooks_called(name: str) -> list[Path]:
    """Return the notebook with a path, or the solved notebooks of the unit and lab with a name."""
    if name.endswith(".ipynb"):
        return [Path(name)]
    paths = [path for path in SOLVED if name in (path.stem, path.parent.name)]
    if not paths:
        known_names = ", ".join(sorted({path.stem for path in SOLVED}))
        sys.exit(f"course.toml has no unit or lab {name!r}. Choose from: {known_names}.")
    return paths


def main(arguments: list[str]) -> int:
    """Execute the named notebooks, or all solved ones, and return the exit status.

    The notebooks are written with their new outputs. With --check they are only compared.
    """
    check = "--check" in arguments
    names = [name for name in arguments if name != "--check"]
    paths = [path for name in names for path in notebooks_called(name)] or SOLVED
    failed = False
    for path in paths:
        print(f"{path.name}: ", end="", flush=True)
        try:
            fresh = tidy(execute(path, with_previews=True))
        except Exception as error:
            print(f"failed\n{error}")
            failed = True
            continue
        problems = complaints(fresh)
        if check:
            if difference := differences(read(path), fresh):
                problems.append(difference)
        elif not problems:
            nbformat.write(fresh, path)
        print("\n".join(problems) or ("as committed" if check else "written"))
        failed = failed or bool(problems)
    return int(failed)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
