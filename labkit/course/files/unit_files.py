"""Finds the unit that defines a step, a challenge or a prediction, while reading few files.

In JupyterLite each access to a file is a request to the page. Reading one file of every unit takes
seconds there, which is too long to do for every cell.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path

from labkit.catalog import Course, Unit

# The folder in which a name was last found. A kernel runs one notebook, so the next name is most
# likely there too.
_latest_folder: Path | None = None


def units_to_search(course: Course, file_name: str, name: str) -> Iterator[Unit]:
    """Yield the units that have a file, beginning with those whose file has `name` in quotes.

    The others follow because a file may compute the name. Files are read only as needed, so a
    caller should stop once it has found the name.
    """
    global _latest_folder
    quoted_name = json.dumps(name, ensure_ascii=False).encode()
    unlikely_units = []
    for unit in sorted(course.units, key=lambda unit: unit.folder != _latest_folder):
        try:
            content = (unit.folder / file_name).read_bytes()
        except FileNotFoundError:
            continue
        if quoted_name in content:
            _latest_folder = unit.folder
            yield unit
        else:
            unlikely_units.append(unit)
    yield from unlikely_units
