"""Three-phase commit for the unit "All or nothing".

It is a module so that a saved test can import it.
"""

from __future__ import annotations

import os
import random
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

from labkit import Cluster, Fault, Faults
from labkit.protocols.three_phase_commit import Coordinator, Participant

COURSE = Path(__file__).parents[3]


class Alone(Participant):
    """A participant whose termination protocol wrongly ignores the other participant's state."""

    def decide(self, theirs: str) -> str:
        return "committed" if self.state == "ready" else "aborted"


def three(
    seed: int = 1, faults: Faults | None = None, participant: type[Participant] = Participant
) -> Cluster:
    """Make a cluster of agency, airline and hotel, for one transaction with three-phase commit."""
    return Cluster(
        nodes={"agency": Coordinator, "airline": participant, "hotel": participant},
        seed=seed,
        faults=faults,
    )


def deciding_alone(seed: int = 1, faults: Faults | None = None) -> Cluster:
    """Make the same cluster, with `Alone` as both participants."""
    return three(seed, faults, Alone)


def crash_agency(seed: int) -> Faults:
    """Return a crash of the coordinator at a random moment during the transaction."""
    time = round(random.Random(seed).uniform(0, 0.15), 3)
    return Faults([Fault(time, "crash", "agency")])


def two_seconds(cluster: Cluster) -> None:
    """Run until every timeout has expired."""
    cluster.run(2.0)


def run_pytest(test: str) -> None:
    """Save the source of a test in a temporary folder, run pytest on it, and print the report."""
    options = ["-qq", "-rN", "--tb=short", "--assert=plain", "--color=no"]
    command = [sys.executable, "-m", "pytest", *options]
    settings = {
        "LABKIT_COURSE": str(COURSE),
        "COLUMNS": "80",
        "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
        "PYTHONUTF8": "1",
        "PYTEST_ADDOPTS": "",  # the user's own options would change the report
    }
    with TemporaryDirectory() as folder:
        Path(folder, "test_counterexample.py").write_text(test, encoding="utf-8")
        process = subprocess.run(
            command, cwd=folder, env=os.environ | settings, capture_output=True, encoding="utf-8"
        )
    print(process.stdout + process.stderr, end="")
