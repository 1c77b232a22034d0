"""The unit "Testing real systems": what its recordings show, what it says about live runs, and its
tasks.
"""

import re
from dataclasses import replace

import pytest

from labkit import LabkitError
from labkit.authoring import Seeded
from labkit.catalog import current_course
from labkit.checkers import timeline
from labkit.testbed import EngineError, Etcd, Valkey
from tests.harness.references import reference_module
from notebooks.support.real_systems import steps, trials
from notebooks.support.real_systems.experiments import register_test
from notebooks.support.real_systems.simulated import LocalReads, Simulated

LOST_WRITES = Seeded(steps.finds_lost_writes)
BY_NAME = {experiment.name: experiment for experiment in trials.EXPERIMENTS}


@pytest.mark.parametrize("name", BY_NAME)
def test_a_recording_shows_what_the_unit_says(name: str) -> None:
    found = trials.recorded(BY_NAME[name])
    assert trials.is_expected(BY_NAME[name], found)
    assert found.picture.outcome == ("violated" if BY_NAME[name].anomaly else "holds")
    if name == "repeatable-read":
        assert "lost update" not in found.picture.examples
    elif not BY_NAME[name].anomaly:  # the guarantee had a cost, so it was really tested
        assert found.picture.counts["failed" if name == "serializable" else "unknown"] > 0


def test_a_recording_is_announced_and_other_settings_have_none(
    capsys: pytest.CaptureFixture[str],
) -> None:
    assert trials.trial(register_test, Etcd()).source.startswith("Recording of etcd")
    assert "not a live run" in capsys.readouterr().out
    with pytest.raises(LabkitError, match="no recording"):
        trials.trial(register_test, Valkey(wait=2))


@pytest.mark.parametrize(
    ("name", "runs", "source", "said"),
    [
        ("etcd-serializable", ["etcd", "etcd-serializable"], "Live", "A live test"),
        ("etcd", ["etcd-serializable"], "Recording", "did not show the expected result"),
        ("etcd", [EngineError("it broke")], "Recording", "it broke"),
    ],
)
def test_only_a_live_run_that_showed_nothing_is_repeated(
    name, runs, source, said, monkeypatch, capsys
) -> None:
    left = list(runs)

    def run(experiment: trials.Experiment) -> trials.Trial:
        if isinstance(outcome := left.pop(0), Exception):
            raise outcome
        return replace(trials.recorded(BY_NAME[outcome]), source="Live run")

    monkeypatch.setattr(trials, "_why_not_live", lambda engine: "")
    monkeypatch.setattr(trials, "_run", run)
    monkeypatch.setattr(Etcd, "version", lambda self: "etcd")
    found = trials.trial(register_test, BY_NAME[name].engine)
    assert not left and found.source.startswith(source) and said in capsys.readouterr().out
    assert (found.surprise is not None) == ("expected" in said)


@pytest.mark.usefixtures("slow")
def test_the_test_of_etcd_tells_correct_simulated_stores_from_a_broken_one() -> None:
    lab = reference_module(current_course().lab("replicated-store"))
    stores = [
        Simulated(),
        Simulated(lab.Server, lab.Clerk, lab.Get, lab.Put),
        Simulated(LocalReads),
    ]
    for store in stores:
        register_test(store)
    pictures = [timeline(store.history()) for store in stores]
    assert [picture.outcome for picture in pictures] == ["holds", "holds", "violated"]
    assert all(picture.reads > 10 and picture.acknowledged > 10 for picture in pictures)


def missing(*outcomes: str):
    return lambda h: [
        op.value
        for op in h
        if op.f == "add" and op.type in outcomes and op.value not in [*h][-1].result
    ]


def in_turn(inject: str, repair: str, seconds: float, ids: slice = slice(None)):
    def nemesis(cluster) -> None:
        cluster.run(0.5)
        for id in cluster.ids[ids]:
            getattr(cluster, inject)(id)
            cluster.run(seconds)
            if repair:
                getattr(cluster, repair)(*[id] * (repair != "heal"))
            cluster.run(0.5)

    return nemesis


def crashes_n1_and_cuts_off_n2(cluster) -> None:
    in_turn("crash", "restart", 1, slice(1))(cluster)
    in_turn("partition", "heal", 0.05, slice(1, 2))(cluster)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("check", "answer", "said"),
    [
        (LOST_WRITES, missing("ok", "info"), "13 as lost, but its outcome was unknown"),
        (LOST_WRITES, missing("ok", "fail"), "14 as lost, but it failed"),
        (LOST_WRITES, missing(), "adding 12 was acknowledged"),
        (LOST_WRITES, lambda history: 2, "Return the numbers themselves"),
        (LOST_WRITES, lambda history: {12, 17}, "12 as lost, but nobody added it"),
        (LOST_WRITES, lambda history: filter(None, missing("ok")(history)), "adding 0 was ack"),
        (LOST_WRITES, lambda history: missing("ok")(history)[:5], "you do not report it"),
        (steps.exposes_stale_reads, lambda cluster: cluster.run(1), "no fault"),
        (steps.exposes_stale_reads, lambda cluster: cluster.leader(), "has no `leader`"),
        (
            steps.exposes_stale_reads,
            in_turn("partition", "heal", 0.05),
            "No other server was elected",
        ),
        (
            steps.exposes_stale_reads,
            in_turn("partition", "heal", 2, slice(1)),
            "first leader was n2, no read was stale. No other server was elected",
        ),
        (steps.exposes_stale_reads, crashes_n1_and_cuts_off_n2, "partitions cut n1 off"),
        (steps.exposes_stale_reads, in_turn("crash", "restart", 1), "while it is down"),
        (steps.exposes_stale_reads, in_turn("partition", "", 1.5), "left a fault in place"),
    ],
)
def test_a_wrong_answer_is_told_why(check, answer, said: str) -> None:
    with pytest.raises(AssertionError, match=said):
        check(lambda name: answer)


@pytest.mark.usefixtures("slow")
def test_other_correct_answers_pass() -> None:
    assert "the same" in LOST_WRITES(lambda name: missing("ok"))
    assert "exposes the bug" in steps.exposes_stale_reads(
        lambda name: in_turn("partition", "heal", 1.2)
    )


def test_the_unit_links_to_the_manual_of_the_recorded_etcd() -> None:
    notebook = current_course().unit("real-systems").solved.read_text(encoding="utf-8")
    linked_versions = set(re.findall(r"etcd\.io/docs/v([\d.]+)/", notebook))
    recording = trials.recorded(BY_NAME["etcd"])
    (recorded_version,) = re.findall(r"etcd (\d+\.\d+)", recording.source)
    assert linked_versions == {recorded_version}
