"""The capstone's scenarios."""

from tests.harness.suites import lab_suite


def test_nobody_is_blamed_when_late_crashes_take_the_majority_of_a_group() -> None:
    trial = lab_suite("sharded-store")
    assert trial.run(trial.correct["correct/asks-the-controller-when-it-is-refused"], "together", 149).violation is None


def test_the_last_customer_passes_over_a_group_that_owns_no_shard() -> None:
    trial = lab_suite("sharded-store")
    assert trial.run(trial.solution, "everything", 4415770126410300).violation is None
