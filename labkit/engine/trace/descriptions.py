"""One-line descriptions of events and values."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, Any

from msgspec import structs

from labkit.engine.data.given_names import written_name
from labkit.engine.data.kinds import DROP_REASONS, EVENTS, WAIT_REASONS
from labkit.engine.data.shortening import shorten
from labkit.engine.data.values import in_order, without_addresses
from labkit.engine.trace.state import Event
from labkit.errors import LabkitError
from labkit.message import Message

if TYPE_CHECKING:
    from labkit.engine.trace.trace import Trace

# Most floats are times, and a microsecond tells them apart. The rest is noise: 1.0010999999999999.
_FLOAT_DECIMALS = 6
# With less room than this, `brief` gives the size of a long collection instead of its first items.
_MIN_LENGTH_FOR_ITEMS = 60
# A field of at most this many characters is never abbreviated to make room for the others.
_MAX_SHORT_FIELD_LENGTH = 10
# A sentence lists at most this many names, and then the number of the others.
MAX_NAMES = 5

WAKES_UP = "wakes up"  # what a node does when a sleep or a timeout ends


def describe(event: Event, trace: Trace | None = None) -> str:
    """Describe an event in one line.

    Args:
        event: The event.
        trace: The event's trace. With it, the text names a delivered, dropped or held message.
    """
    return reword_twins(_describe(event, trace))


def _describe(event: Event, trace: Trace | None) -> str:
    kind = event.kind
    if template := EVENTS[kind].text:
        message = brief(event.data) if "{message}" in template else ""
        settings = _settings_text(event.data) if "{settings}" in template else ""
        return template.format(
            node=event.node, peer=event.peer, data=event.data, message=message, settings=settings
        )
    if kind in ("deliver", "drop", "wait", "retime"):
        return _describe_in_transit(event, _message_text(event, trace))
    if kind == "partition":
        return f"partition: {partition_text(event.data, is_one_way=bool(event.id))}"
    if kind == "link":
        src = event.node or "any node"
        to = event.peer or "any node"
        return f"link from {src} to {to}: {_settings_text(event.data)}"
    return _describe_node_event(event)


def _describe_in_transit(event: Event, message: str) -> str:
    """Describe a "deliver", "drop", "wait" or "retime" event, given the text of its message."""
    if event.kind == "deliver":
        return f"{event.node} receives {message} from {event.peer}"

    subject = f"{message} from {event.peer} to {event.node}"
    reason = event.data
    if event.kind == "drop":
        return f"{subject} is lost: {DROP_REASONS.get(reason, reason)}"
    if event.kind == "wait":
        return f"{subject} waits: {WAIT_REASONS.get(reason, reason)}"
    if reason == "deliver":
        return f"{subject} is made to arrive now"
    return f"{subject} is delayed to {event.due:g} s"


def _describe_node_event(event: Event) -> str:
    node = event.node
    data = event.data
    match event.kind:
        case "start":
            is_first_boot = event.id == 1
            return f"{node} starts" if is_first_boot else f"{node} restarts"
        case "crash":
            return f"{node} crashes with an error" if data == "error" else f"{node} crashes"
        case "error":
            return f"{node} fails: {data['error']}"
        case "add" if event.id:  # The id of an "add" event is 1 for a twin, and otherwise None.
            return f"{node} starts as a twin of {event.peer}"
        case "add":
            return f"{node} joins the cluster, and knows {' '.join(data) or 'nobody'}"
        case "damage":
            return f"{node}'s disk: {', '.join(map(str, data['disk']))} {data['how']}"
        case _:
            raise NotImplementedError(f"the event {event.kind!r} has no text")


def partition_text(groups: Iterable[Iterable[str]], *, is_one_way: bool) -> str:
    """Format the groups of a partition, and its direction if it has one."""
    direction = " (blocks only left to right)" if is_one_way else ""
    return sides(groups) + direction


def sides(groups: Iterable[Iterable[str]], most: int = 6) -> str:
    """Format the groups of a partition, as in "n1 n2 | n3 n4 n5".

    A group of more than `most` nodes is shown by its size.
    """
    group_texts = []
    for group in groups:
        ids = list(group)
        group_texts.append(f"{len(ids)} nodes" if len(ids) > most else " ".join(ids))
    return " | ".join(group_texts)


def join_names(names: Iterable[object]) -> str:
    """Join names as in "n1, n2 and n3". A long list ends with "and 4 others"."""
    texts = [str(name) for name in names]
    if len(texts) > MAX_NAMES + 1:  # "and 1 others" would be no shorter than the name
        texts = [*texts[:MAX_NAMES], f"{len(texts) - MAX_NAMES} others"]
    parts = [", ".join(texts[:-1]), *texts[-1:]]
    return " and ".join(part for part in parts if part)


def reword_twins(text: str) -> str:
    """Make the possessive of a twin's id readable: that of n1' becomes "n1's twin's"."""
    return re.sub(r"(?<=\w)''s\b", "'s twin's", text)


def with_short_decimals(text: str) -> str:
    """Cut the long decimals in a text for display: 2.0164485696 becomes "2.016…"."""
    return re.sub(r"(\d\.\d{3})\d{4,}\b", r"\1…", text)


def id_list(ids: Sequence[str], most: int = 6) -> str:
    """Join node ids as "n1, n2", abbreviating a list of more than `most`."""
    if len(ids) <= most:
        return ", ".join(ids)
    listed_ids = ids[: most - 1]
    return f"{', '.join(listed_ids)} and {len(ids) - len(listed_ids)} more"


def _message_text(event: Event, trace: Trace | None) -> str:
    if trace is None:
        return "a message"
    try:
        return brief(trace.message(event))
    except LabkitError:  # The send came before this trace began, or is in another process's trace.
        return "a message"


def _settings_text(data: Any) -> str:
    return ", ".join(f"{name}={brief(value)}" for name, value in data.items())


def count_of(count: int, noun: str) -> str:
    """Return a number with its noun, such as "1 run" or "2,000 runs"."""
    return f"1 {noun}" if count == 1 else f"{count:,} {noun}s"


def brief(value: Any, length: int = 90, *, message_limit: int = 0) -> str:
    """Format `value` in one line of at most `length` characters.

    Messages appear as constructor calls, and a string appears without quotes. Floats are rounded.
    A text that is too long is never cut inside a number or a name. A message may take up to
    `message_limit` characters, if it needs them to show its short fields.
    """
    text = value if isinstance(value, str) else _as_source(value)
    text = " ".join(text.split())
    if len(text) <= length:
        return text
    if isinstance(value, list | tuple | set | frozenset) and length < _MIN_LENGTH_FOR_ITEMS:
        return "1 item" if len(value) == 1 else f"{len(value)} items"
    if _is_message(value):
        text = _without_long_fields(value, length)
        return shorten(text, max(length, message_limit))
    return shorten(text, length)


def _without_long_fields(message: Any, length: int) -> str:
    """Abbreviate the longest fields of a message until it fits, so that the short ones remain."""
    name, fields = _name_and_fields(message)
    texts = {field: " ".join(_as_source(item).split()) for field, item in fields.items()}

    def joined() -> str:
        return f"{name}({', '.join(f'{field}={text}' for field, text in texts.items())})"

    for field in sorted(texts, key=lambda field: -len(texts[field])):
        text = texts[field]
        excess = len(joined()) - length
        if excess <= 0 or len(text) <= _MAX_SHORT_FIELD_LENGTH:
            break
        if isinstance(fields[field], str):
            texts[field] = shorten(text[:-1], max(len(text) - excess - 1, 2)) + text[-1]
        else:
            texts[field] = f"{text[0]}…{text[-1]}" if text[0] in "[({" else "…"
    return joined()


def _is_message(value: Any) -> bool:
    return isinstance(value, Message) or (isinstance(value, dict) and "$" in value)


def _name_and_fields(message: Any) -> tuple[str, dict[str, Any]]:
    if isinstance(message, Message):
        return type(message).__name__, structs.asdict(message)
    return written_name(message), {field: item for field, item in message.items() if field != "$"}


def _as_source(value: Any) -> str:
    """Like `repr`, but a message in its plain form also appears as a constructor call."""
    if _is_message(value):
        name, fields = _name_and_fields(value)
        texts = [f"{field}={_as_source(item)}" for field, item in fields.items()]
        return f"{name}({', '.join(texts)})"
    if isinstance(value, list):
        return f"[{', '.join(_as_source(item) for item in value)}]"
    if type(value) is tuple:  # A named tuple has a `repr` of its own.
        trailing_comma = "," if len(value) == 1 else ""
        return f"({', '.join(_as_source(item) for item in value)}{trailing_comma})"
    if isinstance(value, float):
        # A tiny number must not appear as zero.
        return repr(round(value, _FLOAT_DECIMALS) or value)
    if isinstance(value, dict):
        items = [f"{key!r}: {_as_source(item)}" for key, item in value.items()]
        return "{" + ", ".join(items) + "}"
    # The same run must read the same in every process, whatever its hash seed and its addresses.
    if isinstance(value, set | frozenset) and value:
        return "{" + ", ".join(_as_source(item) for item in in_order(value)) + "}"
    return without_addresses(repr(value))
