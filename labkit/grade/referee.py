"""Decides what each part earns. Only strict runs award points.

In a strict run, each of the student's nodes has its own process and the referee carries every
message. All scripted runs are strict, and so are `Adversary.strict_runs` adversarial ones. If these
pass, a faster search makes as many adversarial runs as a notebook does, with whole clusters in one
process (`labkit.grade.search`). The student's code controls that process, so all it can do is
propose one of its seeds, which counts if a strict run with that seed fails.

A search that crashes, stalls or makes a false proposal is replaced by more strict runs, and the
grade gets a note. A search that stays silent about a failure cannot be detected: it hides a bug
that all strict runs have missed.
"""

import gc
import io
from contextlib import redirect_stderr
from dataclasses import replace

import msgspec

from labkit.authoring.exercise import AnyPart, Exercise, skipped
from labkit.authoring.labs import place_in_lab
from labkit.authoring.parts import Adversary, Judge
from labkit.authoring.requests import RequestMismatch
from labkit.authoring.result import PartResult
from labkit.authoring.seeds import seeds_from
from labkit.course.program import Program
from labkit.errors import BudgetExceeded
from labkit.grade import wire
from labkit.grade.budget import Budget, BudgetSpent
from labkit.grade.grades import INFRASTRUCTURE, UNSCORED
from labkit.grade.processes import Child, SubmissionError
from labkit.grade.remote_cluster import builder
from labkit.grade.sandbox import Sandbox, SandboxError

MANY_EVENTS = 3_000  # of the nodes in one part
SHRINKING = 12  # strict runs for shrinking a failure
MORE = 4  # the strict runs that replace a broken search, as a multiple of `Adversary.strict_runs`
# for each second of `Exercise.budget`; a reference answer needs about half of that
SEARCH_EVENTS = 12_500
# the processor time for one run of the search, as a multiple of that for one event of a node
SEARCH_RUN = 5

BROKEN = (
    "the search for rare bugs crashed, stalled or gave an invalid answer, so more strict runs "
    "were made instead. Check whether the code changes labkit"
)
UNCONFIRMED = (
    "the search for rare bugs reported a failure that did not occur with each node in its own "
    "process, so more strict runs were made instead. Usual causes: nodes that share a global "
    "variable or an attribute of their class, time.time() instead of self.now, and the random "
    "module instead of self.random"
)
CUT_SHORT = (
    "the search for rare bugs was cut short, because the program's runs are unusually long. This "
    "costs no points"
)


class Referee:
    """Judges one submission.

    It is a context manager that ends the submission's processes on exit.

    secret: the source of all seeds. results: of the parts judged so far. problems: the status and
    the description of each thing that went wrong other than a violation. notes: remarks for the
    grade. printed, events: the nodes' output and event count in strict runs. seeds: those of the
    strict runs. searched: the number of runs of the search. Raises `LoadError` if the cells raise,
    and `SubmissionError` if their process fails.
    """

    def __init__(
        self, exercise: Exercise, program: Program, where: Sandbox, secret: str, budget: Budget
    ):
        self.exercise = exercise
        self.program = program
        self.results: list[PartResult] = []
        self.problems: list[tuple[str, str]] = []
        self.notes: list[str] = []
        self.printed: list[str] = []
        self.seeds: list[int] = []
        self.events = self.searched = 0
        self._where = where
        self._secret = secret
        self._budget = budget
        self._told: set[tuple[str, str]] = set()
        self._child: Child | None = self._load()

    def __enter__(self) -> "Referee":
        return self

    def __exit__(self, *_: object) -> None:
        if self._child is not None:
            self._child.close()

    def _load(self) -> Child:
        child = Child(
            self.program.cells, self.exercise.nodes, self._where, self._budget, self.program.given
        )
        try:
            child.load()
        except BaseException:
            child.close()
            raise
        return child

    def judge(self) -> None:
        """Judge the parts in order.

        An error affects only its part, and an exhausted budget also the later ones.
        """
        try:
            for part in self.exercise.parts:
                self.results.append(skipped(part, self.results) or self._result(part))
        except BudgetSpent as spent:
            reason = spent.detail
            for part in self.exercise.parts[len(self.results) :]:
                self.results.append(self._lost(part, spent.status, reason))
                reason = (
                    "not reached: the parts before it used up the time or the memory for grading"
                )

    def _result(self, part: AnyPart) -> PartResult:
        try:
            result = self._strictly(part)
        except SubmissionError as error:
            return self._lost(part, error.status, error.detail)
        except BudgetExceeded as error:
            return self._lost(part, "timeout", str(error))
        except RequestMismatch as error:
            return self._lost(part, "wrong", str(error))
        except (SandboxError, OSError, MemoryError):
            raise
        except Exception as error:
            what = f"{type(error).__name__}: {error}"
            return self._lost(
                part,
                "lab error",
                f"the lab's checks raised an exception at {place_in_lab(error)} ({what:.200})",
            )
        if result.status == "undecided":
            self.problems.append((result.status, f"“{part.title}” could not be decided"))
        return result

    def _lost(self, part: AnyPart, status: str, reason: str) -> PartResult:
        self.problems.append((status, f"in “{part.title}”, {reason}"))
        result = PartResult(part.name, part.title, 0, part.points, reason, 0)
        return (
            replace(result, status=status)
            if status in UNSCORED
            else replace(result, cause=(status, ""))
        )

    def _strictly(self, part: AnyPart) -> PartResult:
        """Judge a part. Raises `SubmissionError` if a node's process has failed, even if the run
        went on.
        """
        child = self._child = self._child or self._load()
        judge = self.exercise.judge(builder(child), shrinking=SHRINKING, told=self._told)
        try:
            with redirect_stderr(io.StringIO()):  # a cluster prints the errors of its nodes
                if isinstance(part, Adversary):
                    result = self._adversary(part, judge)
                else:
                    result = part.judge(judge, self._draw(part, range(part.runs)))
            if child.error is not None and result.cause is None:
                raise child.error
            return result
        except Exception as error:
            raise child.error or error  # noqa: B904  # whatever else was raised is its consequence
        finally:
            self.printed, self.events = self.printed + child.printed, self.events + child.events
            # or this garbage would count towards the next part's memory
            if child.events > MANY_EVENTS:
                gc.collect()
            child.printed = []
            child.events = 0
            if child.error is not None:  # the next part gets new processes
                child.close()
                self._child = None

    def _draw(self, part: AnyPart, numbers: range) -> list[int]:
        seeds = seeds_from(self._secret, f"strict/{part.name}", numbers)
        self.seeds += seeds
        return seeds

    def _adversary(self, part: Adversary, judge: Judge) -> PartResult:
        count = part.strict_runs
        result = part.judge(judge, self._draw(part, range(count)))
        # a tenth of so few runs may be a single one: let a larger sample decide
        if result.status == "undecided":
            result = part.judge(judge, self._draw(part, range(count, count * (1 + MORE))))
            count *= 1 + MORE
        if not result.passed:
            return result
        violations: list[object] = []
        judge = replace(judge, alert=violations.append)
        try:
            proposal, trouble = self._search(part)
            if proposal is not None:
                self.seeds.append(proposal)
                run = part.run(judge.build, proposal)
                if run.violation is not None:
                    judge.alert(run.violation)
                    return part.failed(judge, run, result.runs + 1)
                trouble = UNCONFIRMED
            self.notes += [trouble] * bool(trouble)
            if trouble in (BROKEN, UNCONFIRMED):
                more = part.judge(
                    judge, self._draw(part, range(count, count + MORE * part.strict_runs))
                )
                result = replace(more, runs=result.runs + more.runs)
        except BudgetSpent as spent:
            if violations or spent.status == INFRASTRUCTURE:
                raise
            self.notes.append(CUT_SHORT)  # the required strict runs have passed
        if not result.passed:
            return result
        message = (
            f"no counterexample in {result.runs + self.searched:,} runs. Testing is not proof: a "
            "rarer bug may remain"
        )
        return replace(result, message=message)

    def _search(self, part: Adversary) -> tuple[int | None, str]:
        """The first seed that the search proposes, if any, and a note if it did not finish.

        It has its own budget.
        """
        program = self.program
        events = SEARCH_EVENTS * self.exercise.budget
        try:
            with (
                self._budget.separate() as budget,
                Child(
                    program.cells,
                    self.exercise.nodes,
                    self._where,
                    budget,
                    program.given,
                    whole=True,
                ) as child,
            ):
                channel = child.start(share=2)
                channel.cpu *= SEARCH_RUN
                for seed in seeds_from(self._secret, "search", range(part.runs)):
                    if events <= 0:
                        return None, CUT_SHORT
                    asked = wire.Search(self.exercise.name, seed)
                    answer = wire.decode_searched(channel.exchange(wire.encode(asked) + b"\n"))
                    child.command(wire.Command("ask"))  # updates the processor time
                    self.searched = self.searched + 1
                    events = events - answer.events
                    if answer.failed:
                        return seed, ""
        except (SubmissionError, BudgetSpent, msgspec.MsgspecError, RecursionError) as error:
            if isinstance(error, SubmissionError) and error.status == INFRASTRUCTURE:
                raise
            # without the error's text, which the untrusted process may have chosen
            return None, BROKEN
        return None, ""
