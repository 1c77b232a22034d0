"""Trace files: invalid ones are refused, and the guides describe the format."""

import json
import re
from pathlib import Path

import pytest

from labkit import Cluster, LabkitError, Trace
from labkit.engine.data.kinds import EVENTS
from labkit.protocols.raft import RaftLog

DOCS = Path(__file__).parents[3] / "docs"


@pytest.fixture
def lines(tmp_path):
    """Return the lines of a saved trace, and a function that opens a file with given lines."""
    cluster = Cluster(RaftLog, size=3, seed=5)
    cluster.run(0.5)
    path = tmp_path / "run.json"
    cluster.trace.save(path)

    def reopen(lines):
        path.write_text("\n".join(lines) + "\n")
        return Trace.open(path)

    return path.read_text().splitlines(), reopen


@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("[1, 2]", "an event must be an array of 7 values"),
        ('{"time": 1}', "an event must be an array of 7 values"),
        ('["soon", "send", "n1", "n2", 1, null, null]', "expected `float`, got `str` as its time"),
        ('[0.1, "sned", "n1", "n2", 1, null, null]', "unknown event kind 'sned'"),
        ('[0.1, "send", 7, "n2", 1, null, null]', "as its node"),
        ('[0.1, "send", "n1", "n2"', "invalid JSON"),
        ('[-1.0, "send", "n1", "n2", 1, null, null]', "is earlier than that of the previous line"),
    ],
)
def test_the_error_for_an_invalid_line_gives_its_number_and_the_problem(lines, line, said):
    whole, reopen = lines
    with pytest.raises(LabkitError, match=rf"run\.json, line 5: .*{re.escape(said)}"):
        reopen([*whole[:4], line, *whole[5:]])


def test_blank_lines_among_the_events_are_skipped(lines):
    whole, reopen = lines
    assert reopen([*whole[:3], " ", *whole[3:], "", ""]).digest() == reopen(whole).digest()


def test_a_trace_of_a_newer_labkit_is_refused_with_advice(lines):
    whole, reopen = lines
    with pytest.raises(LabkitError, match=r"line 1: this trace has version 3.*update labkit"):
        reopen([json.dumps(json.loads(whole[0]) | {"version": 3}), *whole[1:]])


def test_a_missing_file_or_one_that_is_not_a_trace_is_refused(lines, tmp_path):
    whole, reopen = lines
    with pytest.raises(LabkitError, match="first line is not JSON"):
        reopen(["<html>"])
    with pytest.raises(LabkitError, match="is empty"):
        reopen([""])
    with pytest.raises(LabkitError, match="header of this trace is missing nodes"):
        reopen(
            [
                json.dumps(
                    {key: value for key, value in json.loads(whole[0]).items() if key != "nodes"}
                )
            ]
        )
    with pytest.raises(LabkitError, match=r"gone\.json cannot be read as a trace: No such file"):
        Trace.open(tmp_path / "gone.json")


def test_the_docs_list_every_event_kind_and_header_key():
    table = (DOCS / "trace.md").read_text("utf-8")
    assert set(re.findall(r"^\| `(\w+)` \|", table, re.MULTILINE)) == set(EVENTS), (
        "each kind of event needs a row in the table of docs/trace.md"
    )
    text = (DOCS / "architecture.md").read_text("utf-8")
    header = json.loads(re.search(r"^\{.*\}$", text, re.MULTILINE)[0])
    assert set(header) == set(Trace().header())
