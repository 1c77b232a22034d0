"""nest_asyncio2 in a kernel, as the unit on sockets applies it."""

from pathlib import Path

import pytest

from labkit.catalog import cells
from tests.harness.kernels import GENERATIONS, kernel
from tests.harness.suites import COURSE

(UNIT,) = (unit for unit in COURSE.units if unit.name == "sockets")
# The rest of this cell runs in a round of the event loop that has other callbacks still to run.
# That is common under Run All. If a nested loop takes them, the unpatched round ends the kernel.
IN_A_BUSY_ROUND = """
loop = asyncio.get_running_loop()
wakeup = loop.create_future()
loop.call_soon(lambda: (wakeup.set_result(None), [loop.call_soon(int) for _ in range(100)]))
await wakeup
"""
SLEEPERS = """
import asyncio
from labkit import Cluster, Node

class Sleeper(Node):
    async def start(self):
        while True:
            await asyncio.sleep(self.random.random())
            self.note("awake")

def digest():
    cluster = Cluster(Sleeper, size=3, seed=1)
    cluster.run(5.0)
    return cluster.trace.digest()

before = digest()
"""


@pytest.mark.xdist_group("kernels")
@pytest.mark.parametrize("version", ["6.31.0", "7.4.0"])
@pytest.mark.usefixtures("subprocesses")
def test_the_patch_lets_asyncio_run_in_a_cell_and_changes_no_simulation(
    version: str, tmp_path: Path
) -> None:
    if not (GENERATIONS / version).is_dir():
        pytest.skip(f"ipykernel {version} is not in {GENERATIONS}: run `make dev`")
    (source,) = (cell.source for cell in cells.read(UNIT.solved).cells if cell.id == "script")
    with kernel(version, tmp_path) as running:
        running.run(SLEEPERS)
        requests = [  # all queued at once, as by Run All
            running.start(IN_A_BUSY_ROUND + source),
            running.start("await asyncio.sleep(0.1); print(digest() == before)"),
        ]
        for request in requests:
            running.ended(request)
        patched, simulated = map(running.printed, requests)
    assert "running event loop\nwith the patch: tea is ready" in patched and simulated == "True\n"
