"""Finds similar programs with copydetect, which compares fingerprints of token sequences and so
ignores names, comments and the order of methods (Schleimer, Wilkerson and Aiken, "Winnowing: Local
Algorithms for Document Fingerprinting", SIGMOD 2003).

Similarity is evidence for a person, and never changes a mark.
"""

import ast
import io
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from labkit.authoring.variants import read_variants
from labkit.catalog import Course, CourseError, Lab, cells

K = 25  # characters of tokenized code in a fingerprint; copydetect's default
SIMILAR = 0.5  # the share of common fingerprints from which two programs are listed
FEWEST = 60  # fingerprints: shorter programs are alike by chance
LONGEST = 50_000  # characters of a program that are compared
CHUNK = 2048  # fingerprints that are compared at once


@dataclass(frozen=True)
class Similarity:
    """pairs: (share, student, student), most similar first.

    references: by student, the share and the name of the closest of the course's unreleased
    answers, if it is close.
    """

    pairs: list[tuple[float, str, str]]
    references: dict[str, tuple[float, str]]


def tokens(sources: Iterable[str]) -> str:
    """Code without comments, docstrings and layout, and with one letter for every name and string."""
    from copydetect.utils import filter_code

    return str(
        filter_code("\n".join(map(_normalized, sources))[:LONGEST], "answer.py", "python")[0]
    )


def _normalized(source: str) -> str:
    with suppress(SyntaxError, ValueError, RecursionError):
        tree = ast.parse(source)
        for node in ast.walk(tree):
            if isinstance(
                node, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef
            ) and ast.get_docstring(node):
                node.body = node.body[1:] or [ast.Pass()]
        return ast.unparse(tree)
    return source


def _fingerprints(tokenized: str) -> set[int]:
    from copydetect import CodeFingerprint

    if len(tokenized) < K:
        return set()
    return set(
        map(int, CodeFingerprint("answer.py", K, 1, filter=False, fp=io.StringIO(tokenized)).hashes)
    )


def compare(course: Course, lab: Lab, programs: Mapping[str, str]) -> Similarity:
    """Compare the programs (`tokens` by student) with each other and with the course's answers.

    What students were handed does not count: the stubs, the given code and the released answers.
    Programs without a function are not compared: they are plain data, and without their strings,
    independent answers look the same.
    """
    programs = {student: text for student, text in programs.items() if "def" in text}
    handed_out = [text for one in course.labs if one.released for text in _sources(one.solved)]
    common = _fingerprints(tokens(_sources(lab.notebook))).union(
        *(_fingerprints(tokens([one])) for one in handed_out)
    )
    prints = {student: _fingerprints(text) - common for student, text in programs.items()}
    prints = {student: found for student, found in prints.items() if len(found) >= FEWEST}
    answers = {name: _fingerprints(tokens([text])) - common for name, text in _answers(lab).items()}
    references = {}
    for student, found in prints.items():
        shares = [(len(found & answer) / len(found), name) for name, answer in answers.items()]
        if shares and max(shares)[0] >= SIMILAR:
            references[student] = max(shares, key=lambda share: round(share[0], 2))
    # Copies of a public answer resemble each other, too, and must not crowd out the other pairs.
    return Similarity(
        sorted(_pairs(prints), key=lambda pair: {*pair[1:]} <= references.keys()), references
    )


def _sources(notebook: Any) -> Sequence[str]:
    with suppress(CourseError):
        return cells.read_sources(notebook)
    return ()


def _answers(lab: Lab) -> dict[str, str]:
    if not lab.solved.is_file():
        return {}
    with suppress(CourseError):
        solution = cells.read_sources(lab.solved)[1]
        others = read_variants(lab.solved.parent / "correct", solution)
        named = {f"the reference design correct/{one.name}": str(one.program) for one in others}
        return {"the reference answer": solution} | named
    return {}


def _pairs(prints: Mapping[str, set[int]], most: int = 1000) -> list[tuple[float, str, str]]:
    """The pairs in which the shorter program has at least `SIMILAR` of its fingerprints in common
    with the other.
    """
    import numpy as np

    students = list(prints)
    if len(students) < 2:
        return []
    sizes = np.array([len(found) for found in prints.values()], dtype=np.float32)
    owners = np.repeat(np.arange(len(students)), sizes.astype(int))
    hashes = np.concatenate([np.fromiter(found, np.int64) for found in prints.values()])
    _, inverse, counts = np.unique(hashes, return_inverse=True, return_counts=True)
    is_shared = counts[inverse] > 1
    owners = owners[is_shared]
    columns = (np.cumsum(counts > 1) - 1)[inverse[is_shared]]
    common = np.zeros((len(students), len(students)), dtype=np.float32)
    for start in range(0, int((counts > 1).sum()), CHUNK):
        block = np.zeros((len(students), CHUNK), dtype=np.float32)
        inside = (columns >= start) & (columns < start + CHUNK)
        block[owners[inside], columns[inside] - start] = 1
        common += block @ block.T
    shares = np.triu(common / np.minimum.outer(sizes, sizes), 1)
    rows, others = np.nonzero(shares >= SIMILAR)
    order = np.argsort(-shares[rows, others], kind="stable")[:most]
    return [
        (float(shares[rows[n], others[n]]), students[rows[n]], students[others[n]]) for n in order
    ]
