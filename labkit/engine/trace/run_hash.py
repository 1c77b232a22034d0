"""A hash by which two processes find out whether they have made the same run."""

from __future__ import annotations

import hashlib
from typing import Any

import msgspec

from labkit.engine.data.large.diffing import Differ
from labkit.engine.data.large.lazy import held_items, shared
from labkit.engine.data.large.transfer import KINDS_WITH_VALUES, values_in, with_values
from labkit.engine.data.values import plain
from labkit.engine.trace.trace import Trace, encode_for_hash


def run_hash(trace: Trace) -> str:
    """Return a hash of a trace's events as plain data. It may differ between releases.

    `Trace.digest` encodes a log again for each of its changes, which takes far longer than the run.
    This encodes the difference from the previous value. It does not use the trace's own patches,
    since the referee and a cluster may record the same run in different ways.
    """
    result = hashlib.sha256(encode_for_hash(list(trace.nodes)))
    latest: dict[tuple[bool, Any, str], Any] = {}
    for _, *fields, data in trace:
        _, kind, node, *_ = fields
        if kind in KINDS_WITH_VALUES:
            differences = {}
            for name, held in held_items(values_in(kind, data)):
                place = (kind == "state", node, name)
                value = shared(held)
                differences[name] = msgspec.to_builtins(Differ().patch(latest.get(place), value))
                latest[place] = value
            data = with_values(kind, data, differences)
        result.update(encode_for_hash([*fields, plain(data)]))
    return result.hexdigest()
