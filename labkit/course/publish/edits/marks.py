"""Judges a lab's programs after the harmless edits that its page allows.

A program gets all edits at once, and a wrong one makes only the run that is known to catch it. Only
after a difference are the edits tried singly, and further seeds searched.
"""

import tempfile
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path
from typing import Literal, NamedTuple

from labkit.authoring.mutation import REFERENCE, MutationSuite, ProgramFailsToLoad
from labkit.authoring.parts import Adversary, Part, copy_part
from labkit.authoring.result import PartResult
from labkit.authoring.variants import Mutant
from labkit.checkers.runs.invariants import NO_EXCEPTIONS
from labkit.course.publish.edits.comparison import Relation, compare
from labkit.course.publish.edits.declaration import FILE, Declaration, Edit
from labkit.course.publish.edits.editor import Editor
from labkit.course.publish.edits.program import Program
from labkit.engine.trace.descriptions import count_of

FindingKind = Literal["problem", "moved", "note"]


class Finding(NamedTuple):
    """A difference that some edits make.

    Attributes:
        kind: A "problem" fails the audit. "moved" says that another seed catches a wrong program.
        text: A sentence without its full stop.
    """

    kind: FindingKind
    text: str


@dataclass(frozen=True)
class _Case:
    """A program without edits, and the seeds with which it passes or fails one part."""

    name: str
    source: str
    part: str
    seeds: Sequence[int]
    mutant: Mutant | None = None


class EditAudit:
    """Tests that harmless edits change none of a lab's marks.

    Args:
        suite: The lab and its programs.
        declaration: What the lab's page allows and fixes.
    """

    def __init__(self, suite: MutationSuite, declaration: Declaration):
        self._suite = suite
        self._declaration = declaration
        self._editor = Editor(suite, declaration.fixed)
        self._applied_edits: set[Edit] = set()
        self._edited_count = 0

    def findings(self) -> Iterator[Finding]:
        """Judge the reference, the mutants and the cheats, and yield each difference."""
        suite = self._suite
        for name, mutant in {REFERENCE: None, **suite.mutants, **suite.cheats}.items():
            source = suite.solution if mutant is None else mutant.program
            assert isinstance(source, str)
            try:
                yield from self._program_findings(name, source, mutant)
            except ProgramFailsToLoad:
                yield Finding("note", f"“{name}” does not run, so it was not edited")
        yield from self._unknown_names()
        for omission in self._editor.omissions():
            yield Finding("note", omission)

    def summary(self) -> str:
        """Say what `findings` has tested."""
        if not self._applied_edits:
            return "no harmless edit applies to its programs"
        edits = [edit for edit in Edit if edit in self._applied_edits]
        return f"edited {count_of(self._edited_count, 'program')} with {', '.join(edits)}"

    def _unknown_names(self) -> Iterator[Finding]:
        fixed = self._declaration.fixed
        try:
            reference = Program(self._suite, self._suite.solution, fixed)
        except ProgramFailsToLoad as error:
            yield Finding("problem", str(error))
            return
        known_names = {*reference.words, *reference.names, *reference.inherited_names}
        for name in sorted((fixed.attributes | fixed.messages | fixed.disk_keys) - known_names):
            yield Finding("problem", f"{FILE} fixes {name!r}, which the reference does not use")

    def _program_findings(self, name: str, source: str, mutant: Mutant | None) -> Iterator[Finding]:
        edited, edits = self._editor.apply(source, self._declaration.allowed)
        if not edits:
            return
        self._applied_edits.update(edits)
        self._edited_count += 1
        cases = self._correct_cases() if mutant is None else self._wrong_cases(mutant, source)
        for case in cases:
            if not self._is_as_expected(case, edited):
                yield from self._explain(case, edits)

    def _correct_cases(self) -> Iterator[_Case]:
        for part in self._suite.exercise.parts:
            # The adversary's first runs include every kind of run.
            runs = part.strict_runs if isinstance(part, Adversary) else part.runs
            yield _Case(REFERENCE, self._suite.solution, part.name, range(runs))

    def _wrong_cases(self, mutant: Mutant, source: str) -> Iterator[_Case]:
        suite = self._suite
        seeds = {part: suite.known_seed(mutant, part) for part in mutant.loses}
        if not seeds:
            results = [result for result in suite.judge(source).parts if not result.status]
            seeds = {result.name: result.seed or 0 for result in results if not result.passed}
            mutant = replace(mutant, loses=dict.fromkeys(seeds, ""))
        for part, seed in seeds.items():
            yield _Case(mutant.name, source, part, [seed], mutant)

    def _judge(self, case: _Case, source: str, seeds: Sequence[int] | None) -> PartResult:
        return self._suite.judge(source, seeds, [case.part]).parts[0]

    def _is_as_expected(self, case: _Case, source: str) -> bool:
        """Return whether the case's own runs show that a program has the mark that it should."""
        try:
            result = self._judge(case, source, case.seeds)
            if case.mutant is None:
                return result.passed
            if result.cause is None:  # A measure scores all of a part's runs together.
                return not result.passed and not self._gain(case, source)
        except Exception:  # A scenario or a rule has raised it, and `_difference` reports that.
            return False
        # Another rule may have noticed only that an edit has broken the program.
        rule, _ = result.cause
        expected = case.mutant.loses[case.part]
        expected_rule = expected if isinstance(expected, str) else expected[0]
        return rule == expected_rule or (not expected_rule and rule != NO_EXCEPTIONS)

    def _gain(self, case: _Case, source: str) -> float:
        """Return how many more points than the original an edited program gets in a whole part."""
        points = self._judge(case, source, None).points
        return points and max(0, points - self._judge(case, case.source, None).points)

    def _explain(self, case: _Case, edits: list[Edit]) -> Iterator[Finding]:
        """Try the edits singly, and then together those that make no difference alone."""
        if case.mutant is not None:
            seed = self._suite.find_seed(case.mutant, case.part)
            is_sound = seed is not None
            case = replace(case, seeds=[seed or 0])
        else:
            is_sound = self._is_as_expected(case, case.source)
        if not is_sound:
            yield Finding("problem", f"“{case.name}” is misjudged in {case.part} without any edit")
            return

        quiet_edits = []
        for edit in edits:
            if finding := self._difference(case, [edit]):
                yield finding
            else:
                quiet_edits.append(edit)
        if len(quiet_edits) > 1 and (finding := self._difference(case, quiet_edits)):
            yield finding

    def _difference(self, case: _Case, edits: list[Edit]) -> Finding | None:
        """Return the difference that some edits make together, if they make one."""
        edited, _ = self._editor.apply(case.source, edits)
        if self._is_as_expected(case, edited):
            return None
        finding: Finding | None
        try:
            relation = self._relation(case, edited, edits)
            if relation is Relation.OTHER_BEHAVIOUR:
                return Finding(
                    "note",
                    f"{', '.join(edits)} would change what “{case.name}” does in {case.part}, so "
                    "the lab was not tested with that",
                )
            if case.mutant is None:
                finding = self._loss(case, edited)
            else:
                finding = self._lost_catch(case, edited, relation)
        except Exception as error:
            reason = f"{type(error).__name__}: {error}"
            finding = Finding("problem", f"cannot be judged in {case.part}: {reason}")
        if finding is None:
            return None

        text = f"with {', '.join(edits)}, “{case.name}” {finding.text}"
        if finding.kind == "problem":
            text += f". The edited program is {self._save(case, edits, edited)}"
        return Finding(finding.kind, text)

    def _relation(self, case: _Case, edited: str, edits: list[Edit]) -> Relation:
        """Return how the edited program's runs differ from the original's, at most."""
        suite = self._suite
        part = suite.part(case.part)
        if not isinstance(part, Part):  # A model-checked part has no run to compare.
            cause = self._judge(case, edited, case.seeds).cause
            has_raised = cause is not None and cause[0] == NO_EXCEPTIONS
            return Relation.OTHER_BEHAVIOUR if has_raised else Relation.SAME_RUN

        unjudged_part = copy_part(part, rules=())  # A rule might end the run, or raise.
        attributes = self._declaration.fixed.attributes
        relations = []
        seeds = case.seeds if part.measure is None else range(part.runs)
        for seed in seeds:
            original = suite.run(case.source, case.part, seed)
            run = unjudged_part.run(suite.build(edited), seed)
            # A disk is damaged key by key, so with a single key, the program loses more.
            if Edit.ONE_DISK_KEY in edits and any(run.trace.select("damage")):
                return Relation.OTHER_BEHAVIOUR
            relations.append(compare(original, run, attributes))
        return max(relations)

    def _loss(self, case: _Case, edited: str) -> Finding:
        result = self._judge(case, edited, case.seeds)
        seed = "" if result.seed is None else f" with seed {result.seed}"
        points = f"{result.points:g} of {count_of(result.max, 'point')}"
        return Finding("problem", f"gets {points} in {case.part}{seed}: “{result.told}”")

    def _lost_catch(self, case: _Case, edited: str, relation: Relation) -> Finding | None:
        """Judge a wrong program in all of a part's runs, and say what has become of its catch."""
        known_run = self._judge(case, edited, case.seeds)
        if known_run.cause is not None:
            return None  # Another rule takes the same points.
        result = self._judge(case, edited, None)
        if result.status:
            return Finding("problem", f"gets no mark in {case.part}: “{result.told}”")

        is_same_run = relation is Relation.SAME_RUN
        (seed,) = case.seeds
        if result.cause is not None:
            catch = f"the run with seed {result.seed} catches it"
            if is_same_run:
                lost = f"passes {case.part} with seed {seed}, although the run is the same"
                return Finding("note", f"{lost}. It gains no points only because {catch}")
            return Finding("moved", f"makes other runs in {case.part}, and {catch}")

        gain = self._gain(case, edited)
        # Other runs have a slightly different mean, and so a measure gives other points.
        if not result.passed and not (gain and is_same_run):
            return None
        if is_same_run:
            reason = f"The run with seed {seed} is the same as before, so the catch is lost"
        else:
            runs = count_of(self._suite.part(case.part).runs, "run")
            reason = (
                f"The run with seed {seed} has changed, and none of the part's {runs} catches it: "
                "the part needs more runs, or its scenario relies on what was edited"
            )
        return Finding(
            "problem", f"gains {gain:g} of {count_of(result.max, 'point')} in {case.part}. {reason}"
        )

    @cached_property
    def _folder(self) -> Path:
        return Path(tempfile.mkdtemp(prefix="labkit-edits-"))

    def _save(self, case: _Case, edits: list[Edit], edited: str) -> Path:
        """Write an edited program to a file that `labkit check` accepts."""
        file = self._folder / f"{case.name}.{'.'.join(edits)}.py"
        file.write_text(f"# labkit lab: {self._suite.exercise.name}\n{edited}", encoding="utf-8")
        return file
