"""The reading edition of a unit's cells: answers in place, numbered figures, and no scaffolding."""

from __future__ import annotations

import ast
import base64
import difflib
import hashlib
import re
import string
from pathlib import Path
from typing import Any
from xml.dom import minidom

from bs4 import BeautifulSoup, Tag

from labkit.catalog import cells
from labkit.course.notebook.challenges import locate_challenge
from labkit.display import markup

IMAGE_SUFFIXES = {"image/svg+xml": "svg", "image/png": "png"}
# Most stills take half a page to repeat the text. This tag asks for those of a cell's replays.
PRINT_STILL = "print-still"

# What an output has only for a learner who can click, or who has a kernel.
_CONTROLS = (
    "script, iframe, button, .labkit-notice, .labkit-hold p, .labkit-replay > style, "
    ".labkit-fallback > style, .labkit-result .after, .labkit-shared details"
)
_DATA_ADDRESS = re.compile(r"data:(?P<type>image/[\w+]+);base64,(?P<data>.*)", re.DOTALL)
_DRAWN = re.compile(r"drawn( =|:) ")
_BLANK_LINE_IN_CLASS = re.compile(r"^(class .*\n)\n(?= )", re.MULTILINE)  # where `drawn` was
# The description of a picture begins with its title.
_FIRST_SENTENCE = re.compile(r".+?[.?!]”?(?= |$)")
# An outcome may begin with a reply to its still's question, which a book leaves out. A name such
# as n1 keeps its small letter.
_REPLY = re.compile(r"^(Yes|No)[:,.] (?P<initial>[a-z](?!\d)|)")

_PREDICTION = """
<div class="prediction">
  {% if options %}
    <ol class="options">{% for option in options %}<li>{{ option }}</li>{% endfor %}</ol>
  {% endif %}
  <div class="answer"><p><strong>Answer: {{ answer }}.</strong></p>{{ explanation|safe }}</div>
  {{ run|safe }}
</div>
"""
_CHALLENGE = """
<div class="challenge">
  {% for goal in goals %}
    <p>
      {% if loop.first %}<strong>Challenge.</strong> {% endif %}
      {% if loop.length > 1 %}<em>Goal {{ loop.index }}.</em> {% endif %}
      {{ goal.text }}
      {% if goal.impossible %} <em>This is impossible.</em> {{ goal.impossible }}{% endif %}
    </p>
  {% endfor %}
</div>
{% if caption %}<p>{{ caption }}</p>{% endif %}
"""
_FIGURE = """
<figure class="numbered{{ " still" if is_still }}" data-number="{{ number }}">
  <div><img alt="{{ description }}" loading="lazy" src="{{ address }}"></div>
  <figcaption><strong>Figure {{ number }}.</strong> {{ caption }}{{ notes|safe }}</figcaption>
</figure>
"""


def cell_calls(function: str, cell: Any) -> bool:
    """Return whether a line of a code cell begins with a call of this function."""
    return re.search(rf"^(await )?{function}\(", cell.source, re.MULTILINE) is not None


def has_tag(cell: Any, tag: str) -> bool:
    """Return whether a cell has this tag."""
    return tag in cell.metadata.get("tags", ())


def authors_caption(cell: Any) -> str:
    """Return what a cell's figure or challenge shows, in its author's words, or ""."""
    return str(cell.metadata.get("labkit", {}).get("caption", ""))


def listing(source: str, *, has_driver: bool = False) -> str:
    """Return the code of a cell without imports and `drawn`, and with single blank lines.

    Args:
        source: The code.
        has_driver: Whether the cell shows a run. The code after its last definition then only
            produces that run, and is left out too.
    """
    try:
        statements = ast.parse(cells.python_only(source)).body
    except SyntaxError:  # a cell with the tag raises-exception
        return source

    source_lines = source.splitlines()
    lines = dict(enumerate(source_lines, start=1))
    end_of_definitions = 0
    for statement in statements:
        if isinstance(statement, ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef):
            end_of_definitions = _line_numbers(statement)[-1]
        for part in _scaffolding(statement):
            numbers = _line_numbers(part)
            if not any(";" in source_lines[number - 1] for number in numbers):  # other code stays
                lines = {number: line for number, line in lines.items() if number not in numbers}
    if has_driver:
        lines = {number: line for number, line in lines.items() if number <= end_of_definitions}
    code = _BLANK_LINE_IN_CLASS.sub(r"\1", "\n".join(lines.values()))
    return re.sub(r"\n{3,}", "\n\n", code).strip("\n")


def _line_numbers(statement: ast.stmt) -> range:
    return range(statement.lineno, (statement.end_lineno or statement.lineno) + 1)


def _scaffolding(statement: ast.stmt) -> list[ast.stmt]:
    """Return what a reader does not need of a statement: an import, or how a class is drawn."""
    if isinstance(statement, ast.Import | ast.ImportFrom):
        return [statement]
    if isinstance(statement, ast.ClassDef) and len(statement.body) > 1:
        return [member for member in statement.body if _DRAWN.match(ast.unparse(member))]
    return []


def written_lines(task: str, model_answer: str) -> list[int]:
    """Return the numbers of the model answer's lines that the task's cell does not have."""
    matcher = difflib.SequenceMatcher(a=task.splitlines(), b=model_answer.splitlines())
    numbers: list[int] = []
    for change, _, _, start, end in matcher.get_opcodes():
        if change != "equal":
            numbers += range(start + 1, end + 1)
    return numbers


class Outputs:
    """Rewrites the outputs of one unit for a reader, in order, and numbers their figures.

    Args:
        unit_number: The first part of each figure's number.
        media: The folder for the figures' files.
        media_url: The address of `media`, relative to the unit's page.
    """

    def __init__(self, unit_number: int, media: Path, media_url: str):
        self._unit_number = unit_number
        self._media = media
        self._media_url = media_url
        self._figure_count = 0

    def rewrite(self, cell: Any, html: str) -> str:
        """Return what a reader sees instead of `html`, the outputs of `cell`."""
        if cell_calls("challenge", cell):
            return _stated_challenge(cell)

        output = _parse(html)
        for control in output.select(_CONTROLS):
            control.extract()

        if not has_tag(cell, PRINT_STILL):
            for replay in output.select(".labkit-replay"):
                replay.extract()

        if cell_calls("step", cell):
            output = _parse(_contents(output, ".labkit-still"))  # The verdict addresses a player.
        else:
            for question in output.select(".labkit-question:has([data-answer])"):
                question.replace_with(_parse(_answered_prediction(question)))

        for image in output.select("img[src^='data:']"):
            caption = _caption(image, cell)
            heading = image.find_previous("p")
            if heading and heading.get_text().strip() == caption:
                heading.extract()
            image.replace_with(_parse(self._figure(image, caption)))
        return str(output)

    def _figure(self, image: Tag, caption: str) -> str:
        content = _DATA_ADDRESS.fullmatch(str(image["src"]))
        if content is None or content["type"] not in IMAGE_SUFFIXES:
            return str(image)
        data = base64.b64decode(content["data"])
        is_still = image.has_attr("data-body")
        if is_still:  # Its heading is a question to the player, and its outcome is the caption.
            data = _cropped(data, str(image["data-body"]))
        name = f"figure-{hashlib.sha256(data).hexdigest()[:12]}.{IMAGE_SUFFIXES[content['type']]}"
        (self._media / name).write_bytes(data)

        self._figure_count += 1
        html = markup(
            _FIGURE,
            description=image.get("alt") or caption,
            address=f"{self._media_url}/{name}",
            number=f"{self._unit_number}.{self._figure_count}",
            caption=caption,
            notes=_extract_notes(image),
            is_still=is_still,
        )
        return str(html)


def _parse(html: str) -> BeautifulSoup:
    return BeautifulSoup(html, "html.parser")


def _contents(parent: Tag, selector: str) -> str:
    """Return the HTML inside the first element that matches, or "" if none does."""
    element = parent.select_one(selector)
    return element.decode_contents() if element else ""


def _cropped(svg: bytes, view_box: str) -> bytes:
    """Return a horizontal band of a picture."""
    root = minidom.parseString(svg).getElementsByTagName("svg")[0]
    *_, height = view_box.split()
    root.setAttribute("viewBox", view_box)
    root.setAttribute("height", height)
    return root.toxml().encode()


def _caption(image: Tag, cell: Any) -> str:
    """Return the outcome of a run, or the author's caption, or the start of a description."""
    if outcome := str(image.get("data-outcome", "")):
        return _REPLY.sub(lambda reply: reply["initial"].upper(), outcome)
    if caption := authors_caption(cell):
        return caption
    description = str(image.get("alt", ""))
    title = _FIRST_SENTENCE.match(description)
    return title[0] if title else description


def _extract_notes(image: Tag) -> str:
    """Remove and return the list that explains a picture's numbers, which must float with it."""
    notes = image.find_next_sibling()
    return str(notes.extract()) if notes and notes.name == "ol" else ""


def _stated_challenge(cell: Any) -> str:
    _, challenge = locate_challenge(cells.first_argument(cell.source, "challenge"))
    return str(markup(_CHALLENGE, goals=challenge.goals, caption=authors_caption(cell)))


def _answered_prediction(question: Tag) -> str:
    (answers,) = question.select("[data-answer]")
    options = [option.get_text() for option in answers.select("summary")]
    html = markup(
        _PREDICTION,
        options=options if len(options) > 1 else [],  # a typed number has a single button
        run=_contents(question, ".run .labkit-still"),
        answer=_answer(answers, options).removesuffix("."),
        explanation=_contents(question, ".explanation > .labkit-result"),
    )
    return str(html)


def _answer(answers: Tag, options: list[str]) -> str:
    """Return the correct option with its letter, and the measured value if that differs."""
    value = str(answers["data-answer"])
    option = str(answers["data-option"])
    if option not in options:  # the learner types a number
        return value
    choice = f"({string.ascii_lowercase[options.index(option)]}) {option}"
    return choice if option == value else f"{choice}; measured: {value}"
