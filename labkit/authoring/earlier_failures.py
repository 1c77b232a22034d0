"""Judges a part after an edit: its earlier failures come first, and then its ordinary runs."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from functools import partial

import msgspec

from labkit.authoring.parts import Judge, ModelCheckedPart, Part
from labkit.authoring.result import PartResult
from labkit.engine.trace.descriptions import count_of
from labkit.explore.counterexamples.counterexample_view import Remark
from labkit.explore.runs.experiment import Experiment, Plan, Run
from labkit.explore.runs.saved_plan import SavedPlan
from labkit.explore.searches.retrying import Outline, Retrial, retry_similar, similar_runs

# A bug may hide behind a newer one, so a part remembers several failures. Each costs a search of
# similar runs.
MAX_FAILURES_PER_PART = 3


class EarlierFailure(msgspec.Struct, frozen=True):
    """A run in which an earlier version of the program violated a rule.

    Attributes:
        plan: The plan of the run that was shown.
        outline: The course of that run, if it is known.
        is_settled: Whether the whole part has passed since. Then only the run itself is repeated.
    """

    plan: SavedPlan
    outline: Outline | None
    is_settled: bool = False


def judge_again(
    part: Part | ModelCheckedPart,
    judge: Judge,
    seeds: Sequence[int],
    failures: Sequence[EarlierFailure],
) -> PartResult:
    """Like `part.judge(judge, seeds)`, but first retry the part's failures, the latest first."""
    if not failures or not isinstance(part, Part):  # A model checker tries every run anyway.
        return part.judge(judge, seeds)

    experiment = part.experiment(judge.build)
    findings: list[str] = []
    retried_runs = 0
    for failure in failures:
        retrial = _retry(part, judge, experiment, failure)
        if retrial.failing_run is not None:
            assert retrial.violation is not None
            judge.alert(retrial.violation)
            plan = retrial.failing_run.plan
            if plan != Plan(plan.seed):  # No seed reproduces it, so it needs a counterexample.
                judge.reported_causes.discard(retrial.violation.cause)
            result = part.failed(judge, retrial.failing_run, retrial.runs)
            remark = _remark_on_failure([*findings, *retrial.findings])
            return replace(result, retried=remark, is_standard=False)
        if not failure.is_settled:
            findings += retrial.findings
            retried_runs += retrial.runs

    result = part.judge(judge, seeds)
    if not findings:
        return result
    if result.cause is not None:
        remark = _remark_on_failure([*findings, "But an ordinary run fails."])
        return replace(result, retried=remark)

    if result.status:  # The ordinary runs are undecided, so they are no evidence.
        conclusion = f"The earlier failure did not recur in {count_of(retried_runs, 'run')}."
    else:
        findings.append(f"So did {count_of(result.runs, 'ordinary run')}.")
        conclusion = (
            f"The earlier failure did not recur in {retried_runs + result.runs:,} runs. That is "
            "evidence of a fix, but not proof."
        )
    return replace(result, retried=Remark(conclusion, tuple(findings)))


def _remark_on_failure(findings: Sequence[str]) -> Remark:
    """Sum up findings of which only the last is about a run that fails."""
    if len(findings) == 1:
        return Remark(findings[0])
    conclusion = "The run that failed last time no longer shows a bug, but this one does."
    return Remark(conclusion, tuple(findings))


def _retry(part: Part, judge: Judge, experiment: Experiment, failure: EarlierFailure) -> Retrial:
    retry = partial(
        retry_similar,
        experiment,
        similar=0 if failure.is_settled else similar_runs(part.runs),
        progress=partial(judge.progress, part),
    )
    try:
        return retry(failure.plan.restored(experiment), outline=failure.outline)
    except Exception:
        # The record is damaged, its requests no longer fit, or the scenario trips over faults that
        # were timed for the old program. The run from before shrinking needs only its seed, and an
        # error of the lab or the program is raised again there.
        return retry(Plan(failure.plan.seed, variation=failure.plan.variation))


def updated(
    failures: Sequence[EarlierFailure], result: PartResult, *, is_whole: bool
) -> list[EarlierFailure]:
    """Return what to remember of a part after its latest result.

    Args:
        failures: What was remembered before, the latest first.
        result: The result.
        is_whole: Whether the part was judged with its own seeds.
    """
    if result.cause is None:
        if is_whole and not result.status:
            return [msgspec.structs.replace(failure, is_settled=True) for failure in failures]
        return list(failures)

    if result.counterexample is not None and isinstance(result.counterexample.run, Run):
        run = result.counterexample.run
        latest = EarlierFailure(SavedPlan.of(run.plan), Outline.of(run))
    elif result.repeated is not None:
        latest = EarlierFailure(SavedPlan(seed=result.repeated), outline=None)
    else:
        return list(failures)

    others = [failure for failure in failures if not _supersedes(latest, failure)]
    return [latest, *others][:MAX_FAILURES_PER_PART]


def _supersedes(latest: EarlierFailure, earlier: EarlierFailure) -> bool:
    """Return whether two failures are probably of one bug, so that the latest one is enough."""
    if earlier.outline is None:
        return True
    return latest.outline is not None and latest.outline.rule == earlier.outline.rule
