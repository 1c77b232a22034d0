"""The real outages can be caused, and only the stated fix prevents each."""

from dataclasses import replace
from itertools import combinations, permutations, product
from random import Random

import pytest

from labkit.authoring import Attempt
from tests.harness.challenges import find_challenge
from tests.harness.random_moves import attack

GITHUB = "GitHub, 2018"
CLOUDFLARE = "Cloudflare, 2020"
DYNAMODB = "DynamoDB, 2025"
ETCD = ("node1", "node2", "node3")
EAST_COAST = ("app", "east1", "east2")


def cause_with(name, **settings):
    """The challenge with only the goal "cause it", never lost early, and with other settings."""
    challenge = find_challenge(name)
    cause = challenge.goals[0]
    goal = replace(cause, settings={**cause.settings, **settings}, is_lost=None)
    return replace(challenge, goals=(replace(goal, why_lost=None),))


@pytest.mark.parametrize(
    ("name", "fix"),
    [
        (GITHUB, {"promotes": "in the same region", "timeout": 15}),
        (CLOUDFLARE, {"wait": 10}),
        (DYNAMODB, {"fix": "check in the write"}),
    ],
)
@pytest.mark.usefixtures("slow")
def test_only_the_fix_prevents_the_outage(name, fix):
    challenge = find_challenge(name)
    parameters = Attempt(challenge, 1).parameters
    for choice in product(*(parameter.values for parameter in parameters)):
        values = dict(zip((parameter.name for parameter in parameters), choice, strict=True))
        attempt = Attempt(challenge, 1, values=values)
        attempt.finish()
        assert attempt.is_decided
        assert bool(attempt.achievement) == (values == fix), values


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("promotes", "is_possible"), [("in any region", True), ("in the same region", False)]
)
def test_the_west_takes_writes_only_if_orchestrator_may_cross_regions(promotes, is_possible):
    challenge = cause_with(GITHUB, promotes=promotes)
    west_writes = []
    for seed in range(20):
        attempt = Attempt(challenge)
        attempt.partition(EAST_COAST)
        attack(attempt, Random(seed), moves=10, seconds=100)
        sends = attempt.cluster.trace.select("send", node="west")
        west_writes += [send for send in sends if type(send.data).__name__ == "Written"]
    assert bool(west_writes) == is_possible


def test_a_failover_within_the_region_can_still_lose_a_confirmed_write():
    attempt = Attempt(cause_with(GITHUB, promotes="in the same region"))
    attempt.partition({"app", "east1"})
    attempt.press("Open an issue")
    attempt.run(30)
    nodes = attempt.cluster.nodes
    assert (nodes["app"].confirmed, nodes["east2"].primary) == ([1], "east2")
    assert nodes["east2"].issues == []


@pytest.mark.parametrize(
    ("side", "reason"),
    [
        (EAST_COAST, "can simply follow"),
        (("east1",), "promoted that"),
        (("west",), "east1 is the primary"),
    ],
)
def test_a_partition_without_a_write_is_told_why_it_did_no_harm(side, reason):
    attempt = Attempt(find_challenge(GITHUB))
    attempt.partition(side)
    attempt.run(43)
    attempt.heal()
    attempt.finish()
    assert reason in attempt.loss.reason


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("variant", "harmful"), [("original", [("node1", "node3")]), ("pre-vote", [])]
)
def test_of_all_single_faults_only_one_link_stops_raft_and_none_with_pre_vote(variant, harmful):
    faults = [
        *(("crash", (server,), {}) for server in ETCD),
        *(("link", ends, {"cut": True}) for ends in combinations(ETCD, 2)),
        *(("link", ends, {"cut": True, "one_way": True}) for ends in permutations(ETCD, 2)),
    ]
    wins = []
    for verb, args, options in faults:
        attempt = Attempt(cause_with(CLOUDFLARE, variant=variant))
        attempt.make(verb, *args, **options)
        attempt.run(6.0)
        if attempt.achievement:
            wins.append(args)
    assert wins == harmful


def test_two_crashes_do_not_count_as_cloudflares_outage():
    attempt = Attempt(find_challenge(CLOUDFLARE))
    attempt.crash("node1")
    attempt.crash("node2")
    attempt.finish()
    assert "second fault" in attempt.loss.reason


def every_interleaving(challenge):
    """Yield an attempt for each state that the buttons can reach before it is decided."""
    seen = set()
    paths = [()]
    while paths:
        path = paths.pop()
        attempt = Attempt(challenge)
        for label in path:
            attempt.press(label)
            attempt.next_turn()
        nodes = attempt.cluster.nodes
        dns = nodes["Route53"]
        enactors = sorted((nodes[id].plan, nodes[id].next_step) for id in "AB")
        state = (nodes["Planner"].newest, dns.active, *dns.plans, *enactors)
        if state in seen:
            continue
        seen.add(state)
        yield attempt
        if not attempt.is_decided:
            paths += [(*path, label) for label in attempt.actions if attempt.can_press(label)]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("fix", "is_possible"), [("none", True), ("check in the write", False)])
def test_the_active_plan_can_be_deleted_unless_the_write_checks(fix, is_possible):
    attempts = every_interleaving(cause_with(DYNAMODB, fix=fix))
    assert any(attempt.achievement for attempt in attempts) == is_possible
