"""The frontend's modules can be joined into one, and the result survives what hosts do to it."""

import re
import shutil
import subprocess
from importlib.resources import files
from pathlib import Path

import pytest

from labkit.view import assets


def run_node(path: Path, *options: str) -> str:
    result = subprocess.run(["node", *options, str(path)], capture_output=True, text=True)
    assert result.returncode == 0, result.stderr[-600:]
    return result.stdout


ENTRIES = ["ask.js", "history_editor.js", "widget.js", "replay.js", "loader.js"]
FRONTEND = Path(str(files("labkit.view"))) / "frontend"
MODULES = sorted(path.relative_to(FRONTEND).as_posix() for path in FRONTEND.rglob("*.js"))


@pytest.mark.parametrize("entry", ENTRIES)
def test_a_module_comes_after_what_it_imports(entry):
    order = assets.modules(entry)
    assert order[-1] == entry
    for number, name in enumerate(order):
        assert assets.source(name).count('from "') == len(assets.imports(name)), (
            f"{name} imports in a way that cannot be joined"
        )
        for needed in assets.imports(name):
            assert needed in order[:number]


@pytest.mark.skipif(shutil.which("node") is None, reason="node is not installed")
def test_two_modules_may_use_the_same_name_for_themselves(tmp_path):
    one = "const size = 1;\nexport const first = () => size;\n"
    other = 'import { first as given } from "./one.js";\nconst size = 2;\nexport const both = () => [given(), size];\n'
    last = 'import { both } from "./other.js";\nconst size = 3;\nprocess.stdout.write(`${[...both(), size]}`);\n'
    joined = [
        assets.scoped("one.js", one),
        assets.scoped("other.js", other),
        assets.linked("last.js", last),
    ]
    (tmp_path / "joined.mjs").write_text("\n".join(joined))
    assert run_node(tmp_path / "joined.mjs") == "1,2,3"


def test_every_module_is_reached_from_an_entry():
    assert set(MODULES) == {module for entry in ENTRIES for module in assets.modules(entry)}


@pytest.mark.parametrize("entry", ENTRIES)
def test_the_joined_module_imports_nothing_and_has_no_line_comment(entry):
    joined = assets.script(entry)
    assert not re.search(r"^import\b", joined, re.MULTILINE)
    assert not re.search(r"(^|[\s;])//", joined), (
        "a host that joins lines would comment out the rest"
    )
    assert "</script" not in joined


@pytest.mark.skipif(shutil.which("node") is None, reason="node is not installed")
@pytest.mark.parametrize("entry", ENTRIES)
@pytest.mark.parametrize("flat", [False, True], ids=["as it is", "with its lines joined"])
def test_the_joined_module_is_valid_javascript(entry, flat, tmp_path: Path):
    joined = assets.script(entry)
    path = tmp_path / "joined.mjs"
    path.write_text(joined.replace("\n", " ") if flat else joined, encoding="utf-8")
    run_node(path, "--check")


def test_an_english_page_carries_no_other_language():
    assert "集群" in assets.script("replay.js")
    assert not re.search(r"[\u4e00-\u9fff]", assets.script("replay.js", translated=False))


def test_the_style_sheet_asks_for_nothing_from_elsewhere():
    assert not re.search(r"@import|url\(", assets.style())
