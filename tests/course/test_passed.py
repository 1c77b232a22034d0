"""Labs build on the learner's own earlier ones."""

import inspect
from pathlib import Path
from typing import Any

import pytest
from IPython.core.interactiveshell import InteractiveShell
from labkit.concepts.raft_election import solution as raft_election
from labkit.concepts.rpc import solution

from labkit import Node
from labkit.course.prerequisites import keep
from labkit.errors import LabkitError

ASKS = "from labkit.course import earlier\nStore, Client = earlier('rpc', 'Store', 'Client')"
CELLS = [
    "class Store:\n    def apply(self, request):\n        return Reply(number=SIZE, answer='mine')",
    "SIZE = 7",
    "class Client(Node):\n    @on(Get)\n    def ask(self, msg, sender):\n        return None",
    "from labkit import Message, Node, on\nclass Get(Message):\n    key: str",
    "class Reply(Message):\n    number: int\n    answer: str",
    "print('this cell only plays'); 1 / 0",
]


def notebook(cells: list[str], then: str) -> dict[str, Any]:
    """The globals of a notebook whose cells ran in this order, after another one."""
    names: dict[str, Any] = {"__name__": "__main__", "_ih": cells}
    exec(then, names)
    return names


def test_a_lab_builds_on_our_earlier_one_until_the_learners_own_has_passed(tmp_path, monkeypatch, capsys) -> None:
    monkeypatch.chdir(tmp_path)
    assert notebook([], ASKS)["Store"] is solution.Store
    assert "builds on our rpc" in capsys.readouterr().out

    learner = notebook(CELLS, "\n".join(CELLS[i] for i in (3, 4, 1, 0, 2)))
    assert "kept in passed/rpc.py" in keep("rpc", learner)
    later = notebook([], ASKS)
    assert later["Store"]().apply(None).answer == "mine"
    assert "your own rpc" in capsys.readouterr().out


def test_only_a_notebook_builds_on_what_a_learner_has_kept(tmp_path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("passed").mkdir()
    Path("passed/rpc.py").write_text("Store = Client = None")
    names: dict[str, Any] = {"__name__": "labkit.concepts.primary_backup.solution"}
    exec(ASKS, names)
    assert names["Store"] is solution.Store


def test_an_earlier_lab_says_what_it_lacks(tmp_path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    with pytest.raises(LabkitError, match="no Shop"):
        notebook([], "from labkit.course import earlier\nearlier('rpc', 'Shop')")


def test_a_later_lab_goes_on_from_the_learners_own_text(tmp_path, monkeypatch, capsys) -> None:
    monkeypatch.chdir(tmp_path)
    shell = InteractiveShell()
    given = inspect.getsource(raft_election).partition("GIVEN = ")[0]
    shell.run_cell(f"{given}\nfrom labkit.course import continue_from", store_history=True).raise_error()
    begin = "Raft = continue_from('raft-election', 'Raft')"
    shell.run_cell(begin, store_history=True).raise_error()
    assert "our raft-election" in capsys.readouterr().out
    assert issubclass(shell.user_ns["Raft"], Node)
    assert "class RequestVote" not in shell.user_ns["_ih"][-1], "the new lab gives its own messages"

    Path("passed").mkdir()
    Path("passed/raft-election.py").write_text(
        '"""Mine."""\n\nfrom labkit import Node\n\n\n# My own idea.\nclass Raft(Node):\n    mine = True  # really\n'
    )
    shell.run_cell(begin, store_history=True).raise_error()
    assert shell.user_ns["Raft"].mine
    assert shell.user_ns["_ih"][-1] == "# My own idea.\nclass Raft(Node):\n    mine = True  # really"
    assert "your own raft-election" in capsys.readouterr().out


def test_what_is_kept_is_kept_as_it_was_written(tmp_path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    cells = [*CELLS, "# Sizes differ.\nSIZE = (\n    7  # as always\n)"]
    keep("rpc", notebook(cells, "\n".join(cells[i] for i in (3, 4, 1, 0, 2))))
    assert "# Sizes differ.\nSIZE = (\n    7  # as always\n)\n" in Path("passed/rpc.py").read_text()
