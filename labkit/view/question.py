"""Questions in a cell: the reader answers by a button, a number, or a click on a node of a picture."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

import anywidget
import traitlets

from labkit.view import assets
from labkit.view.kernel import main_loop

STYLE = """
.labkit-question{font:14px/1.5 system-ui,sans-serif;max-width:44rem;border-left:4px solid #0072b2;padding:.2em .9em;
  margin:.4em 0}
.labkit-question .asked>p{margin:.2em 0 .6em;font-weight:600}
.labkit-question code{background:#8883;border-radius:3px;padding:1px 4px}
.labkit-question .note p{margin:.4em 0 .6em;font-size:12.5px}
.labkit-question .answers{display:flex;flex-wrap:wrap;gap:8px;align-items:center;margin:.2em 0 .4em}
.labkit-question .picture svg{display:block;width:100%;max-width:520px;border-radius:8px}
.labkit-question .picture [data-node]{cursor:pointer}
.labkit-question :is(button,input){font:inherit;color:inherit;background:transparent;border:1px solid #8888;
  border-radius:6px;padding:4px 12px;min-height:32px}
.labkit-question button:not(:disabled){cursor:pointer}
.labkit-question button:not(:disabled):hover{border-color:#0072b2;background:#0072b222}
.labkit-question :focus-visible{outline:2px solid #0072b2;outline-offset:1px}
.labkit-question :disabled{opacity:.55}
"""


class Question(anywidget.AnyWidget):
    """A question that waits for one answer, and hands it to `answered` on the kernel's main loop."""

    _esm = traitlets.Unicode().tag(sync=True)
    _css = traitlets.Unicode().tag(sync=True)
    question = traitlets.Unicode().tag(sync=True)
    options = traitlets.List(traitlets.Unicode()).tag(sync=True)
    picture = traitlets.Unicode().tag(sync=True)

    def __init__(self, question: str, options: Sequence[str], picture: str, answered: Callable[[str], None], loop: Any):
        frontend = {"_esm": assets.script("ask.js"), "_css": " ".join(STYLE.split())}
        super().__init__(question=question, options=list(options), picture=picture, **frontend)
        self.on_msg(lambda _, said, buffers: loop.call_soon_threadsafe(answered, str(said.get("answer", ""))))


def ask(
    question: str, options: Sequence[str], then: Callable[[str], Any], picture: str = "", place: Any = None
) -> bool:
    """Ask in this cell's output; what `then(answer)` returns takes the question's place there.

    question: HTML. options: the answers to choose from; none for a number. picture: an SVG whose nodes can be clicked.
    place: the handle of a display that the question is to replace, if it comes after the cell has run.
    Returns False outside a notebook, where nobody can answer.
    """
    loop = main_loop()
    if loop is None:
        return False
    from IPython.display import display

    handle: Any = place

    def answered(answer: str) -> None:
        handle.update(then(answer))

    asked = Question(question, options, picture, answered, loop)
    if place is None:
        handle = display(asked, display_id=True)  # type: ignore[no-untyped-call]
    else:
        place.update(asked)
    return True
