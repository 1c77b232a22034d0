"""Plain data: what was shown, stored or sent once is not converted anew, and is nobody else's to
change.
"""

import pytest

from labkit import LabkitError, Message
from labkit.engine import values


class Word(Message):
    text: str


class Line(Message):
    number: int
    word: Word


class Page(Message):
    lines: list[Line]


class Entry(Message):
    command: dict[str, str]


@pytest.fixture(autouse=True)
def nothing_remembered(monkeypatch):
    monkeypatch.setattr(values, "_immutable_messages", {})
    monkeypatch.setattr(values, "_mutable_messages", {})


def test_a_stored_message_that_cannot_change_is_the_same_object():
    line = Line(number=1, word=Word(text="a"))
    assert values.copy([line])[0] is line


def test_a_stored_message_that_holds_a_list_is_a_copy():
    page = Page(lines=[Line(number=1, word=Word(text="a"))])
    for _ in range(2):
        stored = values.copy([page])[0]
        assert stored == page and stored.lines is not page.lines
        values.plain([page])
    page.lines.append(Line(number=2, word=Word(text="b")))
    assert len(values.plain([page])[0]["lines"]) == 2


def test_a_change_inside_a_stored_message_shows_only_where_it_was_made():
    command = {"key": "x"}
    log = [Entry(command=command)]
    values.plain(log)
    stored = values.copy(log)
    assert values.copy(log)[0] is stored[0]  # not copied anew
    values.plain(stored)
    read = values.copy(stored)
    again = values.copy(stored)
    read[0].command["key"] = "z"
    command["key"] = "y"
    found = [values.plain(entries)[0]["command"]["key"] for entries in (log, stored, read, again)]
    assert found == ["y", "x", "z", "x"]
    assert values.copy(log)[0].command == {"key": "y"}


def test_the_plain_form_of_a_message_may_be_changed_by_who_asked_for_it():
    line = Line(number=1, word=Word(text="a"))
    for _ in range(2):
        form = values.plain(line)
        assert form.pop("$") == "Line"
    assert values.plain([line]) == [{"$": "Line", "number": 1, "word": {"$": "Word", "text": "a"}}]


def test_only_so_many_messages_are_remembered(monkeypatch):
    monkeypatch.setattr(values, "_CACHE_SIZE", 3)
    lines = [Line(number=number, word=Word(text="a")) for number in range(10)]
    assert [form["number"] for form in values.plain(lines)] == list(range(10))
    assert len(values._immutable_messages) <= 3


@pytest.mark.parametrize(
    ("value", "place"),
    [
        ([1, (2, object())], "x[1][1]"),
        ({object(): 1}, "a key of x"),
        ({"a": {object()}}, "an item of x['a']"),
        ([Entry({"key": object()})], "x[0].command['key']"),
    ],
)
def test_what_cannot_be_kept_is_named_with_its_place(value, place):
    with pytest.raises(LabkitError) as raised:
        values.copy(value, "x")
    assert str(raised.value).startswith(f"{place} is ")
