"""Keeps each result in a file, which is named by a digest of everything that decides it.

So a command that is repeated grades only what has changed, and a result that was made in one way
is never taken for one that was made in another.
"""

import os
from collections.abc import Iterator, Sequence
from concurrent.futures import FIRST_COMPLETED, wait
from functools import cached_property, partial
from pathlib import Path

import msgspec

from labkit.authoring.exercise import PUBLIC_SECRET
from labkit.authoring.parts import RUNS_VARIABLE
from labkit.catalog import Assignment, UnitAssignment
from labkit.course.files.versions import mark_version
from labkit.grade.grades import (
    INFRASTRUCTURE,
    LAB_ERROR,
    OUT_OF_TIME,
    Grade,
    GradingResult,
    Job,
    digest_of,
)
from labkit.grade.judging.grader import PYTHON
from labkit.grade.judging.workers import Pool
from labkit.grade.results.files import make_writable_folder, write_file
from labkit.grade.submissions.candidates import Notebook

RESULTS = "results"  # the folder, within an assignment's
# The folders, within that, for the results by which answers are compared, by their secret.
COMPARISONS = {None: "standard", PUBLIC_SECRET: "further"}
# These outcomes may be gone without a change in anything that is digested.
RETRIED = (INFRASTRUCTURE, OUT_OF_TIME, LAB_ERROR)
WAIT_SECONDS = 0.5  # Windows notices Ctrl-C only between two waits.


class ResultStore:
    """The results of one assignment under the present settings.

    Args:
        folder: The assignment's folder.
        assignment: The assignment.
        secret: The secret from which its seeds are derived, or None for the standard runs alone.
        runs: The limit on each part's runs, if there is one.
        unsafe: Whether notebooks are graded without a sandbox.
        stage: The last stage of a checkpoint, or None for the whole assignment.

    Attributes:
        has_further_runs: Whether the assignment has more runs than the standard ones.
    """

    def __init__(
        self,
        folder: Path,
        assignment: Assignment,
        *,
        secret: str | None,
        runs: int | None,
        unsafe: bool,
        stage: int | None = None,
    ):
        self.stage = stage
        self.has_further_runs = not isinstance(assignment, UnitAssignment)
        self._folder = folder / RESULTS / COMPARISONS.get(secret, "")
        self._with_other_secret = partial(
            ResultStore, folder, assignment, runs=runs, unsafe=unsafe, stage=stage
        )
        self._verdicts: dict[Path, Grade] = {}
        self._lab = assignment.name
        self._secret = secret
        self._runs = runs
        scored = assignment.units if isinstance(assignment, UnitAssignment) else [assignment]
        settings = {
            "versions": mark_version(assignment.name),
            "python": PYTHON,
            "points": [each.points for each in scored],
            "secret": secret,
            "runs": runs,
            "adversary's runs": os.environ.get(RUNS_VARIABLE) or None,
            "unsafe": unsafe,
            "stage": stage,
        }
        self._settings_digest = digest_of(settings)

    @cached_property
    def standard(self) -> ResultStore:
        """The results of the standard runs alone, by which a student's answers are compared."""
        return self._with_other_secret(secret=None)

    @cached_property
    def further(self) -> ResultStore:
        """The results of the runs of `submit`, by which equally good answers are compared."""
        return self._with_other_secret(secret=PUBLIC_SECRET)

    def file_of(self, notebook: Notebook) -> Path:
        """Return the file for a notebook's result."""
        return self._folder / f"{digest_of(notebook)}-{self._settings_digest}.json"

    def prepare(self) -> None:
        """Create the folder, or raise `LabkitError` if no result could be written there."""
        make_writable_folder(self._folder)

    def result_of(self, notebook: Notebook) -> GradingResult:
        """Return a notebook's result, or one that is pending if there is none."""
        lost = GradingResult(Grade(status=INFRASTRUCTURE, message="its result is lost"))
        return read_result(self.file_of(notebook)) or lost

    def verdict_of(self, notebook: Notebook) -> Grade:
        """Return the verdict of `result_of`, which is read only once and must not be changed."""
        file = self.file_of(notebook)
        if file not in self._verdicts:
            self._verdicts[file] = self.result_of(notebook).verdict
        return self._verdicts[file]

    def is_graded(self, notebook: Notebook) -> bool:
        """Return whether a notebook has a result that need not be made again."""
        return self.verdict_of(notebook).status not in RETRIED

    def grade(self, notebooks: Sequence[Notebook], pool: Pool) -> Iterator[Notebook]:
        """Grade notebooks, and yield each as soon as its result is in its file."""
        futures = {}
        for notebook in notebooks:
            job = Job(self._lab, notebook, secret=self._secret, runs=self._runs, stage=self.stage)
            futures[pool.submit(job)] = notebook
        try:
            while futures:
                for future in wait(futures, WAIT_SECONDS, FIRST_COMPLETED).done:
                    notebook = futures.pop(future)
                    write_file(self.file_of(notebook), msgspec.json.encode(future.result()))
                    self._verdicts.pop(self.file_of(notebook), None)
                    yield notebook
        finally:
            for future in futures:
                future.cancel()

    def scores_of(self, notebook: Notebook) -> set[float | None]:
        """Return the scores that a notebook has had under any settings, except in a trial."""
        results = filter(None, map(read_result, self._files_by_digest.get(digest_of(notebook), [])))
        return {result.verdict.score for result in results if not result.verdict.provisional}

    @cached_property
    def _files_by_digest(self) -> dict[str, list[Path]]:
        files: dict[str, list[Path]] = {}
        for file in self._folder.rglob("*-*.json"):
            files.setdefault(file.name.partition("-")[0], []).append(file)
        return files


def read_result(file: Path) -> GradingResult | None:
    """Return the result in a file, or None if that is missing or damaged."""
    try:
        return msgspec.json.decode(file.read_bytes(), type=GradingResult)
    except OSError, msgspec.MsgspecError:
        return None
