"""Traces in files, as JSON lines.

The first line is the header. Each further line is an array of the seven values of one event, as
plain data, and of an eighth if the event has patches of large values. See docs/architecture.md.
"""

from __future__ import annotations

import json
import math
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, get_args

import msgspec

from labkit.engine.data.kinds import EVENTS, RawEvent
from labkit.engine.data.large.transfer import KINDS_WITH_VALUES, Patches, PatchReader, PatchWriter
from labkit.engine.data.values import plain
from labkit.engine.trace.trace import CHUNK_EVENTS, COLUMNS, WIDTH, Trace, compact, empty_trace
from labkit.errors import LabkitError

_DUE = COLUMNS.index("due")
_Line = msgspec.defstruct(
    "Line",
    [*zip(COLUMNS, get_args(RawEvent), strict=True), ("patches", Patches | None, None)],
    array_like=True,
    forbid_unknown_fields=True,
    gc=False,
)
_decode_line = msgspec.json.Decoder(_Line).decode
_encode = msgspec.json.Encoder().encode


def write(trace: Trace, path: Path) -> None:
    """Write a trace as JSON lines."""
    with open(path, "wb") as file:
        header = trace.header()
        if trace.causes.messages:
            header["causes"] = list(trace.causes.messages.items())
        file.write(json.dumps(header).encode() + b"\n")
        patch_writer = PatchWriter()
        for event in trace:
            file.write(line_of(event[1:], patch_writer))


def line_of(event: Sequence[Any], patch_writer: PatchWriter) -> bytes:
    """Return the line for the seven values of the next event."""
    *values, data = event
    _, kind, node, *_ = values
    data, patches = patch_writer.split(kind, node, data)
    values.append(plain(data))
    if patches:
        values.append(patches)
    # The standard library is slower, but it writes infinity, and escapes all that is not ASCII.
    if values[_DUE] != math.inf:
        with suppress(UnicodeEncodeError):
            if (line := _encode(values)).isascii():
                return line + b"\n"
    return json.dumps(msgspec.to_builtins(values)).encode() + b"\n"


def event_of(line: bytes, patch_reader: PatchReader) -> Sequence[Any]:
    """Return the seven values of the next line. Raise ValueError, saying what is wrong in it."""
    time, kind, node, peer, id, due, data, patches = msgspec.structs.astuple(_parse_line(line))
    if patches or kind in KINDS_WITH_VALUES:
        data = patch_reader.join(kind, node, data, patches)
    return time, kind, node, peer, id, due, data


def read(path: str | Path) -> Trace:
    """Read a trace from JSON lines.

    Raises:
        LabkitError: The file cannot be read, or has an invalid line, which the error names.
    """
    line_number = 1
    last_time = 0.0
    patch_reader = PatchReader()
    try:
        with open(path, "rb") as file:
            header = _parse_header(file.readline())
            trace = empty_trace(header)
            trace.causes.messages.update(_parse_causes(header))
            for line in file:
                line_number += 1
                if line.isspace():
                    continue
                values = event_of(line, patch_reader)
                time = values[0]
                if time < last_time:
                    raise ValueError(
                        f"its time, {time:g} s, is earlier than that of the previous line, "
                        f"{last_time:g} s"
                    )
                last_time = time
                trace.record(values)
                if len(trace) % CHUNK_EVENTS == 0:
                    compact(trace)
    except OSError as error:
        raise LabkitError(f"{path} cannot be read as a trace: {error.strerror}") from None
    except (ValueError, LabkitError) as error:
        raise LabkitError(f"{path}, line {line_number}: {error}") from None
    return trace


def _parse_header(line: bytes) -> Any:
    if not line.strip():
        raise LabkitError("this is not a labkit trace: it begins with an empty line, or is empty")
    try:
        return json.loads(line)
    except ValueError:
        raise LabkitError("this is not a labkit trace: its first line is not JSON") from None


def _parse_causes(header: dict[str, Any]) -> list[tuple[int, int]]:
    try:
        return msgspec.convert(header.get("causes", []), list[tuple[int, int]])
    except msgspec.ValidationError:
        raise LabkitError("the header's causes must be pairs of message ids") from None


def _parse_line(line: bytes) -> Any:
    try:
        return _decode_line(line)
    except msgspec.ValidationError as error:
        raise ValueError(_explain_invalid_event(line, error)) from None
    except RecursionError:
        raise ValueError("it is nested too deeply") from None
    except msgspec.DecodeError as error:
        # Unlike msgspec, the standard library's parser accepts NaN and Infinity.
        try:
            return msgspec.convert(json.loads(line), _Line)
        except ValueError, RecursionError:
            raise ValueError(f"invalid JSON ({error})") from None


def _explain_invalid_event(line: bytes, error: msgspec.ValidationError) -> str:
    """Reword a validation error, with the name of a column in place of its index."""
    values = json.loads(line)
    if not isinstance(values, list) or len(values) not in (WIDTH, WIDTH + 1):
        return f"an event must be an array of {WIDTH} values: {', '.join(COLUMNS)}"
    kind = values[1]
    if isinstance(kind, str) and kind not in EVENTS:
        return f"unknown event kind {kind!r}"
    text = str(error)
    if f"`$[{WIDTH}]" in text:
        return f"its patches, which follow its {WIDTH} values, are damaged: {text}"
    for index, name in enumerate(COLUMNS):
        text = text.replace(f" - at `$[{index}]`", f" as its {name}")
    return text[0].lower() + text[1:]
