"""`labkit history`: its exit status, text output and JSON output."""

import json

import pytest
from click.testing import CliRunner

from labkit.checkers import History, linearizable
from labkit.cli import main
from tests.checkers.algorithms.test_consistency import parse_history
from tests.checkers.algorithms.test_transactions import parse_history as transactions

READ = '{"process": 1, "type": "invoke", "f": "read"}'


def run(*arguments):
    return CliRunner().invoke(main, ["history", *map(str, arguments)])


@pytest.fixture
def stale(tmp_path):
    """Sequentially consistent, but not linearizable."""
    parse_history("a:wx=1 b:rx=nil b:rx=1").save(tmp_path / "stale.jsonl")
    return tmp_path / "stale.jsonl"


@pytest.fixture
def skewed(tmp_path):
    transactions("A rx- ry- ax1\nB rx- ry- ay2").save(tmp_path / "skewed.jsonl")
    return tmp_path / "skewed.jsonl"


def test_exit_status_is_0_if_the_model_holds(stale, skewed):
    result = run(stale, "--model", "kv", "--consistency", "sequential")
    assert (result.exit_code, result.stdout) == (
        0,
        "sequential (kv): holds. There is an order that explains the results.\n",
    )
    assert (
        run(skewed, "--model", "list-append", "--consistency", "snapshot-isolation").exit_code == 0
    )


def test_exit_status_is_1_and_the_violation_is_explained(stale, skewed):
    result = run(stale, "--model", "kv")
    assert result.exit_code == 1
    assert (
        "b: get(x) -> nil cannot take effect before it returns: at that point, the only possible "
        "value of x is 1" in result.stdout
    )
    result = run(skewed, "--model", "list-append")
    assert result.exit_code == 1
    assert (
        "Write skew (G2-item)" in result.stdout
        and "1. T1 read y = [], and did not see the 2 that T2" in result.stdout
    )


def test_exit_status_is_2_if_the_verdict_is_unknown(tmp_path):
    parse_history("a:wx=1 b:wx=1 c:rx=1 c:wy=2").save(tmp_path / "h.jsonl")
    assert run(tmp_path / "h.jsonl", "--model", "kv", "--consistency", "eventual").exit_code == 2
    assert run(tmp_path / "h.jsonl", "--model", "kv", "--consistency", "causal").exit_code == 2


@pytest.mark.parametrize(
    ("text", "options", "complaint"),
    [
        ("nonsense", ["--model", "kv"], "h.jsonl, line 1: this is not JSON or EDN"),
        (
            '{"process": 1, "type": "invoke", "f": "jump"}',
            ["--model", "kv"],
            "the model kv has no operation 'jump'",
        ),
        (READ, ["--model", "list-append"], "is not a transaction"),
        (READ, ["--model", "kv", "--consistency", "serializable"], "is for transactions"),
        (READ, ["--model", "kv", "--consistency", "casual"], "'casual' is not one of"),
        (READ, ["--model", "kx"], "'kx' is not one of"),
        (READ, ["--model", "set", "--initial", "3"], "must be a list"),
        (READ, ["--model", "kv", "--initial", "x"], "a string needs double quotes"),
    ],
)
def test_exit_status_is_3_and_bad_input_is_explained(tmp_path, text, options, complaint):
    (tmp_path / "h.jsonl").write_text(text)
    result = run(tmp_path / "h.jsonl", *options)
    assert result.exit_code == 3
    assert complaint in result.stderr


def test_a_missing_file_is_bad_input(tmp_path):
    result = run(tmp_path / "none.jsonl", "--model", "kv")
    assert result.exit_code == 3 and "cannot be read" in result.stderr


def test_a_history_may_come_from_the_standard_input():
    given = f"{READ}\n{READ.replace('invoke', 'ok')}"
    result = CliRunner().invoke(main, ["history", "-", "--model", "kv"], input=given)
    assert result.exit_code == 0 and "holds" in result.stdout
    result = CliRunner().invoke(main, ["history", "-", "--model", "kv"], input="{")
    assert result.exit_code == 3 and "standard input, line 1: invalid JSON" in result.stderr


def test_a_result_of_the_wrong_type_is_bad_input(tmp_path):
    answer = READ.replace("invoke", "ok").replace("}", ', "value": 5}')
    (tmp_path / "h.jsonl").write_text(f"{READ}\n{answer}")
    result = run(tmp_path / "h.jsonl", "--model", "set")
    assert (
        result.exit_code == 3
        and "h.jsonl, line 1: a read of a set must return a list" in result.stderr
    )


def test_json_output_matches_the_python_verdict(stale, skewed):
    printed = json.loads(run(stale, "--model", "kv", "--json").stdout)
    assert printed == json.loads(json.dumps(linearizable(History.open(stale), "kv").document()))
    levels = json.loads(run(skewed, "--model", "list-append", "--json").stdout)["levels"]
    assert levels["snapshot-isolation"] == "holds" and levels["serializable"] == "violated"


def test_all_models_can_be_checked_as_a_table(stale):
    result = run(stale, "--model", "kv", "--consistency", "all")
    assert result.exit_code == 1
    assert len([line for line in result.stdout.splitlines() if not line.startswith(" ")]) == 9


def test_an_initial_value_can_be_given(tmp_path):
    parse_history("b:rx=0 a:wx=1 b:rx=1").save(tmp_path / "h.jsonl")
    assert run(tmp_path / "h.jsonl", "--model", "kv").exit_code == 1
    assert run(tmp_path / "h.jsonl", "--model", "kv", "--initial", "0").exit_code == 0
