"""Tests a lab's checks with programs that are known to be correct or incorrect (mutation testing)."""

from __future__ import annotations

import linecache
import zlib
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any

from labkit.authoring.exercise import Exercise, builder
from labkit.authoring.labs import load
from labkit.authoring.parts import Build, ModelCheckedPart, Part
from labkit.authoring.result import ExerciseResult
from labkit.authoring.variants import Mutant, Variant, read_variants
from labkit.catalog import CourseError, cells, current_course
from labkit.explore.experiment import Run
from labkit.node import Node

REFERENCE = "reference"  # the name of the solved notebook's own solution


class MutationSuite:
    """An exercise with the programs that test it.

    given: the source of the given cells. solution: that of the reference answer. correct: other
    correct solutions, by name. mutants, cheats: incorrect programs. stub: the solution cells as
    learners get them. names: a namespace in which all of these run. Raises `CourseError` if a
    mutant names an unknown part or shares its name with another.
    """

    def __init__(
        self,
        exercise: Exercise,
        given: str = "",
        solution: str = "",
        *,
        correct: Mapping[str, Variant] | None = None,
        mutants: Sequence[Mutant] = (),
        cheats: Sequence[Mutant] = (),
        stub: str = "",
        names: Mapping[str, Any] | None = None,
    ):
        self.exercise = exercise
        self.given = given
        self.solution = solution
        self.stub = stub
        self.correct: dict[str, Variant] = {REFERENCE: solution, **(correct or {})}
        self._before = self._run(given, names or {"__name__": "__main__"})
        self.mutants = {mutant.name: mutant for mutant in mutants}
        self.cheats = {cheat.name: cheat for cheat in cheats}
        for mutant in (*mutants, *cheats):
            self._check(mutant)

    @classmethod
    def of_lab(cls, name: str) -> MutationSuite:
        """The suite of a lab of the current course, read from `solutions/`.

        Raises `CourseError`.
        """
        exercise = load(name)
        lab = current_course().lab(name)
        notebook = cells.read(lab.solved)
        given, solution = cells.sources(notebook)
        correct, mutants, cheats = (
            list(read_variants(lab.solved.parent / folder, solution))
            for folder in ("correct", "mutants", "cheats")
        )
        others = {f"correct/{one.name}": one.program for one in correct}
        stub = cells.sources(cells.for_students(notebook, lab.solved))[1]
        # the stub fetches the learner's answer to that lab
        if earlier := cells.continued_lab(notebook):
            stub = cells.read_sources(current_course().lab(earlier).solved)[1]
        return cls(
            exercise, given, solution, correct=others, mutants=mutants, cheats=cheats, stub=stub
        )

    def _check(self, mutant: Mutant) -> None:
        where = f"{self.exercise.name}, mutant {mutant.name!r}"
        if (self.mutants | self.cheats)[mutant.name] is not mutant:
            raise CourseError(
                f"{where}: another mutant or cheat has the same name. Rename one of them."
            )
        parts = [part.name for part in self.exercise.parts]
        if unknown := [part for part in mutant.loses if part not in parts]:
            raise CourseError(
                f"{where}: `loses` names no part {unknown[0]!r}. Use one of: {', '.join(parts)}."
            )

    def wrong(self, name: str) -> Variant:
        """The program of the mutant or cheat with this name. Raises KeyError if there is none."""
        return (self.mutants | self.cheats)[name].program

    def namespace(self, program: Variant) -> dict[str, Any]:
        """The names that a notebook defines when it runs the given cells and then this program."""
        if isinstance(program, type):
            return {**self._before, program.__bases__[0].__name__: program}
        return self._run(program, self._before)

    def node(self, program: Variant, name: str | None = None) -> type[Node]:
        """The class `name` of a program; by default the exercise's first."""
        return self.namespace(program)[name or self.exercise.nodes[0]]  # type: ignore[no-any-return]

    def build(self, program: Variant) -> Build:
        """A cluster factory for `Exercise.evaluate`.

        As in the grader, a program cannot replace the given nodes.
        """
        names = self.namespace(program)
        if isinstance(program, str):
            names = names | {
                name: given
                for name, given in self._before.items()
                if name not in self.exercise.nodes
            }

        def find(name: str) -> Any:
            if name not in names:
                raise CourseError(
                    f"{self.exercise.name}: checks.py needs {name}, which the program does not "
                    "define."
                )
            return names[name]

        return builder(find, self.exercise.nodes[0])

    def part(self, name: str) -> Part | ModelCheckedPart:
        """The part with this name."""
        return self.exercise.part(name)  # type: ignore[no-any-return]

    def run(self, program: Variant, part: str, seed: int) -> Run:
        """One run of a program in a part that is judged by simulation."""
        found = self.part(part)
        assert isinstance(found, Part)
        return found.run(self.build(program), seed)

    def only(self, parts: Iterable[str] | None) -> Exercise:
        """The exercise with only these parts, or with all of them for None."""
        return self.exercise if parts is None else self.exercise.only(*parts)

    def judge(
        self,
        program: Variant,
        seeds: Iterable[int] | None = None,
        parts: Iterable[str] | None = None,
        *,
        shrinking: int = 0,
    ) -> ExerciseResult:
        """Judge a program.

        parts: only these. shrinking: the number of runs that shrinking a failure may take.
        """
        return self.only(parts).evaluate(self.build(program), seeds, shrinking=shrinking)

    def gets_full_marks(
        self, program: Variant, first: int = 0, likely: Collection[str] = ()
    ) -> bool:
        """Whether a program passes every part under the seeds from `first` on.

        likely: the parts to try first.
        """
        judge = self.exercise.judge(self.build(program), shrinking=0)
        parts = sorted(self.exercise.parts, key=lambda part: part.name not in likely)
        return all(part.judge(judge, range(first, first + part.runs)).passed for part in parts)

    def _run(self, source: str, before: Mapping[str, Any]) -> dict[str, Any]:
        namespace = dict(before)
        name = f"<cell {zlib.crc32(source.encode()):08x}>"
        linecache.cache[name] = len(source), None, source.splitlines(keepends=True), name
        try:
            exec(compile(source, name, "exec", dont_inherit=True), namespace)
        except CourseError:
            raise
        except Exception as error:
            raise ProgramFailsToLoad(
                f"{self.exercise.name}: the cells raise {type(error).__name__}: {error}"
            ) from error
        return namespace


class ProgramFailsToLoad(CourseError):
    """The given cells or a program raise an exception before any node has started."""
