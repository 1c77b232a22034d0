"""The worked example of docs/when-a-check-fails.md fails as the page says."""

import re
import runpy
from pathlib import Path

import pytest

from labkit.explore.counterexamples import last_failure

PAGE = (Path(__file__).parents[2] / "docs" / "when-a-check-fails.md").read_text("utf-8")


def first_block(language: str) -> str:
    return re.findall(rf"```{language}\n(.*?)```", PAGE, re.DOTALL)[0]


@pytest.mark.usefixtures("slow")
def test_the_example_leads_from_the_verdict_to_the_step_that_the_page_names(tmp_path: Path) -> None:
    program = tmp_path / "party.py"
    program.write_text(first_block("python"))
    runpy.run_path(str(program))
    counterexample = last_failure.recall()
    for line in first_block("text").splitlines():
        assert line in counterexample.text()

    party = counterexample.recording.steps[11 - 1]
    (read,) = [read for read in party.reads if read.name == "self.replies"]
    assert (read.value, read.writer) == ("1", 7)
    assert counterexample.recording.steps[7 - 1].text == party.text == "receives Accept() from n3"
