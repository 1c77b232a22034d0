"""Challenges cannot be won without the idea that they teach."""

from dataclasses import replace

import pytest

from labkit.authoring import Attempt
from notebooks.support.atomic_commit.challenges import CHALLENGES as COMMIT
from notebooks.support.files.challenges import CHALLENGES as FILES

# One moment during each message of a transaction.
MOMENTS = [0.04 * hop for hop in range(10)]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("victim", ["agency", "airline", "hotel"])
def test_a_crash_alone_does_not_split_three_phase_commit(victim: str):
    sparing_nobody = replace(COMMIT[1], goals=(replace(COMMIT[1].goals[2], spares=()),))
    for moment in MOMENTS:
        attempt = Attempt(sparing_nobody)
        attempt.run(moment)
        attempt.crash(victim)
        attempt.run(1.0)
        assert attempt.achievement is None, moment


def test_two_phase_commit_blocks_a_company_until_the_partition_heals():
    attempt = Attempt(COMMIT[1], goal_index=1)
    attempt.run(0.16)
    attempt.partition({"hotel"})
    attempt.run(3.0)
    assert attempt.cluster.nodes["hotel"].state == "uncertain"

    attempt.heal()
    attempt.run(1.0)
    assert attempt.cluster.nodes["hotel"].state == "committed"


@pytest.mark.parametrize("survivor", ["n1", "n2", "n3", "n4", "n5"])
def test_no_chunk_server_has_the_whole_file_without_repair(survivor: str):
    attempt = Attempt(FILES[0])
    for node in attempt.cluster.ids:
        if node not in (survivor, "master"):
            attempt.crash(node)
    attempt.run(1.0)
    assert attempt.achievement is None
    assert attempt.status.endswith("Chunks lost: 2.")
