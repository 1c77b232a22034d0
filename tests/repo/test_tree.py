"""What the files of the repository may say, and what importing labkit costs."""

import json
import re
import subprocess
import sys
from pathlib import Path

import pytest

REPOSITORY = Path(__file__).parents[2]
PACKAGE = REPOSITORY / "labkit"
TRACKED = [
    REPOSITORY / name
    for name in subprocess.run(
        ["git", "ls-files"], cwd=REPOSITORY, capture_output=True, text=True, check=False
    ).stdout.splitlines()
]
TEXT = [
    path
    for path in TRACKED
    if path.suffix not in {".png", ".webp", ".woff2", ".ico"} and path.is_file()
]

# Home folders and the like of one computer. Written in pieces, so that this file does not name one.
MACHINE_PATH = re.compile(
    r"(?<![\w.*])/(?:"
    + "|".join(["ho" + "me", "Us" + "ers", "ro" + "ot", "wo" + "rk"])
    + r")/[\w.]"
)


@pytest.mark.usefixtures("slow")
@pytest.mark.skipif(not TRACKED, reason="not a git checkout")
def test_no_file_names_a_folder_of_one_computer() -> None:
    found = [
        f"{path.relative_to(REPOSITORY)}: {match.group()}"
        for path in TEXT
        for match in MACHINE_PATH.finditer(path.read_text(encoding="utf-8", errors="replace"))
    ]
    assert not found


@pytest.mark.usefixtures("subprocesses")
@pytest.mark.skipif(not TRACKED, reason="not a git checkout")
def test_git_knows_which_files_a_release_generates() -> None:
    generated = json.loads((REPOSITORY / ".labkit-release.json").read_text("utf-8"))
    command = ["git", "check-attr", "linguist-generated", *generated]
    lines = subprocess.check_output(command, cwd=REPOSITORY, text=True).splitlines()
    assert not [line for line in lines if not line.endswith(": set")]


@pytest.mark.usefixtures("subprocesses")
def test_importing_labkit_and_its_search_loads_nothing_heavy() -> None:
    heavy = [
        "IPython",
        "ipywidgets",
        "jupyterlab",
        "matplotlib",
        "nbformat",
        "networkx",
        "numpy",
        "rich",
    ]
    code = f"import sys, labkit.explore; print(*(name for name in {heavy} if name in sys.modules))"
    loaded = subprocess.run(
        [sys.executable, "-c", code], capture_output=True, text=True, check=True
    ).stdout
    assert loaded.split() == []
