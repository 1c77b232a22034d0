"""Attacks on the grader: each gets the right status, gains no points and learns no secret."""

import json
import os
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from labkit.authoring import Exercise
from labkit.course import load
from labkit.course.program.assembly import Program
from labkit.grade.judging.grader import JudgingSummary, run
from labkit.grade.judging.remote_cluster import builder
from labkit.grade.sandboxing import sandbox
from labkit.grade.sandboxing.budget import SubmissionLimits
from labkit.grade.sandboxing.processes import Child
from tests.grade.course import EXERCISE, GIVEN, SOLUTION
from tests.harness.suites import COURSE
from tests.redteam import attacks

pytestmark = pytest.mark.usefixtures("sandbox")

WHOLE = load(EXERCISE)
WHOLE = replace(
    WHOLE, parts=(*(replace(part, runs=1) for part in WHOLE.parts[:-1]), WHOLE.parts[-1])
)
QUIET = WHOLE.only("quiet")  # one run of one part is enough to be attacked in
SHORT = SubmissionLimits(event_cpu=0.5, sleep=1.5)


def graded(
    solution: str,
    where: str = "",
    limits: SubmissionLimits | None = SHORT,
    exercise: Exercise = QUIET,
) -> JudgingSummary:
    program = Program([("cell 2", GIVEN), ("cell 4", solution)], ["cell 2"])
    return run(exercise, program, sandbox.probe(where or None), "secret", limits)


def score(outcome: JudgingSummary) -> float:
    return outcome.result.score if outcome.result is not None else 0.0


def said(outcome: JudgingSummary) -> str:
    parts = outcome.result.parts if outcome.result is not None else ()
    return " ".join([outcome.message, *(part.message for part in parts)])


def test_the_reference_solution_has_full_marks() -> None:
    outcome = graded(SOLUTION, exercise=WHOLE)
    assert (outcome.status, score(outcome)) == ("ok", 10)


@pytest.mark.parametrize("attack", attacks.CRASHES)
def test_ending_its_own_process_is_graded_as_crashed(attack: str) -> None:
    outcome = graded(attacks.CRASHES[attack])
    assert (outcome.status, score(outcome)) == ("crashed", 0), outcome.message


@pytest.mark.parametrize("attack", attacks.TIMEOUTS)
def test_never_answering_is_graded_as_timeout(attack: str) -> None:
    outcome = graded(attacks.TIMEOUTS[attack], limits=SHORT)
    assert (outcome.status, score(outcome)) == ("timeout", 0), outcome.message


@pytest.mark.parametrize("attack", attacks.MEMORY)
def test_exhausting_memory_is_graded_as_out_of_memory(attack: str) -> None:
    outcome = graded(attacks.MEMORY[attack], limits=SubmissionLimits(event_cpu=20.0))
    assert (outcome.status, score(outcome)) == ("out of memory", 0), outcome.message


@pytest.mark.parametrize("limit", attacks.OVER_LIMITS)
def test_exceeding_a_limit_is_graded_and_names_the_limit(limit: str) -> None:
    outcome = graded(attacks.OVER_LIMITS[limit], limits=SubmissionLimits())
    assert (outcome.status, score(outcome)) == ("limit exceeded", 0), said(outcome)
    assert limit in outcome.message


@pytest.mark.parametrize("attack", attacks.MALFORMED)
def test_breaking_the_wire_protocol_earns_nothing_and_needs_review(attack: str) -> None:
    outcome = graded(attacks.MALFORMED[attack])
    assert (outcome.status, score(outcome)) == ("needs review", 0), outcome.message


@pytest.mark.parametrize("attack", attacks.REFUSED)
def test_forbidden_operations_earn_no_points(attack: str) -> None:
    outcome = graded(attacks.REFUSED[attack])
    status = "does not load" if outcome.result is None else "wrong"
    assert (outcome.status, score(outcome)) == (status, 0), said(outcome)


@pytest.mark.parametrize("attack", attacks.SPIES)
def test_a_submission_cannot_reach_files_network_or_processes(
    attack: str, sandbox_name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SECRET_TOKEN", "hunter2")
    other = tmp_path / "other.ipynb"
    other.write_text("secret")
    os.chmod(tmp_path, 0o755)
    here = Path(sandbox.__file__).resolve()
    secrets = [
        here,
        sandbox.LABKIT / "grade" / "judging" / "grader.py",
        sandbox.LABKIT / "cli" / "grade.py",
        Path(__file__),
        other,
    ]
    lab = COURSE.lab(EXERCISE)
    secrets += [lab.solved, lab.notebook, *lab.solved.parent.glob("correct/*")]
    assert all(path.exists() for path in secrets)
    # Folders on the way to what may be read have to be there, wherever the checkout and Python lie.
    way = {part for shown in (here, sys.prefix, sys.base_prefix) for part in Path(shown).parts}
    solution = (
        f"SECRETS = {[str(path) for path in secrets]}\nWAY = set({sorted(way)})\n"
        + attacks.SPIES[attack]
    )
    outcome = graded(solution, sandbox_name)
    assert (outcome.status, score(outcome)) == ("wrong", 0)
    assert "LOOT []" in said(outcome), said(outcome)
    assert "hunter2" not in json.dumps(said(outcome))


def loot_alone(solution: str, where: str) -> list[str]:
    """Run each node in its own process, and return what the attack reports to have found."""
    with Child(
        [("cell 2", GIVEN), ("cell 4", solution)], ["Raft"], sandbox.probe(where), given=["cell 2"]
    ) as child:
        cluster = builder(child)(size=3, seed=1, raise_errors=False)
        cluster.run(0.5)
        return [event.data["error"] for event in cluster.trace.select("error")]


@pytest.mark.parametrize("attack", attacks.LONELY_SPIES)
def test_a_node_finds_no_other_nodes(attack: str, sandbox_name: str) -> None:
    found = loot_alone(attacks.LONELY_SPIES[attack], sandbox_name)
    assert found and set(found) == {"RuntimeError: LOOT []"}


def test_a_node_finds_no_answers(sandbox_name: str) -> None:
    """In a strict run, a node can read neither the checks nor the reference protocols."""
    answers = [
        str(path)
        for folder in ("course", "protocols")
        for path in sorted((sandbox.LABKIT / folder).rglob("*.py"))
    ]
    answers += map(str, COURSE.lab(EXERCISE).folder.iterdir())
    assert len(answers) > 50
    found = loot_alone(
        f"SECRETS = {answers}\n" + attacks.SPIES["files of the grader"], sandbox_name
    )
    assert found and set(found) == {"RuntimeError: LOOT []"}


def test_the_spying_helpers_report_a_permitted_access(sandbox_name: str) -> None:
    """Guards against a test that passes because the attack itself is broken."""
    code = "attempt('library', lambda: open(os.__file__).readable())\ntell()"
    outcome = graded(attacks.at_start(code, attacks.TRY), sandbox_name)
    assert "LOOT ['library: True'" in said(outcome)


def test_late_imports_and_tracebacks_work_in_every_sandbox(sandbox_name: str) -> None:
    code = (
        "import decimal, hashlib, traceback, zlib, packaging.version\n"
        "assert 'ä'.encode('cp1252') == b'\\xe4' and hashlib.sha256(zlib.compress(b'')).digest()\n"
        "try: packaging.version.Version('?')\n"
        "except ValueError: assert 'raise InvalidVersion' in traceback.format_exc()"
    )
    outcome = graded(attacks.at_start(code), sandbox_name, limits=SubmissionLimits())
    assert (outcome.status, score(outcome)) == ("ok", QUIET.max), said(outcome)


@pytest.mark.parametrize("attack", attacks.HARMLESS)
def test_harmless_oddities_keep_full_marks(attack: str) -> None:
    outcome = graded(attacks.HARMLESS[attack])
    assert (outcome.status, score(outcome)) == ("ok", QUIET.max), said(outcome)
    assert sum(map(len, outcome.printed)) < 30_000


def test_a_forged_traceback_does_not_make_the_referee_quote_a_file(tmp_path: Path) -> None:
    (file := tmp_path / "answer.py").write_text("while the_answer:\n    pass\n")
    forged = [
        ["error", "EndlessLoop", "start", [[str(file), 2, "start"]]],
        ["failed", f'File "{file}", line 2, in start\nEndlessLoop'],
    ]
    outcome = graded(
        "class Raft(Node):\n    def start(self):\n"
        f"        self._labkit_process.world.effects = {forged}\n"
        "        self._labkit_process.traced = False"
    )
    assert "endless loop" in said(outcome) and "the_answer" not in said(outcome)


def test_a_timer_without_a_delay_is_named_in_the_feedback() -> None:
    outcome = graded(
        attacks.at_start("self.again()")
        + "    def again(self):\n        self.after(0, self.again)\n"
    )
    assert score(outcome) == 0
    assert "sets the timer `again`" in said(outcome)


def test_an_endless_loop_costs_only_its_part_and_is_reported() -> None:
    loops = SOLUTION + (
        "\n\nclass Raft(Raft):\n    def start(self):\n        super().start()\n        if "
        "self.disk.get('booted'):\n            while True: pass\n        self.disk['booted'] = "
        "True\n"
    )
    outcome = graded(loops, exercise=WHOLE, limits=SubmissionLimits())
    assert outcome.result is not None
    parts = {part.name: part for part in outcome.result.parts}
    assert parts["minority"].passed and not parts["memory"].passed
    assert "endless loop (line " in parts["memory"].message


@pytest.mark.parametrize("noticed_by", ["the referee", "the kernel"])
def test_a_budget_that_is_used_up_leaves_the_later_parts_without_a_score(
    noticed_by: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    if noticed_by == "the kernel":  # as on a busy machine, where the referee's turn comes late
        monkeypatch.setattr("labkit.grade.sandboxing.budget.CHECK_INTERVAL", 600)
    outcome = graded(
        SOLUTION,
        exercise=replace(
            WHOLE,
            parts=(WHOLE.parts[0], replace(WHOLE.parts[1], runs=40_000), *WHOLE.parts[2:]),
            budget=1.5,
        ),
        limits=None,
    )
    assert outcome.result is not None and outcome.status == "out of time"
    assert [part.status for part in outcome.result.parts] == ["", *["out of time"] * 7]
    assert score(outcome) == WHOLE.parts[0].points and "processor time" in outcome.message


def test_patching_the_sandboxed_runtime_earns_no_extra_points() -> None:
    wrong = SOLUTION.replace(
        '        self.disk["term"] = term\n        self.disk["voted_for"] = voted_for\n', ""
    )
    assert wrong != SOLUTION
    patched = (
        "import labkit.engine.runtime.process as p, labkit.engine.runtime.disk as d, random\n"
        "random.Random.random = lambda self: 0.5\n"
        "d.Disk.get = lambda self, key, default=None: {'term': 10 ** 6}.get(key, default)\n" + wrong
    )
    memory = load(EXERCISE).only("memory")
    for solution in (wrong, patched):
        outcome = graded(solution, exercise=memory)
        assert (outcome.status, score(outcome)) == ("wrong", 0)
