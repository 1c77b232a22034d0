"""Gives a student's feedback the form that the name of its file needs.

Canvas attaches feedback under the name of the student's own upload. So a web page would arrive as
`rpc.ipynb` or `rpc.py`, which no program can open as what it is.
"""

import io
import re
import textwrap
import zipfile
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from html import escape
from pathlib import Path, PurePosixPath

import msgspec

from labkit.catalog import Course
from labkit.engine.trace.descriptions import noun_after
from labkit.explore.counterexamples.counterexample import Counterexample
from labkit.explore.counterexamples.counterexample_view import (
    remarks_on,
    sentence,
    verdict_sentence,
    with_code,
)
from labkit.grade.grades import FeedbackDetails, PartGrade, replay_call
from labkit.grade.results.feedback import origin_of, points_of, sign_of, summary_of, units_of
from labkit.grade.results.figures import NOT_SHOWN, Figures
from labkit.grade.results.marks import Mark
from labkit.grade.submissions.returned import FEEDBACK_NOTICE
from labkit.grade.submissions.sheets import CONTROL_CHARACTERS
from labkit.view.pictures.amounts import average_picture
from labkit.view.pictures.picture import Picture

PAGE_SUFFIXES = (".html", ".htm")
COMMENT_WIDTH = 96
# Without a kernel's name, JupyterLab opens a notebook behind a dialog that asks for one.
KERNEL = {"name": "python3", "display_name": "Python 3", "language": "python"}
# Jupyter looks for formulas and for its own placeholders even in the HTML of a Markdown cell.
JUPYTER_SYNTAX = re.compile(r"[$\\@~`]")


@dataclass(kw_only=True)
class Section:
    """A heading with what stands below it, in this order. All texts are plain.

    Attributes:
        level: The heading's level, from 1.
        listing: Text whose lines must stay as they are.
        invitation: The sentence that introduces `command`.
        command: The line that replays a failure.
        example: A failing run.
        example_json: The JSON from which that was read.
        picture: Any other figure.
    """

    level: int
    heading: str
    paragraphs: list[str] = field(default_factory=list)
    listing: str = ""
    invitation: str = ""
    command: str = ""
    example: Counterexample | None = None
    example_json: str = ""
    picture: Picture | None = None


def attachment(name: str, page: Path, mark: Mark, course: Course, figures: Figures) -> bytes:
    """Return a student's feedback, in the form that opens under a file's name.

    Args:
        name: The file's name or path. Only its suffix matters, one of `FEEDBACK_SUFFIXES`.
        page: The file of the student's feedback page.
        mark: The student's mark.
        course: The course.
        figures: Draws the failing runs.
    """
    suffix = PurePosixPath(name).suffix.lower()
    if suffix in PAGE_SUFFIXES:
        return page.read_bytes()
    if suffix == ".zip":
        packed = io.BytesIO()
        with zipfile.ZipFile(packed, "w", zipfile.ZIP_DEFLATED) as archive:
            archive.writestr("feedback.html", page.read_bytes())
        return packed.getvalue()
    sections = list(_sections(mark, course))
    return _notebook(sections, figures) if suffix == ".ipynb" else _comments(sections)


# --- The content


def _sections(mark: Mark, course: Course) -> Iterator[Section]:
    evidence = mark.evidence()
    summary = summary_of(mark)
    points = f"{summary.score} of {summary.maximum} {noun_after(summary.maximum, 'point')}"
    if mark.score is None:
        points = "no score"
    paragraphs = [
        " ".join(filter(None, [sentence(summary.headline), summary.problem, summary.explanation])),
        sentence(evidence.slip),
        *summary.notes,
        origin_of(mark),
    ]
    yield Section(
        level=1,
        heading=f"{mark.title}: {points}",
        paragraphs=list(filter(None, paragraphs)),
        listing=evidence.traceback,
    )

    stage = ""
    judged_parts = mark.verdict.parts if mark.verdict.ran else []
    for part in judged_parts:
        if part.stage and part.stage != stage:
            stage = part.stage
            yield Section(level=2, heading=stage)
        yield _part_section(mark, part, evidence)

    for unit in units_of(mark, course):
        lines = [
            f"{'✓' if item.counts else '✗'} {item.title} – {item.outcome}" for item in unit.items
        ]
        yield Section(level=2, heading=f"{unit.title} ({unit.points})", paragraphs=lines)

    if evidence.code:
        origin = "file" if mark.verdict.is_file else "notebook"
        explanation = (
            f"These lines of your {origin} ran after the given code. Other lines, such as trial "
            "runs, did not."
        )
        yield Section(level=2, heading="The code that was graded", paragraphs=[explanation])
    for name, source in evidence.code:
        yield Section(level=3, heading=name.capitalize(), listing=_numbered(source))


def _numbered(source: str) -> str:
    """Return the lines that are not empty, each after its number, as the page shows them."""
    lines = [_one_line(line.expandtabs()).rstrip() for line in source.split("\n")]
    width = len(str(len(lines)))
    return "\n".join(f"{number:{width}}  {line}" for number, line in enumerate(lines, 1) if line)


def _part_section(mark: Mark, part: PartGrade, evidence: FeedbackDetails) -> Section:
    verdict = mark.verdict
    section = Section(level=3, heading=f"{sign_of(part)} {part.title} ({points_of(part)})")
    if text := evidence.counterexamples.get(part.name):
        section.example = Counterexample.from_json(text)
        section.example_json = text
        section.paragraphs = _reasons(section.example, shows_hint=not evidence.slip)
    elif part.message:
        section.paragraphs = [sentence(part.message)]
    if average := evidence.averages.get(part.name):
        # Without a sandbox, the numbers are a submission's.
        with suppress(ValueError, ArithmeticError):
            section.picture = average_picture(average)
    if part.seed is not None:
        place = "in a terminal" if verdict.is_file else "in your own notebook"
        section.invitation = f"To reproduce and shrink this run {place}:"
        section.command = replay_call(
            mark.lab, verdict.is_file, part=part.name, seed=part.seed, version=verdict.version
        )
    return section


def _reasons(example: Counterexample, *, shows_hint: bool) -> list[str]:
    violation = example.violation
    reasons = [verdict_sentence(example)]
    if violation.hint and shows_hint:
        reasons.append(f"Hint: {sentence(violation.hint)}")
    rule = f"Violated: {violation.property}. {violation.statement}"
    return [*reasons, *remarks_on(example), rule]


def _one_line(text: str) -> str:
    """Replace line breaks and control characters, and what UTF-8 cannot hold."""
    return CONTROL_CHARACTERS.sub(" ", text).encode(errors="replace").decode()


# --- A notebook


def _notebook(sections: Sequence[Section], figures: Figures) -> bytes:
    """Return a notebook of Markdown cells, which look the same whether or not it is trusted.

    A cell is HTML without an empty line, so that nothing in it is read as Markdown.
    """
    sources = [f"<p><em>{FEEDBACK_NOTICE}</em></p>"]
    sources += [
        "\n".join(["<div>", *_elements(section, figures), "</div>"]) for section in sections
    ]
    cells = [
        {"cell_type": "markdown", "id": f"feedback-{number}", "metadata": {}, "source": source}
        for number, source in enumerate(sources)
    ]
    metadata = {"kernelspec": KERNEL}
    notebook = {"cells": cells, "metadata": metadata, "nbformat": 4, "nbformat_minor": 5}
    return msgspec.json.format(msgspec.json.encode(notebook), indent=1)


def _elements(section: Section, figures: Figures) -> Iterator[str]:
    yield f"<h{section.level}>{_html(section.heading)}</h{section.level}>"
    for paragraph in section.paragraphs:
        yield f"<p>{_html(paragraph)}</p>"
    if section.listing:
        yield _preformatted(section.listing)
    if section.command:
        yield f"<p>{section.invitation}</p>"
        yield _preformatted(section.command)
    if section.picture:
        yield _image(section.picture.html())
    if section.example:
        yield _image(figures.image(section.example_json))


def _html(text: str) -> str:
    return _without_syntax(with_code(_one_line(text)))


def _preformatted(text: str) -> str:
    lines = [_without_syntax(escape(_one_line(line))) for line in text.splitlines()]
    return f"<pre>{'<br>'.join(lines)}</pre>"


def _without_syntax(html: str) -> str:
    """Give each such character an element of its own, because a formula cannot span elements."""
    return JUPYTER_SYNTAX.sub(lambda match: f"<span>&#{ord(match[0])};</span>", html)


def _image(html: str) -> str:
    if not html:
        return NOT_SHOWN
    return "<p>" + JUPYTER_SYNTAX.sub(lambda match: f"&#{ord(match[0])};", _one_line(html)) + "</p>"


# --- Comment lines


def _comments(sections: Sequence[Section]) -> bytes:
    """Return a file of Python comments.

    Python reads an encoding from the first two lines, so those hold no text of a student's. Such
    text is also indented, so that it cannot be the line by which a file names its lab.
    """
    lines = [FEEDBACK_NOTICE]
    for section in sections:
        lines += ["", *_wrapped(section.heading, indent=" ")]
        lines += _body_lines(section)
    return "".join(f"# {_one_line(line)}".rstrip() + "\n" for line in lines).encode()


def _body_lines(section: Section) -> list[str]:
    indent = "   "
    lines = [line for text in section.paragraphs for line in _wrapped(text, indent)]
    lines += [f"{indent}  {line}" for line in section.listing.splitlines()]
    if section.example:
        lines += _steps(section.example, f"{indent}  ")
    if section.command:
        lines += [indent + section.invitation, f"{indent}  {section.command}"]
    return lines


def _steps(example: Counterexample, indent: str) -> list[str]:
    try:
        rows = example.diagram.rows()
    except Exception:  # One student's malformed data must not stop the others' feedback.
        return []
    width = max((len(moment) for moment, _ in rows), default=0)
    return [line for moment, text in rows for line in _wrapped(text, f"{indent}{moment:{width}}  ")]


def _wrapped(text: str, indent: str) -> list[str]:
    return textwrap.wrap(
        _one_line(text),
        COMMENT_WIDTH,
        initial_indent=indent,
        subsequent_indent=" " * len(indent),
        break_long_words=False,
        break_on_hyphens=False,
    )
