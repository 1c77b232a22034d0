"""Puts the stock course and the documentation into the wheel, as the data folder `labkit/stock`."""

from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

CONTENTS = (
    "course.toml",
    "LICENSE",
    "NOTICE",
    "*.md",
    "docs/**/*",
    "notebooks/**/*",
    "exercises/**/*",
    "solutions/**/*",
)
OMITTED = {"mutants", "cheats", "stages", "__pycache__"}


class StockCourse(BuildHookInterface):
    """The build hook that adds the course.

    An editable installation reads the clone itself. A handout's zip has a wheel without it.
    """

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        root = Path(self.root)
        if version == "editable":
            return
        for path in sorted(
            path for pattern in CONTENTS for path in root.glob(pattern) if path.is_file()
        ):
            name = path.relative_to(root)
            if not any(part in OMITTED or part.startswith(".") for part in name.parts):
                build_data["force_include"][str(path)] = f"labkit/stock/{name.as_posix()}"
