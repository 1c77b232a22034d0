"""Runs the programs that a build needs: Sphinx, JupyterLite, pip and npm."""

from __future__ import annotations

import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path

from labkit.catalog import CourseError

ERROR_LINES = 40  # an error shows this many last lines of output, where the cause usually is


def run(purpose: str, command: Sequence[str], *, folder: Path) -> None:
    """Run a command in `folder`.

    Raises:
        CourseError: The command failed. The message has its `purpose` and the end of its output.
    """
    result = subprocess.run(
        command, cwd=folder, capture_output=True, encoding="utf-8", errors="replace", check=False
    )
    if result.returncode:
        output = (result.stderr.strip() or result.stdout).replace(f"{folder}/", "")
        heading = f"could not {purpose}. Correct the following, and build again:"
        raise CourseError("\n".join([heading, *output.splitlines()[-ERROR_LINES:]]))


def wheel(cache: Path, name: str, version: str, *options: str) -> Path:
    """Return the wheel of a package. Unless it is in the cache, pip downloads it with `options`."""
    folder = cache / "wheels" / f"{name}-{version}"
    if not any(folder.glob("*.whl")):
        folder.mkdir(parents=True, exist_ok=True)
        pip = [sys.executable, "-m", "pip", "download", "--quiet", "--no-deps"]
        command = [*pip, "--only-binary=:all:", *options, f"{name}=={version}"]
        # The download goes to a temporary folder, so that an interrupted one is never cached.
        with tempfile.TemporaryDirectory(dir=folder) as draft_folder:
            run(f"download {name} {version} with pip", command, folder=Path(draft_folder))
            for file in Path(draft_folder).glob("*.whl"):
                file.replace(folder / file.name)
    return next(folder.glob("*.whl"))
