"""Remembers the runs that a program has passed, so that `check` and `submit` do not repeat them.

A notebook keeps them in its globals. Those of a source file are also stored with the learner's
progress, for the next command. That is only a convenience: the grader never reads them.
"""

from __future__ import annotations

import os
import sys
from collections.abc import MutableMapping
from typing import Any

import msgspec

from labkit.authoring.hunts import Finding
from labkit.authoring.measure import Measurement
from labkit.authoring.parts import PassedRuns
from labkit.authoring.survived import Survived
from labkit.course.files.versions import mark_version
from labkit.course.notebook import progress
from labkit.course.program.assembly import Program
from labkit.engine.stdlib.quiet import Muted
from labkit.explore.runs.repeatability import HASH_SEED
from labkit.explore.searches.batches import RunReport
from labkit.explore.searches.search import RunSummary

# The notebook's global variable that maps the conditions of a program's runs to its `PassedRuns`.
PASSED_RUNS_VARIABLE = "_labkit_passed_runs"


class _StoredRun(msgspec.Struct, kw_only=True, omit_defaults=True):
    """One item of `PassedRuns`. JSON has no infinity, so a measurement's `value` is text."""

    part: str
    seed: int
    events: int
    ended: str
    survived: Survived
    muted: Muted
    value: str = ""
    traffic: list[tuple[tuple[str, str], float]] = []
    finding: Finding | None = None

    @classmethod
    def of(cls, part: str, report: RunReport, muted: Muted) -> _StoredRun:
        outcome, survived = report.observation
        measurement = outcome if isinstance(outcome, Measurement) else None
        return cls(
            part=part,
            seed=report.summary.seed,
            events=report.summary.events,
            ended=report.summary.ended,
            survived=survived,
            muted=muted,
            value="" if measurement is None else repr(measurement.value),
            traffic=[] if measurement is None else list(measurement.traffic.items()),
            finding=outcome if isinstance(outcome, Finding) else None,
        )

    def report(self) -> RunReport:
        summary = RunSummary(
            seed=self.seed, events=self.events, violation=None, ended=self.ended, undecided=""
        )
        measurement = Measurement(float(self.value), dict(self.traffic)) if self.value else None
        return RunReport(summary, (measurement or self.finding, self.survived))


class PassesOfFile(progress.Record, frozen=True):
    """The runs of the lab called `name` that the last source file has passed."""

    is_cache = True

    conditions: tuple[str, ...]
    runs: list[_StoredRun]


class Passes:
    """The runs of a lab that one program has passed.

    Args:
        lab: The lab's name.
        program: The program.
        notebook: The globals of the notebook, or of the source file.

    Attributes:
        runs: The runs. A check adds to them.
    """

    def __init__(self, lab: str, program: Program, notebook: MutableMapping[str, Any]):
        self._lab = lab
        self._conditions = (lab, mark_version(lab), program.fingerprint, sys.version)
        # With another hash seed, sets have another order in each process.
        is_repeatable = os.environ.get("PYTHONHASHSEED") == HASH_SEED
        self._is_stored = program.is_file and is_repeatable and progress.is_learners(notebook)
        self.runs: PassedRuns = {}
        if self._is_stored:
            self.runs = self._load()
        elif program.cells:  # Outside a notebook, the code is not known.
            runs_by_conditions = notebook.setdefault(PASSED_RUNS_VARIABLE, {})
            self.runs = runs_by_conditions.setdefault(self._conditions, {})

    def store(self) -> None:
        """Keep the runs for the next command. Call this once they are known to be repeatable."""
        if not self._is_stored:
            return
        runs = [
            _StoredRun.of(part, report, muted)
            for (part, _), (report, muted) in self.runs.items()
            # A warning names lines, which an edit may move without changing the program.
            if not report.summary.undecided and not report.summary.warnings
        ]
        progress.save(PassesOfFile(self._conditions, runs, name=self._lab))

    def forget(self) -> None:
        """Drop all runs, because the same seed may give another run next time."""
        self.runs.clear()
        if self._is_stored:
            progress.delete(PassesOfFile, self._lab)

    def _load(self) -> PassedRuns:
        record = progress.load(PassesOfFile, self._lab)
        if record is None or record.conditions != self._conditions:
            return {}
        return {(run.part, run.seed): (run.report(), run.muted) for run in record.runs}
