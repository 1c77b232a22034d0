"""The trace, the rules and the debugger show only what a node holds."""

from builtins import frozendict, sentinel
from collections import ChainMap, OrderedDict, UserDict
from collections.abc import Mapping
from functools import partial
from types import MappingProxyType

import pytest

from labkit import Cluster, Node
from labkit.engine.data.freezing import freeze
from labkit.engine.data.snapshots import deep_snapshot
from labkit.engine.data.values import plain
from labkit.explore.searches import pickling
from labkit.tracing.contents import is_mutable, item_of
from labkit.tracing.texts import text_of

NOTHING = sentinel("NOTHING")


def run_with(wrap) -> Cluster:
    """Run a node whose attribute wraps a dict, in which a list grows after one second."""

    class Holder(Node):
        async def start(self):
            votes = []
            self.held = wrap({"n1": votes})
            await self.sleep(1.0)
            votes.append(1)

    cluster = Cluster(Holder, size=1)
    cluster.run(2.0)
    return cluster


def shown(cluster: Cluster) -> list:
    return [event.data["held"] for event in cluster.trace.select("state")]


@pytest.mark.parametrize("wrap", [frozendict, MappingProxyType, ChainMap, UserDict])
def test_a_mapping_is_recorded_with_its_values_as_they_change(wrap):
    cluster = run_with(wrap)
    assert shown(cluster) == [{"n1": []}, {"n1": [1]}]
    early, late = (cluster.trace.at(time).state["n1"]["held"] for time in (0.5, 1.5))
    assert (type(early), early["n1"], late["n1"]) == (wrap, [], [1])


def test_a_view_of_a_dict_is_shown_as_it_changes():
    assert shown(run_with(dict.values)) == [[[]], [[1]]]
    assert shown(run_with(dict.items)) == [[["n1", []]], [["n1", [1]]]]


@pytest.mark.parametrize("kind", [dict, OrderedDict])
@pytest.mark.parametrize("view", ["keys", "values", "items"])
def test_the_snapshot_of_a_view_is_current_until_its_dict_changes(kind, view):
    table = kind(a=1)
    for change in (partial(table.update, b=2), partial(table.pop, "a"), table.clear):
        snapshot = deep_snapshot("held", getattr(table, view)(), {})
        assert snapshot.is_current()
        change()
        assert not snapshot.is_current()


def test_the_trace_looks_nothing_up_in_a_mapping_of_the_programs():
    class Cache(Mapping):
        def __init__(self, items):
            self.hits = 0
            self._items = items

        def __getitem__(self, key):
            self.hits += 1
            return self._items[key]

        def __iter__(self):
            return iter(self._items)

        def __len__(self):
            return len(self._items)

    cluster = run_with(Cache)
    assert cluster.nodes["n1"].held.hits == 0
    assert next(cluster.trace.select("state")).data == {"held.hits": 0}
    assert plain([Cache({"n1": 1}), t"{1}"]) == ["<Cache>", "<Template>"]


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        ({1: "a", "1": "b", 2: "c"}, {"1": "a", "'1'": "b", "2": "c"}),
        ({"1": "a", 1: "b", "'1'": "c"}, {"'1' (2)": "a", "1": "b", "'1'": "c"}),
        ({object(): "a", object(): "b"}, {"<object>": "a", "<object> (2)": "b"}),
    ],
)
def test_keys_that_read_alike_keep_their_own_values(value, expected):
    assert plain(value) == expected


def test_a_sentinel_is_shown_by_its_name_and_keeps_its_identity():
    cluster = run_with(lambda _: [NOTHING])
    assert shown(cluster) == [["NOTHING"]]
    assert cluster.trace.at(1.0).state["n1"]["held"][0] is NOTHING
    assert text_of({NOTHING: NOTHING}) == "{NOTHING: NOTHING}"


def test_a_search_tells_apart_sentinels_of_one_name():
    assert freeze([NOTHING]) == freeze([NOTHING]) != freeze([sentinel("NOTHING")])


def test_a_worker_of_a_search_gets_a_sentinel_that_it_cannot_import():
    local = sentinel("LOCAL")
    value, is_local, imported = pickling.unpack(
        pickling.pack((local, lambda value: value is local, NOTHING))
    )
    assert is_local(value) and imported is NOTHING


def test_the_debugger_looks_into_a_frozendict():
    clock = frozendict(n1=1, n2=[2])
    assert text_of(clock) == "{'n1': 1, 'n2': [2]}"
    assert item_of(clock, "n1") == 1
    assert is_mutable(clock) and not is_mutable(frozendict(n1=1))
