"""The adversary of the lab shards."""

import pytest

from tests.harness.suites import lab_suite


@pytest.mark.usefixtures("slow")
def test_the_adversary_replays_the_transfer_of_a_shard_that_has_moved_away_and_returned() -> None:
    suite = lab_suite("shards")
    found = suite.run(
        suite.wrong("takes-any-copy-of-a-shard-that-it-is-waiting-for"), "adversary", 15
    ).violation
    assert found is not None and found.cause == ("Linearizability", "old-copy")
