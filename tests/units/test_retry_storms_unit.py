"""The problem of the unit on retry storms."""

import pytest

from tests.harness.units import solved


@pytest.mark.usefixtures("sweep")
@pytest.mark.parametrize(
    ("settings", "recovers"),
    [
        ({"RATE": 4.0, "RETRIES": 2}, False),
        ({"RATE": 4.0, "RETRIES": 1}, True),
        ({"RATE": 4.0, "RETRIES": 2, "BACKOFF": 1.0}, False),
        ({"RATE": 7.0, "BUDGET": 0.25}, True),
        ({"RATE": 9.0, "BUDGET": 0.25}, False),
    ],
)
def test_problem_1_the_service_recovers_if_the_attempts_fit_its_capacity(settings, recovers):
    names = solved("retry-storms")
    apps = type("Apps", (names["Apps"],), settings)
    _, _, successes = names["outage"](apps, seconds=150, pause=8)
    assert (successes[-1] > successes[-30]) == recovers
