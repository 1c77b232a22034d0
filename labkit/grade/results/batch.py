"""Decides which attempts need grading, and grades them."""

import hashlib
import os
import random
from collections.abc import Collection, Iterator, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, wait
from dataclasses import dataclass
from functools import cache

from labkit.authoring.parts import RUNS_VARIABLE
from labkit.authoring.seeds import Seeds
from labkit.course.files.versions import mark_version
from labkit.grade.grades import INFRASTRUCTURE, GradingResult, Job
from labkit.grade.judging.workers import Pool
from labkit.grade.results.gradebook import Gradebook, StoredAttempt


@dataclass(frozen=True)
class GradingJob:
    """An attempt to grade. Its result will be recorded under `key`."""

    attempt: StoredAttempt
    key: str
    secret: str
    runs: int | None


def stale(attempts: Collection[StoredAttempt], seeds: Seeds, runs: int | None) -> list[GradingJob]:
    """Return a task for each attempt that has no result for the present lab, labkit and seeds.

    An up-to-date result with the full number of runs is never replaced by one with fewer `runs`.
    """

    @cache
    def full_key(lab: str) -> str:
        secret_digest = hashlib.sha256(seeds.secret(lab).encode()).hexdigest()
        return f"{mark_version(lab)}, seeds {secret_digest[:8]}"

    run_limits = [limit for limit in (runs, os.environ.get(RUNS_VARIABLE)) if limit]
    limits_suffix = "".join(f", runs {limit}" for limit in run_limits)

    tasks = []
    for attempt in attempts:
        lab = attempt.submission.lab
        key = full_key(lab) + limits_suffix
        is_up_to_date = attempt.key in (full_key(lab), key)
        if not is_up_to_date and not attempt.submission.error:
            tasks.append(GradingJob(attempt, key, seeds.secret(lab), runs))
    return tasks


def grade_all(book: Gradebook, tasks: Sequence[GradingJob], pool: Pool) -> Iterator[GradingJob]:
    """Grade the tasks and record their results.

    Yields each when it is done, here or by another grader.
    """
    # In a random order, two graders that share a gradebook rarely take the same task.
    waiting_tasks = random.sample(tasks, len(tasks))
    running_tasks: dict[Future[GradingResult], GradingJob] = {}
    while waiting_tasks or running_tasks:
        while waiting_tasks and len(running_tasks) < pool.size:
            task = waiting_tasks.pop()
            if book.latest_key(task.attempt.id) == task.key:
                yield task
            else:
                job = Job(
                    lab=task.attempt.submission.lab,
                    notebook=book.notebook(task.attempt.id),
                    secret=task.secret,
                    runs=task.runs,
                )
                running_tasks[pool.submit(job)] = task
        for future in wait(running_tasks, return_when=FIRST_COMPLETED).done:
            task = running_tasks.pop(future)
            result = future.result()
            if result.verdict.status != INFRASTRUCTURE:
                book.record(task.attempt.id, task.key, result)
            elif book.latest_key(task.attempt.id) != task.key:
                # A result without a key is stale, so the attempt is graded again next time.
                book.record(task.attempt.id, "", result)
            yield task
