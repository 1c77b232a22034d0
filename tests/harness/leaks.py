"""Searches files for the stock course's answers, however they are wrapped or laid out."""

import base64
import binascii
import html
import io
import json
import re
import zipfile
import zlib
from collections.abc import Iterator, Mapping
from contextlib import suppress
from functools import cache

from labkit.catalog import cells
from tests.harness.suites import COURSE, LABS_WITH_QUESTIONS, lab_suite, questions_file

# Texts are compared as runs of this many words, which is two or three lines of code.
PHRASE_LENGTH = 12
# Unrelated code shares up to 2 % of its phrases with an answer, such as imports.
TOLERATED_SHARE = 0.04
# The reference protocols run the same algorithms as the labs, and share up to 15 %.
TOLERATED_SHARE_IN_PROTOCOLS = 0.2
_BASE64 = re.compile(r"[A-Za-z0-9+/]{200,}={0,2}")
_HTML_TAG = re.compile(r"</?[a-z][a-z0-9]*(?: [^<>\n]*)?>")

Phrase = tuple[str, ...]


def _texts_in(path: str, content: bytes) -> Iterator[tuple[str, str]]:
    """Yield the place and the text of all that a file holds, in zips, JSON, HTML or base64."""
    if content.startswith(b"PK\x03\x04"):
        with zipfile.ZipFile(io.BytesIO(content)) as archive:
            for name in archive.namelist():
                yield from _texts_in(f"{path}/{name}", archive.read(name))
        return
    with suppress(zlib.error):
        content = zlib.decompress(content, wbits=zlib.MAX_WBITS + 32)  # zlib or gzip
    text = content.decode(errors="replace")
    with suppress(ValueError):
        text = "\n".join(_strings(json.loads(text)))
    for encoded in _BASE64.findall(text):
        with suppress(binascii.Error):
            yield from _texts_in(path, base64.b64decode(encoded))
    yield path, html.unescape(_HTML_TAG.sub("", text)).replace("\\n", "\n")


def _strings(value: object) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, dict):
        yield from _strings(list(value.values()))
    elif isinstance(value, list):
        for element in value:
            yield from _strings(element)


def _phrases(text: str) -> Iterator[Phrase]:
    words = re.findall(r"\w+", text)
    return zip(*(words[start:] for start in range(PHRASE_LENGTH)), strict=False)


def revealing_code(name: str) -> str:
    """Return the given code that shows part of a lab's answer, according to `course.toml`."""
    labs = [lab for lab in COURSE.labs if name in lab.reveals]
    return "\n".join(cells.read_sources(lab.notebook)[0] for lab in labs)


@cache
def _answers() -> dict[str, set[Phrase]]:
    """Return the phrases of each correct program and worked answer that its task does not give.

    A lab's supervised questions count as an answer, and so do their keys.
    """
    answers = {}
    for lab in COURSE.labs:
        task = set(_phrases("\n".join(cells.read_sources(lab.notebook))))
        task.update(_phrases(revealing_code(lab.name)))
        for name, program in lab_suite(lab.name).correct.items():
            answers[f"{lab.name}: {name}"] = set(_phrases(str(program))) - task
    for name in LABS_WITH_QUESTIONS:
        questions, keys = questions_file(name).read_text("utf-8").split("\n## Keys\n")
        answers[f"{name}: questions"] = set(_phrases(questions))
        answers[f"{name}: keys"] = set(_phrases(keys))
    for unit in COURSE.units:
        task = set(_phrases("\n".join(cells.read_sources(unit.notebook))))
        answers[f"unit {unit.name}"] = set(_phrases(unit.answers.read_text("utf-8"))) - task
    return answers


def leaks(files: Mapping[str, bytes]) -> set[tuple[str, str]]:
    """Return the name of each answer that these files reveal, with the place that reveals it."""
    all_phrases = set().union(*_answers().values())
    phrases_by_place: dict[str, set[Phrase]] = {}
    for path, content in files.items():
        for place, text in _texts_in(path, content):
            shared_phrases = all_phrases.intersection(_phrases(text))
            phrases_by_place.setdefault(place, set()).update(shared_phrases)
    return {
        (name, place)
        for place, phrases in phrases_by_place.items()
        for name, answer in _answers().items()
        if len(phrases & answer) > _tolerated_share(place) * len(answer)
    }


def _tolerated_share(place: str) -> float:
    return TOLERATED_SHARE_IN_PROTOCOLS if "labkit/protocols/" in place else TOLERATED_SHARE
