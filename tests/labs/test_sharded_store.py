"""The costs of the lab sharded-store."""

import pytest

from tests.harness.suites import lab_suite
from exercises.sharded_store.rules import entries_per_transaction

RENAMED_PART = """
class Server(Server):
    def part(self, name, *arguments, **options):
        return super().part("consensus", *arguments, **options)
"""


@pytest.mark.usefixtures("slow")
def test_log_entries_count_whatever_the_part_is_called() -> None:
    suite = lab_suite("sharded-store")
    usual, renamed = (
        entries_per_transaction(suite.run(program, "together", 0).trace)
        for program in (suite.solution, f"{suite.solution}\n{RENAMED_PART}")
    )
    assert usual / 2 < renamed < 2 * usual  # The name changes the part's random numbers.
