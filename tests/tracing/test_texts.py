"""Abbreviated texts: they fit, and never say something false."""

import re
from collections import OrderedDict

import pytest

from labkit import Message
from labkit.engine.data.shortening import shorten
from labkit.engine.trace.descriptions import brief
from labkit.tracing.texts import MAX_FULL_TEXT_LENGTH, full_text_of, text_of


class Append(Message):
    term: int
    entries: list
    commit_index: int


APPEND = Append(term=31, entries=[{"balance": 5000}] * 40, commit_index=27)
VALUES = [
    {"alice": 5000, "robert": -12.75, "eve": 1e-07},
    [1000, 2000, 3000] * 9,
    {("alice", 1000), ("robert", 2000)},
    "alice 5000\x00robert\n\u200b" * 3,
    (b"alice 5000 robert",),
    123456789,
    APPEND,
    {"alice": [APPEND, APPEND]},
]


def words_in(text):
    without_sizes = re.sub(r"\d+ items?", "", text)
    return set(re.findall(r"\\x..|\\u....|\\.?|[\w.+-]+", without_sizes))


@pytest.mark.parametrize("value", VALUES)
@pytest.mark.parametrize("shortener", [text_of, brief, lambda value, n: shorten(repr(value), n)])
def test_a_text_fits_and_is_never_cut_inside_a_number_a_name_or_an_escape(shortener, value):
    for length in range(10, 120):
        text = shortener(value, length)
        assert len(text) <= length
        assert words_in(text) <= words_in(shortener(value, 10_000)), text


@pytest.mark.parametrize("empty", ["[]", "{}", "()"])
def test_an_empty_collection_is_never_cut_open(empty):
    assert shorten(f"entries={empty}, commit=3", 10) == "entries=…"


def test_a_hash_and_a_lone_name_keep_their_beginnings():
    assert brief("frankfurt_replica1234", 20) == "frankfurt_replica…"
    assert text_of("12ab" * 16, 10) == "'12ab12a…'"


@pytest.mark.parametrize("shortener", [text_of, brief])
def test_the_long_fields_of_a_message_make_room_for_the_short_ones(shortener):
    assert re.fullmatch(
        r"Append\(term=31, entries=\[.*…\], commit_index=27\)", shortener(APPEND, 60)
    )


def test_a_long_list_shows_its_size_and_both_ends():
    assert text_of(list(range(100)), 48) == "[(100 items) 0, 1, 2, 3, 4, 5, 6, 7, 8, …, 99]"


def test_an_ordered_dict_shows_its_own_order():
    recent = OrderedDict(a=1, b=2)
    recent.move_to_end("a")
    assert text_of(recent) == "{'b': 2, 'a': 1}"


def test_a_full_text_has_a_line_for_each_item_and_is_bounded():
    lines = full_text_of(APPEND).split("\n")
    assert lines[:4] == ["Append(", "  term=31,", "  entries=[", "    {'balance': 5000},"]
    assert lines[-3:] == ["  ],", "  commit_index=27,", ")"]

    cycle = [APPEND]
    cycle += [cycle] * 50
    for value in (cycle, [APPEND] * 1_000, "word " * 10_000, dict.fromkeys(range(10_000), cycle)):
        assert MAX_FULL_TEXT_LENGTH / 2 < len(full_text_of(value)) <= MAX_FULL_TEXT_LENGTH


def test_objects_that_all_point_to_each_other_are_written_without_trying_every_path():
    class Peer:
        pass

    peers = [Peer() for _ in range(8)]
    for peer in peers:
        vars(peer).update({f"peer{number}": other for number, other in enumerate(peers)})
    assert text_of(peers[0]).startswith("Peer(peer0=Peer(")
    assert MAX_FULL_TEXT_LENGTH / 2 < len(full_text_of(peers[0])) <= MAX_FULL_TEXT_LENGTH
