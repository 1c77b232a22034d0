"""A disk stores whatever a message can carry."""

import dataclasses
import random
from datetime import UTC, datetime
from uuid import UUID

import pytest

from labkit import Cluster, LabkitError, Node
from labkit.engine.data import values as plain_data
from labkit.engine.network.corruption import alter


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
