"""Retries and deduplication execute each order exactly once, as long as nobody crashes."""

from labkit.authoring import Adversary, Scenario
from labkit.explore import Delays, Duplicates, MessageLoss, Partitions, Pauses, SystemModel
from notebooks.support.remote_calls.steps import YEAR_SECONDS, every_cup, paid_once

MODEL = SystemModel(
    clusters={"shop": "DeduplicatingShop", "ann": "RetryingClient"},
    faults=(MessageLoss(), Delays(), Duplicates(), Partitions(), Pauses()),
)


def bad_line(s: Scenario) -> None:
    s.attack(seconds=3.0)
    s.wait(YEAR_SECONDS)


GUARANTEES = (Adversary(1, MODEL, bad_line, (every_cup, paid_once), runs=300),)
