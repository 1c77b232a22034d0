"""`labkit check` repeats no run that the same file has passed."""

import json
import math
import sys
from pathlib import Path

import pytest
from msgspec.structs import replace

from labkit.authoring.hunts import Finding
from labkit.authoring.measure import Measurement
from labkit.authoring.survived import Survived
from labkit.catalog import import_file
from labkit.course.files import versions
from labkit.course.notebook import kept_code, progress, terminal
from labkit.course.notebook.passed_runs import Passes, PassesOfFile
from labkit.course.program.assembly import Program
from labkit.engine.stdlib.quiet import Muted
from labkit.explore.runs.repeatability import HASH_SEED
from labkit.explore.searches.batches import RunReport
from labkit.explore.searches.search import RunSummary
from tests.course.notebook.test_source_files import FILE, write
from tests.harness.courses import labkit, replace_in
from tests.harness.staged_lab import PARTS, new_student, write_lab


@pytest.fixture(scope="module")
def lab(slow, tmp_path_factory):
    return write_lab(tmp_path_factory.mktemp("staged") / "course")


@pytest.fixture(autouse=True)
def _in_the_course(lab, monkeypatch):
    monkeypatch.setenv("PYTHONHASHSEED", HASH_SEED)
    monkeypatch.setattr(sys, "path", list(sys.path))
    monkeypatch.chdir(lab.root)
    saved = {file: file.read_bytes() for file in (lab.notebook, lab.folder / "checks.py")}
    with new_student(lab):
        yield
    for file, content in saved.items():
        file.write_bytes(content)


def check(lab, *options):
    """Return the report of `labkit check`, and the parts whose runs it has made."""
    runs = import_file(lab, "checks").RUNS
    runs.clear()
    return labkit("check", "first", *options).stdout, list(runs)


def add_comment(lab, monkeypatch):
    replace_in(FILE, "class Client", "# A comment\nclass Client")


def edit(lab, monkeypatch):
    replace_in(FILE, "class Client(Node):", "class Client(Node):\n    TIMEOUT = 1\n")


def change_lab(lab, monkeypatch):
    replace_in(lab.folder / "checks.py", "RUNS = []", "UNUSED = 1\nRUNS = []")


def change_build(lab, monkeypatch):
    build = f"{versions.labkit_version()}0"
    monkeypatch.setattr(versions, "labkit_version", lambda: build)


def change_python(lab, monkeypatch):
    monkeypatch.setattr(sys, "version", f"{sys.version} and more")


def damage_record(lab, monkeypatch):
    (record,) = Path(progress.FOLDER).glob("PassesOfFile-*")
    record.write_text("{")


@pytest.mark.parametrize(
    "change", [add_comment, edit, change_lab, change_build, change_python, damage_record]
)
def test_a_pass_survives_only_a_change_that_cannot_affect_a_run(change, lab, monkeypatch):
    write()
    check(lab)
    change(lab, monkeypatch)
    _, runs = check(lab)
    # One run is made twice to see that it is repeatable, and another is pictured.
    assert (set(runs) == set(PARTS)) == (change is not add_comment)


def test_remembered_runs_give_the_same_report_and_a_failure_is_made_again(lab):
    write("lean slow", "adversary wrong")
    first_report, _ = check(lab, "--all-parts")
    second_report, runs = check(lab, "--all-parts")
    assert set(runs) == {"lean", "adversary"}  # The first failure is tried for repeatability.
    assert "of 14" in first_report
    assert [line for line in first_report.splitlines() if line not in second_report] == []


def test_submit_makes_its_further_runs_after_a_remembered_pass(lab):
    write("safe rare")
    assert "the bug is" not in check(lab)[0]
    assert "the bug is safe rare" in check(lab, "--submit")[0]


@pytest.mark.parametrize(
    ("before", "in_start"),
    [
        ("boots = []", "boots.append(1)"),
        ("import sys", "sys.n = self.n = vars(sys).get('n', 0) + 1"),
    ],
    ids=["outside state", "unrepeatable"],
)
def test_no_pass_is_kept_if_a_seed_may_give_another_run(before, in_start, lab, monkeypatch):
    monkeypatch.setattr(sys, "n", 0, raising=False)
    source = write().read_text().replace("class Server", f"{before}\nclass Server")
    FILE.write_text(f"{source}        {in_start}\n")
    check(lab)
    assert kept_code.parts_with_points("first")
    assert progress.load(PassesOfFile, "first") is None


@pytest.mark.parametrize(
    "outcome",
    [Measurement(math.inf, {("Ping", "n1"): 0.5}), Finding("Proof", "a lost write"), None],
)
def test_a_stored_run_keeps_its_outcome_and_what_was_muted(outcome):
    program = Program([("file", "x = 1")], is_file=True)
    summary = RunSummary(seed=3, events=9, violation=None, ended="", undecided="")
    observation = outcome, Survived(runs=1, crashes=2)
    passes = Passes("first", program, {progress.RECORDING_VARIABLE: True})
    passes.runs["lean", 3] = RunReport(summary, observation), Muted(output=True, seed=3)
    passes.store()
    assert Passes("first", program, {progress.RECORDING_VARIABLE: True}).runs == passes.runs


def test_a_damaged_notebook_costs_only_the_text_on_the_page(lab):
    notebook = json.loads(lab.notebook.read_bytes())
    del notebook["cells"][0]["metadata"]
    lab.notebook.write_text(json.dumps(notebook))
    page = terminal.write_page(lab, FILE, "<p>The report</p>").read_text("utf-8")
    assert "The report" in page and "notebook cannot be read" in page


def test_a_pass_is_not_reused_after_statements_have_changed_places(lab):
    classes = write().read_text()
    FILE.write_text(f"{classes}\nONE = 1\nTWO = 2\n")
    check(lab)
    FILE.write_text(f"{classes}\nTWO = 2\nONE = 1\n")
    _, runs = check(lab)
    assert set(runs) == set(PARTS)


def test_code_that_an_earlier_version_has_kept_under_another_key_is_not_kept_again(lab):
    write()
    check(lab)
    (kept,) = progress.load_all(kept_code.KeptCode)
    progress.delete(kept_code.KeptCode, kept.name, kept.key)
    progress.save(replace(kept, key="0" * 64, version="1.1.0rc1"))
    check(lab)
    (record,) = progress.load_all(kept_code.KeptCode)
    assert (record.key, record.file_name) == (kept.key, kept.file_name)
