"""Scripts: client requests as data that drives a run."""

import pytest

from labkit.engine.timetable import Timetable
from labkit.errors import LabkitError
from labkit.explore import Script, rerun
from labkit.explore.script import Request
from labkit.protocols.abd import Read, Register, Write
from labkit.protocols.sessions import Get, Put


def drive(cluster):
    """Two clients, one of which asks a node that crashes."""
    writer = cluster.client("c1")
    reader = cluster.client("c2")
    writer.call("n1", Write(key="x", value="1"))
    reader.invoke("n2", Read(key="x"), timeout=0.2)
    cluster.crash("n2")
    cluster.run(0.3)
    reader.call("n3", Read(key="x"))


def test_a_script_extracted_from_a_run_reproduces_it():
    run = rerun(Register, drive, size=3)
    script = Script.of(run.trace, run.seconds)
    again = rerun(Register, script, size=3, faults=run.faults)
    for kind in ("invoke", "ok", "info"):
        told = again.trace.select(kind)
        expected = run.trace.select(kind)
        assert [(e.time, e.node, e.data) for e in told] == [
            (e.time, e.node, e.data) for e in expected
        ]


def test_a_client_sends_its_next_request_as_soon_as_the_previous_one_completes():
    script = Script(
        [(0.1, "c1", "n1", Read(key="x"), 0.5), (0.1, "c1", "n2", Read(key="x"), 0.5)], seconds=2.0
    )
    run = rerun(Register, script, size=3, schedule=Timetable(rest=None))
    assert [round(event.time, 3) for event in run.trace.select("invoke")] == [0.1, 0.6]
    assert run.trace.now == 2.0


def test_a_script_converts_to_python_source_and_json():
    script = Script([(0.5, "c1", "n2", Put(key="x", value="1", serial=1), 0.4)], seconds=1.0)
    assert eval(repr(script), {"Script": Script, "Put": Put}) == script
    assert script.requests[0] == Request(0.5, "c1", "n2", Put(key="x", value="1", serial=1), 0.4)
    assert script.document()["requests"][0][:3] == [0.5, "c1", "n2"]


@pytest.mark.parametrize(
    "entry",
    [(0.5, "c1", "n2"), (-1, "c1", "n2", Get(key="x"), 0.4), (0.5, "c1", "n2", "get", 0.4), 7],
)
def test_a_malformed_request_is_refused_with_an_explanation(entry):
    with pytest.raises(LabkitError, match="is not a request"):
        Script([entry])
