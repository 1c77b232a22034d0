"""nest_asyncio2 in a kernel, as the unit on sockets applies it."""

from pathlib import Path

import pytest

from tests.harness.kernels import GENERATIONS, kernel

SLEEPERS = """
import asyncio
import nest_asyncio2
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
    with kernel(version, tmp_path) as running:
        running.run(SLEEPERS)
        cells = [  # all queued at once, as by Run All
            running.start("nest_asyncio2.apply(); print(asyncio.run(asyncio.sleep(0.1, 'tea')))"),
            running.start("print(digest() == before)"),
        ]
        for cell in cells:
            running.ended(cell)
        assert list(map(running.printed, cells)) == ["tea\n", "True\n"]
