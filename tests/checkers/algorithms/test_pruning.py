"""Pruning and the greedy algorithms decide large histories, and agree with brute force."""

from collections import Counter
from itertools import count
from pathlib import Path
from random import Random

import pytest

from labkit.checkers import History, KeyValueSpec, linearizable, serializable
from labkit.checkers.algorithms.explain import explain_violation
from labkit.checkers.histories.models import KeyValueModel, QueueModel, resolve_model, start_of
from labkit.checkers.histories.operation import UNKNOWN
from tests.checkers.algorithms.test_linearizability import check_order, parse_history
from tests.checkers.oracle import expected_outcome, linearizable_by_brute_force
from tests.harness.audit import in_audit

WORDS = ["", "a", "a", "b", "ab", "ba"]
SMALL = [0, 1, 2, 3, None, "", True]
# For each workload: the model, its operations, and the values to draw from (None: unique ones).
WORKLOADS = {
    "register": ("register", "read write", SMALL),
    "cas": ("cas-register", "read write write cas cas", SMALL),
    "strings": ("kv", "get get put append append delete", WORDS),
    "strings and cas": ("kv", "get put append append cas", WORDS),
    "mixed": ("kv", "get get put append append", [*WORDS, 0, 1]),
    "lists": (KeyValueModel(lists=True), "get get append append delete", [0, 1, "", "a"]),
    "store": (KeyValueSpec(), "get put append append", WORDS),
    "unique store": (KeyValueSpec(), "get put append append", None),
    "set": ("set", "read add add remove contains", [0, 1, 2]),
    "grow-only set": ("set", "read add add contains", [0, 1, 2, 3]),
    "unique set": ("set", "read add add", None),
    "queue": ("queue", "enqueue dequeue peek", [0, 1, 2]),
    "unique queue": ("queue", "enqueue dequeue", None),
    "filled queue": (QueueModel(["x"]), "enqueue enqueue dequeue", None),
}


def apply(model, state, f, value):
    """The new state of a correct object, and its answer."""
    after = model.step(state, f, value, UNKNOWN)
    if isinstance(model, KeyValueSpec):
        return after, after
    if f == "cas":
        return after, state[0] == value[0]
    if f == "contains":
        return after, value in state
    if isinstance(state, frozenset):
        return after, sorted(state) if f == "read" else None
    return after, state[0] if state and f in ("read", "get", "dequeue", "peek") else None


def simulate(workload, rng, size, lost, clients=4, delay=3):
    """A linearizable history.

    The operations whose numbers are in `lost` time out, and take effect late or never.
    """
    name, kinds, values = WORKLOADS[workload]
    model = resolve_model(name, [])
    words = (f"ann{n} " for n in count())
    free = [0.0] * clients
    calls = []
    for number in range(size):
        process = free.index(min(free))
        f = rng.choice(kinds.split())
        while number in lost and size > 50 and f in model.reads:
            f = rng.choice(kinds.split())
        value = rng.choice(values) if values else next(words)
        value = (
            (value, rng.choice(values))
            if f == "cas"
            else None
            if f in ("read", "get", "dequeue")
            else value
        )
        start = free[process] + rng.expovariate(3)
        effect = start + rng.expovariate(1)
        free[process] = effect + rng.expovariate(1)
        effect += rng.expovariate(1 / delay) if number in lost else 0
        calls.append(
            (effect, start, free[process], number, {"process": process, "f": f, "value": value})
        )
    state = start_of(model)
    events = []
    for _, start, end, number, event in sorted(calls):
        after, result = apply(model, state, event["f"], event["value"])
        state = state if number in lost and rng.random() < 0.3 else after
        answer = {"type": "info"} if number in lost else {"type": "ok", "result": result}
        events += [event | {"type": "invoke", "time": start}, event | answer | {"time": end}]
    return sorted(events, key=lambda event: event["time"])


def swap_answers(events, rng):
    """Exchange the results of two operations of one kind, or copy one to the other."""
    answers = [event for event in events if event["type"] == "ok"]
    if answers := [
        event for event in answers if event["result"] is not None or event["f"] == "dequeue"
    ]:
        one = rng.choice(answers)
        other = rng.choice([event for event in answers if event["f"] == one["f"]])
        one["result"], other["result"] = other["result"], rng.choice([one, other])["result"]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("workload", WORKLOADS)
@pytest.mark.parametrize("seeds", [range(300), in_audit(range(300, 3_000))])
def test_verdicts_on_small_histories_match_brute_force(workload, seeds):
    model = WORKLOADS[workload][0]
    outcomes = Counter()
    for seed in seeds:
        rng = Random(seed)
        size = rng.randint(4, 10)
        share = rng.choice([0.1, 0.3, 0.5])
        events = simulate(
            workload, rng, size, {n for n in range(size) if rng.random() < share}, rng.randint(1, 4)
        )
        for _ in range(rng.randrange(4)):
            swap_answers(events, rng)
        history = History(events, independent=False)
        verdict = linearizable(history, model)
        is_allowed = linearizable_by_brute_force(history, model)
        assert verdict.outcome == expected_outcome(history, is_allowed), seed
        if verdict:
            check_order(verdict.linearization, history)
        outcomes[verdict.outcome] += 1
    assert min(outcomes["holds"], outcomes["violated"]) > len(seeds) // 100


@pytest.mark.parametrize("delay", [3, 30])
@pytest.mark.parametrize("seed", range(10))
def test_a_store_with_thirty_timed_out_writes_is_decided_in_few_steps(seed, delay):
    rng = Random(seed)
    events = simulate("unique store", rng, 200, rng.sample(range(190), 30), delay=delay)
    assert linearizable(events, KeyValueSpec(), max_steps=50_000)
    answers = [event for event in events if event["type"] == "ok" and event["result"]]
    answers[-1]["result"] = answers[0]["result"]
    assert linearizable(events, KeyValueSpec(), max_steps=50_000).outcome == "violated"


def test_timed_out_writes_that_nobody_saw_do_not_hide_a_stale_read():
    lost = "".join(f"L write {100 + n}\nL ?\n" for n in range(100))
    verdict = linearizable(
        parse_history(lost + "A write 1\nA ok\nA write 2\nA ok\nA read\nA ok 1"),
        "register",
        max_steps=1_000,
    )
    assert verdict.outcome == "violated" and verdict.states == ("2", "a value that no client saw")
    assert explain_violation(verdict) == "A read 1 after it had finished writing 2"


def test_a_failed_cas_may_depend_on_a_write_that_nobody_saw():
    events = parse_history("A write 1\nA ok\nB write 2\nB ?\nA cas 1 3\nA ok").events
    events[-1]["result"] = False
    assert linearizable(events, "cas-register")


def recorded(name):
    """A history recorded from a real system."""
    return History.open(Path(__file__).parent / "histories" / f"{name}.jsonl.gz")


def test_the_stale_read_of_etcd_is_found():
    assert (
        linearizable(recorded("etcd-stale-read"), "register", max_steps=50_000).outcome
        == "violated"
    )


@pytest.mark.usefixtures("slow")
def test_recorded_postgres_history_satisfies_only_read_committed():
    levels = serializable(recorded("postgres-read-committed")).levels
    assert [level for level in levels if levels[level] != "violated"] == [
        "read-uncommitted",
        "read-committed",
    ]
    assert levels["read-committed"] == "holds"


@pytest.mark.usefixtures("slow")
def test_the_adds_that_valkey_lost_are_found():
    verdict = linearizable(recorded("valkey-lost-adds"), "set", max_steps=0)
    assert verdict.outcome == "violated" and verdict.operation.f == "read"


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("workload", ["unique set", "unique queue"])
def test_sets_and_queues_of_unique_values_need_no_budget(workload):
    rng = Random(1)
    model = WORKLOADS[workload][0]
    events = simulate(workload, rng, 600, rng.sample(range(600), 60), clients=30)
    assert linearizable(events, model, max_steps=0)
    answers = [event for event in events if event["type"] == "ok" and event["result"]]
    answers[0]["result"] = answers[-1]["result"]
    answers[-1]["result"] = answers[0]["result"]
    assert linearizable(events, model, max_steps=0).outcome == "violated"
