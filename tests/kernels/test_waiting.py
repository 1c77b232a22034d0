"""Real sockets in a function that cannot await: `labkit.transport.wait` in a kernel, whose loop is
running already.
"""

from pathlib import Path

import pytest

from labkit import Cluster, Node
from labkit.transport import wait
from tests.harness.kernels import GENERATIONS, kernel

CAFE = """
import asyncio
from labkit import Cluster, Node
from labkit.transport import wait

async def listen(reader, writer):
    while order := await reader.readline():
        writer.write(order.upper())
    writer.close()

cafe = await asyncio.start_server(listen, "127.0.0.1", 0)

async def ask(order):
    reader, writer = await asyncio.open_connection(*cafe.sockets[0].getsockname())
    writer.write(order.encode() + b"\\n")
    answer = await reader.readline()
    writer.close()
    return answer.decode().strip()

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
def test_a_plain_function_waits_for_a_server_in_the_same_notebook(
    version: str, tmp_path: Path
) -> None:
    if not (GENERATIONS / version).is_dir():
        pytest.skip(f"ipykernel {version} is not in {GENERATIONS}: run `make dev`")
    with kernel(version, tmp_path) as running:
        running.run(CAFE)
        cells = [  # all queued at once, as by Run All
            running.start("print([wait(ask(order)) for order in ('tea', 'cake')])"),
            running.start("print(await ask('coffee'))"),
            running.start("%timeit -n 2 -r 1 wait(ask('tea'))"),
            running.start("print(digest() == before)"),
        ]
        for cell in cells:
            running.ended(cell)
        first, second, timed, last = map(running.printed, cells)
        assert (first, second, last) == ("['TEA', 'CAKE']\n", "COFFEE\n", "True\n")
        assert "per loop" in timed


@pytest.mark.usefixtures("slow")
def test_a_simulated_node_is_told_to_await() -> None:
    class Impatient(Node):
        def start(self) -> None:
            wait(self.sleep(1.0))

    cluster = Cluster(Impatient, size=1, raise_errors=False)
    cluster.run(1.0)
    (error,) = cluster.trace.select("error")
    assert "cannot wait for real sockets" in error.data["error"]
