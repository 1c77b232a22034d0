"""Once the faults have ended, the listener's alarm sounds exactly if the boat is gone."""

from labkit.authoring import Adversary, Past, Rule, Scenario, Violation
from labkit.explore import Crashes, Delays, MessageLoss, NodeLoss, Partitions, SystemModel
from notebooks.support.failure_detection.steps import MAX_DELAY, TIMEOUT

MODEL = SystemModel(
    clusters={"boat": "Beacon", "guard": "Listener"},
    faults=(
        Crashes(downtime=(0.0, 2 * TIMEOUT)),
        NodeLoss(of=("Beacon",)),
        MessageLoss(),
        Partitions(),
        Delays(),
    ),
    latency=(0.2, MAX_DELAY),
)

eventually_right = Rule("Eventually right", "The alarm says whether the boat is down.", "liveness")


@eventually_right.on_end
def _wrong_alarm(past: Past) -> Violation | None:
    is_down = "boat" not in past.up
    if past.state["guard"]["alarm"] == is_down:
        return None
    text = "a lost boat is not missed" if is_down else "the alarm sounds for a healthy boat"
    return Violation(text, ["guard"])


def voyage(s: Scenario) -> None:
    s.attack(seconds=6 * TIMEOUT)
    s.wait(2 * TIMEOUT, 4 * TIMEOUT)


GUARANTEES = (Adversary(1, MODEL, voyage, (eventually_right,), runs=500),)
