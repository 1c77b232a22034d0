"""Draws the failing runs in students' feedback, and keeps each drawing for the next command.

Drawing takes nearly all the time of writing a class's feedback. A drawing is named by a digest of
everything that decides it, so a kept one equals a new one.
"""

from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from labkit.course.files.versions import mark_version
from labkit.display import markup
from labkit.explore.counterexamples.counterexample import Counterexample
from labkit.explore.counterexamples.counterexample_view import (
    Remark,
    diagram_html,
    remarks_on,
    verdict_html,
)
from labkit.grade.grades import digest_of
from labkit.grade.results.files import write_file
from labkit.view.assets import player_version
from labkit.view.pictures.failure_figure import FailureFigure

NOT_SHOWN = "<p>This run cannot be shown here.</p>"
# On a phone, the feedback page's styles show this in place of the wide diagram.
NARROW_TEMPLATE = """
<div class="narrow-diagram">
  {{ picture }}
  <ol>
    {% for step in diagram.steps if step.captions %}
      <li{% if step.role == "violation" %} class="violation"{% endif %}>
        {% for line in (step.captions|list) + (step.losses|list) %}
          <div>{{ line|replace("`", "") }}</div>
        {% endfor %}
      </li>
    {% endfor %}
    {% if diagram.deadline %}<li class="violation">{{ diagram.deadline }}</li>{% endif %}
  </ol>
</div>
"""


class Figures:
    """Turns the JSON of counterexamples into HTML.

    Args:
        lab: The assignment, whose captions the drawings may have.
        folder: Where they are kept, or None to keep none.
    """

    def __init__(self, lab: str = "", folder: Path | None = None):
        self._folder = folder
        self._versions = [mark_version(lab), player_version()] if folder else []

    def screen(self, example: str) -> str:
        """Return the diagram with its code and its replay, for a page with `shared_player.html`."""
        return self._drawn(_screen, example)

    def image(self, example: str) -> str:
        """Return the diagram alone, or "" if it cannot be drawn."""
        return self._drawn(_image, example)

    def _drawn(self, draw: Callable[[Counterexample], str], example: str) -> str:
        if self._folder is None:
            return draw(Counterexample.from_json(example))
        file = self._folder / f"{digest_of([draw.__name__, example, *self._versions])}.html"
        with suppress(OSError, ValueError):
            return file.read_bytes().decode()
        content = draw(Counterexample.from_json(example)).encode(errors="replace")
        write_file(file, content)
        return content.decode()


def _screen(example: Counterexample) -> str:
    try:
        remarks = "".join(Remark(text).html() for text in remarks_on(example))
        screen = diagram_html(example, shares_player=True)
        return verdict_html(remarks + _narrow_diagram(example) + screen)
    except Exception:  # One student's malformed data must not stop the others' feedback.
        return NOT_SHOWN


def _narrow_diagram(example: Counterexample) -> str:
    if "debugger" not in example.picture:  # The steps are a table, which fits any width.
        return ""
    figure = FailureFigure(example.view().run_data(), is_narrow=True)
    return str(markup(NARROW_TEMPLATE, picture=figure.picture().html(), diagram=figure.diagram))


def _image(example: Counterexample) -> str:
    try:
        replay = example.view()
        if "debugger" in example.picture:
            return str(FailureFigure(replay.run_data()).picture().html())
        return str(replay.still().html())
    except Exception:  # as in `_screen`
        return ""
