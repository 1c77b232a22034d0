"""The tutorial docs/first-cluster.md runs as it stands, and the fix that it suggests works."""

import re
from pathlib import Path

import pytest

PAGE = (Path(__file__).parents[2] / "docs" / "first-cluster.md").read_text("utf-8")
PROGRAM = "\n".join(re.findall(r"^```python\n(.*?)^```", PAGE, re.DOTALL | re.MULTILINE))


@pytest.mark.usefixtures("slow")
def test_the_search_finds_the_reordering_that_the_text_describes() -> None:
    names = {"__name__": "tutorial"}
    exec(PROGRAM, names)
    assert "n2 goes back to 1" in str(names["found"])


@pytest.mark.usefixtures("slow")
def test_the_suggested_fix_passes_the_search() -> None:
    (fix,) = re.findall(r"`(self\.count = [^`]+)`", PAGE)
    edits = {
        "self.count = msg.value": fix,
        "assert found": "assert not found",
        "[never_decreases], slow_network": "[never_decreases], slow_network, runs=50",
    }
    fixed = PROGRAM
    for old, new in edits.items():
        assert old in fixed
        fixed = fixed.replace(old, new)
    exec(fixed, {"__name__": "tutorial"})
