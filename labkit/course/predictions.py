"""`predict`: a question whose answer is revealed only after the learner has committed to a prediction."""

from __future__ import annotations

import io
from base64 import b64encode
from html import escape
from typing import Any

from labkit.cluster import Cluster
from labkit.course import sealed
from labkit.display import STYLE, Card
from labkit.engine.trace import Trace
from labkit.errors import LabkitError
from labkit.view import Replay
from labkit.view.question import ask

DARK = b"<style>@media (prefers-color-scheme:dark){svg{filter:invert(1) hue-rotate(180deg)}}</style>"  # of a figure
CLOSE = 0.1  # a free guess this close to a number, as a share of it, counts as right


def predict(question: str, *options: Any, answer: Any, show: Any = None) -> None:
    """Ask a question, written in Markdown, and reveal the answer once the learner has given one.

    options: words or numbers to choose from, or one cluster to choose a node of. With none, the learner types a number,
    and may be off by 10%. answer: the correct value; among numeric options, the nearest one counts. show: displayed
    below the answer: a cluster, a trace, a figure, Markdown, a displayable object, or a tuple of these.
    Raises `LabkitError` if the answer is not among the options, unless all of them are numbers. For example::

        predict("How many of 100 coffees does Ann get?", 100, 80, 65, 50, answer=year.nodes["ann"].cups, show=year)
    """
    picture = ""
    if len(options) == 1 and isinstance(options[0], Cluster):
        picture, options = Replay(options[0], at=float(options[0].now)).poster(), tuple(options[0].ids)
    prediction = Prediction(question, options, answer, show)
    _hold_back(show)
    if sealed.solved():
        from IPython.display import display

        display(prediction.revealed(None))  # type: ignore[no-untyped-call]
    elif not ask(sealed.rendered(question), list(map(str, options)), prediction.revealed, picture):
        print(f"{question} {' / '.join(map(str, options))}")


class Prediction:
    """A question with its options, its answer and what to show afterwards."""

    def __init__(self, question: str, options: tuple[Any, ...], answer: Any, show: Any):
        self.question, self.options, self.answer, self.show = question, options, answer, show
        self.numbers = all(isinstance(one, int | float) for one in (answer, *options))
        if not self.numbers and answer not in options:
            raise LabkitError(f"the answer to “{question}” is not among its options")

    def verdict(self, given: str) -> str:
        """A sentence that compares the learner's answer with the correct one."""
        truth = _said(self.answer)
        if not self.numbers:
            return f"Right: {truth}." if given == str(self.answer) else f"You said {given}. The answer is {truth}."
        guess = float(given)
        if guess == self.answer:
            return f"You said {given}, and {truth} it is."
        if self.options:
            near = guess == min(self.options, key=lambda option: abs(option - self.answer))
        else:
            near = abs(guess - self.answer) <= CLOSE * abs(self.answer)
        return f"You said {given}. It is {truth}{': close enough' if near else ''}."

    def revealed(self, given: str | None) -> Any:
        """A card with the question, its answer and the explanation. `given` is None in a solved notebook."""
        said = f"The answer: {_said(self.answer)}." if given is None else self.verdict(given)
        why = "" if given is None else sealed.rendered(sealed.explanation(self.question))
        body = f"{sealed.rendered(self.question)}<p><strong>{escape(said)}</strong></p>{why}{_shown(self.show)}"
        return Card(f'<div class="labkit-result"><style>{STYLE}</style><div class="said">{body}</div></div>', said)


def _said(value: Any) -> str:
    return f"{value:g}" if isinstance(value, float) else str(value)


def _hold_back(show: Any) -> None:
    """Keep the notebook from showing figures by itself, as it does with all that are open when a cell ends."""
    for thing in show if isinstance(show, tuple) else (show,):
        if hasattr(thing, "savefig"):
            from matplotlib import pyplot

            pyplot.close(thing)


def _shown(thing: Any) -> str:
    """What stands below an answer, as HTML."""
    if thing is None:
        return ""
    if isinstance(thing, tuple):
        return "".join(map(_shown, thing))
    if isinstance(thing, str):
        return sealed.rendered(thing)
    if isinstance(thing, Cluster | Trace):
        return Replay(thing).fragment()
    if hasattr(thing, "savefig"):
        drawn = io.BytesIO()
        thing.savefig(drawn, format="svg", metadata={"Date": None})
        image = drawn.getvalue().replace(b"<defs>", DARK + b"<defs>", 1)
        return f'<img class="figure" alt="" src="data:image/svg+xml;base64,{b64encode(image).decode()}">'
    return str(thing._repr_mimebundle_()["text/html"])
