"""Generates the field types and the values of students' messages, disks and attributes, as text.

Both parts of a `Case` are expressions, which can be evaluated after `PRELUDE`. The order of a set
of strings depends on the hash seed, so a program that is compared across processes should report
`describe(value)` instead of its `repr`.
"""

from typing import NamedTuple

from hypothesis import strategies as st

PRELUDE = '''
import collections, collections.abc, dataclasses, datetime, decimal, enum, fractions, functools
import math, types, typing, uuid
from typing import Any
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

NOTHING = sentinel("NOTHING")
Id = typing.NewType("Id", int)
type Maybe[Item] = Item | None
type Log[Item] = list[Item]

class Name(str): ...
class Count(int): ...
class Ticket(uuid.UUID): ...
class Items(list): ...
class Table(dict): ...
class Row(tuple): ...
class Group(set): ...
class Queue(collections.deque): ...
class Clock(frozendict): ...

class Bag(list):
    def __eq__(self, other):
        return type(other) is Bag and sorted(self) == sorted(other)

class Slotted(list):
    __slots__ = ("acks",)

def marked(value, acks=frozenset({"n1"})):
    value.acks = acks
    return value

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

@dataclasses.dataclass
class Plain(typing.Generic[T]):
    item: T

@dataclasses.dataclass
class Derived(typing.Generic[T]):
    item: T

    def __post_init__(self):
        self.acks = set()

@dataclasses.dataclass
class Cached:
    number: int

    @functools.cached_property
    def double(self):
        return 2 * self.number

def used(cached):
    assert cached.double
    return cached

@dataclasses.dataclass
class Growing:
    items: list[int]

    def __post_init__(self):
        self.items.append(0)

class Named(typing.NamedTuple, typing.Generic[T]):
    item: T

class Fields(typing.TypedDict, typing.Generic[T]):
    item: T
    more: typing.NotRequired[int]

class Tree(Message, typing.Generic[T]):
    item: T
    children: list[Tree[T]] = []

class Open(msgspec.Struct, dict=True):
    x: int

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
    elif isinstance(value, (dict, frozendict)):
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

def contents(value):
    """Return what a copy must keep: all that `==` compares, and every attribute."""
    attributes = getattr(value, "__dict__", {}).copy()
    for name in dir(type(value)):
        if isinstance(getattr(type(value), name, None), types.MemberDescriptorType):
            if not name.startswith(("__", "default_factory")) and hasattr(value, name):
                attributes[name] = getattr(value, name)
    attributes.pop("double", None)
    if isinstance(value, enum.Enum):
        return value
    if isinstance(value, (dict, frozendict)):
        kind, items = dict, [(contents(key), contents(item)) for key, item in value.items()]
    elif isinstance(value, (set, frozenset)):
        kind, items = set, collections.Counter(map(contents, value)).items()
    elif isinstance(value, (list, tuple, collections.deque)):
        kind = isinstance(value, list), isinstance(value, tuple), getattr(value, "maxlen", None)
        items = enumerate(map(contents, value))
    elif dataclasses.is_dataclass(value) or isinstance(value, msgspec.Struct):
        kind, items = type(value), ()
    elif isinstance(value, bytearray):
        return bytes(value)
    else:
        return value if value == value else "nan"
    named = frozenset((name, contents(item)) for name, item in attributes.items())
    return kind, frozenset(items), named
'''


class Case(NamedTuple):
    """A field's type and a value. In a holder, `%s` stands for those of another case."""

    hint: str
    value: str

    def holding(self, inner: Case) -> Case:
        return Case(self.hint.replace("%s", inner.hint), self.value.replace("%s", inner.value))


def _cases(hint: str, *values: str) -> list[Case]:
    return [Case(hint, value) for value in values]


# Data that can be a key.
KEYS = [
    Case("None", "None"),
    *_cases("bool", "True", "False"),
    *_cases("int", "1", "2**63"),
    *_cases("float", "-0.0", "math.inf", "-math.inf"),
    *_cases("str", "'1'", "'$'", "'#'", "'prepare'"),
    Case("bytes", "b'ab'"),
    Case("Id", "Id(4)"),
    Case("typing.Literal['a', 1]", "'a'"),
    Case("typing.Annotated[int, msgspec.Meta(ge=0)]", "3"),
    *_cases("Role", "Role.FOLLOWER", "Role.LEADER"),
    Case("Lock.Role", "Lock.Role.LEADER"),
    *_cases("Used", "Used.YES", "Used.NO"),
    *_cases("Mode", "Mode.UNKNOWN", "Mode.IDLE", "Mode.FOREVER", "Mode.BOTTOM"),
    Case("Phase", "Phase.PREPARE"),
    Case("Level", "Level.LOW"),
    Case("Step", "Step.UP"),
    Case("Stage", "Stage['pre-vote']"),
    *_cases("Access", "Access(0)", "Access(5)"),
    Case("Ballot", "Ballot(1, 'n1')"),
    Case("Job", "Job(1, [2])"),
    Case("uuid.UUID", "uuid.UUID(int=5)"),
    Case("decimal.Decimal", "decimal.Decimal('1.50')"),
    Case("datetime.timedelta", "datetime.timedelta(-1, 2, 3)"),
    Case("datetime.date", "datetime.date(2030, 1, 2)"),
    Case("datetime.time", "datetime.time(3, 4)"),
    *_cases(
        "datetime.datetime",
        "datetime.datetime(2030, 1, 2)",
        "datetime.datetime(2030, 1, 2, 3, 4, 5, 6, datetime.UTC)",
    ),
    # These numbers collide in a small hash table, so a set's order depends on how it was built.
    Case("frozenset[int]", "frozenset([23, 7, 31, 15])"),
]
OTHER_DATA = [
    Case("float", "math.nan"),
    Case("bytearray", "bytearray(b'ab')"),
    Case("Point", "Point(1)"),
    Case("Cached", "used(Cached(1))"),
    *_cases("set[int]", "{7, 15, 23}", "{39, 31, 7, 15, 23}"),
    Case("set[Waiter]", "{Waiter(1), Waiter(2)}"),
    Case("dict[Any, str]", "{1: 'number', '1': 'text'}"),
    *_cases("Any", "[]", "()", "{}", "set()", "frozendict()"),
]
# What is not data, or would lose something in a copy.
NON_DATA = [
    *_cases("Any", "object()", "len", "Role", "range(3)", "1j", "{1: 2}.keys()", "NOTHING"),
    *_cases("Any", "types.MappingProxyType({1: 2})", "collections.ChainMap({1: 2})", "t'{1}'"),
    Case("int | NOTHING", "NOTHING"),
    Case("fractions.Fraction", "fractions.Fraction(1, 3)"),
    Case("decimal.Decimal", "decimal.Decimal('sNaN')"),
    Case("memoryview", "memoryview(b'ab')"),
    Case("msgspec.Raw", "msgspec.Raw(b'1')"),
    Case("msgspec.msgpack.Ext", "msgspec.msgpack.Ext(1, b'a')"),
    Case("int | msgspec.UnsetType", "msgspec.UNSET"),
    *_cases("str", "Name('n1')", "marked(Name('n1'))"),
    Case("int", "marked(Count(1))"),
    Case("uuid.UUID", "Ticket(int=5)"),
    Case("dict[str, int]", "{marked(Name('n1')): 1}"),
    *_cases("list[int]", "marked(Items([1]))", "marked(Slotted([1]))", "Bag([1])"),
    *_cases("dict[int, int]", "marked(Table({1: 2}))", "marked(collections.Counter([1]))"),
    Case("frozendict[int, int]", "marked(Clock({1: 2}))"),
    Case("tuple[int]", "marked(Row([1]))"),
    Case("set[int]", "marked(Group([1]))"),
    Case("Any", "marked(Queue([1]))"),
    *_cases("Plain[int]", "marked(Plain(1))", "marked(Plain(1), object())"),
    Case("Derived[int]", "marked(Derived(1))"),
    Case("Open", "marked(Open(1))"),
    Case("Growing", "Growing([1])"),
    # NumPy is imported only where it is needed, because that takes long at every boot.
    Case("list[float]", "[__import__('numpy').float64(0.5)]"),
    Case("dict[str, int]", "{__import__('numpy').str_('n1'): 1}"),
]
# Data that only some places accept, or that arrives as another value that is equal.
BORDERLINE = [
    *_cases("int", "2**64", "-(2**100)", "True", "Level.LOW"),
    *_cases("float", "1", "2**53 + 1"),
    Case("collections.deque[int]", "collections.deque([1])"),
    Case("collections.Counter[int]", "collections.Counter([1])"),
    Case("collections.abc.Hashable", "1"),
    Case("typing.Annotated[list[Any], msgspec.Meta(max_length=2)]", "[frozendict(a=Level.LOW)]"),
    Case("tuple[int, str]", "Ballot(1, 'n1')"),
    Case("Ballot", "(1, 'n1')"),
    Case(
        "datetime.datetime",
        "datetime.datetime(2030, 1, 2, tzinfo=datetime.timezone(datetime.timedelta(0, 3600), 'A'))",
    ),
]

# These make a key of a key.
KEY_HOLDERS = [
    Case("tuple[%s, ...]", "(%s,)"),
    Case("tuple[int, %s]", "(1, %s)"),
    Case("frozendict[str, %s]", "frozendict(a=%s)"),
    Case("Frozen[%s]", "Frozen(%s)"),
    Case("Entry[%s]", "Entry(%s)"),
    Case("Named[%s]", "Named(%s)"),
    Case("Pair", "Pair(%s, 0)"),
    Case("Any", "%s"),
    Case("Maybe[%s]", "%s"),
    Case("typing.Optional[%s]", "%s"),
    Case("typing.Annotated[%s, 'a remark']", "%s"),
]
HOLDERS_OF_KEYS = [
    *_cases("set[%s]", "{%s}", "Group([%s])", "frozenset([%s])"),
    Case("frozenset[%s]", "frozenset([%s])"),
    Case("collections.abc.Set[%s]", "{%s}"),
    *_cases("dict[%s, int]", "{%s: 1}", "collections.Counter([%s])"),
    Case("frozendict[%s, int]", "frozendict({%s: 1})"),
    *_cases("Any", "{%s, 1, 'n1'}", "{%s: 1, '1': 2, 1: 3}"),
]
HOLDERS = [
    *KEY_HOLDERS,
    *_cases("list[%s]", "[%s]", "[%s, %s]", "Items([%s])"),
    Case("list", "[%s]"),
    Case("Log[%s]", "[%s]"),
    Case("collections.abc.Sequence[%s]", "[%s]"),
    *_cases("Any", "collections.deque([%s], 5)", "Queue([%s])", "Row([%s])"),
    *_cases("dict[str, %s]", "{'a': %s}", "frozendict(a=%s)", "Table(a=%s)"),
    *_cases("frozendict[str, %s]", "{'a': %s}", "Clock(a=%s)"),
    *_cases("frozendict", "frozendict(a=%s)", "{'a': %s}"),
    *_cases("dict", "frozendict(a=%s)", "collections.OrderedDict(b=1, a=%s)"),
    *(
        Case("dict", f"collections.defaultdict({factory}, a=%s)")
        for factory in ("list", "frozendict", "lambda: 0", "Box")
    ),
    Case("collections.abc.Mapping[str, %s]", "frozendict(a=%s)"),
    Case("Fields[%s]", "{'item': %s}"),
    Case("Box[%s]", "Box(%s)"),
    Case("Tree[%s]", "Tree(%s, [Tree(%s)])"),
    Case("Plain[%s]", "Plain(%s)"),
    Case("Derived[%s]", "Derived(%s)"),
]

Cases = st.SearchStrategy[Case]


def _held(holders: list[Case], inner: Cases) -> Cases:
    return st.builds(Case.holding, st.sampled_from(holders), inner)


def _nested(holders: list[Case], inner: Cases) -> Cases:
    once = _held(holders, inner)
    return st.one_of(inner, once, _held(holders, once), _held(holders, _held(holders, once)))


_scalars = st.one_of(
    st.integers(-3, 40),
    st.floats(allow_nan=False, allow_infinity=False),
    st.text(max_size=3).filter(lambda text: "%s" not in text),
    st.binary(max_size=3).filter(lambda text: b"%s" not in text),
).map(lambda value: Case(type(value).__name__, ascii(value)))
_keys = _nested(KEY_HOLDERS, st.sampled_from(KEYS) | _scalars)

# Data in a field that declares it, which nothing may refuse.
data = _nested(HOLDERS, _keys | _held(HOLDERS_OF_KEYS, _keys) | st.sampled_from(OTHER_DATA))
non_data = _nested(HOLDERS, st.sampled_from(NON_DATA))
_mismatched = st.builds(lambda first, second: Case(first.hint, second.value), data, data)
_borderline = _nested(HOLDERS, st.sampled_from(BORDERLINE))


@st.composite
def cases(draw: st.DrawFn) -> Case:
    """Draw a case of any kind."""
    return draw(draw(st.sampled_from([data, non_data, _borderline, _mismatched])))
