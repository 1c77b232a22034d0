"""The unit choosing and its lab: the measurements are true, and the briefs force a choice."""

import random
from dataclasses import replace
from itertools import product

import pytest

from labkit import LabkitError
from labkit.authoring.audit import audit
from labkit.authoring.exercise import builder
from labkit.authoring.mutation import MutationSuite
from labkit.catalog import import_file
from labkit.course.notebook.steps import check_step, find_step
from tests.harness.suites import COURSE, lab_suite
from exercises.choose import checks
from exercises.choose.display import report, watch
from exercises.choose.rules import measure
from notebooks.support.choosing.choice import REGIONS, SETTINGS, Choice
from notebooks.support.choosing.experiments import (
    FAULTS,
    forged,
    lagging,
    run,
    simulate,
    throughput,
)
from notebooks.support.choosing.workload import Workload

BRIEFS = {brief.name: brief for brief in checks.BRIEFS}
THREE = ("virginia", "ohio", "oregon")
RAFT = {"design": "raft", "replicas": list(THREE)}


def choices(replicas):
    """Every design with every combination of its settings, up to two shards."""
    sizes = range(1, len(replicas) + 1)
    values = {"write_quorum": sizes, "read_quorum": sizes, "shards": (1, 2)}
    for design, own in SETTINGS.items():
        names = (*own, "tls")
        for chosen in product(*(values.get(name, (False, True)) for name in names)):
            yield Choice(design, replicas, **dict(zip(names, chosen, strict=True)))


@pytest.mark.usefixtures("slow")
@pytest.mark.audit  # a sweep over the choices
def test_no_single_choice_meets_all_briefs():
    """No choice within the smallest budget meets the brief `ledger`."""
    budget = min(brief.servers for brief in checks.BRIEFS)
    placements = [one for count in range(1, budget + 1) for one in product(REGIONS, repeat=count)]
    cheap = [
        choice
        for replicas in placements
        for choice in choices(replicas)
        if choice.servers <= budget
    ]
    assert len(cheap) > 500
    assert not [
        choice for choice in cheap if all(one.met for one in measure(BRIEFS["ledger"], choice))
    ]


def test_the_two_written_solutions_differ_in_every_brief():
    suite = lab_suite("choose")
    one, other = (
        suite.namespace(suite.correct[name])["choices"]
        for name in ("reference", "correct/other-designs")
    )
    assert all(Choice.of(one[name]) != Choice.of(other[name]) for name in BRIEFS)


def test_the_audit_names_a_brief_that_has_no_solution(monkeypatch):
    # a test of another course may have unloaded it
    checks = import_file(COURSE.lab("choose"), "checks")
    monkeypatch.setattr(
        checks, "BRIEFS", [replace(one, servers=2) for one in checks.BRIEFS if one.name == "cart"]
    )
    search = {"search": lab_suite("choose").correct["correct/by-search"]}
    suite = MutationSuite(
        checks.exercise.only("cart"), solution="choices = {}", correct=search, stub="choices = {}"
    )
    assert any(
        "the brief cart has no solution" in problem for problem in audit(suite, range(1)).problems
    )


@pytest.mark.parametrize(
    "change",
    [{"faults": ("flood",)}, {"faults": ()}, {"outage": 10}, {"workload": Workload(("paris",))}],
)
def test_a_brief_that_cannot_be_measured_is_refused(change):
    with pytest.raises(LabkitError):
        replace(BRIEFS["cart"], **change)


@pytest.mark.parametrize(
    ("answer", "expected"),
    [
        ([RAFT], "`choices` must be a dict"),
        ({"session": RAFT}, "there is no brief 'session'"),
        ({"sessions": "raft"}, "a dict with a design and replicas"),
        ({"sessions": RAFT | {"design": "paxos"}}, "the designs are primary-backup, raft"),
        ({"sessions": RAFT | {"design": ["raft"]}}, "there is no design"),
        ({"sessions": RAFT | {"replicas": "ohio"}}, "must be a list of 1 to 9 regions"),
        ({"sessions": RAFT | {"replicas": ["ohio"] * 1000}}, "must be a list of 1 to 9 regions"),
        ({"sessions": RAFT | {"replicas": ["Ohio"]}}, "there is no region 'Ohio'"),
        ({"sessions": RAFT | {"replicas": [{}]}}, "there is no region {}"),
        ({"sessions": RAFT | {"timeout": 500}}, "seconds from 0.1 to 2.0"),
        ({"sessions": RAFT | {"timeout": float("nan")}}, "seconds from 0.1 to 2.0"),
        ({"sessions": RAFT | {"tls": "no"}}, "must be False or True"),
        (
            {"sessions": RAFT | {"shards": 2}},
            "raft has no setting 'shards'; its settings are replicas, timeout",
        ),
        (
            {"sessions": RAFT | {"design": "quorums", "read_quorum": 4}},
            "from 1 to 3, the number of replicas",
        ),
    ],
)
def test_an_invalid_choice_is_explained(answer, expected):
    (part,) = (
        checks.exercise.only("sessions")
        .evaluate(builder({"choices": answer}.get, "choices"), [0])
        .parts
    )
    assert part.points == 0 and expected in part.message
    assert expected in report(answer, "sessions").text


@pytest.mark.usefixtures("slow")
def test_a_verdict_names_every_miss_and_real_systems_and_its_run_can_be_watched():
    answer = {"records": {"design": "crdt", "replicas": ["virginia", "ohio"], "tls": True}}
    (part,) = (
        checks.exercise.only("records")
        .evaluate(builder({"choices": answer}.get, "choices"), [0])
        .parts
    )
    assert part.cause == ("Availability", "slow-failover")
    assert "Also missed: durability, consistency." in part.message and "Riak" in part.message
    assert "a server in" in watch(answer, "records").document["title"]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("fault", FAULTS)
def test_raft_keeps_every_write_and_asynchronous_replication_does_not(fault):
    workload = Workload(("virginia", "tokyo"), shared=True)
    raft, backup = (
        run(Choice(design, THREE), workload, fault, "virginia")
        for design in ("raft", "primary-backup")
    )
    assert (
        any(write.start > raft.struck for write in raft.writes) and not raft.lost and not raft.stale
    )
    assert backup.lost and all(write.server.startswith("virginia") for write in backup.lost)


@pytest.mark.usefixtures("slow")
def test_lagging_replicas_expose_exactly_the_choices_that_can_read_stale_data():
    for choice in (one for one in choices(THREE) if one.tls):
        if choice.design == "quorums":
            fresh = choice.write_quorum + choice.read_quorum > 3
        else:
            fresh = choice.design != "crdt" and (not choice.local_reads or choice.write_quorum == 3)
        probes = [lagging(choice, behind)[1] for behind in choice.groups[0][1:]]
        assert all(len(one.writes) == 1 and one.history[1].end < one.until for one in probes), (
            choice
        )
        assert any(one.stale for one in probes) != fresh, choice
    answer = {"records": RAFT | {"replicas": ["ohio"] * 3, "timeout": 0.1, "local_reads": True}}
    assert "replication to ohio-" in watch(answer, "records").document["title"]


@pytest.mark.usefixtures("slow")
def test_a_watched_run_is_the_one_that_was_measured():
    arguments = Choice("raft", THREE), Workload(THREE), "disaster", "virginia"
    assert simulate(*arguments, trace=True)[1] == run(*arguments)


@pytest.mark.usefixtures("slow")
def test_throughput_follows_the_cost_model():
    crdt = Choice("crdt", THREE)
    alone = Choice("primary-backup", ["ohio"])
    assert throughput(alone) == pytest.approx(1000, rel=0.03)
    assert throughput(replace(alone, tls=True)) == pytest.approx(800, rel=0.03)
    assert throughput(crdt) == pytest.approx(2000 * 3 / 4, rel=0.05)
    synchronous = Choice("primary-backup", THREE, write_quorum=2)
    assert throughput(synchronous, size=10_000) <= 2 * 1_000_000 / 10_000 < throughput(synchronous)


@pytest.mark.parametrize("design", SETTINGS)
def test_tls_stops_a_stranger_and_only_shards_limit_an_insider(design):
    choice = Choice(design, THREE, shards=4 if design == "sharded-raft" else 1)
    secured = replace(choice, tls=True)
    assert forged(choice, insider=False) == forged(choice, insider=True) == 1
    assert (forged(secured, insider=False), forged(secured, insider=True)) == (0, 1 / choice.shards)


@pytest.mark.usefixtures("slow")
@pytest.mark.audit  # a sweep over the choices
def test_random_choices_raise_no_error_and_only_raft_meets_the_locks_brief(capsys):
    rng = random.Random(1)
    lenient = replace(BRIEFS["locks"], servers=12, write_ms=2000, read_ms=2000, outage=3)
    for _ in range(25):
        choice = rng.choice(list(choices(rng.choices(REGIONS, k=rng.randint(1, 4)))))
        choice = replace(choice, timeout=rng.choice((0.1, 0.3, 0.6, 2)), tls=True)
        missed = {one.requirement for one in measure(lenient, choice) if not one.met}
        if "raft" not in choice.design:
            assert missed, choice
        elif not choice.local_reads:
            assert "Consistency" not in missed, choice
    assert capsys.readouterr().err == ""


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "body", "expected"),
    [
        ("estimate the latency", "round_trip(a, b[0])", "such a write takes 220 ms"),
        (
            "estimate the latency",
            "round_trip(a, b[0]) + max(round_trip(b[0], c) for c in b)",
            "once 2 of the 3",
        ),
        (
            "estimate the latency",
            "round_trip(a, b[0]) + min(round_trip(b[0], c) for c in b[1:])",
            "once 3 of the 5",
        ),
        (
            "estimate the latency",
            "round_trip(a, b[0]) + sorted(round_trip(b[0], c) for c in b)[len(b) // 2]",
            "agrees",
        ),
        ("lose a region", "len(a) - 1 >= b", "stops when virginia is destroyed"),
        ("lose a region", "len(a) - a.count(a[0]) >= b", "stops when virginia is destroyed"),
        ("lose a region", "len(set(a)) > b", "goes on whichever region"),
        ("lose a region", "all(sum(x != y for x in a) >= b for y in a)", "agrees"),
    ],
)
def test_a_task_compares_an_estimate_with_the_simulation(step, body, expected):
    wanted = find_step(step)
    code = (
        f"from notebooks.support.choosing.choice import round_trip\n"
        f"def {wanted.writes[0]}(a, b):\n    "
        f"return {body}"
    )
    names = {"__name__": "__main__", "_ih": [code]}
    exec(code, names)
    assert expected in check_step(wanted, names).text
