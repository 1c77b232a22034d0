"""The view works within the limits of every host.

JupyterLite has no sockets, threads, processes or large libraries, and Colab's widgets get no binary
buffers.
"""

import asyncio
import json
import subprocess
import sys

import pytest

from labkit import Cluster
from tests.view.election import Raft
from tests.view.test_live import FakeView

# As in a browser, these modules can be imported (asyncio needs them), but using them fails.
PROGRAM = """
import asyncio, os, socket, subprocess, sys, threading

def missing(*arguments, **options):
    raise RuntimeError("this is not possible in a browser")

class Wall:
    def find_spec(self, name, path=None, target=None):
        if name.split(".")[0] in ("numpy", "matplotlib", "multiprocessing"):
            raise ImportError(f"{name} is not installed here")

sys.meta_path.insert(0, Wall())
socket.socket.__init__ = subprocess.Popen.__init__ = threading.Thread.start = os.fork = missing

from labkit import Cluster, Trace
from labkit.protocols.raft import RaftLog
from labkit.protocols.sessions import Put
from labkit.view import Replay

cluster = Cluster(RaftLog, size=3, seed=1)
cluster.run(1.0)
cluster.client("c1").invoke("n1", Put(key="x", value=1, serial=1))
cluster.crash("n2")
cluster.run(1.0)

assert "crashed" in cluster._repr_mimebundle_()["text/html"]
assert "<iframe" in Replay(cluster.trace).fragment()
cluster.trace.save(sys.argv[1])
assert Trace.open(sys.argv[1]).digest() == cluster.trace.digest()
print("ran", sorted(sys.modules.keys() & {"numpy", "matplotlib", "multiprocessing"}))
"""


@pytest.mark.usefixtures("subprocesses")
def test_cluster_runs_and_displays_without_sockets_threads_or_processes(tmp_path):
    command = [sys.executable, "-c", PROGRAM, str(tmp_path / "run.json")]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stderr
    assert result.stdout.strip() == "ran []"


def test_kernel_messages_are_json_without_buffers():
    async def talk():
        cluster = Cluster(Raft, size=3, seed=1)
        view = FakeView(cluster, asyncio.get_running_loop(), speed=0.25)
        for message in (
            {"type": "hello", "have": 0},
            {"type": "advance", "to": 0.5, "have": 0},
            {"type": "pull", "have": 0},
        ):
            view.answer(message)
        state = {
            name: value
            for name, value in view.get_state().items()
            if name not in ("layout", "tabbable", "tooltip")
        }
        return json.dumps(view.sent) + json.dumps(state)

    assert '"columns"' in asyncio.run(talk())
