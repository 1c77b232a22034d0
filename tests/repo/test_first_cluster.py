"""The tutorial docs/first-cluster.md runs as it stands, and the fix that it suggests works."""

import re
from pathlib import Path

import pytest

PAGE = (Path(__file__).parents[2] / "docs" / "first-cluster.md").read_text("utf-8")
PROGRAM = "\n".join(re.findall(r"^```python\n(.*?)^```", PAGE, re.DOTALL | re.MULTILINE))


def test_the_search_finds_the_reordering_that_the_text_describes() -> None:
    names = {"__name__": "tutorial"}
    exec(PROGRAM, names)
    assert "n2 goes back to 1" in str(names["found"])


@pytest.mark.usefixtures("sweep")
def test_the_suggested_fix_passes_the_search() -> None:
    (fix,) = re.findall(r"`(self\.count = [^`]+)`", PAGE)
    fixed = PROGRAM.replace("self.count = msg.value", fix).replace(
        "assert found", "assert not found"
    )
    exec(
        fixed.replace("[never_decreases], size=2", "[never_decreases], size=2, runs=50"),
        {"__name__": "tutorial"},
    )
