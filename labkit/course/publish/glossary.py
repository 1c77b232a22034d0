"""Reads a course's glossary, so that a link to a term can show its definition on hovering."""

from __future__ import annotations

import re
from functools import lru_cache
from pathlib import Path

FILE_NAME = "glossary.md"
_DEFINITION_HEAD = "definition"
_ANCHOR = re.compile(r'<a id="([^"]+)">')
_CELL_BORDER = re.compile(r"(?<!\\)\|")
# These would end the title or its link, or begin a formula, a field, a tag or a table's cell.
_SPECIAL_CHARACTER = re.compile(r'["()\[\]{}<>$|]')


def link_title(glossary: Path, anchor: str) -> str:
    """Return a term's definition as the title of a Markdown link, or "" if there is none.

    Args:
        glossary: The file to which the link leads. Only one named `FILE_NAME` has definitions.
        anchor: The id in the term's row.
    """
    if glossary.name != FILE_NAME or not glossary.is_file():
        return ""
    definition = _definitions(glossary.read_text("utf-8", errors="replace")).get(anchor)
    if not definition:
        return ""
    plain_text = re.sub(r"[`\\]|\*\*", "", definition)
    escaped = _SPECIAL_CHARACTER.sub(lambda match: f"&#{ord(match[0])};", plain_text)
    return f'"{escaped}"'


@lru_cache(maxsize=1)
def _definitions(markdown: str) -> dict[str, str]:
    """Return the column "definition" of a table, by the anchor in each row."""
    definitions = {}
    heads: list[str] = []
    for line in markdown.splitlines():
        row = [cell.strip() for cell in _CELL_BORDER.split(line)]
        if anchor := _ANCHOR.search(line):
            definitions[anchor[1]] = dict(zip(heads, row, strict=False)).get(_DEFINITION_HEAD, "")
        elif _DEFINITION_HEAD in map(str.lower, row):
            heads = [head.lower() for head in row]
    return definitions
