"""What a defence asks about a learner's own program, and how its options are drawn.

Every question stands at a moment of a run that the learner has never seen. The wrong options are what the same program
does in other cases: at other moments, after other faults, or with another condition negated. Each of these cases has
the same chance to be the one that is asked about. Where chance decides what happens, nothing is asked.

The kinds are mixed because each has its shortcut. What a node does can often be told from its state, without the code;
what it would do with a negated condition can often be told from the code, without the state.
"""

from __future__ import annotations

import io
import random
from collections.abc import Callable, Iterator
from contextlib import redirect_stderr, redirect_stdout
from itertools import cycle
from typing import Any

from labkit.authoring.exercise import Build, Exercise, Part
from labkit.course.defence.fault_questions import forgets, turns_out
from labkit.course.defence.runs import DefenceQuestion, UnseenRuns, mixed
from labkit.course.defence.step_questions import either_or, reacts, what_if

Kind = Callable[..., DefenceQuestion | None]
ORDER: list[list[Kind]] = [[reacts], [what_if], [turns_out], [forgets, reacts], [what_if]]  # what each tries first


def questions(exercise: Exercise, build: Build, word: str) -> Iterator[DefenceQuestion]:
    """Questions about the program that `build` makes clusters of, without end; none if there is nothing to ask. The
    word decides which ones."""
    rng = random.Random(f"{exercise.name}/{word}")
    parts = [
        UnseenRuns(part, build, exercise.nodes, rng.random())
        for part in exercise.parts
        if isinstance(part, Part) and part.defended
    ]
    asked: list[str] = []
    barren = set[Any]()  # kinds of questions that a part gives nothing for: to look again would take as long
    for wanted in cycle(ORDER):
        kinds = dict.fromkeys([*wanted, what_if, reacts, either_or])
        tries = [(kind, part) for kind in kinds for part in mixed(parts, rng)[: 1 if kind is turns_out else None]]
        with redirect_stdout(io.StringIO()), redirect_stderr(io.StringIO()):
            for kind, part in tries:
                if (kind, part) not in barren and (question := kind(part, rng, asked)):
                    break
                barren.add((kind, part))
            else:
                return
        asked += [question.about, question.text]
        yield question
