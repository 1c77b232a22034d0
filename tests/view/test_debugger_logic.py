"""The questions that the replay's debugger asks about a run, and the values below its nodes."""

import json
from pathlib import Path
from typing import Any

import pytest

from labkit import Cluster, Node
from labkit.view import Replay
from labkit.view.cited import drawn_values
from tests.harness.frontend import run_with_frontend
from tests.view.debugged_run import debugged_run


def evaluate(expression: str, document: dict[str, Any], folder: Path) -> Any:
    """Evaluate JavaScript that may use `trace`, its `record`, `step(number)` and `lastChange`."""
    script = f"""
    import {{ lastChange, StepRecord }} from "./frontend/player/debugger/record.js";
    import {{ Trace }} from "./frontend/data/trace.js";
    const run = {json.dumps(document)};
    const trace = new Trace(run);
    trace.append(run.events, run.now);
    const record = new StepRecord(trace);
    const step = (number) => record.byNumber.get(number);
    console.log(JSON.stringify({expression}));
    """
    return json.loads(run_with_frontend(script, folder))


class Collector(Node):
    def start(self):
        self.rounds = 0
        self.elements = set(range(100, 130))
        self.owners = {f"seat{number}": "ann" for number in range(20)}
        self.after(1.0, lambda: self.elements.add(7))
        self.after(2.0, lambda: self.elements.add(8))


def collector_run(**debugger: Any) -> dict[str, Any]:
    cluster = Cluster(Collector, size=1)
    cluster.run(3.0)
    return cluster.trace.document() | {"debugger": debugger}


@pytest.mark.usefixtures("nodejs")
def test_a_step_shows_its_whole_function_with_the_branch_that_it_did_not_take(tmp_path):
    expression = "record.excerptsOf(step(5)).map(({ first, last, ran }) => [first, last, [...ran]])"
    assert evaluate(expression, debugged_run(), tmp_path) == [[5, 13, [9, 13]]]


@pytest.mark.usefixtures("nodejs")
def test_a_search_finds_messages_values_output_and_only_the_lines_that_ran(tmp_path):
    expression = """["ask()", "voted_for = 'n2'", "onerror", "= sender", "unused"].map((query) =>
      record.steps.filter((step) => record.matches(step, query)).map((step) => step.number))"""
    assert evaluate(expression, debugged_run(), tmp_path) == [[2, 3, 4, 5], [3, 5], [5], [3], []]


@pytest.mark.usefixtures("nodejs")
def test_an_event_of_a_step_that_was_not_kept_belongs_to_no_other_step(tmp_path):
    document = debugged_run()
    steps = document["debugger"]["steps"]
    last_seqs = [step["count"] - 1 for step in steps]
    del steps[2]
    expression = f"{last_seqs}.map((seq) => record.stepOfEvent(seq)?.number)"
    assert evaluate(expression, document, tmp_path) == [1, 2, None, 4, 5]


@pytest.mark.usefixtures("nodejs")
def test_why_now_goes_from_a_restart_to_the_crash(tmp_path):
    kinds = ["boot", "fault", "timer", "boot", "message"]
    steps = [
        {"number": number, "kind": kind, "node": "n1", "time": 0, "count": 0}
        for number, kind in enumerate(kinds, start=1)
    ]
    steps[2]["node"] = "n2"
    steps[4]["needs"] = [4]
    expression = "[...record.dependencesOf([step(5)]).keys()]"
    assert evaluate(expression, collector_run(steps=steps), tmp_path) == [5, 4, 2]


@pytest.mark.usefixtures("nodejs")
def test_a_cited_element_leads_to_its_own_change_and_not_to_the_sets_last(tmp_path):
    expression = """[7, null].map((key) =>
      trace.time[lastChange(trace, { node: "n1", attribute: "elements", key }, trace.length)])"""
    assert evaluate(expression, collector_run(), tmp_path) == [1.0, 2.0]


@pytest.mark.usefixtures("nodejs")
def test_malformed_steps_are_dropped_or_repaired(tmp_path):
    valid = {"time": 0, "count": 1}
    steps = [
        None,
        "step",
        valid | {"number": 2, "reads": 7, "path": 0, "text": {"toString": 1}},
        valid | {"number": 1},
        valid | {"number": 3, "count": 10**9, "sent": [None]},
    ]
    document = collector_run(steps=steps, paths=[[[5, 5], None]], sources=3, listed=[[]])
    expression = """record.steps.map((step) => [
      step.number, step.count <= trace.length, record.excerptsOf(step), record.matches(step, "x"),
    ])"""
    assert evaluate(expression, document, tmp_path) == [[2, True, [], False], [3, True, [], False]]


@pytest.mark.parametrize(
    ("attribute", "key", "lines"),
    [
        ("elements", 7, ["7 not in elements", "elements has 7"]),
        ("owners", "seat17", ["owners['seat17'] = 'ann'"]),
        ("rounds", None, ["rounds = 0"]),
    ],
)
def test_a_node_shows_the_part_of_an_attribute_that_is_cited(attribute, key, lines):
    evidence = [{"attribute": attribute, "key": key}]
    values = drawn_values(collector_run(attributes=[attribute], evidence=evidence))
    assert [line for _, (line,) in values["n1"]] == lines


class Librarian(Node):
    def start(self):
        self.chunks = {35: "oats", 36: "tea"}
        self.log = ["first", "second"]


@pytest.mark.parametrize(
    ("attribute", "key", "quoted", "line"),
    [
        ("chunks", "36", [], "chunks[36] = 'tea'"),
        ("chunks", "36", ["chunks"], "chunks['36'] = 'tea'"),
        ("chunks", "37", [], "37 not in chunks"),
        ("chunks", None, [], "chunks = {35: 'oats', 36: 'tea'}"),
        ("log", 2, [], "log[2] is missing"),
    ],
)
def test_a_node_shows_keys_as_the_program_writes_them(attribute, key, quoted, line):
    cluster = Cluster(Librarian, size=1)
    cluster.start()
    evidence = [{"attribute": attribute, "key": key}]
    debugger = {"attributes": [attribute], "evidence": evidence, "quoted": quoted}
    values = drawn_values(cluster.trace.document() | {"debugger": debugger})
    assert values["n1"][-1][1] == [line]


@pytest.mark.usefixtures("nodejs")
def test_no_step_is_called_violating_if_the_run_opens_at_its_evidence(tmp_path):
    document = debugged_run()
    document["debugger"]["opening"] = 3
    expression = "[record.violatingStep, record.openingStep.number]"
    assert evaluate(expression, document, tmp_path) == [None, 3]


def test_without_a_cited_attribute_a_node_shows_what_the_listed_steps_change():
    document = debugged_run()
    document["debugger"]["attributes"] = []
    assert "voted_for = &#39;n2&#39;" in Replay(document).first_frame().svg


@pytest.mark.parametrize("debugger", [None, 3, {"attributes": [[]]}, {"steps": [{}]}])
def test_a_malformed_debugger_draws_no_values(debugger):
    assert drawn_values(debugged_run() | {"debugger": debugger}) == {}
