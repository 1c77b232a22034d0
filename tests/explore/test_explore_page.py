"""The code in docs/explore.md runs, and gives the documented results."""

import ast
import re
from pathlib import Path

import pytest

PAGE = (Path(__file__).parents[2] / "docs" / "explore.md").read_text(encoding="utf-8")


@pytest.fixture(scope="module")
def shown():
    """Run the page's Python blocks in one namespace. Return each block's final value."""
    names: dict = {"__name__": "__main__"}
    values = []
    for program in re.findall(r"```python\n(.*?)```", PAGE, flags=re.DOTALL):
        *body, last = ast.parse(program).body
        exec(compile(ast.Module(body, []), "page", "exec"), names)
        assert isinstance(last, ast.Expr | ast.ClassDef)
        if isinstance(last, ast.Expr):
            values.append(eval(compile(ast.Expression(last.value), "page", "eval"), names))
        else:
            exec(compile(ast.Module([last], []), "page", "exec"), names)
    return names, values


@pytest.mark.usefixtures("slow")
def test_every_code_block_in_the_docs_gives_the_documented_result(shown):
    _, values = shown
    results = [value for value in values if value is not None]
    report, perfect, attacked, harsh, exhaustive, invariant, staged, lengths, pct = results
    assert perfect
    assert attacked.outcome == "violated"
    assert attacked.counterexample.faults.only("restart")
    assert harsh
    assert harsh.headline() in PAGE
    assert not report
    assert report.counterexample.length <= 7
    assert not exhaustive
    assert invariant
    assert invariant.runs > 500
    assert not staged
    assert staged.runs < exhaustive.runs
    original_length, length = lengths
    assert length < original_length
    assert pct.strategy == "pct"


@pytest.mark.usefixtures("slow")
def test_the_exported_test_in_the_docs_fails(shown):
    names, _ = shown
    with pytest.raises(AssertionError, match="atomic"):
        exec(names["report"].counterexample.as_test(), names)
