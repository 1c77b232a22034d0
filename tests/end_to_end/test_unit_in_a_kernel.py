"""A learner opens the first unit, and runs all of its cells in a real kernel."""

import pytest

from labkit.view.shared_player import holds_player
from tests.harness.suites import COURSE
from tests.notebooks.test_walkthroughs import assert_small_enough
from tools.executor import complaints, execute


@pytest.mark.usefixtures("subprocesses")
def test_the_first_unit_runs_without_an_error_and_shows_its_animations() -> None:
    executed = execute(COURSE.units[0].notebook)
    assert not complaints(executed)
    assert_small_enough(executed)

    outputs = [output for cell in executed.cells for output in cell.get("outputs", [])]
    html_outputs = [output.get("data", {}).get("text/html", "") for output in outputs]
    assert any('class="labkit-replay"' in html for html in html_outputs)
    assert any(map(holds_player, outputs))
