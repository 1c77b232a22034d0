"""What the report of a failure holds, and how large it is."""

import json
from html import escape

import pytest

from labkit.authoring.result import ExerciseResult
from labkit.authoring.result_view import result_html, result_text
from labkit.catalog import cells
from labkit.explore.counterexamples.help_link import (
    PAGE,
    folded_guide_html,
    guide_html,
    guide_reference,
)
from labkit.explore.counterexamples.picture import MAX_COMPRESSED_BYTES
from labkit.view import assets, shared_player
from tests.harness.courses import notebook
from tests.harness.suites import COURSE, lab_suite

MAX_NOTEBOOK_BYTES = 2_000_000


@pytest.fixture(scope="module")
def result(slow: None) -> ExerciseResult:
    suite = lab_suite("raft-election")
    source = suite.solution.replace('self.disk["voted_for"] = voted_for', "pass")
    return suite.only(["memory"]).evaluate(suite.build(source), range(20), is_interactive=True)


def test_three_of_the_largest_failures_fit_into_a_notebook(result: ExerciseResult) -> None:
    saved = json.dumps(result._repr_mimebundle_(), ensure_ascii=False)
    assert "labkit-replay" in saved
    assert "<img" in saved
    player_bytes = len(assets.packed_player())
    largest_run_bytes = MAX_COMPRESSED_BYTES * 4 / 3  # in base64
    failure_bytes = len(saved.encode()) - player_bytes + largest_run_bytes
    assert 3 * failure_bytes + shared_player.COPIES * player_bytes <= MAX_NOTEBOOK_BYTES


def test_the_evidence_precedes_the_replay_and_the_advice_follows_it(result: ExerciseResult) -> None:
    violation = result.counterexample.violation
    fact = violation.evidence[0].text
    above_replay, _, below = result_html(result).partition('class="labkit-replay"')
    assert above_replay.count(escape(violation.message)) == 1
    assert escape(fact) in above_replay
    for expected in ("debug()", "debug(step=", "When a check fails"):
        assert expected in below
    assert fact in result_text(result)


def test_the_text_is_short_and_has_the_rows_of_the_diagram(result: ExerciseResult) -> None:
    text = result_text(result)
    assert len(text.split()) < 200
    assert all(caption in text for _, caption in result.counterexample.diagram.rows())


def test_in_a_course_a_failure_links_to_the_guide(monkeypatch) -> None:
    monkeypatch.chdir(COURSE.lab("rpc").folder)
    assert 'href="../../docs/when-a-check-fails.md"' in guide_html()
    assert guide_reference().endswith(": ../../docs/when-a-check-fails.md")
    assert PAGE.as_posix() in COURSE.include


def test_elsewhere_a_failure_brings_the_guide_along(monkeypatch, tmp_path) -> None:
    monkeypatch.chdir(tmp_path)
    assert "<h2>Is it fixed?</h2>" in guide_html()
    assert "href" not in guide_html()


@pytest.mark.usefixtures("slow")
def test_the_bug_in_unit_2_shows_as_a_stale_value_in_the_step_that_the_evidence_cites() -> None:
    sources = {cell.id: cell.source for cell in cells.read(COURSE.units[1].notebook).cells}
    with notebook() as session:
        for cell_id in ("imports", "shop"):
            session.run(sources[cell_id])
        session.run(sources["stubborn"])
        counterexample = session.run(sources["retry"]).counterexample
        assert session.run('debug("retry")').case.counterexample is counterexample
    assert not counterexample.diagram.deadline, "Ann goes on making progress"
    recording = counterexample.recording
    gives_up = recording.step_at(counterexample.violation.evidence[0].seq)
    (read,) = [read for read in gives_up.reads if read.name == "self.served"]
    assert read.value == "True"
    assert recording.steps[read.writer - 1].text.startswith("receives Coffee(number=1)")


def test_an_installation_without_a_course_may_have_the_guide(monkeypatch, tmp_path) -> None:
    (tmp_path / PAGE).parent.mkdir()
    (tmp_path / PAGE).write_text("# Title\nOnly in the image.")
    monkeypatch.setattr("labkit.explore.counterexamples.help_link.PACKAGED", tmp_path)
    monkeypatch.setattr("labkit.catalog.stock.PACKAGED", tmp_path)
    assert "Only in the image." in folded_guide_html()
