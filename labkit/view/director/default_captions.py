"""Captions for any program: which public attribute changed and why, faults, and client operations."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from typing import Any

from labkit.engine.descriptions import sides
from labkit.view.director.caption import DETAIL, HEADLINE, STEP, Caption, Narrator, RunState, Step
from labkit.view.director.templates import Phrase, duration, short

# fields that tell what a message is about
_SAYING = ("text", "value", "amount", "key", "name", "number")


class DefaultNarrator(Narrator):
    """Captions the steps that no other narrator takes.

    It skips attributes that an active narrator calls `minor`.
    """

    def __init__(self, run: RunState, others: Collection[Narrator]):
        super().__init__(run)
        self._others = others

    def tell(self, step: Step) -> Iterable[Caption]:
        fault = _FAULTS.get(step.kind)
        if step.time == 0.0 and step.kind in _SETTINGS:
            return ()
        if fault is not None:
            return fault(step)
        if step.notes:
            because = cause(step) if step.flight or step.kind == "timer" else ()
            return [
                Caption(("{}: {}", step.node, _ended(note)), because, [step.node])
                for note in step.notes
            ]
        if not step.changed or step.kind == "start":
            return ()
        name = self.main_attribute(step)
        if name is None:
            return ()
        effect = change(name, step.before.get(name), step.changed[name])
        return [
            with_cause(
                step, Caption(cause(step), effect, [step.node], DETAIL, key=f"{name} {effect[0]}")
            )
        ]

    def has_own_caption(self, step: Step) -> bool:
        """Whether the program has a template for this step: `drawn = {"says": {"rallies": "{} won
        {} rallies."}}`.
        """
        own = self.run.drawn.get(step.node, {}).get("says", {})
        return (
            bool(own)
            and step.kind not in ("start", "crash")
            and any(name in own for name in step.changed)
        )

    def own_captions(self, step: Step) -> list[Caption]:
        """The captions from the program's own templates."""
        own = self.run.drawn[step.node]["says"]
        captions = []
        for name in [name for name in step.changed if name in own]:
            words = (own[name], *(step.node, short(step.changed[name]))[: own[name].count("{}")])
            captions.append(with_cause(step, Caption(words, (), [step.node])))
        return captions

    def carried(self, node: str) -> dict[str, Any] | None:
        """For a protocol's node, which is coloured by its role: its label or badge, or else its
        first attribute.
        """
        state = self.run.state.get(node, {})
        shown = [
            name
            for what, name in self.run.drawn.get(node, {}).items()
            if what in ("label", "badge")
        ]
        name = next((name for name in [*shown, *state] if name in state and name != "role"), None)
        return {"kind": "text", "of": name} if name else None

    def main_attribute(self, step: Step) -> str | None:
        """The changed attribute to caption: one that the class names in `drawn`, else the first
        that is not a number, else the first.

        None if all are minor.
        """
        shown = self.run.drawn.get(step.node, {})
        minor = {name for narrator in self._others if narrator.known for name in narrator.minor}
        for what in ("label", "badge", "role"):
            if shown.get(what) in step.changed and shown[what] not in minor:
                return shown[what]
        names = [name for name in step.changed if name not in minor]
        return next(
            (name for name in names if not is_number(step.changed[name])),
            names[0] if names else None,
        )


def cause(step: Step) -> Phrase:
    """What made a node take a step."""
    if step.flight is not None:
        return "{} receives {} from {}.", step.node, says(step.flight.message), step.flight.sender
    if step.kind == "timer" and isinstance(step.data, str):
        return "{}'s timer “{}” expires.", step.node, step.data
    return "{} updates its state.", step.node


def with_cause(step: Step, caption: Caption) -> Caption:
    """Make the caption begin when the message that caused the step was sent, or those that are
    lost, and label them.
    """
    flights = step.sent if step.kind == "drop" else [step.flight] if step.flight else []
    if flights:
        caption.since = flights[0].time
        caption.labels |= {flight.id: says(flight.message) for flight in flights}
    return caption


def is_number(value: Any) -> bool:
    """Whether a value counts or measures something."""
    return isinstance(value, int | float) and not isinstance(value, bool)


def change(name: str, old: Any, new: Any) -> Phrase:
    """A change of a public attribute in words."""
    if isinstance(old, list) and isinstance(new, list):
        longer, shorter = (new, old) if len(new) > len(old) else (old, new)
        first = next((i for i, item in enumerate(shorter) if item != longer[i]), len(shorter))
        if len(longer) == len(shorter) + 1 and longer[first + 1 :] == shorter[first:]:
            words = "It adds {} to “{}”." if longer is new else "It removes {} from “{}”."
            return words, short(longer[first]), name
        if first < len(longer) == len(shorter) and longer[first + 1 :] == shorter[first + 1 :]:
            return "It stores {} in {}[{}].", short(new[first]), name, first
    if isinstance(old, Mapping) and isinstance(new, Mapping) and "$" not in new:
        other = [key for key in new if key not in old or old[key] != new[key]]
        if len(other) == 1:
            return "It stores {} in {}[{}].", short(new[other[0]]), name, other[0]
    return "Its variable “{}” is now {}.", name, short(new)


def says(message: Mapping[str, Any]) -> str:
    """A message in a few words: its name, and what it is about."""
    name = str(message.get("$", "message"))
    fields = [field for field in message if field != "$"]
    if "key" in message and "value" in message:
        return f"{short(message['key'], 12)} = {short(message['value'], 12)}"
    if len(fields) == 1 and message[fields[0]] is True:
        return name
    field = (
        fields[0]
        if len(fields) == 1
        else next((field for field in _SAYING if field in message), None)
    )
    if field is None or isinstance(message[field], list | dict) or message[field] in ("", None):
        return name
    value = short(message[field], 14)
    return f"{name} ({value})" if isinstance(message[field], str) else f"{name} {value}"


def _ended(text: str) -> str:
    text = " ".join(str(text).split())
    return text if text.endswith((".", "!", "?")) else f"{text}."


# --- what is done to the cluster, and by clients


def _start(step: Step) -> Sequence[Caption]:
    if step.data is None or step.data <= 1:
        return ()
    words = ("{} restarts.", step.node)
    return [
        Caption(
            words,
            ("Only the data on its disk has survived.",),
            [step.node],
            HEADLINE,
            "fault",
            chapter=words,
        )
    ]


def _crash(step: Step) -> Sequence[Caption]:
    if step.data == "removed":
        return ()  # the next event says so
    if step.data == "error":
        words: Phrase = ("{} crashes with an error.", step.node)
    else:
        words = ("{} crashes.", step.node)
    why = ("Whatever was in memory is lost.",)
    return [Caption(words, why, [step.node], HEADLINE, "fault", chapter=words, many="{} crash.")]


_DROPPED = {
    "loss": "The sender is not notified.",
    "corrupt": "It was corrupted in transit.",
    "queue": "The link's queue is full.",
    "down": "The receiver is down.",
    "partition": "No message crosses the partition.",
    "cut": "The link is cut.",
}
# the other reasons follow from a fault that has its own caption
UNPREDICTABLE = ("loss", "corrupt", "queue")


def _drop(step: Step) -> Sequence[Caption]:
    receivers = list(dict.fromkeys(flight.receiver for flight in step.sent))
    words: Phrase = "{} from {} to {} is lost.", says(step.sent[0].message), step.node, receivers[0]
    if len(step.sent) > 1:
        words = "The messages from {} to {} are lost.", step.node, receivers
    why = (_DROPPED[step.data],) if step.data in _DROPPED else ()
    weight = STEP if step.data in UNPREDICTABLE else DETAIL
    return [
        with_cause(
            step,
            Caption(words, why, [step.node, *receivers], weight, "loss", key=f"drop {step.data}"),
        )
    ]


def _partition(step: Step) -> Sequence[Caption]:
    groups = step.data[3]
    words: Phrase = ("The network is partitioned: {}.", sides(groups))
    if len(groups) == 2:
        words = "A partition separates {} from {}.", list(groups[0]), list(groups[1])
    why = ("No message crosses the partition.",)
    nodes = [node for group in groups for node in group]
    return [Caption(words, why, nodes, HEADLINE, "fault", chapter=("Network partition",))]


_LINKS = {
    "loss": "{} of the messages are lost",
    "duplicate": "{} of the messages are duplicated",
    "corrupt": "{} of the messages are corrupted",
    "reorder": "{} of the messages are reordered",
    "latency": "messages take {}",
    "cut": "no message gets through",
    "clog": "messages are held back",
    "withhold": "some messages are held back",
}


def _link(step: Step) -> Sequence[Caption]:
    one, other, _, settings = step.data
    name = next((name for name in _LINKS if settings.get(name)), None)
    if "schedule" in settings:
        return ()
    value = settings.get(name) if name else None
    if name == "latency":
        ends = value if isinstance(value, list | tuple) else [value]
        said: list[Any] = [
            " to ".join(duration(float(end or 0)) if is_number(end) else short(end) for end in ends)
        ]
    else:
        said = [f"{value:.0%}"] if is_number(value) else []
    what = _LINKS[name] if name else "messages are delivered normally"
    if one and other:
        words: Phrase = (f"From {{}} to {{}}, {what}.", one, other, *said)
    elif one or other:
        words = (f"To and from {{}}, {what}.", one or other, *said)
    else:
        words = (f"{what[0].upper()}{what[1:]}.", *said)
    why = () if settings.get("clients", True) else ("The clients' links are not affected.",)
    return [Caption(words, why, [node for node in (one, other) if node], STEP, "fault")]


def _add(step: Step) -> Sequence[Caption]:
    if step.data is None:
        return _plain(
            "{} joins the cluster.", "The other nodes do not know about it yet.", HEADLINE
        )(step)
    words = ("{} is a twin of {}.", step.node, step.data)
    why = ("The other nodes cannot tell the two apart.",)
    return [Caption(words, why, [step.node, step.data], HEADLINE, "fault", chapter=words)]


def _damage(step: Step) -> Sequence[Caption]:
    return _plain(
        "{} loses its disk." if step.data["how"] == "wiped" else "{}'s disk is corrupted."
    )(step)


def _plain(template: str, why: str = "", weight: int = STEP) -> Callable[[Step], Sequence[Caption]]:
    def tell(step: Step) -> Sequence[Caption]:
        nodes = [] if step.node is None else [step.node]
        words = (template, *nodes)
        return [Caption(words, (why,) if why else (), nodes, weight, "fault", chapter=words)]

    return tell


def _slow(step: Step) -> Sequence[Caption]:
    seconds = step.data["seconds"]
    if seconds is None:
        return [Caption(("{} is back to normal speed.", step.node), (), [step.node], STEP, "fault")]
    return [
        Caption(
            ("{} slows down.", step.node),
            ("It takes {} to handle each message.", duration(seconds)),
            [step.node],
            STEP,
            "fault",
        )
    ]


def _clock(step: Step) -> Sequence[Caption]:
    node = step.node
    jump = float(step.data.get("jump") or 0.0)
    rate = step.data.get("rate", 1)
    words: Phrase = ("{}'s clock is correct again.", node)
    if rate != 1:
        words = "{}'s clock runs {} times as fast.", node, short(rate)
    elif offset := float(step.data.get("offset") or 0.0):
        words = (
            "{}'s clock is {} ahead." if offset > 0 else "{}'s clock is {} behind.",
            node,
            duration(abs(offset)),
        )
    why = ("It jumped by {}.", duration(abs(jump))) if jump else ()
    return [Caption(words, why, [node], STEP, "fault")]


def _invoke(step: Step) -> Sequence[Caption]:
    to, _ = step.data
    labels = {flight.id: says(flight.message) for flight in step.sent[:1]}
    message = step.sent[0].message if step.sent else {"$": "something"}
    return [
        Caption(
            ("{} sends {} to {}.", step.node, says(message), to),
            (),
            [step.node, to],
            STEP,
            labels=labels,
        )
    ]


def _ok(step: Step) -> Sequence[Caption]:
    if step.flight is None:
        return ()
    answer = says(step.flight.message)
    words = ("{} receives the reply {}.", step.node, answer)
    nodes = [step.node, step.flight.sender]
    return [
        Caption(words, (), nodes, DETAIL, labels={step.flight.id: answer}, since=step.flight.time)
    ]


def _info(step: Step) -> Sequence[Caption]:
    why = ("The request may or may not have taken effect: {}.", short(step.data, 60))
    return [Caption(("{} receives no reply.", step.node), why, [step.node])]


def _nothing(step: Step) -> Sequence[Caption]:
    return ()


# at the very beginning they set the scene: nothing happens yet
_SETTINGS = ("link", "clock", "slow", "faulty")
_FAULTS: dict[str, Callable[[Step], Sequence[Caption]]] = {
    "start": _start,
    "crash": _crash,
    "add": _add,
    "remove": _plain("{} is removed from the cluster.", "Its disk is removed with it.", HEADLINE),
    "drop": _drop,
    "partition": _partition,
    "heal": _plain("The network heals.", "All nodes can reach each other again.", HEADLINE),
    "pause": _plain("{} pauses.", "Messages to it are queued until it resumes."),
    "resume": _plain("{} resumes.", "It now handles the messages that were waiting."),
    "link": _link,
    "slow": _slow,
    "clock": _clock,
    "faulty": _plain("{}'s disk fault settings change."),
    "damage": _damage,
    "error": _nothing,
    "invoke": _invoke,
    "ok": _ok,
    "info": _info,
}
