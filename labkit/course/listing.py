"""`source` displays source code in a notebook, and `save_program` writes a notebook's code to a
file.
"""

from __future__ import annotations

import inspect
import sys
import textwrap
from pathlib import Path
from typing import Any

from labkit.course.prerequisites import as_module
from labkit.errors import LabkitError


def source(*things: Any) -> Any:
    """Display the source of `things`, functions or classes.

    Raises OSError or TypeError like `inspect.getsource`.
    """
    from IPython.display import Markdown

    code = "\n".join(textwrap.dedent(inspect.getsource(thing)).rstrip() + "\n" for thing in things)
    return Markdown(f"```python\n{code}```")  # type: ignore[no-untyped-call]


def save_program(file: str | Path, *classes: type) -> None:
    """Write these classes of the notebook, with all definitions that they need, to a Python file
    that runs by itself.

    An existing file is replaced. Raises `LabkitError` if no cell defines one of them, and OSError
    if the file cannot be written. For example, after `save_program("echo.py", Echo)`, `labkit
    maelstrom serve echo.py:Echo` runs the node.
    """
    notebook = sys._getframe(1).f_globals
    for one in classes:
        if not isinstance(one, type) or not as_module([one.__name__], notebook).strip():
            raise LabkitError(
                f"save_program: {one!r} is not a class that a cell defines. Pass the class of "
                "your node."
            )
    Path(file).write_text(as_module([one.__name__ for one in classes], notebook), encoding="utf-8")
