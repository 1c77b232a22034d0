"""The protocol between the referee and a sandboxed node: one typed JSON object per line.

The referee sends `Boot` and `Event`; the node replies with the event's effects, in order
(`Answer`). A line that is too long, mistyped or out of sequence fails the current part. Values are
type-preserving JSON (`pack`), never pickles.
"""

import base64
import dataclasses
import enum
import functools
import keyword
import math
from collections.abc import Callable, Iterable
from typing import Annotated, Any, Literal

import msgspec

from labkit.message import Message

LINE_LIMIT = 4 << 20  # bytes of one line
EFFECT_LIMIT = 50_000  # effects of one event
FIELD_LIMIT = 1_000  # fields of one message
PRINT_LIMIT = 2_000  # characters that a node may print in one event; the rest is dropped
MEMORY_EXIT = 77  # the exit status of a node that ran out of memory


class WireError(Exception):
    """A line that the protocol does not allow."""


# -- from the referee


class Program(msgspec.Struct, forbid_unknown_fields=True):
    """To the zygote, once: the cells to run, in order, and the classes that the student is to
    define.
    """

    cells: list[tuple[str, str]]  # name, source
    given: list[str]  # names of the cells that are the exercise's own
    nodes: list[str]
    cpu: int  # seconds of processor time for each process


class Command(msgspec.Struct, forbid_unknown_fields=True, omit_defaults=True):
    """To the zygote: start a process (its socket is attached), kill one, report its status, or
    compile the cells.
    """

    do: Literal["start", "kill", "ask", "compile"]
    number: int = 0
    memory: int = 0  # bytes of address space for a process that is to start


class ExitStatus(msgspec.Struct, forbid_unknown_fields=True):
    """The zygote's answer to every command: how a process ended, as `os.waitpid` has it, and what
    it used.
    """

    number: int
    status: int | None
    cpu: float
    peak: int = 0  # bytes of memory that it held at most
    spent: float = 0.0  # processor time of all processes of the submission so far


class Boot(msgspec.Struct, forbid_unknown_fields=True):
    """The first line to a process: which node it is.

    With no id it only loads the program and says how that went.
    """

    id: str
    program: str  # the class; one that is not the student's is made without the student's cells
    peers: list[str]
    nodes: list[str]
    reach: list[str] | None
    seed: str
    stored: Any  # the disk, packed
    traced: bool
    hurry: bool = False  # whether there was an endless loop before: the next one is stopped sooner
    broken: Any = None  # the keys that cannot be read, packed


class Event(msgspec.Struct, forbid_unknown_fields=True, omit_defaults=True):
    """An event at a node: it boots, a message arrives, or a requested wake-up is due."""

    seq: int
    now: float
    wake: int | None = None
    message: Any = None  # packed
    sender: str | None = None
    call: int | None = None
    reply: int | None = None
    clock: tuple[float, float] | None = None  # offset and rate, when they changed
    full: bool | None = None  # whether the disk is, when that changed
    # new nodes and clients: the id, and whether it is a client
    machines: list[tuple[str, bool]] | None = None


class Search(msgspec.Struct, forbid_unknown_fields=True):
    """To the process that holds the whole cluster: make the adversary's run with this seed."""

    exercise: str
    seed: int


# -- from the node


class _Effect(msgspec.Struct, array_like=True, forbid_unknown_fields=True, gc=False):
    pass


class Send(_Effect, tag="send"):
    to: str
    message: Any  # packed
    call: int | None
    reply: int | None


class Wake(_Effect, tag="wake"):
    """A request to be woken at `due`.

    The timer or call id lets the referee drop a wake-up that is obsolete.
    """

    due: float
    number: int
    timer: int | None
    call: int | None


class State(_Effect, tag="state"):
    data: dict[str, Any]


class Set(_Effect, tag="set"):
    id: int
    due: float
    name: str


class Cancel(_Effect, tag="cancel"):
    id: int


class Fired(_Effect, tag="timer"):
    id: int
    name: str


class Note(_Effect, tag="note"):
    text: str


class Error(_Effect, tag="error"):
    error: str
    where: str


class Store(_Effect, tag="store"):
    key: Any  # packed
    value: Any  # packed
    deleted: bool
    # of a list: so many first items are as in the last write to this key, and `value` has the rest
    kept: int = 0


class Sync(_Effect, tag="sync"):
    pass


class Failed(_Effect, tag="failed"):
    traceback: str


Effect = Send | Wake | State | Set | Cancel | Fired | Note | Error | Store | Sync | Failed


class Question(msgspec.Struct, forbid_unknown_fields=True, array_like=True):
    """Asks the referee for the node's own signature on a digest or, given a `claim` (a signer and a
    signature), whether that claim is true.

    The reply is one line: a string or a boolean.
    """

    digest: str
    claim: tuple[str, str] | None = None


class Answer(msgspec.Struct, forbid_unknown_fields=True, omit_defaults=True):
    """The effects of event `seq`, in the order in which the node's code caused them.

    An answer with a `question` is provisional: the node waits for the reply in the middle of its
    step.
    """

    seq: int
    effects: list[Effect]
    printed: str = ""
    question: Question | None = None


class Declaration(msgspec.Struct, forbid_unknown_fields=True):
    """The fields of a message class, and their defaults as JSON data."""

    fields: list[str]
    defaults: dict[str, Any]


class Loaded(msgspec.Struct, forbid_unknown_fields=True):
    """Whether the program loads; if not, why, in a sentence and as a traceback.

    messages: its classes, by name.
    """

    ok: bool
    reason: str
    traceback: str
    messages: dict[str, Declaration]


class Searched(msgspec.Struct, forbid_unknown_fields=True):
    """The reply to a `Search`: whether the run failed, and its length.

    It may be forged, so it carries no text.
    """

    failed: bool
    events: Annotated[int, msgspec.Meta(ge=0, le=1 << 53)]


encode: Callable[[Any], bytes] = msgspec.json.Encoder().encode
decode_program = msgspec.json.Decoder(Program).decode
decode_command = msgspec.json.Decoder(Command).decode
decode_exit_status = msgspec.json.Decoder(ExitStatus).decode
decode_boot = msgspec.json.Decoder(Boot).decode
decode_event = msgspec.json.Decoder(Event).decode
decode_search = msgspec.json.Decoder(Search).decode
decode_searched = msgspec.json.Decoder(Searched).decode
decode_answer = msgspec.json.Decoder(Answer).decode
decode_loaded = msgspec.json.Decoder(Loaded).decode


# -- values
#
# Lists and finite scalars are themselves. All else is an object: a message has its class's name
# under "$", anything else what it is under "#".

_AS_IS = frozenset({str, int, bool, type(None)})
_SCALARS = _AS_IS | {float}


def pack(value: Any) -> Any:
    """The value as JSON data from which `unpack` makes an equal one, of the same types."""
    kind = type(value)
    if kind in _AS_IS:
        return value
    if kind is float:
        return value if math.isfinite(value) else {"#": "float", "v": repr(value)}
    if kind is list:
        return _packed(value)
    if kind is tuple:
        return {"#": "tuple", "v": _packed(value)}
    if kind is dict:
        return {"#": "dict", "k": _packed(value), "v": _packed(value.values())}
    if isinstance(value, Message):
        fields = msgspec.structs.asdict(value)
        if not _AS_IS.issuperset(map(type, fields.values())):
            fields = {
                name: item if type(item) in _AS_IS else pack(item) for name, item in fields.items()
            }
        return {"$": kind.__name__, **fields}
    if isinstance(value, enum.Enum):
        return {"#": "enum", "n": kind.__name__, "m": value.name, "v": pack(value.value)}
    if kind is set or kind is frozenset:
        return {"#": kind.__name__, "v": _packed(value)}
    if kind is bytes:
        return {"#": "bytes", "v": base64.b64encode(value).decode()}
    if isinstance(value, msgspec.Struct):
        return {
            "#": "data",
            "n": kind.__name__,
            "v": {name: pack(getattr(value, name)) for name in kind.__struct_fields__},
        }
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        fields = {
            field.name: pack(getattr(value, field.name)) for field in dataclasses.fields(value)
        }
        return {"#": "data", "n": kind.__name__, "v": fields}
    if isinstance(value, dict):  # a defaultdict, a Counter: a receiver gets a plain one
        return pack(dict(value))
    # dates and the like travel as text, and their declared type brings them back
    return msgspec.to_builtins(value)


def _packed(items: Iterable[Any]) -> list[Any]:
    return [item if type(item) in _AS_IS else pack(item) for item in items]


class Makers:
    """How `unpack` constructs instances of classes: a node looks the class up, and the referee
    generates one.
    """

    def message(self, name: str, fields: dict[str, Any]) -> Any:
        raise NotImplementedError

    def enum(self, name: str, member: str, value: Any) -> Any:
        raise NotImplementedError

    def data(self, name: str, fields: dict[str, Any]) -> Any:
        raise NotImplementedError


def unpack(data: Any, make: Makers) -> Any:
    """The inverse of `pack`. Raises `WireError` if `data` is not a packed value."""
    kind = type(data)
    if kind in _SCALARS:
        return data
    if kind is list:
        return [item if type(item) in _SCALARS else unpack(item, make) for item in data]
    if kind is not dict:
        raise WireError(f"a {kind.__name__} in a value")
    name = data.pop("$", None)
    try:
        if name is not None:
            check_names(name, *data)
            fields = {
                key: item if type(item) in _SCALARS else unpack(item, make)
                for key, item in data.items()
            }
            return make.message(name, fields)
        return _special(data, make)
    except (KeyError, TypeError, ValueError) as error:
        raise WireError(f"a value that nothing packs to: {error}") from None


def _special(data: dict[str, Any], make: Makers) -> Any:
    what, value = data["#"], data["v"]
    if what == "float":
        return {"nan": math.nan, "inf": math.inf, "-inf": -math.inf}[value]
    if what == "bytes":
        return base64.b64decode(value, validate=True)
    if what == "enum":
        return make.enum(_name(data["n"]), _name(data["m"]), unpack(value, make))
    if what == "data":
        return make.data(
            _name(data["n"]), {_name(key): unpack(item, make) for key, item in value.items()}
        )
    if type(value) is not list:
        raise WireError(f"a {what!r} of a {type(value).__name__}")
    items = unpack(value, make)
    if what == "dict":
        return dict(zip(unpack(data["k"], make), items, strict=True))
    return {"tuple": tuple, "set": set, "frozenset": frozenset}[what](items)


@functools.lru_cache(maxsize=256)
def check_names(message: Any, *fields: str) -> None:
    """Raises `WireError` unless these can name a message ("Vote", or "log.Vote" for a part) and its
    fields.
    """
    if not (type(message) is str and len(message) <= 100):
        raise WireError(f"{message!r:.50} is not the name of a message")
    if len(fields) > FIELD_LIMIT:
        raise WireError(f"a message with {len(fields):,} fields")
    for name in (*message.split("."), *fields):
        _name(name)
    for field in fields:
        if keyword.iskeyword(field) or field.startswith("__"):
            raise WireError(f"a field named {field!r}")


def _name(text: Any) -> str:
    if type(text) is str and text.isidentifier() and len(text) <= 100:
        return text
    raise WireError(f"{text!r:.50} is not a name")
