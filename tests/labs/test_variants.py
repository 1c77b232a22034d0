"""Every lab: correct programs pass, each mutant and cheat loses its parts and is told why, and the
stub gets nothing.

Without `--audit`, only a sample of them runs. `labkit audit` does the same with more runs.
"""

from collections.abc import Iterator

import pytest

from labkit.authoring.audit import lacks_evidence
from labkit.authoring.mutation import REFERENCE
from labkit.authoring.parts import Adversary, Part
from labkit.authoring.result_view import result_text
from labkit.authoring.soak import outcomes
from tests.harness.audit import every_nth, in_audit
from tests.harness.suites import LABS, LABS_WITH_STARTER, lab_suite
from tests.view.claims import false_claims, tell


def correct_programs_and_runs() -> Iterator[object]:
    programs = [(lab, name) for lab in LABS for name in lab_suite(lab).correct]
    # Each solved notebook checks its lab's reference, which for a lab with stages is in the audit.
    other_designs = [(lab, name, 1) for lab, name in programs if name != REFERENCE]
    yield from every_nth(10, other_designs)
    yield from (in_audit(lab, name, 3) for lab, name in programs)


def wrong_programs() -> Iterator[object]:
    """Yield all mutants and cheats. Each lab's first mutant always runs, and so do a few cheats."""
    for lab in LABS:
        first_name, *other_names = lab_suite(lab).mutants
        yield lab, first_name
        yield from (in_audit(lab, name) for name in other_names)
    yield from every_nth(20, [(lab, name) for lab in LABS for name in lab_suite(lab).cheats])


@pytest.mark.parametrize("lab", LABS)
def test_a_lab_has_many_mutants_and_each_part_is_lost_by_one(lab: str) -> None:
    suite = lab_suite(lab)
    assert len(suite.mutants) >= 6
    assert len(suite.correct) >= 2
    assert suite.cheats
    lost = {part for mutant in suite.mutants.values() for part in mutant.loses}
    assert lost == {part.name for part in suite.exercise.parts}


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("lab", "name", "runs"), list(correct_programs_and_runs()))
def test_a_correct_program_passes_every_part(lab: str, name: str, runs: int) -> None:
    suite = lab_suite(lab)
    result = suite.judge(suite.correct[name], range(runs))
    assert result.score == result.max, result_text(result)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("lab", "name"), list(wrong_programs()))
def test_a_wrong_program_loses_its_parts_and_all_that_is_said_of_it_is_true(
    lab: str, name: str
) -> None:
    suite = lab_suite(lab)
    wrong = (suite.mutants | suite.cheats)[name]
    program = suite.wrong(name)
    advice = f"If the lab's runs have changed, run `labkit audit --find-seeds {lab}`."
    told = False
    for part in wrong.loses:
        seed = suite.known_seed(wrong, part)
        if isinstance(suite.part(part), Part):
            run = suite.run(program, part, seed)
            if not told:
                told = True
                assert not false_claims(run.trace, tell(run.trace)[:60])
            if run.violation is not None:
                assert wrong.is_expected(part, run.violation.cause), (run.violation, advice)
                assert not lacks_evidence(suite, part, run.violation), run.violation
                continue
        (result,) = suite.judge(program, [seed], [part]).parts
        assert suite.is_caught(wrong, result), (result.told, advice)


@pytest.mark.parametrize("lab", LABS)
def test_a_simulated_lab_ends_with_an_adversary(lab: str) -> None:
    exercise = lab_suite(lab).exercise
    # those are model-checked, their answers are data, or the student writes the adversary
    if lab not in ("history-golf", "mutual-exclusion", "choose", "bug-hunt"):
        assert (
            isinstance(exercise.parts[-1], Adversary)
            and 0.2 <= exercise.parts[-1].points / exercise.max <= 0.3
        )


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("lab", every_nth(10, LABS))
def test_the_scenarios_of_a_lab_stay_within_its_model(lab: str) -> None:
    assert not [
        one for one in outcomes(lab_suite(lab), REFERENCE, range(1, 2), depth=0.4) if one.failures
    ]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("name", [lab for lab in LABS if lab not in LABS_WITH_STARTER])
def test_the_untouched_stub_gets_nothing_and_is_told_why(name: str) -> None:
    result = lab_suite(name).judge(lab_suite(name).stub, range(1))
    assert result.score == 0, result_text(result)
    told = (
        "NotImplementedError",
        "You have not written a history yet",
        "You have not written a schedule yet",
        "You have not chosen a design yet",
        "lacks the attributes",
    )
    assert any(said in result.parts[0].message for said in told)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("lab", ["primary-backup", "replicated-store"])
def test_the_clerks_that_an_adversary_adds_are_within_its_model(lab: str) -> None:
    suite = lab_suite(lab)
    run = suite.run(suite.solution, "adversary", 6)
    additions = [fault for fault in run.faults if fault.action == "add"]
    assert additions
    assert not any(map(suite.part("adversary").model.forbids, additions))


def test_the_capstone_does_not_keep_restarting_servers_that_cannot_boot() -> None:
    program = "class Server(Replica):\n    def start(self):\n        raise NotImplementedError"
    run = lab_suite("sharded-store").run(program, "together", 0)
    assert len(list(run.trace.select("start"))) < 200
