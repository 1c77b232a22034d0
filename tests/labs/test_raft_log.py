"""Rules of the lab raft-log."""

import pytest

from tests.harness.suites import lab_suite


@pytest.mark.usefixtures("slow")
def test_a_follower_may_crash_just_after_it_has_saved_a_later_leaders_entries() -> None:
    suite = lab_suite("raft-log")
    run = suite.run(suite.correct["correct/task-per-follower"], "adversary", 536)

    # In this run, n1 replaces three acknowledged entries by one, and crashes in that step.
    crash = next(event for event in run.trace.select("crash") if event.time > 1.9)
    last_write = run.trace[crash.seq - 1]
    assert (last_write.node, len(last_write.data["log"])) == ("n1", 1)
    assert run.violation is None
