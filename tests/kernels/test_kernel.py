"""Outputs that a cell replaces while it runs."""

from types import SimpleNamespace

import pytest

from labkit import kernel

IN_VS_CODE = {"__vsc_ipynb_file__": "lab.ipynb"}


@pytest.mark.parametrize(
    ("names", "expected"),
    [(IN_VS_CODE, ["wait", "a", "b", "wait", "c"]), ({}, ["a", "b", "c"])],
)
def test_only_vs_code_gets_time_to_clear_a_cell_and_only_once(names, expected, monkeypatch):
    calls = []
    shell = SimpleNamespace(user_ns=names, execution_count=1)
    monkeypatch.setattr(kernel, "shell", lambda: shell)
    monkeypatch.setattr(kernel, "time", SimpleNamespace(sleep=lambda _: calls.append("wait")))
    monkeypatch.setattr("IPython.display.display", lambda content, **_: calls.append(content))

    kernel.display_replaceable("a")
    kernel.display_replaceable("b")
    shell.execution_count = 2
    kernel.display_replaceable("c")
    assert calls == expected
