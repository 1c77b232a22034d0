"""`defend`: five questions about the learner's own program, in runs that the learner has not seen.

Without a word it is practice: the questions are new each time, and each answer is revealed. With the instructor's word
the questions are reproducible, and the answers are encoded in a code that `labkit.grade.defence` marks.
"""

from __future__ import annotations

import hashlib
import secrets
import sys
from collections.abc import Sequence
from html import escape
from itertools import islice
from typing import Any

from labkit.authoring.exercise import Exercise, builder
from labkit.authoring.labs import load
from labkit.authoring.parts import Build
from labkit.catalog import current_course
from labkit.course import sealed
from labkit.course.answer import classes
from labkit.course.defence.explanation import Execution, explanation
from labkit.course.defence.questions import questions
from labkit.course.defence.runs import DefenceQuestion
from labkit.course.defence.visible_state import recorded_state, state_shown
from labkit.display import STYLE, Card
from labkit.errors import LabkitError
from labkit.view import Replay
from labkit.view.kernel import main_loop
from labkit.view.question import ask

NUMBER = 5  # questions
LETTERS = "ABCD"
LOOKING = "Running your program to find a question …"
NOTHING = (
    "There are no questions yet, because {nodes} did too little in these runs. Pass a part of check({name!r}) first."
)
NONDETERMINISTIC = (
    "**Your program is not deterministic**, so this step cannot be replayed, and a defence in class cannot be marked. "
    "Use `self.random` and `self.now`, and keep all state in attributes of the node."
)
LATER = 0.5  # virtual seconds for which the replay continues after the step


def defend(name: str, word: str | None = None) -> None:
    """Ask up to five multiple-choice questions about how this notebook's program for the lab `name` behaves.

    word: announced by the instructor. It fixes the runs, hides the answers, and yields a code to hand in.
    Raises `LabkitError` if there is no such lab, or the notebook does not define its classes.
    """
    exercise = load(name)
    find = classes(sys._getframe(1).f_globals, current_course().lab(name), as_graded=word is not None)
    build = builder(find, exercise.nodes[0])
    if sealed.solved():
        from IPython.display import display

        example = next(questions(exercise, build, "an example"), None)
        display(_nothing(exercise) if example is None else revealed(example, None))  # type: ignore[no-untyped-call]
    else:
        Defence(exercise, build, word).begin()


class Defence:
    """One interactive session, which asks its questions in sequence."""

    def __init__(self, exercise: Exercise, build: Build, word: str | None):
        self.exercise, self.word = exercise, None if word is None else normalize_word(word)
        self._left = islice(questions(exercise, build, self.word or secrets.token_hex(8)), NUMBER)
        self._asked: list[DefenceQuestion] = []
        self._answers: list[str] = []
        self._places: list[Any] = []

    def begin(self) -> None:
        """Make room in the cell for every question and the result, and ask the first."""
        from IPython.display import display

        if main_loop() is None:
            print(f"Run this in a notebook: defend({self.exercise.name!r}) asks, and you answer with a click.")
            return
        self._places = [display(Card("", ""), display_id=True) for _ in range(NUMBER + 1)]  # type: ignore[no-untyped-call]
        self._go_on()

    def _go_on(self) -> None:
        place = self._places[len(self._asked)]
        if len(self._asked) < NUMBER:
            place.update(_card(f"<p><em>{LOOKING}</em></p>", LOOKING))
        question = next(self._left, None)
        if question is None:
            place.update(self.result() if self._asked else _nothing(self.exercise))
            return
        self._asked.append(question)
        ask(_asked(question, len(self._asked)), question.options, self._answered, place=place)

    def _answered(self, answer: str) -> Card:
        self._answers.append(answer)
        loop = main_loop()
        assert loop is not None
        loop.call_soon(self._go_on)  # first the truth, then the next question
        question = self._asked[-1]
        if self.word is None:
            return revealed(question, answer)
        return _card(f"{sealed.rendered(question.text)}<p>You said: {escape(answer)}.</p>", f"You said: {answer}.")

    def result(self) -> Card:
        """The score or, if there is a word, the code to hand in."""
        if self.word is not None:
            code = answer_code(self._asked, self._answers)
            said = f"Defence of {self.exercise.name}, {self.word}: {code}"
            return _card(f"<p><strong>{escape(said)}</strong></p><p>Save the notebook, and hand it in.</p>", said)
        wrong = [one.about for one, said in zip(self._asked, self._answers, strict=True) if one.answer != said]
        said = f"{len(self._asked) - len(wrong)} of {len(self._asked)}."
        again = "".join(f"<li>{sealed.rendered(about)}</li>" for about in dict.fromkeys(wrong))
        look = f"<p>Look again at what your program does about this:</p><ul>{again}</ul>" if wrong else ""
        return _card(f"<p><strong>{said}</strong></p>{look}<p>Run the cell again for new questions.</p>", said)


def normalize_word(word: str) -> str:
    """The word in lower case, with its whitespace normalized."""
    return " ".join(word.lower().split())


def answer_code(asked: Sequence[DefenceQuestion], answers: Sequence[str]) -> str:
    """The code to hand in: the answers as letters, and four hexadecimal digits that identify the questions."""
    letters = "".join(LETTERS[one.options.index(said)] for one, said in zip(asked, answers, strict=True))
    texts = "\n".join("\n".join([one.text, *one.options]) for one in asked)
    return f"{letters}-{hashlib.sha256(texts.encode()).hexdigest()[:4]}"


# --- as HTML


def _asked(question: DefenceQuestion, number: int) -> str:
    """A question with the state of the node just before the step."""
    case, note = question.case, question.note
    try:
        state = state_shown(case)
        if draws := Execution(case).draws:
            note = f"In this step, the random number generator behaves as follows: {', then '.join(draws)}. {note}"
    except LabkitError:
        state = recorded_state(case)
        note = f"{NONDETERMINISTIC} {note}"
    text = sealed.rendered(f"{number} of {NUMBER}. {question.text}")
    return f'{text}{state}<div class="note">{sealed.rendered(note)}</div>'


def revealed(question: DefenceQuestion, given: str | None) -> Card:
    """A card with the correct answer, the lines that decide it, and a replay. `given` is None in a solved notebook."""
    said = (
        f"Correct: {given}."
        if given == question.answer
        else f"You answered: {given}. Correct answer: {question.answer}."
    )
    if given is None:
        others = " / ".join(option for option in question.options if option != question.answer)
        said = f"Correct answer: {question.answer}. (Other options: {others}.)"
    run, step = question.case.run, question.case.step
    try:
        lines = explanation(question, Execution(question.case))
        played = Replay(run.fork(at=min(run.now, step.time + LATER)), at=step.first).fragment()
        lines += f"<details><summary>Watch this step</summary>{played}</details>"
    except LabkitError:
        lines = sealed.rendered(NONDETERMINISTIC)
    return _card(f"{sealed.rendered(question.text)}<p><strong>{escape(said)}</strong></p>{lines}", said)


def _nothing(exercise: Exercise) -> Card:
    said = NOTHING.format(nodes=" and ".join(exercise.nodes), name=exercise.name)
    return _card(f"<p>{escape(said)}</p>", said)


def _card(body: str, text: str) -> Card:
    return Card(f'<div class="labkit-result"><style>{STYLE}</style><div class="said">{body}</div></div>', text)
