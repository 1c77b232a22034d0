"""The reference page for `Node` and `Cluster` is true to the code, and learners can reach it."""

import ast
import inspect
import re

import pytest

from labkit import Client, Cluster, Node, Timer
from tests.harness.suites import COURSE, REPOSITORY

PAGE = (REPOSITORY / "docs" / "node-reference.md").read_text("utf-8")
EXAMPLE, TABLES = PAGE.partition("```python\n")[2].split("```")
USES = sorted(
    set(re.findall(r"`(?:await )?((?:self|cluster|client|timer)\.\w+(?:\(.*?\))?)`", TABLES))
)


def test_the_example_prints_what_its_comment_says(capsys: pytest.CaptureFixture[str]) -> None:
    exec(EXAMPLE, {"__name__": "__main__"})
    assert capsys.readouterr().out == EXAMPLE.rpartition("# ")[2]


def test_every_attribute_exists_and_every_call_fits_its_signature() -> None:
    cluster = Cluster(Node, size=1)
    cluster.run(0)
    node = cluster.nodes["n1"]
    owners: dict[str, Node | Cluster | Client | Timer]
    owners = {
        "self": node,
        "cluster": cluster,
        "client": cluster.client("c1"),
        "timer": node.after(1, print),
    }
    assert len(USES) > 30
    for use in USES:
        member = eval(use.partition("(")[0], dict(owners))
        code = ast.parse(use, mode="eval").body
        if isinstance(code, ast.Call):
            inspect.signature(member).bind(
                *code.args, **{str(word.arg): None for word in code.keywords}
            )


def test_the_page_is_handed_out() -> None:
    assert "docs/node-reference.md" in COURSE.include
