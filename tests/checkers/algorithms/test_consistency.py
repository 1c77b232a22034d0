"""The weaker consistency models: textbook histories, brute-force comparison, and the table."""

from itertools import combinations, permutations
from random import Random

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from labkit import LabkitError
from labkit.checkers import History, consistency, consistent, linearizable
from labkit.checkers.algorithms.consistency import IMPLIES
from labkit.checkers.algorithms.sessions import GUARANTEES
from tests.checkers.oracle import events_of, expected_outcome


def parse_history(text):
    """Build a history from words such as `a:wx=1 b:rx=nil`, with no concurrent operations."""
    events = []
    for word in text.split():
        process, rest = word.split(":")
        key, value = rest[1:].split("=")
        value = None if value == "nil" else int(value)
        line = {"process": process, "f": {"r": "get", "w": "put"}[rest[0]], "key": key}
        events.append({**line, "type": "invoke", "value": value if rest[0] == "w" else None})
        events.append({**line, "type": "ok", "value": value})
    return History(events)


STRONG = {"linearizable", "sequential", "causal", "pram"}
# Each history, with the models that it violates (leaving aside the two about convergence).
TEXTBOOK = {
    "an own write is not seen": ("a:wx=1 a:rx=nil", STRONG | {"read-your-writes"}),
    "an own write is forgotten": ("a:wx=1 a:wx=2 a:rx=1", STRONG | {"read-your-writes"}),
    "a read goes back": ("a:wx=1 a:wx=2 b:rx=2 b:rx=1", STRONG | {"monotonic-reads"}),
    # Either write may be the newer one, but the reader has to stick to its choice.
    "a reader returns to a value": (
        "a:wx=1 b:wx=2 c:rx=1 c:rx=2 c:rx=1",
        STRONG | {"monotonic-reads"},
    ),
    "writes arrive out of order": ("a:wx=1 a:wy=1 b:ry=1 b:rx=nil", STRONG | {"monotonic-writes"}),
    "a later read brings back an overwritten write": (
        "a:wx=1 a:wy=1 a:wx=2 a:wz=1 b:rz=1 b:ry=1 b:rx=1",
        STRONG | {"monotonic-writes"},
    ),
    "an answer before its question": (
        "a:wx=1 b:rx=1 b:wy=2 c:ry=2 c:rx=nil",
        STRONG - {"pram"} | {"writes-follow-reads"},
    ),
    # Ahamad and others 1995, Figure 3 in spirit: two readers see two unrelated writes in different
    # orders.
    "two readers disagree": (
        "a:wx=1 b:wx=2 c:rx=1 c:rx=2 d:rx=2 d:rx=1",
        {"linearizable", "sequential"},
    ),
    # Lipton and Sandberg 1988: a reader sees a write and its effect in the opposite order.
    "an effect before its cause": (
        "a:wx=1 b:rx=1 b:wx=2 c:rx=2 c:rx=1",
        # Under writes-follow-reads 2 is newer, but that matters only if a reader returns to it.
        {"linearizable", "sequential", "causal"},
    ),
    "stale, but in order": ("a:wx=1 b:rx=nil b:rx=1", {"linearizable"}),
    # Dekker's: both processes read the other's flag before it is set.
    "store buffers": ("a:wx=1 b:wy=1 a:ry=nil b:rx=nil", {"linearizable", "sequential"}),
    "nothing wrong": ("a:wx=1 b:rx=1 b:wx=2 a:rx=2", set()),
}


@pytest.mark.parametrize("name", TEXTBOOK)
def test_textbook_histories(name):
    text, broken = TEXTBOOK[name]
    table = consistency(parse_history(text), "kv")
    assert bool(table) == all(table.verdicts.values())
    violated_models = {model for model in IMPLIES if table[model].outcome == "violated"}
    assert violated_models - {"eventual"} == broken


def random_history(seed, operations):
    """Writes of different values, and reads of anything that was or will be written."""
    rng = Random(seed)
    plan = [(rng.choice("abc"), rng.choice("xy"), rng.random() < 0.5) for _ in range(operations)]
    values = {
        key: [n for n, (_, k, writes) in enumerate(plan) if writes and k == key] for key in "xy"
    }
    events = []
    waiting = {}
    for n, (process, key, writes) in enumerate(plan):
        events += waiting.pop(process, [])
        value = n if writes else rng.choice([None, *values[key], *values[key]])
        line = {"process": process, "f": "put" if writes else "get", "key": key}
        events.append({**line, "type": "invoke", "value": value if writes else None})
        kind = "info" if writes and rng.random() < 0.15 else "ok"
        waiting[process] = [{**line, "type": kind, "value": value}]
    return History(events + [event for late in waiting.values() for event in late])


def by_brute_force(history, model):
    """Decide a model directly from its definition, by trying every order of every view."""
    ops = list(history)
    known = {op: op.type == "ok" for op in ops}
    read = {op: op.f == "get" for op in ops}
    program = {
        (a, b)
        for a in ops
        for b in ops
        if a.process == b.process and a.invoked < b.invoked and known[a]
    }
    shows = {
        (w, r)
        for w in ops
        for r in ops
        if not read[w] and read[r] and w.key == r.key and w.value == r.result
    }
    causes = program | shows
    while more := {(a, d) for a, b in causes for c, d in causes if b is c} - causes:
        causes |= more
    must = {
        "sequential": program,
        "pram": program,
        "causal": causes,
    }[model]

    def possible(needed, spare):
        for size in range(len(spare) + 1):
            for some in combinations(spare, size):
                for order in permutations([*needed, *some]):
                    place = {op: n for n, op in enumerate(order)}
                    if all(
                        place[a] < place[b] for a, b in must if a in place and b in place
                    ) and legal(order):
                        return True
        return False

    def legal(order):
        state = {}
        for op in order:
            if read[op] and state.get(op.key) != op.result:
                return False
            if not read[op]:
                state[op.key] = op.value
        return True

    updates = [op for op in ops if not read[op]]
    if model == "sequential":
        return possible([op for op in ops if known[op]], [op for op in updates if not known[op]])
    for process in {op.process for op in ops}:
        mine = [op for op in ops if op.process == process and known[op]]
        others = [op for op in updates if op not in mine]
        effective = [op for op in others if known[op] or any(op is write for write, _ in shows)]
        if not possible([*mine, *effective], [op for op in others if op not in effective]):
            return False
    return True


def by_brute_force_versions(history, guarantee):
    """Decide a session guarantee by trying every order of the writes that a reader may assume."""
    ops = [op for op in history if op.type == "ok" or op.f == "put"]
    writes = [op for op in ops if op.f == "put"]
    before = {
        (a, b)
        for a in ops
        for b in ops
        if a.process == b.process and a.invoked < b.invoked and a.type == "ok"
    }
    shown = {
        r: w for r in ops for w in writes if r.f == "get" and (r.key, r.result) == (w.key, w.value)
    }
    newer = {(a, b) for a, b in before if a in writes and b in writes and a.key == b.key}
    if guarantee == "writes-follow-reads":
        newer |= {
            (shown[a], b)
            for a, b in before
            if a in shown and b in writes and a.key == b.key and shown[a].invoked < b.invoked
        }

    def known(read):
        earlier = [a for a, b in before if b is read]
        if guarantee == "read-your-writes":
            return [op for op in earlier if op in writes]
        seen = [shown[op] for op in earlier if op in shown]
        if guarantee == "monotonic-reads":
            return seen
        causes = [a for a, b in before if b in seen]
        if guarantee == "monotonic-writes":
            return [op for op in causes if op in writes]
        return [shown[op] for op in causes if op in shown]

    def keeps(order, reads):
        age = {write: n for n, write in enumerate(order)}
        return all(age[a] <= age[b] for a, b in newer) and all(
            age[write] <= age.get(shown.get(read), -1)
            for read in reads
            for write in known(read)
            if write.key == read.key
        )

    readers = {
        op.process: [one for one in ops if one.f == "get" and one.process == op.process]
        for op in ops
    }
    return all(
        any(keeps(order, reads) for order in permutations(writes)) for reads in readers.values()
    )


WEAKER = ["sequential", "causal", "pram", *GUARANTEES]


@given(st.integers(0, 2**32), st.integers(2, 6), st.sampled_from(WEAKER))
@settings(max_examples=300)
def test_verdicts_on_small_histories_match_brute_force(seed, size, model):
    history = random_history(seed, size)
    verdict = consistent(history, "kv", model)
    judge = by_brute_force_versions if model in GUARANTEES else by_brute_force
    assert verdict.outcome == expected_outcome(history, judge(history, model)), (
        list(history),
        verdict,
    )


# A compare-and-set of unknown outcome also depends on the value that it found.
@example(seed=822, model="cas-register")
@given(st.integers(0, 2**32), st.sampled_from(["kv", "set", "queue", "cas-register", "mutex"]))
@settings(max_examples=40)
def test_linearizable_histories_violate_no_model(seed, model):
    history = History(events_of(model, Random(seed), 14, clients=3, keys=2))
    assert linearizable(history, model).outcome == expected_outcome(history, True)
    for name in [name for name in IMPLIES if "eventual" not in name]:
        assert consistent(history, model, name).outcome != "violated", name


@example(values=[1, 2, 1, "read"])
@example(values=[[], "read", [1, 2], "read", [2, 1], "read"])
@given(st.lists(st.sampled_from(["read", None, 1, 2, [], [1], [1, 2], [2, 1]]), max_size=8))
def test_a_register_that_gets_a_value_again_or_a_list_violates_no_model(values):
    events = []
    latest = None
    for value in values:
        if value != "read":
            latest = value
        line = {"process": "a", "f": "get" if value == "read" else "put", "key": "x"}
        events.append({**line, "type": "invoke", "value": None if value == "read" else value})
        events.append({**line, "type": "ok", "value": latest})
    for name in IMPLIES:
        assert consistent(events, "kv", name).outcome != "violated", name


@given(st.integers(0, 2**32), st.integers(2, 9))
@settings(max_examples=100)
def test_stronger_models_imply_weaker_ones(seed, size):
    history = random_history(seed, size)
    admitted = {name for name in IMPLIES if consistent(history, "kv", name).outcome != "violated"}
    for stronger, implied in IMPLIES.items():
        assert stronger not in admitted or admitted >= {*implied, "eventual"}


def test_the_core_of_a_violation_is_minimal():
    noise = " ".join(f"d:wz={n} e:rz={n}" for n in range(20))
    verdict = consistent(
        parse_history(f"{noise} a:wx=1 b:rx=1 b:wy=2 {noise.replace('z', 'u')} c:ry=2 c:rx=nil"),
        "kv",
        "causal",
    )
    told_core = [str(op) for op in verdict.core]
    assert told_core == [
        "a: put(x, 1)",
        "b: get(x) -> 1",
        "b: put(y, 2)",
        "c: get(y) -> 2",
        "c: get(x) -> nil",
    ]


def test_duplicate_values_make_causal_consistency_unknown():
    assert (
        consistent(parse_history("a:wx=1 b:wx=1 c:rx=1 c:wy=2"), "kv", "causal").outcome
        == "unknown"
    )


def test_disagreement_does_not_violate_eventual_consistency():
    assert (
        "a and b do not agree about x yet"
        in consistent(parse_history("a:wx=1 b:wx=2 a:rx=1 b:rx=2"), "kv", "eventual").why
    )
    assert (
        consistent(parse_history("a:wx=1 b:wx=2 a:rx=1 b:rx=2 a:rx=2"), "kv", "eventual").outcome
        == "holds"
    )
    assert (
        consistent(parse_history("a:rx=nil a:wx=1 b:rx=nil"), "kv", "eventual").outcome == "unknown"
    )
    assert (
        "read 7 from x, which was never written"
        in consistent(parse_history("a:wx=1 a:rx=7"), "kv", "eventual").why
    )


@pytest.mark.parametrize(
    ("first", "second", "outcome"),
    [([1, 2], [2, 1], "holds"), ([1, 2], [1], "unknown"), ([1, 2], [1, 3], "violated")],
)
def test_reads_of_a_set_converge_in_any_order_but_invent_no_element(first, second, outcome):
    events = []
    for process, f, value in [
        (1, "add", 1),
        (2, "add", 2),
        (1, "read", first),
        (2, "read", second),
    ]:
        line = {"process": process, "f": f}
        events.append({**line, "type": "invoke", "value": value if f == "add" else None})
        events.append({**line, "type": "ok", "value": value})
    assert consistent(events, "set", "eventual").outcome == outcome


@pytest.mark.parametrize(
    ("text", "max_steps"),
    [("a:wx=1 a:wx=2 a:rx=1", 0), ("a:wx=1 a:wx=2 a:rx=1 b:wx=1", 1000)],
    ids=["no budget", "two writes of the value that is read"],
)
def test_a_session_guarantee_that_was_not_fully_checked_does_not_hold(text, max_steps):
    verdict = consistent(parse_history(text), "kv", "read-your-writes", max_steps=max_steps)
    assert verdict.outcome == "unknown"


@pytest.mark.parametrize(("swapped", "outcome"), [(True, "holds"), (False, "violated")])
def test_a_failed_compare_and_set_explains_no_read_of_another_process(swapped, outcome):
    events = [
        {"process": "a", "type": "invoke", "f": "write", "value": 1},
        {"process": "a", "type": "ok", "f": "write", "value": 1},
        {"process": "b", "type": "invoke", "f": "cas", "value": [1, 5]},
        {"process": "b", "type": "ok", "f": "cas", "value": [1, 5], "result": swapped},
        {"process": "a", "type": "invoke", "f": "read"},
        {"process": "a", "type": "ok", "f": "read", "value": 5},
    ]
    assert consistent(events, "cas-register", "pram").outcome == outcome


def test_the_table_can_be_displayed():
    table = consistency(parse_history("a:wx=1 b:rx=nil b:rx=1"), "kv")
    assert [
        line.split()[1] for line in repr(table).splitlines() if "lin" in line or "seq" in line
    ] == [
        "violated",
        "holds",
    ]
    assert table["sequential"] and not table["linearizable"]
    assert "<details>" in table._repr_mimebundle_()["text/html"]


def test_an_unknown_model_is_refused():
    with pytest.raises(LabkitError, match="unknown consistency model 'casual'"):
        consistent(parse_history("a:wx=1"), "kv", "casual")


def test_an_exhausted_budget_gives_an_unknown_verdict():
    rng = Random(3)
    history = parse_history(
        " ".join(
            f"{rng.choice('abcdef')}:{rng.choice('rw')}x={rng.randrange(3)}" for _ in range(300)
        )
    )
    assert consistent(history, "kv", "sequential", max_steps=0).outcome != "holds"
