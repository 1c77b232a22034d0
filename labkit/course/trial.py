"""Right and wrong programs, to try an exercise with before a class does: the notebook's own solution, others in
different styles, and mistakes. Reference protocols are tried in the same way, in scenarios of their own."""

from __future__ import annotations

import linecache
import zlib
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import nbformat

from labkit import catalogue
from labkit.course import cells
from labkit.course.exercise import Build, Exercise, Part, SearchedPart, builder
from labkit.course.mistakes import Mistake
from labkit.course.release import release
from labkit.course.result import ExerciseResult
from labkit.errors import LabkitError
from labkit.explore.experiment import Run
from labkit.node import Node

OWN = "the notebook's own"
Program = str | type[Node]  # the text of a solution cell, or a class that takes the place of the one it derives from


class Trial:
    """An exercise, with programs to try it with.

    given: the text of the cells before a solution. solution: the text that `mistakes` and `cheats` change. right: other
    right solutions. names: what is defined before all that. Raises LabkitError if a mistake changes a line that is not
    there, does not lose any of the parts, or shares its name with another.
    """

    def __init__(
        self, exercise: Exercise, given: str = "", solution: str = "", *, right: Mapping[str, str] | None = None,
        mistakes: Sequence[Mistake] = (), cheats: Sequence[Mistake] = (), names: Mapping[str, Any] | None = None,
    ):  # fmt: skip
        self.exercise, self.given, self.solution = exercise, given, solution
        self.right = {OWN: solution} | dict(right or {})
        self._before = _run(given, names or {"__name__": "__main__"})
        self.mistakes = {mistake.name: mistake for mistake in mistakes}
        self.cheats = {cheat.name: cheat for cheat in cheats}
        for mistake in (*mistakes, *cheats):
            self._check(mistake)

    def _check(self, mistake: Mistake) -> None:
        where = f"{self.exercise.name}, mistake {mistake.name!r}"
        if (self.mistakes | self.cheats)[mistake.name] is not mistake:
            raise LabkitError(f"{where}: another mistake or cheat has the same name, and would be tried in its place")
        if not isinstance(mistake.program, type | str):
            for line, _ in mistake.program:
                if line not in self.solution:
                    raise LabkitError(f"{where}: it changes {line!r}, which is not in the solution")
        parts = [part.name for part in self.exercise.parts]
        if not mistake.loses or not set(mistake.loses) <= set(parts):
            raise LabkitError(f"{where}: which parts does it lose? The parts are {', '.join(parts)}")

    def wrong(self, name: str) -> Program:
        """The program with the mistake, or the cheat, of this name. Raises KeyError if there is none."""
        program = (self.mistakes | self.cheats)[name].program
        if isinstance(program, type | str):
            return program
        text = self.solution
        for line, becomes in program:
            text = text.replace(line, becomes, 1)
        return text

    def namespace(self, program: Program) -> dict[str, Any]:
        """What is defined with this program, as in a notebook that holds what is given."""
        if isinstance(program, type):
            return {**self._before, program.__bases__[0].__name__: program}
        return _run(program, self._before)

    def node(self, program: Program, name: str | None = None) -> type[Node]:
        """The class of this name in a program; the exercise's first if none is given."""
        return self.namespace(program)[name or self.exercise.nodes[0]]  # type: ignore[no-any-return]

    def build(self, program: Program) -> Build:
        """What makes clusters of these nodes, as `Exercise.evaluate` asks for it. As in the grader, the nodes that the
        exercise gives stay as they are given."""
        names = self.namespace(program)
        if isinstance(program, str):
            names |= {name: given for name, given in self._before.items() if name not in self.exercise.nodes}
        return builder(names.__getitem__, self.exercise.nodes[0])

    def part(self, name: str) -> Part | SearchedPart:
        """The part of this name."""
        return next(part for part in self.exercise.parts if part.name == name)

    def run(self, program: Program, part: str, seed: int) -> Run:
        """One run of a program in a part, if that is not judged by a search."""
        found = self.part(part)
        assert isinstance(found, Part)
        return found.run(self.build(program), seed)

    def only(self, parts: Iterable[str] | None) -> Exercise:
        """The exercise with these parts alone; with all if none are given."""
        names = {part.name for part in self.exercise.parts} if parts is None else set(parts)
        return replace(self.exercise, parts=tuple(part for part in self.exercise.parts if part.name in names))

    def judge(
        self,
        program: Program,
        seeds: Iterable[int] | None = None,
        parts: Iterable[str] | None = None,
        *,
        shrinking: int = 0,
    ) -> ExerciseResult:
        """Judge a program. parts: only these. shrinking: runs to make each failure small with."""
        control = bool(self.solution) and program != self.solution  # nothing excuses a protocol, or the reference
        return self.only(parts).evaluate(self.build(program), seeds, shrinking=shrinking, control=control)


def of_exercise(solved: Path) -> Trial:
    """The answers to the exercise whose solved notebook this is."""
    concept = solved.stem.replace("-", "_")
    exercise = catalogue.module(concept, "exercise").exercise
    given, solution = cells.sources(nbformat.read(solved, as_version=4))
    right, mistakes = catalogue.module(concept, "answers").RIGHT, catalogue.module(concept, "mistakes").MISTAKES
    texts = [mistake for mistake in mistakes if not isinstance(mistake.program, type)]
    cheats = catalogue.module(concept, "cheats").CHEATS
    return Trial(exercise, given, solution, right=right, mistakes=texts, cheats=cheats)


def of_protocol(concept: str) -> Trial:
    """The reference protocol of a concept, with its mistakes."""
    protocol, scenarios = catalogue.module(concept, "protocol"), catalogue.module(concept, "scenarios")
    classes = [each for each in catalogue.module(concept, "mistakes").MISTAKES if isinstance(each.program, type)]
    return Trial(scenarios.exercise, mistakes=classes, names={**vars(protocol), **vars(scenarios)})


def stub(solved: Path) -> str:
    """The solution cells of the exercise that learners get, before they write anything."""
    return cells.sources(nbformat.reads(release(solved), as_version=4))[1]


def _run(source: str, before: Mapping[str, Any]) -> dict[str, Any]:
    """What is defined after this text, as in a notebook that holds what was defined before."""
    namespace = dict(before)
    name = f"<cell {zlib.crc32(source.encode()):08x}>"
    linecache.cache[name] = len(source), None, source.splitlines(keepends=True), name
    exec(compile(source, name, "exec", dont_inherit=True), namespace)
    return namespace
