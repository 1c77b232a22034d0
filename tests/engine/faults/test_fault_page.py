"""The code in docs/faults.md runs."""

import re
from pathlib import Path

import pytest

from labkit import Cluster, Fault, Faults, latency
from labkit.engine.data.kinds import FAULTS, MESSAGE_ACTIONS
from labkit.engine.faults.message_faults import in_flight
from labkit.protocols.raft import RaftElection

PAGE = (Path(__file__).parents[3] / "docs" / "faults.md").read_text(encoding="utf-8")
NAMES = {
    "Cluster": Cluster,
    "Fault": Fault,
    "Faults": Faults,
    "latency": latency,
    "Raft": RaftElection,
}


def n1_sends_to_n2(cluster):
    return any(one[:3] == ("n1", "n2", "AppendEntries") for one in in_flight(cluster.network))


@pytest.mark.usefixtures("slow")
def test_every_line_of_code_in_the_docs_runs():
    done = set()
    rows = re.findall(r"^\|[^|]*\|([^|]*)\|", PAGE, flags=re.MULTILINE)
    lines = [
        code
        for row in rows
        for code in re.findall(r"`((?:cluster\.|Fault\(|Cluster\()[^`]*)`", row)
    ]
    for code in lines:
        # Raft does not survive a full disk.
        cluster = Cluster(RaftElection, size=5, seed=7, raise_errors=False)
        cluster.run(0.1)
        if any(code.startswith(f"cluster.{action}(") for action in MESSAGE_ACTIONS):
            cluster.run(until=n1_sends_to_n2, limit=5)
        if code.startswith("cluster.redeliver("):
            cluster.keep_messages()
            cluster.run(1.0)
        result = eval(code, NAMES | {"cluster": cluster})
        if isinstance(result, Fault):
            Cluster(RaftElection, size=5, faults=[result]).run(1.0)
        cluster.run(0.5)
        done |= {fault.action for fault in cluster.faults}
    assert len(lines) > 30
    assert done == set(FAULTS), "each fault needs an example in a table of docs/faults.md"


@pytest.mark.usefixtures("slow")
def test_the_example_in_the_docs_runs():
    (program,) = re.findall(r"```python\n(.*?)```", PAGE, flags=re.DOTALL)
    exec(program, dict(NAMES))
