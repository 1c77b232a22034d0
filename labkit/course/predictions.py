"""`predict`: a question whose answer is revealed only after the learner has committed to a
prediction.
"""

from __future__ import annotations

import asyncio
import io
from base64 import b64encode
from functools import cached_property
from html import escape
from typing import Any

from labkit.cluster import Cluster
from labkit.course import progress, sealed
from labkit.display import STYLE, Card
from labkit.engine.trace import Trace
from labkit.errors import LabkitError
from labkit.view import Replay
from labkit.view.kernel import main_loop
from labkit.view.question import Question, QuestionPanel

# of a figure
DARK = (
    b"<style>@media (prefers-color-scheme:dark){svg{filter:invert(1) hue-rotate(180deg)}}</style>"
)
CLOSE = 0.1  # the relative error up to which a typed number counts as correct


def predict(question: str, *options: Any, answer: Any, show: Any = None) -> None:
    """Ask a question, written in Markdown, and reveal the answer once the learner has given one.

    The learner's answer is recorded, and is shown again whenever the cell is run, until the learner
    resets it.

    options: words or numbers to choose from, or one cluster to choose a node of. With none, the
    learner types a number, and may be off by 10%. answer: the correct value; among numeric options,
    the nearest one counts. show: displayed below the answer: a cluster, a trace, a figure,
    Markdown, a displayable object, or a tuple of these. Raises `LabkitError` if the answer is not
    among the options, unless all of them are numbers. For example::

        predict("How many of 100 coffees does Ann get?", 100, 80, 65, 50, answer=year.nodes["ann"].cups, show=year)
    """
    picture = ""
    if len(options) == 1 and isinstance(options[0], Cluster):
        picture = Replay(options[0], at=float(options[0].now)).poster()
        options = tuple(options[0].ids)
    prediction = Prediction(question, options, answer, show)
    _hold_back(show)
    if sealed.solved():
        from IPython.display import display

        display(prediction.revealed(None))  # type: ignore[no-untyped-call]
    elif (loop := main_loop()) is not None:
        _Session(prediction, picture, loop)
    else:
        print(prediction.text)


class Prediction:
    """A question with its options, its answer and what to show afterwards."""

    def __init__(self, question: str, options: tuple[Any, ...], answer: Any, show: Any):
        self.question = question
        self.options = options
        self.answer = answer
        self.show = show
        self.numbers = all(
            isinstance(one, int | float) and not isinstance(one, bool) for one in (answer, *options)
        )
        if not self.numbers and answer not in options:
            raise LabkitError(f"the answer to “{question}” is not among its options")

    @property
    def text(self) -> str:
        """The question and its options as plain text."""
        return f"{self.question} {' / '.join(map(str, self.options))}"

    @cached_property
    def evidence(self) -> str:
        """`show` as HTML. It is rendered once, because later cells may change what it refers to."""
        return _shown(self.show)

    @property
    def explanation(self) -> str:
        """The sealed explanation and the evidence, as HTML."""
        return sealed.rendered(sealed.explanation(self.question)) + self.evidence

    def verdict(self, given: str) -> str:
        """A sentence that compares the learner's answer with the correct one."""
        truth = _formatted(self.answer)
        if float(given) == self.answer if self.numbers else given == str(self.answer):
            return f"Correct: {truth}."
        comment = ""
        if self.numbers and self.options:
            distance = min(abs(option - self.answer) for option in self.options)
            comment = ", so you chose the closest option" * (
                abs(float(given) - self.answer) == distance
            )
        elif self.numbers:
            comment = ", so you were close" * (
                abs(float(given) - self.answer) <= CLOSE * abs(self.answer)
            )
        if self.numbers:
            return f"You predicted {given}. The answer is {truth}{comment}."
        return f"You predicted “{given}”. The answer is “{truth}”."

    def revealed(self, given: str | None) -> Card:
        """A card with the question, its answer and the explanation.

        `given` is None in a solved notebook.
        """
        verdict = (
            f"The answer: {_formatted(self.answer)}." if given is None else self.verdict(given)
        )
        below = self.evidence if given is None else self.explanation
        body = f"{sealed.rendered(self.question)}<p><strong>{escape(verdict)}</strong></p>{below}"
        return Card(
            f'<div class="labkit-result"><style>{STYLE}</style><div class="said">{body}</div></div>',
            verdict,
        )

    def folded(self) -> Card:
        """The options for a page without widgets.

        Each one unfolds to its verdict, and then offers the explanation.
        """
        verdicts = {str(option): self.verdict(str(option)) for option in self.options}
        verdicts = verdicts or {
            "Make a prediction, then click here": f"The answer is {_formatted(self.answer)}."
        }
        options = "".join(
            f"<details><summary>{escape(option)}</summary><strong>{escape(verdict)}</strong></details>"
            for option, verdict in verdicts.items()
        )
        html = f'<div class="answers">{options}</div>'
        if explanation := self.explanation:
            body = f'<summary>Explanation</summary><div class="labkit-result">{explanation}</div>'
            html += f'<details class="explanation">{body}</details>'
        return Card(f"<style>{STYLE}</style>{html}", self.text)


class _Session:
    """Shows a prediction in the current cell: open, or with the answer that the learner has given
    before.
    """

    def __init__(self, prediction: Prediction, picture: str, loop: asyncio.AbstractEventLoop):
        options = list(map(str, prediction.options))
        self._prediction = prediction
        self._key = "\n".join(options)
        self._question = Question(
            sealed.rendered(prediction.question), options, prediction.folded(), picture
        )
        self._panel = QuestionPanel(loop, self._answer, self._reset)
        self._show()

    def _show(self, warning: str = "") -> None:
        saved = progress.load(progress.Answer, self._prediction.question, self._key)
        if saved is None or not self._question.accepts(saved.given):
            self._panel.show([], self._question)
        else:
            warnings = [Card(f"<p>{escape(warning)}</p>", warning)] if warning else []
            self._panel.show(
                [self._prediction.revealed(saved.given), *warnings], reset="Reset this prediction"
            )

    def _answer(self, given: str) -> None:
        self._show(
            progress.save(progress.Answer(given, name=self._prediction.question, key=self._key))
        )

    def _reset(self) -> None:
        progress.delete(progress.Answer, self._prediction.question, self._key)
        self._show()


def _formatted(value: Any) -> str:
    return f"{value:g}" if isinstance(value, float) else str(value)


def _is_figure(thing: Any) -> bool:
    return hasattr(type(thing), "savefig")


def _hold_back(show: Any) -> None:
    """Close the figures, because a notebook displays every open figure when a cell ends."""
    for thing in show if isinstance(show, tuple) else (show,):
        if _is_figure(thing):
            from matplotlib import pyplot

            pyplot.close(thing)


def _shown(thing: Any) -> str:
    """Render the `show` argument of a prediction as HTML."""
    if thing is None:
        return ""
    if isinstance(thing, tuple):
        return "".join(map(_shown, thing))
    if isinstance(thing, str):
        return sealed.rendered(thing)
    if isinstance(thing, Cluster | Trace):
        return Replay(thing).fragment()
    if _is_figure(thing):
        drawn = io.BytesIO()
        thing.savefig(drawn, format="svg", metadata={"Date": None})
        image = drawn.getvalue().replace(b"<defs>", DARK + b"<defs>", 1)
        return f'<img class="figure" alt="" src="data:image/svg+xml;base64,{b64encode(image).decode()}">'
    return str(thing._repr_mimebundle_()["text/html"])
