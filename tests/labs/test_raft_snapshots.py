"""Rules of the lab raft-snapshots."""

import pytest

from labkit import Cluster, Node
from labkit.catalog import cells
from tests.harness.suites import COURSE, lab_suite


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("part", ["small", "behind"])
def test_a_log_that_is_hidden_on_the_disk_exceeds_the_limit(part: str) -> None:
    suite = lab_suite("raft-snapshots")
    violation = suite.run(suite.wrong("hides-a-compressed-log-on-its-disk"), part, 0).violation
    assert violation is not None and violation.cause == ("Disk limit", "too-large")


@pytest.mark.usefixtures("slow")
def test_a_snapshot_may_reach_beyond_the_discarded_entries_and_the_commit_index() -> None:
    suite = lab_suite("raft-snapshots")
    assert (
        suite.run(suite.correct["correct/keeps-trailing-entries"], "restarts", 0).violation is None
    )


def test_the_cell_that_plays_says_so_if_no_leader_is_elected(
    capsys: pytest.CaptureFixture[str],
) -> None:
    class Idle(Node):
        role = "follower"

    notebook = cells.read(COURSE.lab("raft-snapshots").notebook)
    (play,) = [cell.source for cell in notebook.cells if cell.id == "play"]
    exec(play, {"Cluster": Cluster, "Raft": Idle})
    assert "No leader was elected" in capsys.readouterr().out
