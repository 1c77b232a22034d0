"""Linearizability: known histories, brute-force comparison, and the evidence in a verdict."""

from collections import Counter
from dataclasses import replace
from itertools import count
from random import Random

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from labkit import LabkitError
from labkit.checkers import History, consistent, linearizable
from labkit.checkers.algorithms.explain import explain_violation
from tests.checkers.oracle import (
    ASKED,
    corrupted,
    events_of,
    expected_outcome,
    linearizable_by_brute_force,
)
from tests.harness.audit import in_audit


def parse_history(text):
    """Build a history from lines such as `A write 1` (an invocation), `B ok 3` or `A ?`."""
    events = []
    asked = {}
    for line in filter(None, map(str.strip, text.splitlines())):
        process, word, *rest = line.split()
        values = [None if word == "nil" else int(word) for word in rest]
        value = values if word == "cas" else values[0] if values else None
        if word in ("ok", "fail", "?"):
            f, old = asked.pop(process)
            kind = {"?": "info"}.get(word, word)
            events.append(
                {"process": process, "type": kind, "f": f, "value": value if rest else old}
            )
        else:
            asked[process] = (word, value)
            events.append({"process": process, "type": "invoke", "f": word, "value": value})
    return History(events)


# Herlihy and Wing 1990, Figure 1: four histories of a FIFO queue.
QUEUES = {
    "a": (
        "A enqueue 1\nB enqueue 2\nA ok\nB ok\nB dequeue\nB ok 1\nA dequeue\nA ok 2\nA enqueue "
        "3\nA ok",
        True,
    ),
    "b": ("A enqueue 1\nA ok\nB enqueue 2\nA dequeue\nB ok\nA ok 2", False),
    "c": ("A enqueue 1\nB dequeue\nB ok 1", True),
    "d": ("A enqueue 1\nB enqueue 2\nA ok\nB ok\nA dequeue\nC dequeue\nA ok 2\nC ok 2", False),
}
# The same, section 1 (Figure 2): register histories.
REGISTERS = {
    "a": (
        "A write 0\nA ok\nB write 1\nA read\nA ok 1\nC write 0\nC ok\nB ok\nB read\nB ok 0",
        True,
    ),
    "b": ("A write 0\nA ok\nA write 1\nB read\nB ok 1\nC read\nC ok 0\nA ok", False),
    "lost answer": (
        "A write 0\nA ok\nA write 1\nA ?\nB read\nB ok 0\nB read\nB ok 1\nB read\nB ok 1",
        True,
    ),
    "lost answer, taken back": (
        "A write 0\nA ok\nA write 1\nA ?\nB read\nB ok 1\nB read\nB ok 0",
        False,
    ),
    "it failed": ("A write 0\nA ok\nA write 1\nA fail\nB read\nB ok 1", False),
    "it failed, and nobody saw it": ("A write 0\nA ok\nA write 1\nA fail\nB read\nB ok 0", True),
}


@pytest.mark.parametrize("name", QUEUES)
def test_the_queues_of_herlihy_and_wing(name):
    text, expected = QUEUES[name]
    assert bool(linearizable(parse_history(text), "queue")) is expected


@pytest.mark.parametrize("name", REGISTERS)
def test_registers(name):
    text, expected = REGISTERS[name]
    assert bool(linearizable(parse_history(text), "register")) is expected


@given(st.sampled_from(list(ASKED)), st.integers(0, 2**32), st.integers(1, 40), st.integers(1, 5))
@settings(max_examples=150)
def test_histories_of_a_correct_object_are_linearizable(model, seed, size, clients):
    history = History(events_of(model, Random(seed), size, clients, keys=2))
    verdict = linearizable(history, model)
    assert verdict.outcome == expected_outcome(history, True), verdict
    for key, order in verdict.linearizations.items():
        check_order(order, [op for op in history if op.key == key])


def check_order(order, operations):
    """Assert that an order respects real time, and contains every answered operation."""
    for n, op in enumerate(order):
        assert all(later.completed is None or later.completed > op.invoked for later in order[n:])
    assert {
        op for op in operations if op.type == "ok" and op.f not in ("read", "get", "contains")
    } <= set(order)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("count", [2_000, in_audit(10_000)])
def test_verdicts_on_corrupted_histories_match_brute_force(count):
    outcomes = Counter()
    types = Counter()
    models = list(ASKED)
    for seed in range(count):
        rng = Random(seed)
        model = models[seed % len(models)]
        history = History(
            corrupted(events_of(model, rng, rng.randint(2, 8), clients=4, keys=1 + seed % 2), rng)
        )
        verdict = linearizable(history, model)
        is_allowed = linearizable_by_brute_force(history, model)
        assert verdict.outcome == expected_outcome(history, is_allowed), (seed, verdict)
        outcomes[verdict.outcome] += 1
        types.update(op.type for op in history)
    assert outcomes["violated"] > count / 20
    assert types["info"] > count / 2
    assert types["fail"] > count / 10


@given(
    st.integers(0, 2**32), st.integers(3, 8), st.integers(2, 5), st.sampled_from([0.0, 0.2, 0.5])
)
@settings(max_examples=300)
def test_verdicts_on_appends_of_distinct_words_match_brute_force(seed, size, clients, lost):
    rng = Random(seed)
    words = (f"<{n}>" for n in count())

    def ask(rng):
        kinds = ["get", "get", "append", "append", "put", "delete", "cas"]
        f = rng.choice(kinds)
        return f, {"get": None, "delete": None, "cas": ["<0>", "<1>"]}.get(f, next(words))

    with pytest.MonkeyPatch.context() as patch:
        patch.setitem(ASKED, "kv", ask)
        history = History(corrupted(events_of("kv", rng, size, clients, lost=lost), rng))
    verdict = linearizable(history, "kv")
    is_allowed = linearizable_by_brute_force(history, "kv")
    assert verdict.outcome == expected_outcome(history, is_allowed), verdict


def test_a_read_of_an_unwritten_value_is_found_despite_high_concurrency():
    writes = "".join(f"{n} write {n}\n" for n in range(200))
    verdict = linearizable(
        parse_history(writes + "R read\nR ok 999\n" + "".join(f"{n} ok\n" for n in range(200))),
        "register",
    )
    assert verdict.outcome == "violated" and str(verdict.operation) == "R: read() -> 999"
    assert "no client had tried to write 999 before it returned" in verdict.why
    failed = parse_history("A read\nB write 3\nB fail\nA ok 3")
    assert "no client had tried to write 3" in linearizable(failed, "cas-register").why
    later = parse_history("A read\nA ok 3\nB write 3\nB ok")
    assert "no client had tried to write 3" in linearizable(later, "cas-register").why


def test_an_empty_string_as_initial_value_is_inferred_from_the_gets():
    events = [
        {"process": 1, "type": "invoke", "f": "get", "key": "x"},
        {"process": 1, "type": "ok", "f": "get", "key": "x", "value": ""},
        {"process": 1, "type": "invoke", "f": "append", "key": "x", "value": "a"},
        {"process": 1, "type": "ok", "f": "append", "key": "x", "value": "a"},
        {"process": 1, "type": "invoke", "f": "get", "key": "x"},
        {"process": 1, "type": "ok", "f": "get", "key": "x", "value": "a"},
    ]
    assert linearizable(events, "kv")
    assert not linearizable([*events, events[0], events[1]], "kv")


def test_a_search_keeps_to_its_budget_however_many_outcomes_are_unknown():
    class Bag:
        start = frozenset()

        def __init__(self):
            self.steps = 0

        def step(self, state, op, value, result):
            self.steps += 1
            return state | {value} if op == "add" else state if state == result else None

    model = Bag()
    events = [{"process": n, "type": "invoke", "f": "add", "value": n} for n in range(1_000)]
    events += [
        {"process": "r", "type": kind, "f": "read", "value": [-1]} for kind in ("invoke", "ok")
    ]
    assert linearizable(events, model, max_steps=0).outcome == "unknown"
    assert model.steps < 30_000


@pytest.mark.usefixtures("slow")
def test_a_history_with_many_keys_does_not_run_out_of_memory():
    hard = "".join(f"{n} enqueue {n}\n" for n in range(7)) + "".join(f"{n} ok\n" for n in range(7))
    hard += "".join(f"R dequeue\nR ok {n}\n" for n in (6, 4, 5, 1, 3, 9)) + "R peek\nR ok 0"
    events = [event | {"key": "hard"} for event in parse_history(hard).events]
    easy = [
        event | {"key": n, "process": "e"}
        for n in range(3_000)
        for event in parse_history("e peek\ne ok nil").events
    ]
    verdict = linearizable(events + easy, "queue")
    assert verdict.outcome == "violated" and verdict.key == "hard"


@pytest.mark.parametrize(
    ("step", "complaint"),
    [
        (
            lambda self, state, op, value, result: 1 // 0,
            "raised ZeroDivisionError.*at event 0: A: write.3.*in state 0",
        ),
        (
            lambda self, state, op, value, result: [value],
            "a state must be hashable: use tuples, not lists",
        ),
        (lambda self, state: state, "raised TypeError"),
    ],
)
def test_an_exception_in_the_model_names_the_operation(step, complaint):
    model = type("Mine", (), {"start": 0, "step": step})()
    with pytest.raises(LabkitError, match=complaint):
        linearizable(parse_history("A write 3\nA ok\nB write 3\nB ok"), model)
    if "hashable" not in complaint:
        with pytest.raises(LabkitError, match=complaint):
            consistent(parse_history("A write 3\nA ok"), model, "sequential")


@given(st.sampled_from(list(ASKED)), st.integers(0, 2**32), st.integers(2, 8))
@settings(max_examples=150)
def test_a_violation_comes_directly_after_the_longest_linearizable_prefix(model, seed, size):
    rng = Random(seed)
    events = corrupted(events_of(model, rng, size, clients=4), rng)
    verdict = linearizable(events, model)
    if verdict.outcome == "violated":
        end = verdict.operation.completed
        assert linearizable_by_brute_force(before(end, events), model)
        assert not linearizable_by_brute_force(before(end + 1, events), model)


def before(end, events):
    """Return the history up to an event. Operations still pending may or may not take effect."""
    asked = [op for op in History(events) if op.invoked < end]
    return [
        replace(op, completed=None) if op.completed is None or op.completed >= end else op
        for op in asked
    ]


def test_a_violation_lists_the_possible_values_and_has_a_picture():
    verdict = linearizable(
        parse_history("A write 1\nA ok\nA write 2\nB read\nB ok 2\nA ok\nC read\nC ok 1"),
        "register",
    )
    assert str(verdict.operation) == "C: read() -> 1"
    assert verdict.states == ("2",)
    assert "C: read() -> 1 cannot take effect" in repr(verdict)
    assert [str(op) for op in verdict.linearization] == [
        "A: write(1)",
        "A: write(2)",
        "B: read() -> 2",
    ]
    assert (
        "<svg" not in verdict._repr_mimebundle_()["text/html"]
        and "data:image/svg+xml" in verdict._repr_mimebundle_()["text/html"]
    )
    assert verdict.document()["operation"]["result"] == 1


class Total:
    start = 0

    def step(self, state, op, value, result):
        if op == "add":
            return state + value
        if op == "read":
            return state if result == state else None


def test_a_custom_model_needs_start_and_step():
    history = parse_history("A add 2\nA ok\nB add 3\nB ?\nC read\nC ok 2\nC read\nC ok 5")
    assert linearizable(history, Total())
    assert linearizable(history, Total)
    assert not linearizable(parse_history("A add 2\nA ok\nC read\nC ok 3"), Total())


def test_an_operation_that_the_model_does_not_know_is_refused_by_name():
    with pytest.raises(LabkitError, match="the model register has no operation 'cas'"):
        linearizable(parse_history("A cas 1 2\nA ok"), "register")
    with pytest.raises(LabkitError, match="unknown model 'regster'"):
        linearizable(parse_history("A read\nA ok"), "regster")


def test_an_exhausted_budget_gives_an_unknown_verdict():
    asked = "".join(f"{n} enqueue {n}\n" for n in range(16))
    peeks = "R peek\nR ok 0\nR peek\nR ok 1\n"
    history = parse_history(asked + peeks + "".join(f"{n} ok\n" for n in range(16)))
    verdict = linearizable(history, "queue", max_steps=0)
    assert verdict.outcome == "unknown" and not verdict and "0 steps before it could" in verdict.why


@pytest.mark.parametrize(
    ("history", "said"),
    [
        (
            "A write 3\nA ok\nA write 5\nA ok\nB read\nB ok 3",
            "B read 3 after A had finished writing 5",
        ),
        ("A write 5\nA ok\nB read\nB ok nil", "B read nothing after A had finished writing 5"),
        (
            "A write 3\nA ok\nA write 5\nB read\nB ok 5\nC read\nC ok 3",
            "C read 3 after B had read 5",
        ),
        (
            "A write 3\nA ok\nA write 5\nB read\nB ok 5\nB read\nB ok 3",
            "B read 3 after it had read 5",
        ),
        ("A write 3\nA ok\nB read\nB ok 4", "B read 4, which no client had written"),
        (
            "A write 3\nB write 5\nA ok\nB ok\nC read\nC ok 3\nD read\nD ok 5",
            "D read 5, although it could only have been 3 at that time",
        ),
    ],
)
def test_a_violation_is_explained_from_the_clients_point_of_view(history, said):
    assert explain_violation(linearizable(parse_history(history), "register")) == said


@pytest.mark.usefixtures("slow")
def test_the_budget_alone_decides_how_far_a_search_gets():
    asked = "".join(f"{n} add {2**n}\n" for n in range(12))
    history = parse_history(asked + "R read\nR ok -1\n")
    first, second = (linearizable(history, Total, max_steps=30_000) for _ in range(2))
    assert first.outcome == "unknown" and first.decisions == second.decisions
    assert linearizable(history, Total, max_steps=1_000_000).outcome == "violated"
