"""Runs the frontend's unbundled modules in Node.js, for tests of their internal functions."""

import shutil
import subprocess
from pathlib import Path

import labkit.view

FRONTEND = Path(labkit.view.__file__).with_name("frontend")


def run_with_frontend(script: str, folder: Path, *args: str) -> str:
    """Run an ES module in `folder`, where it can import "./frontend/...", and return its output."""
    shutil.copytree(FRONTEND, folder / "frontend")
    (folder / "package.json").write_text('{"type": "module"}')
    (folder / "main.js").write_text(script, encoding="utf-8")

    command = ["node", "main.js", *args]
    result = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stderr
    return result.stdout
