"""`labkit concept` lays out a concept that works, and refuses names that can't be used."""

from pathlib import Path

import pytest
from click.testing import CliRunner
from labkit.course.sample import mistakes, protocol, scenarios

from labkit.authoring.mutation import Trial
from labkit.cli import main
from labkit.course.scaffold import SAMPLE, lay_out
from labkit.errors import LabkitError


def test_the_sample_passes_and_its_mistakes_are_caught() -> None:
    tried = Trial(scenarios.exercise, mistakes=mistakes.MISTAKES, names={**vars(protocol), **vars(scenarios)})
    assert tried.judge(tried.solution, range(3)).score == 1
    for name, mistake in tried.mistakes.items():
        violation = tried.run(tried.wrong(name), "storm", mistake.seed).violation
        assert mistake.loses["storm"] in str(violation)


def test_the_new_files_are_the_sample_under_the_new_name(tmp_path: Path) -> None:
    written = lay_out("token_ring", "A token that goes around", tmp_path)
    assert {file.name for file in written} == {file.name for file in SAMPLE.glob("*.py")}
    text = "".join(file.read_text() for file in written)
    assert "labkit.concepts.token_ring.protocol" in text and '"token-ring", "A token that goes around"' in text
    assert "sample" not in text


@pytest.mark.parametrize("name", ["token-ring", "2pc", "Raft", ""])
def test_a_name_that_no_module_can_have_is_refused(name: str, tmp_path: Path) -> None:
    with pytest.raises(LabkitError, match="can't name a folder of Python files"):
        lay_out(name, "", tmp_path)


def test_a_concept_that_is_there_is_left_alone() -> None:
    result = CliRunner().invoke(main, ["concept", "paxos"])
    assert result.exit_code == 2 and "is there already" in result.output
