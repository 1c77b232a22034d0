"""`trial`: runs a test on a real system if it is installed, and otherwise opens a recording of the
same test.

With the variable LABKIT_RECORDINGS set, it always uses the recordings. `record()` replaces them.
"""

from __future__ import annotations

import json
import math
import os
import time
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path
from statistics import median
from typing import Any

from labkit import LabkitError
from labkit.check import History, Op, Undecided, timeline
from labkit.testbed import Engine, EngineError, Etcd, Postgres, RealCluster, Valkey

from .experiments import register_test, replica_test, set_test, transaction_test

RECORDINGS = Path(__file__).with_name("recordings")
BUDGET = 30.0  # seconds for a live experiment, with its retries
Test = Callable[[RealCluster], None]


@dataclass(frozen=True)
class Experiment:
    """A test of one configuration.

    anomaly: the one that it is expected to show, or "" if the history should hold.
    """

    name: str
    setting: str
    test: Test
    engine: Engine
    anomaly: str = ""


EXPERIMENTS = (
    Experiment("valkey", "without WAIT", set_test, Valkey(), "lost write"),
    Experiment("valkey-wait", "with WAIT 1", set_test, Valkey(wait=1)),
    Experiment("etcd", "default reads", register_test, Etcd()),
    Experiment(
        "etcd-serializable",
        "serializable reads",
        register_test,
        Etcd(serializable=True),
        "stale read",
    ),
    Experiment("read-committed", "read committed", transaction_test, Postgres(), "lost update"),
    Experiment(
        "repeatable-read",
        "repeatable read",
        transaction_test,
        Postgres(isolation="repeatable read"),
        "write skew",
    ),
    Experiment(
        "serializable", "serializable", transaction_test, Postgres(isolation="serializable")
    ),
    Experiment("replica", "asynchronous replica", replica_test, Postgres(), "stale read"),
    Experiment(
        "replica-synchronous", "synchronous replica", replica_test, Postgres(synchronous=True)
    ),
)


@dataclass(frozen=True)
class Trial:
    """The history of one experiment.

    source: what ran. surprise: a live run that this recording stands in for.
    """

    setting: str
    source: str
    history: History
    surprise: Trial | None = None

    @cached_property
    def picture(self) -> Any:
        """The history over time, with its counts and its verdict (`labkit.check.timeline`)."""
        level = "serializable" if any(op.f == "txn" for op in self.history) else None
        return timeline(self.history, title=f"{self.source}: {self.setting}", consistency=level)

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> dict[str, str]:
        bundles = [one.picture._repr_mimebundle_() for one in (self.surprise, self) if one]
        return {
            kind: "\n".join(bundle[kind] for bundle in bundles)
            for kind in ("text/plain", "text/html")
        }


def trial(test: Test, engine: Engine) -> Trial:
    """Run `test` on a new cluster of `engine`, or use its recording, and print which of the two it
    was.

    Raises LabkitError if the engine cannot run and there is no recording of this test with these
    settings.
    """
    known = next((one for one in EXPERIMENTS if (one.test, one.engine) == (test, engine)), None)
    if known is None:
        if reason := _why_not_live(engine):
            raise LabkitError(f"There is no recording of this test with {engine}. {reason}")
        return _run(Experiment("", str(engine), test, engine))
    recording = recorded(known)
    if reason := _why_not_live(engine):
        is_first = known is next(one for one in EXPERIMENTS if one.engine.name == engine.name)
        print(f"{recording.source}, not a live run.", *[reason] * is_first)
        return recording
    print(f"Testing {engine.version()} on this computer. This takes about ten seconds.")
    try:
        live = run_live(known)
    except (EngineError, Undecided) as error:
        print(f"The live run failed, so you will see a recording instead. The cause: {error}")
        return recording
    if is_expected(known, live):
        return live
    print(
        "The live run did not show the expected result. You will see it, followed by a recording "
        "that does."
    )
    return replace(recording, surprise=live)


def _why_not_live(engine: Engine) -> str:
    return (
        "The variable LABKIT_RECORDINGS is set."
        if os.environ.get("LABKIT_RECORDINGS")
        else engine.missing()
    )


def is_expected(experiment: Experiment, found: Trial) -> bool:
    """Whether a run shows what its experiment is meant to show."""
    return (
        experiment.anomaly in found.picture.examples
        if experiment.anomaly
        else found.picture.outcome == "holds"
    )


def run_live(experiment: Experiment) -> Trial:
    """Run an experiment, and again if it showed nothing and there is time.

    An unexpected violation is never retried.
    """
    end = time.monotonic() + BUDGET
    while True:
        began = time.monotonic()
        try:
            found = _run(experiment)
        except Undecided:
            if 2 * time.monotonic() - began > end:
                raise
            continue
        is_news = not experiment.anomaly and found.picture.outcome == "violated"
        if is_expected(experiment, found) or is_news or 2 * time.monotonic() - began > end:
            return found


def _run(experiment: Experiment) -> Trial:
    with RealCluster(experiment.engine) as cluster:
        experiment.test(cluster)
    return Trial(
        experiment.setting, f"Live run of {experiment.engine.version()}", cluster.history()
    )


def recorded(experiment: Experiment) -> Trial:
    """The recording of an experiment."""
    version = json.loads((RECORDINGS / "versions.json").read_bytes())[experiment.name]
    history = History.open(RECORDINGS / f"{experiment.name}.jsonl.gz")
    return Trial(experiment.setting, f"Recording of {version}", history)


def record() -> None:
    """Replace all recordings with live runs.

    Raises LabkitError, and writes nothing, after an unexpected result.
    """
    runs = [run_live(experiment) for experiment in EXPERIMENTS]
    for experiment, found in zip(EXPERIMENTS, runs, strict=True):
        if not is_expected(experiment, found):
            raise LabkitError(
                f"{experiment.name} did not show the expected result: {found.picture.sentence}"
            )
    for experiment, found in zip(EXPERIMENTS, runs, strict=True):
        found.history.save(RECORDINGS / f"{experiment.name}.jsonl.gz")
    versions = {experiment.name: experiment.engine.version() for experiment in EXPERIMENTS}
    (RECORDINGS / "versions.json").write_text(
        json.dumps(versions, indent=2) + "\n", encoding="utf-8"
    )


def cost(f: str, *trials: Trial) -> str:
    """A Markdown table: the latency of the operations `f` before the partition, and their success
    during it.
    """
    rows = [
        f"| | median latency of {f}, before the partition | successful during the partition |",
        "|---|---|---|",
    ]
    for one in trials:
        fault = next(fault for fault in one.history.faults if fault.kind == "partition")
        start = fault.start
        end = math.inf if fault.end is None else fault.end
        operations = [op for op in one.history if op.f == f]
        before = [op for op in operations if op.type == "ok" and (op.completed or 0) < start]
        during = [op for op in operations if start < op.invoked < end]
        successful = sum(op.type == "ok" and (op.completed or 0) < end for op in during)
        rows.append(f"| {one.setting} | {_latency(before)} | {successful} of {len(during)} |")
    return "\n".join(rows)


def aborts(*trials: Trial) -> str:
    """A Markdown table: the anomalies at each isolation level, and how many transactions it
    aborted.
    """
    rows = ["| isolation level | anomalies found | aborted transactions |", "|---|---|---|"]
    for one in trials:
        aborted = f"{one.picture.counts['failed']} of {len(one.history)}"
        rows.append(f"| {one.setting} | {', '.join(one.picture.examples) or 'none'} | {aborted} |")
    return "\n".join(rows)


def _latency(operations: list[Op]) -> str:
    seconds = [op.end - op.time for op in operations if op.end is not None and op.time is not None]
    return f"{1000 * median(seconds):.1f} ms" if seconds else "none succeeded"
