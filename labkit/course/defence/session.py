"""`defend`: five questions about the learner's own program, in runs that the learner has not seen.

Without a word it is practice: the questions are new each time, and each answer is revealed. With
the instructor's word the questions are reproducible, and the answers are encoded in a code that
`labkit.grade.defence` marks.
"""

from __future__ import annotations

import asyncio
import hashlib
import json
import secrets
import sys
from collections.abc import Sequence
from html import escape
from itertools import islice

from labkit.authoring.exercise import Exercise, builder
from labkit.authoring.labs import load
from labkit.authoring.parts import Build
from labkit.catalog import CourseError, current_course
from labkit.course import progress, sealed
from labkit.course.answer import classes
from labkit.course.defence.explanation import Execution, explanation
from labkit.course.defence.questions import questions
from labkit.course.defence.runs import DefenceQuestion
from labkit.course.defence.visible_state import recorded_state, state_shown
from labkit.display import STYLE, Card
from labkit.errors import LabkitError
from labkit.view import Replay
from labkit.view.kernel import main_loop
from labkit.view.question import Question, QuestionPanel

NUMBER = 5  # questions
LETTERS = "ABCD"
LOOKING = "Running your program to find a question …"
NOTHING = (
    "There are no questions yet, because {nodes} did too little in these runs. Get a part of "
    "check({name!r}) to pass."
)
NONDETERMINISTIC = (
    "**Your program is not deterministic**, so this step cannot be replayed, and a defence in "
    "class cannot be marked. Use `self.random` and `self.now`, and keep all state in attributes "
    "of the node."
)
LATER = 0.5  # virtual seconds for which the replay continues after the step


def defend(name: str, word: str | None = None, *, answers: str = "") -> None:
    """Ask up to five multiple-choice questions about how this notebook's program for the lab `name`
    behaves.

    word: announced by the instructor. It fixes the runs, hides the answers, and yields a code to
    hand in. answers: one letter for each question answered so far, such as "BA", for a notebook
    that shows no buttons.

    Answers are recorded, so running the cell again continues the defence. Without a word, a
    finished defence is replaced by a new one. Raises `LabkitError` if there is no such lab, the
    notebook does not define its classes, or `answers` has a letter that is not an option.
    """
    if not isinstance(answers, str) or len(answers) > NUMBER or set(answers.upper()) - set(LETTERS):
        raise CourseError(
            f'answers={answers!r}: give one letter from A to D for each question, such as answers="BA".'
        )
    exercise = load(name)
    find = classes(
        sys._getframe(1).f_globals, current_course().lab(name), as_graded=word is not None
    )
    build = builder(find, exercise.nodes[0])
    if sealed.solved():
        from IPython.display import display

        example = next(questions(exercise, build, "an example"), None)
        display(_nothing(exercise) if example is None else revealed(example, None))  # type: ignore[no-untyped-call]
    elif (loop := main_loop()) is None:
        print(f"Run defend({name!r}) in a notebook: it is interactive.")
    else:
        Defence(exercise, build, word, loop).resume(answers.upper())


class Defence:
    """One interactive session in the current cell, which asks its questions in sequence and records
    the answers.
    """

    def __init__(
        self, exercise: Exercise, build: Build, word: str | None, loop: asyncio.AbstractEventLoop
    ):
        self.exercise = exercise
        self.word = normalize_word(word or "") or None
        self._build = build
        self._loop = loop
        self._panel = QuestionPanel(loop, self._on_answer, self._on_reset)
        self._asked: list[DefenceQuestion] = []
        self._answers: list[str] = []
        self._cards: list[Card] = []

    def resume(self, letters: str = "") -> None:
        """Go on to the first question that neither `letters` nor a recorded answer covers.

        A recorded answer counts only for the same question, which a changed program may no longer
        produce.
        """
        saved = progress.load(progress.DefenceState, self.exercise.name, self.word or "")
        if saved is None or (saved.finished and self.word is None and not letters):
            saved = progress.DefenceState(secrets.token_hex(8), name=self.exercise.name)
        self._seed = self.word or saved.seed
        self._remaining = islice(questions(self.exercise, self._build, self._seed), NUMBER)
        self._asked = []
        self._answers = []
        self._cards = []
        self._show_waiting()
        for index, question in enumerate(self._remaining):
            self._asked.append(question)
            if index < len(letters):
                answer = dict(zip(LETTERS, question.options, strict=False)).get(letters[index])
            else:
                recorded = saved.codes[index : index + 1]
                answer = next(
                    (one for one in question.options if answer_code([question], [one]) in recorded),
                    None,
                )
            if answer is None:
                break
            self._accept(answer)
        self._show()
        if len(self._answers) < min(len(letters), len(self._asked)):
            raise CourseError(
                f"Question {len(self._asked)} has no option {letters[len(self._answers)]}."
            )

    def _accept(self, answer: str) -> None:
        question = self._asked[-1]
        self._answers.append(answer)
        if self.word is None:
            self._cards.append(revealed(question, answer))
        else:
            text = f"Your answer: {answer}."
            self._cards.append(
                _card(f"{sealed.rendered(question.text)}<p>{escape(text)}</p>", text)
            )

    def _on_answer(self, answer: str) -> None:
        self._accept(answer)
        self._show_waiting()
        self._loop.call_soon(self._ask_next)

    def _ask_next(self) -> None:
        self._asked += islice(self._remaining, 1)
        self._show()

    def _on_reset(self) -> None:
        progress.delete(progress.DefenceState, self.exercise.name, self.word or "")
        self.resume()

    def _show_waiting(self) -> None:
        waiting = (
            [_card(f"<p><em>{LOOKING}</em></p>", LOOKING)] if len(self._answers) < NUMBER else []
        )
        self._panel.show([*self._cards, *waiting])

    def _show(self) -> None:
        """Record the answers so far, and show them with the open question or the result."""
        if not self._asked:
            self._panel.show([_nothing(self.exercise)])
            return
        finished = len(self._answers) == len(self._asked)
        codes = tuple(
            answer_code([one], [given])
            for one, given in zip(self._asked, self._answers, strict=False)
        )
        state = progress.DefenceState(
            self._seed, codes, finished, name=self.exercise.name, key=self.word or ""
        )
        if warning := progress.save(state):
            self._cards.append(_card(f"<p>{escape(warning)}</p>", warning))
        reset = (
            "Start again with new questions"
            if self.word is None
            else "Discard my answers and start again"
        )
        if finished:
            self._panel.show([*self._cards, self.result()], reset=reset)
        else:
            self._panel.show(
                self._cards, self._open_question(), reset=reset if self._answers else ""
            )

    def _open_question(self) -> Question:
        question = self._asked[-1]
        letters = answer_code(self._asked[:-1], self._answers).partition("-")[0]
        arguments = ", ".join(
            json.dumps(one, ensure_ascii=False) for one in (self.exercise.name, self.word) if one
        )
        call = f'defend({arguments}, answers="{letters}?")'
        options = [
            f"{letter}. {option}" for letter, option in zip(LETTERS, question.options, strict=False)
        ]
        advice = "To answer, replace the question mark with your letter, and run:"
        html = (
            f"<p>{'<br>'.join(map(escape, options))}</p><p>{advice} <code>{escape(call)}</code></p>"
        )
        static = Card(html, "\n".join([question.text, *options, f"{advice} {call}"]))
        return Question(_asked(question, len(self._asked)), question.options, static)

    def result(self) -> Card:
        """The score or, if there is a word, the code to hand in."""
        if self.word is not None:
            code = answer_code(self._asked, self._answers)
            said = f"Defence of {self.exercise.name}, {self.word}: {code}"
            return _card(
                f"<p><strong>{escape(said)}</strong></p><p>Save the notebook, and hand it in.</p>",
                said,
            )
        wrong = [
            one.about
            for one, said in zip(self._asked, self._answers, strict=True)
            if one.answer != said
        ]
        said = f"{len(self._asked) - len(wrong)} of {len(self._asked)} answers are correct."
        again = "".join(f"<li>{sealed.rendered(about)}</li>" for about in dict.fromkeys(wrong))
        look = (
            f"<p>Review how your program handles these cases:</p><ul>{again}</ul>" if wrong else ""
        )
        return _card(f"<p><strong>{said}</strong></p>{look}", said)


def normalize_word(word: str) -> str:
    """The word in lower case, with its whitespace normalized."""
    return " ".join(word.lower().split())


def answer_code(asked: Sequence[DefenceQuestion], answers: Sequence[str]) -> str:
    """The code to hand in: the answers as letters, and four hexadecimal digits that identify the
    questions.
    """
    letters = "".join(
        LETTERS[one.options.index(said)] for one, said in zip(asked, answers, strict=True)
    )
    texts = "\n".join("\n".join([one.text, *one.options]) for one in asked)
    return f"{letters}-{hashlib.sha256(texts.encode()).hexdigest()[:4]}"


# --- as HTML


def _asked(question: DefenceQuestion, number: int) -> str:
    """A question with the state of the node just before the step."""
    case = question.case
    note = question.note
    try:
        state = state_shown(case)
        if draws := Execution(case).draws:
            note = (
                "In this step, the random number generator behaves as follows: "
                f"{', then '.join(draws)}. {note}"
            )
    except LabkitError:
        state = recorded_state(case)
        note = f"{NONDETERMINISTIC} {note}"
    text = sealed.rendered(f"{number} of {NUMBER}. {question.text}")
    return f'{text}{state}<div class="note">{sealed.rendered(note)}</div>'


def revealed(question: DefenceQuestion, given: str | None) -> Card:
    """A card with the correct answer, the lines that decide it, and a replay.

    `given` is None in a solved notebook.
    """
    said = (
        f"Correct: {given}."
        if given == question.answer
        else f"You answered: {given}. Correct answer: {question.answer}."
    )
    if given is None:
        others = " / ".join(option for option in question.options if option != question.answer)
        said = f"Correct answer: {question.answer}. (Other options: {others}.)"
    run = question.case.run
    step = question.case.step
    try:
        lines = explanation(question, Execution(question.case))
        played = Replay(run.fork(at=min(run.now, step.time + LATER)), at=step.first).fragment()
        lines += (
            "<details><summary>The state before this "
            f"step</summary>{state_shown(question.case)}</details>"
        )
        lines += f"<details><summary>Watch this step</summary>{played}</details>"
    except LabkitError:
        lines = sealed.rendered(NONDETERMINISTIC)
    return _card(
        f"{sealed.rendered(question.text)}<p><strong>{escape(said)}</strong></p>{lines}", said
    )


def _nothing(exercise: Exercise) -> Card:
    said = NOTHING.format(nodes=" and ".join(exercise.nodes), name=exercise.name)
    return _card(f"<p>{escape(said)}</p>", said)


def _card(body: str, text: str) -> Card:
    return Card(
        f'<div class="labkit-result"><style>{STYLE}</style><div class="said">{body}</div></div>',
        text,
    )
