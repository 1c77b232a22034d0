"""Displays source code in a notebook."""

from __future__ import annotations

import inspect
import textwrap
from typing import Any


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
