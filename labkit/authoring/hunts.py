"""`Hunt`: a part in which the learner's program is a test, and a given system has the bug."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field, fields, replace
from functools import partial
from typing import Any, NamedTuple

from labkit.authoring.parts import Judge, Part, copy_part
from labkit.authoring.result import MISS, PartResult
from labkit.authoring.survived import Survived
from labkit.checkers import Past, Rule, Violation, cite, describe_step
from labkit.cluster import Cluster
from labkit.engine.faults.faults import Faults
from labkit.engine.trace.descriptions import count_of
from labkit.errors import LabkitError
from labkit.explore.counterexamples.counterexample import Counterexample
from labkit.explore.runs.experiment import Experiment, Plan, Run, Watch
from labkit.explore.runs.programs import Program, build_cluster
from labkit.explore.runs.properties import name_of
from labkit.explore.scenarios.scenario import Scenario
from labkit.node import Node

# Three pairs: a test that finds the bug in two runs out of three is then unlucky once in 27 times.
DEFAULT_RUNS = 6

# The last of every hunt's `misses`.
UNCAUGHT = Rule("Caught", "The test catches the bug in at least one of the runs that have it.")


@UNCAUGHT.on_end
def _report_miss(past: Past) -> Violation:
    evidence = [cite(step, describe_step(step)) for step in past.steps()[-1:]]
    return Violation("this system has a bug, but your test did not catch it", evidence=evidence)


def has_bug(seed: int) -> bool:
    """Return whether the system has the bug in a hunt's run with this seed."""
    return seed % 2 == 0


class Finding(NamedTuple):
    """The title of the rule, the catch or a miss, with which a run has ended, and its message."""

    rule: str
    message: str


@dataclass(repr=False)
class _HuntRun(Run):
    """A run with the bug, in which the test has broken no rule. `finding` says how it has ended."""

    finding: Violation | None = None


@dataclass(frozen=True, kw_only=True)
class Hunt(Part):
    """A part that the learner's test passes if it catches a bug, and raises no false alarm.

    Runs come in pairs. An even seed has the bug, and the next seed differs in nothing else, so the
    test can tell the two apart only by using the system. The `rules` are about the test, and count
    in every run. One catch in the standard runs is enough, so no secret seed can undo it.

    Attributes:
        subject: The name of the given node class that is tested. It must be among the `roles`.
        designs: Correct node classes, each of which extends the `subject`. The pairs take turns
            with them. Their file, like the bug's, may import only what a solution may.
        bug: A node class that overrides some methods of a design.
        catch: A rule that the system violates once the test has proven a bug, with the proof as
            its evidence. A run is judged up to there, and drawn up to the last step that is cited.
            With a correct design, it gives no mark.
        misses: Rules with `on_end` handlers, which say why a run with the bug had no catch. The
            first of them that any standard run violates is reported.
        runs: The number of standard runs, which is even.
        shrunk: False, because the test has chosen the faults itself.
        demands_catch: Whether a miss is the violation of its own run. Do not set it.
        bug_seeds: The standard runs that have the bug. A trial with fewer runs keeps them all.

    Raises:
        LabkitError: An attribute is invalid, or two rules have the same title.
    """

    subject: str
    designs: tuple[type[Node], ...]
    bug: type[Node]
    catch: Rule
    misses: tuple[Rule, ...] = ()
    runs: int = DEFAULT_RUNS
    shrunk: bool = False
    demands_catch: bool = False
    bug_seeds: range = field(init=False)

    def __post_init__(self) -> None:
        super().__post_init__()
        if problem := self._problem():
            raise LabkitError(f"the hunt {self.name!r}: {problem}")
        object.__setattr__(self, "bug_seeds", range(0, self.runs, 2))  # the class is frozen

    def _problem(self) -> str:
        if self.subject not in (self.roles or {}).values():
            return f"subject={self.subject!r} is not the name of a class in `roles`"
        classes = (*self.designs, self.bug) if isinstance(self.designs, tuple) else ()
        are_nodes = all(isinstance(cls, type) and issubclass(cls, Node) for cls in classes)
        if len(classes) < 2 or not are_nodes:
            return "pass subclasses of Node, as in designs=(Correct,), bug=Forgetful"
        rules = (self.catch, *self.misses) if isinstance(self.misses, tuple) else (None,)
        if not all(isinstance(rule, Rule) for rule in rules):
            return "pass a Rule as `catch`, and a tuple of them as `misses`"
        if any(handler.trigger != "end" for rule in self.misses for handler in rule.handlers):
            return "a miss is known only when the run is over, so use `on_end` in `misses`"
        titles = [name_of(check) for check in (*self.rules, self.catch, *self.misses, UNCAUGHT)]
        if any(titles.count(rule.__name__) > 1 for rule in (self.catch, *self.misses, UNCAUGHT)):
            return f"`catch` and `misses` need titles of their own, but the titles are {titles}"
        if type(self.runs) is not int or self.runs < 2 or self.runs % 2:
            return f"runs={self.runs!r}: pass an even number, because the runs come in pairs"
        if self.measure is not None:
            return "it takes no `measure`, so score the cost in a part of its own"
        return ""

    def experiment(self, program: Program) -> Experiment:
        """Return what makes and judges this part's runs. The argument is as for `Part`."""
        ordinary = super().experiment(program)
        settings = {each.name: getattr(ordinary, each.name) for each in fields(ordinary)}
        settings["rules"] = (*self.rules, self.catch, *self.misses, UNCAUGHT)
        return _HuntExperiment(**settings, hunt=self)

    def observe(self, run: Run) -> tuple[Any, Survived]:
        """Return how a run with the bug has ended, and the count of the run."""
        _, survived = super().observe(run)
        if not isinstance(run, _HuntRun) or run.finding is None:
            return None, survived
        return Finding(run.finding.property, run.finding.message), survived

    def is_caught_in(self, run: Run) -> bool:
        """Return whether the test has caught the bug in a `run` of this part."""
        finding, _ = self.observe(run)
        return finding is not None and finding.rule == self.catch.title

    def judge(self, judge: Judge, seeds: Sequence[int]) -> PartResult:
        """Judge the seeds by the rules. A single seed gets a report on its own run.

        Whichever several seeds are given, a standard run must have a catch.
        """
        judge = replace(judge, passed_runs={} if judge.passed_runs is None else judge.passed_runs)
        if len(seeds) == 1:
            return self._judge_one_run(judge, seeds[0])

        # A miss in a whole check is reported at once, without the runs of the correct designs.
        seeds = sorted(seeds, key=lambda seed: seed not in self.bug_seeds)
        first_seeds = self.bug_seeds if set(self.bug_seeds) <= set(seeds) else seeds
        result = super().judge(judge, first_seeds)

        findings: dict[int, Finding] = {}
        # Whoever has chosen some seeds wants to hear about those runs, so they come first.
        for seed in sorted(self.bug_seeds, key=lambda seed: seed not in seeds):
            if result.passed and seed not in first_seeds:
                result = replace(super().judge(judge, [seed]), runs=result.runs + 1)
            if not result.passed:
                return result
            findings[seed] = self._finding(judge, seed)
            if findings[seed].rule == self.catch.title:
                result = super().judge(judge, seeds)
                return (
                    self._caught(judge, result, seed, findings[seed]) if result.passed else result
                )

        titles = [rule.title for rule in (*self.misses, UNCAUGHT)]
        ranks = {seed: (seed not in seeds, titles.index(findings[seed].rule)) for seed in findings}
        return self._missed(judge, result, min(ranks, key=ranks.__getitem__))

    def _judge_one_run(self, judge: Judge, seed: int) -> PartResult:
        result = super().judge(judge, [seed])
        if not result.passed:
            return result
        if not has_bug(seed):
            message = f"with seed {seed} the system is correct, and your test raises no false alarm"
            return replace(result, message=f"{message}. Seed {seed - 1} has the bug")
        finding = self._finding(judge, seed)
        if finding.rule == self.catch.title:
            return self._caught(judge, result, seed, finding)

        other_seeds = [other for other in self.bug_seeds if other != seed]
        for run in self.all_runs(judge.build, other_seeds):
            if self.is_caught_in(run):
                message = (
                    f"with seed {seed}, {finding.message}. Your test catches the bug with seed "
                    f"{run.plan.seed}, and one catch is enough"
                )
                return replace(result, message=message)
        return self._missed(judge, result, seed)

    def _finding(self, judge: Judge, seed: int) -> Finding:
        """Return how a run with the bug has ended, once it has passed the rules."""
        assert judge.passed_runs is not None
        report, _ = judge.passed_runs[self.name, seed]
        finding: Finding = report.observation[0]
        return finding

    def judge_further(self, judge: Judge, seeds: Sequence[int], standard: PartResult) -> PartResult:
        """Make further runs, as `Part` does. A pass still tells of the catch."""
        result = super().judge_further(judge, seeds, standard)
        return replace(result, message=standard.message) if result.passed else result

    def passing_message(self, runs: int) -> str:
        """Return the feedback for a test that has passed this many `runs`."""
        return f"the bug is caught, with no false alarm in {count_of(runs, 'run')}"

    def _caught(self, judge: Judge, result: PartResult, seed: int, finding: Finding) -> PartResult:
        catch = None
        if judge.is_interactive:
            run = self.run(judge.build, seed)
            if isinstance(run, _HuntRun) and run.finding and self.is_caught_in(run):
                catch = Counterexample(violation=_at_proof(run.finding, run), run=run, seed=seed)
        survived = replace(result.survived, caught=frozenset({self.name}))
        message = f"caught with seed {seed}: {finding.message}"
        return replace(result, message=message, survived=survived, catch=catch)

    def _missed(self, judge: Judge, result: PartResult, seed: int) -> PartResult:
        demanding = copy_part(self, demands_catch=True)
        run = demanding.run(judge.build, seed)
        if run.violation is None:
            return self.unscored(f"two runs with seed {seed} have ended differently", result.runs)
        judge.alert(run.violation)
        # Another part's miss is about another bug, so its replay cannot stand for this one.
        failure = demanding.failed(replace(judge, reported_causes=set()), run, result.runs)
        assert failure.counterexample is not None
        # An exported test would repeat only this run, but any standard run may catch the bug.
        return replace(failure, kind=MISS, counterexample=replace(failure.counterexample, test=""))


def _at_proof(catch: Violation, run: Run) -> Violation:
    """Move a catch to the end of its evidence. The faults between there and an alarm are noise."""
    seq = max((fact.seq for fact in catch.evidence), default=catch.seq)
    return replace(catch, seq=seq, time=run.trace[seq].time)


@dataclass(frozen=True, eq=False, kw_only=True)
class _HuntExperiment(Experiment):
    """Gives the runs of a pair the same random numbers, and takes no catch for a violation."""

    hunt: Hunt

    def make(self, seed: int, faults: Faults | None = None, variation: int = 0) -> Cluster:
        hunt = self.hunt
        pair = seed // 2
        design = hunt.designs[pair % len(hunt.designs)]
        extensions = {hunt.subject: (hunt.bug, design) if has_bug(seed) else (design,)}
        build = partial(build_cluster, self.program, extensions=extensions)
        # The part's title is about the bug.
        title = self.title if has_bug(seed) else "A correct system"
        extended = replace(self, program=build, title=title)
        return Experiment.make(extended, pair, faults, variation)

    def scenario_for(
        self, cluster: Cluster, scenario_class: Any = Scenario, seed: int | None = None
    ) -> Any:
        return super().scenario_for(cluster, scenario_class, None if seed is None else seed // 2)

    def run(self, plan: Plan, *, watch: Watch | None = None) -> Run:
        run = super().run(plan, watch=watch)
        finding = run.violation
        if finding is None:
            return run
        hunt = self.hunt
        is_catch = finding.property == hunt.catch.title
        is_miss = finding.property in [rule.title for rule in (*hunt.misses, UNCAUGHT)]
        if not (is_catch or is_miss) or (is_miss and hunt.demands_catch and has_bug(plan.seed)):
            return run

        run.violation = None
        if has_bug(plan.seed):
            return _HuntRun(**vars(run), finding=finding)
        if is_catch:
            run.undecided = (
                f"the test has caught a design that should be correct ({finding.message})"
            )
        return run
