"""A disk stores whatever a message can carry."""

import asyncio
import collections
import dataclasses
import functools
import random
import time
from builtins import frozendict, sentinel
from datetime import UTC, datetime
from typing import Any
from uuid import UUID

import msgspec
import pytest

from labkit import Cluster, LabkitError, Message, Node
from labkit.engine.data import values as plain_data
from labkit.engine.data.losses import is_complete
from labkit.engine.data.sending import by_value
from labkit.engine.network.corruption import alter, mix


@dataclasses.dataclass(frozen=True)
class Version:
    number: int


@dataclasses.dataclass
class Account:
    owner: str
    history: list[Version] = dataclasses.field(default_factory=list)


@pytest.mark.parametrize(
    ("key", "words"),
    [
        ([1, 2], r"\[1, 2\] cannot be a key of the disk"),
        (float("nan"), "nan cannot be a key of the disk"),
        ((1, len), r"the disk's key\[1\] is a builtin_function_or_method; only data"),
    ],
)
def test_an_unfit_key_is_refused_inside_the_node(key, words):
    class Keeper(Node):
        def start(self):
            with pytest.raises(LabkitError, match=words):
                self.disk[key] = 1
            self.disk["next"] = 2

    cluster = Cluster(Keeper, size=1)
    cluster.run(1.0)
    assert [event.data for event in cluster.trace.select("disk")] == [{"next": 2}]


def test_the_trace_shows_uuids_and_dates_as_text():
    shown = plain_data.plain([UUID(int=5), datetime(2030, 1, 2, 3, 4, 5, 6, UTC)])
    assert shown == ["00000000-0000-0000-0000-000000000005", "2030-01-02T03:04:05.000006Z"]


def test_a_stored_dataclass_is_a_deep_copy():
    account = Account("ada")
    stored = plain_data.copy(account)
    account.history.append(Version(1))
    assert stored == Account("ada")


def test_the_error_names_the_field_of_a_dataclass_that_is_not_data():
    with pytest.raises(LabkitError, match=r"the value\.history\[0\] is a object; only data"):
        plain_data.copy(Account("ada", [object()]))


def test_bit_rot_reaches_into_a_dataclass():
    assert alter(Version(1), random.Random(1)) in (Version(0), Version(3))


def test_a_field_that_post_init_computes_keeps_its_stored_value():
    @dataclasses.dataclass
    class Ticket:
        number: int

        def __post_init__(self):
            self.number += 1
            self.label = "ticket"

    stored = plain_data.copy(Ticket(0))
    assert (stored.number, stored.label) == (1, "ticket")


def test_a_dataclass_with_an_init_var_can_be_stored():
    @dataclasses.dataclass
    class Sum:
        total: int
        extra: dataclasses.InitVar[int]

        def __post_init__(self, extra):
            self.total += extra

    assert plain_data.copy(Sum(1, 2)).total == 3


@dataclasses.dataclass
class Leaf:
    number: int
    _notes: list[str] = dataclasses.field(default_factory=list, compare=False)


@dataclasses.dataclass
class Branch:
    leaves: list[Leaf]

    def __post_init__(self):
        self.lock = asyncio.Lock()
        self.acks = set()
        for leaf in self.leaves:
            leaf.branch = self


class Parcel(Message):
    branch: Branch | None = None
    accounts: list[Account] = []


@pytest.mark.parametrize("copy", [plain_data.copy, by_value])
def test_attributes_that_a_copy_makes_again_are_not_refused(copy):
    received = copy(Parcel(Branch([Leaf(1)])))
    assert received.branch.leaves[0].branch is received.branch


@pytest.mark.parametrize("copy", [plain_data.copy, by_value])
def test_an_attrs_class_is_refused_only_for_an_attribute_that_a_copy_lacks(copy):
    attrs = pytest.importorskip("attrs")

    @attrs.define
    class Doubled:
        number: int

        @functools.cached_property
        def double(self):
            return 2 * self.number

    @attrs.define(slots=False)
    class Labelled:
        number: int

        def __attrs_post_init__(self):
            self.label = str(self.number)

    class Both(Message):
        doubled: Doubled
        labelled: Labelled

    sent = Both(Doubled(2), Labelled(3))
    assert sent.doubled.double == 4
    received = copy(sent)
    assert (received.doubled.double, received.labelled.label) == (4, "3")
    sent.labelled.acks = {"n1"}
    with pytest.raises(LabkitError, match=r"labelled\.acks is not a field of Labelled"):
        copy(sent)


@pytest.mark.parametrize("copy", [plain_data.copy, by_value])
def test_an_attribute_that_has_changed_since_post_init_is_refused(copy):
    branch = Branch([])
    branch.acks.add("n1")
    with pytest.raises(LabkitError, match=r"branch\.acks is not a field of Branch, .* Declare it"):
        copy(Parcel(branch))


class Votes:
    def __init__(self, owner):
        self.owner = owner
        self.lock = asyncio.Lock()
        self.voters = []


@dataclasses.dataclass
class Proposal:
    number: int

    def __post_init__(self):
        self.votes = Votes(self)


class Propose(Message):
    proposal: Proposal


@pytest.mark.parametrize("copy", [plain_data.copy, by_value])
def test_an_object_that_post_init_has_made_is_refused_once_it_has_changed(copy):
    sent = Propose(Proposal(1))
    assert copy(sent) == sent
    sent.proposal.votes.voters.append("n1")
    with pytest.raises(LabkitError, match=r"proposal\.votes is not a field of Proposal"):
        copy(sent)


@pytest.mark.parametrize("base", [list, dict, set, collections.deque])
@pytest.mark.parametrize("slots", [False, True])
def test_the_field_of_a_dataclass_that_is_also_a_collection_is_not_dropped(base, slots):
    kind = dataclasses.make_dataclass("Log", [("owner", str)], bases=(base,), slots=slots)
    words = r"log\.owner would be lost, because a copy of a Log has only its items"
    with pytest.raises(LabkitError, match=words):
        plain_data.copy(kind("n1"), "log")
    for hint in (Any, base):
        with pytest.raises(LabkitError, match=words):
            by_value(msgspec.defstruct("Sync", [("log", hint)], bases=(Message,))(kind("n1")))


@dataclasses.dataclass
class Indexed:
    term: int

    def __post_init__(self):
        self.index = (self.term, [Leaf(self.term)], {"leaf": Leaf(0)}, {self.term})
        self.votes = Votes(self)


class Replicate(Message):
    entries: list[Indexed]


@pytest.mark.parametrize("copy", [plain_data.copy, by_value])
@pytest.mark.parametrize(
    "change",
    [
        lambda entry: setattr(entry, "term", 9),
        lambda entry: setattr(entry, "index", list(entry.index)),
        lambda entry: setattr(entry, "note", None),
        lambda entry: setattr(entry, "note", object()),
        lambda entry: entry.votes.voters.append("n1"),
        lambda entry: setattr(entry.index[1][0], "note", None),
        lambda entry: entry.index[1][0]._notes.append("new"),
        lambda entry: entry.index[2]["leaf"]._notes.append("new"),
        lambda entry: entry.index[2].update(other=entry.index[2].pop("leaf")),
        lambda entry: entry.index[3].symmetric_difference_update({entry.term, 9}),
    ],
)
def test_a_change_to_one_derived_attribute_in_a_log_is_refused(copy, change):
    sent = Replicate([Indexed(term) for term in range(5)])
    assert is_complete(sent, copy(sent))
    change(sent.entries[3])
    with pytest.raises(LabkitError, match=r"entries\[3\]\.\w+ is not a field of Indexed"):
        copy(sent)


def test_a_default_that_is_not_data_is_refused_although_the_copy_has_it_too():
    class Patch(Message):
        value: int | msgspec.UnsetType = msgspec.UNSET

    with pytest.raises(LabkitError, match="only data can be stored or sent"):
        by_value(Patch())


def test_reading_the_disk_does_not_refuse_what_a_write_has_accepted():
    @dataclasses.dataclass
    class Lease:
        owner: str

        def __post_init__(self):
            self.created = time.time()

    class Holder(Node):
        async def start(self):
            self.disk["lease"] = Lease("n1")
            await self.sleep(1.0)
            leases = [self.disk["lease"], self.disk.get("lease"), self.disk.setdefault("lease")]
            self.owners = [lease.owner for lease in leases]

    cluster = Cluster(Holder, size=1)
    cluster.run(2.0)
    assert cluster.nodes["n1"].owners == ["n1"] * 3


def test_a_dict_that_equals_only_its_own_class_is_refused_for_that_reason():
    class Clock(dict):
        def __eq__(self, other):
            return isinstance(other, Clock) and dict(self) == dict(other)

    words = r"clock would not equal its copy, because the copy of a Clock is a dict, and `Clock"
    with pytest.raises(LabkitError, match=words):
        plain_data.copy(Clock(n1=1), "clock")
    for hint in (Any, dict, dict[str, int]):
        with pytest.raises(LabkitError, match=words):
            by_value(msgspec.defstruct("Sync", [("clock", hint)], bases=(Message,))(Clock(n1=1)))


def test_an_attribute_is_refused_although_its_message_was_stored_before():
    log = [Parcel(accounts=[Account("ada")])]
    plain_data.plain(log)
    plain_data.copy(log)
    log[0].accounts[0].acks = {"n1"}
    with pytest.raises(LabkitError, match=r"log\[0\]\.accounts\[0\]\.acks is not a field"):
        plain_data.copy(log, "log")


def test_a_field_that_is_not_compared_is_stored_with_its_latest_value():
    log = [Parcel(Branch([Leaf(1)]))]
    plain_data.plain(log)
    log[0].branch.leaves[0]._notes.append("new")
    assert plain_data.copy(log)[0].branch.leaves[0]._notes == ["new"]


def test_a_sentinel_is_refused_with_its_name_and_an_alternative():
    nothing = sentinel("NOTHING")
    words = "the sentinel NOTHING, .* Use None or a member of an enum"
    with pytest.raises(LabkitError, match=rf"the value\[0\] is {words}"):
        plain_data.copy([nothing])
    for hint in (Any, int, int | nothing):
        with pytest.raises(LabkitError, match=words):
            by_value(msgspec.defstruct("Got", [("value", hint)], bases=(Message,))(nothing))


def test_bit_rot_and_torn_writes_reach_into_a_frozendict():
    assert repr(alter(frozendict(n1=True), random.Random(1))) == "frozendict({'n1': False})"
    torn = {mix(frozendict(a=0, b=0), frozendict(a=1, b=1), random.Random(n)) for n in range(9)}
    assert frozendict(a=1, b=0) in torn
