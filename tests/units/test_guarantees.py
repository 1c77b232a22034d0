"""A brief search of the units' model answers. `make audit` makes the full one."""

import pytest
from click.testing import CliRunner

from labkit.cli.audit import command
from labkit.course.publish import guarantees
from tests.harness.audit import every_nth
from tests.harness.suites import COURSE, REPOSITORY
from tests.harness.units import solved, without_cap

VOTES_TWICE = """
class Voter(Voter):
    @on(RequestVote)
    def asked(self, msg, sender):
        return Vote()
"""


@without_cap
def audit_briefly(unit):
    # A notebook uses the first seeds, so others tell us more.
    options = ["--first", "840", "--seeds", "2", "--depth", "0.02"]
    return CliRunner().invoke(command, ["--unit", unit, *options], catch_exceptions=False)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("unit", every_nth(5, [unit.name for unit in COURSE.units]))
def test_the_model_answers_keep_their_guarantees(unit):
    result = audit_briefly(unit)
    assert result.exit_code == 0, result.output


@pytest.mark.usefixtures("slow")
def test_the_audit_reports_a_broken_model_answer(monkeypatch):
    broken_names = solved("raft-election", VOTES_TWICE)
    monkeypatch.setattr(guarantees, "solved_names", lambda unit, **options: broken_names)
    result = audit_briefly("raft-election")
    assert result.exit_code == 1
    assert "voted for both" in result.output.partition("adversary (Voter)")[2]


def test_every_file_of_guarantees_belongs_to_a_unit():
    files = set((REPOSITORY / "solutions/units").rglob("*.py"))
    assert files <= {unit.guarantees for unit in COURSE.units}
