"""`python -m bench.explore`: how fast the exhaustive search is, beside the bare heap loop of the
same run.
"""

import gc
import resource
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from functools import partial

from rich.console import Console
from rich.table import Table

from bench.measure import time_once
from bench.peers import BARE
from labkit.explore import Experiment, SystemModel, explore
from labkit.explore.searches.exhaustive import StateSearch
from labkit.protocols.raft import RaftElection
from tests.explore.models import paxos_register
from tests.explore.models.elections import Election, Waiting, one_leader

EVENTS = 300_000  # of the bare loop
PAXOS = 1_194_428  # what Stateright counts with three clients


def paxos(clients: int) -> int:
    experiment = Experiment(paxos_register.roles(clients))
    search = StateSearch(experiment, observer=paxos_register.Linearizable(clients))
    assert search.run() is None
    return search.states


def election(program: type, timers: int, states: int = 2_000_000) -> int:
    report = explore(
        program,
        rules=[one_leader],
        model=SystemModel(clusters=3, asynchronous=True),
        strategy="exhaustive",
        timers=timers,
        runs=states,
        progress=False,
    )
    assert report.counterexample is None, report
    return report.runs


def jobs() -> Iterator[tuple[str, Callable[[], int]]]:
    """What is measured, and the work, which returns how many states it saw."""
    yield "Paxos with registers, 2 clients (Stateright: 16,668)", partial(paxos, 2)
    yield "Paxos with registers, 3 clients (Stateright: 1,194,428)", partial(paxos, 3)
    yield "election of 3 nodes, 4 timers, all states", partial(election, Election, 4)
    yield (
        "labkit's Raft election, 3 nodes, 4 timers, first 300,000",
        partial(election, RaftElection, 4, 300_000),
    )
    yield "election with coroutines, 4 timers", partial(election, Waiting, 4)


def measure(number: int) -> None:
    """Do one job in this process, and print what came of it."""
    _, work = list(jobs())[number]
    before = time_once(BARE, 5, EVENTS)
    gc.collect()
    start = time.process_time()
    done = work()
    spent = time.process_time() - start
    bare = min(before, time_once(BARE, 5, EVENTS))
    print(done, spent, bare, resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024)


def main() -> None:
    """Measure each job in a process of its own, so that none uses another's memory."""
    table = Table(title="Exhaustive search, one core", title_justify="left", box=None)
    for heading in ("what", "states", "s", "states/s", "x bare loop", "MB"):
        table.add_column(heading, justify="left" if heading == "what" else "right")
    for number, (name, _) in enumerate(jobs()):
        command = [sys.executable, "-m", "bench.explore", str(number)]
        said = subprocess.run(
            command, capture_output=True, text=True, check=True, timeout=900
        ).stdout.split()
        done, spent, bare, memory = map(float, said)
        if "1,194,428" in name:
            assert done == PAXOS
        each = spent / done * 1e9
        cells = [
            f"{done:,.0f}",
            f"{spent:.2f}",
            f"{done / spent:,.0f}",
            f"{each / bare:,.1f}",
            f"{memory:,.0f}",
        ]
        table.add_row(name, *cells)
    Console(width=140).print(table)
    print("Seconds of processor time; `x bare loop`: how many bare heap events one state costs.")


if __name__ == "__main__":
    measure(int(sys.argv[1])) if len(sys.argv) > 1 else main()
