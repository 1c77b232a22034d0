"""Marks a defence.

The referee generates the questions and their answers again, from the traces of strict runs, so a
submission has no way to report its own mark.
"""

import re
from collections.abc import Iterator
from itertools import islice
from typing import Any

from labkit.authoring.exercise import Exercise
from labkit.course.defence.questions import questions
from labkit.course.defence.runs import DefenceQuestion
from labkit.course.defence.session import LETTERS, QUESTION_COUNT, answer_code, normalize_word
from labkit.course.program.assembly import Program
from labkit.errors import LabkitError
from labkit.grade.judging.remote_cluster import builder
from labkit.grade.sandboxing.budget import BudgetSpent, ResourceBudget, SubmissionLimits
from labkit.grade.sandboxing.processes import Child, LoadError, SubmissionError
from labkit.grade.sandboxing.sandbox import Sandbox

# The code that a defence shows: one letter for each answer, and a checksum.
CODE_PATTERN = rf"[{LETTERS}]{{1,{QUESTION_COUNT}}}-[0-9a-f]{{4}}"


def find_code(notebook: dict[str, Any], lab: str, word: str) -> str | None:
    """Return the last code in the notebook's outputs for the defence of `lab` with `word`."""
    pattern = re.compile(
        rf"Defence of {re.escape(lab)}, {re.escape(normalize_word(word))}: ({CODE_PATTERN})\b"
    )
    codes = [code for text in _output_texts(notebook) for code in pattern.findall(text)]
    return codes[-1] if codes else None


def _output_texts(notebook: dict[str, Any]) -> Iterator[str]:
    """The plain text of each displayed output. Malformed cells and outputs are skipped."""
    for cell in notebook["cells"]:
        match cell:
            case {"outputs": [*outputs]}:
                for output in outputs:
                    match output:
                        case {"data": {"text/plain": str() | list() as text}}:
                            yield "".join(part for part in text if isinstance(part, str))


def mark(
    exercise: Exercise, program: Program, sandbox: Sandbox, word: str, code: str
) -> tuple[int, int]:
    """Mark the answers in a defence's code.

    Call this in the main thread, because the exercise's budget is enforced with a signal.

    Args:
        exercise: The exercise that was defended.
        program: The student's program.
        sandbox: The sandbox in which it runs.
        word: The instructor's word.
        code: The code from `find_code`.

    Returns:
        The number of right answers, and the number of questions, which is at most five.

    Raises:
        LabkitError: The code is malformed or answers other questions, or the program fails to
            load, crashes its process or exceeds the budget.
        SandboxError: The machine is at fault, not the submission.
    """
    if not re.fullmatch(CODE_PATTERN, code):
        raise LabkitError(f"{code!r:.40} is not the code of a defence, such as 'ABCDA-12ef'")
    asked_questions = _generate_questions(exercise, program, sandbox, normalize_word(word))

    letters = code.partition("-")[0]
    answers = []
    for question, letter in zip(asked_questions, letters, strict=False):
        options = dict(zip(LETTERS, question.options, strict=False))
        if letter in options:
            answers.append(options[letter])
    if len(answers) != len(asked_questions) or answer_code(asked_questions, answers) != code:
        raise LabkitError(
            f"the code {code} answers other questions than this program gets for this word: the "
            "program was changed after the defence, it is not deterministic, or the code is from "
            "another notebook"
        )

    correct_count = sum(
        question.answer == answer for question, answer in zip(asked_questions, answers, strict=True)
    )
    return correct_count, len(asked_questions)


def _generate_questions(
    exercise: Exercise, program: Program, sandbox: Sandbox, word: str
) -> list[DefenceQuestion]:
    budget = ResourceBudget(SubmissionLimits(cpu=exercise.budget))
    try:
        with (
            budget.enforced(),
            Child(program.cells, exercise.nodes, sandbox, budget, program.given) as child,
        ):
            child.load()
            asked_questions = list(
                islice(questions(exercise, builder(child), word), QUESTION_COUNT)
            )
            if child.error is not None:  # The run may have continued after a process failed.
                raise child.error
            return asked_questions
    except LoadError as error:
        raise LabkitError(f"the program does not load: {error}") from None
    except (SubmissionError, BudgetSpent) as error:
        raise LabkitError(f"the program could not be run: {error.detail}") from None
