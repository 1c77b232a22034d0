"""Reads the events of a history from a file: JSON, EDN or Jepsen's text log.

The content decides, not the name.
"""

from __future__ import annotations

import gzip
import json
import re
import sys
import zlib
from collections.abc import Callable, Iterator, Mapping, Sequence, Set
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Any

from labkit.errors import LabkitError

Events = Iterator[tuple[int, Any]]  # each with the number of its first line

STRING = r'"(?:[^"\\]|\\.)*"'
# What matters for finding where an EDN value ends: strings, characters, comments and brackets.
STRUCTURE = re.compile(rf"{STRING}|\\.|;[^\n]*|[\[\](){{}}\"]", re.DOTALL)
# two events: also tags, such as #jepsen.history.Op
BETWEEN = re.compile(r"(?:[\s,]+|;[^\n]*|#[A-Za-z][\w./-]*)*")
# a map of keywords, numbers and vectors, as most events are
PLAIN = re.compile(r"\{([\w\s,:\[\]./-]*)\}")
# A line of history.txt, or of jepsen.log after the logger's prefix: process, type, f, and the rest.
LOGGED = re.compile(r"(?:^|\s)(\d+|:nemesis)\s+:(invoke|ok|fail|info)\s+(\S+)\s*(.*)")


def read(path: str | Path, name: str) -> tuple[list[Any], list[int], bool]:
    """The events in a file ("-": standard input), the number of each one's line, and whether the
    format is one of Jepsen's rather than JSON lines.

    name: the file's, for errors.
    """
    try:
        data = sys.stdin.buffer.read() if str(path) == "-" else Path(path).read_bytes()
        data = gzip.decompress(data) if data.startswith(b"\x1f\x8b") else data
        text = data.decode("utf-8-sig").replace("\r\n", "\n")
    except (OSError, EOFError, zlib.error) as error:
        raise LabkitError(
            f"{name} cannot be read as a history: {getattr(error, 'strerror', None) or error}"
        ) from None
    except UnicodeDecodeError as error:
        line = data.count(b"\n", 0, error.start) + 1
        raise LabkitError(
            f"{name}, line {line}: this is not UTF-8 text, as JSON, EDN and Jepsen's logs are"
        ) from None
    if is_json := re.match(r'[\s\[]*(\{\s*("|$)|(?<=\[)\d|$)', text):
        found = list(_values(text, name, "JSON", json.JSONDecoder().raw_decode))
    elif text[_skip(text, 0) :][:1] in ("[", "(", "{", ""):
        found = list(_values(text, name, "EDN", _next_edn))
    else:
        found = list(_logged(text, name))
    return (
        [event for _, event in found],
        [line for line, _ in found],
        not is_json or "[" in is_json[0],
    )


def _skip(text: str, at: int) -> int:
    between = BETWEEN.match(text, at)
    return between.end() if between else at


def _values(
    text: str, name: str, language: str, decode: Callable[[str, int], tuple[Any, int]]
) -> Events:
    """The values of a text, or of the one list that it holds.

    decode: the value at an offset, and where it ends.
    """
    at = _skip(text, 0)
    closing = {"[": "]", "(": ")"}.get(text[at : at + 1], "")
    line = 1
    counted = 0
    at = at + len(closing)
    while (at := _skip(text, at)) < len(text):
        line = line + text.count("\n", counted, at)
        counted = at
        if text[at] == closing:
            closing = ""
            at = at + 1
            continue
        try:
            event, at = decode(text, at)
        except RecursionError:
            raise LabkitError(f"{name}, line {line}: the lists are nested too deeply") from None
        except ValueError as error:
            raise LabkitError(
                f"{name}, line {line}: invalid {language} ({getattr(error, 'msg', error)})"
            ) from None
        yield line, event
    if closing:
        raise LabkitError(
            f"{name}, line {line}: the file ends before its closing {closing}; was it cut short?"
        )


def _next_edn(text: str, start: int) -> tuple[Any, int]:
    if text[start] != "{":
        raise ValueError(
            f"an event must be a map, but here is {text[start : start + 20].split()[0]!r}"
        )
    if plain := PLAIN.match(text, start):
        with suppress(ValueError, TypeError):
            return _by_json(plain[1]), plain.end()
    depth = 0
    for found in STRUCTURE.finditer(text, start):
        depth += (found[0] in "[({") - (found[0] in "])}")
        if not depth:
            return _edn(text[start : found.end()])[0], found.end()
    raise ValueError("this map is never closed")


def _by_json(body: str) -> dict[Any, Any]:
    """A shortcut for a `PLAIN` map, several times as fast as the EDN parser.

    Raises ValueError if it does not apply.
    """
    words = body.replace(",", " ").replace("[", " [ ").replace("]", " ] ").split()
    text = ",".join(
        f'"{word[1:]}"' if word[0] == ":" else "null" if word == "nil" else word for word in words
    )
    items = json.loads(f"[{text}]".replace("[,", "[").replace(",]", "]"))
    return dict(zip(items[::2], items[1::2], strict=True))


@cache
def _parser() -> tuple[Any, Any]:
    """edn_format's parser and lexer.

    Its `loads` builds both anew for each call, which takes milliseconds.
    """
    import ply.yacc
    from edn_format import edn_lex, edn_parse

    return ply.yacc.yacc(module=edn_parse, debug=False, write_tables=False), edn_lex.lex()


def _edn(text: str) -> list[Any]:
    """The EDN values in a text as JSON data: keywords become strings, and tags are dropped.

    Raises ValueError.
    """
    parser, lexer = _parser()
    lexer.input(text)
    tokens = (token for token in iter(lexer.token, None) if token.type != "TAG")
    try:
        return _data(list(parser.parse(lexer=lexer, tokenfunc=lambda: next(tokens, None))))
    except (SyntaxError, TypeError, ArithmeticError) as error:
        raise ValueError(error) from None


def _data(value: Any) -> Any:
    if value is None or type(value) in (int, str, bool, float):
        return value
    if isinstance(value, Mapping):
        return {
            (k if isinstance(k := _data(key), str | int) else str(k)): _data(item)
            for key, item in value.items()
        }
    if isinstance(value, Set):  # in one order, so that equal sets remain equal
        return sorted(
            map(_data, value), key=lambda item: (0, item) if type(item) is int else (1, repr(item))
        )
    if isinstance(value, Sequence) and not isinstance(value, str):
        return [_data(item) for item in value]
    return str(getattr(value, "name", value))


def _logged(text: str, name: str) -> Events:
    """The operations in a text log.

    Other lines, such as those about the set-up, are passed over.
    """
    any_found = False
    for number, line in enumerate(text.split("\n"), 1):
        if "Run complete" in line:  # the analysis follows, and quotes operations
            break
        if not (found := LOGGED.search(line)):
            if re.search(r"(?<!:type)(?:^|\s):(invoke|ok|fail)(\s+:|\s*$)", line):
                raise LabkitError(
                    f"{name}, line {number}: an operation must read like “0 :invoke :write 3”"
                )
            continue
        process, kind, f, rest = found.groups()
        event = {
            "process": "nemesis" if process == ":nemesis" else int(process),
            "type": kind,
            "f": f.lstrip(":"),
        }
        try:
            # after a tab comes the error, as free text
            event["value"] = _edn(rest.split("\t")[0])[0]
        except (ValueError, IndexError, RecursionError):
            if kind in ("invoke", "ok"):
                raise LabkitError(
                    f"{name}, line {number}: the value {rest[:40]!r} is not valid EDN"
                ) from None
        any_found = True
        yield number, event
    if not any_found:
        raise LabkitError(
            f"{name}, line 1: this is not JSON or EDN, and no line reads like “0 :invoke :write 3”"
        )
