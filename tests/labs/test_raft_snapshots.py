"""Rules of the lab raft-snapshots."""

import pytest

from labkit import Cluster, Node
from labkit.catalog import cells
from labkit.course.program.definitions import statements
from labkit.course.program.given import given_messages
from tests.harness.suites import COURSE, lab_suite


def message_definitions(lab: str) -> dict[str, str]:
    given = statements(lab_suite(lab).given)
    definitions = {name: statement.text for statement in given for name in statement.binds}
    return {name: definitions[name] for name in given_messages(given)}


def test_the_given_messages_are_those_of_raft_log_and_install_snapshot() -> None:
    messages = message_definitions("raft-snapshots")
    del messages["InstallSnapshot"]
    assert messages == message_definitions("raft-log")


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
