"""Finds similar programs with copydetect.

It compares fingerprints of token sequences, and so ignores names, comments and the order of methods
(Schleimer, Wilkerson and Aiken, "Winnowing: Local Algorithms for Document Fingerprinting", SIGMOD
2003).

Similarity is evidence for a person, and never changes a mark.
"""

import ast
import io
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from labkit.authoring.variants import read_variants
from labkit.catalog import Course, CourseError, Lab, cells

K = 25  # the length of a k-gram, in characters of tokenized code; copydetect's default
MIN_SHARE = 0.5  # Two programs are listed if at least this share of fingerprints is common.
MIN_FINGERPRINTS = 60  # Programs with fewer are alike by chance, and are not compared.
MAX_LENGTH = 50_000  # how many characters of a program are compared
MAX_PAIRS = 1000  # how many of the most similar pairs are kept
BLOCK_SIZE = 2048  # fingerprints in one matrix product, which bounds the memory used


@dataclass(frozen=True)
class Similarity:
    """The result of comparing the programs of one lab.

    Attributes:
        pairs: The similar programs as (share, student, student), most similar first.
        references: For each student whose program is close to one of the course's unreleased
            answers, the share and the name of the closest.
    """

    pairs: list[tuple[float, str, str]]
    references: dict[str, tuple[float, str]]


def tokens(sources: Iterable[str]) -> str:
    """Strip comments, docstrings and layout, and replace every name and string by one letter."""
    from copydetect.utils import filter_code

    code = "\n".join(map(_without_docstrings, sources))[:MAX_LENGTH]
    tokenized_code, _ = filter_code(code, "answer.py", "python")
    return str(tokenized_code)


def _without_docstrings(source: str) -> str:
    with suppress(SyntaxError, ValueError, RecursionError):
        tree = ast.parse(source)
        for node in ast.walk(tree):
            if not isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
                continue
            if ast.get_docstring(node):
                node.body = node.body[1:] or [ast.Pass()]
        return ast.unparse(tree)
    return source


def _fingerprints(tokenized_code: str) -> set[int]:
    from copydetect import CodeFingerprint

    if len(tokenized_code) < K:
        return set()
    window_size = 1  # This keeps the hash of every k-gram.
    code = CodeFingerprint(
        "answer.py", K, window_size, filter=False, fp=io.StringIO(tokenized_code)
    )
    return set(map(int, code.hashes))


def compare(course: Course, lab: Lab, programs: Mapping[str, str]) -> Similarity:
    """Compare the programs (`tokens` by student) with each other and with the course's answers.

    Code that was handed out is ignored: the stubs, the given code and the released answers.
    Programs without a function are not compared: they are plain data, and without their strings,
    independent answers look the same.
    """
    handed_out_fingerprints = _handed_out_fingerprints(course, lab)
    fingerprints = {}
    for student, text in programs.items():
        if "def" in text:
            own_fingerprints = _fingerprints(text) - handed_out_fingerprints
            if len(own_fingerprints) >= MIN_FINGERPRINTS:
                fingerprints[student] = own_fingerprints

    answers = {
        name: _fingerprints(tokens([source])) - handed_out_fingerprints
        for name, source in _reference_answers(lab).items()
    }
    references = {}
    for student, own_fingerprints in fingerprints.items():
        shares = [
            (len(own_fingerprints & answer) / len(own_fingerprints), name)
            for name, answer in answers.items()
        ]
        if any(share >= MIN_SHARE for share, _ in shares):
            # Among nearly equal shares the first wins, which is the main reference answer.
            references[student] = max(shares, key=lambda match: round(match[0], 2))

    def both_match_reference(pair: tuple[float, str, str]) -> bool:
        _, first, second = pair
        return first in references and second in references

    # Copies of a public answer resemble each other, too, and must not crowd out the other pairs.
    pairs = sorted(_similar_pairs(fingerprints), key=both_match_reference)
    return Similarity(pairs, references)


def _handed_out_fingerprints(course: Course, lab: Lab) -> set[int]:
    fingerprints = _fingerprints(tokens(_sources(lab.notebook)))
    for other_lab in course.labs:
        if other_lab.released:
            for source in _sources(other_lab.solved):
                fingerprints |= _fingerprints(tokens([source]))
    return fingerprints


def _sources(notebook: Path) -> Sequence[str]:
    with suppress(CourseError):
        return cells.read_sources(notebook)
    return ()


def _reference_answers(lab: Lab) -> dict[str, str]:
    """Return the source of each of the course's answers to a lab, by its name in reports."""
    if not lab.solved.is_file():
        return {}
    with suppress(CourseError):
        solution = cells.read_sources(lab.solved)[1]
        answers = {"the reference answer": solution}
        for variant in read_variants(lab.solved.parent / "correct", solution):
            answers[f"the reference design correct/{variant.name}"] = str(variant.program)
        return answers
    return {}


def _similar_pairs(fingerprints: Mapping[str, set[int]]) -> list[tuple[float, str, str]]:
    """Return the pairs that share at least `MIN_SHARE` of the shorter program's fingerprints.

    Intersecting every pair of sets is slow for a large class. Instead, let M be the 0/1 matrix with
    a row for each student and a column for each fingerprint. Then `M @ M.T` counts the common
    fingerprints of all pairs.
    """
    import numpy as np

    students = list(fingerprints)
    if len(students) < 2:
        return []

    # List M's non-zero entries as (row, column). Only a shared fingerprint gets a column.
    fingerprint_counts = np.array(
        [len(hashes) for hashes in fingerprints.values()], dtype=np.float32
    )
    all_hashes = np.concatenate([np.fromiter(hashes, np.int64) for hashes in fingerprints.values()])
    _, hash_indexes, occurrences = np.unique(all_hashes, return_inverse=True, return_counts=True)
    is_shared = occurrences > 1
    column_of_hash = np.cumsum(is_shared) - 1
    is_kept = is_shared[hash_indexes]
    rows = np.repeat(np.arange(len(students)), fingerprint_counts.astype(int))[is_kept]
    columns = column_of_hash[hash_indexes[is_kept]]

    # Compute the product one block of columns at a time.
    common_counts = np.zeros((len(students), len(students)), dtype=np.float32)
    for start in range(0, int(is_shared.sum()), BLOCK_SIZE):
        block = np.zeros((len(students), BLOCK_SIZE), dtype=np.float32)
        in_block = (columns >= start) & (columns < start + BLOCK_SIZE)
        block[rows[in_block], columns[in_block] - start] = 1
        common_counts += block @ block.T

    # Above the diagonal, each pair of different students occurs once.
    shares = np.triu(common_counts / np.minimum.outer(fingerprint_counts, fingerprint_counts), 1)
    first_indexes, second_indexes = np.nonzero(shares >= MIN_SHARE)
    order = np.argsort(-shares[first_indexes, second_indexes], kind="stable")[:MAX_PAIRS]
    return [
        (float(shares[first, second]), students[first], students[second])
        for first, second in zip(first_indexes[order], second_indexes[order], strict=True)
    ]
