"""One-line descriptions of events and values.

Figures, captions, the debugger and the player all take a fault's wording from `event_text`. It is a
clause whose subject is a node or "the network", and which also reads well after "for 2 s,".
"""

from __future__ import annotations

import math
import re
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from msgspec import structs

from labkit.engine.data.definition import MAPPINGS
from labkit.engine.data.given_names import written_name
from labkit.engine.data.kinds import (
    DISK_SETTINGS,
    DROP_REASONS,
    EVENTS,
    LINK_SCOPE,
    LINK_SETTINGS,
    MESSAGE_KINDS,
    SETTING_KINDS,
    WAIT_REASONS,
)
from labkit.engine.data.shortening import ROUNDING_MARK, number_text, shorten
from labkit.engine.data.values import in_order, is_number, likely_key, without_addresses
from labkit.engine.trace.state import Event
from labkit.errors import LabkitError
from labkit.message import Message

if TYPE_CHECKING:
    from labkit.engine.trace.trace import Trace

# Most floats are times, and a microsecond tells them apart. The rest is noise: 1.0010999999999999.
_FLOAT_DECIMALS = 6
_LONG_DECIMAL = re.compile(r"(?<![\w.≈-])-?\d+\.\d{7,}(?:e[-+]\d+)?\b")
# With less room than this, `brief` gives the size of a long collection instead of its first items.
_MIN_LENGTH_FOR_ITEMS = 60
# A field of at most this many characters is never abbreviated to make room for the others.
_MAX_SHORT_FIELD_LENGTH = 10
# A sentence lists at most this many names, and then the number of the others.
MAX_NAMES = 5

WAKES_UP = "wakes up"  # what a node does when a sleep or a timeout ends

# What each kind of damage does to a key of the disk.
_DAMAGE_VERBS = {
    "rotten": "corrupts the value of",
    "torn": "leaves a half-written value at",
    "lost": "loses the write of",
    "misdirected": "puts another key's value at",
}


def describe(event: Event, trace: Trace | None = None) -> str:
    """Describe an event in one line.

    Args:
        event: The event.
        trace: The event's trace. With it, the text names a delivered, dropped or held message.
    """
    return describe_with(event, _message_text(event, trace))


def describe_with(event: Event, message: str) -> str:
    """Describe an event in one line, given the text of its message."""
    if event.kind == "corrupt":  # Its data is not the message that was sent.
        return f"{event_text(event, written_name(event.data))}: it is now {brief(event.data)}"
    text = event_text(event, message)
    if event.kind == "drop" and event.data != "loss":  # That reason would only repeat the text.
        return f"{text}: {DROP_REASONS.get(event.data, event.data)}"
    if event.kind == "retime" and event.data != "deliver":
        return f"{text} until {event.due:g} s"
    return text


def event_text(event: Event, message: str = "a message") -> str:
    """Say what happens in an event, without the details that `describe` adds."""
    if template := EVENTS[event.kind].text:
        settings = _settings_text(event.data) if "{settings}" in template else ""
        text = template.format(
            node=event.node, peer=event.peer, data=event.data, message=message, settings=settings
        )
    elif event.kind in MESSAGE_KINDS:
        text = _transit_text(event, message)
    elif event.kind in SETTING_KINDS:
        text = _setting_text(event)
    else:
        text = _fault_text(event)
    return reword_twins(text)


def _transit_text(event: Event, message: str) -> str:
    """Describe a "deliver", "wait" or "retime" event."""
    if event.kind == "deliver":
        return f"{event.node} receives {message} from {event.peer}"
    subject = f"{message} from {event.peer} to {event.node}"
    if event.kind == "wait":
        return f"{subject} waits: {WAIT_REASONS.get(event.data, event.data)}"
    if event.data == "deliver":
        return f"the network lets {subject} arrive now"
    return f"the network delays {subject}"


def _fault_text(event: Event) -> str:
    """Describe a fault, a boot or an error whose wording depends on its data."""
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
            return f"{node} joins the cluster"
        case "damage" if data["how"] == "wiped":
            return f"{node} loses its disk"
        case "damage":
            keys = join_names(repr(likely_key(name)) for name in data["disk"]) or "nothing"
            verb = _DAMAGE_VERBS.get(data["how"], "damages")
            return f"{node} has a disk fault, which {verb} {keys}"
        case "partition":
            return partition_text(data, is_one_way=bool(event.id))
        case _:
            raise NotImplementedError(f"the event {event.kind!r} has no text")


def _setting_text(event: Event) -> str:
    """Describe a change of a link, or of a node's speed, clock or disk."""
    node = event.node
    data = event.data
    match event.kind:
        case "link" if "schedule" in data:
            return "the network delivers messages by a timetable"
        case "link":
            return f"the network {_link_effect(data)}{_link_ends(event)}"
        case "slow" if data["seconds"]:
            return f"{node} takes {_duration_text(data['seconds'])} to handle each event"
        case "slow":
            return f"{node} is back to normal speed"
        case "clock":
            return f"{node}'s clock {_clock_text(event)}"
        case "faulty":
            is_faulty = any(DISK_SETTINGS[name].is_active(value) for name, value in data.items())
            return f"{node}'s disk is {'faulty' if is_faulty else 'reset'}: {_settings_text(data)}"
        case _:
            raise NotImplementedError(f"the event {event.kind!r} has no text")


def _clock_text(event: Event) -> str:
    drift = event.data["rate"] - 1
    speed = "runs at the right speed"
    if drift:
        speed = f"runs {_rounded(abs(drift) * 100)}% {'fast' if drift > 0 else 'slow'}"
    if jump := event.data.get("jump"):
        jump_text = f"jumps {_duration_text(abs(jump))} {'ahead' if jump > 0 else 'back'}"
        return f"{jump_text} and {speed}" if drift else jump_text
    if lead := round(event.data["offset"] + drift * event.time, _FLOAT_DECIMALS):
        return f"is {_duration_text(abs(lead))} {'ahead' if lead > 0 else 'behind'} and {speed}"
    return speed


def _link_effect(options: Mapping[str, Any]) -> str:
    """Say what the network does to the messages of a link that gets these options."""
    settings = {name: value for name, value in options.items() if name not in LINK_SCOPE}
    effects = []
    ended_verbs = []
    for name, setting in LINK_SETTINGS.items():
        if name not in settings or not setting.verb:
            continue
        value = settings.pop(name)
        if not setting.is_active(value):
            ended_verbs.append(setting.verb)
        elif isinstance(setting.healthy, float):  # a probability
            effects.append(f"{setting.verb} {setting.extent.format(f'{_rounded(value * 100)}%')}")
        else:
            effects.append(f"{setting.verb} {setting.extent.format(_duration_text(value))}")
    if ended_verbs:
        effects.append(f"no longer {' or '.join(ended_verbs)} messages")
    if settings:
        effects.append(f"sets {_settings_text(settings)} for the messages")
    return join_names(effects) or "changes nothing"


def _link_ends(event: Event) -> str:
    has_clients = event.data.get("clients", True)
    if event.node is None and event.peer is None:
        return "" if has_clients else " between the nodes"
    others = "all others" if has_clients else "the other nodes"
    if event.data.get("one_way"):
        return f" from {event.node or others} to {event.peer or others}"
    if event.node and event.peer:
        return f" between {event.node} and {event.peer}"
    return f" between {event.node or event.peer} and {others}"


def _duration_text(seconds: Any) -> str:
    """Format a number of seconds, a range of them, or a distribution."""
    if is_number(seconds):
        return f"{_rounded(seconds)} s"
    if isinstance(seconds, list) and all(map(is_number, seconds)):
        return f"{' to '.join(map(_rounded, seconds))} s"
    return "a random time"


def _rounded(number: float) -> str:
    """Format a number with three significant digits. The format ".3g" makes 3600 "3.6e+03"."""
    return f"{float(f'{number:.3g}'):g}"


def partition_text(groups: Sequence[Sequence[str]], *, is_one_way: bool) -> str:
    """Say whom a partition cuts off. A node that is in every group is cut off from nobody."""
    bystanders = set(groups[0]).intersection(*groups)
    parts = [[node for node in group if node not in bystanders] for group in groups]
    nodes = [node for part in parts for node in part]
    if len(parts) == 2 and all(parts):
        if is_one_way:
            sender, receiver = map(join_names, parts)
            return f"the network blocks all messages from {sender} to {receiver}"
        smaller, larger = sorted(parts, key=len)
        others = f"{len(larger)} other nodes" if len(larger) > MAX_NAMES else join_names(larger)
        return f"the network cuts {join_names(smaller)} off from {others}"
    if all(parts) and len(set(nodes)) == len(nodes) == len(parts) and not is_one_way:
        return f"the network cuts {join_names(nodes)} off from each other"
    direction = " (blocks only left to right)" if is_one_way else ""
    return f"the network splits into the groups {sides(groups)}{direction}"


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
        texts = [*texts[:MAX_NAMES], f"{count_of(len(texts) - MAX_NAMES, 'other')}"]
    parts = [", ".join(texts[:-1]), *texts[-1:]]
    return " and ".join(part for part in parts if part)


def reword_twins(text: str) -> str:
    """Make the possessive of a twin's id readable: that of n1' becomes "n1's twin's"."""
    return re.sub(r"(?<=\w)''s\b", "'s twin's", text)


def with_short_decimals(text: str) -> str:
    """Round the long decimals in a text for display, unless two of them would then read the same.

    Example:
        >>> with_short_decimals("at 2.0164485696, 0.30000001 is less than 0.30000002")
        'at ≈2.01645, 0.30000001 is less than 0.30000002'
    """
    rounded = {decimal: number_text(float(decimal)) for decimal in _LONG_DECIMAL.findall(text)}
    counts = Counter(rounded.values())

    def replacement(match: re.Match[str]) -> str:
        short_text = rounded[match[0]]
        return short_text if counts[short_text] == 1 else match[0]

    return _LONG_DECIMAL.sub(replacement, text)


def id_list(ids: Sequence[str], most: int = 6) -> str:
    """Join node ids as "n1, n2", abbreviating a list of more than `most`."""
    if len(ids) <= most:
        return ", ".join(ids)
    listed_ids = ids[: most - 1]
    return f"{', '.join(listed_ids)} and {len(ids) - len(listed_ids)} more"


def _message_text(event: Event, trace: Trace | None) -> str:
    if EVENTS[event.kind].has_message:
        return brief(event.data)
    if trace is None or event.kind not in MESSAGE_KINDS:
        return "a message"
    try:
        return brief(trace.message(event))
    except LabkitError:  # The send came before this trace began, or is in another process's trace.
        return "a message"


def _settings_text(data: Any) -> str:
    return ", ".join(f"{name}={brief(value)}" for name, value in data.items())


def count_of(count: object, noun: str) -> str:
    """Return a number with its noun, such as "1 run", "2,000 crashes" or "1.5 points"."""
    # A rule may pass what an incorrect node holds in place of a number.
    number = format(count, {int: ",", float: ",g"}.get(type(count), ""))
    return f"{number} {noun_after(number, noun)}"


def noun_after(number: str, noun: str) -> str:
    """Return a regular noun in the form that follows a number which is written already."""
    if number == "1":
        return noun
    if noun.endswith(("s", "sh", "ch", "x")):
        return f"{noun}es"
    if noun.endswith("y") and not noun.endswith(("ay", "ey", "oy")):
        return f"{noun[:-1]}ies"
    return f"{noun}s"


def brief(value: Any, length: int = 90, *, message_limit: int = 0) -> str:
    """Format `value` in one line of at most `length` characters.

    Messages appear as constructor calls, and a string appears without quotes. A rounded float has
    a "≈". A text that is too long is never cut inside a number or a name. A message may take up to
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


def _float_source(number: float) -> str:
    rounded = round(number, _FLOAT_DECIMALS)
    if rounded == number or math.isnan(number):
        return repr(rounded)
    if abs(number) < 1:  # Six decimals would leave a small number few digits, or none.
        return number_text(number)
    return f"{ROUNDING_MARK}{rounded!r}"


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
        return _float_source(value)
    if isinstance(value, MAPPINGS):
        items = [f"{key!r}: {_as_source(item)}" for key, item in value.items()]
        return "{" + ", ".join(items) + "}"
    # The same run must read the same in every process, whatever its hash seed and its addresses.
    if isinstance(value, set | frozenset) and value:
        return "{" + ", ".join(_as_source(item) for item in in_order(value)) + "}"
    return without_addresses(repr(value))
