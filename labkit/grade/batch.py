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
from labkit.grade.gradebook import Attempt, Gradebook
from labkit.grade.grader import lab_version
from labkit.grade.grades import INFRASTRUCTURE, Job, Result
from labkit.grade.workers import Pool


@dataclass(frozen=True)
class Task:
    """An attempt to grade. key: what its result will be recorded under."""

    attempt: Attempt
    key: str
    secret: str
    runs: int | None


def stale(attempts: Collection[Attempt], seeds: Seeds, runs: int | None) -> list[Task]:
    """The attempts that have no result for the present lab, labkit and seeds.

    A full result is never replaced by one with fewer `runs` for the same ones.
    """

    @cache
    def keys(lab: str) -> tuple[str, str]:
        full = (
            f"{lab_version(lab)}, seeds "
            f"{hashlib.sha256(seeds.secret(lab).encode()).hexdigest()[:8]}"
        )
        limits = filter(None, (runs, os.environ.get(RUNS_VARIABLE)))
        return full, ", runs ".join(map(str, (full, *limits)))

    return [
        Task(attempt, keys(lab)[1], seeds.secret(lab), runs)
        for attempt in attempts
        if attempt.key not in keys(lab := attempt.submission.lab) and not attempt.submission.error
    ]


def grade_all(book: Gradebook, tasks: Sequence[Task], pool: Pool) -> Iterator[Task]:
    """Grade the tasks and record their results.

    Yields each when it is done, here or by another grader.
    """
    waiting = random.sample(tasks, len(tasks))  # so that two graders rarely take the same one
    running: dict[Future[Result], Task] = {}
    while waiting or running:
        while waiting and len(running) < pool.size:
            task = waiting.pop()
            if book.latest_key(task.attempt.id) == task.key:
                yield task
            else:
                job = Job(
                    task.attempt.submission.lab,
                    book.notebook(task.attempt.id),
                    task.secret,
                    task.runs,
                )
                running[pool.submit(job)] = task
        for future in wait(running, return_when=FIRST_COMPLETED).done:
            task = running.pop(future)
            result = future.result()
            if result.verdict.status != INFRASTRUCTURE:
                book.record(task.attempt.id, task.key, result)
            elif book.latest_key(task.attempt.id) != task.key:
                # without a key, it is graded again next time
                book.record(task.attempt.id, "", result)
            yield task
