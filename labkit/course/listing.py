"""`source`: displays source code in a notebook."""

from __future__ import annotations

import inspect
import textwrap
from typing import Any


def source(*things: Any) -> Any:
    """Display the source of `things`, functions or classes. Raises OSError or TypeError like `inspect.getsource`."""
    from IPython.display import Markdown

    code = "\n".join(textwrap.dedent(inspect.getsource(thing)).rstrip() + "\n" for thing in things)
    return Markdown(f"```python\n{code}```")  # type: ignore[no-untyped-call]
