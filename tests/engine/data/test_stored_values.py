"""A disk stores whatever a message can carry."""

import dataclasses
import random

import msgspec
import pytest

from labkit import Cluster, LabkitError
from labkit.engine.data import values as plain_data
from labkit.engine.network.corruption import alter
from labkit.transport import storage_codec
from tests.engine.stored_values import Account, Keeper, Version, values


def test_every_value_is_the_same_after_a_restart():
    cluster = Cluster(Keeper, size=1)
    cluster.run(1.0)
    cluster.restart("n1")
    assert cluster.nodes["n1"].changed == []


def test_every_value_is_the_same_after_a_round_trip_through_a_real_file():
    for value in values().values():
        encoded = msgspec.msgpack.encode(storage_codec.pack(plain_data.copy(value)))
        decoded = storage_codec.unpack(msgspec.msgpack.decode(encoded))
        assert decoded == value and type(decoded) is type(value)


def test_the_trace_shows_the_contents_of_every_value():
    shown = plain_data.plain(values())
    assert shown["uuid"] == "00000000-0000-0000-0000-000000000005"
    assert shown["dates"][0] == "2030-01-02T03:04:05.000006Z"
    assert "<" not in str(shown)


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
