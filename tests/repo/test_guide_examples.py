"""The Python examples run, in the guides that have no test of their own."""

import json
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

import labkit
from labkit.authoring import Attempt
from labkit.check import History, linearizable
from labkit.protocols.raft import RaftLog
from labkit.view import Replay
from tests.harness.suites import REPOSITORY


def examples(guide: str) -> list[str]:
    page = (REPOSITORY / "docs" / f"{guide}.md").read_text("utf-8")
    found = re.findall(r"^```python\n(.*?)^```", page, re.DOTALL | re.MULTILINE)
    assert found
    return found


@pytest.mark.parametrize("guide", ["trace", "views", "members"])
def test_the_examples_run_on_a_cluster(
    guide: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    cluster = labkit.Cluster(RaftLog, size=3, seed=1)
    cluster.run(0.4)
    names: dict[str, Any] = {
        "__name__": "guide",
        "labkit": labkit,
        "cluster": cluster,
        "trace": cluster.trace,
    }
    names |= {one.__name__: one for one in (labkit.Node, History, linearizable, Replay)}
    for example in examples(guide):
        exec(example, names)


def test_the_challenge_of_the_guide_can_be_solved() -> None:
    (example,) = [code for code in examples("write-a-unit") if "CHALLENGES" in code]
    names: dict[str, Any] = {}
    exec(example, names)
    attempt = Attempt(*names["CHALLENGES"])
    assert attempt.achievement is None
    attempt.solve()
    assert attempt.achievement is not None


@pytest.mark.usefixtures("slow")
def test_the_players_rally_over_tcp() -> None:
    # the second needs IPython and a server of the reader's own
    over_tcp, _, players = examples("real-network")
    names: dict[str, Any] = {"__name__": "__main__"}
    exec(players + over_tcp, names)
    assert "rally 1" in [event.data for event in names["cluster"].trace.select("note")]


@pytest.mark.usefixtures("subprocesses")
@pytest.mark.parametrize(
    ("number", "command", "asked", "answer"),
    [
        (0, ["node.py"], {"type": "read"}, {"type": "read_ok", "value": 0}),
        (
            1,
            ["-m", "labkit.cli", "maelstrom", "serve", "node.py:EchoNode"],
            {"type": "echo", "echo": 7},
            {"echo": 7},
        ),
    ],
)
def test_the_maelstrom_nodes_answer(
    number: int, command: list[str], asked: dict, answer: dict, tmp_path: Path
) -> None:
    (tmp_path / "node.py").write_text(examples("maelstrom")[number], "utf-8")
    bodies = [
        {"type": "init", "node_id": "n0", "node_ids": ["n0"], "msg_id": 1},
        asked | {"msg_id": 2},
    ]
    lines = "".join(json.dumps({"src": "c1", "dest": "n0", "body": body}) + "\n" for body in bodies)
    done = subprocess.run(
        [sys.executable, *command], input=lines, capture_output=True, text=True, cwd=tmp_path
    )
    assert (
        json.loads(done.stdout.splitlines()[-1])["body"].items()
        >= (answer | {"in_reply_to": 2}).items()
    )
