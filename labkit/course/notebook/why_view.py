"""Renders the result of `why`: the learner's cells, with notes beside their lines."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Iterator, Sequence
from difflib import SequenceMatcher
from functools import lru_cache
from itertools import groupby
from typing import Any, NamedTuple

import traitlets
from pygments.token import Token

from labkit.authoring.mutate import DROPPED_TEST
from labkit.course.notebook.why_search import Note, Removal, RemovalSearch
from labkit.course.program.assembly import FUTURE_IMPORT
from labkit.display import STYLE, Card, markup
from labkit.engine.stdlib import debuggers
from labkit.errors import LabkitError
from labkit.explore.counterexamples.counterexample_view import (
    diagram_html,
    sentence,
    verdict_html,
    verdict_sentence,
    with_code,
)
from labkit.view import assets
from labkit.view.fallback import NOTICE, Fallback
from labkit.view.widget import Widget

# The shortest time between two updates of the page, in seconds. A run may take only milliseconds.
_UPDATE_INTERVAL = 0.5
# Two sentences that share this much of their words differ only in names and numbers.
_MIN_SIMILARITY = 0.7

_TOKEN_CLASSES = {
    Token.Keyword: "keyword",
    Token.Operator.Word: "keyword",
    Token.Name.Decorator: "keyword",
    Token.Name.Function: "name",
    Token.Name.Class: "name",
    Token.Literal: "literal",
    Token.Comment: "comment",
}

_TITLE = "What goes wrong without each line"
_CAVEAT = "A line without a note may still be needed."
_LIMITS = (
    "It may matter only in a rare run or for a measured score, or another line may cover for it. "
    "The head of a loop and the first assignment of a local variable are never removed. "
    "A question mark means that a removal was inconclusive: it caused an exception, endless work "
    "or a missing attribute, which hides whether the line also protects a rule."
)
_SCOPE = "A note is about your code as it stands: another design may not need that line."
_HEADER = """
<h4>{{ title }}</h4>
<p>
  Each note tells of one run that your program passes, but fails once that line or its underlined \
condition is removed. <b class="safety">Red</b> notes violate safety. Grey ones miss a deadline or \
exceed a cost, and their lines may protect safety in other runs. {{ scope }} Click a note to see \
its run.
</p>
<p><b>{{ caveat }}</b> {{ limits }}</p>
{% for warning in warnings %}<p class="warning">{{ warning|safe }}</p>{% endfor %}
"""
_PROGRESS = """
<p>
  <progress value="{{ search.used_share }}" aria-label="Search"></progress>
  {% if search.run_count %}Removing one piece at a time: run {{ search.run_count }}.
  {% else %}Running your whole program first.{% endif %} Interrupt the kernel to stop early.
</p>
"""
_CELL_ROW = '<div class="line cell"><span>{{ label }}</span><span>Without the line</span></div>'
_LINE_ROW = """
<div class="line{% if notes %} noted{% endif %}">
  <span class="number">{{ line.number }}</span>
  <span class="code" style="--indent:{{ indent }}ch">
    {% for classes, text in pieces %}
      {% if classes %}<span class="{{ classes }}">{{ text }}</span>{% else %}{{ text }}{% endif %}
    {% endfor %}
  </span>
  <span class="notes">
    {% if breaks and not notes %}
      <span class="breaks" title="Inconclusive">?</span>
    {% endif %}
    {% for note, is_folded, premise, text in notes %}
      <button type="button" data-note="{{ note.number }}" class="{{ note.violation.kind }}
        {% if is_folded %} folded" title="{{ note.violation.message }}{% endif %}">
        {% if premise %}<span class="premise">{{ premise|safe }}</span> {% endif %}{{ text|safe }}
      </button>
    {% endfor %}
  </span>
</div>
"""
_LISTING = """
<div class="labkit-why">
  <style>{{ style|safe }}</style>
  <div>{{ header|safe }}</div>
  <div class="listing">{{ rows|join|safe }}</div>
  <div>{{ footer|safe }}</div>
</div>
"""
_MESSAGE = """
<div class="labkit-result">
  <style>{{ style|safe }}</style><div class="said">{{ text|safe }}</div>
</div>
"""
_RUN = """
<div class="said violated">
  <strong>{{ message|safe }}</strong>
  {% if differs %} (This is the note's run, shortened.){% endif %}
</div>
{{ diagram|safe }}
<div class="why">Violated: <b>{{ violation.property }}</b>. {{ statement|safe }}</div>
"""


class _Line(NamedTuple):
    """A line of the listing: its cell's label and source, its number, and its place in that."""

    cell: str
    source: str
    number: int
    span: range

    @property
    def text(self) -> str:
        return self.source[self.span.start : self.span.stop]

    def begins(self, removal: Removal) -> bool:
        return removal.cell == self.cell and removal.mutation.removed.start in self.span


class _ShownNote(NamedTuple):
    """A note in words. The `premise` names a removed condition. Backticks mark code."""

    note: Note
    is_folded: bool
    premise: str
    text: str


class WhyPanel(Widget):
    """The listing as a widget, which displays itself in the cell that creates it.

    Args:
        search: The search whose notes it shows.
        loop: The kernel's main loop, on which a note's run is made once the search is over.
    """

    header = traitlets.Unicode().tag(sync=True)
    rows = traitlets.List(traitlets.Unicode()).tag(sync=True)
    footer = traitlets.Unicode().tag(sync=True)

    def __init__(self, search: RemovalSearch, loop: asyncio.AbstractEventLoop):
        super().__init__("why.js", loop, _css=assets.why_style())
        self._search = search
        self._shown_note_count = -1
        self._updated_at = 0.0
        self._fallback = Fallback(self, message_card("Searching for what each line prevents."))
        self.update()

    def update(self) -> None:
        """Show the progress of the search, and its new notes."""
        if time.monotonic() < self._updated_at + _UPDATE_INTERVAL:
            return
        self.header = _header(()) + str(markup(_PROGRESS, search=self._search))
        if len(self._search.notes) != self._shown_note_count:
            self._shown_note_count = len(self._search.notes)
            self.rows = _rows(self._search)
        self._updated_at = time.monotonic()

    def finish(self, warnings: Sequence[str], summary: str) -> None:
        """Show the result, and save a copy with the notebook. See `listing_card`."""
        self.header = _header(warnings)
        self.rows = _rows(self._search)
        self.footer = _footer(summary)
        card = listing_card(self._search, warnings, summary)
        self._fallback.update(Card(NOTICE + card.html, card.text))

    def refuse(self, card: Card) -> None:
        """Show a card instead of the listing."""
        self.header = card.html
        self.rows = []
        self._fallback.update(card)

    def answer(self, message: dict[str, Any]) -> None:
        """Send the run of the note that the learner has opened."""
        note = self._search.notes[message["note"]]
        html = message_card("This run could not be shown. Run the cell again.").html
        try:
            with debuggers.suspended():
                html = run_html(self._search, note)
        finally:  # The page waits for a reply, even after an interrupt.
            self.send({"note": note.number, "html": html})


def message_card(text: str) -> Card:
    """Return a framed sentence or two. Backticks mark code."""
    return Card(str(markup(_MESSAGE, style=STYLE, text=with_code(text))), text)


def listing_card(search: RemovalSearch, warnings: Sequence[str], summary: str) -> Card:
    """Return the listing without a widget, with `warnings` above it and a `summary` below."""
    html = markup(
        _LISTING,
        style=assets.why_style(),
        header=_header(warnings),
        rows=_rows(search),
        footer=_footer(summary),
    )
    notes = _shown_notes(search)
    text_lines = [f"{_TITLE}. {_SCOPE}", f"{_CAVEAT} {_LIMITS}", *warnings]
    for line in _lines(search):
        line_notes = [shown for shown in notes if line.begins(shown.note.removal)]
        mark = "?" if _breaks(search, line) and not line_notes else " "
        text_lines.append(f"{line.number:4}{mark} {line.text}")
        for shown in line_notes:
            text_lines.append(f"   >  {shown.premise or 'Without it:'} {shown.text}")
    return Card(str(html), "\n".join([*text_lines, summary]))


def run_html(search: RemovalSearch, note: Note) -> str:
    """Render a note's run like a failed check, but without the hint, which guesses at a cause."""
    try:
        counterexample = search.counterexample(note)
    except LabkitError as error:
        return message_card(sentence(str(error))).html
    violation = counterexample.violation
    body = markup(
        _RUN,
        violation=violation,
        message=with_code(verdict_sentence(counterexample)),
        statement=with_code(violation.statement),
        differs=violation.message != note.violation.message,
        diagram=diagram_html(counterexample),
    )
    return verdict_html(body)


def _header(warnings: Sequence[str]) -> str:
    html = markup(
        _HEADER,
        title=_TITLE,
        scope=_SCOPE,
        caveat=_CAVEAT,
        limits=_LIMITS,
        warnings=map(with_code, warnings),
    )
    return str(html)


def _footer(summary: str) -> str:
    return f"<p>{with_code(summary)}</p>"


# --- The notes


def _shown_notes(search: RemovalSearch) -> list[_ShownNote]:
    """Word the notes in the order of the listing, and fold those that repeat an earlier one.

    A folded note is cut to one small line. It keeps its own words, because the one word in which it
    differs, such as "disk" for "memory", may be the point.
    """
    sources = dict(search.program.cells)
    shown_notes: list[_ShownNote] = []
    for _, note in sorted(search.notes.items()):
        is_folded = any(_repeats(note, shown.note) for shown in shown_notes if not shown.is_folded)
        premise = _premise(note, sources[note.removal.cell])
        shown_notes.append(_ShownNote(note, is_folded, premise, note.violation.message))
    return shown_notes


def _repeats(note: Note, earlier_note: Note) -> bool:
    violation = note.violation
    earlier = earlier_note.violation
    if violation.property != earlier.property:
        return False
    if violation.kind == "safety":  # Its names and numbers are often the point.
        return violation.message == earlier.message
    matcher = SequenceMatcher(a=violation.message.split(), b=earlier.message.split())
    return matcher.ratio() >= _MIN_SIMILARITY


def _premise(note: Note, source: str) -> str:
    """Say what was removed, unless that is all of the line."""
    mutation = note.removal.mutation
    span = mutation.removed
    if mutation.operator == DROPPED_TEST:
        return f"With `{mutation.assumed}` as the condition:"
    code_before = source[: span.start].rpartition("\n")[2].strip()
    shares_line = code_before or source[span.stop :].lstrip().startswith(";")
    if mutation.assumed is None and not shares_line:
        return ""
    code = " ".join(source[span.start : span.stop].split())
    return f"Without `{code}`:"


# --- The code


def _lines(search: RemovalSearch) -> Iterator[_Line]:
    """Yield the lines of the cells that have something to remove, without runs of blank lines."""
    labels = {removal.cell for removal in search.removals}
    for label, source in search.program.cells:
        if label not in labels:
            continue
        start = 0
        follows_code = False
        for number, text in enumerate(source.removesuffix(FUTURE_IMPORT).split("\n"), 1):
            if text.strip() or follows_code:
                yield _Line(label, source, number, range(start, start + len(text)))
            follows_code = bool(text.strip())
            start += len(text) + 1


def _rows(search: RemovalSearch) -> list[str]:
    notes = _shown_notes(search)
    rows = []
    for label, lines in groupby(_lines(search), key=lambda line: line.cell):
        rows.append(str(markup(_CELL_ROW, label=label)))
        rows += [_line_row(search, line, notes) for line in lines]
    return rows


def _breaks(search: RemovalSearch, line: _Line) -> bool:
    return any(line.begins(search.removals[number]) for number in search.broken)


def _line_row(search: RemovalSearch, line: _Line, notes: Sequence[_ShownNote]) -> str:
    notes_in_html = [
        shown._replace(premise=with_code(shown.premise), text=with_code(shown.text))
        for shown in notes
        if line.begins(shown.note.removal)
    ]
    html = markup(
        _LINE_ROW,
        line=line,
        indent=len(line.text) - len(line.text.lstrip()),
        pieces=_pieces(line, [shown.note for shown in notes]),
        notes=notes_in_html,
        breaks=_breaks(search, line),
    )
    return str(html)


def _pieces(line: _Line, notes: Sequence[Note]) -> Iterator[tuple[str, str]]:
    """Split a line where its colour changes, or a removal begins or ends. Yield class and text."""
    colours = _colours(line.source)
    classes = {position: colours[position] for position in line.span}
    for note in notes:
        cell, mutation = note.removal
        if cell != line.cell:
            continue
        for position in classes.keys() & mutation.removed:
            classes[position] += f" of-{note.number}"
            if mutation.assumed is not None:
                classes[position] += " condition"
    for names, positions in groupby(classes, key=classes.__getitem__):
        yield names.strip(), "".join(line.source[position] for position in positions)


@lru_cache
def _colours(source: str) -> list[str]:
    """Return the CSS class of each character of a cell, or "" for plain code."""
    from pygments.lexers.python import PythonLexer  # A late import keeps a notebook's start fast.

    colours: list[str] = []
    for _, token, text in PythonLexer().get_tokens_unprocessed(source):
        colour = next((name for kind, name in _TOKEN_CLASSES.items() if token in kind), "")
        colours += [colour] * len(text)
    return colours
