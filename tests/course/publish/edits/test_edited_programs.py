"""An edit keeps a program's behaviour, however the program is written, or it says why it cannot."""

from textwrap import indent
from typing import Any

import pytest

from labkit import Cluster
from labkit.authoring import Exercise, Part
from labkit.authoring.mutation import MutationSuite
from labkit.course.publish.edits.declaration import Edit, Fixed
from labkit.course.publish.edits.editor import Editor

GIVEN = """
from labkit import Message, Node, on

class Add(Message):
    amount: int

class Total(Message):
    value: int

class Item(Message):
    value: int

class Box(Message):
    items: list[Item]

class Ask(Message):
    pass

class Base(Node):
    def start(self):
        self.boots = self.disk["boots"] = self.disk.get("boots", 0) + 1

    @on(Ask)
    def ask(self, msg, sender):
        return self.bump(Add(0), sender)
"""


def counter(handler: str, *, start: str = "", members: str = "", above: str = "") -> str:
    """A program whose handler of `Add` has this body."""
    return f"""
{above}
class Counter(Node):
{indent(members, " " * 4)}
    def start(self):
        self.total = self.disk.get("total", 0)
{indent(start, " " * 8)}
    @on(Add)
    def add(self, msg, sender):
        self.total += msg.amount
        self.disk["total"] = self.total
{indent(handler, " " * 8)}
"""


REPLY = "return Total(self.total)"
ORDINARY = counter(
    f"self.send(self.id, Own(1))\n{REPLY}",
    above="class Own(Message):\n    number: int",
    members="@on(Own)\ndef own(self, msg, sender): self.disk[msg.number, 'a'] = self.total",
)
# Each program, with a part of what the editor must say about it.
PROGRAMS = {
    "ordinary": (ORDINARY, ""),
    "future import": (counter(REPLY, above="from __future__ import annotations"), ""),
    "getattr": (counter("return Total(getattr(self, 'to' + 'tal', -1))"), ""),
    "hasattr": (counter("self.seen = hasattr(self, 'seen')\nreturn Total(int(self.seen))"), ""),
    "format": (counter("return Total(int('{0.total}'.format(self)))"), ""),
    "helper": (counter("return Total(read(self))", above="def read(node): return node.total"), ""),
    "field of the same name": (counter("self.amount = msg.amount\nreturn Total(self.amount)"), ""),
    "pattern": (counter("match self:\n    case Counter(total=total): return Total(total)"), ""),
    "nested class": (
        counter(
            "class Cell:\n    def __init__(self): self.total = 1\nreturn Total(Cell().total)",
        ),
        "",
    ),
    "drawn": (counter(REPLY, members="drawn = {'watch': 'total'}"), ""),
    "slots": (counter(REPLY, members="__slots__ = ('total',)"), "total alone where a class's"),
    "default": (counter("self.n += 1\nreturn Total(self.n)", members="n = 4"), "leaves n alone"),
    "taken name": (counter("return Total(self.TOTAL)", members="TOTAL = 9"), "TOTAL is taken"),
    "mangled name": (counter("return Total(self._Counter__n)", start="self.__n = 3"), "leaves __n"),
    "vars": (counter("return Total(vars(self)['total'])"), "as with vars(self)"),
    "__dict__": (counter("return Total(self.__dict__['total'])"), "as with vars(self)"),
    "given base": (
        counter(
            "self.boots += 1\nreturn Total(self.boots + self.disk['boots'])",
            start="super().start()",
        )
        .replace("(Node)", "(Base)")
        .replace("def add", "def bump"),
        "bump alone where other code may call",
    ),
    "handler that a timer calls": (
        counter(
            REPLY,
            start="self.after(0.001, self.first)",
            members="def first(self): self.total += self.add(Add(1), self.id).value",
        ),
        "add alone where other code may call",
    ),
    "handler with a computed name": (
        counter(REPLY, start="self.total += getattr(self, 'ADD'.lower())(Add(1), self.id).value"),
        "add alone where other code may call",
    ),
    "handler that returns a coroutine": (
        counter("return self.reply()", members=f"async def reply(self): {REPLY}"),
        "may return a coroutine",
    ),
    "match": (counter("match Total(7):\n    case Total(value): return Total(value)"), ""),
    "type is": (counter("return Total(int(type(Total(0)) is Total))"), "exactly that class"),
    "type in a table": (counter("return Total({Total: 1}[type(Total(0))])"), "exactly that class"),
    "nested message": (
        counter(
            f"self.send(self.id, Box([Item(2)]))\n{REPLY}",
            members="@on(Box)\ndef box(self, msg, sender): self.total += msg.items[0].value",
        ),
        "Item alone where a field's type",
    ),
    "own subclass": (
        counter("return Total(More(1, 2).more)", above="class More(Total):\n    more: int"),
        "would displace",
    ),
    "redefined message": (counter(REPLY, above="class Total(Message):\n    value: int"), ""),
    "name of a message": (
        counter(
            "return Total(int(type(Own()).__name__ == 'Own'))", above="class Own(Message): pass"
        ),
        "the name in a string",
    ),
    "keys of a disk": (
        counter(
            "self.disk[msg.amount] = self.disk['a', 1] = 0\ndel self.disk['a', 1]\n"
            "return Total(len(self.disk) + sum(key for key in self.disk if key != 'total'))"
        ),
        "",
    ),
    "sync": (
        counter(
            f"self.disk.sync()\nself.disk['total'] = 0\n{REPLY}", start="self.disk.autosync = 0"
        ),
        "",
    ),
    "receive": (
        "class Counter(Node):\n    async def start(self):\n        self.x = await self.receive()",
        "has no handlers",
    ),
}
pytestmark = pytest.mark.usefixtures("slow")
SUITE = MutationSuite(Exercise("Sum", ("Counter",), (Part("sum", "", 1, print, ()),)), GIVEN)


def run(source: str) -> tuple[Cluster, list[Any]]:
    """Return a cluster that has had some requests and a restart, and its replies."""
    names = SUITE.namespace(source)
    cluster = Cluster(names["Counter"], size=1, seed=1)
    client = cluster.client("c1")
    calls = []
    for amount in (3, 4, 5):
        calls.append(client.invoke("n1", names["Add"](amount), timeout=0.5))
        cluster.run(1.0)
        if amount == 4:
            cluster.restart("n1")
    return cluster, [call.reply for call in calls if call.reply is not None]


def public_attributes(cluster: Cluster) -> set[str]:
    return {name for event in cluster.trace.select("state") for name in event.data}


def edited(source: str, *edits: Edit, **fixed: frozenset[str]) -> str:
    return Editor(SUITE, Fixed(**fixed)).apply(source, edits)[0]


@pytest.mark.parametrize("name", PROGRAMS)
def test_a_program_gives_the_same_replies_after_each_edit_and_after_all(name: str) -> None:
    source, omission = PROGRAMS[name]
    values = [reply.value for reply in run(source)[1]]
    assert len(values) == (0 if name == "receive" else 3)
    editor = Editor(SUITE, Fixed())
    for edits in [*([edit] for edit in Edit), list(Edit)]:
        new_source, applied = editor.apply(source, edits)
        if applied:
            assert [reply.value for reply in run(new_source)[1]] == values, edits
    assert applied
    assert omission in "\n".join(editor.omissions())
    assert "would raise" not in "\n".join(editor.omissions())


def test_every_edit_applies_to_an_ordinary_program() -> None:
    assert Editor(SUITE, Fixed()).apply(ORDINARY, Edit)[1] == list(Edit)


@pytest.mark.parametrize("name", ["ordinary", "getattr", "helper", "drawn"])
def test_a_rule_no_longer_finds_an_attribute_under_its_name(name: str) -> None:
    source, _ = PROGRAMS[name]
    cluster, _ = run(edited(source, Edit.RENAMED_ATTRIBUTES))
    assert public_attributes(cluster) == {"TOTAL"}
    cluster, _ = run(edited(source, Edit.PRIVATE_ATTRIBUTES))
    assert public_attributes(cluster) == set()


def test_the_disk_has_other_keys() -> None:
    cluster, _ = run(edited(ORDINARY, Edit.RENAMED_DISK_KEYS))
    assert dict(cluster.nodes["n1"].disk) == {"TOTAL": 12, (-2, "A"): 12}
    cluster, _ = run(edited(ORDINARY, Edit.ONE_DISK_KEY))
    assert dict(cluster.nodes["n1"].disk) == {"*": {"total": 12, (1, "a"): 12}}


def test_a_reply_is_a_subclass_with_a_further_field() -> None:
    _, replies = run(edited(ORDINARY, Edit.UNUSED_FIELDS, Edit.SUBCLASSES))
    assert repr(replies[-1]) == "tOTAL(value=12, spare=0)"


def test_no_edit_touches_what_the_page_fixes() -> None:
    total = frozenset({"total"})
    source = edited(
        ORDINARY, *Edit, attributes=total, disk_keys=total, messages=frozenset({"Total"})
    )
    cluster, replies = run(source)
    assert repr(replies[-1]) == "Total(value=12)"
    assert public_attributes(cluster) == {"total"}
    assert cluster.nodes["n1"].disk["total"] == 12


def test_an_edit_after_which_the_program_would_not_load_is_left_out() -> None:
    source = counter(REPLY, above="assert len(Total.__struct_fields__) == 1")
    editor = Editor(SUITE, Fixed())
    assert editor.apply(source, [Edit.UNUSED_FIELDS, Edit.COROUTINES])[1] == [Edit.COROUTINES]
    assert "it would raise AssertionError" in "\n".join(editor.omissions())
