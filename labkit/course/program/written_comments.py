"""Finds the written answers in Python code: the comment blocks after `# written: NAME`."""

import io
import re
import textwrap
import tokenize
from collections.abc import Collection, Iterator
from contextlib import suppress
from typing import NamedTuple

from labkit.catalog import written

# What follows the `#` of a block's first line.
MARK = re.compile(
    rf"written[ \t]*:[ \t]*(?P<name>{written.NAME})(?![\w-])[ \t:.]*(?P<rest>.*)", re.IGNORECASE
)
# The comments with which labkit and editors begin another part of a file.
_SECTION = re.compile(r"--- \w|%%|In\[|labkit lab: ")
_HEADING = "# --- A written question. Answer it in comments, below the line with its name."
_QUOTE = "# >"
_QUOTE_WIDTH = 96
_COMMENT = re.compile(r"\s*#+ ?(.*)")
_LAYOUT_TOKENS = (tokenize.NL, tokenize.COMMENT, tokenize.INDENT, tokenize.DEDENT)


class Separated(NamedTuple):
    """Some code without its written answers, and the name and the text of each of those."""

    code: str
    answers: list[tuple[str, str]]


def block(name: str, question: str, answer: str) -> str:
    """Return the comments with a question and its answer, or the placeholder if that is empty."""
    lines = [_HEADING]
    for paragraph in question.splitlines():
        lines += [f"{_QUOTE} {line}" for line in textwrap.wrap(paragraph, _QUOTE_WIDTH) or [""]]
    lines.append(f"# written: {name}")
    for line in (answer or written.PLACEHOLDER).replace("\0", "").splitlines():
        lines.append(f"#  {line}" if _SECTION.match(line) else f"# {line}")
    return "\n".join(line.rstrip() for line in lines)


def separate(source: str, names: Collection[str] = ()) -> Separated:
    """Take the written answers out of some code. Its other lines keep their numbers.

    Args:
        source: The code, which need not compile.
        names: The names of the lab's questions. Only their answers may begin in the mark's own
            line, since "# written: by both of us" is an ordinary comment.
    """
    if not re.search(r"(?i)#[ \t]*(<!-- *)?written", source):
        return Separated(source, [])
    lines = re.split(r"\r\n?|\n", source)
    blocks = _Blocks(lines, names)
    answers = []
    for name, start, end, text in blocks.find():
        answers.append((name, text))
        start = _start_of_question(lines, start)
        lines[start:end] = [""] * (end - start)
    return Separated("\n".join(lines).rstrip() + "\n" if answers else source, answers)


def _start_of_question(lines: list[str], mark: int) -> int:
    """Return where the question begins that `block` has put above a mark, or else that mark."""
    index = mark - 1
    while index > 0 and lines[index].startswith(_QUOTE):
        index -= 1
    return index if index >= 0 and lines[index].rstrip() == _HEADING else mark


def without_comment_signs(source: str) -> str:
    """Return the text of some lines, of which any may be a comment."""
    return re.sub(r"(?m)^[ \t]*#+ ?", "", source)


class _Blocks:
    """Finds the blocks among a file's lines."""

    def __init__(self, lines: list[str], names: Collection[str]):
        self._names = names
        self._is_blank = [not line.strip() for line in lines]
        self._is_comment = [line.lstrip().startswith("#") for line in lines]
        quoted_lines, self._prose = _strings_in(lines)
        self._marks: dict[int, tuple[str, str]] = {}
        self._exported_marks: set[int] = set()
        for index, line in enumerate(lines):
            if index not in quoted_lines and (comment := _COMMENT.match(line)):
                self._add_comment(index, comment[1])

    def _add_comment(self, index: int, text: str) -> None:
        if exported := written.MARK.match(text.strip()):
            self._marks[index] = written.standard_name(exported[1]), ""
            self._exported_marks.add(index)
        elif (mark := MARK.match(text.strip())) and (
            not mark["rest"] or written.standard_name(mark["name"]) in self._names
        ):
            self._marks[index] = written.standard_name(mark["name"]), mark["rest"]
        elif not _SECTION.match(text):
            self._prose[index] = text

    def find(self) -> Iterator[tuple[str, int, int, str]]:
        """Yield each block's name, the range of its lines, and its text."""
        for start, (name, first_line) in self._marks.items():
            end = self._end_of_paragraph(start + 1)
            # In a notebook that was exported as a script, a blank line begins the next cell.
            if start not in self._exported_marks:
                end = self._end_of_further_paragraphs(end)
            lines = [self._prose.get(index, "").rstrip() for index in range(start + 1, end)]
            yield name, start, end, "\n".join([first_line, *lines])

    def _end_of_paragraph(self, index: int) -> int:
        while index in self._prose:
            index += 1
        return index

    def _end_of_further_paragraphs(self, end: int) -> int:
        """Pass over blank lines and comments, except for a comment directly above some code."""
        line_count = len(self._is_blank)
        while True:
            start = end
            while start < line_count and self._is_blank[start]:
                start += 1
            stop = self._end_of_paragraph(start)
            is_above_code = stop < line_count and not (
                self._is_blank[stop] or self._is_comment[stop]
            )
            if stop == start or is_above_code:
                return end
            end = stop


def _strings_in(lines: list[str]) -> tuple[set[int], dict[int, str]]:
    """Return the lines that begin inside a string, and the text of those in a free-standing one.

    Students also use such a string, which is a statement without any effect, as a long comment.
    """
    quoted_lines: set[int] = set()
    prose: dict[int, str] = {}
    statement: list[tokenize.TokenInfo] = []
    with suppress(tokenize.TokenError, SyntaxError, ValueError):  # The rest is read line by line.
        for token in tokenize.generate_tokens(io.StringIO("\n".join(lines)).readline):
            quoted_lines.update(range(token.start[0], token.end[0]))
            if token.type == tokenize.NEWLINE:
                match statement:
                    case [tokenize.TokenInfo(type=tokenize.STRING, start=(number, 0)) as string]:
                        text = string.string.strip(string.string[-1])
                        prose.update(enumerate(text.split("\n"), number - 1))
                statement = []
            elif token.type not in _LAYOUT_TOKENS and len(statement) < 2:
                statement.append(token)
    return quoted_lines, prose
