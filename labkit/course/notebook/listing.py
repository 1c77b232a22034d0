"""Displays source code in a notebook, and writes a notebook's code to a file."""

from __future__ import annotations

import inspect
import sys
import textwrap
from pathlib import Path
from typing import Any

from labkit.course.program.kernel import answer_cells
from labkit.course.program.modules import as_module
from labkit.errors import LabkitError, writable_suffix


def source(*objects: Any) -> Any:
    """Display the source code of functions or classes.

    Raises:
        OSError: The source cannot be found.
        TypeError: An argument is a built-in, or is neither a function nor a class.
    """
    from IPython.display import Markdown

    listings = [textwrap.dedent(inspect.getsource(obj)).rstrip() + "\n" for obj in objects]
    code = "\n".join(listings)
    return Markdown(f"```python\n{code}```")  # type: ignore[no-untyped-call]


def save_program(file: str | Path, *classes: type) -> None:
    """Write classes of the notebook, with everything that they need, to a standalone Python file.

    For example, after `save_program("echo.py", EchoNode)`, the command
    `labkit maelstrom serve echo.py:EchoNode` runs the node.

    Args:
        file: The file to write. An existing file is replaced.
        *classes: Classes that the notebook's cells define.

    Raises:
        LabkitError: No cell defines one of the classes, or the name does not end in .py.
        OSError: The file cannot be written.
    """
    writable_suffix(file, {".py": "a Python program"})
    cells = answer_cells(sys._getframe(1).f_globals)
    for cls in classes:
        if not isinstance(cls, type) or not any(cell.defines(cls.__name__) for cell in cells):
            raise LabkitError(
                f"save_program: {cls!r} is not a class that a cell defines. Pass the class of "
                "your node."
            )
    text = as_module([cls.__name__ for cls in classes], cells)
    Path(file).write_text(text, encoding="utf-8")
