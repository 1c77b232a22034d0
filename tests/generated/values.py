"""Generates the values that students put into messages, disks and attributes, as source text.

Each example of `values` is an expression, which can be evaluated after `PRELUDE`. `data` has only
those that a disk must store. The order of a set of strings depends on the hash seed, so a program
that is compared across processes should report `describe(value)` instead of its `repr`.
"""

from hypothesis import strategies as st

PRELUDE = '''
import collections, dataclasses, datetime, decimal, enum, fractions, math, typing, uuid
import msgspec
from labkit import Message

class Role(enum.Enum):
    FOLLOWER = 1
    LEADER = 2

class Lock:
    class Role(enum.Enum):  # It shares its name and a member with another class.
        LEADER = "holder"

class Used(enum.Enum):
    YES = True
    NO = False

class Mode(enum.Enum):
    UNKNOWN = None
    IDLE = 1,
    FOREVER = math.inf
    BOTTOM = object()

class Phase(str, enum.Enum):
    PREPARE = "prepare"

class Level(enum.IntEnum):
    LOW = 1

class Step(tuple, enum.Enum):
    UP = (0, 1)

Stage = enum.Enum("a stage", ["pre-vote"])
Access = enum.Flag("Access", [f"PERMISSION_{bit}" for bit in range(10)])

class Name(str):
    pass

class Ballot(typing.NamedTuple):
    round: int
    node: str

Pair = collections.namedtuple("Pair", "first from", rename=True)
T = typing.TypeVar("T")

@dataclasses.dataclass(frozen=True, order=True)
class Frozen(typing.Generic[T]):
    item: T

@dataclasses.dataclass(slots=True)
class Box(typing.Generic[T]):
    item: T

@dataclasses.dataclass(frozen=True)
class Job:
    number: int
    tries: list[int] = dataclasses.field(compare=False, repr=False)

@dataclasses.dataclass(eq=False)
class Waiter:
    number: int

class Point(msgspec.Struct):
    x: int

class Entry(Message, typing.Generic[T]):
    item: T

def describe(value):
    """Return all that a program can observe of a value, except what the hash seed decides."""
    if isinstance(value, enum.Enum):
        parts = [str(value.name)]
    elif isinstance(value, (set, frozenset)):
        parts = [describe(item) for item in value]
        if not all(type(item) is int for item in value):
            parts.sort()
    elif isinstance(value, dict):
        parts = [describe(item) for item in value.items()]
        parts.append(getattr(getattr(value, "default_factory", None), "__qualname__", ""))
    elif isinstance(value, (list, tuple)):
        parts = [describe(item) for item in value]
    elif isinstance(value, collections.deque):
        parts = [describe(item) for item in (*value, value.maxlen)]
    elif isinstance(value, msgspec.Struct):
        parts = [describe(item) for item in msgspec.structs.astuple(value)]
    elif dataclasses.is_dataclass(value):
        parts = [describe(getattr(value, field.name)) for field in dataclasses.fields(value)]
    else:
        parts = [repr(value).partition(" at 0x")[0]]
    return f"{type(value).__qualname__}({', '.join(parts)})"
'''

Sources = st.SearchStrategy[str]


def _filled(templates: list[str], contents: Sources) -> Sources:
    """Return one of the templates, with contents in place of its `%s`."""
    return st.builds(str.__mod__, st.sampled_from(templates), contents)


def _several(items: Sources, at_least: int = 0) -> Sources:
    return st.lists(_filled(["%s, "], items), min_size=at_least, max_size=at_least + 3).map("".join)


_scalars = st.one_of(
    st.sampled_from([None, True, False, -0.0, 2**63, 2**64, -(2**100), "$", "#"]),
    st.integers(-3, 40),
    st.floats(allow_nan=False, allow_infinity=False),
    st.text(max_size=3),
    st.binary(max_size=3),
).map(ascii)
_members = _filled(["Access(%s)"], st.integers(0, 1023).map(str)) | st.sampled_from(
    [
        *("Role.FOLLOWER", "Role.LEADER", "Lock.Role.LEADER", "Used.YES", "Used.NO"),
        *("Mode.UNKNOWN", "Mode.IDLE", "Mode.FOREVER", "Mode.BOTTOM"),
        *("Phase.PREPARE", "Level.LOW", "Step.UP", "Stage['pre-vote']"),
    ]
)
_other_constants = st.sampled_from(
    [
        *("math.inf", "-math.inf", "Ballot(1, 'n1')", "Job(1, [2])"),
        *("uuid.UUID(int=5)", "decimal.Decimal('1.50')", "datetime.timedelta(-1, 2, 3)"),
        *("datetime.date(2030, 1, 2)", "datetime.time(3, 4)", "datetime.datetime(2030, 1, 2)"),
        "datetime.datetime(2030, 1, 2, 3, 4, 5, 6, datetime.UTC)",
        "datetime.datetime(2030, 1, 2, tzinfo=datetime.timezone(datetime.timedelta(0, 3600), 'A'))",
    ]
)
# These numbers collide in a small hash table, so a set's order depends on how it was built.
_colliding_numbers = _several(st.sampled_from(range(7, 100, 8)).map(str), at_least=3)
_unfit_for_keys = _filled(["{%s}"], _colliding_numbers) | st.sampled_from(
    ["math.nan", "[math.nan, 1.5]", "bytearray(b'ab')", "Point(1)", "{Waiter(1), Waiter(1)}"]
)
_exotic = st.sampled_from(
    [
        *("object()", "len", "Role", "range(3)", "1j", "fractions.Fraction(1, 3)", "Name('n1')"),
        *("{Name('n1'): 1}", "{1: 2}.keys()", "decimal.Decimal('sNaN')"),
        # NumPy is imported only where it is needed, because that takes long at every boot.
        "[__import__('numpy').float64(0.5), {__import__('numpy').str_('n1'): 1}]",
    ]
)

keys = st.recursive(
    _scalars | _members | _other_constants | _filled(["frozenset([%s])"], _colliding_numbers),
    lambda inner: (
        _filled(["(%s)", "frozenset([%s])"], _several(inner))
        | _filled(["Frozen(%s)", "Entry(%s)", "Pair(%s, 0)"], inner)
    ),
    max_leaves=3,
)


def _containers(inner: Sources) -> Sources:
    mappings = ["{%s}", "collections.defaultdict(list, {%s})", "collections.OrderedDict({%s})"]
    mappings.append("collections.defaultdict(lambda: 0, {%s})")
    mappings.append("collections.defaultdict(Box, {%s})")
    return st.one_of(
        _filled(["[%s]", "(%s)", "collections.deque([%s], 5)"], _several(inner)),
        _filled(["set([%s])", "collections.Counter([%s])"], _several(keys)),
        _filled(mappings, _several(st.builds("{}: {}".format, keys, inner))),
        _filled(["Box(%s)", "Frozen(%s)", "Entry(%s)", "Pair(%s, 0)"], inner),
    )


data = st.recursive(keys | _unfit_for_keys, _containers, max_leaves=4)
# Most deep values are mixtures that only `Any` can declare, so shallow and uniform ones are added.
_leaves = keys | _unfit_for_keys | _exotic
values = st.one_of(
    _leaves,
    _filled(["[%s]", "{%s}", "{%s: 1}", "{'key': %s}", "Box(%s)"], _members | keys),
    st.recursive(_leaves, _containers, max_leaves=4),
)
