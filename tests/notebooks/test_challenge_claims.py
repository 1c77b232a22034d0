"""Challenges cannot be won without the idea that they teach."""

import pytest

from labkit.authoring import Attempt
from notebooks.support.atomic_commit.challenges import CHALLENGES as COMMIT
from notebooks.support.elections_and_leases.challenges import CHALLENGES as LEASE
from notebooks.support.files.challenges import CHALLENGES as FILES

# One moment during each message of a transaction, or of an order.
MOMENTS = [0.02 + 0.04 * hop for hop in range(10)]


@pytest.mark.parametrize("victim", ["agency", "airline", "hotel"])
def test_a_crash_alone_does_not_split_three_phase_commit(victim: str):
    for moment in MOMENTS:
        attempt = Attempt(COMMIT[0])
        attempt.run(moment)
        attempt.crash(victim)
        attempt.run(1.0)
        assert attempt.achievement is None, moment


def test_two_phase_commit_blocks_a_company_until_the_partition_heals():
    attempt = Attempt(COMMIT[0], goal_index=1)
    attempt.run(0.18)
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


def test_both_orders_are_confirmed_and_kept_if_nobody_interferes():
    for moment in MOMENTS:
        attempt = Attempt(LEASE[0])
        attempt.press("Ann orders")
        attempt.run(moment)
        attempt.press("Bob orders")
        attempt.run(1.0)
        assert [order.outcome for order in attempt.cluster.history] == ["ok", "ok"], moment
        assert attempt.cluster.nodes["storage"].value == ["Ann", "Bob"]


def test_a_clock_check_defeats_the_pause_that_beats_a_plain_lease():
    attempt = Attempt(LEASE[0], goal_index=1)
    LEASE[0].goals[0].solution(attempt)
    attempt.run(1.0)
    assert attempt.achievement is None
