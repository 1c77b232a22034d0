"""A verdict claims no more than its history shows, in Python and on the command line."""

import json
import math
import re
import shlex
from random import Random

import pytest
from click.testing import CliRunner

from labkit.checkers import (
    History,
    RegisterModel,
    consistency,
    consistent,
    linearizable,
    lost_writes,
    serializable,
    stale_reads,
    timeline,
)
from labkit.checkers.algorithms.consistency import IMPLIES
from labkit.cli import main
from labkit.errors import LabkitError, Undecided
from tests.checkers.oracle import ASKED, corrupted, events_of


def call(process, f, value=None, result=None, *, type="ok", during=None, **fields):
    """Return the two events of an operation."""
    invocation = {"process": process, "type": "invoke", "f": f, "value": value, **fields}
    completion = invocation | {"type": type, "value": value if result is None else result}
    if during is not None:
        invocation["time"], completion["time"] = during
    return [invocation, completion]


def in_turn(*calls):
    return [event for events in calls for event in events]


def edn(value):
    return json.dumps(value).replace("null", "nil").replace(",", "")


def log_line(event):
    return f"{event['process']}\t:{event['type']}\t:{event['f']}\t{edn(event['value'])}"


def edn_map(event):
    return "{" + " ".join(f":{name} {edn(value)}" for name, value in event.items()) + "}"


def command(events, *options, line=json.dumps):
    text = "\n".join(map(line, events))
    return CliRunner().invoke(main, ["history", "-", *options], input=text)


# --- no operation succeeded


def without_success(f, value):
    return [
        [],
        [{"process": "nemesis", "type": "info", "f": "crash", "value": ["n1"]}],
        call(0, f, value)[:1],
        in_turn(call(0, f, value, type="fail")),
        in_turn(call(0, f, value, type="info")),
    ]


@pytest.mark.parametrize("model", ASKED)
def test_a_history_without_a_success_is_unknown_in_every_model(model):
    for events in without_success(*ASKED[model](Random(0))):
        verdicts = [consistent(events, model, name) for name in IMPLIES]
        verdicts += consistency(events, model).verdicts.values()
        assert {verdict.outcome for verdict in verdicts} == {"unknown"}
        assert all("No operation succeeded" in verdict.why for verdict in verdicts)
        assert command(events, "--model", model).exit_code == 2
        assert command(events, "--model", model, "--consistency", "all").exit_code == 2


@pytest.mark.parametrize(("model", "f"), [("rw-register", "w"), ("list-append", "append")])
def test_transactions_without_a_success_are_unknown_at_every_level(model, f, tmp_path):
    for events in without_success("txn", [[f, "x", 1]]):
        verdict = serializable(events, model, consistency="read-uncommitted")
        assert {verdict.outcome, *verdict.levels.values()} == {"unknown"}
        result = command(events, "--model", model, "--picture", str(tmp_path / "h.html"))
        assert result.exit_code == 2 and "No operation succeeded" in result.stdout


def test_a_comparison_that_failed_is_a_result():
    invocation, completion = call(0, "cas", [1, 2])
    assert linearizable([invocation, completion | {"result": False}], "cas-register")


# --- times that contradict the order

WRITE = call("Ann", "write", 1, during=(0, 1))
STALE_READ = call("Bob", "read", during=(5, 6))
FRESH_READ = call("Bob", "read", None, 1, during=(5, 6))
LATER_WRITES = in_turn(*(call("Cy", "write", 1, key="y", during=(n, n)) for n in range(90, 99)))


@pytest.mark.parametrize("rest", [[], LATER_WRITES], ids=["short", "long"])
@pytest.mark.parametrize("read", [STALE_READ, FRESH_READ], ids=["hides", "invents"])
def test_joined_logs_are_unknown_if_sorting_changes_the_verdict(read, rest):
    history = History(read + WRITE + rest)
    verdict = linearizable(history, "register")
    assert verdict.outcome == "unknown" and verdict.operation is None
    assert "event 2: the time leaps back from 6 to 0" in verdict.why
    assert "sort the events by time" in verdict.why
    assert timeline(history).outcome == "unknown"
    assert command(history.events, "--model", "register").exit_code == 2
    assert consistency(history, "register")["sequential"]  # It ignores real time.


def test_joined_logs_keep_a_verdict_that_sorting_does_not_change():
    assert linearizable(call("Bob", "write", 2, during=(5, 6)) + WRITE, "register")
    invented = call("Bob", "read", None, 7, during=(5, 6))
    assert linearizable(invented + WRITE, "register").outcome == "violated"


def test_a_time_that_is_not_finite_hides_no_leap():
    for time in (math.nan, math.inf):
        events = STALE_READ + call("Cy", "read", during=(time, time)) + WRITE
        assert linearizable(events, "register").outcome == "unknown"


def test_stale_reads_are_not_counted_in_a_doubtful_order():
    history = History(STALE_READ + WRITE)
    with pytest.raises(Undecided, match="sort the events by time"):
        stale_reads(history)
    assert lost_writes(history) == []


def test_only_the_isolation_levels_that_depend_on_the_order_are_unknown():
    read = call("Bob", "txn", [["r", "x", None]], during=(5, 6))
    events = read + call("Ann", "txn", [["w", "x", 1]], during=(0, 1))
    verdict = serializable(events)
    assert verdict and verdict.levels["strict-serializable"] == "unknown"
    assert "sort the events" in serializable(events, consistency="strict-serializable").why


def test_threads_that_log_late_change_no_verdict():
    unordered_count = 0
    for seed in range(150):
        rng = Random(seed)
        events = corrupted(events_of("register", rng, 12, clients=4), rng)
        untimed = [event | {"time": None} for event in events]
        # A thread reads the clock after it has logged its previous event, and before this one.
        logged_at = {}
        timed = []
        for now, event in enumerate(events):
            earliest = max(logged_at.get(event["process"], 0), now - 4)
            timed.append(event | {"time": rng.uniform(earliest, now)})
            logged_at[event["process"]] = now
        unordered_count += timed != sorted(timed, key=lambda event: event["time"])
        assert linearizable(timed, "register").outcome == linearizable(untimed, "register").outcome
    assert unordered_count > 100


# --- pairs [key, value]

KEYED = in_turn(call(0, "write", ["a", 1]), call(0, "read", ["a", None], ["a", 1]))


@pytest.mark.parametrize("line", [json.dumps, edn_map, log_line])
@pytest.mark.parametrize(
    ("misfit", "line_number"),
    [
        *((call(1, "cas", ["a", 7, 8], type=type), 5) for type in ("ok", "fail", "info")),
        (call(1, "write", 3, type="fail"), 5),
        (call(1, "read", None, type="info"), 5),
        (call(1, "read", "a")[:1], 5),
        (call(1, "read", ["a", None], 1), 6),
        (call(1, "read", ["a", None], ["b", 1]), 6),
    ],
)
def test_a_mixture_of_pairs_and_other_values_is_refused_with_its_line(misfit, line_number, line):
    result = command(KEYED + misfit, "--model", "cas-register", line=line)
    assert result.exit_code == 3
    assert result.stderr.startswith(f"labkit history: standard input, line {line_number}: ")


def test_a_mixture_of_pairs_and_keys_is_refused():
    with pytest.raises(LabkitError, match=r"event 4: .* the event has a 'key'"):
        History(KEYED + call(1, "write", 2, key="a"))


def test_a_completion_need_not_repeat_the_pair_of_a_write():
    events = [*KEYED, call(1, "write", ["b", 2])[0], {"process": 1, "type": "ok"}]
    assert [op.key for op in History(events)] == ["a", "a", "b"]


@pytest.mark.parametrize(
    ("model", "calls"),
    [
        ("register", [call(0, "write", [1, 2]), call(0, "read", None, [1, 2])]),
        ("cas-register", [call(0, "cas", [None, [1, 2]]), call(0, "read", None, [1, 2])]),
        ("cas-register", [call(0, "write", [1]), call(0, "cas", [[1], [1, 2]])]),
        ("set", [call(0, "add", 1), call(0, "add", 2), call(0, "read", [1, 2])]),
        ("set", [call(0, "add", [1, 2]), call(0, "contains", [1, 2], True), call(0, "add", 3)]),
    ],
)
def test_plain_values_may_be_lists_of_two(model, calls):
    history = History(in_turn(*calls))
    assert {op.key for op in history} == {None}
    assert linearizable(history, model)


# --- the initial value


def transaction(*steps):
    return call(0, "txn", [list(step) for step in steps])


@pytest.mark.parametrize(
    ("model", "calls", "initial"),
    [
        ("register", [call(0, "read", None, 0), call(1, "write", 7)], 0),
        ("register", [call(0, "read", None, 0), call(1, "write", 0)], 0),
        ("register", [call(0, "read", None, "it's")], "it's"),
        ("register", [call(0, "read", None, False)], False),
        ("register", [call(0, "read", None, 0), call(1, "read")], 0),  # Knossos's unknown result
        ("cas-register", [call(0, "cas", [3, 4]), call(1, "read", None, 4)], 3),
        ("kv", [call(0, "append", "c"), call(0, "get", None, "abc")], "ab"),
        ("set", [call(0, "add", 3), call(0, "read", None, [1, 2, 3])], [1, 2]),
        ("queue", [call(0, "dequeue", None, 2), call(0, "dequeue", None, 1)], [2, 1]),
        ("rw-register", [transaction(("r", 1, 0), ("r", 2, 0), ("w", 1, 5))], 0),
        ("rw-register", [transaction(("r", 1, 10), ("r", 2, 20))], {"1": 10, "2": 20}),
        ("rw-register", [transaction(("r", "x", 1), ("w", "y", 1))], {"x": 1}),
        ("list-append", [transaction(("append", "x", 2), ("r", "x", [1, 2]))], [1]),
    ],
)
def test_the_suggested_initial_value_removes_the_violation(model, calls, initial):
    result = command(in_turn(*calls), "--model", model, line=edn_map)
    assert result.exit_code == 1
    option = shlex.split(re.search(r"With (--initial .*), the verdict", result.stdout)[1])
    assert json.loads(option[1]) == initial
    assert command(in_turn(*calls), "--model", model, *option, line=edn_map).exit_code == 0


def test_the_hint_names_the_verdict_that_a_history_with_doubtful_times_would_get():
    events = in_turn(
        call("Bob", "read", None, 1, during=(5, 6)),
        call("Ann", "write", 1, during=(0, 1)),
        call("Ann", "write", 2, during=(2, 3)),
    )
    assert linearizable(History(events, initial=1), "register").outcome == "unknown"
    assert linearizable(events, "register").why.endswith("initial=1), the verdict is “unknown”.")


def test_in_python_the_hint_names_the_keyword_argument():
    history = History("Ann: R(x)0 W(x)1 R(x)1")
    results = [consistent(history, "register", name) for name in IMPLIES]
    results += [timeline(history), timeline(History(transaction(("r", "x", 0))))]
    for result in results:
        assert repr(result).count("initial=0") == 1 and "--initial" not in repr(result)


@pytest.mark.parametrize(
    ("history", "model"),
    [
        (History("Ann: W(x)1 R(x)0"), "register"),
        (History("Ann: W(x)1 R(x)nil"), "register"),
        (History("Ann: R(x)0 R(x)5"), "register"),
        (History("Ann: R(x)0 W(x)1 R(x)0"), "register"),
        (History("Ann: R(x)0", initial=1), "register"),
        (History("Ann: R(x)0"), RegisterModel(initial=1)),
    ],
)
def test_other_violations_have_no_hint(history, model):
    verdict = linearizable(history, model)
    assert verdict.outcome == "violated" and "initial" not in verdict.text()


def test_the_hint_appears_exactly_if_some_initial_value_explains_a_register():
    hint_count = 0
    for seed in range(400):
        rng = Random(seed)
        events = corrupted(events_of("cas-register", rng, rng.randint(2, 7), clients=3), rng)
        for event in events:
            if (event["type"], event["f"], event.get("value")) == ("ok", "read", None):
                event["value"] = 0
        verdict = linearizable(events, "cas-register")
        if verdict.outcome == "violated":
            starts = [History(events, initial=initial) for initial in range(10)]
            is_explained = any(linearizable(history, "cas-register") for history in starts)
            assert ("initial=" in verdict.why) == is_explained, (seed, verdict)
            hint_count += is_explained
    assert hint_count > 50
