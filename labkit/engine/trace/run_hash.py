"""A hash by which two processes find out whether they have made the same run."""

from __future__ import annotations

import hashlib
from itertools import compress, repeat
from operator import is_not
from typing import Any

from labkit.engine.data.large.alignment import align
from labkit.engine.data.large.diffing import MAX_DEPTH
from labkit.engine.data.large.lazy import held_items, shared
from labkit.engine.data.large.transfer import KINDS_WITH_VALUES, values_in
from labkit.engine.data.values import plain
from labkit.engine.trace.trace import Trace, encode_for_hash

_ABSENT = object()


def run_hash(trace: Trace) -> str:
    """Return a hash that tells runs apart as `Trace.digest` does. It may differ between releases.

    A digest encodes a log again for each of its changes, which takes far longer than the run. This
    encodes the difference from the previous value. It cannot use the trace's own patches: the
    referee and a cluster may record one run in different ways, and a patch has the order of a
    dict's keys, which a digest leaves out.
    """
    result = hashlib.sha256(encode_for_hash(list(trace.nodes)))
    latest: dict[tuple[bool, Any, str], Any] = {}
    for _, *fields, data in trace:
        _, kind, node, *_ = fields
        if kind not in KINDS_WITH_VALUES:
            result.update(encode_for_hash([*fields, plain(data)]))
            continue
        differences = {}
        for name, held in held_items(values_in(kind, data)):
            place = (kind == "state", node, name)
            value = shared(held)
            differences[name] = _difference(latest.get(place), value, depth=0)
            latest[place] = value
        how = data["how"] if kind == "damage" else None
        result.update(encode_for_hash([*fields, how, differences]))
    return result.hexdigest()


def _difference(old: Any, new: Any, depth: int) -> list[Any]:
    """Describe JSON data by how it differs from its previous version."""
    if type(old) is not type(new) or type(new) not in (list, dict) or depth == MAX_DEPTH:
        return ["whole", new]
    if type(new) is dict:
        other_keys = compress(new, map(is_not, new.values(), map(old.get, new, repeat(_ABSENT))))
        changes = {
            key: _difference(old.get(key), new[key], depth + 1)
            for key in other_keys
            if not _is_alike(old.get(key, _ABSENT), new[key])
        }
        return ["dict", sorted(old.keys() - new.keys()), changes]

    splices = []
    for old_start, old_stop, start, stop in align((old,), (new,), _is_alike).regions:
        is_one_item = old_stop - old_start == stop - start == 1
        items = _difference(old[old_start], new[start], depth + 1) if is_one_item else None
        splices.append([old_start, old_stop, is_one_item, items or new[start:stop]])
    return ["list", splices]


def _is_alike(old: Any, new: Any) -> bool:
    """Unlike `==`, this tells 1 from True."""
    return bool(old == new) and encode_for_hash([old]) == encode_for_hash([new])
