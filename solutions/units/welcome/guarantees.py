"""Chatterboxes tolerate every fault that is repaired, and considerate villagers all but crashes."""

from labkit.authoring import Adversary, Scenario
from labkit.explore import Crashes, Delays, Duplicates, MessageLoss, Partitions, SystemModel
from notebooks.support.welcome.steps import SILENCE, everybody_hears, falls_silent

VILLAGERS = ("n1", "n2", "n3", "n4", "n5")
NETWORK_FAULTS = (MessageLoss(rate=0.9), Partitions(), Delays(), Duplicates())
CHATTY = SystemModel(dict.fromkeys(VILLAGERS, "Chatterbox"), faults=(*NETWORK_FAULTS, Crashes()))
CONSIDERATE = SystemModel(dict.fromkeys(VILLAGERS, "Considerate"), faults=NETWORK_FAULTS)


def storm(s: Scenario) -> None:
    s.attack(seconds=0.5)
    s.wait(1.0)


def storm_and_silence(s: Scenario) -> None:
    storm(s)
    s.wait(SILENCE)


GUARANTEES = (
    Adversary(1, CHATTY, storm, (everybody_hears,), runs=300),
    Adversary(1, CONSIDERATE, storm_and_silence, (everybody_hears, falls_silent), runs=500),
)
