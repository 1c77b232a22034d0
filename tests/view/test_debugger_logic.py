"""The questions that the replay's debugger asks about a run."""

import json
from pathlib import Path
from typing import Any

import pytest

from tests.harness.frontend import run_with_frontend
from tests.view.debugged_run import debugged_run


def evaluate(expression: str, document: dict[str, Any], folder: Path) -> Any:
    """Evaluate JavaScript that may use `trace`, its `record`, `step(number)` and `historyOf`."""
    script = f"""
    import {{ callsOf, openingVisit }} from "./frontend/player/debugger/calls.js";
    import {{ attributeOf, historyOf }} from "./frontend/player/debugger/history.js";
    import {{ StepRecord }} from "./frontend/player/debugger/record.js";
    import {{ Trace }} from "./frontend/data/trace.js";
    globalThis.addEventListener = () => {{}};
    const run = {json.dumps(document)};
    const trace = new Trace(run);
    trace.append(run.events, run.now);
    const record = new StepRecord(trace);
    const step = (number) => record.byNumber.get(number);
    console.log(JSON.stringify({expression}));
    """
    return json.loads(run_with_frontend(script, folder))


def run_with(**debugger: Any) -> dict[str, Any]:
    return debugged_run() | {"debugger": debugger}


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
    assert evaluate(expression, run_with(steps=steps), tmp_path) == [5, 4, 2]


@pytest.mark.usefixtures("nodejs")
def test_a_history_has_the_uses_of_a_place_of_its_parts_and_of_what_holds_it(tmp_path):
    names = [
        "self.log",
        "len(self.log)",
        "self.log[3]",
        "self.log[3].term",
        "self.log[30]",
        "self.logged",
        "'n1' in self.votes[2]",
        "'n2' in self.votes[2]",
        "self.store.data['a in b']",
    ]
    steps = [{"kind": "timer", "reads": [], "changes": [{"name": name}]} for name in names]
    places = ["self.log[3]", "len(self.log)", "'n1' in self.votes[2]", "self.votes", names[-1]]
    expression = f"""{json.dumps(places)}.map((place) => [
      attributeOf(place),
      historyOf({json.dumps(steps)}, place).map(([{{ changes }}]) => changes[0].name),
    ])"""
    assert evaluate(expression, debugged_run(), tmp_path) == [
        ["log", names[:4]],
        ["log", names[:5]],
        ["votes", [names[6]]],
        ["votes", names[6:8]],
        ["store.data", [names[8]]],
    ]


@pytest.mark.usefixtures("nodejs")
def test_a_history_groups_the_readers_that_ran_the_same_lines_until_a_write_or_a_crash(tmp_path):
    use = [{"name": "self.term"}]
    reader = {"kind": "message", "reads": use, "lines": [[0, 1]]}
    other_reader = reader | {"lines": [[0, 2]]}
    crash = {"kind": "fault", "fault": "crash"}
    kinds = [reader, other_reader, reader, {"changes": use}, reader, {}, reader, crash, reader]
    steps = [step | {"number": number, "time": 0} for number, step in enumerate(kinds, start=1)]
    expression = 'historyOf(record.steps, "self.term").map((group) => group.map((s) => s.number))'
    groups = evaluate(expression, run_with(steps=steps), tmp_path)
    assert groups == [[1, 3], [2], [4], [5, 7], [8], [9]]


@pytest.mark.usefixtures("nodejs")
def test_malformed_steps_are_dropped_or_repaired(tmp_path):
    valid = {"time": 0, "count": 1}
    steps = [
        None,
        "step",
        valid | {"number": 3, "count": 10**9, "sent": [None]},
        valid | {"number": 2, "reads": 7, "lines": [[5, 5], None], "text": {"toString": 1}},
        valid | {"number": 0.5},
    ]
    document = run_with(steps=steps, sources=3, listed=[[]])
    expression = """record.steps.map((step) => [
      step.number, step.count <= trace.length, record.matches(step, "x"),
    ])"""
    assert evaluate(expression, document, tmp_path) == [[2, True, False], [3, True, False]]


@pytest.mark.usefixtures("nodejs")
def test_no_step_is_called_violating_if_the_run_opens_at_its_evidence(tmp_path):
    document = debugged_run()
    document["debugger"]["diagram"] = {"steps": [{"number": 3, "role": "evidence"}], "opening": 3}
    expression = "[record.violatingStep, record.openingStep.number]"
    assert evaluate(expression, document, tmp_path) == [None, 3]


@pytest.mark.usefixtures("nodejs")
def test_a_step_opens_at_the_line_whose_message_a_step_of_the_diagram_receives(tmp_path):
    lines = ["def heal(self):", "    self.send('n2', Drop(15))", "    self.send('n3', Drop(1))"]
    visits = [{"line": 2}, {"line": 3}]
    sender = {
        "invocations": [{"source": 0, "first_line": 1, "last_line": 3, "visits": visits}],
        "sent": [{"received": 2}, {"received": 3}],
    }
    steps = [
        step | {"number": number, "time": 0, "count": 0}
        for number, step in enumerate([sender, {}, {}], start=1)
    ]
    document = run_with(steps=steps, sources=[{"lines": lines}])
    expression = """[2, 3].map((key) =>
      openingVisit(callsOf(step(1), record.sources), step(1), null, [], [step(key)]).statement.first
    )"""
    assert evaluate(expression, document, tmp_path) == [2, 3]
