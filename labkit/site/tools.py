"""Runs the programs that a build needs: Sphinx, JupyterLite, pip and npm."""

from __future__ import annotations

import subprocess
import sys
import tempfile
from pathlib import Path

from labkit.catalog import CourseError


def run(purpose: str, *command: str | Path, folder: Path) -> None:
    """Run a command in `folder`.

    Raises `CourseError`, with its `purpose` and the end of its output, if it fails.
    """
    done = subprocess.run(
        command, cwd=folder, capture_output=True, encoding="utf-8", errors="replace", check=False
    )
    if done.returncode:
        output = (done.stderr.strip() or done.stdout).replace(f"{folder}/", "").splitlines()[-40:]
        raise CourseError(
            "\n".join([f"could not {purpose}. Correct the following, and build again:", *output])
        )


def wheel(cache: Path, name: str, version: str, *options: str) -> Path:
    """The wheel of a package, which pip downloads with these options unless it is in the cache."""
    folder = cache / "wheels" / f"{name}-{version}"
    if not any(folder.glob("*.whl")):
        folder.mkdir(parents=True, exist_ok=True)
        # an interrupted download must not stay in the cache
        with tempfile.TemporaryDirectory(dir=folder) as draft:
            pip = (
                sys.executable,
                "-m",
                "pip",
                "download",
                "--quiet",
                "--no-deps",
                "--only-binary=:all:",
                *options,
            )
            run(
                f"download {name} {version} with pip",
                *pip,
                f"{name}=={version}",
                folder=Path(draft),
            )
            for file in Path(draft).glob("*.whl"):
                file.replace(folder / file.name)
    return next(folder.glob("*.whl"))
