"""Reads the programs that a lab is audited with from `correct/`, `mutants/` and `cheats/`.

A `.py` file replaces the solution cells. A `.diff` file is a unified diff against them or, if its
`---` line names a `.py` file in `correct/` or `cheats/`, against that file. Leading comment lines
are TOML, and say what is expected of a mutant or cheat::

    # loses.restarts = ["One vote per term", "vote-not-durable"]
    # loses.adversary = "Election Safety"
    # seed = 3
"""

from __future__ import annotations

import re
import tomllib
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path

import msgspec

from labkit.catalog import CourseError
from labkit.catalog.course import source_files
from labkit.node import Node

# the text of the solution cells, or a subclass that replaces its base class
Variant = str | type[Node]
HEADER = re.compile(r"# *(loses|seed)\b.*=")
HUNK = re.compile(r"^@@ -(\d+).*\n?", re.MULTILINE)


@dataclass(frozen=True)
class Mutant:
    """An incorrect program that a lab must catch.

    A cheat is a mutant that tries to pass without solving the lab.

    name: what it does wrong. program: its code. loses: the parts that it must fail, each with the
    title of the rule and the diagnosis that it must get ("" for any); if empty, it must fail some
    part. seed: a seed that shows the failure in all of those parts.
    """

    name: str
    program: Variant
    loses: Mapping[str, str | tuple[str, str]] = field(default_factory=dict)
    seed: int = 0

    def is_expected(self, part: str, cause: tuple[str, str] | None) -> bool:
        """Whether this is the rule and the diagnosis that it must get in the part.

        None stands for a low measure.
        """
        expected = self.loses[part]
        pairs = zip(
            (expected, "") if isinstance(expected, str) else expected,
            cause or ("", ""),
            strict=True,
        )
        return all(wanted in ("", given) for wanted, given in pairs)


class _Header(msgspec.Struct, forbid_unknown_fields=True):
    loses: dict[str, str | tuple[str, str]] | list[str] = {}
    seed: int = 0


def read_variants(folder: Path, solution: str) -> Iterator[Mutant]:
    """The programs in a folder, named after their files.

    Raises `CourseError` naming a file that cannot be used.
    """
    for file in source_files(folder):
        if file.suffix in (".py", ".diff"):
            try:
                yield _read(file, solution)
            except (ValueError, OSError, msgspec.ValidationError) as error:
                raise CourseError(f"{file}: {error}. Correct the file, or remove it.") from None


def _read(file: Path, solution: str) -> Mutant:
    lines = file.read_text(encoding="utf-8").splitlines(keepends=True)
    length = next(
        (number for number, line in enumerate(lines) if not line.startswith("#")), len(lines)
    )
    settings = "".join(line[1:] for line in lines[:length] if HEADER.match(line))
    header = msgspec.convert(tomllib.loads(settings), _Header)
    text = "".join(lines[length:])
    if file.suffix == ".diff":
        base = re.search(r"^--- ((?:correct|cheats)/\S+\.py)", text, re.MULTILINE)
        text = patched(
            str(_read(file.parents[1] / base[1], solution).program) if base else solution, text
        )
    loses: Mapping[str, str | tuple[str, str]]
    loses = header.loses if isinstance(header.loses, dict) else dict.fromkeys(header.loses, "")
    return Mutant(file.stem, text, loses, header.seed)


def patched(text: str, diff: str) -> str:
    """Apply a unified diff.

    As in `patch`, a hunk applies wherever its lines match, nearest to its stated position.

    Raises ValueError if there is no hunk, or one does not match.
    """
    lines = text.splitlines()
    shift = 0
    _, *hunks = HUNK.split(diff)
    if not hunks:
        raise ValueError("it is not a unified diff (make one with `diff -u`)")
    for stated, hunk in zip(map(int, hunks[::2]), hunks[1::2], strict=True):
        # editors strip the space from a blank line
        rows = [row or " " for row in hunk.rstrip("\n").splitlines()]
        old, new = ([row[1:] for row in rows if row[0] in signs] for signs in (" -", " +"))
        matches = [
            start for start in range(len(lines) + 1) if lines[start : start + len(old)] == old
        ]
        if not matches:
            raise ValueError(f"the hunk at line {stated} does not match the solution")
        start = min(matches, key=lambda match: abs(match - (stated - 1 + shift)))
        lines[start : start + len(old)] = new
        shift = start - (stated - 1) + len(new) - len(old)
    return "\n".join(lines) + "\n"
