"""Messages are values: they are copied when sent, and refused if they cannot be encoded."""

import enum
import math
import re
from collections import Counter
from dataclasses import dataclass
from typing import Any, Literal

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from labkit import Cluster, Message, MessageError, Node, on
from labkit.engine.data.sending import as_declared, by_value
from labkit.engine.data.values import plain
from labkit.engine.trace import trace as traces
from labkit.grade.confined import wire
from labkit.transport.frames import Codec, Unreadable


class Entry(Message):
    term: int
    command: str


class Append(Message):
    entries: list[Entry] = []
    done: bool = False


class Free(Message):
    value: Any = None
    many: dict[str, list[int]] = {}


class Flat(Message):
    n: int = 0
    text: str | None = None
    share: float = 0.0


class Vote(enum.Enum):
    YES = True
    UNKNOWN = None
    SPLIT = (1, 2)


class Level(enum.IntEnum):
    LOW = 1


@dataclass(frozen=True)
class Slot:
    content: Any


class Loose(Message):
    log: list = []
    store: dict = {}
    vote: Vote | None = None
    pair: tuple[int, Any] = (0, None)
    slots: dict[int, Slot] = {}
    inner: "Loose | None" = None  # noqa: UP037


LOOSE_MESSAGES = [
    Free(value=Level.LOW),
    Free(value=[(1, 2), {3}, Slot((4,)), Entry(1, "a"), Vote.SPLIT]),
    Loose(log=[(1, "a")], pair=(1, (2,)), slots={1: Slot({2})}, vote=Vote.YES),
    Loose(inner=Loose(store={("c1", 1): Entry(1, "a"), Slot(1): {2}}, vote=Vote.UNKNOWN)),
]


@pytest.mark.parametrize("message", LOOSE_MESSAGES)
def test_undeclared_types_survive_a_slow_link_and_a_fork(message):
    class Echo(Node):
        @on(Free, Loose)
        def echo(self, msg, sender):
            return msg

    cluster = Cluster(Echo, size=1)
    client = cluster.client("c1")
    cluster.link("n1", "c1", bandwidth=10_000)
    assert repr(client.call("n1", message)) == repr(message)
    assert cluster.fork().trace.digest() == cluster.trace.digest()


@pytest.mark.parametrize("message", LOOSE_MESSAGES)
def test_undeclared_types_survive_the_archive_of_a_trace(message, monkeypatch):
    monkeypatch.setattr(traces, "TAIL_CHUNKS", 1)
    trace = traces.Trace()
    trace.record((0.0, "send", "n1", "n2", 1, 1.0, message))
    trace.record((0.0, "note", "n1", None, None, None, "") * 2 * traces.CHUNK_EVENTS)
    traces.compact(trace)
    assert repr(trace[0].data) == repr(message)


@pytest.mark.parametrize("message", LOOSE_MESSAGES)
def test_undeclared_types_survive_tcp(message):
    codec = Codec([Free, Loose])
    *_, received = codec.decode(codec.encode(1, None, None, message)[4:])
    assert repr(received) == repr(message)


def test_a_class_that_a_function_has_defined_survives_tcp():
    @dataclass
    class Local:
        number: int

    codec = Codec([Free])
    *_, received = codec.decode(codec.encode(1, None, None, Free(Local(1)))[4:])
    assert received == Free(Local(1))


def test_a_frame_cannot_name_a_class_that_the_program_does_not_know():
    codec = Codec([Free])
    with pytest.raises(Unreadable, match="neither declares nor imports the class 'ExitCode'"):
        codec.decode(codec.encode(1, None, None, Free(pytest.ExitCode.OK))[4:])


def test_the_referees_mirrors_become_the_declared_classes():
    fields = {"inner": Loose(slots={1: Slot((2, 3))}, vote=Vote.SPLIT)}
    mirrored_fields = wire.unpack(wire.pack(fields), wire.Mirrors())
    assert as_declared(Loose, mirrored_fields) == Loose(**fields)


def test_receivers_share_nothing_in_an_untyped_field():
    log = [Free(value=[1])]
    plain(log)  # This caches a copy of the entry.
    first, second = (by_value(Loose(log=log)) for _ in range(2))
    first.log[0].value.append(2)
    assert second.log == log == [Free(value=[1])]


def test_a_flat_message_is_not_copied_and_a_nested_one_is():
    flat = Flat(n=1, text="x")
    assert by_value(flat) is flat
    entries = [Entry(1, "a")]
    message = Append(entries=entries)
    copy = by_value(message)
    entries.append(Entry(2, "b"))
    assert copy == Append(entries=[Entry(1, "a")])


def test_a_message_is_immutable():
    with pytest.raises(AttributeError):
        Flat().n = 3


@pytest.mark.parametrize(
    ("message", "words"),
    [
        (Free(value=object()), "Free.value cannot be sent"),
        (Free(value=lambda: 1), "Free.value cannot be sent"),
        (Free(value=[(1, object())]), r"Free.value cannot be sent: value\[0\]\[1\] is a object"),
        (Free(value=(2**64,)), "Free.value cannot be sent"),
        (Free(many={"a": (1, 2)}), "Free.many would arrive changed"),
        (Loose(log=(1, 2)), r"Loose.log would arrive changed: sent \(1, 2\), received \[1, 2\]"),
        (Loose(store=[]), "Loose.store does not match its declared type"),
        (Loose(vote=True), "Loose.vote does not match its declared type"),
        (Loose(pair=(1, 2, 3)), "Loose.pair does not match its declared type"),
        (Loose(pair=("one", 2)), "Loose.pair does not match its declared type"),
        (Loose(inner=Free()), "Loose.inner does not match its declared type"),
        (Loose(inner=Loose(log=1)), "Loose.inner does not match its declared type"),
        (Flat(text=chr(0xD800)), "Flat.text cannot be sent"),
        (Flat(n="one"), "Flat.n does not match its declared type"),
        (Flat(n=True), "Flat.n does not match its declared type"),
        (Append(entries=[1]), "Append.entries does not match its declared type"),
        (Free(many={"a": ["x"]}), "Free.many does not match its declared type"),
    ],
)
def test_the_error_for_an_unsendable_message_names_the_field(message, words):
    with pytest.raises(MessageError, match=words):
        by_value(message)


@pytest.mark.parametrize(
    ("declared", "value", "words"),
    [
        (tuple[int, str], 1, "`tuple[int, str]`, got `int`"),
        (tuple[int, str], (1,), "`tuple[int, str]`, got `tuple` of length 1"),
        (tuple[int, str], (1, 2), "`str`, got `int` at `field[1]`"),
        (tuple[int, ...] | None, "a", "`tuple[int, ...] | None`, got `str`"),
        (tuple, 1, "`tuple`, got `int`"),
        (int, None, "`int`, got `None`"),
        (int, (1,), "`int`, got `tuple`"),
        (str, {}, "`str`, got `dict`"),
        (set[str], {1}, "`str`, got `int` at `field{...}`"),
        (dict[str, int], [], "`dict[str, int]`, got `list`"),
        (dict[str, Any], {1: 1}, "`str`, got `int` at `field.keys()`"),
        (dict[str, int] | None, {"a": None}, "`int`, got `None` at `field['a']`"),
        (Entry, 1, "`Entry`, got `int`"),
        (Entry, Flat(), "`Entry`, got `Flat`"),
        (list[Entry], [Entry([], "a")], "`int`, got `list` at `field[0].term`"),
        (Literal["yes", "no"], "maybe", "`Literal['yes', 'no']`, got `'maybe'`"),
    ],
)
def test_a_value_of_the_wrong_type_is_explained_in_pythons_words(declared, value, words):
    kind = type(Message)("Wrong", (Message,), {"__annotations__": {"field": declared}})
    expected = re.escape(f"Wrong.field does not match its declared type: Expected {words} (it")
    with pytest.raises(MessageError, match=expected):
        by_value(kind(field=value))
    with pytest.raises(msgspec.ValidationError, match=expected):
        as_declared(kind, {"field": value})


def test_only_messages_can_be_sent():
    for wrong in ("text", 3, None, {"a": 1}, Entry):
        with pytest.raises(MessageError, match="only a Message can be sent"):
            by_value(wrong)


def test_a_whole_number_in_a_float_field_arrives_as_a_float():
    assert type(by_value(Flat(share=2)).share) is float


def test_nan_can_be_sent_at_any_depth():
    assert math.isnan(by_value(Free(value={"times": [math.nan]})).value["times"][0])


def test_a_counter_must_be_declared_as_a_dict():
    class Tally(Message):
        votes: Counter[str]

    with pytest.raises(MessageError, match="A Counter arrives as a dict, so declare it as one"):
        by_value(Tally(Counter("aab")))


plain_data = st.recursive(
    st.none()
    | st.booleans()
    | st.integers(-(2**63), 2**63)
    | st.floats(allow_nan=False)
    | st.text()
    | st.binary(),
    lambda inner: st.lists(inner) | st.dictionaries(st.text(), inner),
    max_leaves=10,
)


@pytest.mark.usefixtures("slow")
@given(plain_data)
def test_any_plain_data_arrives_equal(value):
    assert by_value(Free(value=value)).value == value


@pytest.mark.usefixtures("slow")
def test_an_oversized_message_is_refused():
    class Blob(Message):
        data: bytes
        note: str | None = None

    class Count(Message):
        n: int
        m: int | str = 0

    blob = Blob(data=bytes(70_000), note="x" * 70_000)
    assert by_value(blob) == blob
    with pytest.raises(MessageError, match=r"Blob is too large: 16,000,0.. bytes.*in parts"):
        by_value(Blob(data=bytes(16_000_000)))
    with pytest.raises(MessageError, match="Blob is too large"):
        by_value(Blob(data=b"", note="x" * 16_000_000))
    for count in (Count(n=2**64 - 1, m=-(2**63)), Count(n=0, m="m")):
        assert by_value(count) is count
    with pytest.raises(MessageError, match=r"Count\.n cannot be sent"):
        by_value(Count(n=2**64))
    with pytest.raises(MessageError, match=r"Count\.m cannot be sent"):
        by_value(Count(n=0, m=-(2**63) - 1))


def test_modifying_a_received_message_affects_neither_duplicates_nor_the_trace():
    class Basket(Message):
        things: list[str]

    class Shop(Node):
        def start(self):
            self.got = []
            if self.id == "n1":
                self.send("n2", Basket(things=["tea"]))

        @on(Basket)
        def basket(self, msg, sender):
            self.got = [*self.got, len(msg.things)]
            msg.things.append("cake")

    def sent(cluster):
        return [event.data.things for event in cluster.trace.select("send", "duplicate")]

    plain = Cluster(Shop, size=2, seed=1)
    plain.run(1.0)
    assert sent(plain) == [["tea"]]
    twice = Cluster(Shop, size=2, seed=1)
    twice.link(duplicate=1.0)
    twice.run(1.0)
    assert twice.nodes["n2"].got == [1, 1] and sent(twice) == [["tea"], ["tea"]]
    again = Cluster(Shop, size=2, seed=1)
    again.run(0.001)
    again.duplicate("n1", "n2", "Basket")
    again.run(1.0)
    assert again.nodes["n2"].got == [1, 1] and sent(again) == [["tea"], ["tea"]]
