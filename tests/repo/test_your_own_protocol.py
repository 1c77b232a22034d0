"""The tutorial docs/your-own-protocol.md runs, and its searches end as the text says."""

import re
from pathlib import Path
from typing import Any

import pytest

import labkit.explore
from labkit.explore import explore

PAGE = (Path(__file__).parents[2] / "docs" / "your-own-protocol.md").read_text("utf-8")
PROGRAM = "\n".join(re.findall(r"^```python\n(.*?)^```", PAGE, re.DOTALL | re.MULTILINE))
# Enough for each of the tutorial's bugs, and far fewer than it asks for.
RUNS = 60


def short_search(*args: Any, runs: int) -> labkit.explore.Report:
    return explore(*args, runs=min(runs, RUNS), workers=1, progress=False)


@pytest.mark.usefixtures("slow")
def test_each_search_has_the_outcome_that_the_text_describes(monkeypatch) -> None:
    monkeypatch.setattr(labkit.explore, "explore", short_search)
    names: dict[str, Any] = {"__name__": "tutorial"}
    exec(PROGRAM, names)

    assert names["unreliable_network"].outcome == "holds"
    assert names["fixed"].outcome == "holds"
    for name in ("crashing_servers", "jumping_clocks", "pausing_workers"):
        assert names[name].counterexample.violation.property == "mutual_exclusion", name
    assert names["crashing_servers"].counterexample.faults.only("restart")
    names["test_a_job_is_done_while_one_server_is_down"]()
