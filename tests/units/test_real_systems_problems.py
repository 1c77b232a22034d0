"""The unit on real systems: its worked answers agree with the checkers, and no luck passes."""

import pytest

from labkit.checkers import History, linearizable, lost_writes
from tests.harness.audit import in_audit
from tests.harness.units import judge, passes, rejection


def one_at_a_time(*operations):
    events = []
    for client, function, value, outcome in operations:
        event = {"process": client, "f": function, "key": "x"}
        argument = None if function == "read" else value
        events.append({**event, "type": "invoke", "value": argument})
        events.append({**event, "type": outcome, "value": value})
    return History(events)


@pytest.mark.parametrize(
    ("outcome", "values_read", "is_linearizable"),
    [
        ("info", [1, 2], True),
        ("fail", [1, 2], False),
        ("ok", [1, 2], False),
        ("info", [1, 2, 1], False),
    ],
)
def test_a_write_that_timed_out_may_take_effect_later(outcome, values_read, is_linearizable):
    writes = [("Ann", "write", 1, "ok"), ("Ann", "write", 2, outcome)]
    reads = [("Bob", "read", value, "ok") for value in values_read]
    assert bool(linearizable(one_at_a_time(*writes, *reads), "kv")) == is_linearizable


@pytest.mark.parametrize(("function", "final", "lost"), [("write", 3, []), ("add", [1, 3], [2])])
def test_a_set_shows_a_loss_that_a_register_hides(function, final, lost):
    updates = [("Ann", function, value, "ok") for value in (1, 2, 3)]
    history = one_at_a_time(*updates, ("Bob", "read", final, "ok"))
    assert [operation.value for operation in lost_writes(history)] == lost


LOST = """
def lost(history):
    *additions, final = history
    return [op.value for op in {} if op.type == "ok" and op.value not in final.result]{}
"""
NEMESIS = """
def nemesis(cluster):
    cluster.run(0.5)
    for server in {}:
        cluster.partition({{server}})
        cluster.run({})
        cluster.heal()
        cluster.run(0.5)
"""


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code", "expected"),
    [
        in_audit("lost writes", LOST.format("additions[-1000:]", ""), "do not report it"),
        in_audit("lost writes", LOST.format("additions", "[:200]"), "do not report it"),
        in_audit("a nemesis", NEMESIS.format("cluster.ids[:2]", 2), "Did your faults reach n3"),
        in_audit("a nemesis", NEMESIS.format("cluster.ids[1:]", 2), "Did your faults reach n1"),
    ],
    ids=lambda value: value[-30:],
)
def test_an_answer_that_is_right_only_by_luck_is_rejected(step, code, expected):
    assert expected in rejection("real-systems", step, code)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code"),
    [
        in_audit("lost writes", LOST.format("reversed(additions)", ""), id="a list"),
        in_audit("a nemesis", NEMESIS.format("reversed(cluster.ids)", 1.5), id="backwards"),
        in_audit("a nemesis", NEMESIS.format("cluster.ids", 1), id="short cuts"),
    ],
)
def test_a_correct_answer_in_another_style_passes(step, code):
    card = judge("real-systems", step, code)
    assert passes(card), card.text
