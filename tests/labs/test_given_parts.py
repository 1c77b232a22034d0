"""The code that several labs of the store are given."""

import pytest

from labkit import Cluster
from labkit.course.program.definitions import Statement, statements
from labkit.course.program.given import given_source
from tests.harness.suites import COURSE, lab_suite

LABS_ON_THE_STORE = ("primary-backup", "replicated-store", "shards")


def given_definition(lab: str, name: str) -> Statement:
    source = given_source(COURSE.lab(lab))
    [definition] = [statement for statement in statements(source) if name in statement.binds]
    return definition


@pytest.mark.parametrize("name", ["Store", "Client"])
def test_every_lab_is_given_the_same_store_and_client(name: str) -> None:
    copies = {given_definition(lab, name).text for lab in LABS_ON_THE_STORE}
    assert len(copies) == 1


@pytest.mark.parametrize(
    ("labs", "names"),
    [
        (("rpc", *LABS_ON_THE_STORE), ("Get", "Put", "Append", "Request", "Reply")),
        (
            ("shards", "sharded-store"),
            ("SHARDS", "shard_of", "Join", "Leave", "Move", "GetConfig", "Config", "NOBODY"),
        ),
    ],
)
def test_a_given_class_has_the_messages_of_the_lab_in_which_students_write_that_class(
    labs: tuple[str, ...], names: tuple[str, ...]
) -> None:
    for name in names:
        copies = {given_definition(lab, name).tree for lab in labs}
        assert len(copies) == 1, name


def test_the_given_raft_shows_each_request_in_its_log_and_has_no_store_of_its_own() -> None:
    suite = lab_suite("replicated-store")
    names = suite.namespace(suite.solution)
    servers = dict.fromkeys(names["SERVERS"], names["Server"])
    cluster = Cluster(nodes=servers | {"clerk": names["Clerk"]}, seed=1)
    cluster.client("ann").call("clerk", names["Get"](key="x"), timeout=5)
    cluster.run(0.1)

    raft = cluster.nodes["n1"].raft
    assert raft.log[-1].command.command == names["Get"](key="x")
    assert not {"store", "sessions"} & vars(raft).keys()
