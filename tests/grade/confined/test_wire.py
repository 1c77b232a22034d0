"""Malformed data is refused. Honest data is tried in tests/generated."""

import contextlib
from typing import Any

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from labkit.grade.confined import wire
from labkit.grade.confined.wire import Mirrors

ENTRY = ["Entry", "__main__.Entry", [], False]
json = st.recursive(
    st.none() | st.booleans() | st.integers(-9, 9) | st.text(max_size=4),
    lambda inner: (
        st.lists(inner, max_size=3)
        | st.dictionaries(
            st.sampled_from(["$", "#", "v", "c", "m", "term", "__init__", "class"]),
            inner,
            max_size=4,
        )
    ),
    max_leaves=8,
)


@given(json)
def test_unpacking_arbitrary_data_raises_only_wire_errors(data: Any) -> None:
    with contextlib.suppress(wire.WireError):
        wire.unpack(data, Mirrors())


@given(json)
def test_a_malformed_answer_is_refused(data: Any) -> None:
    with pytest.raises(msgspec.MsgspecError):
        wire.decode_answer(wire.encode({"seq": 0, "effects": [data]}))


@pytest.mark.parametrize(
    "effect",
    [
        '["note", 7]',
        '["set", 1.5, 2.0, "tick"]',
        '["set", true, 2.0, "tick"]',
        '["note", "x", "y"]',
        '["grade", 100]',
        '["wake", "soon", 1, null, null]',
        '["wake", 1e999, 1, null, null]',
        '{"note": "x"}',
    ],
)
def test_an_effect_with_wrong_field_types_is_refused(effect: str) -> None:
    with pytest.raises(msgspec.MsgspecError):
        wire.decode_answer(f'{{"seq": 0, "effects": [{effect}]}}'.encode())


def test_the_number_of_message_classes_is_limited() -> None:
    mirrors = Mirrors()
    with pytest.raises(wire.WireError, match="kinds"):
        for number in range(1000):
            wire.unpack({"$": f"Kind{number}"}, mirrors)


@pytest.mark.parametrize(
    "data",
    [
        {"#": "data", "c": ENTRY, "v": []},
        {"#": "named tuple", "c": ENTRY, "v": {"fi": 1, "\N{LATIN SMALL LIGATURE FI}": 2}},
        {"#": "named tuple", "c": ENTRY, "v": {"_make": 1}},
        {"#": "data", "c": ENTRY, "v": {"__post_init__": 1}},
        {"#": "data", "c": ENTRY, "v": {"x,exit()": 1}},
        {"#": "data", "c": ["exit()", "", [], False], "v": {}},
        {"#": "enum", "c": ENTRY, "m": [], "v": 1},
        {"#": "enum", "c": "Entry", "m": "A", "v": 1},
        {"#": "deque", "maxlen": 2**100, "v": []},
        {"#": "Decimal", "v": "1e9999999999999999999999"},
        {"#": "timedelta", "v": "P99999999999999999999D"},
    ],
)
def test_a_forged_record_is_refused(data: Any) -> None:
    with pytest.raises(wire.WireError):
        wire.unpack(data, Mirrors())
