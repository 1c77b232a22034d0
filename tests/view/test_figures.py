"""Figures draw what the trace says: the number of bars and arrows, their places and their words."""

import re
import subprocess
import sys
from pathlib import Path

import matplotlib
import pytest
from labkit.labs.failure_detector.display import suspicions
from matplotlib.colors import to_hex

from labkit import Cluster
from labkit.check import History, linearizable
from labkit.errors import LabkitError
from labkit.protocols.failure_detector import FixedTimeout
from labkit.view import figures
from tests.view.data_runs import gossip_run

matplotlib.use("Agg")
DOCS = Path(__file__).parents[2] / "docs" / "figures.md"


@pytest.fixture(autouse=True)
def _close():
    import matplotlib.pyplot as plt

    yield
    plt.close("all")


def texts(ax) -> list[str]:
    return [text.get_text() for text in ax.texts]


def ticks(ax) -> list[str]:
    return [label.get_text() for label in ax.get_yticklabels()]


def test_matplotlib_is_imported_when_a_figure_is_drawn_and_not_before():
    code = (
        "import sys; from labkit.view import figures; print(any(n.split('.')[0] == 'matplotlib' for n in sys.modules))"
    )
    assert subprocess.run([sys.executable, "-c", code], capture_output=True, text=True).stdout.strip() == "False"


HISTORY = [
    ("c1", "invoke", "write", 1, 0.0), ("c1", "ok", "write", 1, 0.2), ("c2", "invoke", "read", None, 0.3),
    ("c2", "ok", "read", 0, 0.4), ("c3", "invoke", "write", 2, 0.1),
]  # fmt: skip


def some_history(read: int) -> History:
    names = ("process", "type", "f", "value", "time")
    events = [dict(zip(names, row, strict=True)) for row in HISTORY]
    events[3]["value"] = read
    return History(sorted(events, key=lambda event: event["time"]))


def test_each_operation_is_a_bar_and_the_one_that_cannot_be_explained_is_hatched():
    history = some_history(0)
    verdict = linearizable(history, "register")
    assert not verdict
    ax = figures.history(history, verdict)
    bars = {round(bar.get_x(), 6): bar for bar in ax.patches}
    assert sorted(bars) == [0.0, 0.1, 0.3]
    assert bars[0.0].get_width() == pytest.approx(0.2)
    assert [bars[x].get_hatch() for x in (0.0, 0.1, 0.3)] == ["", "", "//"]
    assert bars[0.1].get_linestyle() == "--"
    assert any("✗ read -> 0" in text or "✗ read() -> 0" in text for text in texts(ax))
    assert sorted(ticks(ax)) == ["c1", "c2", "c3"]


def test_linearization_points_are_numbered_within_their_operations():
    history = some_history(2)
    verdict = linearizable(history, "register")
    assert verdict
    ax = figures.history(history, verdict)
    points = [one for one in ax.get_lines() if one.get_label() == "_point"]
    assert len(points) == len(verdict.linearization)
    xs = [point.get_xdata()[0] for point in points]
    assert xs == sorted(xs)
    for op, x in zip(verdict.linearization, xs, strict=True):
        assert op.time <= x and (op.end is None or x <= op.end)
    with pytest.raises(LabkitError, match="are too many for one figure"):
        figures.history(list(history) * 40)


def test_a_figure_is_drawn_into_the_axes_that_are_given():
    import matplotlib.pyplot as plt

    _, ax = plt.subplots()
    assert figures.history(some_history(2), ax=ax) is ax


def test_the_examples_of_the_page_on_figures_run(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    text = DOCS.read_text(encoding="utf-8")
    namespace: dict = {"__name__": "docs"}
    with matplotlib.rc_context():
        for example in re.findall(r"```python\n(.*?)```", text, re.DOTALL):
            exec(compile(example, "docs/figures.md", "exec"), namespace)
    assert (tmp_path / "history.pdf").exists()
    for name in figures.__all__:
        if name.islower():
            assert f"figures.{name}(" in text, f"docs/figures.md has no example of {name}"


def test_suspicions_are_bars_over_the_lane_of_who_is_suspected_and_say_whether_they_are_right():
    cluster = Cluster(FixedTimeout, size=3, seed=1)
    cluster.run(1.0)
    cluster.crash("n2")
    cluster.run(1.0)
    cluster.restart("n2")
    cluster.pause("n3")
    cluster.run(1.0)
    ax = suspicions(cluster)
    assert [label.get_text() for label in ax.get_yticklabels()] == ["n1", "n2", "n3"]
    bars = {(to_hex(bar.get_facecolor()), round(bar.get_y() + bar.get_height() / 2)) for bar in ax.patches}
    down, right, mistake = "#ffffff", figures.COLOURS[0], figures.COLOURS[4]
    assert bars >= {(down, 1), (right, 1), (mistake, 2)}
    assert (right, 2) not in bars and (down, 2) not in bars
    assert {text.get_text() for text in ax.texts} == {"n1", "n2", "n3"}


def test_suspicions_of_nodes_without_any_are_refused():
    with pytest.raises(LabkitError, match="no node has the attribute suspects"):
        suspicions(gossip_run())
