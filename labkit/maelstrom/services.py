"""The services that every network offers to its nodes: lin-kv, seq-kv, lww-kv and lin-tso.

The source is doc/services.md in Maelstrom's repository. Each service gives the guarantee in its
name and no more: seq-kv returns stale values where it may, and lww-kv loses updates. So a node
that relies on a stronger guarantee fails its test.
"""

from __future__ import annotations

import itertools
import random
from collections import deque
from collections.abc import Callable
from typing import Any, NamedTuple, Protocol

from labkit.maelstrom.protocol import (
    MALFORMED,
    NO_SUCH_KEY,
    NOT_SUPPORTED,
    PRECONDITION_FAILED,
    Body,
    canonical,
)

Values = dict[str, Any]  # The contents of a store, by the canonical JSON of each key.

SEQ_KV_PAST_STATES = 32  # Bounds how stale an answer of seq-kv can be, and its memory.
LWW_KV_REPLICAS = 5
REQUIRED_FIELDS = {"read": ("key",), "write": ("key", "value"), "cas": ("key", "from", "to")}


class Service(Protocol):
    """Anything that answers the body of a request with the body of a reply."""

    def answer(self, client: str, request: Body) -> Body: ...


class _Update(NamedTuple):
    """A new value for a key. The key is canonical JSON."""

    key: str
    value: Any


def _error(code: int, text: str) -> Body:
    return {"type": "error", "code": code, "text": text}


def _validation_error(request: Body) -> Body | None:
    """Return an error reply if a key-value store cannot understand a request, or else None."""
    kind = request.get("type")
    if kind not in REQUIRED_FIELDS:
        return _error(NOT_SUPPORTED, f"this service understands read, write and cas, not {kind!r}")
    for field in REQUIRED_FIELDS[kind]:
        if field not in request:
            return _error(MALFORMED, f"a {kind} needs the field {field!r}")
    return None


def _evaluate(values: Values, request: Body) -> tuple[_Update | None, Body]:
    """Return the update that a request causes, if any, and the reply. `values` is not changed."""
    key = canonical(request["key"])
    if request["type"] == "write":
        return _Update(key, request["value"]), {"type": "write_ok"}

    if key not in values:
        if request["type"] == "cas" and request.get("create_if_not_exists") is True:
            return _Update(key, request["to"]), {"type": "cas_ok"}
        return None, _error(NO_SUCH_KEY, f"key {key} does not exist")

    if request["type"] == "read":
        return None, {"type": "read_ok", "value": values[key]}

    current_value = canonical(values[key])
    expected_value = canonical(request["from"])
    if current_value != expected_value:
        return None, _error(
            PRECONDITION_FAILED, f"current value {current_value} is not {expected_value}"
        )
    return _Update(key, request["to"]), {"type": "cas_ok"}


def _would_change(values: Values, update: _Update) -> bool:
    """Return whether an update makes a difference to a store."""
    return update.key not in values or canonical(values[update.key]) != canonical(update.value)


class LinearizableKV:
    """A linearizable store: a single copy that handles one request at a time."""

    def __init__(self) -> None:
        self.values: Values = {}

    def answer(self, client: str, request: Body) -> Body:
        if error := _validation_error(request):
            return error
        update, reply = _evaluate(self.values, request)
        if update is not None:
            self.values[update.key] = update.value
        return reply


class SequentialKV:
    """A sequentially consistent store.

    The store goes through one sequence of numbered versions. A request that changes nothing is
    answered from a random recent version, but never from one older than its client has seen.
    Any other request is applied to the newest version.
    """

    def __init__(self, rng: random.Random):
        self._rng = rng
        self._states: deque[Values] = deque([{}], maxlen=SEQ_KV_PAST_STATES)
        self._newest_version = 0
        self._version_seen_by: dict[str, int] = {}

    def answer(self, client: str, request: Body) -> Body:
        if error := _validation_error(request):
            return error

        oldest_version = self._newest_version - len(self._states) + 1
        oldest_allowed_version = max(self._version_seen_by.get(client, 0), oldest_version)
        version = self._rng.randint(oldest_allowed_version, self._newest_version)
        state = self._states[version - oldest_version]
        update, reply = _evaluate(state, request)

        if update is not None and _would_change(state, update):
            reply = self._apply_to_newest(request)
            version = self._newest_version
        self._version_seen_by[client] = version
        return reply

    def _apply_to_newest(self, request: Body) -> Body:
        """Evaluate a request in the newest version, and add the result as a new version."""
        state = dict(self._states[-1])
        update, reply = _evaluate(state, request)
        if update is not None:
            state[update.key] = update.value
        self._states.append(state)
        self._newest_version += 1
        return reply


class LastWriteWinsKV:
    """An eventually consistent store.

    A random replica answers each request. Before that, one random replica is merged into another,
    which keeps the value with the higher timestamp for each key.
    """

    def __init__(self, rng: random.Random):
        self._rng = rng
        # Each replica maps a key to a timestamp and a value.
        self._replicas: list[dict[str, tuple[int, Any]]] = [{} for _ in range(LWW_KV_REPLICAS)]
        self._clocks = [0] * LWW_KV_REPLICAS

    def answer(self, client: str, request: Body) -> Body:
        if error := _validation_error(request):
            return error
        self._merge(source=self._random_replica(), target=self._random_replica())

        index = self._random_replica()
        replica = self._replicas[index]
        values = {key: value for key, (_, value) in replica.items()}
        update, reply = _evaluate(values, request)
        if update is not None:
            replica[update.key] = (self._clocks[index], update.value)
            self._clocks[index] += 1
        return reply

    def _random_replica(self) -> int:
        return self._rng.randrange(LWW_KV_REPLICAS)

    def _merge(self, source: int, target: int) -> None:
        self._clocks[target] = max(self._clocks[source], self._clocks[target])
        replica = self._replicas[target]
        for key, entry in self._replicas[source].items():
            if key not in replica or _precedence(replica[key]) < _precedence(entry):
                replica[key] = entry


def _precedence(entry: tuple[int, Any]) -> tuple[int, str]:
    """Order entries by timestamp. The value breaks ties, so that all replicas decide alike."""
    timestamp, value = entry
    return timestamp, canonical(value)


class LinearizableTSO:
    """A timestamp oracle, which returns 0, 1, 2 and so on."""

    def __init__(self) -> None:
        self._timestamps = itertools.count()

    def answer(self, client: str, request: Body) -> Body:
        kind = request.get("type")
        if kind != "ts":
            return _error(NOT_SUPPORTED, f"this service understands ts, not {kind!r}")
        return {"type": "ts_ok", "ts": next(self._timestamps)}


# The id of each service, and a function that creates it from a random number generator.
SERVICES: dict[str, Callable[[random.Random], Service]] = {
    "lin-kv": lambda rng: LinearizableKV(),
    "seq-kv": SequentialKV,
    "lww-kv": LastWriteWinsKV,
    "lin-tso": lambda rng: LinearizableTSO(),
}
